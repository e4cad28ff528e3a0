//! `rove-server admin import`: reads an export, finds or creates the accounts ([`people`]), and
//! sends each conversation to the node in parts ([`planner`], [`send`]), with its [`files`].

mod files;
mod people;
mod planner;
mod send;

use std::fmt;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use http::Method;
use jiff::tz::TimeZone;
use rove_core::command::import::Import;
use rove_import::model::{Collector, Counts};
use rove_import::{DateOrder, ReadError, Skipped, irc, mattermost, slack, telegram, whatsapp};
use rove_protocol::ids::{ConversationId, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::Role;
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::files::Files;
use self::planner::Planner;
use self::send::Sender;
use super::ConfigArgs;
use super::admin::{AdminCliError, json};
use crate::admin::client::{AdminError, ask};
use crate::admin::import::{Account, Added, HISTORY, SHARED_HISTORY, WANTED, Wanted};
use crate::output::{Progress, print, say};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin import slack export.zip --source acme --dry-run --config rove.toml
  rove-server admin import mattermost export.zip --source acme --same alice --config rove.toml
  rove-server admin import irc '#rove' logs/*.log --source libera --owner alice --config rove.toml
  rove-server admin import telegram ChatExport/ --source telegram --config rove.toml
  rove-server admin import whatsapp chat.zip --source alice --time-zone Asia/Tokyo --config rove.toml

An import cannot be undone. It can be repeated, and adds nothing twice.
See docs/operating/import.md.")]
pub(super) enum ImportCommand {
    /// Import the logs of one IRC channel
    Irc {
        /// The name of the channel
        channel: String,
        /// Logs of any common client or bouncer: files, .gz files, folders or ZIPs
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// The time zone of the logs, such as Europe/Berlin [default: UTC]
        #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
        time_zone: Option<TimeZone>,
        /// The encoding of lines that are not UTF-8, such as koi8-r [default: guessed]
        #[arg(long, value_name = "NAME", value_parser = irc::encoding)]
        encoding: Option<&'static irc::Encoding>,
        /// The order in dates such as 01/02/24: dmy, mdy or ymd [default: found from the log]
        #[arg(long, value_name = "ORDER")]
        date_order: Option<DateOrder>,
        #[command(flatten)]
        options: Options,
    },
    /// Import a bulk export of Mattermost
    Mattermost {
        /// The ZIP of the export, its folder, or its .jsonl file
        file: PathBuf,
        #[command(flatten)]
        options: Options,
    },
    /// Import an export of Slack
    Slack {
        /// The ZIP of the export, or its folder
        folder: PathBuf,
        #[command(flatten)]
        options: Options,
    },
    /// Import an export of Telegram Desktop in JSON, of one chat or of an account
    Telegram {
        /// The folder of the export, its result.json, or a ZIP
        export: PathBuf,
        /// The time zone of an export from before 2022, such as Europe/Berlin [default: UTC]
        #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
        time_zone: Option<TimeZone>,
        #[command(flatten)]
        options: Options,
    },
    /// Import a chat that WhatsApp has exported
    Whatsapp {
        /// The ZIP of the export, its folder, or its .txt file
        export: PathBuf,
        /// The time zone of the phone, such as Europe/Berlin [default: UTC]
        #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
        time_zone: Option<TimeZone>,
        /// The order in dates such as 01/02/24: dmy, mdy or ymd [default: found from the chat]
        #[arg(long, value_name = "ORDER")]
        date_order: Option<DateOrder>,
        /// The name of the chat, by which a later import recognises it [default: from the export]
        #[arg(long)]
        title: Option<String>,
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Your name for the workspace, server or network. Use the same name for all its exports, and
    /// for no other system
    #[arg(long, value_name = "NAME")]
    source: String,
    /// This user of the export owns the existing account, which gets the user's private history
    #[arg(long, value_name = "USER[=HANDLE]", value_delimiter = ',')]
    same: Vec<String>,
    /// Give users whose handles are taken new accounts, such as alice-2
    #[arg(long)]
    rename_taken: bool,
    /// Make an existing account an owner of all public channels, or of the only chat of an export
    #[arg(long, value_name = "HANDLE", value_delimiter = ',')]
    owner: Vec<String>,
    /// Make an existing account a member of all public channels, or of the only chat of an export
    #[arg(long, value_name = "HANDLE", value_delimiter = ',')]
    member: Vec<String>,
    /// What later members see of new public channels, or of the only chat of an export
    #[arg(long, value_name = "RULE", default_value = "joined")]
    history: NewMembersSee,
    /// Append messages that are older than the last event of their conversation, with its time
    #[arg(long)]
    append_late: bool,
    /// Read the export and check the handles, but change nothing
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON, with the handle of each user
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum NewMembersSee {
    /// Also the imported messages
    All,
    /// The messages from their join on
    Joined,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ImportError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(
        "nothing was imported, because other accounts have these handles or similar ones: {}\n\
         Name each user who owns such an account with --same USER or --same USER=HANDLE; the \
         account gets the user's private history.\n\
         Add --rename-taken to give all others new accounts.",
        .0.join(",")
    )]
    Taken(Vec<String>),
    #[error("--same: {count} users of the export are called {user}; give the name or id of one")]
    NotOneUser { user: String, count: usize },
    #[error("--same: an earlier import has given the account {handle} to {user}; this cannot be changed")]
    Linked { user: String, handle: String },
    #[error("{0} was taken during the import")]
    Overtaken(String),
    #[error("{0}\nThe import is incomplete. Run the same command again to continue it.")]
    Interrupted(Box<Self>),
}

/// Sends requests to the admin socket.
struct Admin {
    data_dir: PathBuf,
    runtime: tokio::runtime::Runtime,
}

impl Admin {
    fn ask<T: DeserializeOwned>(&self, method: Method, path: &str, body: &impl Serialize) -> Result<T, AdminError> {
        self.runtime.block_on(ask(&self.data_dir, method, path, Some(body)))
    }

    fn account(&self, handle: &str) -> Result<Account, AdminError> {
        let path = format!("/v1/accounts/{}", super::account::escaped(handle));
        self.runtime.block_on(ask(&self.data_dir, Method::GET, &path, None::<&()>))
    }

    /// Returns `None` if the conversation exists, and this import has not created it.
    fn import(&self, part: &Import, history: NewMembersSee) -> Result<Option<Added>, AdminError> {
        self.ask(Method::POST, if history == NewMembersSee::All { SHARED_HISTORY } else { HISTORY }, part)
    }

    /// Returns `false` if a message is imported already, or would be skipped as too late.
    fn is_wanted(
        &self,
        conversation: ConversationId,
        writer: WriterId,
        time_ms: u64,
        append_late: bool,
    ) -> Result<bool, AdminError> {
        self.ask(Method::GET, WANTED, &Wanted { conversation, writer, time_ms: (!append_late).then_some(time_ms) })
    }
}

#[derive(Default, Serialize)]
struct Summary {
    dry_run: bool,
    /// What the export contains.
    found: Counts,
    people: Vec<people::Planned>,
    conversations: u64,
    /// Direct conversations that became groups.
    separate: u64,
    messages: u64,
    reactions: u64,
    files: u64,
    repeated: u64,
    skipped: Skipped,
    /// What the reader has guessed.
    notes: Vec<String>,
}

impl Summary {
    fn add(&mut self, Added { posts: imported, files }: Added, title: &str) {
        self.files += files;
        self.messages += u64::from(imported.messages);
        self.reactions += u64::from(imported.reactions);
        self.repeated += u64::from(imported.repeated);
        for (count, what) in [
            (imported.late, "messages older than the last event of their conversation; see --append-late"),
            (imported.future, "messages with a time in the future"),
            (imported.expired, "messages older than keep_days"),
            (imported.orphaned, "reactions to skipped or invisible messages"),
            (imported.refused, "posts of accounts that are suspended or may not post in the conversation"),
        ] {
            self.skipped.add(what, count.into(), title);
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for person in self.people.iter().filter(|person| person.handle != person.user.to_lowercase()) {
            writeln!(f, "{:?} has the handle {}", person.user, person.handle)?;
        }
        for note in &self.notes {
            writeln!(f, "{}", note.replace(char::is_control, " "))?;
        }
        let new = self.people.iter().filter(|person| person.is_new).count();
        writeln!(f, "{:>9}  accounts, {new} of them new", self.people.len())?;
        if self.dry_run {
            let Counts { messages, reactions, files } = self.found;
            writeln!(f, "{messages:>9}  messages\n{reactions:>9}  reactions\n{files:>9}  attached files")?;
            return write!(f, "{}\nThis was a dry run: nothing was changed.", self.skipped);
        }
        writeln!(f, "{:>9}  conversations", self.conversations)?;
        if self.separate > 0 {
            writeln!(f, "{:>9}  of them are groups of two, because the direct conversation existed", self.separate)?;
        }
        writeln!(f, "{:>9}  messages added\n{:>9}  reactions added", self.messages, self.reactions)?;
        if self.found.files > 0 {
            writeln!(f, "{:>9}  files added", self.files)?;
        }
        write!(f, "{:>9}  messages and reactions were imported before\n{}", self.repeated, self.skipped)?;
        if new > 0 {
            write!(f, "\nHand over each new account with `rove-server admin account reset-password HANDLE`.")?;
        }
        Ok(())
    }
}

impl ImportCommand {
    fn options(&self) -> &Options {
        match self {
            Self::Irc { options, .. }
            | Self::Mattermost { options, .. }
            | Self::Slack { options, .. }
            | Self::Telegram { options, .. }
            | Self::Whatsapp { options, .. } => options,
        }
    }

    /// Reads the export, and returns the name of its format. Accounts are recognised by this name.
    fn read(&self, into: &mut Collector) -> Result<&'static str, ReadError> {
        let or_utc = |zone: &Option<TimeZone>| zone.clone().unwrap_or(TimeZone::UTC);
        match self {
            Self::Irc { channel, files, time_zone, encoding, date_order, .. } => {
                let options = irc::Options { zone: or_utc(time_zone), encoding: *encoding, date_order: *date_order };
                irc::read(channel, files, &options, into).map(|()| "irc")
            }
            Self::Mattermost { file, .. } => mattermost::read(file, into).map(|()| "mattermost"),
            Self::Slack { folder, .. } => slack::read(folder, into).map(|()| "slack"),
            Self::Telegram { export, time_zone, .. } => {
                telegram::read(export, time_zone.as_ref(), into).map(|()| "telegram")
            }
            Self::Whatsapp { export, time_zone, date_order, title, .. } => {
                let (zone, title) = (or_utc(time_zone), title.clone());
                let options = whatsapp::Options { zone, date_order: *date_order, title };
                whatsapp::read(export, &options, into).map(|()| "whatsapp")
            }
        }
    }
}

pub(super) fn run(command: &ImportCommand) -> Result<(), AdminCliError> {
    let options = command.options();
    let admin = Admin { data_dir: options.config.data_dir()?, runtime: super::admin::runtime()? };
    let summary = import(&admin, command, options)?;
    print(&if options.json { json(&summary) } else { summary.to_string() });
    Ok(())
}

fn import(admin: &Admin, command: &ImportCommand, options: &Options) -> Result<Summary, ImportError> {
    let mut reading = Progress::new();
    let mut collector = Collector::new(move |messages| reading.show(format_args!("reading: {messages} messages")));
    // A nick on IRC proves nothing about the user with the same name in another system.
    let source = format!("{} {}", command.read(&mut collector)?, options.source);
    let mut archive = collector.finish()?;
    let (mut skipped, notes) = (std::mem::take(&mut archive.skipped), std::mem::take(&mut archive.notes));
    let (found, people, channels) = (archive.counts, archive.people.len(), archive.channels.len());
    say(&format!("read {} messages of {people} people in {channels} conversations", found.messages));
    let mut added = Vec::new();
    for (handles, role) in [(&options.member, Role::Member), (&options.owner, Role::Owner)] {
        for handle in handles {
            added.push((admin.account(handle)?.account, role));
        }
    }
    let files = archive.export.as_ref().filter(|_| found.files > 0).map(|export| Files::new(admin, export));
    let (files, mut progress) = (files.transpose()?, Progress::new());
    let inherited = people::inherited(admin, &source, &archive)?;
    let people = people::plan(admin, &source, (&archive, &inherited), options, &mut skipped, &mut progress)?;
    let mut summary = Summary { dry_run: options.dry_run, found, people, skipped, notes, ..Summary::default() };
    if options.dry_run {
        if let Some(files) = &files {
            for (number, channel) in &archive.channels {
                for message in archive.messages(*number) {
                    files.remove_oversized(&mut message?, &channel.title, &mut summary.skipped);
                }
            }
        }
        return Ok(summary);
    }
    let interrupted = |error| ImportError::Interrupted(Box::new(error));
    let mut accounts = people::create(admin, &summary.people, &mut progress).map_err(interrupted)?;
    accounts.extend(inherited.finished);
    let end_ms = archive.end_ms.unwrap_or(u64::MAX);
    let planner =
        Planner { source, accounts, added, end_ms, append_late: options.append_late, history: options.history };
    let mut sender = Sender { admin, archive: &archive, planner, files, summary: &mut summary, progress, done: 0 };
    for (number, channel) in &archive.channels {
        sender.send(*number, channel).map_err(interrupted)?;
    }
    Ok(summary)
}

/// Returns a valid title or display name.
fn title_of(text: &str) -> String {
    rove_text::cut(&rove_text::nfc(text), limits::TITLE).replace(char::is_control, " ")
}
