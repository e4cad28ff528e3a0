//! Sends the push notifications of the partitions that this node leads.
//!
//! One loop does this for people, and another one for bots (`leader/calls.rs`):
//!
//! 1. It takes the new messages from `News` and gives them to the [`Planner`] of their partition.
//! 2. When a look is due, another task reads the members and prepares a job for each device
//!    (`look.rs`).
//! 3. The jobs are submitted to the push services, which report the end of each.
//! 4. Every 5 s, it replicates how far each service has come.

mod calls;
mod search;
mod takeover;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::command::{ConversationCommand, LateCall};
use rove_core::conversation::ReadError;
use rove_core::conversation::Services;
use rove_core::conversation::read::{self, Unsettled};
use rove_core::directory::{Digest, DirectoryCommand};
use rove_core::push::{AGAIN_MS, Due, Planner, Sent, Wait, bots};
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PartitionId};
use rove_push::{SubmitError, Verdict};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::Push;
use super::bots::Calls;
use super::look::{Page, Prepared, Ready, look};
use super::news::{Changes, Records};

/// How long new messages gather before a look. 20 ms: not noticeable, and a busy node looks at many
/// messages at once.
const GATHER: Duration = Duration::from_millis(20);
/// The interval at which the settled id of each service is replicated. A new leader repeats at most
/// the pushes of this time.
const SETTLE_EVERY: Duration = Duration::from_secs(5);
/// Limit of concurrent looks. Each reads the state and the directory, which four threads do.
const LOOKS: usize = 16;
/// The delay after a failed read. The node was busy, or its disk has a problem.
const RETRY: Duration = Duration::from_secs(1);
/// The age at which a push is given up, and a call to a bot becomes late, if its queue is still
/// full. 5 min, as long as a service retries.
const GIVE_UP_MS: u64 = 300_000;

/// The receivers that a [`Leader`] serves. Bots and people do not wait for each other.
#[derive(Debug, Clone, Copy)]
pub(super) enum Audience {
    People,
    Bots,
}

struct Led {
    planner: Planner,
    /// Distinguishes this time as leader from earlier ones.
    epoch: u64,
    /// The settled id of each service that was replicated last.
    settled: BTreeMap<u16, MessageId>,
}

struct Ended {
    partition: PartitionId,
    epoch: u64,
    sent: Sent,
    /// The registration, if the service does not know it any more.
    gone: Option<(DeviceId, Digest)>,
    /// Whether the push was not sent, because this node did not lead at that moment.
    left: bool,
    /// A call to a bot that must be recorded before its message is settled.
    late: Option<LateCall>,
}

/// A look in progress, with the results of its pages so far.
struct Looking {
    partition: PartitionId,
    epoch: u64,
    due: Due,
    /// The current page of members begins after this account.
    from: AccountId,
    wait: Vec<(AccountId, Wait)>,
    pushed: Vec<AccountId>,
}

enum Done {
    Looked(Box<Looking>, Option<Page>),
    LookedForBots(Box<Looking>, Option<Calls>),
    Searched {
        partition: PartitionId,
        epoch: u64,
        from: MessageId,
        found: Option<Vec<Unsettled>>,
    },
    TookOver {
        partition: PartitionId,
        epoch: u64,
    },
    /// A command has ended. It dropped a registration or replicated settled ids.
    Command,
}

/// The state of the task. See the [module](self).
pub(super) struct Leader {
    push: Arc<Push>,
    audience: Audience,
    news: Arc<Records>,
    /// The places for unfinished calls of each bot. Only operators create bots, so there are few.
    places: BTreeMap<AccountId, Arc<Semaphore>>,
    led: BTreeMap<PartitionId, Led>,
    /// The partitions that this node leads and has not started with, each with an epoch.
    taking_over: BTreeMap<PartitionId, u64>,
    epoch: u64,
    tasks: JoinSet<Done>,
    /// Pushes that have ended. The queues of the services limit their number.
    ended: Arc<Mutex<Vec<Ended>>>,
    settle_at: Instant,
}

impl Leader {
    pub(super) fn new(push: Arc<Push>, audience: Audience) -> Self {
        let news = match audience {
            Audience::People => push.news.people.clone(),
            Audience::Bots => push.news.bots.clone(),
        };
        Self {
            push,
            audience,
            news,
            places: BTreeMap::new(),
            led: BTreeMap::new(),
            taking_over: BTreeMap::new(),
            epoch: 0,
            tasks: JoinSet::new(),
            ended: Arc::default(),
            settle_at: Instant::now(),
        }
    }

