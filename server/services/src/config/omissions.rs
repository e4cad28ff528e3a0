//! Keeps a line that is missing from opening the server.
//!
//! A failed template or a full disk leaves an empty or cut-off file, which is often valid. Many
//! defaults are open, and some delete sooner. So a node remembers the values that its file had, and
//! only a written value can replace one of them by a less safe one.

use std::collections::BTreeMap;
use std::path::Path;

use rove_server_node::storage::notes::NoteFile;
use serde::{Deserialize, Serialize};
use toml::{Table, Value};

use super::environment::flat;
use super::replicated::{PolicyLines, replicated_keys};
use super::settings::{self, OmissionRisk};
use super::{Config, ConfigError, ProxyUrl, Source, keys, spelling};

const PROXY: &str = "proxy.url";
/// Keys whose values a start cannot keep. The note lacks the password of the proxy, and a rehearsal
/// must be known before the environment is read.
const NOT_KEPT: [&str; 2] = [PROXY, "rehearsal"];

/// Returns the risk of a key whose default can be more open or more destructive than a written
/// value.
fn risk(key: &str) -> Option<OmissionRisk> {
    settings::find(key).map(|setting| setting.risk).filter(|risk| *risk != OmissionRisk::Harmless)
}

/// Returns whether it is unsafe that `key` had the value `old`, and has that in `now`.
fn is_unsafe(key: &str, old: &Value, now: &BTreeMap<String, Value>) -> bool {
    let Some(risk) = risk(key) else { return false };
    let Some(new) = now.get(key) else {
        // Without its table, the feature is off.
        let table = key.trim_end_matches(|letter| letter != '.');
        return now.keys().any(|other| other.starts_with(table));
    };
    match (risk, old, new) {
        (OmissionRisk::Rise, Value::Integer(old), Value::Integer(new)) => new > old,
        (OmissionRisk::Fall, Value::Integer(old), Value::Integer(new)) => new < old,
        (OmissionRisk::NewPort, Value::Array(old), Value::Array(new)) => {
            !old.contains(&0.into()) && new.iter().any(|port| !old.contains(port))
        }
        _ if key == "accounts.sign_up" => old.as_str() == Some("closed"),
        _ => new != old,
    }
}

/// What a node remembers of its configuration file.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Written {
    has_settings: bool,
    /// The values of the keys with a risk, and all numbers. Defaults are not here, so a release can
    /// change them.
    values: BTreeMap<String, Value>,
    /// The keys of `values` that the file has lost, and that stay in force.
    kept: Vec<String>,
    pub policy: PolicyLines,
    /// False if a release up to 0.1.2 has stored this.
    pub(super) has_closed_defaults: bool,
}

impl Written {
    /// The name of its file in the data directory.
    pub(crate) const FILE: &str = "settings.json";

    /// Returns what the last run has stored. A new node and an earlier release have stored nothing.
    pub fn recall(data_dir: &Path) -> Self {
        NoteFile::new(data_dir, Self::FILE).read().unwrap_or_default()
    }

    /// Returns the memory for restored data of this release, whose first start is no upgrade.
    pub(crate) fn without_upgrade() -> Self {
        Self { has_closed_defaults: true, ..Self::default() }
    }

    /// Stores this for the next start, if it differs from the stored one.
    pub fn store(&self, data_dir: &Path) -> std::io::Result<()> {
        if *self == Self::recall(data_dir) { Ok(()) } else { NoteFile::new(data_dir, Self::FILE).write(self) }
    }

    /// Keeps a value in force until the file has one, as if the file had lost its line.
    pub(super) fn keep(&mut self, key: &str, value: Value) {
        self.values.insert(key.to_owned(), value);
    }

    /// Returns the warning about the values that stay in force without their lines.
    pub fn warning(&self) -> Option<String> {
        let lines = self.lines(&self.kept);
        (!self.kept.is_empty()).then(|| {
            format!(
                "the configuration has lost settings that stay in force: {lines}. Write them again, or write \
                 the values that you want"
            )
        })
    }

