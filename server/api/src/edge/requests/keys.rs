//! Answers the requests of end-to-end encryption: keys, rosters and commits.

use bytes::Bytes;
use rove_core::command::{CommitParts, ConversationCommand};
use rove_core::conversation::{ReadError, read};
use rove_core::directory::{self, DirectoryCommand, DirectoryError, DirectoryOutcome};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::message::{
    AccountKeys, Body as _, ClaimKeys, ClaimedKeys, CommitPart, FetchCommit, FetchWelcome, FindWelcome, FoundCommit,
    FoundWelcome, GetKeys, GetRoster, PutKeys, Roster,
};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::CallError;
use rove_server_node::storage::state::StateSnapshot;

use super::changes;
use super::control::{self, Refusal, Reply};
use crate::edge::session::Session;
use crate::ownership;

pub(super) async fn put_keys(session: &Session, mut put: PutKeys) -> Reply<()> {
    if session.edge.key_reset_needs_proof() {
        check_proof(session, &mut put).await?;
    }
    // A refusal counts only as a call. Otherwise a stolen session could use up this limit for all
    // devices of the account.
    session.edge.hub.limits().put_keys(session.account(), session.node.now_ms())?;
    // The node returns the outcome only after every partition has applied the gate.
    match control::run(session, &DirectoryCommand::put_keys(session.actor(), &put)).await? {
        DirectoryOutcome::Failed(code) => Err(code.into()),
        _ => Ok(()),
    }
}

/// Refuses a reset without a permit. It also refuses a leaf that only names the identity key,
/// because its packages could bring another identity to the account's contacts.
async fn check_proof(session: &Session, put: &mut PutKeys) -> Result<(), ErrorCode> {
    let node = &session.node;
    let actor = session.actor();
    let now_ms = session.node.now_ms();
    node.catch_up_directory().await.map_err(CallError::code)?;
    let read = node.read_directory(move |rows| -> Result<_, DirectoryError> {
        let Some(identity) = rows.identity_key(actor.account)? else { return Ok((None, false)) };
        Ok((Some(identity.key), ownership::may_reset(rows, actor, &identity.key, now_ms)?))
    });
    let (identity, may_reset) = control::directory(read.await)?;
    // The log must not replace another identity than the one that is checked here.
    put.replaces = put.replaces.filter(|replaced| identity == Some(*replaced));
    if identity == Some(put.identity) {
        let is_signed = ownership::is_signed(&put.last_resort, actor, &put.identity, &put.leaf);
        if is_signed { Ok(()) } else { Err(ErrorCode::NoKeys) }
    } else if put.replaces.is_none() || may_reset {
        Ok(())
    } else {
        Err(ErrorCode::NoKeys)
    }
}

/// Refuses a device that has not shown the identity key of its account.
pub(super) async fn must_have_keys(session: &Session) -> Result<(), ErrorCode> {
    let node = &session.node;
    let actor = session.actor();
    node.catch_up_directory().await.map_err(CallError::code)?;
    let has_keys = node.read_directory(move |rows| ownership::has_keys(rows, actor));
    if control::directory(has_keys.await)? { Ok(()) } else { Err(ErrorCode::NoKeys) }
}

pub(super) async fn get_keys(session: &Session, GetKeys { account, .. }: GetKeys) -> Reply<AccountKeys> {
    let node = &session.node;
    let actor = session.actor();
    if account != actor.account {
        control::must_exist(session, vec![account]).await?;
    }
    node.catch_up_directory().await.map_err(CallError::code)?;
    let keys = node.read_directory(move |rows| directory::account_keys(rows, actor, account));
    Ok(control::directory(keys.await)??)
}

pub(super) async fn claim_keys(session: &Session, claim: ClaimKeys) -> Reply<ClaimedKeys> {
    session.edge.hub.limits().claim_keys(session.account(), claim.devices.len(), session.node.now_ms())?;
    let (_, members) = roster(session, claim.conversation).await?;
    let outcome = control::run(session, &DirectoryCommand::claim_keys(session.actor(), members, &claim)).await?;
    Ok(directory::claimed_keys(outcome)?)
}

pub(super) async fn get_roster(session: &Session, GetRoster { conversation, after, .. }: GetRoster) -> Reply<Roster> {
    let (numbers, members) = roster(session, conversation).await?;
    session.node.catch_up_directory().await.map_err(CallError::code)?;
    let page = session.node.read_directory(move |rows| directory::roster_page(rows, numbers, &members, after));
    Ok(control::directory(page.await)?)
}

pub(super) async fn fetch_commit(session: &Session, fetch: FetchCommit) -> Reply<FoundCommit> {
    let id = fetch.conversation;
    let actor = session.actor();
    let found = newest(session, id, move |state, partition| read::fetch_commit(state, partition, actor, &fetch));
    Ok(found.await?)
}

pub(super) async fn fetch_welcome(session: &Session, FetchWelcome(fetch): FetchWelcome) -> Reply<FoundCommit> {
    let id = fetch.conversation;
    let actor = session.actor();
    let found = newest(session, id, move |state, partition| read::fetch_welcome(state, partition, actor, &fetch));
    Ok(found.await?)
}

pub(super) async fn find_welcome(
    session: &Session,
    FindWelcome { conversation: id, .. }: FindWelcome,
) -> Reply<FoundWelcome> {
    let actor = session.actor();
    let found = newest(session, id, move |state, partition| read::find_welcome(state, (partition, id), actor));
    Ok(found.await?)
}

/// Adds a part to the commit of the session. Returns the command after the last one.
///
/// The first part pays for the whole commit. If a limit refused a later one, a busy account would
/// never get all parts through.
pub(super) fn take_part(session: &Session, body: Bytes) -> Result<Option<ConversationCommand>, Refusal> {
    let mut parts = session.commit.lock();
    let part = CommitPart::decode_body(body).map_err(|error| Refusal::from(error.code())).and_then(|part| {
        if part.offset == 0 {
            session.edge.hub.limits().commit(session.account(), part.size as usize, session.node.now_ms())?;
        }
        Ok(part)
    });
    let part = part.inspect_err(|_| *parts = CommitParts::default())?;
    Ok(parts.push(session.actor(), &part)?)
}

/// Answers a part of a commit. `taken` is the result of [`take_part`].
pub(super) async fn commit(session: &Session, taken: Result<Option<ConversationCommand>, Refusal>) -> Reply<()> {
    let Some(command) = taken? else { return Ok(()) };
    let reply = changes::propose(session, &command).await;
    let stats = session.edge.stats();
    match &reply {
        Ok(_) => _ = stats.encryption_commits.inc(),
        Err(refusal) if refusal.code == ErrorCode::WrongEpoch => _ = stats.encryption_commits_outdated.inc(),
        Err(_) => {}
    }
    reply.map(drop)
}

async fn roster(session: &Session, id: ConversationId) -> Result<(Roster, Vec<AccountId>), ErrorCode> {
    let account = session.account();
    newest(session, id, move |state, partition| read::roster(state, (partition, id), account)).await
}

/// Reads one moment of a conversation's partition, which has everything acknowledged by now.
async fn newest<T: Send + 'static>(
    session: &Session,
    id: ConversationId,
    read: impl FnOnce(&StateSnapshot<'_>, PartitionId) -> Result<Result<T, ErrorCode>, ReadError> + Send + 'static,
) -> Result<T, ErrorCode> {
    let partition = session.node.partition_of(id);
    session.node.catch_up(partition).await.map_err(CallError::code)?;
    control::state(session.node.read(move |state| read(&state.snapshot(), partition)).await)?
}
