//! Gives the device of a session new tokens for the HTTP API.

use rove_core::directory::{Credentials, DirectoryCommand, DirectoryOutcome};
use rove_protocol::message::{NewTokens, Tokens as TokensBody};
use rove_protocol::registry::ErrorCode;
use rove_server_services::secrets::Tokens;

use super::control::{self, Reply};
use crate::edge::session::Session;

/// Replaces all tokens of the device. Its secret stays.
pub(super) async fn issue(session: &Session, _: NewTokens) -> Reply<TokensBody> {
    let account = session.account();
    let device = session.subscriber.device;
    let read = session.node.read_directory(move |rows| Ok(rows.account(account)?.zip(rows.device(device)?)));
    let (owner, row) = control::directory(read.await)?.ok_or(ErrorCode::Unauthenticated)?;
    let tokens = Tokens::draw().map_err(|_| ErrorCode::Internal)?;
    let lifetimes = *session.edge.lifetimes.lock();
    let credentials = Credentials {
        secret: row.secret,
        access: tokens.new_access(lifetimes),
        refresh: tokens.new_refresh(lifetimes),
    };
    // The secret of the session is the proof, so no password was verified.
    let command = DirectoryCommand::Reissue { account, device, verified: owner.password_hash, credentials };
    match control::run(session, &command).await? {
        DirectoryOutcome::SignedIn { .. } => {
            Ok(TokensBody::new(tokens.access.text(), lifetimes.access_ms / 1_000, tokens.refresh.text()))
        }
        // The password has changed since the read. A retry reads the new one.
        DirectoryOutcome::Failed(ErrorCode::Unauthenticated) => Err(ErrorCode::Unavailable.into()),
        DirectoryOutcome::Failed(code) => Err(code.into()),
        _ => Err(ErrorCode::Internal.into()),
    }
}
