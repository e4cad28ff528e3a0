//! What the declaration of a setting says.

/// One key of the configuration. Its field in [`Config`](crate::config::Config) has the type and
/// the default.
#[derive(Debug)]
pub struct Setting {
    /// The name, after those of its tables and a dot.
    pub key: &'static str,
    pub kind: ValueKind,
    pub scope: SettingScope,
    pub effect: TakesEffect,
    pub(crate) risk: OmissionRisk,
    pub line: SettingLine,
}

pub(super) const fn row(
    key: &'static str,
    kind: ValueKind,
    scope: SettingScope,
    effect: TakesEffect,
    risk: OmissionRisk,
) -> Setting {
    Setting { key, kind, scope, effect, risk, line: SettingLine::Comment }
}

impl Setting {
    pub(super) const fn line(self, line: SettingLine) -> Self {
        Self { line, ..self }
    }

    /// Returns whether the key is part of the cluster's policy, and so has one value for all nodes.
    pub fn is_replicated(&self) -> bool {
        self.scope == SettingScope::Shared && self.effect == TakesEffect::ReloadOrSet
    }

    /// Returns the key without its tables.
    pub fn name(&self) -> &'static str {
        self.key.rsplit_once('.').map_or(self.key, |(_, name)| name)
    }
}

/// What a value is, or each item of a list. This decides which spellings count, and which files the
/// doctor examines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueKind {
    /// A count, a switch or a text.
    Plain,
    /// One word of a list.
    Choice,
    Seconds,
    Minutes,
    Days,
    Mib,
    MbPerSecond,
    HostAndPort,
    Port,
    Network,
    Origin,
    Pin,
    /// A table whose names the operator chooses. It has no variable.
    Options,
    Directory,
    DirectoryOrUrl,
    /// A file that every user may read.
    PublicFile,
    /// A file that only the node may read.
    SecretFile,
}

impl ValueKind {
    /// Returns whether the value `text` is a path.
    pub(crate) fn is_path(self, text: &str) -> bool {
        matches!(self, Self::Directory | Self::PublicFile | Self::SecretFile)
            || (self == Self::DirectoryOrUrl && !text.contains("://"))
    }
}

/// How the value of one node relates to those of the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingScope {
    /// Each node has its own value, which `join` chooses.
    Assigned,
    /// Each node has its own value, which the operator chooses. `join` says that it is not copied.
    Local,
    /// `join` copies the value, and the nodes may differ later.
    Copied,
    /// The effect must not depend on the node that a client reaches, or that leads. A key that the
    /// admin interface can set is [replicated](Setting::is_replicated). `join` copies the others,
    /// and the nodes warn if they differ.
    Shared,
    /// `join` and backups carry the file under this name. Backups store the name: never change it.
    Packed(&'static str),
    /// A file of the cluster's authority. `join` gets it apart from the settings.
    Authority,
}

/// When a new value takes effect. `Reloader::apply` must apply those that need no restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TakesEffect {
    Restart,
    Reload,
    /// The admin interface can also set the key. It must not name a file or an address.
    ReloadOrSet,
}

/// The change from a written value to the default that opens the server or deletes data. A node
/// refuses that change if the file has only lost the line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OmissionRisk {
    /// The key is required, or its default is closed or a matter of speed. The `keep_…` keys of
    /// `[backup]` are harmless too, because the backups remember them.
    Harmless,
    /// The default is the most open value, or leads elsewhere.
    Change,
    Rise,
    Fall,
    /// The key is a list of ports, in which 0 means all.
    NewPort,
}

/// How a new configuration file shows a key that has its default value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SettingLine {
    /// No file has the key.
    Hidden,
    /// `init` writes a comment, so that a later release can improve the default.
    Comment,
    /// `init` writes a comment. `join` and `restore` write the key.
    Carried,
    /// Like `Carried`, but the comment shows this value.
    Example(&'static str),
    /// Every file has the key.
    Always,
}

/// Settings that one text describes.
#[derive(Debug)]
pub(crate) struct SettingTopic {
    /// `init` keeps the line breaks, and drops the indentation.
    pub(crate) help: &'static str,
    pub(crate) settings: &'static [Setting],
}

pub(super) const fn topic(help: &'static str, settings: &'static [Setting]) -> SettingTopic {
    assert!(!help.is_empty(), "every setting needs help");
    SettingTopic { help, settings }
}

/// One table of the configuration, without the tables in it.
#[derive(Debug)]
pub struct SettingTable {
    /// Empty for the keys before the first table.
    pub name: &'static str,
    /// The introduction in the reference, in Markdown.
    pub purpose: &'static str,
    pub init: InitTable,
    /// Whether the nodes warn if only some of them have the table.
    pub(crate) is_presence_shared: bool,
    pub(crate) topics: &'static [SettingTopic],
}

impl SettingTable {
    pub fn settings(&self) -> impl Iterator<Item = &'static Setting> {
        self.topics.iter().flat_map(|topic| topic.settings)
    }

    /// Returns whether the table switches a feature on. The others always count.
    pub(crate) fn is_optional(&self) -> bool {
        !matches!(self.init, InitTable::Keys(_))
    }
}

/// How `init` shows a table.
#[derive(Debug, Clone, Copy)]
pub enum InitTable {
    /// This introduction, and then each key with its help and its default.
    Keys(&'static str),
    /// This example of an optional table. `{key}` stands for the default of a key.
    Example(&'static str),
    /// An optional table without an example of its own.
    Absent,
}
