//! Generates docs/reference/configuration.md, and checks that the page is current.
//!
//! The parser supplies the keys and their defaults. The meaning of a key is its comment in the file
//! of `rove-server init` or, if it has none there, the doc comment of its field.

use std::fmt::Write as _;
use std::path::PathBuf;

use toml::Value;

use super::environment::{set, table, variable};
use super::{Config, commented, keys};
use crate::server::reload::{is_at_once, is_settable};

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

const PUSH: &str = "server/push/src/config/mod.rs";
const MEDIA: &str = "server/src/config/media.rs";

/// Each table: its name, the file and the name of its struct, and what it is for.
const TABLES: [(&str, &str, &str, &str); 17] = [
    ("", "server/src/config/mod.rs", "Config", "These keys stand before the first table."),
    ("accounts", "server/src/config/accounts.rs", "Accounts", "See [accounts.md](../operating/accounts.md)."),
    (
        "policy",
        "server/src/config/policy.rs",
        "PolicySection",
        "What [users may do](../backend/policy.md). Use the same values on every node.",
    ),
    ("media", MEDIA, "MediaSection", "Pictures and files; see [files.md](../operating/files.md)."),
    ("media.bucket", MEDIA, "BucketSection", "An object store for all files. Use the same one on every node."),
    ("media.old_bucket", MEDIA, "BucketSection", "A bucket whose files move to `[media.bucket]`, or to the disks."),
    (
        "acme",
        "server/src/config/acme.rs",
        "AcmeSection",
        "Enables a [certificate that renews itself](../operating/certificates.md). Use the same table on every node.",
    ),
    (
        "admin",
        "server/src/config/admin.rs",
        "AdminSection",
        "The admin interface over HTTPS. Without this table, only `admin.sock` in the data directory has it.",
    ),
    ("oidc", "server/src/oidc/mod.rs", "OidcSection", "Enables log-in with ID tokens of an OpenID provider."),
    (
        "proxy",
        "server/src/config/proxy.rs",
        "ProxySection",
        "Sends the calls of the node through a [proxy](../operating/proxy.md).",
    ),
    (
        "push",
        PUSH,
        "Config",
        "Configures [push notifications](../operating/push.md). Use the same settings and files on every node. \
         Without this table, a node sends Web Push if it has the key `web-push.pem` of `rove-server init`.",
    ),
    ("push.web", PUSH, "Web", "Enables push to browsers, and UnifiedPush on Android."),
    ("push.apns", PUSH, "Apns", "Enables push to your app on Apple's devices."),
    ("push.fcm", PUSH, "Fcm", "Enables push to your app with Google's services."),
    ("push.webhook", PUSH, "Webhook", "Push to the servers of users, and calls to back ends."),
    (
        "backup",
        "server/src/config/backup.rs",
        "BackupSection",
        "Enables [backups](../operating/backup.md). `rove-server backup init` writes this table, on one node.",
    ),
    (
        "cluster",
        "server/src/config/cluster.rs",
        "ClusterSection",
        "Makes the node part of a [cluster](../operating/cluster.md). `rove-server join` writes this table. `rove-server init` \
         writes it to `rove.cluster.toml`, which the node reads unless its configuration has `cluster.name`.",
    ),
];

/// Returns the path of a file of the repository. The variable is read at run time, because several
/// clones may share a build directory.
fn file(path: &str) -> PathBuf {
    PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("..").join(path)
}

fn key(table: &str, name: &str) -> String {
    if table.is_empty() { name.to_owned() } else { format!("{table}.{name}") }
}

/// Returns the names that the parser accepts in a table. It lists them when it rejects another one.
fn names(of: &str) -> Vec<String> {
    let mut config = table(&Config::with_every_key());
    set(&mut config, &key(of, "?"), Value::Boolean(true));
    let error = config.try_into::<Config>().expect_err("unknown keys are errors");
    error.message().split('`').skip(3).step_by(2).map(str::to_owned).collect()
}

