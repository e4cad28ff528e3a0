//! The parts of a row that let the next start skip work. They follow from the rest of the
//! conversation, and go into the same transaction as its events.

use rove_protocol::message::InboxLine;

use super::Conversation;
use crate::conversation::consent::Standing;
use crate::conversation::preference::Flag;
use crate::storage::store::{ConversationRow, Listed};

impl Conversation {
    /// Returns the row to write.
    pub fn stored_row(&self) -> ConversationRow {
        let unread = self.unread.encode(self.row.held.cursor);
        ConversationRow { unread, listed: listed(self), read_sent: self.read_arrived(), ..self.row.clone() }
    }
}

/// Follows [`Filter::All`](super::Filter::All), as far as the row decides.
fn listed(conv: &Conversation) -> Listed {
    let expiring = conv.last.as_ref().filter(|last| last.expires_ms().is_some());
    match conv.row.standing {
        Standing::Blocked(_) => Listed::Needed,
        _ if conv.is_absent() || conv.row.flags.has(Flag::Archived) => Listed::No,
        _ if expiring.is_some_and(|last| InboxLine::is_backdated(last.message_id, last.time_ms)) => Listed::Needed,
        Standing::Normal | Standing::Asked => Listed::At(conv.rank()),
        _ => Listed::No,
    }
}
