//! Rewrites values as people type them in the form that [`Config`] reads.
//!
//! The type of a key comes from a configuration with every key, and its unit from its row. So a new
//! key needs no code here. Other wrong values stay, and the parser reports them.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::Path;
use std::sync::LazyLock;
use std::time::Duration;

use ipnet::IpNet;
use rove_input::{Invalid, count_of, trim, unquote};
use toml::{Table, Value};

use super::settings::{self, ValueKind};
use super::{Config, ConfigError, keys, wrong};

/// Every key, with a value of its type.
static EXAMPLES: LazyLock<BTreeMap<String, Value>> = LazyLock::new(|| keys(&Config::with_every_key()));

/// Rewrites all values of a configuration whose file is in `dir`.
pub(super) fn clean(table: &mut Table, dir: &Path) -> Result<(), ConfigError> {
    for setting in settings::all() {
        let key = setting.key;
        let (first, rest) = key.split_once('.').unwrap_or((key, ""));
        let found = table.get_mut(first).and_then(|value| rest.split_terminator('.').try_fold(value, Value::get_mut));
        let Some(found) = found else { continue };
        let cleaned = match found.as_str().filter(|text| setting.kind.is_path(text)) {
            Some("") => continue,
            Some(text) => rove_input::path_from(dir, Path::new(text)).map(|path| path.display().to_string().into()),
            None => value(key, found),
        };
        *found = cleaned.map_err(|error| wrong(key, found, error))?;
    }
    Ok(())
}

/// Rewrites one value that is not a path.
pub(super) fn value(key: &str, typed: &Value) -> Result<Value, Invalid> {
    Ok(match (EXAMPLES.get(key), typed) {
        (Some(Value::Integer(_)), Value::String(text)) => number(key, text)?.map_or_else(|| typed.clone(), Value::from),
        (Some(Value::Boolean(_)), Value::String(text)) => {
            rove_input::switch(text).map_or_else(|| typed.clone(), Value::from)
        }
        (Some(Value::Boolean(_)), Value::Integer(number @ (0 | 1))) => (*number == 1).into(),
        (Some(Value::String(_)), Value::String(text)) => string(key, text).into(),
        (Some(Value::Array(_)), Value::Array(items)) => Value::Array(items.iter().map(|it| item(key, it)).collect()),
        // A list without brackets. With a bracket, it may be TOML with an error.
        (Some(Value::Array(_)), Value::String(text)) if !text.contains(['[', '{']) && !trim(text).is_empty() => {
            let items = text.split(',').map(unquote).filter(|text| !text.is_empty());
            Value::Array(items.map(|text| item(key, &text.into())).collect())
        }
        (Some(Value::Array(_)), Value::Integer(_)) => Value::Array(vec![typed.clone()]),
        _ => typed.clone(),
    })
}

fn number(key: &str, text: &str) -> Result<Option<i64>, Invalid> {
    let text = trim(text);
    let number = if let Ok(number) = text.parse() {
        number
    } else if !text.starts_with(|c: char| c.is_ascii_digit()) {
        return Ok(None);
    } else {
        match settings::kind(key) {
            ValueKind::MbPerSecond => rove_input::size(text.trim_end_matches("/s"))?.div_ceil(1_000_000),
            ValueKind::Mib => rove_input::size(text)?.div_ceil(1 << 20),
            ValueKind::Seconds => count_of(Duration::from_secs(1), text)?,
            ValueKind::Minutes => count_of(Duration::from_secs(60), text)?,
            ValueKind::Days => count_of(Duration::from_secs(86_400), text)?,
            _ => return Ok(None),
        }
    };
    Ok(i64::try_from(number).ok())
}

fn string(key: &str, text: &str) -> String {
    let text = trim(text);
    match settings::kind(key) {
        ValueKind::HostAndPort => bare_authority(text).to_owned(),
        ValueKind::Origin => text.trim_end_matches('/').to_ascii_lowercase(),
        ValueKind::Network => {
            text.parse::<IpAddr>().map_or_else(|_| text.to_owned(), |one| IpNet::from(one.to_canonical()).to_string())
        }
        ValueKind::Pin => rove_text::bare_pin(text),
        ValueKind::Choice => rove_input::folded(text),
        _ => text.to_owned(),
    }
}

/// Rewrites an item of the list `key`.
fn item(key: &str, typed: &Value) -> Value {
    match typed {
        Value::String(text) if settings::kind(key) == ValueKind::Port => {
            trim(text).parse().map_or(typed.clone(), Value::Integer)
        }
        Value::String(text) => string(key, text).into(),
        Value::Table(peer) => Value::Table(peer.iter().map(|(name, it)| (name.clone(), item(key, it))).collect()),
        _ => typed.clone(),
    }
}

/// Returns `host:port` of a URL. Returns any other text as it is.
pub fn bare_authority(text: &str) -> &str {
    match text.split_once("://") {
        Some((scheme, rest)) if ["https", "rove"].iter().any(|known| scheme.eq_ignore_ascii_case(known)) => {
            rest.split('?').next().unwrap_or(rest).trim_end_matches('/')
        }
        _ => text,
    }
}

