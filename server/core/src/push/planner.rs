//! Schedules the looks at conversations, and tracks which messages are settled. Without I/O: the
//! server reads, sends, and reports the results.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};

use super::{AGAIN_MS, BUSY_MS, CONVERSATIONS, MEMBERS_PER_SECOND, MEMBERS_WAITING, PAUSE_MS};
use crate::conversation::{SERVICES, Services};

/// A look that is due. End it with [`Planner::looked`] or [`Planner::failed`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Due {
    pub conversation: ConversationId,
    /// Messages after this seq are new.
    pub after: Seq,
    /// The services to push with. The others have sent their notifications already.
    pub services: Services,
    /// Second look: the members, each with the services to push with. `None` for a first look at
    /// all members.
    pub again: Option<Vec<(AccountId, Services)>>,
    /// Whether members may wait for a second look. False if too many wait already.
    pub may_wait: bool,
    /// The first message that is not settled before this look ends.
    since: MessageId,
}

/// A push that was submitted to its service. Report it with [`Planner::sent`], and its end with
/// [`Planner::done`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    since: MessageId,
    pub service: u16,
}

impl Due {
    /// Returns when the oldest of the messages was accepted, in milliseconds of the Unix epoch.
    pub fn since_ms(&self) -> u64 {
        self.since.millis()
    }

    /// Returns a push by `service` that results from this look.
    pub fn sent(&self, service: u16) -> Sent {
        Sent { since: self.since, service }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    /// The member has a session in the foreground.
    Present,
    /// The queues of these services were full.
    Busy(Services),
}

/// New messages that were not looked at yet.
#[derive(Debug, Clone, Copy)]
struct News {
    since: MessageId,
    after: Seq,
    services: Services,
}

impl News {
    fn and(self, other: Self) -> Self {
        Self {
            since: self.since.min(other.since),
            after: self.after.min(other.after),
            services: self.services.and(other.services),
        }
    }
}

#[derive(Debug, Clone, Copy)]
struct Waiting {
    due_ms: u64,
    news: News,
}

/// A conversation that waits for a look.
#[derive(Debug, Default)]
struct Watched {
    news: Option<News>,
    waiting: BTreeMap<AccountId, Waiting>,
    looking: bool,
    /// The last look has [handled](Planner::handled) the events that follow these seqs.
    handled: Range<Seq>,
    /// The earliest time of the next first look.
    rested_ms: u64,
    /// The due time under which [`Planner::due`] contains the conversation.
    due_ms: Option<u64>,
}

impl Watched {
    /// Returns when the next look is due. Without one, returns the end of the pause, when the
    /// conversation can be removed.
    fn due(&self, now_ms: u64) -> Option<u64> {
        let first = self.news.map(|_| self.rested_ms.max(now_ms));
        let again = self.waiting.values().map(|waiting| waiting.due_ms).min();
        first.into_iter().chain(again).min().or_else(|| (self.rested_ms > now_ms).then_some(self.rested_ms))
    }
}

/// Plans the push notifications of one partition, on its leader.
#[derive(Debug)]
pub struct Planner {
    conversations: BTreeMap<ConversationId, Watched>,
    due: BTreeSet<(u64, ConversationId)>,
    holds: Holds,
    /// The number of members in all [`Watched::waiting`].
    waiting: usize,
    newest: MessageId,
    /// Messages from this id on may be missing here. They must be searched for in the state.
    missed: Option<MessageId>,
    again_ms: u64,
}

impl Planner {
    /// Creates the planner of a partition. `newest` is its newest message id. Messages before
    /// `unsettled` are settled, and the later ones must be searched for: see [`Planner::search`].
    pub fn new(newest: MessageId, unsettled: MessageId) -> Self {
        let mut planner = Self {
            conversations: BTreeMap::new(),
            due: BTreeSet::new(),
            holds: Holds::default(),
            waiting: 0,
            newest,
            missed: None,
            again_ms: AGAIN_MS,
        };
        planner.miss(unsettled);
        planner
    }

    /// Replaces [`AGAIN_MS`], for tests with a real server.
    #[must_use]
    pub fn looking_again_after(mut self, ms: u64) -> Self {
        self.again_ms = ms;
        self
    }

    /// Records that messages from this id on may be missing here.
    pub fn miss(&mut self, from: MessageId) {
        match self.missed {
            Some(missed) if missed <= from => return,
            Some(missed) => self.holds.release(missed, Services::ALL),
            None => {}
        }
        self.holds.add(from, Services::ALL);
        self.missed = Some(from);
    }

