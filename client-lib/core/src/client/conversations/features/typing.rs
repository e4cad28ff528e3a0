//! Tells the other members that the user is typing, and notes who else is.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::Typing;

use crate::client::conversations::base::Base;
use crate::client::io::Io;

/// How long another account counts as typing without a repeat, as the protocol defines.
const TYPING_MS: u64 = 6_000;
/// How often `Typing` is repeated: twice in that time, so that one may be lost.
const TYPING_EVERY_MS: u64 = 3_000;

pub(crate) fn received(io: &mut Io, base: &mut Base, typing: &Typing) {
    let until_ms = io.now_ms() + TYPING_MS;
    if typing.account == base.table.me().account {
        return;
    }
    base.exchange.subscriptions.active(io, typing.conversation, 0);
    if base.table.get(typing.conversation).is_some() {
        let conv = base.table.edit(typing.conversation);
        if typing.typing {
            conv.typing.insert(typing.account, until_ms);
        } else {
            conv.typing.remove(&typing.account);
        }
    }
}

pub(crate) fn set(io: &mut Io, base: &mut Base, id: ConversationId, typing: bool) {
    let now_ms = io.now_ms();
    let transit = base.table.transit(id);
    let recently_sent = transit.typing_sent_ms.is_some_and(|sent_ms| now_ms < sent_ms + TYPING_EVERY_MS);
    if typing == recently_sent || (!typing && transit.typing_sent_ms.is_none()) {
        return;
    }
    transit.typing_sent_ms = typing.then_some(now_ms);
    if let Some(session) = base.exchange.session_id() {
        io.send_datagram(session, &Typing { conversation: id, account: AccountId(0), typing });
    }
}
