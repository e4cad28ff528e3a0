//! The health of all nodes, as this one knows it. So any node that can be scraped names a degraded
//! one.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rove_core::cluster::health::{Health, Part};
use rove_core::cluster::links;
use rove_protocol::ids::NodeId;

use super::Figures;

pub(super) fn encode(f: &mut Figures<'_>, healths: &BTreeMap<NodeId, Health>) -> fmt::Result {
    let micros = |time: Duration| u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
    let syncs = healths.iter().map(|(node, health)| ([("node", node.0)], micros(health.sync_time())));
    f.gauges("cluster_sync_microseconds", "Time of a recent write to the Raft log of each node", None, syncs)?;
    let stalls = healths.iter().flat_map(|(node, health)| {
        Part::ALL.map(|part| {
            let slowest = health.slowest.filter(|slowest| slowest.lasts && slowest.part == part);
            let labels = [("node", node.to_string()), ("part", part.name().to_owned())];
            (labels, slowest.map_or(0, |slowest| micros(slowest.delay) / 1_000))
        })
    });
    let help = "Time of an operation of the slowest part of each node, while that stays above a second; else 0";
    f.gauges("cluster_stall_milliseconds", help, None, stalls)?;
    let links = links::between(healths).into_iter().map(|((node, peer), link)| {
        ([("node", node.0), ("peer", peer.0)], u64::from(link.is_none_or(|link| link.is_poor)))
    });
    f.gauges(
        "cluster_link_bad",
        "1 while the link between two running nodes is broken, very slow or lossy",
        None,
        links,
    )
}
