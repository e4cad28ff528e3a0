//! Records that an operator has suspended or deleted an account, which a backend must not undo.

use rove_protocol::ids::AccountId;

use super::{Digest, DirectoryError, DirectoryRead, LinkRow, NEVER_MS};

fn key(account: AccountId) -> Digest {
    Digest::of_parts(&[b"banned", &account.0.to_be_bytes()])
}

/// Returns the row that begins or ends a ban.
pub(crate) fn row(account: AccountId, is_banned: bool) -> LinkRow {
    LinkRow { key: key(account), account, expires_ms: if is_banned { NEVER_MS } else { 0 } }
}

pub fn is_banned(directory: &(impl DirectoryRead + ?Sized), account: AccountId) -> Result<bool, DirectoryError> {
    Ok(directory.link(&key(account))?.is_some_and(|link| link.expires_ms == NEVER_MS))
}
