//! Decides what the inbox of one session reads and sends next.
//!
//! The inbox works in *passes*. A pass covers all changes that were published when it began: the
//! dirty set, and searches for the changes that no dirty set lists.
//!
//! The counts of a group depend on blocks in other partitions. So a node that lags behind the
//! client's cursors may send wrong counts, and cannot send all new ones after a block. It counts
//! again when it has caught up. `InboxSynced` waits for that, and so do the client's cursors.

use std::collections::{BTreeMap, VecDeque};

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::{AccountId, MessageId, PartitionId};
use rove_protocol::message::{InboxLine, InboxOpen, InboxSynced};
use rove_protocol::registry::{ConversationKind, Role};

use super::published::index;
use super::{Dirty, Entry, Located, Published, Search};

/// Entries read at once. With an event in each, they fill two replay queues.
pub const ENTRIES: usize = 32;
/// How long to wait while a change is being published. That takes microseconds in a small group.
const PUBLISHING_MS: u64 = 1;
/// The time in which the inbox serves entries between two attempts to catch up: about an election.
const CATCH_UP_PAUSE_MS: u64 = 1_000;
/// The first and the longest wait after a refused read. A full queue has some tens of milliseconds
/// of work.
const RETRY_MS: Backoff<u64> = Backoff::new(10, 640);

/// Returns the wait after reads were refused `refusals` times in a row. It differs between
/// accounts, so that they do not return together.
pub fn retry_ms(account: AccountId, refusals: u32) -> u64 {
    let wait_ms = RETRY_MS.delay(refusals.saturating_sub(1));
    wait_ms + xxhash_rust::xxh3::xxh3_64(&account.0.to_le_bytes()) % wait_ms
}

/// What the shell does next. It answers a read before it polls again, or calls [`Inbox::refused`].
#[derive(Debug)]
pub enum Step {
    /// Read one page, and call [`Inbox::searched`].
    Search(Search),
    /// Read these entries from one snapshot, and call [`Inbox::read`].
    Read(Vec<Located>),
    /// Wait for a linearizable read, at most [`BEHIND_WAIT_MS`](crate::streams::BEHIND_WAIT_MS),
    /// and call [`Inbox::caught_up`].
    CatchUp(PartitionId),
    /// Send this frame after the entries.
    Synced(InboxSynced),
    /// Poll again at this time, or when the dirty set is due earlier than before.
    Wait(Option<u64>),
}

#[derive(Debug)]
struct Pass {
    /// By partition: what was published at the beginning.
    published: Vec<MessageId>,
    conversations: VecDeque<Located>,
    searches: VecDeque<Search>,
}

/// The inbox of a session.
#[derive(Debug)]
pub struct Inbox {
    account: AccountId,
    /// By partition: the client has everything up to this id.
    cursors: Vec<MessageId>,
    pass: Option<Box<Pass>>,
    version: u64,
    /// The newest sent entry of each partition, if it is newer than the beginning of its pass.
    ahead: BTreeMap<PartitionId, MessageId>,
    /// The conversations of the last read, while entries are ahead.
    last_read: Vec<Located>,
    /// The partitions in which the node is behind the client's cursor.
    lagging: Vec<PartitionId>,
    /// True if the inbox must count the groups again once no partition lags.
    owes_counts: bool,
    catch_up_at_ms: u64,
    refusals: u32,
    retry_at_ms: u64,
}

fn id_of(ids: &[MessageId], partition: PartitionId) -> MessageId {
    ids.get(index(partition)).copied().unwrap_or_default()
}

impl Inbox {
    /// Opens an inbox. The session's dirty set must already get all changes.
    pub fn new(account: AccountId, open: &InboxOpen, published: &Published) -> Self {
        let mut cursors: Vec<MessageId> = published.partitions().map(|_| MessageId(0)).collect();
        for cursor in open.cursors.iter() {
            if let Some(id) = cursors.get_mut(index(cursor.partition)) {
                *id = cursor.message_id;
            }
        }
        let mut inbox = Self {
            account,
            cursors,
            pass: None,
            version: 0,
            ahead: BTreeMap::new(),
            last_read: Vec::new(),
            lagging: published.partitions().collect(),
            owes_counts: false,
            catch_up_at_ms: 0,
            refusals: 0,
            retry_at_ms: 0,
        };
        inbox.begin(published, VecDeque::new(), published.partitions());
        inbox
    }

