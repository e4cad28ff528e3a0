//! The node's side of `rove-server admin purge`.
//!
//! Each request works for a short time, and returns the place where the next one continues. The
//! node keeps nothing between requests, so a purge with `--now` ends with the command that drives it.
//! Any other waits in the policy, and the directory's leader drives it ([`plans`]).

pub mod plans;

use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use axum::{Json, Router};
use http::StatusCode;
use rove_core::cluster::time_gap::AGREE_MS;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{PurgeCount, purge_step};
use rove_core::directory::DAY_MS;
use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_server_node::engine::Node;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::import::{Attempt, retried};
use super::server::failure;
use crate::routing::get;

pub const PURGE: &str = "/v1/purge";

/// How long one request begins new steps: short enough for a line of progress every few seconds.
const WORK_FOR: Duration = Duration::from_secs(1);

/// `GET` only counts, and `POST` erases.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Purge {
    /// Milliseconds of the Unix epoch.
    pub before_ms: u64,
    /// Replaces `before_ms` by the time that lies so many days before that of the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub older_than_days: Option<u64>,
    /// `next` of the last answer. `None` in the first request.
    pub from: Option<Position>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    partition: u16,
    after: Option<(ConversationId, Seq)>,
}

/// The answer to a [`Purge`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Purged {
    /// The numbers of this request alone.
    #[serde(flatten)]
    pub found: PurgeCount,
    /// `None` at the end.
    pub next: Option<Position>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Count,
    Erase,
}

pub(super) fn router(node: Node) -> Router {
    let handler = |mode| async move |State(node): State<Node>, Json(purge)| work(&node, purge, mode).await.map(Json);
    Router::new().route(PURGE, get(handler(Mode::Count)).post(handler(Mode::Erase))).with_state(node)
}

fn check_date(node: &Node, before_ms: u64, mode: Mode) -> Result<(), Box<Response>> {
    // A date such as "90 days ago" comes from the clock of this machine.
    let is_ahead = node.clock().wall_ms() > node.clock().earliest_ms() + AGREE_MS;
    if is_ahead && (mode == Mode::Erase || before_ms > node.now_ms()) {
        let text = "the clock of this machine is ahead of the last known time; nothing was erased. Set the \
                    clock, or run `rove-server cluster accept-time` if it is right";
        return Err(Box::new(failure(StatusCode::CONFLICT, text)));
    }
    if before_ms > node.now_ms() {
        let text = "the date is in the future by the clock of the node; nothing was erased";
        return Err(Box::new(failure(StatusCode::UNPROCESSABLE_ENTITY, text)));
    }
    Ok(())
}

async fn work(node: &Node, purge: Purge, mode: Mode) -> Result<Purged, Response> {
    let Purge { before_ms, older_than_days, from } = purge;
    let before_ms = older_than_days.map_or(before_ms, |days| node.now_ms().saturating_sub(days.saturating_mul(DAY_MS)));
    check_date(node, before_ms, mode).map_err(|refusal| *refusal)?;
    let first = from.unwrap_or(Position { partition: 1, after: None });
    if !(1..=node.partitions()).contains(&first.partition) {
        return Err(failure(StatusCode::UNPROCESSABLE_ENTITY, "`from` must be `next` of an earlier answer"));
    }
    let mut purged = Purged { found: PurgeCount::default(), next: Some(first) };
    let until = Instant::now() + WORK_FOR;
    while let Some(position) = purged.next
        && Instant::now() < until
    {
        let partition = PartitionId(position.partition);
        let after = position.after;
        let search = || async move {
            // A replica that lags would miss old messages, for example those of an import.
            if after.is_none() || position == first {
                node.catch_up(partition).await?;
            }
            Ok(node.read(move |state| purge_step(state, partition, before_ms, after)).await??)
        };
        let step = retried(search).await?;
        if mode == Mode::Erase
            && let Some(command) = step.command.as_ref()
        {
            retried(|| erase(node, partition, command)).await?;
        }
        purged.found += step.found;
        let next = Position { partition: position.partition + u16::from(step.next.is_none()), after: step.next };
        purged.next = (next.partition <= node.partitions()).then_some(next);
    }
    Ok(purged)
}

