//! Lets a new account join the default groups.
//!
//! A sign-up and a join are in different logs, so a node may fail between them. Therefore each
//! session checks whether its account has ever been in each of its default groups, and joins the
//! others. An account that has left a group keeps its row there, and stays out.

use std::time::Duration;

use rove_core::command::{Actor, ConversationCommand};
use rove_core::conversation::{ReadError, read};
use rove_core::directory::DirectoryError;
use rove_core::directory::team::is_in_team;
use rove_core::policy::Action;
use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::Join;
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::{CallError, Node};

use super::Hub;
use super::requests::control;

/// The pause after a failure: longer than most elections.
const RETRY_AFTER: Duration = Duration::from_secs(2);
/// How long the start of a session waits for the joins, so that its first list has the groups.
const WAIT: Duration = Duration::from_secs(2);

/// Returns true if nothing is left for [`join_all`]. An early session does not wait, because its
/// `Hello` may be a replay.
pub(super) async fn join_at_start(hub: &Hub, node: &Node, actor: Actor, is_early: bool) -> bool {
    !Action::Browse.is_allowed_by(hub.policy())
        || (!is_early && tokio::time::timeout(WAIT, Box::pin(join_missing(node, actor))).await == Ok(Ok(())))
}

/// Joins the groups, and retries until it has succeeded.
pub(super) async fn join_all(node: Node, actor: Actor) {
    while let Err(code) = join_missing(&node, actor).await {
        tracing::debug!(account = %actor.account, %code, "the default groups are not joined yet");
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

/// A partition without a leader does not keep the account out of the groups of the others.
async fn join_missing(node: &Node, actor: Actor) -> Result<(), ErrorCode> {
    let account = actor.account;
    let groups = node.read_directory(move |rows| -> Result<Vec<_>, DirectoryError> {
        let groups: Vec<_> = rows.team()?.default_groups_of(account).collect();
        Ok(if groups.is_empty() || is_in_team(rows, account)? { groups } else { Vec::new() })
    });
    let groups = control::directory(groups.await)?;
    futures::future::join_all(groups.into_iter().map(|id| join(node, actor, id))).await.into_iter().collect()
}

async fn join(node: &Node, actor: Actor, conversation: ConversationId) -> Result<(), ErrorCode> {
    if !is_missing(node, actor, conversation).await? {
        return Ok(());
    }
    // The account may have joined and left through another node.
    node.catch_up(node.partition_of(conversation)).await.map_err(CallError::code)?;
    if is_missing(node, actor, conversation).await? {
        let command = ConversationCommand::Join { actor, conversation, secret: Join::OPEN };
        node.run_within(control::ANSWER_WITHIN, &command).await.map_err(CallError::code)?;
    }
    Ok(())
}

/// Returns whether the account has never been in the group, and can join it.
async fn is_missing(node: &Node, actor: Actor, id: ConversationId) -> Result<bool, ErrorCode> {
    let partition = node.partition_of(id);
    let read = node.read(move |state| -> Result<bool, ReadError> {
        Ok(read::member(state, partition, id, actor.account)?.is_none()
            && read::conversation(state, partition, id)?
                .is_some_and(|row| row.is_open() && row.member_count < limits::MEMBERS))
    });
    control::state(read.await)
}
