//! Relays the signals of a session: data of an app that is never stored.

use std::sync::Arc;

use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesOrdered;
use rove_core::conversation::{ReadError, read};
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::{Right, Signal};

use crate::edge::session::Session;

/// Limit of signals that wait for their receivers: one burst. Further ones are dropped.
const WAITING: usize = 40;

/// The signals whose receivers are being read. They leave in the order in which they came.
#[derive(Default)]
pub(super) struct Signals(FuturesOrdered<BoxFuture<'static, (Signal, Vec<AccountId>)>>);

impl Signals {
    pub(super) fn add(&mut self, session: &Arc<Session>, mut signal: Signal) {
        if !session.edge.hub.policy().signals || self.0.len() >= WAITING {
            return;
        }
        signal.account = session.account();
        let node = session.node.clone();
        let id = signal.conversation;
        let sender = signal.account;
        self.0.push_back(Box::pin(async move {
            let partition = node.partition_of(id);
            let found = node.read(move |state| receivers(state, partition, id, sender)).await;
            (signal, found.ok().and_then(Result::ok).unwrap_or_default())
        }));
    }

    /// Sends the next signal. Never returns while there is none.
    pub(super) async fn work(&mut self, session: &Session) {
        match self.0.next().await {
            Some((signal, members)) => session.edge.hub.signal(&signal, members),
            None => std::future::pending().await,
        }
    }
}

/// Returns the members, if the sender may post and the conversation is small.
fn receivers(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    sender: AccountId,
) -> Result<Vec<AccountId>, ReadError> {
    let Some(member) = read::member(store, partition, id, sender)? else { return Ok(Vec::new()) };
    let is_allowed = read::conversation(store, partition, id)?.is_some_and(|row| {
        row.member_count <= limits::TYPING_MEMBERS && row.consent.is_mutual() && row.allows(Right::Post, member.role)
    });
    if !is_allowed || !member.role.may_post() {
        return Ok(Vec::new());
    }
    let members = read::members(store, partition, id, AccountId(0), limits::TYPING_MEMBERS as usize)?;
    Ok(members.into_iter().map(|(account, _)| account).collect())
}