async fn erase(node: &Node, partition: PartitionId, command: &ConversationCommand) -> Attempt<()> {
    match node.run_in(partition, command).await? {
        ConversationOutcome::Done => Ok(()),
        _ => Err(format!("partition {partition} is not available").into()),
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt as _;
    use rove_core::command::Actor;
    use rove_core::conversation::read;
    use rove_core::directory::DirectoryCommand;
    use rove_protocol::extension::Extensions;
    use rove_protocol::ids::{AccountId, DeviceId, NodeId, PostNo, WriterId};
    use rove_protocol::message::{Body as _, Post};
    use rove_protocol::registry::{ContentType, EventKind};
    use rove_protocol::wire::List;

    use super::*;
    use rove_server_node::engine::{NodeConfig, Sinks};

    const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(1) };

    /// Repeats a command until it is applied.
    async fn run(node: &Node, command: ConversationCommand) -> ConversationOutcome {
        let partition = node.partition_of(command.conversation().unwrap());
        let attempt = || async {
            match node.run_in(partition, &command).await? {
                ConversationOutcome::Failed(code) => Err(code.to_string().into()),
                outcome => Ok(outcome),
            }
        };
        retried(attempt).await.unwrap()
    }

    /// Posts a message, and returns the expiry of its event.
    async fn expiry_of_post(node: &Node, conversation: ConversationId, no: u64) -> Option<u64> {
        let post = Post {
            post_no: PostNo(no),
            kind: EventKind::Message,
            refers_to: Seq(0),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: "hi".into(),
            extensions: Extensions::default(),
        };
        let writer = WriterId([1; 16]);
        let post = post.encode_body().into();
        let outcome = run(node, ConversationCommand::Post { conversation, actor: ALICE, writer, post }).await;
        let ConversationOutcome::Posted(posted) = outcome else { panic!("{outcome:?}") };
        let event = read::event(node.state(), node.partition_of(conversation), conversation, posted.seq);
        event.unwrap().unwrap().decode().unwrap().extensions.expires_s()
    }

    async fn refusal(node: &Node, purge: Purge) -> String {
        let body = work(node, purge, Mode::Erase).await.unwrap_err().into_body().collect().await.unwrap();
        String::from_utf8_lossy(&body.to_bytes()).into_owned()
    }

    #[tokio::test]
    async fn a_limit_applies_to_later_posts_and_a_purge_erases_old_ones() {
        let dir = tempfile::tempdir().unwrap();
        let (node, _runner) = Node::start(NodeConfig::new(dir.path(), NodeId(1)), Sinks::none()).unwrap();
        assert!(node.ready().await);
        let version = node.applies().highest;
        node.run(&DirectoryCommand::RaiseApplyVersion { version, members: 0 }).await.unwrap();
        node.apply_version_changes().wait_for(|in_force| *in_force == version).await.unwrap();
        let group = ConversationId::group(ALICE.account, [1; 16]);
        let title = String::new();
        run(&node, ConversationCommand::CreateGroup { actor: ALICE, nonce: [1; 16], title, members: vec![] }).await;
        assert_eq!(expiry_of_post(&node, group, 1).await, None);

        node.set_keep_days(2);
        let purge = Purge { before_ms: node.now_ms(), ..Purge::default() };
        assert_eq!(expiry_of_post(&node, group, 2).await, Some(2 * 86_400));
        assert!(refusal(&node, Purge { before_ms: u64::MAX, ..purge }).await.contains("in the future"));
        let from = Some(Position { partition: 0, after: None });
        assert!(refusal(&node, Purge { from, ..purge }).await.contains("earlier answer"));
        let mut purge = purge;
        let mut found = PurgeCount::default();
        loop {
            let answer = work(&node, purge, Mode::Erase).await.unwrap();
            found += answer.found;
            let Some(next) = answer.next else { break };
            purge.from = Some(next);
        }
        assert_eq!((found.messages, found.kept), (1, 1));
    }
}
