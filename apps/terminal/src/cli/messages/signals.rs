//! The commands `rove signal` and `rove signals`. The doc comments of the arguments are the texts
//! of `--help`.

use std::path::Path;

use clap::Subcommand;
use rove_client::ids::AccountId;
use rove_client::{Client, Conversation, Signal};
use serde_json::json;

use crate::cli::common::error::Failure;
use crate::cli::common::output::{author, handle_of, print_json, print_line};
use crate::cli::common::{data, profile, target};
use crate::wrap::clean_line;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Send data to the members who are online; it is not stored, and may be lost
    #[command(after_help = "Example:
  rove signal '#Ride 81' position '{\"lat\": 52.52, \"lon\": 13.40}'

The server needs the setting policy.signals. Signals are never encrypted end to end.")]
    Signal {
        /// A handle, #TITLE for a group, or the id of a conversation
        target: String,
        /// The app's name for this sort of signal
        #[arg(value_name = "TYPE")]
        data_type: String,
        /// At most 1,000 bytes
        #[arg(value_name = "JSON", allow_negative_numbers = true)]
        data: String,
    },

    /// Print the signals of the other members as they arrive
    #[command(after_help = "Example:\n  rove signals '#Ride 81' --json | jq .data")]
    Signals {
        /// A handle, #TITLE for a group, or the id of a conversation
        target: String,
        /// Print one JSON object per line
        #[arg(long)]
        json: bool,
        /// Stop after this number of signals
        #[arg(long, value_name = "N")]
        count: Option<u64>,
    },
}

pub async fn run(at: Option<&Path>, command: Command) -> Result<(), Failure> {
    profile::run(at, async |client| carry_out(client, command).await).await
}

async fn carry_out(client: &Client, command: Command) -> Result<(), Failure> {
    let (Command::Signal { target: name, .. } | Command::Signals { target: name, .. }) = &command;
    target::synced(client, target::TIMEOUT).await?;
    if client.policy().await.is_some_and(|policy| !policy.signals) {
        return Err(Failure::rejected("this server has signals off; its operator can set policy.signals"));
    }
    let conversation = client.open_conversation(target::find_existing(client, name).await?).await?;
    match command {
        Command::Signal { data_type, data, .. } => {
            if !conversation.signal(&data_type, &data)? {
                return Err(Failure::unreachable(target::connection_problem(client)));
            }
            // A connection that closes drops its datagrams, so a round trip comes first.
            client.details(conversation.id(), AccountId(0)).await?;
            Ok(())
        }
        Command::Signals { json, count, .. } => tokio::select! {
            watched = watch(&conversation, json, count.unwrap_or(u64::MAX)) => watched,
            Ok(()) = tokio::signal::ctrl_c() => Ok(()),
        },
    }
}

async fn watch(conversation: &Conversation, json: bool, mut left: u64) -> Result<(), Failure> {
    let client = conversation.client();
    let mut signals = conversation.signals();
    let mut updates = conversation.updates();
    while left > 0 {
        target::check_present(client, conversation.id())?;
        tokio::select! {
            signal = signals.next() => {
                print(client, &signal?, json).await?;
                left -= 1;
            }
            changed = target::changed(client, &mut updates) => changed?,
        }
    }
    Ok(())
}

async fn print(client: &Client, signal: &Signal, json: bool) -> Result<(), Failure> {
    data::load_author(client, signal.account).await;
    let handle = author(client, signal.account).await;
    let value = data::parsed(&signal.json);
    if !json {
        return print_line(&clean_line(&format!("{handle}: {} {value}", signal.data_type)));
    }
    print_json(&json!({
        "type": "signal",
        "conversation": signal.conversation.to_string(),
        "author": signal.account.0,
        "handle": handle_of(client, signal.account).await,
        "bot": client.is_bot(signal.account),
        "user_id": client.user_id(signal.account),
        "data_type": signal.data_type,
        "data": value,
    }))
}
