//! Combines a node's configuration with the cluster's policy.
//!
//! The policy has the values that count. A file or a variable seeds it, and later changes it only
//! by an *edit*: a line whose value the operator has changed. So an old file, a missing line and a
//! node that was down never undo a decision.

use std::collections::{BTreeMap, BTreeSet};

use rove_core::directory::policy::{ClusterPolicy, KEEP_DAYS};
use serde::{Deserialize, Serialize};
use toml::Value;

use super::environment::{set, table};
use super::{Config, keys, settings, spelling};

pub fn replicated_keys() -> impl Iterator<Item = &'static str> {
    settings::all().filter(|setting| setting.is_replicated()).map(|setting| setting.key)
}

/// Returns whether a value erases messages that the policy keeps, so that the operator must see
/// their number first.
pub fn erases_more(policy: &ClusterPolicy, key: &str, value: &Value) -> bool {
    key == KEEP_DAYS && value.as_integer().is_some_and(|days| policy.erases_more_with(days.unsigned_abs()))
}

impl Config {
    /// Returns this configuration with another value of a replicated key.
    fn with_replicated(&self, key: &str, value: Value) -> Result<Self, toml::de::Error> {
        let mut values = table(self);
        set(&mut values, key, value);
        // Other fields do not survive the way through TOML.
        let Self { keep_days, notification_previews, key_reset_needs_proof, accounts, policy, .. } =
            values.try_into()?;
        Ok(Self { keep_days, notification_previews, key_reset_needs_proof, accounts, policy, ..self.clone() })
    }

    /// Returns the plain form of what an operator has typed for a replicated key.
    ///
    /// # Errors
    /// The value is not valid in this configuration. The text is for the operator.
    pub fn replicated_value(&self, key: &str, typed: &Value) -> Result<Value, String> {
        let value = spelling::value(key, typed).map_err(|error| error.to_string())?;
        let changed = self.with_replicated(key, value.clone()).map_err(|error| super::plain(error.message()))?;
        changed.check().map_err(|error| error.to_string())?;
        Ok(value)
    }

    /// Returns this configuration with the defaults of the keys that the policy has. A backup and a
    /// node that joins get these with the data, and so need no lines for them.
    #[must_use]
    pub fn without_policy(&self, policy: &ClusterPolicy) -> Self {
        let defaults = keys(&Self::default()).into_iter().filter(|(key, _)| policy.values.contains_key(key));
        self.with_all(defaults)
    }

    /// Leaves out the keys and values of a later release.
    fn with_all(&self, values: impl Iterator<Item = (String, Value)>) -> Self {
        values.fold(self.clone(), |config, (key, value)| config.with_replicated(&key, value).unwrap_or(config))
    }
}

/// What a node remembers of the lines and variables that it has for replicated keys.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PolicyLines {
    present: BTreeMap<String, Value>,
    /// The lines that are no edits, because the node has dealt with them.
    settled: BTreeMap<String, Value>,
    /// The version of the policy at that time. `None` with a new data directory, whose file may be
    /// of any age.
    seen_version: Option<u64>,
    /// The keys that the policy had then.
    shared: BTreeSet<String>,
}

impl PolicyLines {
    /// Returns this memory after the configuration was read again.
    pub(super) fn with_present(&self, present: BTreeMap<String, Value>) -> Self {
        Self { present, ..self.clone() }
    }

    /// Returns whether the cluster has the key, so that a lost line changes nothing.
    pub(super) fn is_shared(&self, key: &str) -> bool {
        self.shared.contains(key)
    }

    /// Returns the changes that the policy is still to get, in TOML. An edit loses against a change
    /// that the cluster has made meanwhile, and never shortens the retention.
    pub fn edits(&self, policy: &ClusterPolicy) -> BTreeMap<String, String> {
        let is_edit = |(key, value): &(&String, &Value)| {
            let Some(stored) = policy.values.get(*key) else { return false };
            self.settled.get(*key) != Some(value)
                && self.seen_version.is_some_and(|seen| stored.version <= seen)
                && stored.toml != value.to_string()
                && !erases_more(policy, key, value)
        };
        self.present.iter().filter(is_edit).map(|(key, value)| (key.clone(), value.to_string())).collect()
    }

    /// Records that the node has dealt with its lines, unless an edit still waits.
    pub fn settle(&mut self, policy: &ClusterPolicy) {
        if !self.edits(policy).is_empty() {
            return;
        }
        // A replica that has not caught up yet lacks keys that the cluster has.
        if self.seen_version.is_none() || policy.version > 0 {
            self.settled = self.present.clone();
            self.seen_version = Some(policy.version);
            self.shared = policy.values.keys().cloned().collect();
        }
    }

    /// Returns the configuration in force. An edit counts here even before the cluster has it.
    pub fn in_force(&self, file: &Config, policy: &ClusterPolicy) -> Config {
        let edits = self.edits(policy);
        let stored = policy.values.iter().filter(|(key, _)| !edits.contains_key(*key));
        file.with_all(stored.filter_map(|(key, stored)| Some((key.clone(), stored.toml.parse().ok()?))))
    }

