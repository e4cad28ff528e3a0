//! Sends the preferences that were set on this device, after the inbox has brought those of other
//! devices.

use std::collections::BTreeSet;

use rove_protocol::ids::ConversationId;
use rove_protocol::message::{Body as _, Field, Notify, SetPreferences};
use rove_protocol::registry::{ErrorCode, Method, Preference};

use super::Conversations;
use super::exchange::{RequestTicket, overload_ms};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::error::Error;

/// Pause after a server could not store a preference. No user waits for it, and the upgrade of a
/// cluster takes minutes.
const RETRY_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(super) struct Preferences {
    pub(super) unsent: BTreeSet<ConversationId>,
    /// Conversations whose preference this server does not support. The next session may be with a
    /// newer one.
    unsupported: BTreeSet<ConversationId>,
    is_sending: bool,
    not_before_ms: u64,
}

impl Conversations {
    pub(crate) fn set_notify(&mut self, io: &mut Io, call: CallId, id: ConversationId, notify: Notify) {
        if self.base.table.get(id).is_none() {
            return self.done(io, call, Err(Error::NotFound(format!("conversation {id} in the list of this account"))));
        }
        self.base.table.set_notify(io, id, notify);
        self.done_when_stored(io, call, Answer::Done);
    }

    pub(super) fn preferences_lost(&mut self) {
        let unsent = std::mem::take(&mut self.preferences.unsent);
        for id in &unsent {
            let row = &mut self.base.table.edit(*id).row;
            row.notify.unanswered();
            row.flags.unanswered();
        }
        self.preferences = Preferences { unsent, ..Preferences::default() };
    }

    pub(super) fn advance_preferences(&mut self, io: &mut Io) {
        if !self.base.exchange.inbox.is_synced() || self.preferences.is_sending {
            return;
        }
        if self.preferences.not_before_ms > io.now_ms() {
            return io.wake_at(self.preferences.not_before_ms);
        }
        while let Some(id) = self.preferences.unsent.difference(&self.preferences.unsupported).next().copied() {
            let row = &mut self.base.table.edit(id).row;
            let fields: Vec<Field> =
                row.notify.send_field(Preference::Notify).into_iter().chain(row.flags.send_fields()).collect();
            if fields.is_empty() {
                // Another device has changed it.
                self.preferences.unsent.remove(&id);
                continue;
            }
            let body = SetPreferences { conversation: id, preferences: fields.into() }.encode_body();
            self.preferences.is_sending = true;
            return self.base.exchange.requests.ask(RequestTicket::Preference(id), Method::SetPreferences, body.into());
        }
    }

    pub(super) fn preference_answered(&mut self, io: &mut Io, id: ConversationId, code: ErrorCode) {
        self.preferences.is_sending = false;
        let retry_ms = RETRY_MS + overload_ms(io, 0);
        let taken = match code {
            ErrorCode::None => Some(true),
            ErrorCode::Unsupported => {
                self.preferences.unsupported.insert(id);
                None
            }
            ErrorCode::NotFound
            | ErrorCode::Forbidden
            | ErrorCode::Revoked
            | ErrorCode::InvalidArgument
            | ErrorCode::LimitExceeded
            | ErrorCode::Malformed => Some(false),
            // Unknown codes count as `Internal`.
            _ => {
                self.preferences.not_before_ms = io.now_ms() + retry_ms;
                None
            }
        };
        let row = &mut self.base.table.edit(id).row;
        if let Some(taken) = taken {
            row.notify.answered(taken);
            row.flags.answered(taken);
        } else {
            row.notify.unanswered();
            row.flags.unanswered();
        }
        if !row.notify.is_unsent() && !row.flags.is_unsent() {
            self.preferences.unsent.remove(&id);
        }
        self.base.table.store_row(io, id);
    }
}
