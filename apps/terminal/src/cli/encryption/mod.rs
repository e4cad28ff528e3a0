//! The commands `rove encryption`, `rove encrypt` and `rove safety-number`.

mod args;
mod linking;

use std::path::Path;

use rove_client::ids::ConversationId;
use rove_client::registry::ErrorCode;
use rove_client::{Client, ConversationSummary, EncryptionStatus, Filter};
use serde_json::json;

pub use self::args::Command;
use self::args::{EncryptionCommand, SafetyNumberArgs};
use super::common::error::Failure;
use super::common::output::{print_json, print_line};
use super::common::password::ProofArgs;
use super::common::question::confirm;
use super::common::warnings::Warnings;
use super::common::{key_warning, names, profile, target, waiting};
use crate::{consent, encryption};

pub async fn run(at: Option<&Path>, command: Command) -> Result<(), Failure> {
    let client = profile::open_with(at, |_| {}).await?;
    let result = match command {
        Command::Encryption { command } => {
            keys(&client, command.unwrap_or(EncryptionCommand::Status { json: false })).await
        }
        Command::Encrypt { target, json } => encrypt(&client, &target, json).await,
        Command::SafetyNumber(args) => safety_number(&client, &args).await,
    };
    // Only now, because the command may have found a warning, or ended one.
    key_warning::print(&client);
    client.close().await;
    result
}

async fn keys(client: &Client, command: EncryptionCommand) -> Result<(), Failure> {
    match command {
        EncryptionCommand::On { json } => {
            client.enable_encryption().await?;
            status(client, json).await.map_err(Failure::after_change)?;
            if !json {
                note!("`rove encrypt HANDLE` and `rove new-group --encrypted` begin encrypted conversations");
            }
            linking::suggest_code(client).await;
            Ok(())
        }
        EncryptionCommand::Status { json } => {
            confirm_keys(client).await?;
            status(client, json).await?;
            if !json && client.device_keys() == EncryptionStatus::On {
                linking::suggest_code(client).await;
            }
            Ok(())
        }
        EncryptionCommand::Linking(command) => linking::run(client, command).await,
        EncryptionCommand::Reset { yes, proof, json } => {
            confirm(encryption::RESET_WARNING, "Reset the keys?", yes)?;
            reset(client, &proof).await?;
            note!("rove: the new keys need a new history code: `rove encryption recovery new`");
            note!("rove: if you still have the old code, first get its messages with `rove encryption use-code`");
            status(client, json).await.map_err(Failure::after_change)
        }
        EncryptionCommand::Dismiss => {
            if client.key_warning().is_none() {
                note!("rove: there is no warning to dismiss");
            }
            Ok(client.dismiss_key_warning().await?)
        }
    }
}

/// Resets the keys. Without a flag, it reads the password only if the server needs it.
async fn reset(client: &Client, proof: &ProofArgs) -> Result<(), Failure> {
    if !proof.password_stdin && proof.id_token_file.is_none() {
        match client.reset_encryption().await {
            Err(error) if error.code() == ErrorCode::Forbidden => {}
            result => return Ok(result?),
        }
    }
    Ok(client.reset_encryption_with(proof.get()?).await?)
}

/// Waits until the device has compared its keys with those at the server: another device may have
/// reset them.
async fn confirm_keys(client: &Client) -> Result<(), Failure> {
    if let Err(failure) = target::synced(client, target::TIMEOUT).await {
        return Err(failure.prefixed("the keys cannot be checked"));
    }
    if client.device_keys().obstacle().is_none() {
        // With keys, this call only checks them. The status shows its result.
        _ = client.enable_encryption().await;
        // This call finds a change of the history code.
        _ = client.recovery_status().await;
    }
    Ok(())
}

