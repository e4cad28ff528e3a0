//! The inboxes of clients: the server's own [`rove_core::inbox`], with slow and refused reads.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_core::command::{Actor, Effect};
use rove_core::conversation::{ReadError, read};
use rove_core::fanout::audience;
use rove_core::inbox::{Changes, Dirty, Inbox, Published, SearchLimits, Step, entries};
use rove_core::store::MemoryStore;
use rove_core::streams::BEHIND_WAIT_MS;
use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId};
use rove_protocol::message::{DatagramUp, HeartbeatAck, InboxSynced, InboxUp, Message as _};
use rove_protocol::registry::ErrorCode;

use super::edge::{Key, send};
use super::engine::Served;
use super::{Action, Context, NodeEvent, Running};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::wire::{Frames, SessionId, ToClient};

/// Small, so that searches have several pages, and lists of changes overflow and are evicted.
const LIMITS: SearchLimits = SearchLimits { page: 4, many: 3, accounts: 2, changes: 3 };

struct Stream {
    key: Key,
    actor: Actor,
    inbox: Inbox,
    dirty: Dirty,
    /// The read that waits in the pool, and when it runs.
    reading: Option<(Step, u64)>,
}

pub(super) struct Inboxes {
    published: Published,
    streams: BTreeMap<SessionId, Stream>,
}

fn last_id(store: &MemoryStore, partition: PartitionId) -> Served<MessageId> {
    let row = read::partition(store, partition)?;
    Ok(MessageId::last(row.map_or(0, |row| row.last_hi)))
}

fn members(store: &MemoryStore, partition: PartitionId, id: ConversationId) -> Result<BTreeSet<AccountId>, ReadError> {
    Ok(read::members(store, partition, id, AccountId(0), usize::MAX)?.into_iter().map(|(account, _)| account).collect())
}

/// Returns the accounts that an account blocks, ascending.
fn blocked_by(store: &MemoryStore, published: &Published, account: AccountId) -> Result<Vec<AccountId>, ReadError> {
    let mut blocked = Vec::new();
    for partition in published.partitions() {
        read::blocks(store, partition, &mut |blocker, other| blocked.extend((blocker == account).then_some(other)))?;
    }
    blocked.sort_unstable();
    Ok(blocked)
}

impl Inboxes {
    pub(super) fn new(store: &MemoryStore, partitions: u16) -> Served<Self> {
        let published = Published::new(partitions, LIMITS);
        for partition in published.partitions() {
            published.raise(partition, last_id(store, partition)?);
        }
        Ok(Self { published, streams: BTreeMap::new() })
    }

    pub(super) fn close(&mut self, session: SessionId) {
        self.streams.remove(&session);
    }
}

impl Running {
    /// Lets an inbox continue until it waits.
    fn poll_inbox(&mut self, session: SessionId, context: &mut Context<'_>) {
        let Some(Stream { key, inbox, dirty, reading: reading @ None, .. }) = self.inboxes.streams.get_mut(&session)
        else {
            return;
        };
        let now_ms = context.now_us / 1_000;
        loop {
            match inbox.poll(dirty, &self.inboxes.published, now_ms) {
                Step::Synced(synced) => send(*key, synced.to_frame(), context),
                Step::Wait(None) => return,
                Step::CatchUp(partition) => {
                    *reading = Some((Step::CatchUp(partition), u64::MAX));
                    let key = *key;
                    return self.catch_up_inbox(key, partition, context);
                }
                Step::Wait(Some(at_ms)) => return context.after((at_ms - now_ms) * 1_000, NodeEvent::Inbox(session)),
                Step::Read(_)
                    if context.now_us < self.waiting.full_until_us && context.bug == Some(Bug::RefusedReadDropped) =>
                {
                    inbox.read(Vec::new());
                }
                Step::Read(_) | Step::Search(_) if context.now_us < self.waiting.full_until_us => {
                    context.fired.count(Fault::FullReads);
                    inbox.refused(now_ms);
                }
                step @ (Step::Read(_) | Step::Search(_)) => {
                    // Often so long that the state is newer than the inbox expects.
                    let most_us = if context.rng.chance(200) { 150_000 } else { 5_000 };
                    let delay_us = context.rng.between(50, most_us);
                    *reading = Some((step, context.now_us + delay_us));
                    return context.after(delay_us, NodeEvent::Inbox(session));
                }
            }
        }
    }

    fn catch_up_inbox(&mut self, key: Key, partition: PartitionId, context: &mut Context<'_>) {
        let read = self.catch_up(partition, move |node, result, context| {
            if let Some(stream) = node.inboxes.streams.get_mut(&key.0).filter(|stream| stream.key == key) {
                stream.reading = None;
                stream.inbox.caught_up(partition, result.is_ok(), context.now_us / 1_000);
                node.poll_inbox(key.0, context);
            }
            Ok(())
        });
        self.later(BEHIND_WAIT_MS * 1_000, context, move |node, (), context| {
            node.caught_up(read, Err(ErrorCode::Behind), context)
        });
    }

