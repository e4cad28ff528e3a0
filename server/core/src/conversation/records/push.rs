//! Records which push notifications are settled, and which calls to bots are late.

use rove_protocol::ids::MessageId;

use super::Records;
use crate::command::{ConversationOutcome, LateCall};
use crate::conversation::rows::{PushRow, Row as _};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

impl<S: StateRead> Records<'_, '_, S> {
    pub(crate) fn push_settled(&mut self, service: u16, up_to: MessageId) -> Result<ConversationOutcome, ReadError> {
        let key = keys::push(self.tx.partition());
        let mut row = self.tx.appended_row(&key)?.map(|row| PushRow::decode(&row)).transpose()?.unwrap_or_default();
        match row.settled.binary_search_by_key(&service, |(service, _)| *service) {
            Ok(at) if row.settled[at].1 >= up_to => return Ok(ConversationOutcome::Done),
            Ok(at) => row.settled[at].1 = up_to,
            Err(at) => row.settled.insert(at, (service, up_to)),
        }
        let row = row.encode(self.tx.version());
        // Unlike other appended rows, this one is written again. The last value of a round counts.
        self.tx.append_row(key, row);
        Ok(ConversationOutcome::Done)
    }

    pub(crate) fn late_calls(&mut self, added: &[LateCall], ended: &[LateCall]) -> ConversationOutcome {
        let partition = self.tx.partition();
        for call in added {
            self.tx.set_row(keys::late_call(partition, call.bot, call.message), Some(call));
        }
        for call in ended {
            self.tx.delete_row(keys::late_call(partition, call.bot, call.message));
        }
        ConversationOutcome::Done
    }
}
