//! Answers the requests of the app. The effect of some arrives in an inbox entry: a change of
//! settings or members, a join, a block, the answer to a request, or the mark of a thread.
//!
//! The server's response and the entry travel on different streams. After the response, the command
//! waits for the first of these:
//!
//! 1. The list of conversations shows the effect. The command succeeds.
//! 2. The list is newer than the change, and does not show it: a later change has replaced it. The
//!    command succeeds. A heartbeat proves this, because its answer names the node's inbox version.
//! 3. [`TIMEOUT_MS`] pass, or the client is closed. The command fails, and may be repeated.
//!
//! A block also waits for the `InboxSynced` that follows the groups' new unread counts.
//!
//! The mark of a thread waits only for [`ASK_AFTER_MS`]. Then the client removes the unread replies
//! by itself. If the thread has newer ones, the late entry names them.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{
    Accounts, AnswerRequest, Block, Body, ChangeMembers, ChangeSettings, ConversationInfo, CreateDirect,
    CreateGroupWith, FindByKey, GetAccounts, Join, Joined, MarkThread, Profiles, Response, SetProfile, UnreadMention,
};
use rove_protocol::registry::{ErrorCode, Method, RequestAnswer, Role};

use super::{Feature, encryption, undone_blocks};
use crate::accounts::people::FoundPeople;
use crate::accounts::team::PeoplePage;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Asked, TIMEOUT_MS, refusal_of, timed_out};
use crate::client::io::{ConversationsEvent, Io, LinkEvent, Output};
use crate::client::{Answer, CallId, ConnectionId};
use crate::conversation::consent::Standing;
use crate::conversation::settings;
use crate::error::Error;

/// The wait before each heartbeat that asks for the inbox version. A node raises the version just
/// after its response. 3 s: far longer than that, and most commands need no heartbeat.
const ASK_AFTER_MS: u64 = 3_000;

/// A request to the server whose effect arrives in an inbox entry.
#[derive(Debug)]
enum Decision {
    Answer(AnswerRequest),
    Block(Block),
    Settings(ChangeSettings),
    Members(ChangeMembers),
    Join(ConversationId, Joined),
    Thread(MarkThread),
}

impl Decision {
    fn of(method: Method, body: Bytes, response: &Bytes) -> Option<Self> {
        match method {
            Method::AnswerRequest => AnswerRequest::decode_body(body).ok().map(Self::Answer),
            Method::Block => Block::decode_body(body).ok().map(Self::Block),
            Method::ChangeSettings => ChangeSettings::decode_body(body).ok().map(Self::Settings),
            Method::ChangeMembers => ChangeMembers::decode_body(body).ok().map(Self::Members),
            Method::MarkThread => MarkThread::decode_body(body).ok().map(Self::Thread),
            Method::Join => Some(Self::Join(
                Join::decode_body(body).ok()?.conversation,
                Joined::decode_body(response.clone()).ok()?,
            )),
            _ => None,
        }
    }
}

/// Returns whether a mark removes the first unread reply of a thread. Thread 0 means all threads.
fn removes(mark: &MarkThread, reply: &UnreadMention) -> bool {
    (reply.seq <= mark.read && [Seq(0), reply.thread].contains(&mark.thread))
        || (mark.follow == Some(false) && mark.thread == reply.thread)
}

#[derive(Debug)]
struct Waiting {
    call: CallId,
    method: Method,
    decision: Decision,
    response: Bytes,
    /// The session of the response. The node of another session may not have the change yet.
    session: Option<ConnectionId>,
    accepted_ms: u64,
    next_heartbeat_ms: u64,
    deadline_ms: u64,
}

/// Commands that the server has accepted, and that wait for an inbox entry.
#[derive(Debug, Default)]
pub(crate) struct Calls(Vec<Waiting>);

