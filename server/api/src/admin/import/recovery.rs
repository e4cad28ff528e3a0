//! Tells `rove-server admin group recover` what has happened in a conversation after a backup.

use axum::Json;
use axum::extract::State;
use axum::response::Response;
use rove_core::conversation::recovery::LaterChanges;
use rove_core::directory::AccountState;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_server_node::engine::Node;
use serde::{Deserialize, Serialize};

use super::retried;
use crate::admin::recorder::Created;

pub const LATER_CHANGES: &str = "/v1/recovery";

#[derive(Serialize, Deserialize)]
pub struct AfterBackup {
    /// The number of the backup, for the audit log.
    pub backup: u64,
    pub conversation: ConversationId,
    pub after: Seq,
    pub accounts: Vec<AccountId>,
}

pub(super) async fn later_changes(
    State(node): State<Node>,
    Json(AfterBackup { conversation: id, after, accounts, .. }): Json<AfterBackup>,
) -> Result<(axum::Extension<Created>, Json<LaterChanges>), Response> {
    let partition = node.partition_of(id);
    let read = || async {
        node.catch_up(partition).await?;
        node.catch_up_directory().await?;
        let asked = accounts.clone();
        let mut changes = node.read(move |state| LaterChanges::read(state, (partition, id), after, &asked)).await??;
        let asked = accounts.clone();
        let rows = node.read_directory(move |rows| rows.accounts(&asked)).await??;
        changes.excluded.extend(rows.iter().filter(|row| row.state == AccountState::Erased).map(|row| row.id));
        Ok(changes)
    };
    Ok((axum::Extension(Created(id.to_string())), Json(retried(read).await?)))
}
