//! Reads the facts that [`rove_core::policy`] needs for a request, and finds a user's backend.

use rove_core::conversation::{ReadError, Standing, View, read};
use rove_core::policy::{Action, common_backend};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::{ErrorCode, Role};
use rove_server_node::engine::CallError;

use super::control;
use crate::edge::session::Session;

/// Refuses a direct conversation unless it exists: clients also open one with `CreateDirect`.
pub(super) async fn check_direct(session: &Session, id: ConversationId) -> Result<(), ErrorCode> {
    let Err(refusal) = session.check(Action::CreateConversation) else { return Ok(()) };
    // A block creates the rows of a conversation, but no event.
    view(session, id).await?.filter(|view| view.row.head > Seq(0)).map(drop).ok_or(refusal)
}

/// Refuses to leave, and to add accounts. Changes of roles and removals of others pass.
pub(super) async fn check_members(
    session: &Session,
    id: ConversationId,
    changes: &[(AccountId, Role)],
) -> Result<(), ErrorCode> {
    if changes.contains(&(session.account(), Role::None)) {
        session.check(Action::Leave)?;
    }
    let Err(refusal) = session.check(Action::AddMember) else { return Ok(()) };
    let mut named: Vec<AccountId> = changes.iter().filter(|(_, role)| *role != Role::None).map(|one| one.0).collect();
    if named.is_empty() {
        return Ok(());
    }
    // Otherwise the answer would tell an outsider who is a member.
    named.push(session.account());
    let partition = session.node.partition_of(id);
    session.node.catch_up(partition).await.map_err(CallError::code)?;
    let are_members = session.node.read(move |state| {
        named.into_iter().try_fold(true, |all, account| -> Result<_, ReadError> {
            Ok(all && read::member(state, partition, id, account)?.is_some_and(|row| row.is_member()))
        })
    });
    if control::state(are_members.await)? { Ok(()) } else { Err(refusal) }
}

/// Refuses to decline a request or an invitation. Withdrawing the own request to join passes.
pub(super) async fn check_decline(session: &Session, id: ConversationId) -> Result<(), ErrorCode> {
    let Err(refusal) = session.check(Action::Decline) else { return Ok(()) };
    view(session, id).await?.filter(|view| view.member.standing == Standing::Asked).map(drop).ok_or(refusal)
}

pub(super) async fn view(session: &Session, id: ConversationId) -> Result<Option<View>, ErrorCode> {
    let account = session.account();
    let partition = session.node.partition_of(id);
    session.node.catch_up(partition).await.map_err(CallError::code)?;
    control::state(session.node.read(move |state| View::read(state, partition, id, account)).await)
}

/// Returns the backend of which `account` is a user.
pub(super) async fn backend_of(session: &Session, account: AccountId) -> Result<Option<AccountId>, ErrorCode> {
    let user = session.node.read_directory(move |rows| rows.app_user_of(account));
    Ok(control::directory(user.await)?.map(|user| user.backend))
}

async fn backends_of(session: &Session, accounts: Vec<AccountId>) -> Result<Vec<Option<AccountId>>, ErrorCode> {
    let backends = session.node.read_directory(move |rows| {
        accounts.into_iter().map(|account| Ok(rows.app_user_of(account)?.map(|user| user.backend))).collect()
    });
    control::directory(backends.await)
}

/// Returns the backend of a new conversation of the session's account with these others.
pub(super) async fn backend_for(
    session: &Session,
    id: ConversationId,
    others: Vec<AccountId>,
) -> Result<Option<AccountId>, ErrorCode> {
    let backends = backends_of(session, [vec![session.account()], others].concat()).await?;
    match common_backend(session.edge.hub.policy(), backends) {
        Ok(backend) => Ok(backend),
        // Clients also open an existing conversation with the request that creates it.
        Err(_) => {
            view(session, id).await?.filter(|view| view.row.head > Seq(0)).map(|_| None).ok_or(ErrorCode::Forbidden)
        }
    }
}

/// Returns whether one of these accounts is a user of a backend that the conversation does not
/// belong to, and is no member yet.
async fn leaves_backend(session: &Session, id: ConversationId, accounts: Vec<AccountId>) -> Result<bool, ErrorCode> {
    if session.edge.hub.policy().cross_backends || accounts.is_empty() {
        return Ok(false);
    }
    let backends = backends_of(session, accounts.clone()).await?;
    let users: Vec<_> = accounts.into_iter().zip(backends).filter(|(_, backend)| backend.is_some()).collect();
    if users.is_empty() {
        return Ok(false);
    }
    let partition = session.node.partition_of(id);
    session.node.catch_up(partition).await.map_err(CallError::code)?;
    let leaves = session.node.read(move |state| -> Result<bool, ReadError> {
        let Some(row) = read::conversation(state, partition, id)? else { return Ok(false) };
        for (account, _) in users.into_iter().filter(|(_, backend)| *backend != row.backend()) {
            if !read::member(state, partition, id, account)?.is_some_and(|member| member.is_member()) {
                return Ok(true);
            }
        }
        Ok(false)
    });
    control::state(leaves.await)
}

/// Refuses to add the users of another backend. An outsider gets the same answer in any case.
pub(super) async fn check_newcomers(
    session: &Session,
    id: ConversationId,
    accounts: Vec<AccountId>,
) -> Result<(), ErrorCode> {
    if !leaves_backend(session, id, accounts).await? {
        return Ok(());
    }
    Err(if view(session, id).await?.is_some() { ErrorCode::Forbidden } else { ErrorCode::NotFound })
}

/// Treats the link of a group outside of the account's backend as a wrong one.
pub(super) async fn check_link(session: &Session, id: ConversationId) -> Result<(), ErrorCode> {
    session.check(Action::UseLink)?;
    if leaves_backend(session, id, vec![session.account()]).await? { Err(ErrorCode::NotFound) } else { Ok(()) }
}