    pub fn message(&mut self, id: ConversationId, seq: Seq, message_id: MessageId, now_ms: u64) {
        self.newest = self.newest.max(message_id);
        let after = Seq(seq.0.saturating_sub(1));
        self.add(id, News { since: message_id, after, services: Services::ALL }, now_ms);
    }

    /// Raises the newest message id after any other event or change.
    pub fn moved(&mut self, newest: MessageId) {
        self.newest = self.newest.max(newest);
    }

    /// Returns the message id from which the state must be searched for conversations with
    /// unsettled messages. `None` if all are known. The search ends with [`Planner::searched`].
    pub fn search(&mut self) -> Option<MessageId> {
        // There must be capacity for messages that arrive during the search.
        (self.conversations.len() <= CONVERSATIONS / 2).then(|| self.missed.take()).flatten()
    }

    /// Adds a conversation that the search has found. Its messages after `after` are not settled
    /// for `services`, and `since` is the id of the first one.
    pub fn found(&mut self, id: ConversationId, after: Seq, since: MessageId, services: Services, now_ms: u64) {
        self.add(id, News { since, after, services }, now_ms);
    }

    /// Ends the search from `from`. A failed search must be repeated.
    pub fn searched(&mut self, from: MessageId, failed: bool) {
        if failed {
            self.miss(from);
        }
        self.holds.release(from, Services::ALL);
    }

    fn add(&mut self, id: ConversationId, news: News, now_ms: u64) {
        if self.conversations.len() >= CONVERSATIONS && !self.conversations.contains_key(&id) {
            self.miss(news.since);
            return;
        }
        let watched = self.conversations.entry(id).or_default();
        let mut all = news;
        if let Some(known) = watched.news {
            self.holds.release(known.since, known.services);
            all = known.and(news);
        }
        self.holds.add(all.since, all.services);
        watched.news = Some(all);
        self.schedule(id, now_ms);
    }

    /// Updates the due time of a conversation. Removes the conversation if nothing is due.
    fn schedule(&mut self, id: ConversationId, now_ms: u64) {
        let Some(watched) = self.conversations.get_mut(&id) else { return };
        let due = if watched.looking { None } else { watched.due(now_ms) };
        if let Some(before) = std::mem::replace(&mut watched.due_ms, due) {
            self.due.remove(&(before, id));
        }
        match due {
            Some(due) => _ = self.due.insert((due, id)),
            None if watched.looking => {}
            None => _ = self.conversations.remove(&id),
        }
    }

    pub fn next_due(&self) -> Option<u64> {
        self.due.first().map(|(due, _)| *due)
    }

    /// Returns a look that is due, if there is one.
    pub fn next(&mut self, now_ms: u64) -> Option<Due> {
        loop {
            let id = self.due.first().filter(|(due, _)| *due <= now_ms)?.1;
            let due = self.take(id, now_ms);
            if let (Some(_), Some(watched)) = (&due, self.conversations.get_mut(&id)) {
                watched.looking = true;
            }
            self.schedule(id, now_ms);
            if due.is_some() {
                return due;
            }
        }
    }

    /// Returns the next look at a conversation: for its new messages, or else for waiting members.
    fn take(&mut self, id: ConversationId, now_ms: u64) -> Option<Due> {
        let may_wait = self.waiting < MEMBERS_WAITING;
        let watched = self.conversations.get_mut(&id)?;
        let rested = watched.rested_ms <= now_ms;
        if let Some(News { since, after, services }) = watched.news.take_if(|_| rested) {
            // A look also reads messages that are reported after its start.
            let after = if watched.handled.contains(&after) { watched.handled.end } else { after };
            return Some(Due { conversation: id, after, services, again: None, may_wait, since });
        }
        let mut waited = Vec::new();
        watched.waiting.retain(|account, waiting| {
            let is_due = waiting.due_ms <= now_ms;
            waited.extend(is_due.then_some((*account, waiting.news)));
            !is_due
        });
        self.waiting -= waited.len();
        let News { since, after, services } = waited.iter().map(|(_, news)| *news).reduce(News::and)?;
        self.holds.add(since, services);
        for (_, news) in &waited {
            self.holds.release(news.since, news.services);
        }
        let again = Some(waited.into_iter().map(|(account, news)| (account, news.services)).collect());
        Some(Due { conversation: id, after, services, again, may_wait, since })
    }

    /// Records a submitted push. Its look is still in progress.
    pub fn sent(&mut self, sent: Sent) {
        self.holds.add(sent.since, Services::one(sent.service));
    }