impl Calls {
    /// Answers a command with the server's response. If its effect arrives in an inbox entry, the
    /// answer waits for that.
    pub(crate) fn answered(&mut self, io: &mut Io, base: &mut Base, call: CallId, asked: Asked, response: Response) {
        if response.code != ErrorCode::None {
            return io.done(call, Err(refusal_of(asked.method, &response)));
        }
        if is_misdirected(base, &asked, &response.body) {
            let message =
                "the server has answered with another conversation than the one that it was to create".to_owned();
            return io.done(call, Err(Error::refused(ErrorCode::Malformed, message)));
        }
        encryption::request_accepted(io, base, &asked, &response.body);
        take_answer(io, base, &asked, &response.body);
        let Asked { method, body, .. } = asked;
        let response = response.body;
        let Some(decision) = Decision::of(method, body, &response) else {
            return io.done_when_stored(call, Answer::Body(response));
        };
        let now_ms = io.now_ms();
        let session = base.exchange.session_id();
        self.0.push(Waiting {
            call,
            method,
            decision,
            response,
            session,
            accepted_ms: now_ms,
            next_heartbeat_ms: now_ms + ASK_AFTER_MS,
            deadline_ms: now_ms + TIMEOUT_MS,
        });
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        let now_ms = io.now_ms();
        for mut waiting in std::mem::take(&mut self.0) {
            let is_same_session = waiting.session == base.exchange.session_id();
            let is_replaced = is_same_session && base.exchange.inbox.has_all_before(waiting.accepted_ms + ASK_AFTER_MS);
            let lacks_counts = matches!(waiting.decision, Decision::Block(_)) && base.exchange.inbox.awaits_counts();
            if !lacks_counts && (is_replaced || is_listed(base, &waiting.decision)) {
                io.done_when_stored(waiting.call, Answer::Body(waiting.response));
            } else if let Decision::Thread(mark) = &waiting.decision
                && waiting.next_heartbeat_ms <= now_ms
            {
                apply_mark(io, base, mark);
                io.done_when_stored(waiting.call, Answer::Body(waiting.response));
            } else if io.is_overdue(waiting.deadline_ms) {
                io.done(waiting.call, Err(timed_out(waiting.method)));
            } else {
                if waiting.next_heartbeat_ms <= now_ms {
                    waiting.next_heartbeat_ms = now_ms + ASK_AFTER_MS;
                    io.emit(Output::Conversations(ConversationsEvent::NeedsInboxVersion));
                }
                io.wake_at(waiting.next_heartbeat_ms);
                self.0.push(waiting);
            }
        }
    }
}

/// Returns whether the server has named another conversation than the one that it was to create.
fn is_misdirected(base: &Base, asked: &Asked, body: &Bytes) -> bool {
    let me = base.table.me().account;
    let request = asked.body.clone();
    let meant = match asked.method {
        Method::CreateDirect => CreateDirect::decode_body(request).ok().map(|it| ConversationId::direct(me, it.peer)),
        Method::CreateGroupWith => {
            let encrypted = CreateGroupWith::decode_body(request).ok().filter(|it| it.is_encrypted);
            encrypted.map(|it| ConversationId::group(me, it.nonce))
        }
        _ => None,
    };
    meant.is_some_and(|id| ConversationInfo::decode_body(body.clone()).is_ok_and(|info| info.conversation != id))
}

fn apply_mark(io: &mut Io, base: &mut Base, mark: &MarkThread) {
    let id = mark.conversation;
    let threads = &mut base.table.edit(id).row.server_count.threads;
    let before = threads.clone();
    threads.retain(|reply| !removes(mark, reply));
    base.table.threads_changed(id, &before);
    base.table.store_row(io, id);
}

