//! The queue of one service and the task that sends its jobs.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_util::sync::CancellationToken;

use super::counters::{Counters, count};
use super::job::{Job, Verdict};
use super::schedule::{Full, Pace, Schedule, pause};
use super::{Limits, SubmitError};
use crate::gateway::{Gateway, Outcome};
use crate::target::Service;

/// The interval of log lines about failed jobs: one a minute for each service. There may be
/// thousands for the same reason.
const LOG_PAUSE: Duration = Duration::from_secs(60);

/// A job in the queue.
#[derive(Debug)]
struct Queued {
    job: Job,
    submitted: Instant,
    attempts: u32,
}

/// The queue of one service.
pub(super) struct Lane {
    service: Service,
    gateway: Arc<dyn Gateway>,
    limits: Limits,
    /// `None` when the lane has ended.
    schedule: Mutex<Option<Schedule<Queued>>>,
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
        let schedule = Mutex::new(Some(Schedule::new(limits.queue, limits.requests, widest)));
        let (changed, counters, logged) = (Notify::new(), Counters::default(), Mutex::default());
        Self { service, gateway, limits, schedule, changed, counters, logged }
    }

    pub(super) fn counters(&self) -> &Counters {
        &self.counters
    }

    pub(super) fn gateway(&self) -> &dyn Gateway {
        &*self.gateway
    }

    pub(super) fn submit(&self, job: Job) -> Result<(), SubmitError> {
        let host = job.target.host();
        let queued = Queued { job, submitted: Instant::now(), attempts: 0 };
        let refused = match self.schedule.lock().as_mut() {
            None => Err((SubmitError::Stopped, queued)),
            Some(schedule) => {
                let pushed = schedule.push(&host, queued).map_err(|(full, queued)| match full {
                    Full::Queue => (SubmitError::Full(self.service), queued),
                    Full::Host => (SubmitError::HostFull, queued),
                });
                self.count_queued(schedule);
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

    /// Starts as many attempts as possible. Returns the time of the next retry.
    fn start(self: &Arc<Self>, attempts: &mut JoinSet<()>) -> Option<Instant> {
        let mut guard = self.schedule.lock();
        let schedule = guard.as_mut()?;
        while let Some((host, queued)) = schedule.start(Instant::now()) {
            attempts.spawn(self.clone().attempt(host, queued));
        }
        schedule.next_retry()
    }

    async fn attempt(self: Arc<Self>, host: Arc<str>, mut queued: Queued) {
        let mut place = Place { lane: &self, host: &host, pace: Pace::Unknown, again: None };
        if queued.submitted.elapsed() > self.limits.give_up {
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
        let verdict = match outcome {
            Outcome::Delivered => Verdict::Delivered,
            Outcome::Gone => Verdict::Gone,
            Outcome::Unknown(reason) => {
                self.log(&host, &reason);
                Verdict::Gone
            }
            Outcome::Rejected(reason) => Verdict::Rejected(reason),
            Outcome::TryLater { after, reason } => {
                let wait = pause(self.limits.first_retry, queued.attempts, after, rand::random());
                if queued.submitted.elapsed().saturating_add(wait) <= self.limits.give_up {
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
        count(match &verdict {
            Verdict::Delivered => &self.counters.delivered,
            Verdict::Gone => &self.counters.gone,
            Verdict::Rejected(_) => &self.counters.rejected,
            Verdict::GivenUp(_) => &self.counters.given_up,
            Verdict::Unwanted => &self.counters.unwanted,
            // Counted by `Counters::end`.
            Verdict::Unfinished => return,
        });
        if let Verdict::Rejected(reason) | Verdict::GivenUp(reason) = &verdict {
            self.log(place.host, reason);
        }
        drop(place);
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

    fn count_queued(&self, schedule: &Schedule<Queued>) {
        self.counters.queued.store(schedule.jobs() as u64, Ordering::Relaxed);
    }
}

/// The place of a running attempt. Drop frees it, even after a panic.
struct Place<'a> {
    lane: &'a Lane,
    host: &'a Arc<str>,
    pace: Pace,
    again: Option<(Instant, Queued)>,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let again = self.again.take();
        // If the lane has ended, `again` is dropped after the lock, which reports the job as
        // unfinished.
        if let Some(schedule) = self.lane.schedule.lock().as_mut() {
            schedule.end(self.host, self.pace, again);
            self.lane.count_queued(schedule);
        }
        self.lane.changed.notify_one();
    }
}

/// Closes the queue on drop, even after a panic, and reports the remaining jobs as unfinished.
struct Closing<'a>(&'a Lane);

impl Drop for Closing<'_> {
    fn drop(&mut self) {
        let left = self.0.schedule.lock().take();
        self.0.counters.end();
        drop(left);
    }
}
