//! The commands and reads that many requests share, and the requests that need no more than these.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rove_core::conversation::{ReadError, View};
use rove_core::directory::{AccountRow, AccountState, DirectoryError, DirectoryRead, HandleLookup};
pub(in crate::edge) use rove_core::streams::Refusal;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{
    AccountInfo, Accounts, ConversationInfo, FindAccounts, GetAccounts, GetConversation, PushRegistered, RegisterPush,
    Watch,
};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::{CallError, LogCommand, ProposeError};

use super::policy;
use crate::edge::entitlement;
use crate::edge::fellows::findable;
use crate::edge::session::Session;

/// Time limit for a command. Normally the node answers or fails much sooner.
pub(in crate::edge) const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// The result of a request.
pub(super) type Reply<T> = Result<T, Refusal>;

pub(super) async fn register_push(session: &Session, register: RegisterPush) -> Reply<PushRegistered> {
    let push = session.edge.config.push.as_ref().ok_or(ErrorCode::Unsupported)?;
    let reader = push.handle_request(session.actor(), &register).await.map_err(|error| error.code)?;
    Ok(PushRegistered { reader })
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

pub(super) async fn get_conversation(session: &Session, get: GetConversation) -> Reply<ConversationInfo> {
    describe(session, get.conversation, get.after).await
}

/// Returns a conversation with a page of its members.
pub(super) async fn describe(session: &Session, id: ConversationId, after: AccountId) -> Reply<ConversationInfo> {
    let partition = session.node.partition_of(id);
    let account = session.account();
    let absent = |found: &Result<Option<ConversationInfo>, ReadError>| matches!(found, Ok(None));
    let described = session.node.read_linearizable(partition, absent, move |state| {
        View::read(state, partition, id, account)?
            .map(|view| view.describe(state, (partition, id), account, after))
            .transpose()
    });
    state(described.await)?.ok_or(ErrorCode::NotFound.into())
}

pub(super) async fn find_accounts(session: &Session, find: FindAccounts) -> Reply<Accounts> {
    // An invalid handle belongs to no account.
    let handles: Vec<HandleLookup> =
        find.handles.iter().filter_map(|one| HandleLookup::parse(&one.handle).ok()).collect();
    let found = search(session, handles.len(), move |directory| {
        handles.iter().filter_map(|handle| handle.find(directory).transpose()).collect()
    });
    Ok(accounts(found.await?))
}

pub(super) async fn get_accounts(session: &Session, get: GetAccounts) -> Reply<Accounts> {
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

pub(super) fn accounts(found: Vec<AccountRow>) -> Accounts {
    let info = |row: AccountRow| AccountInfo { account: row.id, handle: row.handle, name: row.name };
    Accounts { accounts: found.into_iter().map(info).collect() }
}

pub(super) async fn watch(session: &Arc<Session>, watch: Watch) -> Reply<()> {
    let mut wanted: BTreeSet<AccountId> = watch.accounts.iter().map(|one| one.account).collect();
    let mut watched = session.subscriber.watched.lock().await;
    // A backend joins every new conversation, and each would make all its watchers check again.
    if let Some(backend) = policy::backend_of(session, session.account()).await? {
        wanted.remove(&backend);
    }
    let shown = entitlement::shown(session, wanted.clone()).await?;
    session.edge.hub.watch(&session.subscriber, &wanted, &wanted - &shown);
    *watched = wanted;
    Ok(())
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
