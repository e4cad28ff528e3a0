//! Answers the requests for the vaults and archives of an account (`spec/linking.md`).

use bytes::Bytes;
use rove_core::apply_version::WITH_ENCRYPTION;
use rove_core::command::{ConversationCommand, VaultChange, privacy_home};
use rove_core::conversation::{ReadError, archive_part, vault};
use rove_protocol::error::DecodeError;
use rove_protocol::message::{ArchivePart, Body as _, GetArchive, GetVault, MarkVault, PutArchive, PutVault};
use rove_protocol::registry::{ErrorCode, Method};

use super::control::{self, Reply};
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
            session.edge.hub.limits().archive_part(session.account(), session.node.now_ms())?;
            VaultChange::Put { id, is_lasting, renews, archive, parts, sealed }
        }
        _ => {
            let PutArchive { is_lasting, archive, index, bytes, .. } = PutArchive::decode_body(body).map_err(code)?;
            session.edge.hub.limits().archive_part(session.account(), session.node.now_ms())?;
            VaultChange::Part { is_lasting, archive, index, bytes }
        }
    };
    let command = ConversationCommand::Vault { actor: session.actor(), change };
    control::propose(session, privacy_home(session.account()), &command).await
}

async fn get_vault(session: &Session, get: GetVault) -> Reply {
    let (actor, node) = (session.actor(), &session.node);
    let (partition, now_ms) = (node.partition_of(privacy_home(actor.account)), node.now_ms());
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| vault(state, partition, actor, get.id, now_ms));
    Ok(control::state(read.await)?.ok_or(ErrorCode::NotFound)?.encode_body())
}

async fn get_part(session: &Session, get: GetArchive) -> Reply {
    let (account, node) = (session.account(), &session.node);
    let partition = node.partition_of(privacy_home(account));
    let absent = |found: &Result<Option<ArchivePart>, ReadError>| matches!(found, Ok(None));
    let read = node.read_linearizable(partition, absent, move |state| archive_part(state, partition, account, &get));
    Ok(control::state(read.await)?.ok_or(ErrorCode::NotFound)?.encode_body())
}
