//! Answers the requests of a session. Each request gets exactly one response.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rove_core::apply_version::WITH_MESSAGE_COUNTS;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::{ReadError, View, read};
use rove_core::directory::{AccountRow, AccountState, DirectoryError, DirectoryRead, HandleLookup};
use rove_core::policy::Action;
pub(super) use rove_core::streams::Refusal;
use rove_core::versioned::RowField;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, RequestId};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountInfo, Accounts, AnswerRequest, Block, Body, ChangeMembers, ConversationInfo, CreateDirect, CreateGroup,
    CreateGroupWith, Event, FindAccounts, GetAccounts, GetConversation, GetPrivacy, GetProfiles, MemberChange,
    MembersChanged, NewTokens, PushRegistered, RegisterPush, Report, Request, Response, SetPreferences, SetPrivacy,
    SetProfile, Watch,
};
use rove_protocol::registry::{ErrorCode, Method, Role};
use rove_protocol::wire::List;

use super::deliveries;
use super::entitlement;
use super::fellows::findable;
use super::find_people;
use super::groups;
use super::keys;
use super::people;
use super::policy;
use super::profiles;
use super::session::Session;
use super::tokens;
use super::vaults;
use crate::engine::{CallError, ProposeError};
use crate::limits::TooOften;
use crate::limits::table::CALL_BYTES;

/// Time limit for a command. Normally the node answers or fails much sooner.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Size limit of a response body: a frame without the fields around the body.
const ANSWER_BYTES: usize = limits::FRAME - 64;

impl From<TooOften> for Refusal {
    fn from(TooOften(wait_ms): TooOften) -> Self {
        Self { code: ErrorCode::RateLimited, retry_after_ms: u32::try_from(wait_ms).unwrap_or(u32::MAX) }
    }
}

/// The body of a response.
pub(super) type Reply = Result<Vec<u8>, Refusal>;

/// Returns the future of the response. The parts of a commit are joined at once, so in the order of
/// their requests.
pub(super) fn answer(session: Arc<Session>, request: Request) -> impl Future<Output = Response> + Send {
    let part = (request.method == Method::Commit).then(|| Box::new(keys::take_part(&session, request.body.clone())));
    async move {
        let id = request.id;
        let reply = match part {
            Some(part) => keys::commit(&session, *part).await,
            None => dispatch(&session, request).await,
        };
        response(id, reply)
    }
}

fn response(id: RequestId, reply: Reply) -> Response {
    let Refusal { code, retry_after_ms } = match reply {
        Ok(body) if body.len() <= ANSWER_BYTES => {
            return Response { id, code: ErrorCode::None, retry_after_ms: 0, body: body.into() };
        }
        // Names can be so long that not all accounts fit. The client must request fewer.
        Ok(_) => ErrorCode::LimitExceeded.into(),
        Err(refusal) => refusal,
    };
    Response { id, code, retry_after_ms, body: Bytes::new() }
}

