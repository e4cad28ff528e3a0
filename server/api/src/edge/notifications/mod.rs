//! Notification streams: the inbox for programs that need to know of new messages but do not chat.
//!
//! A [`Feed`] sends the newest state of each conversation of an account, at least once. It works
//! like the inbox of `rove/1` ([`rove_core::inbox`]):
//!
//! 1. The hub adds changed conversations to the feed's dirty set. Nothing else is queued for a
//!    client.
//! 2. When the client has room, the feed reads the rows of these conversations and sends notices.
//! 3. When nothing more is due, the feed sends its inbox cursors ([`Cursors`]). Earlier they would
//!    be wrong, because notices are not in the order of their message ids.
//!
//! A client that reconnects sends the last inbox cursors that it received. With them, the feed
//! finds what has changed while the client was offline.

mod cursors;
mod notice;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use rove_core::command::Actor;
use rove_core::conversation::read;
use rove_core::inbox::{Change, ENTRIES, Located, Search, retry_ms};
use rove_core::push::look::People as _;
use rove_protocol::ids::{AccountId, MessageId, PartitionId};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::{CallError, Node};
use rove_server_node::metrics::Counted;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::hub::{Full, Hub, Link, Subscriber};
use super::requests::control;

pub(crate) use cursors::Cursors;
use notice::Wants;

pub(crate) use notice::Notice;
pub use notice::Person;

/// Minimum time between two batches of notices. Users do not read a badge faster, and a busy
/// conversation causes at most five notices a second on each stream.
const GATHER: Duration = Duration::from_millis(200);
/// How long a replica may take to reach the client's cursors. Replication takes milliseconds.
const BEHIND: Duration = Duration::from_secs(5);
/// How long to wait while the hub publishes a change. That takes microseconds in a small group.
const PUBLISHING: Duration = Duration::from_millis(1);

#[derive(Default)]
struct Ending {
    code: OnceLock<ErrorCode>,
    ended: Notify,
}

impl Link for Arc<Ending> {
    fn close(&self, code: ErrorCode, _reason: &str) {
        let _ = self.code.set(code);
        self.ended.notify_one();
    }
    /// Presence and typing are only for sessions.
    fn datagram(&self, _datagram: Bytes) {}
}

/// Conversations that must be read next.
enum Due {
    /// The conversations that changed after the cursors.
    Changed(Search),
    /// The groups with unread messages, because a block has begun or ended.
    UnreadGroups(Search),
    Some(Vec<Located>),
}

/// The changes up to one moment that were not sent yet.
struct Batch {
    published: Vec<MessageId>,
    due: VecDeque<Due>,
    /// Conversations that are newer than `published`.
    newer: Vec<Located>,
}

#[derive(Debug)]
pub(crate) enum FeedItem {
    /// The newest state of some conversations, and the accounts in them that this node knows.
    Notices(Vec<Notice>, BTreeMap<AccountId, Person>),
    /// Everything up to these cursors was sent.
    Synced(Cursors),
}

/// The notifications of one account for one client.
pub(crate) struct Feed {
    hub: Arc<Hub>,
    node: Node,
    subscriber: Arc<Subscriber>,
    ending: Arc<Ending>,
    cursors: Cursors,
    /// Whether to send every conversation, not only those that changed after the cursors.
    whole: bool,
    /// Whether the cursors come from an earlier stream, which this replica may lag behind.
    resumes: bool,
    previews: bool,
    batch: Option<Batch>,
    woken: bool,
    next_batch: Instant,
    _counted: Counted,
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.hub.remove_notified(&self.subscriber);
    }
}

fn partition(index: usize) -> PartitionId {
    PartitionId(u16::try_from(index + 1).unwrap_or(u16::MAX))
}

