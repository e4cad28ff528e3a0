//! Compares the rows with the types of the configuration.

use std::any::type_name;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::de::value::{Error, MapDeserializer};
use serde::de::{Error as _, IntoDeserializer, Visitor};
use serde::{Deserialize as _, Deserializer};

use super::*;
use crate::config::tests::{every_key, with_paths};
use crate::config::{Config, keys};

/// What the parser expects at a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    Table(&'static [&'static str]),
    Path,
    Other,
}

/// Leads the parser to a key, and notes what the parser asks for there.
struct Probe<'a> {
    key: &'a str,
    found: &'a mut Shape,
}

impl<'de> Deserializer<'de> for Probe<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        if type_name::<V::Value>() == type_name::<PathBuf>() {
            *self.found = Shape::Path;
        }
        Err(Error::custom("a probe has no value"))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        if self.key.is_empty() {
            *self.found = Shape::Table(fields);
            return Err(Error::custom("a probe has no value"));
        }
        let (name, key) = self.key.split_once('.').unwrap_or((self.key, ""));
        visitor.visit_map(MapDeserializer::new(std::iter::once((name, Probe { key, found: self.found }))))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char str string bytes byte_buf unit unit_struct
        newtype_struct seq tuple tuple_struct map enum identifier ignored_any
    }
}

impl IntoDeserializer<'_> for Probe<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

fn joined(table: &str, name: &str) -> String {
    if table.is_empty() { name.to_owned() } else { format!("{table}.{name}") }
}

/// Returns the keys that the parser accepts at `key` or below it, also those that no example has.
fn accepted(key: &str) -> BTreeMap<String, Shape> {
    let mut found = Shape::Other;
    Config::deserialize(Probe { key, found: &mut found }).unwrap_err();
    match found {
        Shape::Table(names) => names.iter().flat_map(|name| accepted(&joined(key, name))).collect(),
        Shape::Path | Shape::Other => BTreeMap::from([(key.to_owned(), found)]),
    }
}

#[test]
fn every_key_has_one_row_in_its_table() {
    let mut rows: Vec<_> = all().map(|setting| setting.key).collect();
    rows.sort_unstable();
    assert_eq!(accepted("").into_keys().collect::<Vec<_>>(), rows);
    for table in TABLES {
        for setting in table.settings() {
            assert_eq!(setting.key, joined(table.name, setting.name()));
        }
    }
}

#[test]
fn every_key_has_an_example_for_its_variable() {
    let examples = every_key();
    for setting in all() {
        assert_eq!(examples.contains(setting.key), setting.kind != ValueKind::Options, "{}", setting.key);
    }
}

#[test]
fn every_path_is_declared_as_a_file_or_a_directory() {
    for (key, shape) in accepted("") {
        let is_declared = matches!(kind(&key), ValueKind::Directory | ValueKind::PublicFile | ValueKind::SecretFile);
        assert_eq!(is_declared, shape == Shape::Path, "{key}");
    }
}

#[test]
fn every_path_is_relative_to_the_file_and_closed_to_the_admin_interface() {
    let mut config = with_paths(Path::new("a")).unwrap();
    config.resolve(Path::new("/none"));
    let values = keys(&config);
    for setting in all().filter(|setting| setting.kind.is_path("a")) {
        assert_eq!(values[setting.key].as_str(), Some("/none/a"), "{}", setting.key);
        assert_ne!(setting.effect, TakesEffect::ReloadOrSet, "{}", setting.key);
    }
}

#[test]
fn a_number_has_the_unit_that_its_name_ends_with() {
    let units = [
        ("mb_per_s", ValueKind::MbPerSecond),
        ("_mib", ValueKind::Mib),
        ("_s", ValueKind::Seconds),
        ("_minutes", ValueKind::Minutes),
        ("_days", ValueKind::Days),
    ];
    for key in &every_key() {
        if let Some((_, unit)) = units.iter().find(|(end, _)| key.ends_with(end)) {
            assert_eq!(kind(key), *unit, "{key}");
        }
    }
}

#[test]
fn a_table_needs_a_restart_if_one_of_its_keys_does() {
    for key in ["backup", "proxy", "backup.options.region"] {
        assert!(is_at_once(key), "{key}");
    }
    for key in ["acme", "admin", "cluster", "oidc", "push", "media.bucket", "media.bucket.options.region"] {
        assert!(!is_at_once(key), "{key}");
    }
}
