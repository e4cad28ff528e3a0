//! Answers the requests for the vaults, archives and verifications of an account.

use rove_core::command::{VaultChange, privacy_home};
use rove_core::conversation::{ReadError, archive_part, vault, verifications};
use rove_protocol::message::{ArchivePart, GetArchive, GetVault, GetVerifications, Vault, Verifications};
use rove_protocol::registry::ErrorCode;

use super::control::{self, Refusal, Reply};
use super::keys;
use crate::edge::session::Session;

pub(super) async fn get_verifications(session: &Session, _: GetVerifications) -> Reply<Verifications> {
    let account = session.account();
    let node = &session.node;
    let partition = node.partition_of(privacy_home(account));
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| verifications(state, partition, account));
    Ok(control::state(read.await)?)
}

/// Checks that the device may make a change, and counts it.
pub(super) async fn check(session: &Session, change: &VaultChange) -> Result<(), Refusal> {
    let needs_keys = match *change {
        // The id of a vault proves its code, because no response has it.
        VaultChange::Mark { id, .. } => id.is_none(),
        // The new device of a link writes to its vault.
        VaultChange::Put { is_lasting, .. } | VaultChange::Part { is_lasting, .. } => is_lasting,
        _ => true,
    };
    if needs_keys {
        keys::must_have_keys(session).await?;
    }
    if !matches!(change, VaultChange::Mark { .. }) {
        session.edge.hub.limits().archive_part(session.account(), session.node.now_ms())?;
    }
    Ok(())
}

pub(super) async fn get_vault(session: &Session, get: GetVault) -> Reply<Vault> {
    let actor = session.actor();
    let node = &session.node;
    let partition = node.partition_of(privacy_home(actor.account));
    let now_ms = node.now_ms();
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| vault(state, partition, actor, get.id, now_ms));
    let found = control::state(read.await)?.ok_or(ErrorCode::NotFound)?;
    Ok(found)
}

pub(super) async fn get_part(session: &Session, get: GetArchive) -> Reply<ArchivePart> {
    let account = session.account();
    let node = &session.node;
    let partition = node.partition_of(privacy_home(account));
    let absent = |found: &Result<Option<ArchivePart>, ReadError>| matches!(found, Ok(None));
    let read = node.read_linearizable(partition, absent, move |state| archive_part(state, partition, account, &get));
    Ok(control::state(read.await)?.ok_or(ErrorCode::NotFound)?)
}
