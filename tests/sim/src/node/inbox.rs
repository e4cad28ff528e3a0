//! The inboxes of clients: the server's own [`rove_core::inbox`], with slow and refused reads.

use std::collections::{BTreeMap, BTreeSet};

use rove_core::command::{Actor, Effect};
use rove_core::conversation::{ReadError, read};
use rove_core::fanout::{Held, audience};
use rove_core::inbox::{Changes, Dirty, Inbox, Published, SearchLimits, Step, entries};
use rove_core::store::MemoryStore;
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{Closed, InboxDown, InboxOpen, InboxSynced};
use rove_protocol::registry::ErrorCode;

use super::{Action, Context, NodeEvent, Running};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::wire::{SessionId, ToClient};

/// Small, so that searches have several pages, and lists of changes overflow and are evicted.
const LIMITS: SearchLimits = SearchLimits { page: 4, many: 3, accounts: 2, changes: 3 };

struct Stream {
    actor: Actor,
    inbox: Inbox,
    dirty: Dirty,
    /// The read that waits in the pool, and when it runs.
    reading: Option<(Step, u64)>,
}

pub(super) struct Inboxes {
    published: Published,
    streams: BTreeMap<SessionId, Stream>,
    /// The read pool is full until this time.
    pub(super) full_until_us: u64,
}

fn last_id(store: &MemoryStore, partition: PartitionId) -> Result<MessageId, String> {
    let row = read::partition(store, partition).map_err(|error| error.to_string())?;
    Ok(MessageId::last(row.map_or(0, |row| row.last_hi)))
}

fn members(store: &MemoryStore, partition: PartitionId, id: ConversationId) -> Result<BTreeSet<AccountId>, ReadError> {
    Ok(read::members(store, partition, id, AccountId(0), usize::MAX)?.into_iter().map(|(account, _)| account).collect())
}

fn send(session: SessionId, frames: Vec<InboxDown>, context: &mut Context<'_>) {
    if !frames.is_empty() {
        context.actions.push(Action::Client(session, ToClient::Inbox(frames)));
    }
}

impl Inboxes {
    pub(super) fn new(store: &MemoryStore, partitions: u16) -> Result<Self, String> {
        let published = Published::new(partitions, LIMITS);
        for partition in published.partitions() {
            published.raise(partition, last_id(store, partition)?);
        }
        Ok(Self { published, streams: BTreeMap::new(), full_until_us: 0 })
    }

    pub(super) fn close(&mut self, session: SessionId) {
        self.streams.remove(&session);
    }

    /// Lets an inbox continue until it waits.
    fn poll(&mut self, session: SessionId, context: &mut Context<'_>) {
        let Some(Stream { inbox, dirty, reading: reading @ None, .. }) = self.streams.get_mut(&session) else { return };
        let now_ms = context.now_us / 1_000;
        loop {
            match inbox.poll(dirty, &self.published, now_ms) {
                Step::Synced(synced) => send(session, vec![InboxDown::InboxSynced(synced)], context),
                Step::Wait(None) => return,
                Step::Wait(Some(at_ms)) => return context.after((at_ms - now_ms) * 1_000, NodeEvent::Inbox(session)),
                Step::Read(_)
                    if context.now_us < self.full_until_us && context.bug == Some(Bug::RefusedReadDropped) =>
                {
                    inbox.read(Vec::new());
                }
                Step::Read(_) | Step::Search(_) if context.now_us < self.full_until_us => {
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
}

impl Running {
    pub(super) fn open_inbox(&mut self, session: SessionId, actor: Actor, open: &InboxOpen, context: &mut Context<'_>) {
        if self.is_restoring() {
            let closed = Closed { code: ErrorCode::Unavailable, last_seq: Seq(0) };
            return send(session, vec![InboxDown::Closed(closed)], context);
        }
        let inbox = Inbox::new(actor.account, open, &self.inboxes.published);
        let dirty = Dirty::new(context.now_us / 1_000);
        self.inboxes.streams.insert(session, Stream { actor, inbox, dirty, reading: None });
        self.inboxes.poll(session, context);
    }

    /// Runs the read of an inbox if its time has come, and lets the inbox continue.
    pub(super) fn wake_inbox(&mut self, session: SessionId, context: &mut Context<'_>) -> Result<(), ReadError> {
        let Some(Stream { actor, inbox, reading, .. }) = self.inboxes.streams.get_mut(&session) else { return Ok(()) };
        match reading.take_if(|(_, at_us)| *at_us <= context.now_us) {
            Some((Step::Search(mut search), _)) => {
                let found = search.page(&self.store, &self.inboxes.published)?;
                inbox.searched(search, found);
            }
            Some((Step::Read(places), _)) => {
                let wanted: Vec<_> =
                    places.iter().map(|place| (*place, held(&self.sessions, *actor, place.1))).collect();
                let lines = inbox.read(entries(&self.store, actor.account, &wanted, &[])?);
                let mut frames: Vec<_> = lines.into_iter().map(InboxDown::InboxLine).collect();
                if context.bug == Some(Bug::SyncedTooEarly) {
                    frames.push(InboxDown::InboxSynced(InboxSynced { version: 0 }));
                }
                send(session, frames, context);
            }
            _ => {}
        }
        self.inboxes.poll(session, context);
        Ok(())
    }

    /// Tells the inboxes of changes that were written, in the order that they rely on.
    pub(super) fn publish_to_inboxes(
        &mut self,
        partition: PartitionId,
        effects: &[Effect],
        context: &mut Context<'_>,
    ) -> Result<(), ReadError> {
        let (changes, Inboxes { published, streams, .. }) = (Changes::of(effects), &mut self.inboxes);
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
                let held = held(&self.sessions, stream.actor, id);
                woken.extend(stream.dirty.mark((partition, id), how, held, context.now_us / 1_000).then_some(*session));
            }
        }
        published.raise(partition, changes.newest);
        for session in woken {
            self.inboxes.poll(session, context);
        }
        Ok(())
    }

    /// Tells the inboxes that the state of a partition was replaced.
    pub(super) fn reset_inboxes(&mut self, partition: PartitionId, context: &mut Context<'_>) -> Result<(), String> {
        let Inboxes { published, streams, .. } = &mut self.inboxes;
        published.reset(partition);
        for stream in streams.values_mut().filter(|_| context.bug != Some(Bug::ResetUnnoticed)) {
            stream.dirty.mark_partition(partition);
        }
        published.raise(partition, last_id(&self.store, partition)?);
        for session in streams.keys().copied().collect::<Vec<_>>() {
            self.inboxes.poll(session, context);
        }
        Ok(())
    }
}

fn held(sessions: &BTreeMap<SessionId, super::Session>, actor: Actor, conversation: ConversationId) -> Held {
    if sessions.values().any(|session| session.carries(actor, conversation)) { Held::Live } else { Held::Closed }
}
