//! Answers the requests of a session. Each request gets exactly one response.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rove_core::conversation::{ReadError, View};
use rove_core::directory::{AccountRow, AccountState, DirectoryError, DirectoryRead, HandleLookup};
use rove_core::request::CommandDraft;
pub(in crate::edge) use rove_core::streams::Refusal;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::{AccountId, ConversationId, RequestId};
use rove_protocol::limits;
use rove_protocol::message::{
    AccountInfo, Accounts, Body, ConversationInfo, FindAccounts, GetAccounts, GetConversation, GetPrivacy, GetProfiles,
    NewTokens, PushRegistered, RegisterPush, Request, Response, SetProfile, Watch,
};
use rove_protocol::registry::{ErrorCode, Method};
use rove_server_node::engine::{CallError, LogCommand, ProposeError};
use rove_server_node::limits::table::CALL_BYTES;

use super::browse;
use super::changes;
use super::deliveries;
use super::external_ids;
use super::find_people;
use super::groups;
use super::keys;
use super::people;
use super::policy;
use super::profiles;
use super::team;
use super::tokens;
use super::vaults;
use crate::edge::entitlement;
use crate::edge::fellows::findable;
use crate::edge::session::Session;

/// Time limit for a command. Normally the node answers or fails much sooner.
pub(in crate::edge) const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Size limit of a response body: a frame without the fields around the body.
const ANSWER_BYTES: usize = limits::FRAME - 64;

/// The body of a response.
pub(super) type Reply = Result<Vec<u8>, Refusal>;

/// Returns the future of the response. The parts of a commit are joined at once, so in the order of
/// their requests.
pub(in crate::edge) fn answer(session: Arc<Session>, request: Request) -> impl Future<Output = Response> + Send {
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
    session.count_load(None);
    session.edge.hub.limits().call(session.account(), calls, session.node.now_ms())?;
    if let Some(draft) = CommandDraft::decode(session.actor(), request.method, &body)? {
        return changes::answer(session, draft).await;
    }
    let code = |error: DecodeError| error.code();
    match request.method {
        Method::GetConversation => get_conversation(session, GetConversation::decode_body(body).map_err(code)?).await,
        Method::GetInvitations => people::invitations(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindAccounts => find_accounts(session, FindAccounts::decode_body(body).map_err(code)?).await,
        Method::GetAccounts => get_accounts(session, GetAccounts::decode_body(body).map_err(code)?).await,
        Method::Watch => watch(session, Watch::decode_body(body).map_err(code)?).await,
        Method::GetPrivacy => {
            GetPrivacy::decode_body(body).map_err(code)?;
            people::get_privacy(session).await
        }
        Method::PreviewLink => groups::preview_link(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetThreads => groups::get_threads(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetErasures => groups::get_erasures(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindPeople => find_people::find(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindByKey => external_ids::find_by_key(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindUsers => external_ids::find_users(session, Body::decode_body(body).map_err(code)?).await,
        Method::BrowsePeople => browse::people(session, Body::decode_body(body).map_err(code)?).await,
        Method::BrowseGroups => browse::groups(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetTeam => team::get(session, Body::decode_body(body).map_err(code)?).await,
        Method::CreateSignUpLink => team::create_link(session, Body::decode_body(body).map_err(code)?).await,
        Method::RevokeSignUpLink => team::revoke_link(session, Body::decode_body(body).map_err(code)?).await,
        Method::SetAdmin => team::set_admin(session, Body::decode_body(body).map_err(code)?).await,
        Method::SetDefaultGroup => team::set_default_group(session, Body::decode_body(body).map_err(code)?).await,
        Method::MarkDelivered => deliveries::mark(session, Body::decode_body(body).map_err(code)?).await,
        Method::SetProfile => profiles::set(session, SetProfile::decode_body(body).map_err(code)?).await,
        Method::GetProfiles => profiles::get(session, GetProfiles::decode_body(body).map_err(code)?).await,
        Method::RegisterPush => register_push(session, RegisterPush::decode_body(body).map_err(code)?).await,
        Method::Search => super::search::answer(session, Body::decode_body(body).map_err(code)?).await,
        Method::PutKeys => keys::put_keys(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetKeys => keys::get_keys(session, Body::decode_body(body).map_err(code)?).await,
        Method::ClaimKeys => keys::claim_keys(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetRoster => keys::get_roster(session, Body::decode_body(body).map_err(code)?).await,
        Method::FetchCommit => keys::fetch_commit(session, Body::decode_body(body).map_err(code)?).await,
        Method::FetchWelcome => keys::fetch_welcome(session, Body::decode_body(body).map_err(code)?).await,
        Method::FindWelcome => keys::find_welcome(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetVault => vaults::get_vault(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetArchive => vaults::get_part(session, Body::decode_body(body).map_err(code)?).await,
        Method::GetVerifications => vaults::get_verifications(session, Body::decode_body(body).map_err(code)?).await,
        Method::NewTokens => {
            NewTokens::decode_body(body).map_err(code)?;
            tokens::issue(session).await
        }
        _ => Err(ErrorCode::Unsupported.into()),
    }
}

async fn register_push(session: &Session, register: RegisterPush) -> Reply {
    let push = session.edge.config.push.as_ref().ok_or(ErrorCode::Unsupported)?;
    let reader = push.handle_request(session.actor(), &register).await.map_err(|error| error.code)?;
    Ok(PushRegistered { reader }.encode_body())
}

/// Runs the command of a request, and returns its outcome.
pub(in crate::edge) async fn run<C: LogCommand>(session: &Session, command: &C) -> Result<C::Outcome, ErrorCode> {
    session.node.run_within(ANSWER_WITHIN, command).await.map_err(code_of)
}

fn code_of(error: CallError) -> ErrorCode {
    match error {
        // After `Unavailable`, a client would retry until its timeout.
        CallError::NotProposed(ProposeError::TooEarly(_)) => ErrorCode::Unsupported,
        _ => error.code(),
    }
}

async fn get_conversation(session: &Session, get: GetConversation) -> Reply {
    describe(session, get.conversation, get.after).await
}

/// Returns a conversation with a page of its members.
pub(super) async fn describe(session: &Session, id: ConversationId, after: AccountId) -> Reply {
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
pub(in crate::edge) async fn watch_again(session: Arc<Session>) {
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
pub(in crate::edge) fn directory<T>(result: Result<Result<T, DirectoryError>, CallError>) -> Result<T, ErrorCode> {
    result.map_err(CallError::code)?.map_err(|error| {
        tracing::error!(%error, "the directory cannot be read");
        ErrorCode::Internal
    })
}

pub(in crate::edge) fn state<T>(result: Result<Result<T, ReadError>, CallError>) -> Result<T, ErrorCode> {
    result.map_err(CallError::code)?.map_err(|error| {
        if error.is_temporary() {
            tracing::debug!(%error, "a request needs history from other nodes");
            return ErrorCode::Unavailable;
        }
        tracing::error!(%error, "conversation state cannot be read");
        ErrorCode::Internal
    })
}
