//! `rove-server admin`: manages accounts, reports, invitations and settings, and shows counters.

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::Settings;
use rove_server_api::admin::accounts::{Codes, Invite};
use rove_server_api::admin::client::{AdminError, ask, ask_for_bytes};
use rove_server_api::admin::push::{PushStatus, PushTested, TestPush};
use rove_server_services::config::ConfigError;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::ConfigArgs;
use super::account::{self, AccountCommand};
use super::admin_key::{self, AdminKeyCommand};
use super::audit::{self, AuditArgs};
use super::bot::{self, BotCommand};
use super::group::{self, GroupCommand};
use super::hold::{self, HoldCommand};
use super::import::{self, ImportCommand, ImportError};
use super::insight;
use super::purge::{self, PurgeArgs, PurgeError};
use super::report::{self, ReportCommand};
use super::set::{self, SetArgs};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin invite 5 --config rove.toml        five invitations, for sign_up = \"invitation\"
  rove-server admin account list --config rove.toml    all accounts
  rove-server admin account show alice --config rove.toml
  rove-server admin account reset-password alice --config rove.toml
  rove-server admin bot create ci --config rove.toml   an account for a program
  rove-server admin group list --config rove.toml      all groups
  rove-server admin audit --config rove.toml           what operators and keys did
  rove-server admin report list --config rove.toml     what users report about others
  rove-server admin set accounts.sign_up closed --config rove.toml
  rove-server admin purge --before 2025-01-01 --config rove.toml
  rove-server admin top --config rove.toml             who causes the load
  rove-server admin push --config rove.toml            what was sent, and what arrived
  rove-server admin push test 42 --config rove.toml    send a test notification to device 42

The node must run on this machine, as this user: the command connects to admin.sock in the
data directory that the configuration names.")]
pub(super) struct AdminArgs {
    #[command(subcommand)]
    command: AdminCommand,
}

#[derive(Debug, Subcommand)]
enum AdminCommand {
    /// List accounts, show or change one, or let its owner set a new password
    #[command(subcommand)]
    Account(AccountCommand),
    /// Create and manage accounts for programs
    #[command(subcommand)]
    Bot(BotCommand),
    /// List groups, show one, give it a new owner, or delete it
    #[command(subcommand)]
    Group(GroupCommand),
    /// Create, list and revoke the keys of the admin API
    #[command(subcommand)]
    Key(AdminKeyCommand),
    /// Print what operators and API keys did, and failed logins
    Audit(AuditArgs),
    /// List reports that users have made about others, and close them
    #[command(subcommand)]
    Report(ReportCommand),
    /// Place a legal hold on an account or a conversation
    #[command(subcommand)]
    Hold(HoldCommand),
    /// Name the stage in which a message was late, on any node
    Explain(insight::ExplainArgs),
    /// Name the accounts, conversations, API keys and networks that cause the load
    Top(insight::TopArgs),
    /// Create invitations. Each is a code with which one person can sign up
    Invite(InviteArgs),
    /// Import history from Slack, Mattermost, IRC, Telegram or WhatsApp
    #[command(subcommand)]
    Import(ImportCommand),
    /// Erase all messages from before a date, with their files, on all nodes, after a day
    Purge(PurgeArgs),
    /// Show counters of push notifications, or send a test notification
    Push(PushArgs),
    /// Print the settings that are in force on this node
    Settings {
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Change a setting at once: a policy for the whole cluster, others for this node
    Set(SetArgs),
    /// Print the metrics of this node
    Metrics(ConfigArgs),
}

#[derive(Debug, Args)]
struct InviteArgs {
    /// The number of invitations
    #[arg(default_value_t = 1)]
    count: u32,
    /// How long they are valid
    #[arg(long, default_value_t = 14)]
    days: u32,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin push --config rove.toml
  rove-server admin push --json --config rove.toml | jq '.services[].failed'
  rove-server admin push test 42 --config rove.toml

Each node counts the notifications that it has sent since its start. Only the leader of a
partition sends them. `arrived` counts notifications whose arrival the app has reported, and
`after` is their average time.")]
struct PushArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(subcommand)]
    command: Option<PushCommand>,
}

