//! Tells the other members that the user is typing, and notes who else is.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::Typing;

use crate::client::Action;
use crate::client::conversations::base::Base;
use crate::client::io::Io;

/// How long another account counts as typing without a repeat, as the protocol defines.
const TYPING_MS: u64 = 6_000;

pub(crate) fn received(io: &mut Io, base: &mut Base, typing: &Typing) {
    let until_ms = io.now_ms() + TYPING_MS;
    if typing.account == base.table.me().account {
        return;
    }
    base.exchange.subscriptions.active(io, typing.conversation, 0);
    if base.table.get(typing.conversation).is_some() {
        let accounts = &mut base.table.transit(typing.conversation).typing;
        if typing.typing {
            accounts.insert(typing.account, until_ms);
        } else {
            accounts.remove(&typing.account);
        }
        // Lists and timelines do not show typing, so their items stay as they are.
        io.act(Action::Updated(typing.conversation));
    }
}

pub(crate) fn set(io: &mut Io, base: &mut Base, id: ConversationId, typing: bool) {
    let subscriptions = &mut base.exchange.subscriptions;
    let typist = &mut base.table.transit(id).typist;
    let is_due =
        if typing { typist.start(io.now_ms()) } else { typist.stop(io.now_ms(), subscriptions.has_stream(id)) };
    if typist.stop_ms().is_some() {
        subscriptions.touch(id);
    }
    if let Some(session) = base.exchange.session_id()
        && is_due
    {
        io.send_datagram(session, &Typing { conversation: id, account: AccountId(0), typing });
    }
}
