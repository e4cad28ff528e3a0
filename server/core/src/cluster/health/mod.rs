//! Measures the health of a node: whether its threads make progress, and how well it reaches the
//! other nodes.
//!
//! A [`Monitor`] looks at the node a few times a second. The nodes exchange the resulting
//! [`Health`], and decide their [duties](super::duties) from it.

mod links;
mod progress;

use std::collections::BTreeMap;
use std::time::Duration;

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use super::timing::Delays;
use links::LinkWatch;
pub use links::{Link, LinkSample};
use progress::Stopwatch;
pub use progress::{Activity, Part, SLOW, Slowness};

/// The most time that counts between two looks. After a longer one, the whole process was
/// suspended, and its threads are not to blame.
const LONGEST_LOOK_MS: u64 = 500;

/// The measurements that a node takes of itself.
#[derive(Debug, Clone, Default)]
pub struct Vitals {
    /// Each thread keeps its position in this list.
    pub activities: Vec<Activity>,
    /// The longest recent time that the node has waited for a processor.
    pub pause: Duration,
    /// The time that a write of the log takes.
    pub sync: Duration,
}

/// The health of a node, as it reports it to the others. Its encoding is a part of the protocol
/// between nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The connected nodes.
    pub links: BTreeMap<NodeId, Link>,
    /// The slowest part of the node, if one is [`SLOW`].
    pub slowest: Option<Slowness>,
    /// See [`Vitals`].
    pub pause: Duration,
    pub sync: Duration,
}

impl Health {
    /// Returns the link to `node`, if it works well.
    pub fn good_link(&self, node: NodeId) -> Option<Link> {
        self.links.get(&node).copied().filter(|link| !link.is_poor)
    }

    /// Returns how long the slowest part takes, or zero if none is slow.
    pub fn delay(&self) -> Duration {
        self.slowest.map_or(Duration::ZERO, |slowest| slowest.delay)
    }

    /// Returns the time of a write of the log, or that of the present synced write if it is slow.
    pub fn sync_time(&self) -> Duration {
        let synced = self.slowest.filter(|slowest| matches!(slowest.part, Part::Log | Part::DataDir));
        synced.map_or(self.sync, |slowest| slowest.delay)
    }

    /// Returns whether one operation of the disk has not ended for seconds.
    pub fn has_hanging_disk(&self) -> bool {
        self.slowest.is_some_and(|slowest| slowest.part.uses_disk() && slowest.waiting >= progress::LASTING)
    }

    /// Returns for how long a thread that must never wait has stood still. Only a restart may help
    /// then.
    pub fn stuck_for(&self) -> Duration {
        self.slowest.filter(|slowest| !slowest.part.uses_disk()).map_or(Duration::ZERO, |slowest| slowest.waiting)
    }
}

/// Derives the health of one node from its measurements.
#[derive(Debug, Default)]
pub struct Monitor {
    stopwatches: Vec<Stopwatch>,
    links: BTreeMap<NodeId, LinkWatch>,
    last_ms: Option<u64>,
}

impl Monitor {
    /// Returns the health of this moment. `samples` has each other node, with its connection if
    /// there is one. `now_ms` is a clock that never goes back.
    pub fn look(&mut self, vitals: &Vitals, samples: &BTreeMap<NodeId, Option<LinkSample>>, now_ms: u64) -> Health {
        let passed_ms = self.last_ms.replace(now_ms).map_or(0, |last_ms| now_ms.saturating_sub(last_ms));
        let passed = Duration::from_millis(passed_ms.min(LONGEST_LOOK_MS));
        self.stopwatches.resize_with(vitals.activities.len(), Stopwatch::default);
        // The replica thread counts the work of the writers, so their time stands still with it.
        let mut all = self.stopwatches.iter().zip(&vitals.activities);
        let stands_still = all.any(|(stopwatch, one)| one.part == Part::Replicas && stopwatch.is_waiting(*one));
        let passed_for = |part| match part {
            Part::Log | Part::State if stands_still => Duration::ZERO,
            _ => passed,
        };
        let watched = self.stopwatches.iter_mut().zip(&vitals.activities);
        let slow = watched.filter_map(|(stopwatch, activity)| stopwatch.look(*activity, passed_for(activity.part)));
        let slowest = slow.max_by_key(Slowness::severity);
        self.links.retain(|node, _| samples.contains_key(node));
        let link = |(node, sample): (&NodeId, &Option<LinkSample>)| {
            Some((*node, self.links.entry(*node).or_default().look((*sample)?, now_ms)))
        };
        let links = samples.iter().filter_map(link).collect();
        Health { links, slowest, pause: vitals.pause, sync: vitals.sync }
    }

    /// Returns the delays that timeouts follow. `others` has the recent health of the other nodes.
    pub fn delays(&self, own: &Health, others: &BTreeMap<NodeId, Health>) -> Delays {
        let latest = |node: &NodeId| Some((*node, self.links.get(node)?.latest()));
        let pause = others.values().map(|health| health.pause).fold(own.pause, Duration::max);
        let other_syncs = others.iter().map(|(node, health)| (*node, health.sync_time())).collect();
        let round_trips = own.links.keys().filter_map(latest).collect();
        let distances = own.links.iter().map(|(node, link)| (*node, link.round_trip)).collect();
        Delays { round_trips, distances, pause, sync: own.sync, other_syncs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Looks four times a second at parts that are always busy. `finished` returns their counters.
    /// Returns the health after each look.
    fn watch<const N: usize>(parts: [Part; N], finished: impl Fn(u64) -> [u64; N]) -> Vec<Health> {
        let mut monitor = Monitor::default();
        let look = |number: u64| {
            let counters = parts.into_iter().zip(finished(number));
            let activities = counters.map(|(part, finished)| Activity { part, finished, is_busy: true }).collect();
            monitor.look(&Vitals { activities, ..Vitals::default() }, &BTreeMap::new(), number * 250)
        };
        (0..40).map(look).collect()
    }

    #[test]
    fn the_disk_is_not_blamed_for_a_replica_thread_that_stood_still() {
        let healths = watch([Part::Replicas, Part::Log, Part::State], |look| [look.saturating_sub(20); 3]);
        let mut blamed: Vec<Part> = healths.iter().filter_map(|health| Some(health.slowest?.part)).collect();
        blamed.dedup();
        assert_eq!(blamed, [Part::Replicas]);
    }

    #[test]
    fn the_sync_time_shows_a_hanging_disk_whichever_write_began_first() {
        for (log_until, data_dir_until) in [(0, 2), (2, 0)] {
            let parts = [Part::Replicas, Part::Log, Part::DataDir];
            let healths = watch(parts, |look| [look, look.min(log_until), look.min(data_dir_until)]);
            assert!(healths[39].sync_time() > Duration::from_secs(9));
        }
    }
}
