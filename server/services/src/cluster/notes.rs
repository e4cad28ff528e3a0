//! What a node tells the operators of the other nodes: why it is not ready, its other problems, and
//! the settings that should be equal on all nodes.
//!
//! Notes are texts, so a node also shows those of a later release.

use std::collections::{BTreeMap, BTreeSet};

use rove_core::backup::Memory;
use rove_core::cluster::health::Health;
use rove_core::cluster::room::Disk;
use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::config::settings::{self, SettingScope, TABLES, is_within};

/// The beginning of a problem that the doctor takes for a fault.
pub const FOREIGN_NODE: &str = "is dialled by a node with another authority";
/// Limit of a value in characters. Nodes send their notes every second, and one packet should do.
const VALUE_CHARS: usize = 200;
/// Limit of [`Notes::peers_not_ready`], for the same reason.
pub(super) const RELAYED_PEERS: usize = 3;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Notes {
    /// Why the node is not ready.
    pub not_ready: Option<String>,
    /// Each continues a sentence that begins with "node 3".
    pub problems: Vec<String>,
    /// The values in force of the keys that all nodes should share.
    pub settings: BTreeMap<String, String>,
    /// What the node remembers of the backups. Sent after the other fields, because it is newer.
    #[serde(skip)]
    pub backups: Option<Memory>,
    /// The addresses of the peers that the node is connected to. Sent with `backups`.
    #[serde(skip)]
    pub addresses: BTreeMap<NodeId, String>,
    /// Sent after `addresses`, and only if it has histories.
    #[serde(skip)]
    pub disk: Disk,
    /// The commit of the program. Sent after `disk`, since version 0.1.2.
    #[serde(skip)]
    pub commit: String,
    /// Sent after `commit`, since version 0.1.2.
    #[serde(skip)]
    pub health: Option<Health>,
    /// Why peers of this node are not ready, for the nodes that do not reach them. Sent last.
    #[serde(skip)]
    pub peers_not_ready: BTreeMap<NodeId, String>,
}

/// Selects the values that all nodes should share from the settings in force.
pub(super) fn shared(settings: &BTreeMap<String, toml::Value>) -> BTreeMap<String, String> {
    let value = |key: &str| match settings.get(key) {
        Some(value) => value.to_string().chars().take(VALUE_CHARS).collect(),
        None if settings.keys().any(|other| is_within(other, key)) => "set".to_owned(),
        None => "not set".to_owned(),
    };
    let keys = settings::all().filter(|setting| setting.scope == SettingScope::Shared).map(|setting| setting.key);
    let tables = TABLES.iter().filter(|table| table.is_presence_shared).map(|table| table.name);
    keys.chain(tables).map(|key| (key.to_owned(), value(key))).collect()
}

/// Returns the problems of all nodes, and a warning for each setting in which they differ. A node
/// that does not report a key runs another release, and is left out.
pub fn warnings(notes: &BTreeMap<NodeId, Notes>) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut values: BTreeMap<&str, BTreeMap<&str, BTreeSet<NodeId>>> = BTreeMap::new();
    for (node, notes) in notes {
        warnings.extend(notes.problems.iter().map(|problem| format!("node {node} {problem}")));
        for (key, value) in &notes.settings {
            values.entry(key).or_default().entry(value).or_default().insert(*node);
        }
    }
    let relayed: BTreeMap<_, _> = notes.values().flat_map(|notes| &notes.peers_not_ready).collect();
    for (node, why) in relayed.into_iter().filter(|(node, _)| !notes.contains_key(node)) {
        warnings.push(format!("node {node} has told another node that it is not ready: {why}"));
    }
    for (key, values) in values.into_iter().filter(|(_, values)| values.len() > 1) {
        let each: Vec<_> =
            values.iter().map(|(value, nodes)| format!("{value} on {}", listed("node", nodes))).collect();
        warnings.push(format!("{key} differs between the nodes: {}", each.join("; ")));
    }
    warnings
}

/// Returns a text such as "node 3" or "nodes 2, 3".
pub fn listed(noun: &str, items: impl IntoIterator<Item = impl ToString>) -> String {
    let items: Vec<_> = items.into_iter().map(|item| item.to_string()).collect();
    format!("{noun}{} {}", if items.len() == 1 { "" } else { "s" }, items.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Config, keys, tests};

    #[test]
    fn every_shared_key_exists() {
        let shared = shared(&keys(&tests::complete()));
        assert!(shared.values().all(|value| value != "not set"), "{shared:?}");
    }

    #[test]
    fn a_missing_table_differs_but_a_node_without_notes_does_not() {
        let notes = |config: &Config| Notes { settings: shared(&keys(config)), ..Notes::default() };
        let with_push = Config { push: tests::complete().push, ..Config::default() };
        let mut all = BTreeMap::from([(NodeId(1), notes(&Config::default())), (NodeId(2), Notes::default())]);
        assert_eq!(warnings(&all), [""; 0]);
        all.insert(NodeId(3), notes(&with_push));
        let webhook = "push.webhook.enabled differs between the nodes: not set on node 1; true on node 3";
        assert_eq!(warnings(&all), ["push differs between the nodes: not set on node 1; set on node 3", webhook]);
    }
}
