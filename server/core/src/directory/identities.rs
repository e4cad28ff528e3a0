//! The identities of accounts at an OpenID provider.
//!
//! An identity that has created its account has a [link](super::LinkRow), which never ends. An
//! identity that the owner adds later is stored like a password reset code, because both come from
//! the password, and must end when a thief has known it. A second code marks the account as linked.

use rove_protocol::ids::AccountId;

use super::error::DirectoryError;
use super::rows::{CodePurpose, Digest};
use super::store::DirectoryRead;

/// Returns the account that an identity logs in to.
pub fn account_of(
    rows: &(impl DirectoryRead + ?Sized),
    identity: &Digest,
) -> Result<Option<AccountId>, DirectoryError> {
    match rows.link(identity)? {
        Some(link) => Ok(Some(link.account)),
        None => Ok(rows.code(identity)?.filter(|row| row.purpose == CodePurpose::Identity).map(|row| row.account)),
    }
}

/// Returns whether the owner has linked an identity to the account.
pub fn is_linked(rows: &(impl DirectoryRead + ?Sized), account: AccountId) -> Result<bool, DirectoryError> {
    Ok(rows.code(&mark(account))?.is_some())
}

pub(super) fn mark(account: AccountId) -> Digest {
    Digest::of_parts(&[b"linked identity", &account.0.to_be_bytes()])
}
