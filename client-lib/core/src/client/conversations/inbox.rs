//! The inbox stream. It brings one entry for each conversation that has changed.

use rove_protocol::message::{InboxLine, InboxOpen, LineDetails, PartitionCursor};
use rove_protocol::registry::ErrorCode;
use rove_protocol::session::client as machines;

use super::Conversations;
use crate::client::io::{Io, Kind};
use crate::client::{Action, StreamId};
use crate::inbox::InboxCursors;

/// The shortest wait before an inbox is opened again that the server has closed. It doubles each
/// time.
const REOPEN_MS: u64 = 100;
/// Limit of attempts in a row: 6 to 13 s in all. After them another node may serve better.
const REOPENS: u32 = 6;

#[derive(Debug, Default)]
pub(super) struct Inbox {
    pub(super) cursors: InboxCursors,
    pub(super) version: u64,
    /// Whether all changes from before the session have arrived.
    pub(super) is_synced: bool,
    /// True from a block or an unblock until the next `InboxSynced`. The server sends the groups'
    /// new unread counts in this time.
    pub(super) awaits_counts: bool,
    /// When the last answered heartbeat of the session was sent, and the version in its answer.
    pub(super) announced: Option<(u64, u64)>,
    /// How often the server has closed the inbox since the last `InboxSynced` of the session.
    closures: u32,
    reopen_ms: Option<u64>,
}

impl Inbox {
    pub(super) fn new(cursors: InboxCursors) -> Self {
        Self { cursors, ..Self::default() }
    }

    pub(super) fn session_over(&mut self) {
        (self.is_synced, self.announced, self.closures, self.reopen_ms) = (false, None, 0, None);
    }

    /// Returns whether all changes are known to have arrived that the node had at this time.
    pub(super) fn has_all_before(&self, at_ms: u64) -> bool {
        self.is_synced && self.announced.is_some_and(|(sent_ms, version)| at_ms <= sent_ms && version <= self.version)
    }
}

impl Conversations {
    pub(super) fn open_inbox(&mut self, io: &mut Io, stream: StreamId) {
        self.inbox.is_synced = false;
        self.inbox.cursors.opened();
        let cursor = |(partition, message_id)| PartitionCursor { partition, message_id };
        let open = InboxOpen { cursors: self.inbox.cursors.cursors().map(cursor).collect() };
        io.put(stream, &open);
    }

    /// Handles `Closed`, which older servers send when they have no room for a read. Returns false
    /// if the session has to end.
    pub(crate) fn reopens_inbox(&mut self, io: &mut Io, stream: StreamId, code: ErrorCode) -> bool {
        let inbox = &mut self.inbox;
        if !matches!(code, ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::Behind) || inbox.closures >= REOPENS {
            return false;
        }
        io.end_stream(stream, Action::Finish);
        let wait_ms = REOPEN_MS << inbox.closures;
        inbox.closures += 1;
        inbox.reopen_ms = Some(io.now_ms() + wait_ms + io.random() % wait_ms);
        // The new stream counts its versions from the beginning.
        (inbox.is_synced, inbox.announced) = (false, None);
        true
    }

    pub(super) fn advance_inbox(&mut self, io: &mut Io) {
        let (Some(at_ms), Some(connection)) = (self.inbox.reopen_ms, self.connection) else { return };
        if io.now_ms() < at_ms {
            return io.wake_at(at_ms);
        }
        self.inbox.reopen_ms = None;
        let stream = io.open_stream(connection, Kind::Inbox(machines::Inbox::new()));
        self.open_inbox(io, stream);
    }

    pub(crate) fn inbox_line(&mut self, io: &mut Io, line: InboxLine) {
        // A read position or a preference from another device has an id too, which may be newer
        // than that of the last event.
        let details = LineDetails::of(&line.extensions);
        self.inbox.cursors.line(line.partition, line.last_message_id.max(details.changed.unwrap_or_default()));
        if let Some(line) = self.unless_doubted(io, line) {
            self.take_line(io, line, details);
        }
    }

    pub(crate) fn inbox_synced(&mut self, version: u64) {
        // The version may be lower than before: each node starts to count with the session.
        self.inbox.version = version;
        self.inbox.is_synced = true;
        self.inbox.awaits_counts = false;
        self.inbox.closures = 0;
        self.inbox.cursors.synced();
        self.table.show_list_again();
    }
}
