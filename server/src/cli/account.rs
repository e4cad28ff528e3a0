//! `rove-server admin account`: lists, shows and changes accounts.

use std::str::FromStr;

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::accounts::{
    AccountDetails, Accounts, Codes, Delete, Deleted, PAGE, SetAdmin, SetQuota, State, time,
};
use rove_server_api::admin::size::Size;

use super::ConfigArgs;
use super::admin::{AdminCliError, asked, json};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin account list --config rove.toml
  rove-server admin account list --search ali --state suspended --config rove.toml
  rove-server admin account show alice --config rove.toml
  rove-server admin account quota alice 10GiB --config rove.toml")]
pub(super) enum AccountCommand {
    /// Print the accounts in the order of their handles
    List(ListArgs),
    /// Print an account with its devices
    Show(AccountArgs),
    /// End all sessions of an account, and refuse new ones until the account is restored
    Suspend(AccountArgs),
    /// End a suspension, or cancel a deletion
    Restore(AccountArgs),
    /// Suspend an account, and erase it with its messages after erase_after_days
    Delete {
        #[command(flatten)]
        account: AccountArgs,
        /// Erase it at once. This cannot be undone
        #[arg(long)]
        now: bool,
    },
    /// Print everything that the server has about an account, as JSON Lines
    Export {
        /// The handle of the account
        handle: String,
        #[command(flatten)]
        export: super::export::ExportArgs,
    },
    /// Print a code with which the owner can set a new password
    ///
    /// The code is valid for a day. Give it to the owner, who runs `rove reset-password`, or enters
    /// it in an app. All devices of the account are logged out then.
    ResetPassword(AccountArgs),
    /// Set how much an account may post in a day. It takes effect within a minute
    Quota(QuotaArgs),
    /// Make an account an admin of the server, who manages signup links and default groups in the
    /// web chat
    MakeAdmin(AccountArgs),
    /// End the rights of an admin of the server, and revoke the admin's signup links
    RemoveAdmin(AccountArgs),
}

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Only accounts with this text in the handle, the name, or the app's id of the user
    #[arg(long, value_name = "TEXT", default_value = "")]
    search: String,
    /// Only accounts in this state
    #[arg(long, value_enum)]
    state: Option<State>,
    /// Only accounts after this one
    #[arg(long, value_name = "HANDLE", default_value = "")]
    after: String,
    /// The number of accounts, at most 1000
    #[arg(long, value_name = "N", default_value_t = PAGE)]
    limit: usize,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct AccountArgs {
    /// The handle of the account
    handle: String,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct QuotaArgs {
    /// The handle of the account
    handle: String,
    /// Such as 10GiB or 500MB; `default` for the quota of all accounts
    quota: Quota,
    #[command(flatten)]
    config: ConfigArgs,
}

/// `None` for the quota of all accounts.
#[derive(Debug, Clone, Copy)]
struct Quota(Option<Size>);

impl FromStr for Quota {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.eq_ignore_ascii_case("default") {
            Ok(Self(None))
        } else {
            Ok(Self(Some(Size(rove_input::size(text)?))))
        }
    }
}

/// Encodes a text for a path or a query. Handles may have letters of any script.
pub(super) fn escaped(text: &str) -> String {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
    text.bytes()
        .map(|byte| if is_plain(byte) { char::from(byte).to_string() } else { format!("%{byte:02X}") })
        .collect()
}

fn path(handle: &str, action: &str) -> String {
    format!("/v1/accounts/{}{action}", escaped(handle))
}

pub(super) fn manage(command: &AccountCommand) -> Result<(), AdminCliError> {
    let change = |args: &AccountArgs, action: &str, done: &str, suspended: bool| {
        let AccountDetails { account: before, .. } =
            asked(&args.config, Method::GET, &path(&args.handle, ""), None::<&()>)?;
        let done = match (before.suspended, suspended) {
            (true, true) => "already suspended",
            (false, false) if before.erase_at_ms.is_none() => "already active",
            _ => done,
        };
        asked::<()>(&args.config, Method::POST, &path(&args.handle, action), None::<&()>)?;
        let result = serde_json::json!({ "handle": args.handle, "suspended": suspended });
        super::print(&if args.json { json(&result) } else { format!("{} is {done}", args.handle) });
        Ok(())
    };
    match command {
        AccountCommand::Export { handle, export } => export.run(&format!("/v1/accounts/{}/export", escaped(handle))),
        AccountCommand::List(args) => list(args),
        AccountCommand::Suspend(args) => change(args, "/suspend", "suspended", true),
        AccountCommand::Restore(args) => change(args, "/restore", "restored", false),
        AccountCommand::Delete { account: args, now } => {
            let deleted: Deleted =
                asked(&args.config, Method::POST, &path(&args.handle, "/delete"), Some(&Delete { now: *now }))?;
            let text = format!("{} is deleted, and is erased at {} UTC", args.handle, time(deleted.erase_at_ms));
            super::print(&if args.json { json(&deleted) } else { text });
            Ok(())
        }
        AccountCommand::Show(args) => {
            let account: AccountDetails = asked(&args.config, Method::GET, &path(&args.handle, ""), None::<&()>)?;
            super::print(&if args.json { json(&account) } else { account.to_string() });
            Ok(())
        }
        AccountCommand::ResetPassword(args) => {
            let path = path(&args.handle, "/reset-password");
            let codes: Codes = asked(&args.config, Method::POST, &path, None::<&()>)?;
            super::print(&if args.json { json(&codes) } else { codes.codes.join("\n") });
            Ok(())
        }
        AccountCommand::MakeAdmin(args) => set_admin(args, true),
        AccountCommand::RemoveAdmin(args) => set_admin(args, false),
        AccountCommand::Quota(QuotaArgs { handle, quota: Quota(quota), config }) => {
            let body = SetQuota { quota: quota.map(|size| size.0) };
            asked::<()>(config, Method::POST, &path(handle, "/quota"), Some(&body))?;
            let quota = quota.map_or_else(|| "the default".to_owned(), |size| size.to_string());
            super::print(&format!("{handle} may post {quota} a day"));
            Ok(())
        }
    }
}

fn set_admin(args: &AccountArgs, admin: bool) -> Result<(), AdminCliError> {
    asked::<()>(&args.config, Method::POST, &path(&args.handle, "/admin"), Some(&SetAdmin { admin }))?;
    let text = format!("{} is {} admin", args.handle, if admin { "an" } else { "no" });
    super::print(&if args.json { json(&serde_json::json!({ "handle": args.handle, "admin": admin })) } else { text });
    Ok(())
}

fn list(ListArgs { search, state, after, limit, config, json: as_json }: &ListArgs) -> Result<(), AdminCliError> {
    let state = state.map_or("", |State::Suspended| "&state=suspended");
    let path = format!("/v1/accounts?search={}&after={}&limit={limit}{state}", escaped(search), escaped(after));
    let accounts: Accounts = asked(config, Method::GET, &path, None::<&()>)?;
    super::print(&if *as_json { json(&accounts) } else { accounts.to_string() });
    Ok(())
}
