//! Settings from the environment. Each key of the configuration is also a variable: `ROVE_` and the
//! key in capitals.
//!
//! The keys and their types come from a [`Config`] that has a value for every key, so a new key
//! needs no code here. Values are written as in the file, but need no quotes.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::{Config, ConfigError, settings, spelling};

const PREFIX: &str = "ROVE_";
/// Variables with this prefix that are not keys of the configuration. The command line, tests, the
/// client and scripts use them.
const OTHERS: [&str; 15] = [
    super::proxy::PASSWORD,
    "ROVE_CONFIG",
    "ROVE_LOG",
    "ROVE_CRASH_AT",
    "ROVE_KILL_BACKUP_AT",
    "ROVE_CLOCK_AHEAD_MS",
    "ROVE_PUSH_AGAIN_MS",
    "ROVE_SERVER",
    "ROVE_PASSWORD",
    "ROVE_PROFILE",
    "ROVE_BIN",
    "ROVE_PYTHON",
    "ROVE_SKIPPED",
    "ROVE_ROUND_TRIP_MS",
    "ROVE_CACHE_DIR",
];

/// The variables that begin with `ROVE_`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Environment(BTreeMap<String, String>);

/// Returns the variable of a key: `ROVE_ACCOUNTS_RATE_LIMITS` for `accounts.rate_limits`.
pub(super) fn variable(key: &str) -> String {
    format!("{PREFIX}{}", key.replace('.', "_").to_uppercase())
}

/// Returns all keys of a configuration with their values. A key in a table has the name of the
/// table and a dot in front.
pub fn keys(config: &Config) -> BTreeMap<String, Value> {
    let shown = |(key, value): (String, Value)| match value {
        // An option of a bucket.
        Value::String(url) if key.ends_with("proxy_url") => (key, super::without_passwords(&url).into()),
        value => (key, value),
    };
    secret_keys(config).into_iter().map(shown).collect()
}

/// Like [`keys`], but with the password of a bucket's proxy. No output may have these values.
pub fn secret_keys(config: &Config) -> BTreeMap<String, Value> {
    flat(table(config))
}

/// Returns the values of a table and of the tables in it, by their keys with dots.
pub(super) fn flat(table: Table) -> BTreeMap<String, Value> {
    fn add(keys: &mut BTreeMap<String, Value>, table: Table, prefix: &str) {
        for (name, value) in table {
            match value {
                Value::Table(inner) => add(keys, inner, &format!("{prefix}{name}.")),
                value => _ = keys.insert(format!("{prefix}{name}"), value),
            }
        }
    }
    let mut keys = BTreeMap::new();
    add(&mut keys, table, "");
    keys
}

pub(super) fn table(config: &Config) -> Table {
    // Cannot fail: the configuration was read from TOML.
    Table::try_from(config).unwrap_or_default()
}

/// Sets a key, and creates the tables in which it is.
pub(super) fn set(table: &mut Table, key: &str, value: Value) {
    match key.split_once('.') {
        None => _ = table.insert(key.to_owned(), value),
        Some((name, rest)) => {
            // If the file has a value here instead of a table, parsing the result reports it.
            if let Value::Table(inner) = table.entry(name).or_insert_with(|| Value::Table(Table::new())) {
                set(inner, rest, value);
            }
        }
    }
}

/// Returns the value of a key, or a table.
pub(super) fn get<'a>(table: &'a Table, key: &str) -> Option<&'a Value> {
    match key.split_once('.') {
        None => table.get(key),
        Some((name, rest)) => get(table.get(name)?.as_table()?, rest),
    }
}

/// Removes a key or a table, and returns it.
pub fn remove_key(table: &mut Table, key: &str) -> Option<Value> {
    match key.split_once('.') {
        None => table.remove(key),
        Some((name, rest)) => remove_key(table.get_mut(name)?.as_table_mut()?, rest),
    }
}

/// Returns the value that a key or a table has when the table around it leaves it out.
///
/// # Errors
/// The key is required.
pub(super) fn default_of(key: &str) -> Result<Option<Value>, toml::de::Error> {
    let mut others = table(&Config::with_every_key());
    remove_key(&mut others, key);
    Ok(remove_key(&mut table(&others.try_into()?), key))
}

/// Reads the variable of a key that has the type of `example`.
fn parse(key: &str, text: &str, example: &Value) -> Result<Value, String> {
    let typed = match example {
        // It depends on the directory of the file whether a path is literal.
        Value::String(_) if settings::kind(key).is_path(text) => return Ok(text.into()),
        Value::String(_) => None,
        _ => rove_input::trim(text).parse().ok(),
    };
    // Docker passes on the quotes of an `--env-file`.
    let value = spelling::value(key, &typed.unwrap_or_else(|| rove_input::unquote(text).into()))?;
    if value.same_type(example) {
        Ok(value)
    } else {
        Err(format!("expected {}, such as {example}", example.type_str()))
    }
}

