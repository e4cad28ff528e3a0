//! The queue of one service and the task that sends its jobs.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::counters::{Counters, count};
use super::job::{Job, Verdict};
use super::pauses::{PauseRequest, Pauses, Queued, Signal, Ticket};
use super::schedule::{Full, Pace, Schedule, pause};
use super::{Limits, SubmitError};
use crate::gateway::{Gateway, Outcome};
use crate::target::Service;

/// The interval of log lines about failed jobs: one a minute for each service. There may be
/// thousands for the same reason.
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// The unfinished jobs of a lane.
struct Jobs {
    schedule: Schedule<Queued>,
    pauses: Pauses,
}

impl Jobs {
    fn count(&self) -> usize {
        self.schedule.jobs() + self.pauses.jobs()
    }
}

/// The queue of one service.
pub(super) struct Lane {
    service: Service,
    gateway: Arc<dyn Gateway>,
    limits: Limits,
    /// `None` when the lane has ended.
    jobs: Mutex<Option<Jobs>>,
    numbers: AtomicU64,
    changed: Notify,
    counters: Counters,
    logged: Mutex<Option<Instant>>,
}

impl Lane {
    pub(super) fn new(service: Service, gateway: Arc<dyn Gateway>, limits: Limits) -> Self {
        let widest = match service {
            Service::WebPush | Service::Webhook => Some(limits.host_requests),
            Service::Apns | Service::Fcm => None,
        };
        let schedule = Schedule::new(limits.queue, limits.requests, widest);
        let jobs = Mutex::new(Some(Jobs { schedule, pauses: Pauses::new(limits.queue, limits.first_retry) }));
        let changed = Notify::new();
        let counters = Counters::default();
        let logged = Mutex::default();
        Self { service, gateway, limits, jobs, numbers: AtomicU64::new(0), changed, counters, logged }
    }

    pub(super) fn counters(&self) -> &Counters {
        &self.counters
    }

    pub(super) fn gateway(&self) -> &dyn Gateway {
        &*self.gateway
    }

    pub(super) fn submit(&self, job: Job) -> Result<(), SubmitError> {
        let host = job.target.host();
        let now = Instant::now();
        let queued = Queued::new(job, self.numbers.fetch_add(1, Ordering::Relaxed), now + self.limits.give_up);
        let refused = match self.jobs.lock().as_mut() {
            None => Err((SubmitError::Stopped, queued)),
            Some(jobs) if jobs.count() >= self.limits.queue => Err((SubmitError::Full(self.service), queued)),
            Some(jobs) if !jobs.pauses.has_room(&queued, now) => Err((SubmitError::HostFull, queued)),
            Some(jobs) => {
                let pushed = match jobs.pauses.admit(queued, now) {
                    Some(queued) => jobs.schedule.push(&host, queued),
                    None => Ok(()),
                };
                let pushed = pushed.map_err(|(full, queued)| {
                    jobs.pauses.end(queued.ticket, &Signal::Nothing, now);
                    match full {
                        Full::Queue => (SubmitError::Full(self.service), queued),
                        Full::Host => (SubmitError::HostFull, queued),
                    }
                });
                self.count_queued(jobs);
                if pushed.is_ok() {
                    count(&self.counters.submitted);
                }
                pushed
            }
        };
        match refused {
            Ok(()) => {
                self.changed.notify_one();
                Ok(())
            }
            Err((error, queued)) => {
                queued.job.disown();
                Err(error)
            }
        }
    }

    /// Sends jobs until `stop` is cancelled, then reports all others as unfinished.
    pub(super) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let closing = Closing(&self);
        let mut attempts = JoinSet::new();
        while !stop.is_cancelled() {
            let retry = self.start(&mut attempts);
            let retry_due = async {
                match retry {
                    Some(at) => sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                () = stop.cancelled() => {}
                () = self.changed.notified() => {}
                () = retry_due => {}
                Some(ended) = attempts.join_next() => {
                    if let Err(error) = ended {
                        tracing::error!(service = %self.service, %error, "an attempt to push has failed; this is a bug");
                    }
                }
            }
        }
        attempts.shutdown().await;
        drop(closing);
        self.gateway.close();
    }

    /// Starts as many attempts as possible. Returns the time of the next retry or probe.
    fn start(self: &Arc<Self>, attempts: &mut JoinSet<()>) -> Option<Instant> {
        let mut guard = self.jobs.lock();
        let jobs = guard.as_mut()?;
        let now = Instant::now();
        loop {
            while let Some(queued) = jobs.pauses.release(now) {
                jobs.schedule.resume(&queued.job.target.host(), queued);
            }
            let Some((host, queued)) = jobs.schedule.start(now) else { break };
            // A pause may have begun since the job was queued.
            match jobs.pauses.admit(queued, now) {
                Some(queued) => drop(attempts.spawn(self.clone().attempt(host, queued))),
                None => jobs.schedule.end(&host, Pace::Unknown, None),
            }
        }
        let ended = jobs.pauses.take_ended();
        self.count_queued(jobs);
        let next = jobs.schedule.next_retry().into_iter().chain(jobs.pauses.next_release()).min();
        drop(guard);
        for (job, verdict) in ended {
            self.report(job, verdict);
        }
        next
    }