    /// Ends a look at a conversation with `members` members. The members in `wait` are looked at
    /// again.
    pub fn looked(&mut self, due: &Due, members: u32, wait: Vec<(AccountId, Wait)>, pushed: &[AccountId], now_ms: u64) {
        if let Some(watched) = self.conversations.get_mut(&due.conversation) {
            watched.looking = false;
            if due.again.is_none() {
                watched.rested_ms = now_ms + PAUSE_MS.max(u64::from(members) * 1_000 / MEMBERS_PER_SECOND);
            }
            for account in pushed {
                // The push covers the whole conversation, so this member needs no second look.
                if let Some(waited) = watched.waiting.remove(account) {
                    self.waiting -= 1;
                    self.holds.release(waited.news.since, waited.news.services);
                }
            }
        }
        for (account, why) in wait {
            let (pause, services) = match why {
                Wait::Present => (self.again_ms, due.services),
                Wait::Busy(services) => (BUSY_MS, services),
            };
            self.wait(due, account, services, now_ms + pause);
        }
        self.holds.release(due.since, due.services);
        self.schedule(due.conversation, now_ms);
    }

    /// Ends a look that has handled each event up to `last`, as [bots](super::bots) need it. `rest`
    /// is the message id from which events are left. The next look follows after `pause_ms`.
    pub fn handled(&mut self, due: &Due, last: Seq, rest: Option<MessageId>, pause_ms: u64, now_ms: u64) {
        if let Some(watched) = self.conversations.get_mut(&due.conversation) {
            (watched.looking, watched.handled, watched.rested_ms) = (false, due.after..last, now_ms + pause_ms);
        }
        if let Some(since) = rest {
            self.add(due.conversation, News { since, after: last, services: due.services }, now_ms);
        }
        self.holds.release(due.since, due.services);
        self.schedule(due.conversation, now_ms);
    }

    fn wait(&mut self, due: &Due, account: AccountId, services: Services, due_ms: u64) {
        let Some(watched) = self.conversations.get_mut(&due.conversation) else { return };
        let mut waiting = Waiting { due_ms, news: News { since: due.since, after: due.after, services } };
        if let Some(known) = watched.waiting.get(&account) {
            // The member waits already. One look will cover all its messages.
            self.holds.release(known.news.since, known.news.services);
            waiting = Waiting { due_ms: known.due_ms, news: known.news.and(waiting.news) };
        } else {
            self.waiting += 1;
        }
        self.holds.add(waiting.news.since, waiting.news.services);
        watched.waiting.insert(account, waiting);
    }

    /// Ends a look that failed before any member was pushed. It is repeated after a pause.
    pub fn failed(&mut self, due: &Due, now_ms: u64) {
        let again_ms = now_ms + PAUSE_MS;
        if let Some(watched) = self.conversations.get_mut(&due.conversation) {
            watched.looking = false;
            watched.rested_ms = again_ms;
        }
        if let Some(again) = &due.again {
            // Repeat it only for these members. The others may have been pushed at the first look.
            for (account, services) in again {
                self.wait(due, *account, *services, again_ms);
            }
        } else {
            let news = News { since: due.since, after: due.after, services: due.services };
            self.add(due.conversation, news, now_ms);
        }
        self.holds.release(due.since, due.services);
        self.schedule(due.conversation, now_ms);
    }

    pub fn done(&mut self, sent: Sent) {
        self.holds.release(sent.since, Services::one(sent.service));
    }

    /// Returns the message id up to which a service has nothing left to send.
    pub fn settled(&self, service: u16) -> MessageId {
        self.holds.first(service).map_or(self.newest, |held| MessageId(held.0.saturating_sub(1)))
    }
}

/// Counts for each service the looks and pushes that keep messages from being settled.
#[derive(Debug, Default)]
struct Holds(BTreeMap<MessageId, [u32; SERVICES as usize]>);

impl Holds {
    fn add(&mut self, since: MessageId, services: Services) {
        let counts = self.0.entry(since).or_default();
        for (service, count) in (0..).zip(counts) {
            *count += u32::from(services.has(service));
        }
    }

    fn release(&mut self, since: MessageId, services: Services) {
        let Some(counts) = self.0.get_mut(&since) else { return };
        for (service, count) in (0..).zip(&mut *counts) {
            *count = count.saturating_sub(u32::from(services.has(service)));
        }
        if counts.iter().all(|count| *count == 0) {
            self.0.remove(&since);
        }
    }

    fn first(&self, service: u16) -> Option<MessageId> {
        let held = |counts: &[u32; SERVICES as usize]| counts.get(usize::from(service)).is_some_and(|count| *count > 0);
        self.0.iter().find(|(_, counts)| held(counts)).map(|(since, _)| *since)
    }
}
