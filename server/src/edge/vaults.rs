//! Answers the requests for the vaults, archives and verifications of an account.

use std::sync::atomic::Ordering;

use bytes::Bytes;
use rove_core::apply_version::{WITH_ENCRYPTION, WITH_VERIFICATIONS};
use rove_core::command::{ConversationCommand, VaultChange, privacy_home};
use rove_core::conversation::{ReadError, archive_part, vault, verifications};
use rove_protocol::error::DecodeError;
use rove_protocol::message::{
    ArchivePart, Body as _, GetArchive, GetVault, GetVerifications, MarkVault, PutArchive, PutVault, PutVerifications,
};
use rove_protocol::registry::{ErrorCode, Method};

use super::control::{self, Reply};
use super::keys;
use super::session::Session;

pub(super) async fn answer(session: &Session, method: Method, body: Bytes) -> Reply {
    if session.node.apply_version() < WITH_ENCRYPTION {
        return Err(ErrorCode::Unsupported.into());
    }
    let code = |error: DecodeError| error.code();
    let change = match method {
        Method::GetVault => return get_vault(session, GetVault::decode_body(body).map_err(code)?).await,
        Method::GetArchive => return get_part(session, GetArchive::decode_body(body).map_err(code)?).await,
        Method::MarkVault => {
            let MarkVault { id, stage, .. } = MarkVault::decode_body(body).map_err(code)?;
            VaultChange::Mark { id, stage }
        }
        Method::PutVault => {
            let PutVault { id, is_lasting, renews, archive, parts, sealed, .. } =
                PutVault::decode_body(body).map_err(code)?;
            VaultChange::Put { id, is_lasting, renews, archive, parts, sealed }
        }
        _ => {
            let PutArchive { is_lasting, archive, index, bytes, .. } = PutArchive::decode_body(body).map_err(code)?;
            VaultChange::Part { is_lasting, archive, index, bytes }
        }
    };
    propose(session, change).await
}

pub(super) async fn put_verifications(session: &Session, put: PutVerifications) -> Reply {
    keys::must_apply(session, WITH_VERIFICATIONS).await?;
    propose(session, VaultChange::Verifications { replaces: put.replaces, sealed: put.sealed }).await
}

pub(super) async fn get_verifications(session: &Session, _: GetVerifications) -> Reply {
    keys::must_apply(session, WITH_VERIFICATIONS).await?;
    let (account, node) = (session.account(), &session.node);
    let partition = node.partition_of(privacy_home(account));
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| verifications(state, partition, account));
    Ok(control::state(read.await)?.encode_body())
}

async fn propose(session: &Session, change: VaultChange) -> Reply {
    let needs_keys = match change {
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
    let command = ConversationCommand::Vault { actor: session.actor(), change };
    control::propose(session, privacy_home(session.account()), &command).await
}

async fn get_vault(session: &Session, get: GetVault) -> Reply {
    let (actor, node) = (session.actor(), &session.node);
    let (partition, now_ms) = (node.partition_of(privacy_home(actor.account)), node.now_ms());
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| vault(state, partition, actor, get.id, now_ms));
    let found = control::state(read.await)?.ok_or(ErrorCode::NotFound)?;
    session.has_fetched_vault.fetch_or(get.id.is_some(), Ordering::Relaxed);
    Ok(found.encode_body())
}

async fn get_part(session: &Session, get: GetArchive) -> Reply {
    let (account, node) = (session.account(), &session.node);
    let partition = node.partition_of(privacy_home(account));
    let absent = |found: &Result<Option<ArchivePart>, ReadError>| matches!(found, Ok(None));
    let read = node.read_linearizable(partition, absent, move |state| archive_part(state, partition, account, &get));
    Ok(control::state(read.await)?.ok_or(ErrorCode::NotFound)?.encode_body())
}
