//! Passes the events of each part to the other parts, and the actions to the shell.
//!
//! A part gets an event only after the sender's call has returned. So the conversations keep their
//! own copy of the facts about the session.

use rove_protocol::registry::ErrorCode;

use super::io::{AccountEvent, ConversationsEvent, DEVICE_CHECK, LinkEvent, NEW_TOKENS, Output, RENEW, StoreEvent};
use super::{Action, Client, decisions};
use crate::error::Error;

impl Client {
    /// Passes on all outputs. The actions that follow from an event take its place in the order.
    pub(super) fn relay(&mut self) {
        self.conversations.react(&mut self.io);
        while let Some(output) = self.io.next_output() {
            let Self { io, link, account, conversations, outages, actions } = self;
            match output {
                Output::Action(Action::Done { call: RENEW, .. }) => conversations.files.token_renewed(io),
                Output::Action(Action::Done { call: NEW_TOKENS, result }) => account.tokens_answered(io, result),
                Output::Action(Action::Done { call: DEVICE_CHECK, result }) => account.check_answered(io, &result),
                Output::Action(mut action) => {
                    outages.watch(io, &mut action);
                    actions.push_back(action);
                }
                Output::Link(event) => {
                    if let LinkEvent::Closed(code) = event {
                        account.closed(io, code);
                    }
                    conversations.link_event(io, &event);
                }
                Output::Account(event) => match event {
                    AccountEvent::Entered => conversations.base.table.set_account(account.row()),
                    AccountEvent::Leaving(is_leaving) => link.is_leaving = is_leaving,
                    AccountEvent::NeedsTokens if link.is_started() => {
                        conversations.base.exchange.requests.request_tokens(io);
                    }
                    // A client for notifications never gets a session, so only a login gives it
                    // tokens.
                    AccountEvent::NeedsTokens => io.done(NEW_TOKENS, Err(Error::Closed(ErrorCode::Unauthenticated))),
                    AccountEvent::RemovedDevicesChanged => {
                        decisions::exclude_removed_devices(io, &mut conversations.base.table);
                    }
                    AccountEvent::DevicesChecked => conversations.encryption.returned.checked(),
                    AccountEvent::AvatarChanged(avatar) => {
                        conversations.base.table.profiles_mut().avatar_changed(io, avatar);
                    }
                },
                Output::Conversations(event) => match event {
                    ConversationsEvent::Awaits => link.awaits(io),
                    ConversationsEvent::Active { age_ms } => link.active(io, age_ms),
                    ConversationsEvent::NeedsRoundTrip => link.send_heartbeat_now(io),
                    ConversationsEvent::NeedsInboxVersion => link.send_heartbeat_soon(io),
                    ConversationsEvent::DoubtsDevices => account.doubt_devices(io),
                    ConversationsEvent::TokenRefused(token) => account.renew(io, RENEW, token),
                },
                Output::Store(event) => match event {
                    StoreEvent::Stored(changes) => conversations.stored(io, &changes),
                    StoreEvent::AccountNotStored(error) => account.no_tokens(io, &error),
                    StoreEvent::Written(waiting) => conversations.written(io, waiting, Ok(())),
                    StoreEvent::NotWritten(waiting, error) => conversations.written(io, waiting, Err(error)),
                },
            }
            conversations.react(io);
        }
    }
}