    pub(super) fn open_inbox(&mut self, session: SessionId, sent: Frames, context: &mut Context<'_>) -> Served {
        for frame in sent.frames {
            let Some(InboxUp::InboxOpen(open)) = InboxUp::decode(frame)? else { continue };
            let inbox = Inbox::new(sent.actor.account, &open, &self.inboxes.published);
            let key = (session, sent.stream);
            let dirty = Dirty::new(context.now_us / 1_000);
            self.inboxes.streams.insert(session, Stream { key, actor: sent.actor, inbox, dirty, reading: None });
        }
        self.poll_inbox(session, context);
        Ok(())
    }

    /// Tells an inbox that the stream of a conversation is closed, or no longer quiet.
    pub(super) fn end_inbox_wait(&mut self, session: SessionId, id: ConversationId, context: &mut Context<'_>) {
        if self.inboxes.streams.get_mut(&session).is_some_and(|stream| stream.dirty.end_wait(id)) {
            self.poll_inbox(session, context);
        }
    }

    /// Answers heartbeats with the version of the inbox.
    pub(super) fn answer_heartbeats(&self, session: SessionId, bytes: Bytes, context: &mut Context<'_>) -> Served {
        let stream = self.inboxes.streams.get(&session);
        let inbox_version = stream.map_or(0, |stream| stream.dirty.version(context.now_us / 1_000));
        for frame in datagram_frames(bytes)? {
            if let Some(DatagramUp::Heartbeat(beat)) = DatagramUp::decode(frame)? {
                let ack = HeartbeatAck { number: beat.number, inbox_version, presence_version: 0 };
                context.actions.push(Action::Client(session, ToClient::Datagram(ack.to_frame().into())));
            }
        }
        Ok(())
    }

    /// Runs the read of an inbox if its time has come, and lets the inbox continue.
    pub(super) fn wake_inbox(&mut self, session: SessionId, context: &mut Context<'_>) -> Result<(), ReadError> {
        let Some(mut stream) = self.inboxes.streams.remove(&session) else { return Ok(()) };
        let Stream { key, actor, inbox, reading, .. } = &mut stream;
        let published = &self.inboxes.published;
        let now_ms = context.now_us / 1_000;
        match reading.take_if(|(_, at_us)| *at_us <= context.now_us) {
            Some((Step::Search(mut search), _)) => {
                match self.read_state(context, |state| search.page(state, published))? {
                    Ok(found) => inbox.searched(search, found),
                    Err(_) => inbox.refused(now_ms),
                }
            }
            Some((Step::Read(targets), _)) => {
                let wanted: Vec<_> =
                    targets.iter().map(|target| (*target, self.edge.held(session, target.1))).collect();
                let blocked = blocked_by(&self.store, published, actor.account)?;
                let shards = self.shards.clone();
                let mut frames = Vec::new();
                match self.read_state(context, |state| entries(state, &shards, actor.account, &wanted, &blocked))? {
                    Ok(found) => inbox.read(found).into_iter().for_each(|line| line.put_frame(&mut frames)),
                    Err(_) => inbox.refused(now_ms),
                }
                if context.bug == Some(Bug::SyncedTooEarly) {
                    InboxSynced { version: 0 }.put_frame(&mut frames);
                }
                send(*key, frames, context);
            }
            _ => {}
        }
        self.inboxes.streams.insert(session, stream);
        self.poll_inbox(session, context);
        Ok(())
    }

    /// Tells the inboxes of changes that were written, in the order that they rely on.
    pub(super) fn publish_to_inboxes(
        &mut self,
        partition: PartitionId,
        effects: &[Effect],
        context: &mut Context<'_>,
    ) -> Result<(), ReadError> {
        let changes = Changes::of(effects);
        let Inboxes { published, streams, .. } = &mut self.inboxes;
        published.record(partition, &changes, |id, followed| {
            let mut found = Vec::new();
            audience(&members(&self.store, partition, id).ok()?, followed, &mut |account| found.push(account));
            Some(found)
        });
        let mut marks: Vec<_> = changes.of_accounts.iter().map(|(account, id, _, how)| (*account, *id, *how)).collect();
        for (id, (_, how)) in &changes.of_members {
            marks.extend(members(&self.store, partition, *id)?.into_iter().map(|account| (account, *id, *how)));
        }
        let mut woken = BTreeSet::new();
        for (account, id, how) in marks {
            for (session, stream) in streams.iter_mut().filter(|(_, stream)| stream.actor.account == account) {
                let held = self.edge.held(*session, id);
                woken.extend(stream.dirty.mark((partition, id), how, held, context.now_us / 1_000).then_some(*session));
            }
        }
        published.raise(partition, changes.newest);
        for session in woken {
            self.poll_inbox(session, context);
        }
        Ok(())
    }

    /// Tells the inboxes that the state of a partition was replaced.
    pub(super) fn reset_inboxes(&mut self, partition: PartitionId, context: &mut Context<'_>) -> Served {
        let Inboxes { published, streams, .. } = &mut self.inboxes;
        published.reset(partition);
        if context.bug != Some(Bug::ResetUnnoticed) {
            for stream in streams.values_mut() {
                stream.dirty.mark_partition(partition);
            }
        }
        published.raise(partition, last_id(&self.store, partition)?);
        for session in streams.keys().copied().collect::<Vec<_>>() {
            self.poll_inbox(session, context);
        }
        Ok(())
    }
}
