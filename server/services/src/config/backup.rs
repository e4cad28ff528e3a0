//! The table `[backup]`.

use std::collections::BTreeMap;
use std::error::Error;
use std::path::{Path, PathBuf};

use rove_core::backup::Policy;
use serde::{Deserialize, Serialize};
use toml_edit::DocumentMut;

use super::{BucketSection, Config, ConfigError, LONGEST_DAYS, Source, edit, wrong};

const COMMENT: &str = "# Backups; see docs/operating/backup.md. `rove-server backup init` has written this table.";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackupSection {
    pub url: String,
    pub key_file: PathBuf,
    pub node: u64,
    pub owner: String,
    pub every_s: u64,
    pub keep_s: u64,
    pub keep_hourly: u64,
    pub keep_daily: u64,
    pub keep_monthly: u64,
    pub mb_per_s: u64,
    pub secrets_file: PathBuf,
    pub options: BTreeMap<String, String>,
    /// The keys of the policy that neither the file nor the environment has. It is not a key.
    #[serde(skip)]
    pub unset: Vec<&'static str>,
    #[serde(skip)]
    pub lines: Lines,
}

impl Default for BackupSection {
    fn default() -> Self {
        Self {
            url: String::new(),
            key_file: "backup.key".into(),
            node: 1,
            owner: String::new(),
            every_s: 3_600,
            keep_s: 7 * 86_400,
            keep_hourly: 0,
            keep_daily: 0,
            keep_monthly: 0,
            // As for files: the syncs of the Raft log on the same disk stay fast.
            mb_per_s: 50,
            secrets_file: PathBuf::new(),
            options: BTreeMap::new(),
            unset: Vec::new(),
            lines: Lines::default(),
        }
    }
}

/// Returns the directory that a URL names, or `None` for a bucket.
pub fn directory_of(url: &str) -> Option<PathBuf> {
    url.strip_prefix("file://").or((!url.contains("://")).then_some(url)).map(PathBuf::from)
}

/// The values of the policy in the configuration file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lines {
    pub values: BTreeMap<String, String>,
    /// The keys that no variable overrides.
    in_force: Vec<&'static str>,
}

impl Lines {
    pub(super) fn of(file: &toml::Table, environment: &super::Environment) -> Self {
        let keys = Policy::default().keys().map(|(key, _)| key).into_iter();
        let line = |key: &str| Some((key.to_owned(), file.get("backup")?.get(key)?.to_string()));
        let values = keys.clone().filter_map(line).collect();
        Self { values, in_force: keys.filter(|key| environment.value(&format!("backup.{key}")).is_none()).collect() }
    }

    /// Returns the keys that nobody has changed. If one is lower now, its variable is missing.
    pub fn unchanged(&self, earlier: &BTreeMap<String, String>) -> Vec<&'static str> {
        self.in_force.iter().copied().filter(|key| self.values.get(*key) == earlier.get(*key)).collect()
    }
}

/// Returns the keys of the policy that a configuration lacks.
pub(super) fn unset(config: &toml::Table) -> Vec<&'static str> {
    let keys = Policy::default().keys().map(|(key, _)| key);
    keys.into_iter().filter(|key| config.get("backup").and_then(|table| table.get(key)).is_none()).collect()
}

impl BackupSection {
    pub fn policy(&self) -> Policy {
        let Self { every_s, mb_per_s, keep_s, keep_hourly, keep_daily, keep_monthly, .. } = *self;
        Policy { every_s, mb_per_s, keep_s, keep_hourly, keep_daily, keep_monthly }
    }

    /// Takes the values of the keys that are not set from an earlier policy.
    pub fn continue_with(&mut self, mut earlier: Policy) {
        let mut policy = self.policy();
        for ((key, own), (_, earlier)) in policy.keys().into_iter().zip(earlier.keys()) {
            *own = if self.unset.contains(&key) { *earlier } else { *own };
        }
        let Policy { every_s, mb_per_s, keep_s, keep_hourly, keep_daily, keep_monthly } = policy;
        *self = Self { every_s, keep_s, keep_hourly, keep_daily, keep_monthly, mb_per_s, ..self.clone() };
    }

    pub fn destination(&self) -> BucketSection {
        BucketSection { url: self.url.clone(), secrets_file: self.secrets_file.clone(), options: self.options.clone() }
    }

