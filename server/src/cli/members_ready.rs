//! `rove-server health --at`: checks from outside that a cluster can spare any one node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rove_server_services::cluster::notes::listed;
use serde::Deserialize;

const ANSWERS_WITHIN: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
struct Discovery {
    nodes: Vec<DiscoveredNode>,
    /// A node of 0.1.2 lacks this, and lists only the nodes that it has heard since its start.
    #[serde(default)]
    members: Vec<u64>,
}

#[derive(Deserialize)]
struct DiscoveredNode {
    node: u64,
    healthy: bool,
    draining: bool,
}

/// Asks the nodes at `addresses`. No member may have an id above `highest`.
pub(super) async fn check(addresses: &[String], highest: u64) -> Result<(), String> {
    _ = rustls::crypto::ring::default_provider().install_default();
    // The request has no secret, and the certificate names the public hosts.
    let client =
        reqwest::Client::builder().danger_accept_invalid_certs(true).no_proxy().timeout(ANSWERS_WITHIN).build();
    let client = client.map_err(|error| error.to_string())?;
    let ask = async |address: &String| {
        let answer = client.get(format!("https://{address}/v1/discovery")).send().await.ok()?;
        serde_json::from_slice::<Discovery>(&answer.error_for_status().ok()?.bytes().await.ok()?).ok()
    };
    let answers = futures::future::join_all(addresses.iter().map(ask)).await;
    let silent = (1..).zip(addresses).zip(&answers).find(|(_, answer)| answer.is_none()).map(|(place, _)| place);
    let answers: Vec<_> = answers.iter().flatten().collect();
    if answers.is_empty() {
        return Err(format!(
            "no node serves at {}; a new cluster needs `rove-server cluster init`",
            addresses.join(", ")
        ));
    }
    let mut is_ready = BTreeMap::new();
    for answer in &answers {
        for node in answer.members.iter().copied().chain(answer.nodes.iter().map(|it| it.node)) {
            let serves = answer.nodes.iter().any(|it| it.node == node && it.healthy && !it.draining);
            *is_ready.entry(node).or_insert(true) &= serves;
        }
    }
    let surplus: BTreeSet<_> = is_ready.keys().filter(|node| **node > highest).collect();
    if !surplus.is_empty() {
        let nodes = listed("node", surplus);
        return Err(format!("the cluster still has {nodes}; run `rove-server cluster remove` for each first"));
    }
    let unready: Vec<_> = is_ready.iter().filter(|(_, is_ready)| !**is_ready).map(|(node, _)| node).collect();
    let what = match silent {
        _ if !unready.is_empty() => listed("node", unready),
        // The others report a dead node as ready for a few seconds.
        Some((node, at)) => format!("node {node} of the list, at {at}"),
        None => return Ok(()),
    };
    Err(format!("not ready: {what}. A restart of another node could stop the majority"))
}