/// Parses TOML. The second part of the error names a cause that the parser does not know.
pub(super) fn parse<T: serde::de::DeserializeOwned>(text: &str) -> Result<T, (toml::de::Error, &'static str)> {
    toml::from_str(text).map_err(|error| {
        let before = error.span().and_then(|span| text.get(..span.start));
        let start = before.map(|before| before.rfind('\n').map_or(0, |end| end + 1));
        let line = start.and_then(|start| text[start..].lines().next()).unwrap_or_default();
        // A wrong type or an unknown key is in valid TOML.
        let hint = if line.parse::<Table>().is_ok() { "" } else { cause(line) };
        (error, hint)
    })
}

fn cause(line: &str) -> &'static str {
    let value = line.split_once('=').map_or("", |(_, value)| value.trim());
    if line.contains(['“', '”', '„', '‘', '’', '«', '»']) {
        "\nthe line has typographic quotes; replace them by \""
    } else if line.contains('\\') {
        "\na backslash between double quotes begins an escape; use / or single quotes"
    } else if line.contains(|c: char| !c.is_ascii() && trim(c.encode_utf8(&mut [0; 4])).is_empty()) {
        "\nthe line has a no-break space or an invisible character; type the line again"
    } else if !value.is_empty() && !value.starts_with(['"', '\'', '[', '{']) {
        "\nonly numbers, true and false are written without quotes; put this value in quotes"
    } else {
        ""
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::load;
    use super::super::{Source, portable};
    use super::*;

    #[test]
    fn a_value_gives_the_result_of_its_clean_spelling() {
        for (typed, clean) in [
            ("forwarding_proxies = '::1, ::ffff:10.0.0.9'", "forwarding_proxies = ['::1/128', '10.0.0.9/32']"),
            ("drain_s = '2 min'\nflush_s = ' 20'", "drain_s = 120\nflush_s = 20"),
            ("keep_days = '2 Weeks'", "keep_days = 14"),
            ("disk_reserve = '1.5g'", "disk_reserve = 1536"),
            (
                "media = { max_file_mib = '10MB', write_mb_per_s = '20 MB/s' }",
                "media = { max_file_mib = 10, write_mb_per_s = 20 }",
            ),
            ("web_chat = 'Off'\nnotification_previews = 1", "web_chat = false\nnotification_previews = true"),
            ("log_format = 'JSON'\naccounts.sign_up = 'Closed '", "log_format = 'json'\naccounts.sign_up = 'closed'"),
            ("advertise = 'https://chat.example:7683/'", "advertise = 'chat.example:7683'"),
            ("listen_quic = ' 127.0.0.1:1 '\ntls_key = 'k.pem '", "listen_quic = '127.0.0.1:1'\ntls_key = 'k.pem'"),
            (
                "web_origins = 'https://A.example/, https://b.example'",
                "web_origins = ['https://a.example', 'https://b.example']",
            ),
        ] {
            assert_eq!(load(typed).unwrap(), load(clean).unwrap(), "{typed}");
        }
    }

    #[test]
    fn every_path_may_begin_with_the_home_folder() {
        let Some(home) = std::env::home_dir().filter(|home| home.is_absolute()) else { return };
        let others =
            ["data_dir", "web_dir", "media.dir", "cluster.ca", "cluster.ca_key", "backup.url", "backup.key_file"];
        for key in portable::packed_files().map(|(key, _)| key).chain(others) {
            let [mut typed, expected] = ["~/a".to_owned(), home.join("a").display().to_string()]
                .map(|path| format!("{key} = {}", Value::from(path)).parse::<Table>().unwrap());
            clean(&mut typed, Path::new("/nowhere")).unwrap();
            assert_eq!(typed, expected);
        }
    }

    #[test]
    fn the_file_may_be_saved_by_an_editor_of_windows() {
        let dir = tempfile::tempdir().unwrap();
        let source = Source { file: Some(dir.path().join("rove.toml")), ..Source::default() };
        let text = "\u{feff}region = 'Süd'\r\n";
        for bytes in [text.as_bytes().to_vec(), text.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
            std::fs::write(dir.path().join("rove.toml"), bytes).unwrap();
            super::super::set_value(&source, "keep_days", &"1 week".into()).unwrap();
            let config = source.load().unwrap();
            assert_eq!((config.region.as_str(), config.keep_days), ("Süd", 7));
        }
        std::fs::write(dir.path().join("rove.toml"), b"\nregion = 'S\xfcd'").unwrap();
        let message = source.load().unwrap_err().to_string();
        assert!(message.contains("line 2") && message.ends_with("as UTF-8"), "{message}");
    }

    #[test]
    fn a_doubtful_line_is_refused_with_its_cause() {
        for (text, cause) in [
            ("drain_s = 5\nregion = “north”", "typographic quotes"),
            ("data_dir = \"C:\\Users\\ines\"", "backslash"),
            ("data_dir = \"data\\rove\"", "backslash"),
            ("data_dir = 'C:\\rove'", "Windows"),
            ("drain_s\u{a0}= 5", "no-break space"),
            ("web_chat = True", "in quotes"),
            ("disk_reserve = 10MB", "in quotes"),
            ("disk_reserve = '1,500 MB'", "two ways"),
            ("keep_days = '36h'", "multiple"),
        ] {
            let message = load(text).unwrap_err().to_string();
            assert!(message.contains(cause), "{text}: {message}");
        }
    }
}