    /// Returns a warning for each line, and each line that has just gone, whose value is not in
    /// force.
    pub fn warnings(&self, file: &Config, policy: &ClusterPolicy) -> Vec<String> {
        let in_force = keys(&self.in_force(file, policy));
        let mut warnings = Vec::new();
        for (key, value) in keys(file) {
            let Some(shared) = in_force.get(&key).filter(|shared| **shared != value) else { continue };
            let command = format!("`rove-server admin set {key} {value}`");
            if self.present.contains_key(&key) {
                warnings.push(format!(
                    "the cluster has {key} = {shared}, so this node's {value} has no effect. Remove it from the \
                     configuration, or run {command}"
                ));
            } else if self.settled.contains_key(&key) {
                warnings
                    .push(format!("the cluster keeps {key} = {shared} without its line. To change it, run {command}"));
            }
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{SignUps, Source, Written};

    const SIGN_UP: &str = "accounts.sign_up";

    fn change(policy: &ClusterPolicy, key: &str, toml: &str) -> ClusterPolicy {
        policy.with([(key.to_owned(), toml.to_owned())])
    }

    /// A node with a file, and its memory.
    #[derive(Default)]
    struct NodeFile {
        config: Config,
        written: Written,
    }

    impl NodeFile {
        /// Reads the file, and gives its edits to the cluster. Returns the warnings.
        fn read(&mut self, lines: &str, policy: &mut ClusterPolicy) -> Vec<String> {
            let source = Source { file: Some("/none/rove.toml".into()), ..Source::default() };
            (self.config, self.written) =
                source.parse_after(&format!("node_id = 1\n{lines}\n"), &self.written, &[]).unwrap();
            let warnings = self.written.policy.warnings(&self.config, policy);
            let edits = self.written.policy.edits(policy);
            if !edits.is_empty() {
                *policy = policy.with(edits);
            }
            self.written.policy.settle(policy);
            warnings
        }

        fn in_force(&self, policy: &ClusterPolicy) -> Config {
            self.written.policy.in_force(&self.config, policy)
        }
    }

    #[test]
    fn the_policy_replaces_each_replicated_key_and_no_other() {
        let file = Config { development: true, ..Config::default() };
        let defaults = keys(&file);
        for key in replicated_keys() {
            let other: Value = match (key, &defaults[key]) {
                (_, Value::Integer(number)) => (number + 1).into(),
                (_, Value::Boolean(switch)) => (!switch).into(),
                _ => "open".into(),
            };
            let policy = change(&change(&ClusterPolicy::default(), key, &other.to_string()), "later.key", "1");
            let in_force = PolicyLines::default().in_force(&file, &policy);
            let mut expected = defaults.clone();
            assert_ne!(expected.insert(key.to_owned(), other.clone()), Some(other));
            assert_eq!(keys(&in_force), expected, "{key}");
            assert_eq!(in_force.without_policy(&policy), file, "{key}");
        }
    }

    #[test]
    fn only_an_edit_changes_the_policy() {
        let mut policy = change(&ClusterPolicy::default(), SIGN_UP, "\"closed\"");
        let mut node = NodeFile::default();
        // An old file beside an empty data directory, and the same file again.
        for _ in 0..2 {
            assert!(node.read("accounts.sign_up = 'open'", &mut policy)[0].contains("has no effect"));
            assert_eq!((policy.version, node.in_force(&policy).accounts.sign_up), (1, SignUps::Closed));
        }
        assert!(node.read("", &mut policy)[0].contains("without its line"));
        assert_eq!((node.read("", &mut policy), policy.version), (vec![], 1));
        assert_eq!(node.read("accounts.sign_up = 'Open'", &mut policy), [""; 0]);
        assert_eq!(NodeFile::default().in_force(&policy).accounts.sign_up, SignUps::Open);
    }

    #[test]
    fn an_edit_on_a_node_that_was_down_loses_against_a_later_decision() {
        let mut policy = change(&change(&ClusterPolicy::default(), SIGN_UP, "\"closed\""), "policy.leave", "true");
        let mut node = NodeFile::default();
        node.read("accounts.sign_up = 'closed'", &mut policy);
        policy = change(&change(&policy, SIGN_UP, "\"open\""), SIGN_UP, "\"closed\"");
        node.read("accounts.sign_up = 'open'\npolicy.leave = false", &mut policy);
        let elsewhere = NodeFile::default().in_force(&policy);
        assert_eq!((elsewhere.accounts.sign_up, elsewhere.policy.leave), (SignUps::Closed, false));
    }

    #[test]
    fn an_edit_can_only_lengthen_the_retention() {
        let mut policy = change(&ClusterPolicy::default(), KEEP_DAYS, "30");
        policy.covers_old_messages = true;
        let mut node = NodeFile::default();
        node.read("keep_days = 30", &mut policy);
        for (written, in_force) in [(7, 30), (90, 90), (0, 0), (365, 0)] {
            let warnings = node.read(&format!("keep_days = {written}"), &mut policy);
            assert_eq!((node.in_force(&policy).keep_days, warnings.is_empty()), (in_force, written == in_force));
            assert_eq!(policy.retention_days().unwrap_or(0), in_force);
        }
    }
}
