//! The links between all nodes, in the status of the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_core::cluster::health::Health;
use rove_core::cluster::links;
use rove_core::cluster::timing::SUPPORTED_ROUND_TRIP;
use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

/// A longer round trip gets a warning. It leaves room for jitter at the supported distance.
const TOO_FAR: Duration = SUPPORTED_ROUND_TRIP.saturating_add(Duration::from_millis(100));

/// The most links in the table: those of five nodes.
const SHOWN: usize = 10;

/// The link between two running nodes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkStatus {
    /// The lower id is first.
    pub nodes: [u64; 2],
    /// `good`, `poor` (very slow, or with much loss) or `broken`.
    pub state: String,
    /// The shortest recent round trip, in microseconds.
    pub rtt_us: Option<u64>,
}

impl LinkStatus {
    pub(super) fn all(healths: &BTreeMap<NodeId, Health>) -> Vec<Self> {
        let links = links::between(healths).into_iter().map(|((one, other), link)| Self {
            nodes: [one.0, other.0],
            state: link.map_or("broken", |link| if link.is_poor { "poor" } else { "good" }).to_owned(),
            rtt_us: link.map(|link| u64::try_from(link.round_trip.as_micros()).unwrap_or(u64::MAX)),
        });
        links.collect()
    }

    /// Describes the fault of a broken link.
    pub(super) fn outage(&self) -> Option<String> {
        let [one, other] = self.nodes;
        self.rtt_us.is_none().then(|| format!("nodes {one} and {other} cannot reach each other"))
    }

    pub(super) fn warning(&self) -> Option<String> {
        let Some(rtt_us) = self.rtt_us else { return self.outage() };
        let [one, other] = self.nodes;
        let link = format!("the link between nodes {one} and {other}");
        if Duration::from_micros(rtt_us) > TOO_FAR {
            let most = SUPPORTED_ROUND_TRIP.as_millis();
            Some(format!("{link} has a round trip of {} ms; up to {most} ms are supported", rtt_us / 1_000))
        } else {
            (self.state == "poor").then(|| format!("{link} loses many packets"))
        }
    }
}

/// Returns a time such as "1.5 ms".
pub(super) fn milliseconds(micros: u64) -> String {
    format!("{}.{} ms", micros / 1_000, micros % 1_000 / 100)
}

/// Returns the round trips as one line. Of many links, it has the worst.
pub(super) fn line(links: &[LinkStatus]) -> String {
    let mut shown: Vec<&LinkStatus> = links.iter().collect();
    shown.sort_by_key(|link| std::cmp::Reverse(link.rtt_us.unwrap_or(u64::MAX)));
    shown.truncate(SHOWN);
    shown.sort_by_key(|link| link.nodes);
    let each = |link: &LinkStatus| {
        format!("{}-{} {}", link.nodes[0], link.nodes[1], link.rtt_us.map_or_else(|| link.state.clone(), milliseconds))
    };
    let title = if links.len() > SHOWN { "longest round trips" } else { "round trips" };
    format!("{title}: {}", shown.into_iter().map(each).collect::<Vec<_>>().join(", "))
}
