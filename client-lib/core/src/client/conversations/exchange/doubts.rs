//! The conversations whose stored events may not be in the server's log, because the cluster was
//! restored. They get no stream, and their inbox entries wait, so events of two logs never mix.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::InboxLine;
use rove_protocol::registry::ErrorCode;

use crate::client::conversations::table::Table;
use crate::small;

#[derive(Debug, Default)]
pub(crate) struct Doubt {
    /// The newest inbox entry.
    pub(crate) line: Option<InboxLine>,
    /// Whether the server has refused the stored log.
    pub(crate) is_refused: bool,
    /// The earliest time for the next comparison with the server.
    pub(crate) not_before_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Doubts(BTreeMap<ConversationId, Doubt>);

impl Doubts {
    pub(crate) fn has(&self, id: ConversationId) -> bool {
        self.0.contains_key(&id)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn all(&self) -> &BTreeMap<ConversationId, Doubt> {
        &self.0
    }

    pub(crate) fn get_mut(&mut self, id: ConversationId) -> Option<&mut Doubt> {
        self.0.get_mut(&id)
    }

    pub(crate) fn doubt_all(&mut self, table: &Table) {
        self.0 = small::tree(table.iter().map(|conv| (conv.row.id, Doubt::default())));
    }

    /// Doubts a conversation if `code` says that stored events are not in its log.
    pub(crate) fn refused(&mut self, table: &Table, id: ConversationId, code: ErrorCode) {
        let has_log = table.get(id).is_some_and(|conv| conv.row.held.head > Seq(0));
        if code == ErrorCode::LogReplaced || (code == ErrorCode::NotFound && has_log) {
            self.0.entry(id).or_default().is_refused = true;
        }
    }

    pub(crate) fn end(&mut self, id: ConversationId) -> Doubt {
        self.0.remove(&id).unwrap_or_default()
    }
}