impl Environment {
    /// Returns the environment of this process.
    pub fn of_process() -> Self {
        let named = |(name, value): (std::ffi::OsString, std::ffi::OsString)| {
            let name = name.into_string().ok().filter(|name| name.starts_with(PREFIX))?;
            Some((name, value.to_string_lossy().into_owned()))
        };
        Self(std::env::vars_os().filter_map(named).collect())
    }

    /// Returns the value of the variable of a key.
    pub fn value(&self, key: &str) -> Option<&str> {
        self.0.get(&variable(key)).map(String::as_str)
    }

    /// Returns these variables, and one for each of the keys.
    pub(super) fn with(&self, keys: &BTreeMap<String, Value>) -> Self {
        let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
        Self(self.0.clone().into_iter().chain(keys.iter().map(|(key, value)| (variable(key), text(value)))).collect())
    }

    /// Returns the variables of one table.
    pub(super) fn of_table(&self, table: &str) -> Self {
        let prefix = variable(table) + "_";
        Self(self.0.clone().into_iter().filter(|(name, _)| name.starts_with(&prefix)).collect())
    }

    /// Writes the settings into the table of a configuration. They replace existing values.
    ///
    /// # Errors
    /// A variable has a value that cannot be used.
    pub(super) fn merge(&self, into: &mut Table) -> Result<(), ConfigError> {
        let complete = Config::with_every_key();
        for (key, example) in keys(&complete) {
            let name = variable(&key);
            let Some(text) = self.0.get(&name) else { continue };
            let value = parse(&key, text, &example).map_err(<toml::de::Error as serde::de::Error>::custom);
            // Parse the value within a valid configuration. So an error is about this value only.
            let checked = value.and_then(|value| {
                let mut alone = table(&complete);
                set(&mut alone, &key, value.clone());
                alone.try_into::<Config>().map(|_| value)
            });
            let wrong = |error: toml::de::Error| ConfigError::Environment {
                variable: name,
                value: text.clone(),
                what: super::plain(error.message()),
            };
            set(into, &key, checked.map_err(wrong)?);
        }
        Ok(())
    }

    /// Replaces the key in an error by the variable, if the wrong value comes from the environment.
    pub(super) fn blamed(&self, error: ConfigError) -> ConfigError {
        match error {
            ConfigError::Value { key, value, advice } if self.0.contains_key(&variable(key)) => {
                ConfigError::Environment { variable: variable(key), value, what: advice }
            }
            error => error,
        }
    }