    async fn attempt(self: Arc<Self>, host: Arc<str>, mut queued: Queued) {
        let ticket = queued.ticket;
        let mut place =
            Place { lane: &self, host: &host, ticket, pace: Pace::Unknown, signal: Signal::Nothing, again: None };
        if Instant::now() > queued.deadline {
            return self.finish(place, queued.job, Verdict::GivenUp("it waited too long in the queue".to_owned()));
        }
        if !queued.job.is_wanted().await {
            return self.finish(place, queued.job, Verdict::Unwanted);
        }
        if queued.attempts > 0 {
            count(&self.counters.retried);
        }
        queued.attempts += 1;
        let asked = Instant::now();
        let sending = async {
            let Some(message) = queued.job.message().await else { return Outcome::later("its content cannot be read") };
            self.gateway.send(&queued.job.target, &message).await
        };
        let outcome =
            timeout(self.limits.attempt, sending).await.unwrap_or_else(|_| Outcome::later("no answer in time"));
        let took = asked.elapsed();
        self.counters.took(took);
        place.pace = if took > self.limits.slow { Pace::Slow } else { Pace::Good };
        place.signal = Signal::NoPause;
        let verdict = match outcome {
            Outcome::Delivered => Verdict::Delivered,
            Outcome::Gone => Verdict::Gone,
            Outcome::Unknown(reason) => {
                self.log(&host, &reason);
                Verdict::Gone
            }
            Outcome::Rejected(reason) => Verdict::Rejected(reason),
            Outcome::Pause { scope, after, reason } => {
                tracing::debug!(service = %self.service, %host, %reason, ?scope, ?after, "a service asks for a pause");
                place.signal = Signal::Pause(PauseRequest { scope, after, reason, jitter: rand::random() });
                // When the job is started again, the pause holds it or gives it up.
                place.again = Some((Instant::now(), queued));
                return;
            }
            Outcome::TryLater { after, reason } => {
                let wait = pause(self.limits.first_retry, queued.attempts, after, rand::random());
                if wait <= queued.deadline.saturating_duration_since(Instant::now()) {
                    tracing::debug!(service = %self.service, %host, %reason, ?wait, "a push failed and will be retried");
                    place.again = Some((Instant::now() + wait, queued));
                    return;
                }
                Verdict::GivenUp(reason)
            }
        };
        self.finish(place, queued.job, verdict);
    }

    /// Ends a job. Frees its place before it calls the `done` hook, so that the hook can submit
    /// another job.
    fn finish(&self, place: Place<'_>, job: Job, verdict: Verdict) {
        drop(place);
        self.report(job, verdict);
    }

    fn report(&self, job: Job, verdict: Verdict) {
        count(match &verdict {
            Verdict::Delivered => &self.counters.delivered,
            Verdict::Gone => &self.counters.gone,
            Verdict::Rejected(_) => &self.counters.rejected,
            Verdict::GivenUp(_) => &self.counters.given_up,
            Verdict::Unwanted => &self.counters.unwanted,
            Verdict::Replaced => &self.counters.replaced,
            // Counted by `Counters::end`.
            Verdict::Unfinished => return,
        });
        if let Verdict::Rejected(reason) | Verdict::GivenUp(reason) = &verdict {
            self.log(&job.target.host(), reason);
        }
        job.finish(verdict);
    }

    fn log(&self, host: &str, reason: &str) {
        let mut logged = self.logged.lock();
        if logged.is_none_or(|at| at.elapsed() >= LOG_PAUSE) {
            *logged = Some(Instant::now());
            tracing::warn!(
                service = %self.service, %host, %reason,
                "a push was not delivered; further failures are not logged for a minute"
            );
        }
    }

    fn count_queued(&self, jobs: &Jobs) {
        self.counters.queued.store(jobs.count() as u64, Ordering::Relaxed);
    }
}

/// The place of a running attempt. Drop frees it, even after a panic.
struct Place<'a> {
    lane: &'a Lane,
    host: &'a Arc<str>,
    ticket: Ticket,
    pace: Pace,
    signal: Signal,
    again: Option<(Instant, Queued)>,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let again = self.again.take();
        // If the lane has ended, `again` is dropped after the lock, which reports the job as
        // unfinished.
        if let Some(jobs) = self.lane.jobs.lock().as_mut() {
            jobs.pauses.end(self.ticket, &self.signal, Instant::now());
            jobs.schedule.end(self.host, self.pace, again);
            self.lane.count_queued(jobs);
        }
        self.lane.changed.notify_one();
    }
}

/// Closes the queue on drop, even after a panic, and reports the remaining jobs as unfinished.
struct Closing<'a>(&'a Lane);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        let left = self.0.jobs.lock().take();
        self.0.counters.end();
        drop(left);
    }
}
