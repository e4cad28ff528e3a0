//! Decides when the next piece of work begins.

use std::sync::Arc;
use std::time::Instant;

use tokio::sync::mpsc;

use super::gate::Gate;
use crate::Schedule;

#[derive(Debug)]
pub enum Pace {
    /// As soon as the window has space. This finds the maximum throughput. It is a closed loop, so
    /// its times are those of a saturated system, and not those of a single user.
    Full {
        /// No work begins after this time.
        until: Instant,
    },
    /// As soon as the gate admits it, which depends on the listeners.
    Gated { until: Instant, gate: Arc<Gate> },
    /// When it is due, even if earlier work is unanswered.
    Due(Schedule),
    /// When another task sends the time at which it was due. The work ends with the channel.
    Fed(mpsc::Receiver<Instant>),
}

impl Pace {
    /// Waits for the next piece of work, and returns the time from which it counts. Returns `None`
    /// if there is no more. Cancelling this loses nothing.
    pub async fn next(&mut self) -> Option<Instant> {
        match self {
            Self::Full { until } => at_once(*until),
            Self::Gated { until, gate } => {
                tokio::time::timeout_at((*until).into(), gate.pass()).await.ok().and_then(|()| at_once(*until))
            }
            Self::Due(schedule) => Some(schedule.next().await?.at),
            Self::Fed(times) => times.recv().await,
        }
    }

    /// Returns the next piece of work if it may begin now, without waiting.
    pub fn at_once(&mut self) -> Option<Instant> {
        match self {
            Self::Full { until } => at_once(*until),
            Self::Gated { until, gate } => gate.try_pass().then(|| at_once(*until)).flatten(),
            Self::Due(schedule) => Some(schedule.overdue()?.at),
            Self::Fed(times) => times.try_recv().ok(),
        }
    }

    /// Whether this is an open loop, in which times count from a schedule.
    pub fn is_open(&self) -> bool {
        matches!(self, Self::Due(_) | Self::Fed(_))
    }
}

/// Returns the present time, if it is before `until`.
fn at_once(until: Instant) -> Option<Instant> {
    Some(Instant::now()).filter(|now| *now < until)
}
