//! The sessions of clients: the shells of [`rove_core::streams`], and a model of the requests.

mod conversation;
mod fetch;
mod requests;

use std::collections::BTreeMap;
use std::rc::Weak;

use rove_client_core::client::StreamId;
use rove_core::command::CommitParts;
use rove_core::conversation::{ReadError, View};
use rove_core::streams::{BEHIND_WAIT_MS, EventRange, Events, Live, Lookup};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::registry::{ErrorCode, StreamType};

use super::engine::{Served, Then};
use super::history::StateView;
use super::{Action, Context, Running};
use crate::wire::{SessionId, ToClient, ToNode};

/// The bytes that a stream may queue. Small, so that streams run out of room.
const WINDOW: usize = 2_048;

pub(super) type Key = (SessionId, StreamId);

#[derive(Default)]
pub(super) struct Edge {
    conversations: BTreeMap<Key, conversation::Stream>,
    fetches: BTreeMap<Key, fetch::Stream>,
    lives: BTreeMap<ConversationId, Weak<Live<()>>>,
    commits: BTreeMap<SessionId, CommitParts>,
}

pub(super) fn send((session, stream): Key, frames: Vec<u8>, context: &mut Context<'_>) {
    if !frames.is_empty() {
        context.actions.push(Action::Client(session, ToClient::Frames(stream, frames.into())));
    }
}

impl Running {
    pub(super) fn client(&mut self, session: SessionId, message: ToNode, context: &mut Context<'_>) -> Served {
        match message {
            ToNode::Frames(sent) => match sent.kind {
                StreamType::Control => self.control((session, sent.stream), sent, context),
                StreamType::Inbox => self.open_inbox(session, sent, context),
                StreamType::Conversation => self.conversation_frames((session, sent.stream), sent, context),
                StreamType::Fetch => self.fetch_frames((session, sent.stream), sent, context),
                kind => Err(format!("a client has opened a stream of type {kind:?}").into()),
            },
            ToNode::End(stream) => {
                self.edge.fetches.remove(&(session, stream));
                self.end_input((session, stream), context)
            }
            ToNode::Datagram(bytes) => self.answer_heartbeats(session, bytes, context),
            ToNode::ReadHead(conversation, call) => self.read_head(session, conversation, call, context),
        }
    }

    pub(super) fn session_gone(&mut self, session: SessionId, context: &mut Context<'_>) {
        self.inboxes.close(session);
        self.edge.commits.remove(&session);
        self.edge.fetches.retain(|key, _| key.0 != session);
        for (_, stream) in self.edge.conversations.extract_if(.., |key, _| key.0 == session).collect::<Vec<_>>() {
            stream.end(self, context);
        }
    }

    /// Carries out a [`Lookup`]. `rows` reads more from the same state.
    fn look_up<T: 'static>(
        &mut self,
        (id, account, mut lookup): (ConversationId, AccountId, Lookup),
        rows: impl Fn(&StateView<'_>, PartitionId, &View) -> Result<T, ReadError> + Clone + 'static,
        context: &mut Context<'_>,
        then: impl Then<Result<(View, T), ErrorCode>>,
    ) {
        let partition = self.shards.of_conversation(id);
        let again = rows.clone();
        let read = move |state: &StateView<'_>| {
            let Some(view) = View::read(state, partition, id, account)? else { return Ok(Ok(None)) };
            Ok(Ok(Some(rows(state, partition, &view).map(|rows| (view, rows))?)))
        };
        self.read(context, read, move |node, found, context| {
            if let Some(result) = found.map_or_else(|code| Some(Err(code)), |found| lookup.judge(found)) {
                return then(node, result, context);
            }
            let wait = node.catch_up(partition, move |node, result, context| {
                if let Err(code) = result {
                    return then(node, Err(code), context);
                }
                node.look_up((id, account, lookup), again, context, then);
                Ok(())
            });
            let late = Err(ErrorCode::Behind);
            node.later(BEHIND_WAIT_MS * 1_000, context, move |node, (), context| node.caught_up(wait, late, context));
            Ok(())
        });
    }

    fn read_events(
        &mut self,
        range: EventRange,
        context: &mut Context<'_>,
        then: impl Then<Result<Events, ErrorCode>>,
    ) {
        let partition = self.shards.of_conversation(range.conversation);
        self.read(context, move |state| range.read(state, partition), then);
    }
}
