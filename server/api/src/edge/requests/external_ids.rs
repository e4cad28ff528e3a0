//! Finds conversations and users by the ids that the account's backend has for them.

use rove_core::command::app::conversation_of;
use rove_core::conversation::{ReadError, read};
use rove_core::directory::DirectoryError;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{ConversationInfo, FindByKey, FindUsers, Profiles};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::CallError;

use super::control::{self, Reply};
use super::{policy, profiles};
use crate::edge::session::Session;

pub(super) async fn find_by_key(session: &Session, FindByKey { key, .. }: FindByKey) -> Reply<ConversationInfo> {
    let backend = policy::backend_of(session, session.account()).await?.ok_or(ErrorCode::NotFound)?;
    let first = conversation_of(backend, &key);
    let partition = session.node.partition_of(first);
    // The backend may just have created the conversation, or given its key to a new one.
    session.node.catch_up(partition).await.map_err(CallError::code)?;
    let account = session.account();
    let found = session.node.read(move |state| -> Result<_, ReadError> {
        let id = read::app::current(state, partition, first)?;
        let is_withdrawn = read::member(state, partition, id, account)?.is_some_and(|member| member.is_withdrawn());
        Ok((!is_withdrawn).then_some(id))
    });
    let id = control::state(found.await)?.ok_or(ErrorCode::NotFound)?;
    control::describe(session, id, AccountId(0)).await
}

pub(super) async fn find_users(session: &Session, FindUsers { users, .. }: FindUsers) -> Reply<Profiles> {
    let backend = policy::backend_of(session, session.account()).await?;
    let wanted = if backend.is_some() { users.len() } else { 0 };
    let backend = backend.unwrap_or_default();
    profiles::describe(session, wanted, move |directory| {
        let found = users.iter().filter_map(|one| directory.app_user(backend, &one.user_id).transpose());
        directory.accounts(&found.map(|user| Ok(user?.account)).collect::<Result<Vec<_>, DirectoryError>>()?)
    })
    .await
}
