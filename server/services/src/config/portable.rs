//! Carries the configuration of a node, with the files that it names, to another machine: in a
//! backup, or to a node that joins.
//!
//! Without the certificate, the pins of all clients would break. Without the key for push
//! notifications, all push addresses would be unreadable.

use std::collections::BTreeMap;
use std::io::ErrorKind;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use toml::{Table, Value};

use super::environment::{default_of, get, remove_key};
use super::settings::{self, Setting, SettingLine, SettingScope, TABLES};
use super::{Config, METRICS_TOKEN};

const INTRODUCTION: &str = "# docs/reference/configuration.md describes all keys and their defaults.\n\n";

/// Returns the keys whose files are carried, and the names of these files in the new directory.
pub(crate) fn packed_files() -> impl Iterator<Item = (&'static str, &'static str)> {
    settings::all().filter_map(|setting| match setting.scope {
        SettingScope::Packed(name) => Some((setting.key, name)),
        _ => None,
    })
}

/// Returns the configuration in TOML without its defaults, and the contents of its files.
pub(crate) fn pack(config: &Config) -> Result<(String, BTreeMap<String, String>), String> {
    let mut table = Value::try_from(Config { backup: None, ..config.clone() }).map_err(|error| error.to_string())?;
    let mut files = BTreeMap::new();
    for (key, name) in packed_files() {
        let Some(Value::String(path)) = key.split('.').try_fold(&mut table, |table, part| table.get_mut(part)) else {
            continue;
        };
        if !path.is_empty() {
            match std::fs::read(&path) {
                Ok(content) => _ = files.insert(name.to_owned(), STANDARD.encode(content)),
                Err(error) if error.kind() == ErrorKind::NotFound && name == METRICS_TOKEN => {}
                Err(error) => return Err(format!("{key} = {path}: {error}")),
            }
            name.clone_into(path);
        }
    }
    // Not earlier, because a file is carried also if it has its default path.
    if let Value::Table(values) = &mut table {
        drop_defaults(values, settings::all());
    }
    Ok((toml::to_string(&table).map_err(|error| error.to_string())?, files))
}

/// Removes all tables that have their defaults, and those of `settings` that have theirs. An
/// optional table stays even if it becomes empty, because it switches its feature on.
fn drop_defaults(values: &mut Table, settings: impl Iterator<Item = &'static Setting>) {
    // The tables come first, because they equal their defaults only while they are whole.
    for key in TABLES.iter().map(|table| table.name).chain(settings.map(|setting| setting.key)) {
        if default_of(key).is_ok_and(|default| default.as_ref() == get(values, key)) {
            remove_key(values, key);
        }
    }
}

/// Returns the contents of the packed files, by their names.
pub fn unpack(files: &BTreeMap<String, String>) -> Result<Vec<(&'static str, Vec<u8>)>, String> {
    let packed = packed_files().filter_map(|(_, name)| Some((name, files.get(name)?)));
    packed.map(|(name, content)| Ok((name, STANDARD.decode(content).map_err(|error| error.to_string())?))).collect()
}

/// Returns the text of a configuration file, without most keys that have their default values.
pub fn text(config: &Config) -> Result<String, String> {
    let mut table = Table::try_from(config).map_err(|error| error.to_string())?;
    let optional = settings::all().filter(|setting| matches!(setting.line, SettingLine::Comment | SettingLine::Hidden));
    drop_defaults(&mut table, optional);
    Ok(format!("{INTRODUCTION}{}", toml::to_string(&table).map_err(|error| error.to_string())?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::PolicySection;
    use crate::config::environment::flat;
    use crate::config::tests::{every_key, with_paths};

    #[test]
    fn a_policy_is_carried_unless_it_is_the_default() {
        let plain = Config { tls_cert: "".into(), tls_key: "".into(), ..Config::default() };
        assert!(!pack(&plain).unwrap().0.contains("policy"));
        let packed = pack(&Config { policy: PolicySection::APP, ..plain }).unwrap().0;
        let written = text(&toml::from_str(&packed).unwrap()).unwrap();
        assert_eq!(toml::from_str::<Config>(&written).unwrap().policy, PolicySection::APP);
    }

    #[test]
    fn only_defaults_are_left_out_and_no_value_changes() {
        let whole = Config { backup: None, ..with_paths("".as_ref()).unwrap() };
        let mut values = Table::try_from(&whole).unwrap();
        // A file with its default path would be read.
        let is_packed = |setting: &Setting| matches!(setting.scope, SettingScope::Packed(_));
        for setting in settings::all().filter(|setting| !is_packed(setting) && default_of(setting.key).is_ok()) {
            remove_key(&mut values, setting.key);
        }
        let plain: Config = values.clone().try_into().unwrap();
        let packed: Table = pack(&plain).unwrap().0.parse().unwrap();
        assert!(flat(packed).keys().all(|key| get(&values, key).is_some()), "a default is carried");
        for config in [whole, plain] {
            for carried in [pack(&config).unwrap().0, text(&config).unwrap()] {
                assert_eq!(toml::from_str::<Config>(&carried).unwrap(), config, "{carried}");
            }
        }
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