    pub(super) async fn run(mut self, shutdown: CancellationToken) {
        let mut leaders = self.push.node.leaders();
        // The log is replayed first. Its messages are not new.
        tokio::select! {
            ready = self.push.node.ready() => if !ready { return },
            () = shutdown.cancelled() => return,
        }
        if shutdown.run_until_cancelled(self.push.node.opened()).await.is_none() {
            return;
        }
        self.follow();
        loop {
            self.work();
            let due = self.next();
            let news = self.news.clone();
            tokio::select! {
                () = shutdown.cancelled() => break,
                () = news.woken() => tokio::time::sleep(GATHER).await,
                Some(done) = self.tasks.join_next() => self.done(done.ok()),
                Ok(()) = leaders.changed() => self.follow(),
                () = tokio::time::sleep_until(due) => {}
            }
        }
        self.settle();
        self.tasks.shutdown().await;
    }

    /// Starts with the partitions that this node leads now, and stops with the others.
    fn follow(&mut self) {
        let now: Vec<PartitionId> = self.push.node.led().into_iter().filter(|partition| partition.0 > 0).collect();
        self.led.retain(|partition, _| {
            let leads = now.contains(partition);
            if !leads {
                self.news.lead(*partition, false);
            }
            leads
        });
        self.taking_over.retain(|partition, _| now.contains(partition));
        for partition in now {
            if !self.led.contains_key(&partition) && !self.taking_over.contains_key(&partition) {
                self.take_over(partition);
            }
        }
    }

    fn lead(&mut self, partition: PartitionId) {
        match self.begin(partition) {
            Ok(led) => _ = self.led.insert(partition, led),
            Err(error) => tracing::error!(
                %partition, %error,
                "the partition sends no push notifications: its state cannot be read"
            ),
        }
    }

    fn services(&self) -> Vec<u16> {
        match self.audience {
            Audience::People => self.push.services().into_iter().map(|service| service as u16).collect(),
            Audience::Bots => vec![bots::SERVICE],
        }
    }

    /// Continues where the last leader stopped. `News` records all messages that are applied from
    /// here on.
    fn begin(&mut self, partition: PartitionId) -> Result<Led, ReadError> {
        self.news.lead(partition, true);
        let state = self.push.node.state();
        let newest = MessageId::last(read::partition(state, partition)?.map_or(0, |row| row.last_hi));
        let known: BTreeMap<u16, MessageId> = read::push_settled(state, partition)?.into_iter().collect();
        // A service that was only just configured begins with the next message.
        let services = self.services();
        let settled: BTreeMap<u16, MessageId> =
            services.into_iter().map(|service| (service, known.get(&service).copied().unwrap_or(newest))).collect();
        let oldest = settled.values().min().copied().unwrap_or(newest);
        self.epoch += 1;
        // Each service needs a settled id from the beginning. Without one, the next leader cannot
        // know that this leader had something to send.
        for (service, up_to) in settled.iter().filter(|(service, _)| !known.contains_key(service)) {
            let command = ConversationCommand::PushSettled { service: *service, up_to: *up_to };
            if let Err(error) = self.push.node.propose_conversation(partition, &command) {
                tracing::debug!(%partition, %error, "the first cursor of a push service was not replicated");
            }
        }
        let planner = Planner::new(newest, MessageId(oldest.0.saturating_add(1))).looking_again_after(again_ms());
        Ok(Led { planner, epoch: self.epoch, settled })
    }