fn is_listed(base: &Base, decision: &Decision) -> bool {
    let row = |id: ConversationId| base.table.get(id).map(|conv| &conv.row);
    match decision {
        Decision::Settings(request) => row(request.conversation).is_some_and(|row| {
            request.changes.iter().all(|change| settings::is_applied(change, &row.title, &row.settings))
        }),
        Decision::Members(request) => row(request.conversation)
            .is_none_or(|row| request.changes.iter().all(|change| !row.asking.contains(&change.account))),
        Decision::Join(id, joined) => {
            row(*id).is_some_and(|row| row.role != Role::None || (joined.asked && row.standing == Standing::Asked))
        }
        Decision::Thread(mark) => {
            row(mark.conversation).is_none_or(|row| !row.server_count.threads.iter().any(|reply| removes(mark, reply)))
        }
        Decision::Block(block) => base.table.blocked().any(|account| account == block.account) == block.blocked,
        Decision::Answer(answer) => base.table.get(answer.conversation).is_some_and(|conv| {
            let standing = conv.row.standing;
            if answer.answer == RequestAnswer::Accept { standing.asked_by().is_none() } else { standing.is_unwanted() }
        }),
    }
}

/// Stores the conversations and accounts in an answer for the app, and a change of the own
/// profile. An invalid body is ignored here: the app gets the same body, and an error.
fn take_answer(io: &mut Io, base: &mut Base, asked: &Asked, body: &Bytes) {
    match asked.method {
        Method::CreateDirect
        | Method::CreateGroup
        | Method::CreateGroupWith
        | Method::ChangeMembers
        | Method::GetConversation => {
            let peer = (asked.method == Method::CreateDirect)
                .then(|| CreateDirect::decode_body(asked.body.clone()).ok().map(|create| create.peer))
                .flatten();
            if let Ok(info) = ConversationInfo::decode_body(body.clone()) {
                base.table.described(io, &info, peer);
            }
        }
        Method::Block => {
            if let Ok(block) = Block::decode_body(asked.body.clone()) {
                undone_blocks::decided(io, base, block.account);
            }
        }
        Method::SetProfile => {
            if let Ok(set) = SetProfile::decode_body(asked.body.clone()) {
                base.table.profiles_mut().own_changed(io, set);
            }
        }
        Method::FindByKey => {
            if let Ok(find) = FindByKey::decode_body(asked.body.clone())
                && let Ok(info) = ConversationInfo::decode_body(body.clone())
            {
                base.table.found_by_key(io, &info, &find.key);
            }
        }
        Method::GetProfiles | Method::FindUsers => {
            if let Ok(profiles) = Profiles::decode_body(body.clone()) {
                base.table.profiles_mut().store_profiles(io, profiles);
            }
        }
        Method::FindPeople => {
            for person in Body::decode_body(body.clone()).into_iter().flat_map(|all| FoundPeople::of(all).people) {
                base.table.profiles_mut().store_found(io, person.info);
            }
        }
        Method::BrowsePeople => {
            for info in Body::decode_body(body.clone()).into_iter().flat_map(|page| PeoplePage::of(page).people) {
                base.table.profiles_mut().store_found(io, info);
            }
        }
        Method::FindAccounts | Method::GetAccounts | Method::GetInvitations => {
            if let Ok(accounts) = Accounts::decode_body(body.clone()) {
                base.table.profiles_mut().take_accounts(io, accounts);
            }
            if asked.method == Method::GetAccounts
                && let Ok(get) = GetAccounts::decode_body(asked.body.clone())
            {
                base.table.profiles_mut().note_left_out(io, get.accounts.iter().map(|one| one.account));
            }
        }
        _ => {}
    }
}

impl Feature for Calls {
    fn link_event(&mut self, io: &mut Io, _: &mut Base, event: &LinkEvent) {
        match *event {
            LinkEvent::Resumed => self.0.iter_mut().for_each(|waiting| waiting.deadline_ms = io.now_ms() + TIMEOUT_MS),
            LinkEvent::Closed(code) => {
                self.0.drain(..).for_each(|waiting| io.done(waiting.call, Err(Error::Closed(code))));
            }
            _ => {}
        }
    }
}
