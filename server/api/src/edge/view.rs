//! Carries out the reads of [`rove_core::streams`].

use std::sync::Arc;
use std::time::Duration;

use rove_core::command::ConversationOutcome;
use rove_core::conversation::ReadError;
pub(super) use rove_core::conversation::View;
use rove_core::streams::{BEHIND_WAIT_MS, CONFIRM_EVERY_MS, Confirmation, EventRange, Events, Lookup};
use rove_protocol::ids::{ConversationId, PartitionId, PostNo, Seq};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::CallError;
use rove_server_node::storage::state::StateDb;

use super::requests::control;
use super::session::Session;

const BEHIND_WAIT: Duration = Duration::from_millis(BEHIND_WAIT_MS);
const CONFIRM_EVERY: Duration = Duration::from_millis(CONFIRM_EVERY_MS);

pub(super) async fn events(session: Arc<Session>, range: EventRange) -> Result<Events, ErrorCode> {
    let partition = session.node.partition_of(range.conversation);
    control::state(session.node.read(move |state| range.read(state, partition)).await)?
}

/// Reads the view. If the replica lacks something that the client knows, it catches up first.
pub(super) async fn view_at<T: Send + 'static>(
    session: &Session,
    id: ConversationId,
    seen: Seq,
    read_more: impl Fn(&StateDb, PartitionId, &View) -> Result<T, ReadError> + Clone + Send + 'static,
) -> Result<(View, T), ErrorCode> {
    let node = &session.node;
    let account = session.account();
    let partition = node.partition_of(id);
    let mut lookup = Lookup::new(seen);
    loop {
        let read_more = read_more.clone();
        let read = node.read(move |state| -> Result<Option<(View, T)>, ReadError> {
            let Some(view) = View::read(state, partition, id, account)? else { return Ok(None) };
            let more = read_more(state, partition, &view)?;
            Ok(Some((view, more)))
        });
        if let Some(result) = lookup.judge(control::state(read.await)?) {
            return result;
        }
        catch_up(session, partition).await?;
    }
}

/// Waits for a short time until the replica has all that is committed.
pub(super) async fn catch_up(session: &Session, partition: PartitionId) -> Result<(), ErrorCode> {
    let node = &session.node;
    let caught_up = tokio::time::timeout(node.read_timeout(BEHIND_WAIT), node.catch_up(partition)).await;
    caught_up.map_err(|_| ErrorCode::Behind)?.map_err(CallError::code)?;
    Ok(())
}

/// Carries out a confirmation. Waits while no leader is reachable, and while its command would
/// exceed the account's limit of requests.
pub(super) async fn confirmed(session: Arc<Session>, confirmation: Confirmation) -> Result<(View, PostNo), ErrorCode> {
    let node = &session.node;
    let id = confirmation.conversation;
    if let Some(command) = confirmation.command() {
        while session.edge.hub.limits().call(session.account(), 1, node.now_ms()).is_err()
            || control::run(&session, &command).await != Ok(ConversationOutcome::Done)
        {
            tokio::time::sleep(CONFIRM_EVERY).await;
        }
    }
    let partition = node.partition_of(id);
    while node.catch_up(partition).await.is_err() {
        tokio::time::sleep(CONFIRM_EVERY).await;
    }
    control::state(node.read(move |state| confirmation.read(state, partition)).await)?
}
