//! Carries the configuration of a node, with the files that it names, to another machine: in a
//! backup, or to a node that joins.
//!
//! Without the certificate, the pins of all clients would break. Without the key for push
//! notifications, all push addresses would be unreadable.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use toml::{Table, Value};

use super::Config;
use super::environment::{default_of, get, remove_key};
use super::settings::{self, FirstRelease, SettingLine, SettingScope, TABLES};

/// The oldest release that reads a carried configuration: the first with backups and `join`.
const OLDEST_READER: FirstRelease = FirstRelease::V0_1_0;
const INTRODUCTION: &str = "# docs/reference/configuration.md describes all keys and their defaults.\n\n";

/// Returns the keys whose files are carried, and the names of these files in the new directory.
pub(crate) fn packed_files() -> impl Iterator<Item = (&'static str, &'static str)> {
    settings::all().filter_map(|setting| match setting.scope {
        SettingScope::Packed(name) => Some((setting.key, name)),
        _ => None,
    })
}

/// Returns the configuration in TOML, and the contents of its files.
pub(crate) fn pack(config: &Config) -> Result<(String, BTreeMap<String, String>), String> {
    let mut table = Value::try_from(Config { backup: None, ..config.clone() }).map_err(|error| error.to_string())?;
    if let Value::Table(keys) = &mut table {
        drop_new_defaults(keys);
    }
    let mut files = BTreeMap::new();
    for (key, name) in packed_files() {
        let Some(Value::String(path)) = key.split('.').try_fold(&mut table, |table, part| table.get_mut(part)) else {
            continue;
        };
        if !path.is_empty() {
            let content = std::fs::read(&path).map_err(|error| format!("{key} = {path}: {error}"))?;
            files.insert(name.to_owned(), STANDARD.encode(content));
            name.clone_into(path);
        }
    }
    Ok((toml::to_string(&table).map_err(|error| error.to_string())?, files))
}

/// Leaves out the tables and keys that an earlier release would refuse, if they have their
/// defaults.
fn drop_new_defaults(values: &mut Table) {
    let mut drop_default = |key: &str| {
        if default_of(key).is_ok_and(|default| default.as_ref() == get(values, key)) {
            remove_key(values, key);
        }
    };
    for table in TABLES {
        let since = table.settings().map(|setting| setting.since).min().unwrap_or(OLDEST_READER);
        if since > OLDEST_READER {
            drop_default(table.name);
        }
        // A release that knows a table knows its first keys.
        for setting in table.settings().filter(|setting| setting.since > since.max(OLDEST_READER)) {
            drop_default(setting.key);
        }
    }
}

/// Returns the contents of the packed files, by their names.
pub(crate) fn unpack(files: &BTreeMap<String, String>) -> Result<Vec<(&'static str, Vec<u8>)>, String> {
    let packed = packed_files().filter_map(|(_, name)| Some((name, files.get(name)?)));
    packed.map(|(name, content)| Ok((name, STANDARD.decode(content).map_err(|error| error.to_string())?))).collect()
}

/// Returns the text of a configuration file, without most keys that have their default values.
pub(crate) fn text(config: &Config) -> Result<String, String> {
    let mut table = Table::try_from(config).map_err(|error| error.to_string())?;
    let defaults = Table::try_from(Config::default()).map_err(|error| error.to_string())?;
    let keys = settings::all().filter(|setting| matches!(setting.line, SettingLine::Comment | SettingLine::Hidden));
    // The tables come first, because they equal their defaults only while they are whole.
    for key in TABLES.iter().map(|table| table.name).chain(keys.map(|setting| setting.key)) {
        if get(&table, key) == get(&defaults, key) {
            remove_key(&mut table, key);
        }
    }
    drop_new_defaults(&mut table);
    Ok(format!("{INTRODUCTION}{}", toml::to_string(&table).map_err(|error| error.to_string())?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::PolicySection;
    use crate::config::environment::flat;
    use crate::config::tests::{every_key, repository_file, with_paths};

    #[test]
    fn a_policy_is_carried_unless_it_is_the_default() {
        let plain = Config { tls_cert: "".into(), tls_key: "".into(), ..Config::default() };
        assert!(!pack(&plain).unwrap().0.contains("policy"), "release 0.1.0 refuses the table");
        let packed = pack(&Config { policy: PolicySection::APP, ..plain }).unwrap().0;
        let written = text(&toml::from_str(&packed).unwrap()).unwrap();
        assert_eq!(toml::from_str::<Config>(&written).unwrap().policy, PolicySection::APP);
    }

    #[test]
    fn release_0_1_0_knows_every_packed_key_unless_a_newer_one_is_set() {
        let mut values = Table::try_from(with_paths("".as_ref())).unwrap();
        for newer in ["proxy", "oidc.name", "oidc.web_client_id", "oidc.web_secret_file", "push.apns.more_topics"] {
            remove_key(&mut values, newer);
        }
        let config = Config { backup: None, ..values.try_into().unwrap() };
        let packed: Table = pack(&config).unwrap().0.parse().unwrap();
        let known = std::fs::read_to_string(repository_file("tests/interfaces/8ad7d252/settings.txt")).unwrap();
        for key in flat(packed.clone()).keys().chain(packed.keys()) {
            assert!(known.lines().any(|fact| fact.starts_with(&format!("{key}: "))), "{key}");
        }
        assert_eq!(packed.try_into::<Config>().unwrap(), config);
    }

    #[test]
    fn every_file_of_the_configuration_is_packed_or_replaced() {
        let is_file =
            |key: &String| ["_file", "_cert", "key", ".ca", "certificate"].iter().any(|end| key.ends_with(end));
        let is_replaced = |key: &String| key.starts_with("cluster.") || key.starts_with("backup.");
        let mut packed: Vec<_> = packed_files().map(|(key, _)| key.to_owned()).collect();
        packed.sort();
        assert_eq!(every_key().into_iter().filter(|key| is_file(key) && !is_replaced(key)).collect::<Vec<_>>(), packed);
    }
}
