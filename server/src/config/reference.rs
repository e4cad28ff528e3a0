//! Generates docs/reference/configuration.md, and checks that the page is current.
//!
//! The rows of the settings supply everything but the defaults, which the parser knows.

use std::fmt::Write as _;

use toml::Value;

use super::environment::{default_of, variable};
use super::settings::{Setting, SettingTable, TABLES, TakesEffect, ValueKind};
use super::tests::repository_file;
use super::{Config, keys};

const PAGE: &str = "docs/reference/configuration.md";
const WRITE: &str = "ROVE_WRITE_SETTINGS=1 cargo test --workspace --lib config::reference";

const INTRODUCTION: &str = "\
`rove-server init` writes `rove.toml` with a comment for each key, and `rove-server serve --config rove.toml` reads it.
Every default works on a single machine. An unknown key or a wrong value stops the start, with exit code 2. Relative
paths are relative to the file. Without a file, they are relative to the working directory.

The command line overrides the environment, the environment overrides the file, and the file overrides the defaults. In
a variable, values are written as in the file, but need no quotes. The log names unknown variables; they have no effect.
[Files and values](input.md) has the other spellings of paths, sizes, durations, switches and lists.

The column \"change\" says how a new value takes effect. [install.md](../operating/install.md) has the steps.

| change | meaning |
|---|---|
| restart | only at the next start |
| reload | also after `rove-server reload` or SIGHUP; no session ends |
| reload, set | also with `rove-server admin set KEY VALUE`, which writes the file and reloads |

A key that is \"required\" must be given if its table is. `rove-server admin settings` prints the values in force.
";

/// Breaks a paragraph into lines of at most 120 characters. `indent` begins all but the first.
fn wrapped(text: &str, indent: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_ascii_whitespace() {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < 120 => write!(line, " {word}").unwrap(),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n") + "\n"
}

fn row(setting: &Setting) -> String {
    let default = match default_of(setting.key) {
        Err(_) => "required".to_owned(),
        Ok(None | Some(Value::Table(_))) => "none".to_owned(),
        Ok(Some(value)) => format!("`{value}`"),
    };
    let variable =
        if setting.kind == ValueKind::Options { "none".into() } else { format!("`{}`", variable(setting.key)) };
    let change = match setting.effect {
        TakesEffect::Restart => "restart",
        TakesEffect::Reload => "reload",
        TakesEffect::ReloadOrSet => "reload, set",
    };
    format!("| `{}` | {default} | {variable} | {change} |\n", setting.name())
}

fn section(table: &SettingTable) -> String {
    let title = if table.name.is_empty() { "The node".to_owned() } else { format!("`[{}]`", table.name) };
    let mut text = format!("\n## {title}\n\n{}\n", wrapped(table.purpose, ""));
    text += "| key | default | variable | change |\n|---|---|---|---|\n";
    text.extend(table.settings().map(row));
    text.push('\n');
    for topic in table.topics {
        let names: Vec<_> = topic.settings.iter().map(|setting| format!("`{}`", setting.name())).collect();
        text += &wrapped(&format!("- {}: {}", names.join(", "), topic.help), "  ");
    }
    text
}

#[test]
fn the_reference_of_settings_is_that_of_the_code() {
    let sections: String = TABLES.iter().map(section).collect();
    let wanted = format!("# Configuration\n\n<!-- Generated: {WRITE} -->\n\n{INTRODUCTION}{sections}");
    for key in keys(&Config::with_every_key()).keys() {
        assert!(wanted.contains(&format!("`{}`", variable(key))), "the page lacks {key}");
    }
    if std::env::var_os("ROVE_WRITE_SETTINGS").is_some() {
        std::fs::write(repository_file(PAGE), &wanted).unwrap();
    }
    let is_current = std::fs::read_to_string(repository_file(PAGE)).is_ok_and(|page| page == wanted);
    assert!(is_current, "{PAGE} is stale. Write it again with: {WRITE}");
}