    /// Returns the next step. Nothing may be added to `dirty` during the call.
    pub fn poll(&mut self, dirty: &mut Dirty, published: &Published, now_ms: u64) -> Step {
        if now_ms < self.retry_at_ms {
            return Step::Wait(Some(self.retry_at_ms));
        }
        loop {
            if let Some(step) = self.continue_pass(published) {
                return step;
            }
            if self.owes_counts {
                match self.lagging.iter().find(|one| published.id(**one) < id_of(&self.cursors, **one)) {
                    Some(partition) if now_ms >= self.catch_up_at_ms => return Step::CatchUp(*partition),
                    Some(_) if !dirty.is_due(now_ms) => {
                        return Step::Wait(Some(dirty.due_ms().unwrap_or(u64::MAX).min(self.catch_up_at_ms)));
                    }
                    _ => self.take(dirty, published, now_ms),
                }
                continue;
            }
            let is_published = self.ahead.iter().all(|(partition, id)| *id <= published.id(*partition));
            // The last read has covered its conversations up to the newest entry. If no others have
            // changed, nothing older is missing. So a busy conversation cannot delay this for ever.
            if !self.ahead.is_empty() && is_published && dirty.is_among(&self.last_read) {
                return self.synced();
            }
            if !self.ahead.is_empty() {
                // `InboxSynced` waits for these entries.
                dirty.end_quiet(now_ms);
            }
            if !dirty.is_due(now_ms) {
                return Step::Wait(if is_published { dirty.due_ms() } else { Some(now_ms + PUBLISHING_MS) });
            }
            self.take(dirty, published, now_ms);
        }
    }

    /// Begins a pass with the dirty set.
    fn take(&mut self, dirty: &mut Dirty, published: &Published, now_ms: u64) {
        let taken = dirty.take(now_ms);
        self.version = dirty.version(now_ms);
        self.begin(published, taken.conversations.into_iter().collect(), taken.partitions.into_iter());
    }

    fn begin(
        &mut self,
        all: &Published,
        conversations: VecDeque<Located>,
        unlisted: impl Iterator<Item = PartitionId>,
    ) {
        let published: Vec<MessageId> = all.partitions().map(|partition| all.id(partition)).collect();
        self.ahead.retain(|partition, id| *id > id_of(&published, *partition));
        self.lagging.retain(|partition| id_of(&published, *partition) < id_of(&self.cursors, *partition));
        let search = Search::changed(self.account, unlisted.map(|one| (one, id_of(&self.cursors, one))));
        let searches = (!search.is_done()).then_some(search).into_iter().collect();
        self.pass = Some(Box::new(Pass { published, conversations, searches }));
    }

    fn continue_pass(&mut self, published: &Published) -> Option<Step> {
        let pass = self.pass.as_mut()?;
        if !pass.conversations.is_empty() {
            return Some(Step::Read(pass.conversations.iter().take(ENTRIES).copied().collect()));
        }
        if pass.searches.is_empty() && self.lagging.is_empty() && std::mem::take(&mut self.owes_counts) {
            pass.searches.push_back(Search::unread_groups(self.account, published));
        }
        if let Some(search) = pass.searches.front() {
            return Some(Step::Search(search.clone()));
        }
        for (cursor, id) in self.cursors.iter_mut().zip(&pass.published) {
            *cursor = (*cursor).max(*id);
        }
        self.pass = None;
        (self.ahead.is_empty() && !self.owes_counts).then(|| self.synced())
    }

    fn synced(&mut self) -> Step {
        (self.ahead, self.last_read) = (BTreeMap::new(), Vec::new());
        Step::Synced(InboxSynced { version: self.version })
    }

    /// Handles the result of [`Step::Search`]: the search after its page, and what it has found.
    pub fn searched(&mut self, search: Search, found: Vec<Located>) {
        self.refusals = 0;
        let Some(pass) = &mut self.pass else { return };
        pass.conversations.extend(found);
        pass.searches.pop_front();
        if !search.is_done() {
            pass.searches.push_front(search);
        }
    }

    /// Handles the result of [`Step::Read`]. Returns the entries to send.
    pub fn read(&mut self, entries: Vec<Entry>) -> Vec<InboxLine> {
        self.refusals = 0;
        let Some(pass) = &mut self.pass else { return Vec::new() };
        let mut lines = Vec::with_capacity(entries.len());
        for Entry { line, id, block } in entries {
            let cursor = id_of(&self.cursors, line.partition);
            let published = id_of(&pass.published, line.partition);
            // This node lags behind one that has served the client. The client may have a newer
            // entry, and would not ask for that again.
            if self.lagging.contains(&line.partition) && id <= cursor {
                continue;
            }
            if id > published {
                let ahead = self.ahead.entry(line.partition).or_default();
                *ahead = id.max(*ahead);
            }
            let has_counts = line.kind != ConversationKind::Direct && line.role != Role::None;
            self.owes_counts |= block > cursor || (has_counts && !self.lagging.is_empty());
            lines.push(line);
        }
        let read = pass.conversations.drain(..pass.conversations.len().min(ENTRIES));
        self.last_read = if self.ahead.is_empty() { Vec::new() } else { read.collect() };
        lines
    }

    /// Handles the result of [`Step::CatchUp`]. A cursor that is still ahead after a success is
    /// from before a restore, so nothing waits for it.
    pub fn caught_up(&mut self, partition: PartitionId, has_succeeded: bool, now_ms: u64) {
        if has_succeeded {
            self.lagging.retain(|other| *other != partition);
        } else {
            self.catch_up_at_ms = now_ms + CATCH_UP_PAUSE_MS;
        }
    }

    /// Handles a read for which the node had no room. The inbox repeats it later.
    pub fn refused(&mut self, now_ms: u64) {
        self.refusals = self.refusals.saturating_add(1);
        self.retry_at_ms = now_ms + retry_ms(self.account, self.refusals);
    }
}
