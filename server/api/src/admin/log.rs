//! Runs the commands of operators, and turns the errors of the log into responses.

use std::time::Duration;

use axum::response::Response;
use http::StatusCode;
use rove_core::apply_version::{TooEarly, WITH_SAFE_DEFAULTS};
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::directory::policy::ClusterPolicy;
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::{CallError, Node, ProposeError};
use rove_server_services::cluster::Nodes;

use super::server::failure;

/// How long a request waits for the newest apply version. A new cluster has it a moment after its
/// start.
pub(super) const RISE: Duration = Duration::from_secs(5);

/// Runs a command of the directory whose outcome has no data for the operator.
pub(super) async fn propose(node: &Node, command: &DirectoryCommand) -> Result<StatusCode, Response> {
    needs(node, command.needs_version()).await?;
    match node.run(command).await.map_err(failed)? {
        DirectoryOutcome::Gated { .. } | DirectoryOutcome::Done | DirectoryOutcome::SignedIn { .. } => {
            Ok(StatusCode::NO_CONTENT)
        }
        outcome => Err(failure(StatusCode::CONFLICT, format!("the directory refused: {outcome:?}"))),
    }
}

pub(super) async fn run_in(
    node: &Node,
    partition: PartitionId,
    command: &ConversationCommand,
) -> Result<ConversationOutcome, Response> {
    needs(node, command.needs_version()).await?;
    node.run_in(partition, command).await.map_err(failed)
}

/// Why a change of the policy has failed.
enum PolicyRefused {
    Call(CallError),
    Edit(Box<Response>),
}

impl From<CallError> for PolicyRefused {
    fn from(error: CallError) -> Self {
        Self::Call(error)
    }
}

/// Changes the policy, and returns when the connected nodes follow it. A refusal of `edit` is a
/// conflict.
pub(super) async fn edit_policy(
    nodes: &Nodes,
    edit: impl Fn(&mut ClusterPolicy) -> Result<(), String>,
) -> Result<(), Response> {
    needs(nodes.node(), WITH_SAFE_DEFAULTS).await?;
    let refused = |why| PolicyRefused::Edit(Box::new(failure(StatusCode::CONFLICT, why)));
    match nodes.node().edit_policy(|policy| edit(policy).map_err(refused)).await {
        Ok(()) => _ = nodes.spread_policy().await,
        Err(PolicyRefused::Call(error)) => return Err(failed(error)),
        Err(PolicyRefused::Edit(response)) => return Err(*response),
    }
    Ok(())
}

/// Waits a moment for an apply version, and refuses the request if it does not come.
async fn needs(node: &Node, version: u16) -> Result<(), Response> {
    let mut versions = node.apply_version_changes();
    let check = |in_force| TooEarly::check(version, in_force);
    _ = tokio::time::timeout(RISE, versions.wait_for(|in_force| check(*in_force).is_ok())).await;
    check(node.apply_version()).map_err(|early| failed(ProposeError::from(early).into()))
}

pub(super) fn failed(error: CallError) -> Response {
    match error {
        CallError::NotProposed(ProposeError::TooEarly(_)) => {
            failure(StatusCode::CONFLICT, "this needs the new release on every node; upgrade all nodes first")
        }
        CallError::Unknown => {
            failure(StatusCode::SERVICE_UNAVAILABLE, format!("{error}; repeat the command, on any node"))
        }
        _ => failure(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
    }
}