    fn work(&mut self) {
        let now = self.push.node.now_ms();
        let mut left = false;
        let all = std::mem::take(&mut *self.ended.lock());
        let (late, others) = all.into_iter().partition(|ended| ended.late.is_some());
        self.record_late(late);
        for ended in others {
            if let Some(led) = self.led.get_mut(&ended.partition).filter(|led| led.epoch == ended.epoch) {
                if ended.left {
                    // If this node leads again by now, it continues from the replicated settled
                    // ids, like any new leader.
                    self.led.remove(&ended.partition);
                    self.news.lead(ended.partition, false);
                    left = true;
                } else {
                    led.planner.done(ended.sent);
                }
            }
            if let Some((device, digest)) = ended.gone {
                let node = self.push.node.clone();
                self.tasks.spawn(async move {
                    // If this fails, the service reports the registration again with the next push.
                    let drop = DirectoryCommand::DropPush { device, digest: Some(digest) };
                    let _ = node.run(&drop).await;
                    Done::Command
                });
            }
        }
        if left {
            self.follow();
        }
        for (partition, led) in &mut self.led {
            let Changes { messages, newest, missed } = self.news.take(*partition);
            // Round the id up to the largest one with the same time part, as `begin` does with
            // `last_hi`. Otherwise the settled id would stay below that value, and a restarted node
            // would search for unsettled messages. Rounding skips no message, because each event of
            // a partition has its own time part.
            led.planner.moved(MessageId::last(newest.0 >> MessageId::SHARD_BITS));
            for (conversation, (seq, message_id)) in messages {
                led.planner.message(conversation, seq, message_id, now);
            }
            if let Some(missed) = missed {
                led.planner.miss(missed);
            }
        }
        if self.settle_at <= Instant::now() {
            self.settle();
        }
        self.begin_tasks(now);
    }

    fn begin_tasks(&mut self, now: u64) {
        for (partition, led) in &mut self.led {
            if let Some(from) = led.planner.search() {
                let push = self.push.clone();
                let partition = *partition;
                let epoch = led.epoch;
                let settled = led.settled.iter().map(|(service, up_to)| (*service, *up_to)).collect();
                self.tasks.spawn(async move {
                    let found = search::search(&push, partition, settled).await;
                    Done::Searched { partition, epoch, from, found }
                });
            }
            while self.tasks.len() < LOOKS
                && let Some(due) = led.planner.next(now)
            {
                let looking = Looking {
                    partition: *partition,
                    epoch: led.epoch,
                    due,
                    from: AccountId(0),
                    wait: Vec::new(),
                    pushed: Vec::new(),
                };
                match self.audience {
                    Audience::People => spawn(&mut self.tasks, &self.push, looking),
                    Audience::Bots => calls::spawn(&mut self.tasks, &self.push, looking),
                }
            }
        }
    }

    /// Returns when to continue if no event arrives.
    fn next(&self) -> Instant {
        let now = self.push.node.now_ms();
        // At the limit of concurrent looks, the end of a look wakes this task.
        let due = if self.tasks.len() < LOOKS {
            self.led.values().filter_map(|led| led.planner.next_due()).min()
        } else {
            None
        };
        let due = due.map(|due| Instant::now() + Duration::from_millis(due.saturating_sub(now).max(1)));
        due.map_or(self.settle_at, |due| due.min(self.settle_at))
    }

    fn done(&mut self, done: Option<Done>) {
        let now = self.push.node.now_ms();
        match done {
            Some(Done::Looked(looking, page)) => self.looked(*looking, page, now),
            Some(Done::LookedForBots(looking, calls)) => self.call_bots(&looking, calls, now),
            Some(Done::Searched { partition, epoch, from, found }) => {
                let Some(led) = self.led.get_mut(&partition).filter(|led| led.epoch == epoch) else { return };
                let failed = found.is_none();
                for Unsettled { conversation, after, since, services } in found.into_iter().flatten() {
                    led.planner.found(conversation, after, since, services, now);
                }
                led.planner.searched(from, failed);
            }
            Some(Done::TookOver { partition, epoch }) => self.took_over(partition, epoch),
            Some(Done::Command) => {}
            None => tracing::error!("a task for push notifications has panicked; this is a bug"),
        }
    }

    /// Submits the pushes of a page of members.
    fn looked(&mut self, mut looking: Looking, page: Option<Page>, now: u64) {
        let Looking { partition, epoch, .. } = looking;
        let Some(led) = self.led.get_mut(&partition).filter(|led| led.epoch == epoch) else { return };
        let Some(page) = page else {
            if looking.from == AccountId(0) {
                led.planner.failed(&looking.due, now);
            } else {
                // Repeat only this page. The members of earlier pages were pushed.
                spawn(&mut self.tasks, &self.push, looking);
            }
            return;
        };
        looking.wait.extend(page.wait.into_iter().map(|account| (account, Wait::Present)));
        for prepared in page.prepared {
            submit(&self.push, &self.ended, &mut led.planner, &mut looking, prepared, now);
        }
        if let Some(next) = page.next {
            looking.from = next;
            spawn(&mut self.tasks, &self.push, looking);
        } else {
            let Looking { due, wait, pushed, .. } = looking;
            led.planner.looked(&due, page.members, wait, &pushed, now);
        }
    }