    /// Refuses a reload if the file has lost lines since `earlier`. It may have lost others too.
    pub fn check_complete(&self, earlier: &Self) -> Result<(), ConfigError> {
        let lost: Vec<_> = self.kept.iter().filter(|key| !earlier.kept.contains(key)).cloned().collect();
        if lost.is_empty() { Ok(()) } else { Err(ConfigError::Lost(self.lines(&lost))) }
    }

    fn lines(&self, keys: &[String]) -> String {
        let lines = keys.iter().filter_map(|key| Some(format!("{key} = {}", self.values.get(key)?)));
        lines.collect::<Vec<_>>().join(", ")
    }
}

impl Source {
    /// Like [`Source::read`], but a key that the file has lost since `earlier` keeps its value if
    /// the default is unsafe. `flags` are the keys that the command line overrides.
    ///
    /// # Errors
    /// Also if the file has lost all its settings, or one that cannot be kept.
    pub fn read_after(&self, earlier: &Written, flags: &[&str]) -> Result<(Config, Written), ConfigError> {
        self.parse_after(&self.text()?, earlier, flags)
    }

    pub(super) fn parse_after(
        &self,
        text: &str,
        earlier: &Written,
        flags: &[&str],
    ) -> Result<(Config, Written), ConfigError> {
        let in_file = self.values(text);
        if let (Some(path), Some(in_file)) = (&self.file, &in_file)
            && in_file.is_empty()
            && earlier.has_settings
        {
            return Err(ConfigError::Emptied(path.clone()));
        }
        let config = self.parse(text)?;
        let in_file = in_file.unwrap_or_default();
        let mut now = keys(&config);
        // This key has an effect without its table.
        now.entry(PROXY.to_owned()).or_insert("".into());
        let is_prepared = config.cluster.as_ref().is_some_and(|cluster| cluster.is_prepared);
        let is_set_elsewhere = |key: &str| {
            flags.contains(&key)
                || (self.environment.value(key).is_some() && !config.rehearsal)
                || (key == "cluster.listen" && is_prepared)
        };
        let open_number = self.open_number(text, &in_file);
        let is_lost = |key: &String, old: &Value| match in_file.get(key) {
            Some(new) => open_number == Some(key) && new != old && old.to_string().starts_with(&new.to_string()),
            None => !earlier.policy.is_shared(key) && is_unsafe(key, old, &now),
        };
        let mut lost = earlier.values.clone();
        lost.retain(|key, old| !is_set_elsewhere(key) && is_lost(key, old));

        let mut values = in_file.clone();
        values.retain(|key, value| value.is_integer() || risk(key).is_some());
        values.extend(lost.clone());
        let is_written = |key: &&str| (in_file.contains_key(*key) || is_set_elsewhere(key)) && !lost.contains_key(*key);
        let lines =
            replicated_keys().filter(is_written).filter_map(|key| Some((key.to_owned(), now.get(key)?.clone())));
        let policy = earlier.policy.with_present(lines.collect());
        let kept = lost.keys().cloned().collect();
        let written = Written { has_settings: !in_file.is_empty(), values, kept, policy, has_closed_defaults: true };
        if lost.is_empty() {
            return Ok((config, written));
        }
        let can_keep = !config.rehearsal && NOT_KEPT.iter().all(|key| !lost.contains_key(*key));
        match (Self { file: self.file.clone(), environment: self.environment.with(&lost) }).parse(text) {
            Ok(config) if can_keep => Ok((config, written)),
            _ => Err(ConfigError::Lost(written.lines(&written.kept))),
        }
    }

    /// Returns the keys and values of a text, or `None` if it has an error.
    pub(super) fn values(&self, text: &str) -> Option<BTreeMap<String, Value>> {
        let mut table: Table = text.parse().ok()?;
        spelling::clean(&mut table, self.dir()).ok()?;
        let mut values = flat(table);
        if let Some(Value::String(url)) = values.get_mut(PROXY) {
            // Leaves out the password.
            *url = ProxyUrl::from(url.clone()).into();
        }
        Some(values)
    }