    /// Returns the variables that are not known. They are misspelt, or belong to another program.
    pub fn unknown(&self) -> Vec<&str> {
        let keys = keys(&Config::with_every_key());
        let known: Vec<String> = keys.keys().map(|key| variable(key)).collect();
        let unknown = |name: &&str| !OTHERS.contains(name) && !known.iter().any(|known| known == name);
        self.0.keys().map(String::as_str).filter(unknown).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::path::{Path, PathBuf};

    use super::super::{PeerEntry, Source};
    use super::*;

    fn environment(variables: &[(&str, &str)]) -> Environment {
        Environment(variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect())
    }

    /// Reads `text` and the variables. `None` stands for no file.
    fn read(text: Option<&str>, variables: &[(&str, &str)]) -> Result<Config, ConfigError> {
        let environment = environment(variables);
        let Some(text) = text else { return Source { file: None, environment }.read() };
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("rove.toml");
        std::fs::write(&file, text).unwrap();
        Source { file: Some(file), environment }.read()
    }

    #[test]
    fn every_key_has_its_own_variable() {
        let config = Config::with_every_key();
        let keys = keys(&config);
        assert!(keys.len() > 30 && keys.contains_key("cluster.peers"), "{keys:?}");
        let variables: std::collections::BTreeSet<_> = keys.keys().map(|key| variable(key)).collect();
        assert_eq!(variables.len(), keys.len());
        assert!(OTHERS.iter().all(|other| !variables.contains(*other)));
        // Each value can be written in a variable as it is in the file.
        let mut merged = Table::new();
        Environment::default().with(&keys).merge(&mut merged).unwrap();
        assert_eq!(merged.try_into::<Config>().unwrap(), config);
    }

    #[test]
    fn a_variable_wins_over_the_file_and_the_file_over_the_default() {
        let text = "drain_s = 7\nflush_s = 8\n[accounts]\nhash_queue = 9\n";
        let config = read(
            Some(text),
            &[
                ("ROVE_DRAIN_S", "70"),
                ("ROVE_LISTEN_QUIC", "127.0.0.1:1"),
                ("ROVE_ACCOUNTS_RATE_LIMITS", "false"),
                ("ROVE_NEXT_PINS", "[]"),
            ],
        )
        .unwrap();
        assert_eq!((config.drain_s, config.flush_s, config.accounts.hash_queue), (70, 8, 9));
        assert_eq!(config.listen_quic, "127.0.0.1:1".parse().unwrap());
        assert!(!config.accounts.rate_limits);
    }

    #[test]
    fn the_environment_can_replace_the_file() {
        let config = read(
            None,
            &[
                ("ROVE_DATA_DIR", "/var/lib/rove"),
                ("ROVE_CLUSTER_NAME", "chat"),
                ("ROVE_CLUSTER_CA", "ca.pem"),
                ("ROVE_CLUSTER_CERTIFICATE", "node-1.pem"),
                ("ROVE_CLUSTER_KEY", "/keys/node-1.key"),
                ("ROVE_CLUSTER_PEERS", "[{ node = 1, address = \"a:1\" }]"),
            ],
        )
        .unwrap();
        assert_eq!((config.data_dir, config.tls_cert), ("/var/lib/rove".into(), PathBuf::from("cert.pem")));
        let cluster = config.cluster.unwrap();
        assert_eq!(cluster.peers, [PeerEntry { node: 1, address: "a:1".to_owned() }]);
        assert_eq!((cluster.ca.as_path(), cluster.key), (Path::new("ca.pem"), Some("/keys/node-1.key".into())));
        assert_eq!(read(None, &[]).unwrap(), Config::default());
    }

    #[test]
    fn a_variable_gives_the_result_of_its_clean_spelling() {
        for (name, typed, clean) in [
            ("ROVE_DRAIN_S", "1 min\r", "60"),
            ("ROVE_DRAIN_S", "\"7\"", "7"),
            ("ROVE_MEDIA_ACCOUNT_MIB", "2GiB", "2048"),
            ("ROVE_WEB_CHAT", "False", "false"),
            ("ROVE_WEB_CHAT", "0", "false"),
            ("ROVE_LOG_FORMAT", "JSON ", "json"),
            ("ROVE_DATA_DIR", "\"/var/lib/chat\"\r", "/var/lib/chat"),
            ("ROVE_LISTEN_QUIC", "'127.0.0.1:1' ", "127.0.0.1:1"),
            ("ROVE_TRUSTED_PROXIES", "10.0.0.0/8, 192.0.2.0/24", "['10.0.0.0/8', '192.0.2.0/24']"),
        ] {
            assert_eq!(read(None, &[(name, typed)]).unwrap(), read(None, &[(name, clean)]).unwrap(), "{name}");
        }
    }

    #[test]
    fn a_wrong_value_names_its_variable() {
        for (name, value, words) in [
            ("ROVE_DRAIN_S", "soon", "ROVE_DRAIN_S = soon: expected integer, such as 5"),
            ("ROVE_DRAIN_S", "-5", "expected a whole number"),
            ("ROVE_DRAIN_S", "3600", "ROVE_DRAIN_S = 3600: use at most 300"),
            ("ROVE_PARTITIONS", "", "ROVE_PARTITIONS = : expected integer"),
            ("ROVE_LISTEN_HTTPS", "localhost", "ROVE_LISTEN_HTTPS = localhost: "),
            ("ROVE_LOG_FORMAT", "xml", "ROVE_LOG_FORMAT = xml: "),
            ("ROVE_ACCOUNTS_RATE_LIMITS", "maybe", "expected boolean, such as true"),
            ("ROVE_ACCOUNTS_HASH_QUEUE", "99999", "ROVE_ACCOUNTS_HASH_QUEUE = 99999: use at most 65536"),
            ("ROVE_CLUSTER_NAME", "chat", "missing field"),
        ] {
            let message = read(Some("region = \"here\""), &[(name, value)]).unwrap_err().to_string();
            assert!(message.contains(words), "{name}={value}: {message}");
        }
        // An error in the file still names the file and the line.
        let message = read(Some("\npartitions = \"six\""), &[("ROVE_DRAIN_S", "5")]).unwrap_err().to_string();
        assert!(message.contains("line 2") && message.contains("partitions"), "{message}");
    }

    #[test]
    fn unknown_variables_are_reported() {
        let environment = environment(&[("ROVE_DATADIR", "x"), ("ROVE_LOG", "info"), ("ROVE_DATA_DIR", "x")]);
        assert_eq!(environment.unknown(), ["ROVE_DATADIR"]);
    }
}
