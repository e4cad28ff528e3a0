//! The requests of a simulated device. A node gets those that change a conversation.

use bytes::Bytes;
use rove_client_core::client::{ConnectionId, Event, StreamId};
use rove_core::command::ConversationCommand;
use rove_protocol::ids::{AccountId, RequestId, Seq};
use rove_protocol::message::{
    AccountInfo, Accounts, Body, ChangeMembers, ConversationInfo, CreateGroup, FindAccounts, MemberChange, MemberInfo,
    Message as _, Request, Response,
};
use rove_protocol::registry::{ConversationKind, ErrorCode, Method, Role, StreamType};
use rove_protocol::wire::List;

use super::Device;
use crate::client::{ClientAction, ClientContext};
use crate::wire::{SessionId, ToNode};

fn response(id: RequestId, result: Result<Vec<u8>, ErrorCode>) -> Bytes {
    let code = result.as_ref().err().copied().unwrap_or(ErrorCode::None);
    Response { id, code, retry_after_ms: 0, body: result.unwrap_or_default().into() }.to_frame().into()
}

/// Returns the accounts of these handles, as the directory would.
fn found(find: &FindAccounts) -> Accounts {
    let account = |handle: &str| {
        let account = AccountId(handle.strip_prefix("user")?.parse().ok()?);
        Some(AccountInfo { account, handle: handle.to_owned(), name: String::new() })
    };
    Accounts { accounts: find.handles.iter().filter_map(|one| account(&one.handle)).collect() }
}

impl Device {
    /// Handles a request of the client. Those that it makes by itself get no answer.
    pub(super) fn request(
        &mut self,
        (connection, stream): (ConnectionId, StreamId),
        Request { id, method, body }: Request,
        context: &mut ClientContext<'_>,
    ) {
        let actor = self.actor;
        let pairs = |changes: List<MemberChange>| changes.iter().map(|change| (change.account, change.role)).collect();
        let command = match method {
            Method::CreateGroup => CreateGroup::decode_body(body).map(|CreateGroup { nonce, title, members }| {
                ConversationCommand::CreateGroup { actor, nonce, title, members: pairs(members) }
            }),
            Method::ChangeMembers => ChangeMembers::decode_body(body).map(|ChangeMembers { conversation, changes }| {
                ConversationCommand::ChangeMembers { actor, conversation, changes: pairs(changes) }
            }),
            Method::FindAccounts => {
                let found = FindAccounts::decode_body(body).map(|find| found(&find).encode_body());
                let bytes = response(id, found.map_err(|_| ErrorCode::Malformed));
                // Half of the answers come after the client has stopped waiting for them.
                self.delayed.push((context.now_us + context.rng.below(2_000_000), Event::Received { stream, bytes }));
                return;
            }
            Method::MarkDelivered => {
                let bytes = response(id, Ok(Vec::new()));
                self.delayed.push((context.now_us, Event::Received { stream, bytes }));
                return;
            }
            _ => return,
        };
        match (command, self.connections.get(&connection)) {
            (Ok(command), Some((_, session))) => {
                let request = ToNode::Request(id, self.conversation, Box::new(command));
                context.actions.push(ClientAction::Send(*session, request));
            }
            (Ok(_), None) => {}
            (Err(error), _) => self.wrong(&format!("sent an invalid request: {error}"), context),
        }
    }

    /// Gives the client a node's response. Only the owner makes such requests.
    pub(super) fn respond(
        &mut self,
        session: SessionId,
        id: RequestId,
        code: ErrorCode,
        context: &mut ClientContext<'_>,
    ) {
        let Some((&connection, _)) = self.connections.iter().find(|(_, (_, name))| *name == session) else { return };
        let info = ConversationInfo {
            conversation: self.conversation,
            kind: ConversationKind::Group,
            title: String::new(),
            // With a head, a late `NotFound` of an earlier stream would start a comparison of the
            // logs, for which the simulated nodes serve no pages.
            head: Seq(0),
            member_count: 2,
            members: vec![MemberInfo { account: self.actor.account, role: Role::Owner }].into(),
        };
        let frame = response(id, if code == ErrorCode::None { Ok(info.encode_body()) } else { Err(code) });
        self.on_stream(connection, StreamType::Control, frame.into(), context);
    }
}