    pub(crate) fn resolve(&mut self, dir: &Path) {
        if !self.key_file.as_os_str().is_empty() {
            self.key_file = dir.join(&self.key_file);
        }
        super::media::resolve_bucket(&mut self.secrets_file, &mut self.options, dir);
        if let Some(path) = directory_of(&self.url) {
            self.url = dir.join(path).display().to_string();
        }
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if self.url.is_empty() {
            return Err(wrong("backup.url", &"\"\"", "remove [backup], and run `rove-server backup init`"));
        }
        let longest = LONGEST_DAYS * 86_400;
        for (key, value, most) in [
            ("backup.every_s", self.every_s, longest),
            ("backup.keep_s", self.keep_s, longest),
            ("backup.mb_per_s", self.mb_per_s, 100_000),
        ] {
            if !(1..=most).contains(&value) {
                return Err(wrong(key, &value, format!("use 1 to {most}")));
            }
        }
        Ok(())
    }
}

impl Config {
    /// Returns `[backup]` if this node writes the backups, and otherwise advice for the operator.
    pub fn own_backup(&self) -> Result<&BackupSection, String> {
        match &self.backup {
            Some(section) if section.node == self.node_id => Ok(section),
            Some(section) => Err(format!("node {} writes the backups; run the command there", section.node)),
            None => {
                Err("this node writes no backups; use the node that does, or run `rove-server backup init URL`"
                    .to_owned())
            }
        }
    }
}

/// A configuration file, before and after `backup init`.
pub struct BackupEdit {
    file: PathBuf,
    text: String,
    /// The table as the node reads it, but with relative paths. The defaults if there is none.
    pub section: BackupSection,
}

impl BackupEdit {
    pub fn read(file: &Path, source: &Source) -> Result<Self, Box<dyn Error>> {
        let text = super::read(file)?;
        let mut table: toml::Table = toml::from_str(&text)?;
        source.environment.merge(&mut table)?;
        let unset = unset(&table);
        super::spelling::clean(&mut table, file.parent().unwrap_or(Path::new("")))?;
        let section = table.remove("backup").map(toml::Value::try_into).transpose()?;
        Ok(Self { file: file.canonicalize()?, text, section: BackupSection { unset, ..section.unwrap_or_default() } })
    }

    /// Returns the table that the node will use. Variables override the file.
    pub fn in_force(&self, source: &Source) -> Result<BackupSection, Box<dyn Error>> {
        Ok(source.parse(&self.changed()?)?.backup.ok_or("a rehearsal writes no backups")?)
    }

    /// Writes the table, and keeps the rest of the file. The file changes at once or not at all.
    pub fn write(&self, source: &Source) -> Result<(), Box<dyn Error>> {
        let text = self.changed()?;
        source.parse(&text)?;
        Ok(edit::replace(&self.file, &text)?)
    }

    fn changed(&self) -> Result<String, Box<dyn Error>> {
        let mut document: DocumentMut = self.text.parse()?;
        if !document.contains_key("backup") {
            // The library would put a new table before the comments at the end of the file.
            document = format!("{}\n\n{COMMENT}\n[backup]\n", self.text.trim_end()).parse()?;
        }
        let table = document["backup"].as_table_like_mut().ok_or("`backup` is not a table")?;
        for (key, value) in toml::Table::try_from(&self.section)? {
            // A key that is off by default gets no line until somebody sets it.
            let is_off = value.as_integer() == Some(0) && self.section.unset.contains(&key.as_str());
            if is_off || value.as_str() == Some("") || value.as_table().is_some_and(toml::Table::is_empty) {
                table.remove(&key);
            } else {
                *table.entry(&key).or_insert(toml_edit::Item::None) =
                    toml_edit::Item::Value(value.to_string().parse()?);
            }
        }
        Ok(document.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::load;
    use super::*;

    #[test]
    fn the_table_is_appended_once_and_keeps_the_rest_of_the_file() {
        let options = [("region".to_owned(), "here".to_owned())].into();
        let section = BackupSection { url: "s3://one".to_owned(), options, ..BackupSection::default() };
        let mut edit = BackupEdit { file: PathBuf::new(), text: "drain_s = 7\n# flush_s = 30".to_owned(), section };
        edit.text = edit.changed().unwrap().replace("keep_s =", "# A week.\nkeep_s =");
        assert!(edit.text.starts_with("drain_s = 7\n# flush_s = 30\n"), "{}", edit.text);
        assert_eq!(load(&edit.text).unwrap().backup.unwrap().options, edit.section.options);
        (edit.section.url, edit.section.options) = ("/a b/\"c\"".to_owned(), BTreeMap::new());
        let text = edit.changed().unwrap();
        assert!(text.contains("# A week.\nkeep_s ="), "{text}");
        assert_eq!(load(&text).unwrap().backup.unwrap().destination(), edit.section.destination());
    }

    #[test]
    fn every_error_names_its_key() {
        for (text, key) in [("", "backup.url"), ("url = \"a\"\nevery_s = 0", "backup.every_s"), ("uri = 1", "uri")] {
            let message = load(&format!("[backup]\n{text}")).unwrap_err().to_string();
            assert!(message.contains(key), "{message}");
        }
    }
}