    /// Returns the key whose number ends the text. A number is the only value that is valid when it
    /// is cut off: 365 days become 3.
    fn open_number<'a>(&self, text: &str, values: &'a BTreeMap<String, Value>) -> Option<&'a String> {
        if !text.ends_with(|last: char| last.is_ascii_digit()) {
            return None;
        }
        let before = self.values(text.trim_end_matches(|letter| letter != '\n'))?;
        values.iter().find(|(key, value)| value.is_integer() && !before.contains_key(*key)).map(|(key, _)| key)
    }
}

#[cfg(test)]
mod tests {
    use super::super::environment::{set, table};
    use super::super::tests::complete;
    use super::super::{Environment, PolicySection, SignUps, commented, for_app};
    use super::*;

    fn source() -> Source {
        Source { file: Some("/none/rove.toml".into()), ..Source::default() }
    }

    fn remembered(text: &str) -> Written {
        let (_, written) = source().parse_after(text, &Written::default(), &[]).unwrap();
        serde_json::from_value(serde_json::to_value(written).unwrap()).unwrap()
    }

    fn start(text: &str, earlier: &Written) -> Result<Config, ConfigError> {
        source().parse_after(text, earlier, &[]).map(|(config, _)| config)
    }

    fn reload(text: &str, earlier: &Written) -> Result<Config, ConfigError> {
        let (config, written) = source().parse_after(text, earlier, &[])?;
        written.check_complete(earlier).map(|()| config)
    }

    #[test]
    fn no_cut_of_the_file_of_an_app_opens_the_server() {
        let listen = "127.0.0.1:443".parse().unwrap();
        let text = for_app(&commented(listen, listen, Some("chat.example:443")), "chat.example:443").unwrap();
        let text = text.replace("# keep_days = 0", "keep_days = 365") + "[backup]\nurl = 'b'\nkeep_s = 7_776_000\n";
        let earlier = remembered(&text);
        let is_closed = |config: &Config| {
            config.accounts.sign_up == SignUps::Closed
                && PolicySection { signals: true, ..config.policy } == PolicySection::APP
                && config.key_reset_needs_proof
                && [config.listen_quic, config.listen_https] == [listen; 2]
                && config.keep_days == 365
                && config.backup.iter().all(|backup| backup.unset.contains(&"keep_s") || backup.keep_s == 7_776_000)
        };
        let mut started = 0;
        let mut reloaded = 0;
        for cut in (0..text.len()).filter_map(|length| text.get(..length)) {
            // A cut within a comment equals the one after its first byte.
            if cut.rsplit('\n').next().is_some_and(|line| line.starts_with("# ")) {
                assert_eq!(cut.parse::<Table>(), cut.trim_end_matches(|letter| letter != '\n').parse::<Table>());
                continue;
            }
            let Ok((config, written)) = source().parse_after(cut, &earlier, &[]) else { continue };
            assert!(is_closed(&config), "{cut}");
            started += 1;
            if written.check_complete(&earlier).is_ok() {
                assert!(cut.contains("\nencryption = false"), "{cut}");
                reloaded += 1;
            }
        }
        assert!(0 < reloaded && reloaded < started, "{reloaded} {started}");
    }

    #[test]
    fn a_file_without_settings_is_refused_if_it_had_some() {
        let earlier = remembered("region = 'north'");
        for text in ["", " \n\t\n", "# region = 'north'\n", "[accounts]\n"] {
            assert!(matches!(start(text, &earlier), Err(ConfigError::Emptied(_))), "{text:?}");
            assert!(reload(text, &remembered("")).is_ok());
        }
        for text in ["\0\0\0\0", "region = 'north'\n\0\0\0\0", "# comment\0\0\0\0"] {
            assert!(start(text, &earlier).is_err(), "{text:?}");
        }
        assert!(reload("node_id = 1", &earlier).is_ok());
    }

    /// Returns a value of `key` that is safer than its default.
    fn safer(key: &str, risk: OmissionRisk, example: &Value) -> Value {
        match (key, risk, example) {
            (_, OmissionRisk::Rise, Value::Integer(number)) => (number - 1).into(),
            (_, _, Value::Integer(number)) => (number + 1).into(),
            (_, _, Value::Boolean(switch)) => (!switch).into(),
            (_, OmissionRisk::NewPort, _) => vec![8_443].into(),
            ("accounts.sign_up", ..) => "closed".into(),
            ("oidc.handle_domains", ..) => vec!["corp.example"].into(),
            ("acme.ca_file", ..) => "/none/ca.pem".into(),
            (PROXY, ..) => "http://me@127.0.0.1:1".into(),
            _ if key.contains("listen") => "127.0.0.1:1".into(),
            _ => "https://127.0.0.1:1".into(),
        }
    }

