//! The status of push notifications, as operators see it.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};

use rove_server_services::push::Push;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/push`. Each node counts what it has sent since its start.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct PushStatus {
    /// The services that are configured.
    pub services: Vec<ServiceStatus>,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ServiceStatus {
    pub service: String,
    pub queued: u64,
    /// Notifications that the service accepted.
    pub delivered: u64,
    /// Notifications that the service rejected, or that could not be sent within five minutes.
    pub failed: u64,
    /// Attempts after the first one.
    pub retried: u64,
    /// Registrations that the service no longer knows.
    pub gone: u64,
    /// Notifications that were not sent because the message was read first.
    pub read_first: u64,
    /// Notifications whose arrival the device reported.
    pub arrived: u64,
    /// The average time from sending to arrival, in milliseconds.
    pub arrival_ms: u64,
}

/// The body of `POST /v1/push/test`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TestPush {
    pub device: u64,
}

/// The answer to `POST /v1/push/test`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PushTested {
    pub service: String,
    /// Whether the service accepted the notification.
    pub delivered: bool,
    pub answer: String,
}

impl PushStatus {
    /// Returns the counters of this node. `push` is `None` if push notifications are not
    /// configured.
    pub fn of(push: Option<&Push>) -> Self {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let services = push.iter().flat_map(|push| {
            push.counters().map(|(service, counters)| {
                let arrivals = push.stats().of(service);
                let arrived = read(&arrivals.count);
                ServiceStatus {
                    service: service.name().to_owned(),
                    queued: read(&counters.queued),
                    delivered: read(&counters.delivered),
                    failed: read(&counters.rejected) + read(&counters.given_up),
                    retried: read(&counters.retried),
                    gone: read(&counters.gone),
                    read_first: read(&counters.unwanted),
                    arrived,
                    arrival_ms: read(&arrivals.time_ms).checked_div(arrived).unwrap_or(0),
                }
            })
        });
        Self { services: services.collect() }
    }
}

impl fmt::Display for PushStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.services.is_empty() {
            return f.write_str("push notifications are not configured: see [push] in docs/operating/push.md");
        }
        write!(f, "service   queued  delivered  failed  retried    gone  read first   arrived  after")?;
        for one in &self.services {
            let ServiceStatus { service, queued, delivered, failed, retried, gone, read_first, arrived, arrival_ms } =
                one;
            write!(
                f,
                "\n{service:<9} {queued:>6} {delivered:>10} {failed:>7} {retried:>8} {gone:>7} {read_first:>11} {arrived:>9}  {arrival_ms} ms"
            )?;
        }
        Ok(())
    }
}