/// Returns the value that a key has when its table leaves it out.
fn default(of: &str, name: &str) -> String {
    let mut config = table(&Config::with_every_key());
    let path = of.split('.').filter(|part| !part.is_empty());
    path.fold(&mut config, |outer, part| outer[part].as_table_mut().unwrap()).remove(name);
    let Ok(config) = config.try_into::<Config>() else { return "required".to_owned() };
    keys(&config).get(&key(of, name)).map_or_else(|| "none".to_owned(), |value| format!("`{value}`"))
}

/// Returns the comment above a key in the file of `rove-server init`. The examples of optional
/// tables are indented there, and do not count.
fn comment(wanted: &str) -> Option<String> {
    let any = Config::default().listen_quic;
    let text = commented(any, any, None);
    let (mut table, mut comment) = ("", Vec::new());
    for line in text.lines().map(|line| line.strip_prefix("# ").unwrap_or(line)) {
        let is_name = |name: &&str| name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        if line.is_empty() {
            comment.clear();
        } else if let Some(name) = line.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            table = name;
        } else if let Some(name) = line.split_once(" = ").map(|(name, _)| name).filter(is_name) {
            if key(table, name) == wanted {
                return Some(comment.join(" "));
            }
        } else {
            comment.push(line);
        }
    }
    None
}

/// Returns the doc comment of a field.
fn doc_comment(source: &str, of: &str, field: &str) -> Option<String> {
    let (_, body) = source.split_once(&format!("pub struct {of} {{"))?;
    let (before, _) = body.split_once("\n}")?.0.split_once(&format!("pub {field}:"))?;
    let above = before.trim_end().lines().rev().map(str::trim).filter(|line| !line.starts_with("#["));
    let mut lines: Vec<_> = above.map_while(|line| line.strip_prefix("/// ")).collect();
    lines.reverse();
    Some(lines.join(" "))
}

/// Breaks a paragraph into lines of at most 120 characters. `indent` begins all but the first.
fn wrapped(text: &str, indent: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < 120 => write!(line, " {word}").unwrap(),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines.join("\n") + "\n"
}

fn section(&(of, path, type_name, purpose): &(&str, &str, &str, &str)) -> String {
    let source = std::fs::read_to_string(file(path)).unwrap();
    let with_variable = keys(&Config::with_every_key());
    let title = if of.is_empty() { "The node".to_owned() } else { format!("`[{of}]`") };
    let mut text = format!("\n## {title}\n\n{}\n", wrapped(purpose, ""));
    text += "| key | default | variable | change |\n|---|---|---|---|\n";
    // Neighbours with the same comment share an item of the list.
    let mut meanings: Vec<(String, String)> = Vec::new();
    for name in names(of) {
        let key = key(of, &name);
        if TABLES.iter().any(|(table, ..)| *table == key) {
            continue;
        }
        let is_table = with_variable.keys().any(|other| other.starts_with(&format!("{key}.")));
        assert!(!is_table, "add [{key}] to TABLES in {}", file!());
        let variable = if with_variable.contains_key(&key) { format!("`{}`", variable(&key)) } else { "none".into() };
        let change = match (is_at_once(&key), is_settable(&key)) {
            (_, true) => "reload, set",
            (true, false) => "reload",
            (false, false) => "restart",
        };
        writeln!(text, "| `{name}` | {} | {variable} | {change} |", default(of, &name)).unwrap();
        let meaning = comment(&key).or_else(|| doc_comment(&source, type_name, &name)).unwrap_or_default();
        assert!(!meaning.is_empty(), "describe {key} in commented.rs, or in a doc comment in {path}");
        match meanings.last_mut() {
            Some((names, same)) if *same == meaning => write!(names, ", `{name}`").unwrap(),
            _ => meanings.push((format!("`{name}`"), meaning)),
        }
    }
    text.push('\n');
    text.extend(meanings.iter().map(|(names, meaning)| wrapped(&format!("- {names}: {meaning}"), "  ")));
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
        std::fs::write(file(PAGE), &wanted).unwrap();
    }
    let is_current = std::fs::read_to_string(file(PAGE)).is_ok_and(|page| page == wanted);
    assert!(is_current, "{PAGE} is stale. Write it again with: {WRITE}");
}
