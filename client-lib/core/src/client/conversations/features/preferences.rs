//! Sends the preferences that were set on this device, after the inbox has brought those of other
//! devices.

use std::collections::BTreeSet;

use rove_protocol::ids::ConversationId;
use rove_protocol::message::{Field, Notify, SetPreferences};
use rove_protocol::registry::{ErrorCode, Preference};

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{RequestTicket, overload_ms};
use crate::client::conversations::table::Changed;
use crate::client::io::{Io, LinkEvent};
use crate::client::{Answer, CallId};
use crate::error::Error;

/// Pause after a server could not store a preference. No user waits for it, and the upgrade of a
/// cluster takes minutes.
const RETRY_MS: u64 = 5_000;

#[derive(Debug, Default)]
pub(crate) struct Preferences {
    unsent: BTreeSet<ConversationId>,
    /// Conversations whose preference this server does not support. The next session may be with a
    /// newer one.
    unsupported: BTreeSet<ConversationId>,
    is_sending: bool,
    not_before_ms: u64,
}

impl Preferences {
    fn session_over(&mut self, base: &mut Base) {
        let unsent = std::mem::take(&mut self.unsent);
        for id in &unsent {
            let row = &mut base.table.edit(*id).row;
            row.notify.unanswered();
            row.flags.unanswered();
        }
        *self = Preferences { unsent, ..Preferences::default() };
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        if self.unsent.is_empty() || !base.exchange.inbox.is_synced() || self.is_sending {
            return;
        }
        if self.not_before_ms > io.now_ms() {
            return io.wake_at(self.not_before_ms);
        }
        while let Some(id) = self.unsent.difference(&self.unsupported).next().copied() {
            let row = &mut base.table.edit(id).row;
            let fields: Vec<Field> =
                row.notify.send_field(Preference::Notify).into_iter().chain(row.flags.send_fields()).collect();
            if fields.is_empty() {
                // Another device has changed it.
                self.unsent.remove(&id);
                continue;
            }
            let body = SetPreferences { conversation: id, preferences: fields.into() };
            self.is_sending = true;
            return base.exchange.requests.ask(RequestTicket::Preference(id), &body);
        }
    }

    pub(crate) fn answered(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, code: ErrorCode) {
        self.is_sending = false;
        let retry_ms = RETRY_MS + overload_ms(io, 0);
        let taken = match code {
            ErrorCode::None => Some(true),
            ErrorCode::Unsupported => {
                self.unsupported.insert(id);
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
                self.not_before_ms = io.now_ms() + retry_ms;
                None
            }
        };
        let row = &mut base.table.edit(id).row;
        if let Some(taken) = taken {
            row.notify.answered(taken);
            row.flags.answered(taken);
        } else {
            row.notify.unanswered();
            row.flags.unanswered();
        }
        if !row.notify.is_unsent() && !row.flags.is_unsent() {
            self.unsent.remove(&id);
        }
        base.table.store_row(io, id);
    }
}

pub(crate) fn set_notify(io: &mut Io, base: &mut Base, call: CallId, id: ConversationId, notify: Notify) {
    if base.table.get(id).is_none() {
        return io.done(call, Err(Error::NotFound(format!("conversation {id} in the list of this account"))));
    }
    base.table.set_notify(io, id, notify);
    io.done_when_stored(call, Answer::Done);
}

impl Feature for Preferences {
    fn changed(&mut self, _: &mut Io, _: &mut Base, id: ConversationId, changed: &Changed) {
        if let Changed::Preference = changed {
            self.unsent.insert(id);
        }
    }

    fn link_event(&mut self, _: &mut Io, base: &mut Base, event: &LinkEvent) {
        if let LinkEvent::Ended = event {
            self.session_over(base);
        }
    }
}
