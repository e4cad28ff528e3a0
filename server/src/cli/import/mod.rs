//! `rove-server admin import`: reads an export, finds the conversations of earlier imports
//! ([`homes`]), finds or creates the accounts ([`people`]), and sends each conversation to the node
//! in parts ([`planner`], [`send`]), with its [`files`].

mod compare;
mod consent;
mod earlier;
mod files;
mod handles;
mod homes;
mod people;
mod planner;
mod privacy;
mod send;
mod summary;
mod titles;

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, Subcommand};
use http::Method;
use jiff::tz::TimeZone;
use rove_core::command::import::Import;
use rove_import::model::{Archive, Collector};
use rove_import::private::masked_title;
use rove_import::{ChannelKind, DateOrder, Doubts, ReadError, irc, mattermost, slack, telegram, whatsapp};
use rove_protocol::ids::{ConversationId, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::Role;
use rove_server_api::admin::accounts::AccountDetails;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_api::admin::import::{Account, Added, HISTORY, SHARED_HISTORY, WANTED, Wanted};
use rove_server_node::output::{Progress, print, say};
use serde::Serialize;
use serde::de::DeserializeOwned;

use self::earlier::Earlier;
use self::files::Files;
use self::homes::Finder;
use self::planner::Planner;
use self::send::Sender;
use self::summary::Summary;
use super::ConfigArgs;
use super::admin::{AdminCliError, json};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin import slack export.zip --source acme --dry-run --config rove.toml
  rove-server admin import mattermost export.zip --source acme --same alice --config rove.toml
  rove-server admin import irc '#rove' logs/*.log --source libera --time-zone UTC --config rove.toml
  rove-server admin import telegram ChatExport/ --source telegram --config rove.toml
  rove-server admin import whatsapp chat.zip --source alice --time-zone Asia/Tokyo --config rove.toml

An import cannot be undone. It is safe to retry, and adds nothing twice.
See docs/operating/import.md.")]
pub(super) enum ImportCommand {
    /// Import the logs of one IRC channel
    Irc {
        /// The name of the channel
        #[arg(value_parser = rove_input::trimmed)]
        channel: String,
        /// Logs of any common client or bouncer: files, .gz files, folders or ZIPs
        #[arg(required = true, value_parser = rove_input::path_parser())]
        files: Vec<PathBuf>,
        /// The time zone of the logs, such as Europe/Berlin. Required for times without an offset
        #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
        time_zone: Option<TimeZone>,
        /// The encoding of lines that are not UTF-8, such as windows-1252 or koi8-r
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
        /// The ZIP of the export, its folder, or a .jsonl file without attachments
        #[arg(value_parser = rove_input::path_parser())]
        file: PathBuf,
        #[command(flatten)]
        options: Options,
    },
    /// Import an export of Slack
    Slack {
        /// The ZIP of the export, or its folder
        #[arg(value_parser = rove_input::path_parser())]
        folder: PathBuf,
        #[command(flatten)]
        options: Options,
    },
    /// Import an export of Telegram Desktop in JSON, of one chat or of an account
    Telegram {
        /// The folder of the export, a ZIP, or a result.json without attachments
        #[arg(value_parser = rove_input::path_parser())]
        export: PathBuf,
        /// The time zone of an export from before 2022, such as Europe/Berlin. Required for it
        #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
        time_zone: Option<TimeZone>,
        #[command(flatten)]
        options: Options,
    },
    /// Import a chat that WhatsApp has exported
    Whatsapp {
        /// The ZIP of the export, its folder, or a .txt file without attachments
        #[arg(value_parser = rove_input::path_parser())]
        export: PathBuf,
        /// The time zone of the phone, such as Europe/Berlin
        #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
        time_zone: TimeZone,
        /// The order in dates such as 01/02/24: dmy, mdy or ymd [default: found from the chat]
        #[arg(long, value_name = "ORDER")]
        date_order: Option<DateOrder>,
        /// The name of the chat, by which a later import recognises it [default: from the export]
        #[arg(long, value_parser = rove_input::trimmed)]
        title: Option<String>,
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, Args)]
pub(super) struct Options {
    /// Your name for the workspace, server or network. Use the same name for all its exports, and
    /// for no other system
    #[arg(long, value_name = "NAME", value_parser = rove_input::trimmed)]
    source: String,
    /// This user of the export owns the existing account, which gets the user's private history
    #[arg(long, value_name = "USER[=HANDLE]", value_delimiter = ',')]
    same: Vec<String>,
    /// This user is still a member, although the summary says that the user may have left
    #[arg(long, value_name = "USER")]
    keep: Vec<String>,
    /// This user has left all private groups of the export, although no known notice says so
    #[arg(long, value_name = "USER")]
    left: Vec<String>,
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
    /// Also import pictures and videos whose location cannot be removed for sure
    #[arg(long)]
    accept_locations: bool,
    /// Do not ask before files or doubtful members are left out for good, or non-members get
    /// private messages
    #[arg(long)]
    yes: bool,
    /// List the accounts, the members and all guesses, but change nothing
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
    #[error("{flag}: {count} users of the export are called {user}; give the name or id of one")]
    NotOneUser { flag: &'static str, user: String, count: usize },
    #[error("--same: an earlier import has given the account {handle} to {user}; this cannot be changed")]
    Linked { user: String, handle: String },
    #[error(
        "nothing was imported, because an earlier import has the messages of {title:?} with times that differ by \
         {minutes} minutes. Give the --time-zone that makes them equal, or a new --title for another chat"
    )]
    OtherZone { title: String, minutes: u64 },
    #[error(
        "nothing was imported, because an earlier import has other messages with a contact of the name in {0:?}. \
         Two contacts may have this name; import this chat with another --source"
    )]
    OtherContact(String),
    #[error(
        "nothing was imported, because the export has times without a zone, which cannot be corrected later. Give \
         the zone in which it was written, such as --time-zone Europe/Berlin or --time-zone UTC"
    )]
    NoZone,
    #[error("nothing was imported, because no later import could undo the above. Correct it, or accept it with --yes")]
    Unconfirmed,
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
        self.show(handle)
    }

    fn display_name(&self, handle: &str) -> Result<String, AdminError> {
        self.show(handle).map(|details: AccountDetails| details.account.name)
    }

    fn show<T: DeserializeOwned>(&self, handle: &str) -> Result<T, AdminError> {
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
        match self {
            Self::Irc { channel, files, time_zone, encoding, date_order, .. } => {
                let zone = time_zone.clone().unwrap_or(TimeZone::UTC);
                let options = irc::Options { zone, encoding: *encoding, date_order: *date_order };
                irc::read(channel, files, &options, into).map(|()| "irc")
            }
            Self::Mattermost { file, .. } => mattermost::read(file, into).map(|()| "mattermost"),
            Self::Slack { folder, .. } => slack::read(folder, into).map(|()| "slack"),
            Self::Telegram { export, time_zone, .. } => {
                telegram::read(export, time_zone.as_ref(), into).map(|()| "telegram")
            }
            Self::Whatsapp { export, time_zone, date_order, title, .. } => {
                let options =
                    whatsapp::Options { zone: time_zone.clone(), date_order: *date_order, title: title.clone() };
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
    let mut reading = Progress::default();
    let mut collector = Collector::new(move |messages| reading.show(format_args!("reading: {messages} messages")));
    // A nick on IRC proves nothing about the user with the same name in another system.
    let source = format!("{} {}", command.read(&mut collector)?, options.source);
    let lacks_zone =
        matches!(command, ImportCommand::Irc { time_zone: None, .. } | ImportCommand::Telegram { time_zone: None, .. });
    if lacks_zone && collector.has_local_times {
        return Err(ImportError::NoZone);
    }
    let mut archive = collector.finish()?;
    let mut skipped = std::mem::take(&mut archive.skipped);
    let notes = std::mem::take(&mut archive.notes);
    let found = archive.counts;
    let people = archive.people.len();
    let channels = archive.channels.len();
    say(&format!("read {} messages of {people} people in {channels} conversations", found.messages));
    let mut added = Vec::new();
    let mut known = BTreeMap::new();
    for (handles, role) in [(&options.member, Role::Member), (&options.owner, Role::Owner)] {
        for handle in handles {
            let Account { account, handle } = admin.account(handle)?;
            added.push((account, role));
            known.insert(account, handle);
        }
    }
    keep(&mut archive, &options.keep)?;
    remove(&mut archive, &options.left)?;
    let earlier = Earlier { admin, source: &source };
    let mut doubts = Doubts::default();
    let same = people::identified(admin, &archive, &options.same)?;
    let (homes, namesakes) = Default::default();
    let mut finder =
        Finder { earlier, same: &same, added: known.keys().copied().collect(), doubts: &mut doubts, homes, namesakes };
    finder.find(&mut archive)?;
    let Finder { homes, namesakes, .. } = finder;
    consent::name_doubted(&archive, |_| true, &mut doubts);
    let files = if found.files > 0 {
        archive.export.as_ref().map(|export| Files::new(admin, export, options.accept_locations))
    } else {
        None
    };
    let files = files.transpose()?;
    let mut progress = Progress::default();
    let mut inherited = people::inherited(earlier, &archive)?;
    inherited.add(earlier, &archive, namesakes, &mut doubts)?;
    let people =
        people::plan(earlier, &same, (&archive, &inherited), options, (&mut skipped, &mut doubts), &mut progress)?;
    people::name_namesakes(earlier, &archive, &people, &same, &mut doubts)?;
    privacy::name_people(admin, &archive, &people, &mut doubts)?;
    for (number, channel) in &archive.channels {
        privacy::name_title(channel.kind, &channel.title, &homes[number], &mut doubts);
    }
    if !options.dry_run {
        let mut harms = Doubts::default();
        let changes_members = |number| homes[&number].existing.is_none() || !homes[&number].leaving.is_empty();
        consent::name_doubted(&archive, changes_members, &mut harms);
        consent::name_outsiders(&archive, &homes, &mut harms);
        if let Some(files) = &files {
            consent::name_lost_files(earlier, &archive, &homes, files, &mut harms)?;
        }
        consent::ask(&harms, options.yes)?;
    }
    let mut summary = Summary {
        dry_run: options.dry_run,
        found,
        people,
        skipped,
        notes,
        unknown_notices: archive.unknown_notices.listed(),
        unlisted_notices: archive.unknown_notices.unlisted(),
        ..Summary::default()
    };
    summary.notes.extend(doubts.notes());
    let interrupted = |error| ImportError::Interrupted(Box::new(error));
    let mut accounts = if options.dry_run {
        people::imagine(&summary.people)
    } else {
        people::create(earlier, &summary.people, &mut progress).map_err(interrupted)?
    };
    accounts.extend(inherited.finished);
    let handles = accounts.values().map(|one| (one.account, one.handle.clone())).chain(known).collect();
    let end_ms = archive.end_ms.unwrap_or(u64::MAX);
    let planner = Planner { accounts, added, end_ms, append_late: options.append_late, history: options.history };
    let mut sender =
        Sender { earlier, archive: &archive, planner, handles, files, summary: &mut summary, progress, done: 0 };
    for (number, channel) in &archive.channels {
        if options.dry_run {
            sender.plan(*number, channel, &homes[number])?;
        } else {
            sender.send(*number, channel, &homes[number]).map_err(interrupted)?;
        }
    }
    Ok(summary)
}

/// Makes the users of `--keep` members wherever that is in doubt.
fn keep(archive: &mut Archive, users: &[String]) -> Result<(), ImportError> {
    for user in users {
        let person = people::named(archive, "--keep", user)?;
        for (_, channel) in &mut archive.channels {
            channel.members.extend(channel.doubted.remove_entry(&person).map(|(person, _)| person));
        }
    }
    Ok(())
}

/// Makes the users of `--left` former members.
fn remove(archive: &mut Archive, users: &[String]) -> Result<(), ImportError> {
    for user in users {
        let person = people::named(archive, "--left", user)?;
        for (_, channel) in archive.channels.iter_mut().filter(|(_, channel)| channel.kind == ChannelKind::Private) {
            channel.former.extend(channel.members.take(&person));
            channel.former.extend(channel.doubted.remove_entry(&person).map(|(person, _)| person));
        }
    }
    Ok(())
}

/// Returns a valid title or display name.
fn title_of(text: &str) -> String {
    rove_text::cut(&rove_text::nfc(text), limits::TITLE).replace(char::is_control, " ")
}

/// Returns a valid title without phone numbers and addresses.
fn public_title(title: &str) -> String {
    title_of(masked_title(title).as_deref().unwrap_or(title))
}