#[derive(Debug, Subcommand)]
enum PushCommand {
    /// Send a test notification to a device and print the answer of its push service. The exit code
    /// is 1 if the service did not accept it
    Test {
        /// The id of the device, as shown by `GET /v1/devices` and the apps
        device: u64,
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, thiserror::Error)]
pub(super) enum AdminCliError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Import(#[from] ImportError),
    #[error(transparent)]
    Purge(#[from] PurgeError),
    #[error("the group was not deleted; add --yes to delete it without a question")]
    GroupNotDeleted,
    #[error("the hold stays; add --yes to release it without a question")]
    HoldNotReleased,
    #[error(transparent)]
    Backup(#[from] super::backup::BackupCliError),
    #[error(transparent)]
    Recovery(#[from] rove_core::conversation::recovery::RecoveryError),
    #[error("--since {0}: {1}")]
    Since(String, rove_input::DateError),
    #[error("the runtime cannot start: {0}")]
    Runtime(std::io::Error),
    #[error(transparent)]
    Save(#[from] report::SaveError),
    #[error("{service} did not accept the notification: {answer}")]
    NotDelivered { service: String, answer: String },
}

pub(super) fn command(args: &AdminArgs) -> Result<(), AdminCliError> {
    match &args.command {
        AdminCommand::Account(command) => account::manage(command),
        AdminCommand::Bot(command) => bot::manage(command),
        AdminCommand::Group(command) => group::manage(command),
        AdminCommand::Key(command) => admin_key::manage(command),
        AdminCommand::Audit(args) => audit::run(args),
        AdminCommand::Report(command) => report::manage(command),
        AdminCommand::Invite(InviteArgs { count, days, config, json: as_json }) => {
            let invite = Invite { count: *count, days: *days };
            let codes: Codes = asked(config, Method::POST, "/v1/invitations", Some(&invite))?;
            super::print(&if *as_json { json(&codes) } else { codes.codes.join("\n") });
            Ok(())
        }
        AdminCommand::Hold(command) => hold::manage(command),
        AdminCommand::Explain(args) => insight::explain(args),
        AdminCommand::Top(args) => insight::top(args),
        AdminCommand::Import(command) => import::run(command),
        AdminCommand::Purge(args) => purge::run(args),
        AdminCommand::Push(push) => show_push(push),
        AdminCommand::Settings { config, json: as_json } => {
            let settings: Settings = asked(config, Method::GET, "/v1/settings", None::<&()>)?;
            let lines: Vec<_> = settings.iter().map(|(key, value)| format!("{key} = {value}")).collect();
            super::print(&if *as_json { json(&settings) } else { lines.join("\n") });
            Ok(())
        }
        AdminCommand::Set(args) => set::run(args),
        AdminCommand::Metrics(config) => {
            let data_dir = config.data_dir()?;
            let metrics = wait_for(ask_for_bytes(&data_dir, Method::GET, "/metrics", None::<&()>))?;
            super::print(String::from_utf8_lossy(&metrics).trim_end());
            Ok(())
        }
    }
}

fn show_push(push: &PushArgs) -> Result<(), AdminCliError> {
    match &push.command {
        None => {
            let status: PushStatus = asked(&push.config, Method::GET, "/v1/push", None::<&()>)?;
            super::print(&if push.json { json(&status) } else { status.to_string() });
            Ok(())
        }
        Some(PushCommand::Test { device, config, json: as_json }) => {
            // `--config` may stand before or after `test`.
            let config = if config.config.is_some() { config } else { &push.config };
            let tested: PushTested = asked(config, Method::POST, "/v1/push/test", Some(&TestPush { device: *device }))?;
            if *as_json || push.json {
                super::print(&json(&tested));
            }
            let PushTested { service, delivered, answer } = tested;
            if !delivered {
                return Err(AdminCliError::NotDelivered { service, answer });
            }
            if !*as_json && !push.json {
                super::print(&format!("{service} accepted the notification"));
            }
            Ok(())
        }
    }
}

pub(super) fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}

pub(super) fn asked<T: DeserializeOwned>(
    config: &ConfigArgs,
    method: Method,
    path: &str,
    body: Option<&impl Serialize>,
) -> Result<T, AdminCliError> {
    wait_for(ask(&config.data_dir()?, method, path, body))
}

fn wait_for<T>(answer: impl Future<Output = Result<T, AdminError>>) -> Result<T, AdminCliError> {
    Ok(runtime()?.block_on(answer)?)
}

pub(super) fn runtime() -> Result<tokio::runtime::Runtime, AdminCliError> {
    tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(AdminCliError::Runtime)
}
