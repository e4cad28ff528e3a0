//! The commands `rove encryption link`, `use-code` and `recovery`.

use std::io::{IsTerminal as _, stdin};

use clap::Subcommand;
use jiff::tz::TimeZone;
use rove_client::{Client, HistorySummary, Risk};
use serde_json::json;

use crate::cli::common::error::Failure;
use crate::cli::common::meter::with_meter;
use crate::cli::common::output::{local, print_json, print_line};
use crate::cli::common::question::confirm;

const REPLACE_WARNING: &str = "Your present history code stops working. The new one opens only the messages that \
    this device has.";
const REMOVE_WARNING: &str = "Without a history code, you lose your encrypted messages if you lose all your devices. \
    Messages that only the code opens are lost at once.";

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Give your keys and encrypted messages to a new device
    #[command(after_help = "Example:
  rove encryption link                   here: shows a code, and waits
  rove encryption use-code               on the new device, after `rove login`: asks for the code

The code works once, within 10 minutes. Disappearing messages are not sent.")]
    Link {
        /// Print JSON: one line with the code, and one when the history is sent
        #[arg(long)]
        json: bool,
    },

    /// Get your keys and encrypted messages, with a link code or your history code
    UseCode {
        /// Better left out, because your shell keeps it: rove then asks, or reads standard input
        code: Vec<String>,

        /// Print JSON
        #[arg(long)]
        json: bool,
    },

    /// Manage your history code, which restores your encrypted messages without another device
    #[command(after_help = "The server keeps an encrypted copy of your messages, which only this code opens.
The chat renews the copy daily, or weekly above 3 MB.
For a forgotten password, see `rove recovery-codes`.")]
    Recovery {
        #[command(subcommand)]
        command: Option<Recovery>,

        /// Print JSON
        #[arg(long, global = true)]
        json: bool,
    },
}

#[derive(Debug, Clone, Copy, Subcommand)]
pub enum Recovery {
    /// Show whether there is a code, and how old its copy is
    Status,
    /// Create a code, in place of the present one
    New {
        /// Do not ask before an existing code is replaced
        #[arg(long)]
        yes: bool,
    },
    /// Add the newest messages to the copy now
    Renew,
    /// Remove the code and the copy
    Remove {
        /// Do not ask for a confirmation
        #[arg(long)]
        yes: bool,
    },
}

pub(super) async fn run(client: &Client, command: Command) -> Result<(), Failure> {
    match command {
        Command::Link { json } => link(client, json).await,
        Command::UseCode { code, json } => {
            let code = if code.is_empty() { read_code()? } else { code.join(" ") };
            if !json {
                note!("getting your keys and messages; for a link code, the other device must keep showing it");
            }
            print_summary("this device has your keys, and", with_meter(client, client.use_code(&code)).await?, json)
        }
        Command::Recovery { command, json } => recovery(client, command.unwrap_or(Recovery::Status), json).await,
    }
}

async fn link(client: &Client, json: bool) -> Result<(), Failure> {
    client.encryption_status().await?.check()?;
    let code = client.create_link_code().await?;
    let lost = |failure: Failure| failure.prefixed("the link code is created, but lost; create another");
    if json {
        print_json(&json!({ "code": code })).map_err(lost)?;
    } else {
        print_line(&code).map_err(lost)?;
        note!("within 10 minutes, log in on the new device, run `rove encryption use-code`, and type this link code");
        note!("waiting for the new device; Ctrl-C cancels the code");
    }
    tokio::select! {
        sent = with_meter(client, client.send_history(&code)) => return print_summary("sent", sent?, json),
        Ok(()) = tokio::signal::ctrl_c() => {}
    }
    client.cancel_link_code(&code).await?;
    Err(Failure::failed("the code was cancelled"))
}

fn read_code() -> Result<String, Failure> {
    let code = if stdin().is_terminal() {
        draw!("Link code or history code: ");
        stdin().lines().next().unwrap_or_else(|| Ok(String::new()))
    } else {
        rove_input::read_line(&mut rove_input::decoder(stdin()))
    };
    code.map_err(|error| Failure::failed(format!("could not read the code from standard input: {error}")))
}

async fn recovery(client: &Client, command: Recovery, json: bool) -> Result<(), Failure> {
    match command {
        Recovery::Status => {}
        Recovery::New { yes } => {
            client.encryption_status().await?.check()?;
            let replaces = client.recovery_status().await?.is_some();
            if replaces {
                confirm(REPLACE_WARNING, "Replace the history code?", yes)?;
            }
            let agreed = client.accepting(replaces.then_some(Risk::HistoryLoss));
            let code = with_meter(client, agreed.create_recovery_code()).await?;
            let lost = |failure: Failure| failure.prefixed("only the new code works, and it is lost; create another");
            if json {
                return print_json(&json!({ "code": code })).map_err(lost);
            }
            print_line(&code).map_err(lost)?;
            note!("this is your history code: write it down, and keep it secret; it is not shown again");
            note!("on a new device, log in and run `rove encryption use-code`");
            note!("rove saves new messages for it daily, while you use it");
            return Ok(());
        }
        Recovery::Renew => return print_summary("saved", with_meter(client, client.renew_recovery()).await?, json),
        Recovery::Remove { yes } => {
            if client.recovery_status().await?.is_some() {
                client.encryption_status().await?.check()?;
                confirm(REMOVE_WARNING, "Remove the history code?", yes)?;
                client.accepting(Risk::HistoryLoss).remove_recovery_code().await?;
                note!("rove: the history code and its copy are removed");
            }
        }
    }
    let status = client.recovery_status().await?;
    if json {
        return print_json(&json!({
            "exists": status.is_some(),
            "renewed_ms": status.map(|status| status.renewed_ms),
            "renewed_here": status.is_some_and(|status| status.is_renewed_here),
            "should_be_replaced": status.is_some_and(|status| status.should_be_replaced),
        }));
    }
    let Some(status) = status else {
        return print_line("there is no history code: `rove encryption recovery new` creates one");
    };
    let time = local(status.renewed_ms, &TimeZone::system());
    let renews = if status.is_renewed_here {
        "this device renews it"
    } else {
        "this device adds new messages only after you give the code to `rove encryption use-code`"
    };
    if status.should_be_replaced {
        note!("rove: this code was made for apps of version 0.1.0; `rove encryption recovery new` makes a safer one");
    }
    print_line(&format!("the history code opens a copy of your messages from {time}; {renews}"))
}

/// Leads to a history code, if the account has none.
pub(super) async fn suggest_code(client: &Client) {
    if matches!(client.recovery_status().await, Ok(None)) {
        note!("next, create your history code: `rove encryption recovery new`");
        note!("without it, you lose your encrypted messages when you log out of your last device, or lose it");
    }
}

fn print_summary(done: &str, summary: HistorySummary, json: bool) -> Result<(), Failure> {
    let HistorySummary { conversations, messages, is_complete, .. } = summary;
    if json {
        return print_json(&json!({ "conversations": conversations, "messages": messages, "complete": is_complete }))
            .map_err(Failure::after_change);
    }
    let count = |number: u64, what: &str| format!("{number} {what}{}", if number == 1 { "" } else { "s" });
    let messages = count(messages, "message");
    let conversations = count(conversations.into(), "encrypted conversation");
    let rest = if is_complete { "" } else { "; the oldest messages did not fit" };
    print_line(&format!("{done} {messages} of {conversations}{rest}")).map_err(Failure::after_change)
}