    /// Replicates the settled ids that have changed.
    fn settle(&mut self) {
        self.settle_at = Instant::now() + SETTLE_EVERY;
        let mut answers = Vec::new();
        for (partition, led) in &mut self.led {
            for (service, settled) in &mut led.settled {
                let up_to = led.planner.settled(*service);
                if up_to <= *settled {
                    continue;
                }
                let command = ConversationCommand::PushSettled { service: *service, up_to };
                // A rejected command is proposed again later.
                if let Ok(answer) = self.push.node.propose_conversation(*partition, &command) {
                    *settled = up_to;
                    answers.push((*partition, *service, up_to, answer));
                }
            }
        }
        if !answers.is_empty() {
            self.tasks.spawn(async move {
                for (partition, service, up_to, answer) in answers {
                    // A lost response does no harm, because the next settled id replaces this one.
                    if matches!(tokio::time::timeout(RETRY, answer).await, Ok(Ok(_))) {
                        tracing::debug!(%partition, service, up_to = up_to.0, "the push notifications up to this message are settled");
                    }
                }
                Done::Command
            });
        }
    }
}

#[cfg(not(debug_assertions))]
fn again_ms() -> u64 {
    AGAIN_MS
}

/// Returns the time between the two looks at new messages. `ROVE_PUSH_AGAIN_MS` overrides it,
/// because tests should not wait for 30 s.
#[cfg(debug_assertions)]
fn again_ms() -> u64 {
    std::env::var("ROVE_PUSH_AGAIN_MS").ok().and_then(|text| text.parse().ok()).unwrap_or(AGAIN_MS)
}

/// Reads the next page of members in a task.
fn spawn(tasks: &mut JoinSet<Done>, push: &Arc<Push>, looking: Looking) {
    let push = push.clone();
    tasks.spawn(async move {
        let page = look(&push, looking.partition, &looking.due, looking.from).await;
        if page.is_none() {
            tokio::time::sleep(RETRY).await;
        }
        Done::Looked(Box::new(looking), page)
    });
}

fn submit(
    push: &Push,
    ended: &Arc<Mutex<Vec<Ended>>>,
    planner: &mut Planner,
    looking: &mut Looking,
    prepared: Prepared,
    now: u64,
) {
    let mut busy = Services::default();
    for Ready { device, digest, job, left } in prepared.jobs {
        let service = job.service() as u16;
        let sent = looking.due.sent(service);
        let partition = looking.partition;
        let epoch = looking.epoch;
        let ended = ended.clone();
        let news = push.news.people.clone();
        let node = push.node.clone();
        let began = std::time::Instant::now();
        let name = job.service().name();
        let Due { conversation, after, .. } = looking.due;
        let job = job.done(move |verdict| {
            let outcome = match &verdict {
                Verdict::Rejected(why) | Verdict::GivenUp(why) => format!("failed, {}", rove_text::cut(why, 100)),
                other => format!("{other:?}").to_lowercase(),
            };
            let push = rove_core::delays::Slow::Push { conversation, after, service: name.to_owned(), outcome };
            node.stats().delays.note(push, began.elapsed());
            let gone = (verdict == Verdict::Gone).then_some((device, digest));
            let left = left.load(Ordering::Relaxed);
            ended.lock().push(Ended { partition, epoch, sent, gone, left, late: None });
            news.wake();
        });
        match push.sender.submit(job) {
            Ok(()) => planner.sent(sent),
            Err(SubmitError::Full(_) | SubmitError::HostFull) => busy = busy.and(Services::one(service)),
            Err(SubmitError::NotConfigured(_) | SubmitError::Stopped) => {}
        }
    }
    if busy == Services::default() || now.saturating_sub(looking.due.since_ms()) > GIVE_UP_MS {
        looking.pushed.push(prepared.account);
    } else {
        looking.wait.push((prepared.account, Wait::Busy(busy)));
    }
}