impl Feed {
    /// Opens a feed after `cursors`, or one with every conversation. Fails if there are `room`.
    pub(crate) fn open(
        hub: &Arc<Hub>,
        node: &Node,
        actor: Actor,
        cursors: Option<Cursors>,
        previews: bool,
        room: usize,
    ) -> Result<Self, Full> {
        let ending = Arc::new(Ending::default());
        let link = Box::new(ending.clone());
        let subscriber = Arc::new(Subscriber::new(hub.next_session(), actor.account, actor.device, link));
        // From here on no change is missed. A change during the first batch may be sent twice.
        subscriber.listen(hub.now_ms());
        for partition in hub.published().partitions() {
            subscriber.mark_partition(partition);
        }
        if let Err(full) = hub.add_notified(&subscriber, room) {
            hub.stats().notification_streams_refused.inc();
            return Err(full);
        }
        let resumes = cursors.is_some();
        let cursors = cursors.unwrap_or_else(|| Cursors::at(actor.account, &published(hub)));
        Ok(Self {
            hub: hub.clone(),
            node: node.for_account(actor.account, hub.stats().refusals.clone()),
            subscriber,
            ending,
            cursors,
            whole: !resumes,
            resumes,
            previews,
            batch: None,
            woken: true,
            next_batch: Instant::now(),
            _counted: Counted::new(&hub.stats().notification_streams),
        })
    }

    pub(crate) fn ended(&self) -> Option<ErrorCode> {
        self.ending.code.get().copied()
    }

    /// Waits until something may be due, or the feed was ended. Cancel safe.
    pub(crate) async fn changed(&mut self) {
        if !self.woken {
            tokio::select! {
                () = self.subscriber.inbox_wake.notified() => self.woken = true,
                () = self.ending.ended.notified() => return,
            }
        }
        tokio::select! {
            () = tokio::time::sleep_until(self.next_batch) => {}
            () = self.ending.ended.notified() => {}
        }
    }

    /// Returns the next item, or `None` if everything was sent.
    ///
    /// # Errors
    /// The state cannot be read, or this replica lags too far. The feed must be dropped then.
    pub(crate) async fn next(&mut self) -> Result<Option<FeedItem>, ErrorCode> {
        if std::mem::take(&mut self.resumes) {
            Box::pin(self.catch_up()).await?;
        }
        loop {
            if self.batch.is_none() {
                self.batch = self.begin();
            }
            let Some(batch) = &mut self.batch else { return Ok(None) };
            match batch.due.pop_front() {
                Some(Due::Changed(search)) => Box::pin(self.search(search, Due::Changed)).await?,
                Some(Due::UnreadGroups(search)) => Box::pin(self.search(search, Due::UnreadGroups)).await?,
                Some(Due::Some(conversations)) => {
                    let notices = Box::pin(self.notices(&conversations)).await?;
                    if notices.is_some() {
                        return Ok(notices);
                    }
                }
                None => {
                    let Some(batch) = self.batch.take() else { return Ok(None) };
                    if batch.newer.is_empty() {
                        // Not earlier: a newer conversation may also have older, unsent changes.
                        self.cursors.raise(&batch.published);
                        self.whole = false;
                        return Ok(Some(FeedItem::Synced(self.cursors.clone())));
                    }
                    for located in batch.newer {
                        self.subscriber.mark(located, Change::Own, self.hub.now_ms());
                    }
                    // Waits until the hub has published the newer changes.
                    let _ = tokio::time::timeout(PUBLISHING, self.subscriber.inbox_wake.notified()).await;
                }
            }
        }
    }

    /// Starts a batch with all changes so far. The order of the steps matters: see
    /// [`rove_core::inbox`].
    fn begin(&mut self) -> Option<Batch> {
        let published = published(&self.hub);
        let dirty = self.subscriber.take_dirty(self.hub.now_ms());
        self.woken = false;
        let after = |partition| (partition, if self.whole { MessageId(0) } else { self.cursors.after(partition) });
        let search = Search::changed(self.subscriber.account, dirty.partitions.iter().copied().map(after));
        let mut listed = Vec::from_iter(dirty.conversations);
        // The search finds these too.
        listed.retain(|(partition, _)| !dirty.partitions.contains(partition));
        let due: VecDeque<Due> = chunks(&listed).chain((!search.is_done()).then_some(Due::Changed(search))).collect();
        if due.is_empty() {
            return None;
        }
        self.next_batch = Instant::now() + GATHER;
        Some(Batch { published, due, newer: Vec::new() })
    }

    /// Reads one page of a search, and puts its results and the rest of the search first.
    async fn search(&mut self, search: Search, rest: fn(Search) -> Due) -> Result<(), ErrorCode> {
        let page = retry_while_busy(self.subscriber.account, || {
            let mut search = search.clone();
            let hub = self.hub.clone();
            self.node.read(move |state| search.page(state, hub.published()).map(|found| (search, found)))
        });
        let (search, found) = control::state(page.await)?;
        if let Some(batch) = &mut self.batch {
            for due in chunks(&found).chain((!search.is_done()).then(|| rest(search))).rev() {
                batch.due.push_front(due);
            }
        }
        Ok(())
    }

