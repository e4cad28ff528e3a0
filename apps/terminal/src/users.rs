//! The users of an app's backend. Their handles are random, so they go by their user ids here, on
//! the screen and in commands. JSON keeps the handles.

use rove_client::{AccountInfo, Client, ConversationSummary, is_generated_handle};

/// Returns an account with its user id in place of a generated handle.
pub fn by_id(client: &Client, info: AccountInfo) -> AccountInfo {
    AccountInfo { handle: client.typed_name(&info), ..info }
}

/// Like [`by_id`], for all accounts of a summary.
pub fn summary_by_ids(client: &Client, mut summary: ConversationSummary) -> ConversationSummary {
    for info in summary.peer.iter_mut().chain(&mut summary.asked_by).chain(&mut summary.asking) {
        *info = by_id(client, info.clone());
    }
    summary
}

/// Returns the user id or the handle of this account.
pub fn own_name(client: &Client) -> String {
    let user_id = if is_generated_handle(client.handle()) { client.own_user_id() } else { None };
    user_id.unwrap_or_else(|| client.handle().to_owned())
}
