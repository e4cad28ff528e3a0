//! Requests to a node that was suspended (F4). It must not deny the existence of anything that is
//! new (decision "Stale replicas never deny").
//!
//! When such a node resumes, it still believes that it leads, although it has missed acknowledged
//! changes. The requests are already in its sockets, so they are among the first data that it
//! reads. They ask for a conversation, a membership and a device that the node does not know yet.

use std::net::SocketAddr;
use std::time::Duration;

use quinn::ClientConfig;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq, WriterId};
use rove_protocol::message::{Body as _, ChangeMembers, GetConversation, MemberChange, Open};
use rove_protocol::registry::{Method, Role};
use rove_tests::raw::Credentials;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::links;
use crate::arena::{Arena, device, group, send_until_success};
use rove_tests::api::Api;
use rove_tests::session::{Lost, Session};

/// The account that creates the conversations, and the account that joins and requests them.
const CREATOR: usize = 3;
const READER: usize = 0;
/// Enough for the requests to reach the sockets of the node over loopback.
const ARRIVES: Duration = Duration::from_millis(50);
/// The time until the node must be current again, on a busy machine. Before that it may answer that
/// the client should retry.
const ANSWERS_WITHIN: Duration = Duration::from_secs(20);
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// The state before the node is suspended.
pub(super) struct PreparedRequests {
    node: u64,
    partition: PartitionId,
    /// A session at the node. Its account is not a member of the group yet.
    session: Session,
    group: ConversationId,
}

pub(super) struct RequestsInFlight(JoinSet<Result<(), String>>);

impl PreparedRequests {
    /// Creates a group in a partition that the node leads. The account that will request it is not
    /// a member.
    pub(super) async fn at(arena: &mut Arena, node: u64, partition: PartitionId) -> Result<Self, String> {
        let group = make(arena, node, partition, &[]).await?;
        let session =
            Session::welcomed(arena.nodes.home(node).clients, &arena.world.tls, &arena.readers[READER]).await?;
        Ok(Self { node, partition, session, group })
    }

    /// To be called while the node is suspended. Another node creates a second group, adds the
    /// account to both, and adds a device. Then the account requests all of this from the suspended
    /// node, on its old session and on a new one.
    pub(super) async fn ask(self, arena: &mut Arena) -> Result<RequestsInFlight, String> {
        let at = arena.nodes.home(self.node).clients;
        let tls = arena.world.tls.clone();
        let elsewhere = arena.nodes.home(other(self.node)).clients;
        let reader = arena.readers[READER].clone();
        let new = make(arena, other(self.node), self.partition, &[reader.account]).await?;
        let joins = MemberChange { account: reader.account, role: Role::Member };
        let body = ChangeMembers { conversation: self.group, changes: vec![joins].into() }.encode_body();
        send_until_success(elsewhere, &tls, &arena.readers[CREATOR], Method::ChangeMembers, body.into()).await?;
        let mut api = Api::connect(elsewhere, &arena.nodes.trust).await?;
        let new_device = device(&mut api, "/v1/log-in", READER).await?;
        let mut requests = JoinSet::new();
        let conversations = [new, self.group];
        requests.spawn(answered(at, tls.clone(), reader, Some(self.session), conversations));
        requests.spawn(answered(at, tls, new_device, None, conversations));
        arena.pass(ARRIVES).await;
        Ok(RequestsInFlight(requests))
    }
}

impl RequestsInFlight {
    /// Waits for the answers after the node has resumed.
    pub(super) async fn all_answered(mut self) -> Result<(), String> {
        while let Some(answered) = self.0.join_next().await {
            answered.map_err(|error| error.to_string())??;
        }
        Ok(())
    }
}

fn other(node: u64) -> u64 {
    links::others(node).next().unwrap_or(1)
}

async fn make(
    arena: &mut Arena,
    node: u64,
    partition: PartitionId,
    members: &[AccountId],
) -> Result<ConversationId, String> {
    let creator = &arena.readers[CREATOR];
    // A random start gives a different group each time.
    let body = group(creator.account, (partition, arena.nodes.partitions), arena.rng.below(u64::MAX / 2), members);
    send_until_success(arena.nodes.home(node).clients, &arena.world.tls, creator, Method::CreateGroup, body).await
}

/// Repeats the requests until they succeed. The node may ask the client to retry, but it must never
/// deny the existence of the data.
async fn answered(
    at: SocketAddr,
    tls: ClientConfig,
    who: Credentials,
    mut session: Option<Session>,
    conversations: [ConversationId; 2],
) -> Result<(), String> {
    let deadline = Instant::now() + ANSWERS_WITHIN;
    loop {
        let result = timeout(ANSWERS_WITHIN, request_all(session.take(), at, &tls, &who, conversations)).await;
        match result.unwrap_or_else(|_| Err("the node is silent".into())) {
            Ok(()) => return Ok(()),
            Err(lost) if lost.denies() => {
                return Err(format!("{at} denies the existence of data that it missed while suspended: {lost}"));
            }
            Err(lost) if Instant::now() > deadline => {
                return Err(format!("{at} does not answer after it was resumed: {lost}"));
            }
            Err(_) => tokio::time::sleep(RETRY_AFTER).await,
        }
    }
}

/// Requests the conversations in both possible ways, all at once.
async fn request_all(
    session: Option<Session>,
    at: SocketAddr,
    tls: &ClientConfig,
    who: &Credentials,
    conversations: [ConversationId; 2],
) -> Result<(), Lost> {
    let mut session = match session {
        Some(session) => session,
        None => Session::welcomed(at, tls, who).await?,
    };
    let mut streams = Vec::new();
    for (number, conversation) in (1..).zip(conversations) {
        let body = GetConversation { conversation, after: AccountId(0) }.encode_body();
        session.ask(number, Method::GetConversation, body.into()).await?;
        let open = Open::new(conversation, Seq(0), Seq(0), WriterId([0xfe; 16]));
        streams.push(session.open(&open).await?);
    }
    for stream in &mut streams {
        stream.opened().await?;
    }
    for _ in conversations {
        session.answer().await?;
    }
    Ok(())
}