    /// Waits until this replica has everything that the cursors cover. After a restore from a
    /// backup, the cursors can be ahead of the whole cluster. They are reset then, and the client
    /// gets everything again.
    async fn catch_up(&mut self) -> Result<(), ErrorCode> {
        for index in 0..usize::from(self.node.partitions()) {
            let partition = partition(index);
            if self.is_behind(partition).await? {
                let caught_up = tokio::time::timeout(BEHIND, self.node.catch_up(partition)).await;
                caught_up.map_err(|_| ErrorCode::Behind)?.map_err(CallError::code)?;
                if self.is_behind(partition).await? {
                    self.cursors.forget(partition);
                }
            }
        }
        Ok(())
    }

    async fn is_behind(&self, partition: PartitionId) -> Result<bool, ErrorCode> {
        let row = retry_while_busy(self.subscriber.account, || {
            self.node.read(move |state| read::partition(state, partition))
        });
        let row = control::state(row.await)?;
        Ok(self.cursors.after(partition) > MessageId::last(row.map_or(0, |row| row.last_hi)))
    }

    async fn notices(&mut self, conversations: &[Located]) -> Result<Option<FeedItem>, ErrorCode> {
        let Some(batch) = &mut self.batch else { return Ok(None) };
        let node = &self.node;
        let account = self.subscriber.account;
        let wants = Wants { previews: self.previews, now_ms: node.now_ms() };
        let found = retry_while_busy(account, || {
            let wanted = conversations.to_vec();
            let published = batch.published.clone();
            let blocked = self.hub.blocked_by(account);
            let shards = node.shards().clone();
            node.read(move |state| {
                notice::notices(&state.snapshot(), &shards, account, &wanted, &published, wants, &blocked)
            })
        });
        let mut found = control::state(found.await)?;
        batch.newer.append(&mut found.newer);
        if found.blocks.iter().any(|(partition, id)| !self.cursors.covers(*partition, *id)) {
            batch.due.retain(|due| !matches!(due, Due::UnreadGroups(_)));
            batch.due.push_back(Due::UnreadGroups(Search::unread_groups(account, self.hub.published())));
        }
        // A removal is sent once, and only if the client knows the conversation.
        found.notices.retain(|notice| {
            notice.is_member() || !self.cursors.covers(notice.line.partition, notice.line.last_message_id)
        });
        if found.notices.is_empty() {
            return Ok(None);
        }
        let mut names: Vec<AccountId> = found.notices.iter().flat_map(Notice::names).collect();
        names.sort_unstable();
        names.dedup();
        let people = retry_while_busy(account, || {
            let names = names.clone();
            node.read_directory(move |directory| directory.accounts_shown_to(&[account], &names))
        });
        let people = people.await.map_err(CallError::code)?;
        let people = people.map_err(|error| {
            tracing::error!(%error, "accounts cannot be read");
            ErrorCode::Internal
        })?;
        self.hub.stats().notices_sent.inc_by(found.notices.len() as u64);
        let person = |row: rove_core::directory::AccountRow| (row.id, Person { handle: row.handle, name: row.name });
        Ok(Some(FeedItem::Notices(found.notices, people.into_iter().map(person).collect())))
    }
}

/// Repeats a read until the read pool has room for it.
async fn retry_while_busy<T, F>(account: AccountId, read: impl Fn() -> F) -> Result<T, CallError>
where
    F: Future<Output = Result<T, CallError>>,
{
    let mut refusals = 0_u32;
    loop {
        match read().await {
            Err(CallError::ReadsBusy) => refusals = refusals.saturating_add(1),
            result => return result,
        }
        tokio::time::sleep(Duration::from_millis(retry_ms(account, refusals))).await;
    }
}

fn chunks(conversations: &[Located]) -> impl DoubleEndedIterator<Item = Due> {
    conversations.chunks(ENTRIES).map(|chunk| Due::Some(chunk.to_vec()))
}

fn published(hub: &Hub) -> Vec<MessageId> {
    hub.published().partitions().map(|partition| hub.published().id(partition)).collect()
}
