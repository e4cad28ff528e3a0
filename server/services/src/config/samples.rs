//! Configurations with every key, for the tests of this crate and of the commands.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Config, environment, keys, settings};

pub fn complete() -> Config {
    Config::with_every_key()
}

/// Returns the names of all keys.
pub fn every_key() -> BTreeSet<String> {
    keys(&complete()).into_keys().collect()
}

/// Returns a configuration with every key, in which all files and directories are `path`.
pub fn with_paths(path: &Path) -> Result<Config, toml::de::Error> {
    let path = path.to_string_lossy();
    let mut table = environment::table(&complete());
    for setting in settings::all().filter(|setting| setting.kind.is_path(&path)) {
        environment::set(&mut table, setting.key, path.as_ref().into());
    }
    table.try_into()
}
