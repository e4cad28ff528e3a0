//! The inbox stream. It brings one entry for each conversation that has changed.

use std::collections::BTreeMap;

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::{MessageId, PartitionId};
use rove_protocol::message::{InboxLine, InboxOpen, LineDetails, PartitionCursor};
use rove_protocol::registry::ErrorCode;
use rove_protocol::session::client as machines;

use crate::client::conversations::table::{Changed, Conversation, Table};
use crate::client::io::{Io, Kind};
use crate::client::{Action, ConnectionId, StreamId};
use crate::conversation::inbox::InboxCursors;
use crate::storage::store::{Change, Fact};

/// The shortest wait before an inbox is opened again that the server has closed. It doubles each
/// time.
const REOPEN_MS: Backoff<u64> = Backoff::new(100, 3_200);
/// Limit of attempts in a row: 6 to 13 s in all. After them another node may serve better.
const REOPENS: u32 = 6;

/// Whether the store has ever had the whole list. An empty account has no cursor that shows it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum FirstList {
    #[default]
    NeverConnected,
    Awaited,
    Loaded,
}

#[derive(Debug, Default)]
pub(crate) struct Inbox {
    first_list: FirstList,
    cursors: InboxCursors,
    version: u64,
    /// Whether all changes from before the session have arrived.
    is_synced: bool,
    /// The newest id of each partition that an entry or an earlier session has brought.
    known: BTreeMap<PartitionId, MessageId>,
    /// These ids at a block or an unblock, until an `InboxSynced` covers them. The groups' new
    /// counts come before that. A node that lags may lack the block, or messages of the groups.
    uncounted_block: Option<BTreeMap<PartitionId, MessageId>>,
    /// When the last answered heartbeat of the session was sent, and the version in its answer.
    announced: Option<(u64, u64)>,
    /// How often the server has closed the inbox since the last `InboxSynced` of the session.
    closures: u32,
    reopen_ms: Option<u64>,
}

impl Inbox {
    pub(super) fn new(cursors: Vec<(PartitionId, MessageId)>, was_welcomed: bool) -> Self {
        let first_list = if was_welcomed { FirstList::Loaded } else { FirstList::NeverConnected };
        Self { first_list, cursors: InboxCursors::new(cursors), ..Self::default() }
    }

    /// Notes that an earlier run has ended before the whole list arrived.
    pub(crate) fn await_list(&mut self) {
        self.first_list = FirstList::Awaited;
    }

    pub(crate) fn has_loaded_list(&self) -> bool {
        self.first_list == FirstList::Loaded
    }

    pub(super) fn welcomed(&mut self, io: &mut Io) {
        if self.first_list == FirstList::NeverConnected {
            self.first_list = FirstList::Awaited;
            io.write_fact(Fact::AwaitsList(true));
        }
    }

    pub(crate) fn version(&self) -> u64 {
        self.version
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.is_synced
    }

    pub(crate) fn awaits_counts(&self) -> bool {
        self.uncounted_block.is_some()
    }

    pub(crate) fn changed(&mut self, changed: &Changed) {
        if let Changed::Block = changed {
            self.uncounted_block = Some(self.known.clone());
        }
    }

    pub(super) fn heartbeat_answered(&mut self, sent_ms: u64, version: u64) {
        self.announced = Some((sent_ms, version));
    }

    pub(super) fn session_over(&mut self) {
        (self.is_synced, self.announced, self.closures, self.reopen_ms) = (false, None, 0, None);
    }

    /// Returns whether all changes are known to have arrived that the node had at this time.
    pub(crate) fn has_all_before(&self, at_ms: u64) -> bool {
        self.is_synced && self.announced.is_some_and(|(sent_ms, version)| at_ms <= sent_ms && version <= self.version)
    }

    pub(super) fn open(&mut self, io: &mut Io, stream: StreamId) {
        self.is_synced = false;
        self.cursors.opened();
        let cursor = |(partition, message_id)| PartitionCursor { partition, message_id };
        let open = InboxOpen { cursors: self.cursors.cursors().map(cursor).collect() };
        io.put(stream, &open);
    }

    /// Handles `Closed`, which a server may send if it cannot serve the inbox now. Returns false
    /// if the session has to end.
    pub(crate) fn reopens(&mut self, io: &mut Io, stream: StreamId, code: ErrorCode) -> bool {
        if !matches!(code, ErrorCode::Busy | ErrorCode::Unavailable | ErrorCode::Behind) || self.closures >= REOPENS {
            return false;
        }
        io.end_stream(stream, Action::Finish);
        let wait_ms = REOPEN_MS.delay(self.closures);
        self.closures += 1;
        self.reopen_ms = Some(io.now_ms() + wait_ms + io.random() % wait_ms);
        // The new stream counts its versions from the beginning.
        (self.is_synced, self.announced) = (false, None);
        true
    }

    pub(super) fn advance(&mut self, io: &mut Io, connection: Option<ConnectionId>) {
        let Some(at_ms) = self.reopen_ms else { return };
        let Some(connection) = connection else { return };
        if io.now_ms() < at_ms {
            return io.wake_at(at_ms);
        }
        self.reopen_ms = None;
        let stream = io.open_stream(connection, Kind::Inbox(machines::Inbox::new()));
        self.open(io, stream);
    }

    pub(crate) fn synced(&mut self, io: &mut Io, table: &mut Table, version: u64) {
        if std::mem::replace(&mut self.first_list, FirstList::Loaded) == FirstList::Awaited {
            io.write_fact(Fact::AwaitsList(false));
        }
        // The version may be lower than before: each node starts to count with the session.
        self.version = version;
        self.is_synced = true;
        self.closures = 0;
        self.cursors.synced();
        self.uncounted_block
            .take_if(|known| known.iter().all(|(partition, id)| self.cursors.has_reached(*partition, *id)));
        table.show_list_again();
    }

    pub(crate) fn line(&mut self, line: &InboxLine, details: &LineDetails) {
        // A read position or a preference from another device has an id too, which may be newer
        // than that of the last event.
        let id = line.last_message_id.max(details.changed.unwrap_or_default());
        self.cursors.line(line.partition, id);
        self.know(line.partition, id);
    }

    /// Notes what the store or a stream has brought. The inbox cursors may be older.
    pub(super) fn know_row(&mut self, conv: &Conversation) {
        if conv.has_counts() && conv.row.partition != PartitionId(0) {
            self.know(conv.row.partition, conv.row.last_message_id);
        }
    }

    fn know(&mut self, partition: PartitionId, id: MessageId) {
        let newest = self.known.entry(partition).or_default();
        *newest = id.max(*newest);
    }

    /// Moves and stores the inbox cursors, except for those of held partitions.
    pub(crate) fn store_cursors(&mut self, io: &mut Io, is_held: impl Fn(PartitionId) -> bool) {
        for (partition, id) in self.cursors.advance(is_held) {
            io.write(Change::Inbox(partition, id));
        }
    }

    /// Deletes the inbox cursors, so that all entries come again. Returns whether there were any.
    pub(crate) fn forget_cursors(&mut self, io: &mut Io) -> bool {
        let cursors = std::mem::take(&mut self.cursors);
        self.known.clear();
        self.uncounted_block = None;
        for (partition, _) in cursors.cursors() {
            io.write(Change::Inbox(partition, MessageId(0)));
        }
        cursors.cursors().next().is_some()
    }
}