    #[test]
    fn each_risky_key_changes_only_to_a_written_value() {
        let mut all = table(&Config { backup: None, ..complete() });
        set(&mut all, "cluster.peers", Value::Array(Vec::new()));
        let examples = keys(&complete());
        for (key, risk) in settings::all().filter_map(|setting| Some((setting.key, risk(setting.key)?))) {
            let with = |value: Option<&Value>| {
                let mut values = flat(all.clone());
                values.remove(key);
                values.extend(value.map(|value| (key.to_owned(), value.clone())));
                let lines: Vec<_> = values.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
                lines.concat()
            };
            let value = safer(key, risk, &examples[key]);
            let earlier = remembered(&with(Some(&value)));
            let refusal = reload(&with(None), &earlier).unwrap_err().to_string();
            assert!(refusal.contains(&format!("{key} = {value}")), "{refusal}");
            let kept = start(&with(None), &earlier).ok().map(|config| keys(&config)[key].clone());
            assert_eq!(kept, (!NOT_KEPT.contains(&key)).then_some(value), "{key}");
            let opened = reload(&with(Some(&examples[key])), &earlier).unwrap();
            assert_eq!(opened, source().parse(&with(Some(&examples[key]))).unwrap(), "{key}");
        }
    }

    #[test]
    fn a_line_may_go_if_its_default_is_as_safe() {
        for lines in [
            "max_connections = 200000",
            "accounts = { sign_up = 'Open', rate_limits = false, erase_after_days = 0 }",
            "acme = { email = 'a@b.example', ca_file = 'ca.pem' }",
            "admin = { listen = '127.0.0.1:1', token_file = 't', public_metrics = true }",
            "admin = { listen = '127.0.0.1:1', token_file = 't', public_metrics = false }",
            "key_reset_needs_proof = false",
            "proxy.url = ''",
        ] {
            assert!(reload("node_id = 1", &remembered(lines)).is_ok(), "{lines}");
        }
    }

    #[test]
    fn a_lost_table_that_has_closed_something_stops_the_start() {
        let earlier = remembered("proxy.url = 'http://me:Rope@127.0.0.1:1'");
        assert!(matches!(start("node_id = 1", &earlier), Err(ConfigError::Lost(_))));
        assert!(!format!("{earlier:?}").contains("Rope"));
    }

    #[test]
    fn a_number_at_the_end_counts_unless_it_begins_the_earlier_one() {
        let earlier = remembered("keep_days = 365\n");
        let days = |text| reload(text, &earlier).ok().map(|config| config.keep_days);
        assert_eq!(days("keep_days = 36"), None);
        for text in ["keep_days = 36\n", "keep_days = 36\n# 1", "keep_days = 36\ndrain_s = 1"] {
            assert_eq!(days(text), Some(36), "{text}");
        }
        assert_eq!(["keep_days = 30", "keep_days = 365"].map(days), [Some(30), Some(365)]);
    }

    #[test]
    fn a_kept_value_lasts_until_the_file_a_variable_or_a_flag_has_one() {
        let earlier = remembered("listen_quic = '127.0.0.1:1'\naccounts.sign_up = 'closed'");
        let (_, kept) = source().parse_after("node_id = 1", &earlier, &[]).unwrap();
        assert!(kept.warning().unwrap().contains("accounts.sign_up = \"closed\""));
        assert_eq!(reload("node_id = 1", &kept).unwrap().accounts.sign_up, SignUps::Closed);
        let environment = Environment::default().with(&[("accounts.sign_up".to_owned(), "open".into())].into());
        let (config, written) =
            Source { environment, ..source() }.parse_after("node_id = 1", &kept, &["listen_quic"]).unwrap();
        assert_eq!((config.accounts.sign_up, written.warning()), (SignUps::Open, None));
    }
}
