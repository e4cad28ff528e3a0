//! The queues of all services, with retries and fairness between hosts.
//!
//! Each service has its own lane, a queue with a task, so that a dead service does not delay the
//! others. Within a lane, hosts take turns, and a slow host gets few concurrent requests. A service
//! can ask for a pause, for one address or for all.

mod counters;
mod job;
mod lane;
mod pauses;
mod schedule;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;

pub use counters::{Counters, TIMES_MS};
pub use job::{Job, Verdict, Wanted};

use crate::config::Gateways;
use crate::gateway::Outcome;
use crate::message::Message;
use crate::target::{Service, Target};
use lane::Lane;

/// The limits of each service in a [`Sender`].
#[derive(Debug, Clone)]
pub struct Limits {
    /// Maximum number of unfinished jobs: 8,192, which is 32 MiB with the largest messages.
    pub queue: usize,
    /// Maximum number of concurrent requests: 64, which is 1,000 pushes a second at 60 ms each.
    pub requests: usize,
    /// Maximum number of concurrent requests to one host, for URLs from users: 16, a quarter of
    /// `requests`.
    pub host_requests: usize,
    /// Response time from which a host counts as slow: 5 s, ten times that of usual push services.
    /// A slow host gets one request at a time until it responds faster.
    pub slow: Duration,
    /// Timeout of an attempt: 30 s, the timeouts of two requests, as for a token and a push.
    pub attempt: Duration,
    /// The first delay of a retry or a pause: 1 s. It doubles each time, up to 60 s.
    pub first_retry: Duration,
    /// Time from `submit` until a job is given up: 5 min. Later the notification is old news.
    pub give_up: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            queue: 8_192,
            requests: 64,
            host_requests: 16,
            slow: Duration::from_secs(5),
            attempt: Duration::from_secs(30),
            first_retry: Duration::from_secs(1),
            give_up: Duration::from_secs(300),
        }
    }
}

/// An error of [`Sender::submit`]. The job's `done` hook is not called.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    #[error("this server does not push through {0}")]
    NotConfigured(Service),
    #[error("the queue of {0} is full; submit again later")]
    Full(Service),
    /// The host is slow or the address is paused, and it already has its share of the queue.
    #[error("too many pushes are queued for this slow host or paused address")]
    HostFull,
    #[error("the server is stopping")]
    Stopped,
}

/// Queues pushes and sends them, with one lane for each service.
pub struct Sender {
    lanes: BTreeMap<Service, Arc<Lane>>,
    tasks: TaskTracker,
    stop: CancellationToken,
    /// Stops the lanes when the sender is dropped.
    _guard: DropGuard,
}

impl Sender {
    /// Starts a lane for each configured service on the current tokio runtime. The lanes stop when
    /// `stop` is cancelled.
    pub fn start(gateways: &Gateways, limits: &Limits, stop: &CancellationToken) -> Self {
        let stop = stop.child_token();
        let tasks = TaskTracker::new();
        let mut lanes = BTreeMap::new();
        for (&service, gateway) in gateways.all() {
            let lane = Arc::new(Lane::new(service, gateway.clone(), limits.clone()));
            tasks.spawn(lane.clone().run(stop.clone()));
            lanes.insert(service, lane);
        }
        tasks.close();
        Self { lanes, tasks, stop: stop.clone(), _guard: stop.drop_guard() }
    }

    pub fn submit(&self, job: Job) -> Result<(), SubmitError> {
        let service = job.target.service();
        self.lanes.get(&service).ok_or(SubmitError::NotConfigured(service))?.submit(job)
    }

    /// Checks a target against the configuration, when a device registers it.
    ///
    /// # Errors
    /// The reason, for the app's developer.
    pub fn accepts(&self, target: &Target) -> Result<(), String> {
        let service = target.service();
        let lane = self.lanes.get(&service).ok_or_else(|| SubmitError::NotConfigured(service).to_string())?;
        lane.gateway().accepts(target)
    }

    /// Makes one attempt at once, without the queue and without retries, so that an operator sees
    /// the response.
    pub async fn attempt(&self, target: &Target, message: &Message) -> Result<Outcome, SubmitError> {
        let service = target.service();
        let lane = self.lanes.get(&service).ok_or(SubmitError::NotConfigured(service))?;
        Ok(lane.gateway().send(target, message).await)
    }

    /// Returns the counters of each configured service.
    pub fn counters(&self) -> impl Iterator<Item = (Service, &Counters)> {
        self.lanes.iter().map(|(service, lane)| (*service, lane.counters()))
    }

    /// Stops all attempts, reports unfinished jobs, closes all connections, and waits for all
    /// tasks.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.tasks.wait().await;
    }
}

impl std::fmt::Debug for Sender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.lanes.keys()).finish()
    }
}
