//! The names of accounts and conversations, as commands print them.

use std::time::Duration;

use rove_client::{AccountInfo, Client, ConversationSummary};
use serde_json::json;

use super::waiting;

/// Time limit to load the name of one account. After it, the number of the account is shown.
pub const NAMING: Duration = Duration::from_secs(2);

/// Loads the handles that the list does not have yet.
pub async fn load_names(client: &Client, summary: &mut ConversationSummary) {
    for info in summary.peer.iter_mut().chain(&mut summary.asked_by).chain(&mut summary.asking) {
        load_name(client, info).await;
    }
}

pub async fn load_name(client: &Client, info: &mut AccountInfo) {
    if let Ok(Ok(named)) = waiting::within(client, NAMING, client.account_info(info.account)).await {
        *info = named;
    }
}

pub fn account_json(info: &AccountInfo) -> serde_json::Value {
    json!({ "account": info.account.0, "handle": info.handle })
}

/// The name of a conversation in the form that commands accept.
pub fn name(summary: &ConversationSummary) -> String {
    match &summary.peer {
        Some(peer) => crate::consent::name(peer),
        None => format!("#{}", summary.title),
    }
}