async fn dispatch(session: &Arc<Session>, request: Request) -> Reply {
    let body = request.body;
    // These opaque bodies name no accounts, and have limits of their own.
    let is_bulk =
        [Method::PutKeys, Method::PutVault, Method::PutArchive, Method::PutVerifications].contains(&request.method);
    let calls = if is_bulk { 1 } else { 1 + (body.len() / CALL_BYTES) as u64 };
    session.edge.hub.limits().call(session.account(), calls, session.node.now_ms())?;
    let code = |error: DecodeError| error.code();
    match request.method {
        Method::CreateDirect => create_direct(session, CreateDirect::decode_body(body).map_err(code)?).await,
        Method::CreateGroup => {
            let CreateGroup { nonce, title, members } = Body::decode_body(body).map_err(code)?;
            create_group(session, CreateGroupWith::new(nonce, title, members, false, false)).await
        }
        Method::CreateGroupWith => create_group(session, Body::decode_body(body).map_err(code)?).await,
        Method::ChangeMembers => change_members(session, ChangeMembers::decode_body(body).map_err(code)?).await,
        Method::GetConversation => get_conversation(session, GetConversation::decode_body(body).map_err(code)?).await,
        Method::GetInvitations => people::invitations(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindAccounts => find_accounts(session, FindAccounts::decode_body(body).map_err(code)?).await,
        Method::GetAccounts => get_accounts(session, GetAccounts::decode_body(body).map_err(code)?).await,
        Method::Watch => watch(session, Watch::decode_body(body).map_err(code)?).await,
        Method::AnswerRequest => people::answer_request(session, AnswerRequest::decode_body(body).map_err(code)?).await,
        Method::Block => people::block(session, Block::decode_body(body).map_err(code)?).await,
        Method::Report => people::report(session, Report::decode_body(body).map_err(code)?).await,
        Method::ReportWith => people::report_with(session, Body::decode_body(body).map_err(code)?).await,
        Method::SetPrivacy => people::set_privacy(session, SetPrivacy::decode_body(body).map_err(code)?).await,
        Method::GetPrivacy => {
            GetPrivacy::decode_body(body).map_err(code)?;
            people::get_privacy(session).await
        }
        Method::ChangeSettings => groups::change_settings(session, Body::decode_body(body).map_err(code)?).await,
        Method::Join => groups::join(session, Body::decode_body(body).map_err(code)?).await,
        Method::PreviewLink => groups::preview_link(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetThreads => groups::get_threads(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetErasures => groups::get_erasures(session, Body::decode_body(body).map_err(code)?).await,
        Method::MarkThread => groups::mark_thread(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindPeople => find_people::find(session, Body::decode_body(body).map_err(code)?).await,
        Method::MarkDelivered => deliveries::mark(session, Body::decode_body(body).map_err(code)?).await,
        Method::SetProfile => profiles::set(session, SetProfile::decode_body(body).map_err(code)?).await,
        Method::GetProfiles => profiles::get(session, GetProfiles::decode_body(body).map_err(code)?).await,
        Method::RegisterPush => register_push(session, RegisterPush::decode_body(body).map_err(code)?).await,
        Method::SetPreferences => set_preferences(session, SetPreferences::decode_body(body).map_err(code)?).await,
        Method::Search => super::search::answer(session, Body::decode_body(body).map_err(code)?).await,
        Method::PutKeys => keys::put_keys(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetKeys => keys::get_keys(session, Body::decode_body(body).map_err(code)?).await,
        Method::ClaimKeys => keys::claim_keys(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetRoster => keys::get_roster(session, Body::decode_body(body).map_err(code)?).await,
        Method::FetchCommit => keys::fetch_commit(session, Body::decode_body(body).map_err(code)?).await,
        Method::FetchWelcome => keys::fetch_welcome(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindWelcome => keys::find_welcome(session, Body::decode_body(body).map_err(code)?).await,
        Method::PutVault | Method::GetVault | Method::MarkVault | Method::PutArchive | Method::GetArchive => {
            vaults::answer(session, request.method, body).await
        }
        Method::GetVerifications => vaults::get_verifications(session, Body::decode_body(body).map_err(code)?).await,
        Method::PutVerifications => vaults::put_verifications(session, Body::decode_body(body).map_err(code)?).await,
        Method::NewTokens => {
            NewTokens::decode_body(body).map_err(code)?;
            tokens::issue(session).await
        }
        _ => Err(ErrorCode::Unsupported.into()),
    }
}

async fn create_direct(session: &Session, create: CreateDirect) -> Reply {
    let id = ConversationId::direct(session.account(), create.peer);
    policy::check_direct(session, id).await?;
    must_exist(session, vec![create.peer]).await?;
    let command = ConversationCommand::CreateDirect { actor: session.actor(), peer: create.peer };
    let command = people::asking(session, vec![create.peer], command).await?;
    let command = policy::for_backend(session, &[session.account(), create.peer], command).await?;
    propose(session, id, &command).await
}

async fn create_group(session: &Session, create: CreateGroupWith) -> Reply {
    session.check(Action::CreateConversation)?;
    if create.shares_history {
        groups::must_share_history(session)?;
    }
    if create.is_encrypted {
        session.check(Action::Encrypt)?;
        keys::must_encrypt(session).await?;
        if create.shares_history {
            return Err(ErrorCode::InvalidArgument.into());
        }
    }
    let members = changes(&create.members);
    session.edge.hub.limits().change(session.account(), members.len(), session.node.now_ms())?;
    let accounts: Vec<AccountId> = members.iter().map(|(account, _)| *account).collect();
    must_exist(session, accounts.clone()).await?;
    let id = ConversationId::group(session.account(), create.nonce);
    let command =
        ConversationCommand::CreateGroup { actor: session.actor(), nonce: create.nonce, title: create.title, members };
    let mut command = people::asking(session, accounts, command).await?;
    if create.shares_history {
        command = ConversationCommand::WithHistory { command: Box::new(command) };
    } else if create.is_encrypted {
        command = ConversationCommand::Encrypted { command: Box::new(command) };
    }
    let command = policy::for_backend(session, &[session.account()], command).await?;
    match propose(session, id, &command).await {
        // The group exists, and its creator has left. Return the part that the creator may still
        // see.
        Err(Refusal { code: ErrorCode::Forbidden, .. }) => describe(session, id, AccountId(0)).await,
        answer => answer,
    }
}

async fn change_members(session: &Session, change: ChangeMembers) -> Reply {
    let changes = changes(&change.changes);
    policy::check_members(session, change.conversation, &changes).await?;
    // No rate limit keeps an account from leaving.
    if changes != [(session.account(), Role::None)] {
        session.edge.hub.limits().change(session.account(), changes.len(), session.node.now_ms())?;
    }
    let coming: Vec<AccountId> =
        changes.iter().filter(|(_, role)| *role != Role::None).map(|(account, _)| *account).collect();
    must_exist(session, coming.clone()).await?;
    let conversation = change.conversation;
    let command = ConversationCommand::ChangeMembers { actor: session.actor(), conversation, changes: changes.clone() };
    let command = people::asking(session, coming, command).await?;
    let answer = propose(session, conversation, &command).await;
    // The log rejects every command of an account that has left, even a repeat of its departure.
    if answer == Err(ErrorCode::Forbidden.into()) && left_by(session, conversation, changes).await? {
        return describe(session, conversation, AccountId(0)).await;
    }
    answer
}

/// Returns whether the account left the conversation with these changes. It may have been removed
/// by anyone, but changes of other members must come from the same request of the account.
async fn left_by(session: &Session, id: ConversationId, changes: Vec<(AccountId, Role)>) -> Result<bool, ErrorCode> {
    let partition = session.node.partition_of(id);
    let account = session.account();
    let read = session.node.read(move |state| -> Result<bool, ReadError> {
        let Some(left) = read::member(state, partition, id, account)?.and_then(|member| member.left) else {
            return Ok(false);
        };
        if !changes.contains(&(account, Role::None)) {
            return Ok(false);
        }
        let Some(event) = read::event(state, partition, id, left)? else { return Ok(false) };
        let Ok(event) = Event::decode_body(event.body) else { return Ok(false) };
        let made = MembersChanged::decode_body(event.body).map(|made| made.changes).unwrap_or_default();
        let is_made =
            |(of, role): &(AccountId, Role)| made.iter().any(|change| (change.account, change.role) == (*of, *role));
        Ok(changes.iter().all(|change| change.0 == account || (event.author == account && is_made(change))))
    });
    state(read.await)
}

fn changes(members: &List<MemberChange>) -> Vec<(AccountId, Role)> {
    members.iter().map(|change| (change.account, change.role)).collect()
}

async fn set_preferences(session: &Session, set: SetPreferences) -> Reply {
    // Older nodes cannot decode this command.
    if session.node.apply_version() < WITH_MESSAGE_COUNTS {
        return Err(ErrorCode::Unavailable.into());
    }
    let command = ConversationCommand::SetPreferences {
        conversation: set.conversation,
        account: session.account(),
        preferences: set.preferences.iter().map(RowField::from).collect(),
    };
    propose(session, set.conversation, &command).await
}

async fn register_push(session: &Session, register: RegisterPush) -> Reply {
    let push = session.edge.config.push.as_ref().ok_or(ErrorCode::Unsupported)?;
    let reader = push.handle_request(session.actor(), &register).await.map_err(|error| error.code)?;
    Ok(PushRegistered { reader }.encode_body())
}

/// Proposes a command, and returns the conversation if the outcome has one.
pub(super) async fn propose(session: &Session, id: ConversationId, command: &ConversationCommand) -> Reply {
    let node = &session.node;
    // Older nodes cannot decode the command.
    if node.apply_version() < command.first_version() {
        return Err(ErrorCode::Unavailable.into());
    }
    let answer = node.propose_conversation(node.partition_of(id), command).map_err(ProposeError::code)?;
    let Ok(Ok(outcome)) = tokio::time::timeout(ANSWER_WITHIN, answer).await else {
        return Err(ErrorCode::Unavailable.into());
    };
    match outcome {
        ConversationOutcome::Conversation(_) => describe(session, id, AccountId(0)).await,
        ConversationOutcome::Done => Ok(Vec::new()),
        ConversationOutcome::Failed(code) => Err(code.into()),
        // These commands never have such an outcome.
        ConversationOutcome::Posted(_)
        | ConversationOutcome::Refused(_)
        | ConversationOutcome::Fenced(_)
        | ConversationOutcome::Imported(_) => Err(ErrorCode::Internal.into()),
    }
}

async fn get_conversation(session: &Session, get: GetConversation) -> Reply {
    describe(session, get.conversation, get.after).await
}

/// Returns a conversation with a page of its members.
async fn describe(session: &Session, id: ConversationId, after: AccountId) -> Reply {
    let partition = session.node.partition_of(id);
    let account = session.account();
    let absent = |found: &Result<Option<ConversationInfo>, ReadError>| matches!(found, Ok(None));
    let described = session.node.read_linearizable(partition, absent, move |state| {
        View::read(state, partition, id, account)?
            .map(|view| view.describe(state, (partition, id), account, after))
            .transpose()
    });
    state(described.await)?.map(|info| info.encode_body()).ok_or(ErrorCode::NotFound.into())
}

async fn find_accounts(session: &Session, find: FindAccounts) -> Reply {
    // An invalid handle belongs to no account.
    let handles: Vec<HandleLookup> =
        find.handles.iter().filter_map(|one| HandleLookup::parse(&one.handle).ok()).collect();
    let found = search(session, handles.len(), move |directory| {
        handles.iter().filter_map(|handle| handle.find(directory).transpose()).collect()
    });
    Ok(accounts(found.await?))
}

async fn get_accounts(session: &Session, get: GetAccounts) -> Reply {
    let ids: Vec<AccountId> = get.accounts.iter().map(|one| one.account).collect();
    Ok(accounts(search(session, ids.len(), move |directory| directory.accounts(&ids)).await?))
}

/// Looks for `wanted` accounts, and counts those that do not exist or that the policy hides.
pub(super) async fn search(
    session: &Session,
    wanted: usize,
    find: impl FnOnce(&dyn DirectoryRead) -> Result<Vec<AccountRow>, DirectoryError> + Clone + Send + 'static,
) -> Result<Vec<AccountRow>, Refusal> {
    if wanted == 0 {
        return Ok(Vec::new());
    }
    let count = |unknown| session.edge.hub.limits().search(session.account(), unknown, session.node.now_ms());
    count(0)?;
    let absent =
        |found: &Result<Vec<AccountRow>, DirectoryError>| found.as_ref().is_ok_and(|found| found.len() < wanted);
    let mut found = directory(session.node.read_directory_linearizable(absent, find).await)?;
    let ids = found.iter().map(|row| row.id).collect();
    let shown = findable(&session.node, &session.edge.hub, session.account(), ids).await?;
    found.retain(|row| shown.contains(&row.id));
    count(wanted - found.len())?;
    Ok(found)
}

pub(super) fn accounts(found: Vec<AccountRow>) -> Vec<u8> {
    let info = |row: AccountRow| AccountInfo { account: row.id, handle: row.handle, name: row.name };
    Accounts { accounts: found.into_iter().map(info).collect() }.encode_body()
}

async fn watch(session: &Arc<Session>, watch: Watch) -> Reply {
    let mut wanted: BTreeSet<AccountId> = watch.accounts.iter().map(|one| one.account).collect();
    let mut watched = session.subscriber.watched.lock().await;
    // A back end joins every new conversation, and each would make all its watchers check again.
    if let Some(backend) = policy::backend_of(session, session.account()).await? {
        wanted.remove(&backend);
    }
    let shown = entitlement::shown(session, wanted.clone()).await?;
    session.edge.hub.watch(&session.subscriber, &wanted, &wanted - &shown);
    *watched = wanted;
    Ok(Vec::new())
}

/// Finds out whether the accounts in doubt show their presence to the session now. While this
/// fails, they are hidden.
pub(super) async fn watch_again(session: Arc<Session>) {
    let watched = session.subscriber.watched.lock().await;
    let doubted = session.subscriber.watch_again.take(&watched);
    if doubted.is_empty() {
        return;
    }
    let shown = entitlement::shown(&session, doubted.clone()).await;
    let shown = shown.inspect_err(|_| session.subscriber.watch_again.about_all()).unwrap_or_default();
    let hidden = session.edge.hub.hidden(&session.subscriber, &*watched - &doubted);
    session.edge.hub.hide(&session.subscriber, &watched, &hidden | &(&doubted - &shown));
}

/// Returns `NotFound` unless all of these accounts exist, and none is erased.
pub(super) async fn must_exist(session: &Session, accounts: Vec<AccountId>) -> Result<(), Refusal> {
    let wanted = accounts.len();
    let found = search(session, wanted, move |directory| directory.accounts(&accounts)).await?;
    let exist = found.iter().filter(|row| row.state != AccountState::Erased).count();
    if exist == wanted { Ok(()) } else { Err(ErrorCode::NotFound.into()) }
}

/// Logs a failed read of the directory and returns its error code.
pub(super) fn directory<T>(result: Result<Result<T, DirectoryError>, CallError>) -> Result<T, ErrorCode> {
    result.map_err(CallError::code)?.map_err(|error| {
        tracing::error!(%error, "the directory cannot be read");
        ErrorCode::Internal
    })
}

pub(super) fn state<T>(result: Result<Result<T, ReadError>, CallError>) -> Result<T, ErrorCode> {
    result.map_err(CallError::code)?.map_err(|error| {
        if error.is_temporary() {
            tracing::debug!(%error, "a request needs history from other nodes");
            return ErrorCode::Unavailable;
        }
        tracing::error!(%error, "conversation state cannot be read");
        ErrorCode::Internal
    })
}