async fn status(client: &Client, json: bool) -> Result<(), Failure> {
    let status = client.encryption_status().await?;
    let mut changed = Vec::new();
    for account in client.changed_identities() {
        changed.push(client.account_info(account).await?);
    }
    if json {
        let changed: Vec<_> = changed.iter().map(names::account_json).collect();
        let warning = client.key_warning().map(key_warning::name);
        return print_json(
            &json!({ "status": encryption::status_name(status), "changed": changed, "warning": warning }),
        );
    }
    print_line(encryption::describe(status))?;
    changed.iter().map(|info| consent::name_in(client, info)).try_for_each(|name| {
        print_line(&format!("the safety number of {name} has changed: see `rove safety-number {name}`"))
    })
}

async fn encrypt(client: &Client, name: &str, json: bool) -> Result<(), Failure> {
    // Without keys, the command must not leave a request to a stranger behind.
    client.encryption_status().await?.check()?;
    let conversation = client.open_conversation(target::find(client, name).await?).await?;
    encryption::encrypt(&conversation).await?;
    // The next command may run offline, and must not take the conversation for a plain one.
    let mut updates = conversation.updates();
    let arrives = async {
        while !conversation.summary().is_some_and(|summary| summary.is_encrypted()) {
            target::changed(client, &mut updates).await?;
        }
        Ok::<_, Failure>(())
    };
    _ = waiting::within(client, target::TIMEOUT, arrives).await;
    if json {
        print_json(&json!({ "conversation": conversation.id().to_string(), "encrypted": true }))
            .map_err(Failure::after_change)
    } else {
        print_line("new messages in this conversation are encrypted end to end").map_err(Failure::after_change)
    }
}

async fn safety_number(client: &Client, args: &SafetyNumberArgs) -> Result<(), Failure> {
    let warnings = Warnings::begin(client);
    let waiting = with_queued_posts(client);
    let other = consent::account(client, &args.handle).await?;
    let mut number = encryption::safety_number(client, other.account).await?;
    let decides = args.accept || !args.verify.is_empty();
    if args.accept && number.has_changed {
        client.accept_identity(other.account).await?;
    } else if !args.verify.is_empty() {
        client.verify_identity(other.account, &args.verify.join(" ")).await?;
    }
    if decides {
        number = encryption::safety_number(client, other.account).await?;
        send_waiting(client).await;
        for id in waiting {
            let conversation = client.open_conversation(id).await?;
            warnings.print(&conversation, (conversation.queued() == 0).then(|| conversation.head())).await;
        }
    }
    if args.json {
        return print_json(&json!({
            "account": other.account.0,
            "handle": other.handle,
            "digits": number.digits,
            "verified": number.is_verified,
            "changed": number.has_changed,
        }))
        .map_err(Failure::after_change_if(decides));
    }
    let name = consent::name_in(client, &other);
    print_line(&format!("{}\n{name}: {}", encryption::digit_rows(&number), encryption::verification(&number)))
        .map_err(Failure::after_change_if(decides))?;
    if !number.is_verified && !decides {
        let accept = if number.has_changed { "; or send without comparing: --accept" } else { "" };
        note!("ask {name} for the digits, and run `rove safety-number {name} --verify DIGITS`{accept}");
    }
    Ok(())
}

/// Returns the encrypted conversations that have queued posts.
fn with_queued_posts(client: &Client) -> Vec<ConversationId> {
    let waits = |summary: &ConversationSummary| summary.is_encrypted() && summary.queued > 0;
    client.conversation_list_of(Filter::AnyStanding).into_iter().filter(waits).map(|summary| summary.id).collect()
}

/// Gives the posts that have waited for a changed identity the time to be sent.
async fn send_waiting(client: &Client) {
    let mut list = client.find_conversations(crate::search::among_all(""));
    let is_sending = || !with_queued_posts(client).is_empty();
    let sent = async { while is_sending() && list.next().await.is_ok() {} };
    if client.changed_identities().is_empty() {
        _ = waiting::within(client, target::TIMEOUT, sent).await;
    }
    if is_sending() {
        note!("rove: some messages are still queued; see `rove encryption status`");
    }
}
