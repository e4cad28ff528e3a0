//! The commented configuration that `rove-server init` writes.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use toml::Value;

use super::environment::default_of;
use super::settings::{InitTable, Setting, SettingLine, SettingTable, TABLES};
use super::{Config, keys};

/// Returns a configuration with a description of every key. Keys with a default value are commented
/// out, so that a later version can improve the default.
pub fn commented(listen_quic: SocketAddr, listen_https: SocketAddr, advertise: Option<&str>) -> String {
    let advertise = advertise.unwrap_or_default().to_owned();
    let config = Config { listen_quic, listen_https, advertise, ..Config::default() };
    let file = CommentedFile { values: keys(&config), defaults: keys(&Config::default()) };
    TABLES.iter().flat_map(|table| file.paragraphs(table)).collect::<Vec<_>>().join("\n")
}

struct CommentedFile {
    values: BTreeMap<String, Value>,
    defaults: BTreeMap<String, Value>,
}

impl CommentedFile {
    fn paragraphs(&self, table: &SettingTable) -> Vec<String> {
        let introduction = match table.init {
            InitTable::Absent => return Vec::new(),
            InitTable::Example(example) => return vec![comment(with_defaults(example, table).trim().lines())],
            InitTable::Keys(text) if table.name.is_empty() => text.to_owned(),
            InitTable::Keys(text) => format!("{text}\n[{}]", table.name),
        };
        let mut paragraphs = vec![comment(introduction.lines().map(str::trim))];
        for topic in table.topics {
            let lines: String = topic.settings.iter().filter_map(|setting| self.line(setting)).collect();
            if !lines.is_empty() {
                paragraphs.push(comment(topic.help.lines().map(str::trim)) + &lines);
            }
        }
        paragraphs
    }

    fn line(&self, setting: &Setting) -> Option<String> {
        let name = setting.name();
        let value = self.values.get(setting.key)?;
        let is_default = self.defaults.get(setting.key) == Some(value);
        let line = if is_default { setting.line } else { SettingLine::Always };
        match line {
            SettingLine::Hidden => None,
            SettingLine::Comment | SettingLine::Carried => Some(format!("# {name} = {value}\n")),
            SettingLine::Example(example) => Some(format!("# {name} = {}\n", Value::from(example))),
            SettingLine::Always => Some(format!("{name} = {value}\n")),
        }
    }
}

fn comment<'a>(lines: impl Iterator<Item = &'a str>) -> String {
    lines.flat_map(|line| [if line.is_empty() { "#" } else { "# " }, line, "\n"]).collect()
}

/// Replaces each `{key}` in the example of a table by the default of that key.
fn with_defaults(example: &str, table: &SettingTable) -> String {
    let mut text = example.to_owned();
    for setting in table.settings() {
        let mark = format!("{{{}}}", setting.key);
        if text.contains(&mark)
            && let Ok(Some(default)) = default_of(setting.key)
        {
            text = text.replace(&mark, &default.to_string());
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::super::tests::load;
    use super::*;

    /// Turns every comment that contains a key into that key.
    fn uncommented(text: &str) -> String {
        let key = |line: &str| {
            let rest = line.strip_prefix("# ")?;
            let name = rest.split(" =").next()?;
            let is_key = rest.contains(" = ") && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
            (is_key || ["[accounts]", "[policy]", "[media]"].contains(&rest)).then(|| rest.to_owned())
        };
        text.lines().map(|line| key(line).unwrap_or_else(|| line.to_owned()) + "\n").collect()
    }

    #[test]
    fn the_written_file_shows_the_defaults() {
        let any = Config::default().listen_quic;
        let text = commented(any, any, None);
        assert_eq!(load(&text).unwrap(), Config::default());
        let all = uncommented(&text).replace("advertise = \"chat.example:7683\"", "advertise = \"\"");
        assert_eq!(load(&all).unwrap(), Config::default());
        let written: toml::Table = toml::from_str(&all).unwrap();
        assert_eq!(written.len(), 39, "every key is written");
        assert_eq!(written["accounts"].as_table().unwrap().len(), 10);
        assert_eq!(written["policy"].as_table().unwrap().len(), 10);
        assert_eq!(written["media"].as_table().unwrap().len(), 13);
    }

    #[test]
    fn the_examples_of_the_optional_tables_are_a_configuration() {
        let any = Config::default().listen_quic;
        let text = commented(any, any, None);
        let examples: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("#   ")).collect();
        let config: Config = toml::from_str(&examples.join("\n")).unwrap();
        assert_eq!(config.cluster.unwrap().keep_log_mib, rove_server_node::engine::KEPT_LOG_MIB);
    }

    #[test]
    fn a_table_may_be_added_at_the_end_of_the_written_file() {
        let any = Config::default().listen_quic;
        let text = commented(any, any, Some("chat.example:1")) + "\n[accounts]\nrate_limits = false\n";
        let config = load(&text).unwrap();
        assert!(!config.accounts.rate_limits);
        assert_eq!(config.advertise, "chat.example:1");
    }
}
