//! Rotation of refresh tokens.
//!
//! A refresh token can be exchanged once. If a used token is presented again, either the reply to
//! the first exchange was lost, or another party has a copy of the token. After a lost reply, the
//! repeat comes soon, and the successor of the token is still unused. Then the successor is
//! retired, and the client gets another one.
//!
//! In every other case the whole family ends, including the tokens of a thief, and the owner must
//! sign in again, or request new tokens in a session.
//!
//! Up to apply version 9, each token has a row. From version 10 on, one row serves the whole
//! family; `refresh.rs` explains how.

use rove_protocol::ids::{AccountId, DeviceId};
use rove_protocol::registry::ErrorCode;

use super::Step;
use crate::apply_version::WITH_FAMILY_ROWS;
use crate::directory::REFRESH_GRACE_MS;
use crate::directory::command::{DirectoryOutcome, NewToken};
use crate::directory::error::DirectoryError;
use crate::directory::refresh::{Found, Presented, Seal};
use crate::directory::rows::{AccessTokenRow, DeviceRow, Digest, FamilyId, FamilyRow, RefreshTokenRow};
use crate::directory::store::{DirectoryRead, DirectoryTx};

impl<T: DirectoryTx + ?Sized> Step<'_, T> {
    /// Exchanges a token, and leaves one row for its family.
    pub(super) fn exchange(
        &mut self,
        presented: &Presented,
        access: &NewToken,
        refresh: &NewToken,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        let Some(found) = presented.find(&self.tx, self.meta.time_ms)? else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::Unauthenticated));
        };
        let (owner, used_ms) = match self.admit(&presented.token, &found)? {
            Ok(admitted) => admitted,
            Err(code) => return Ok(DirectoryOutcome::Failed(code)),
        };
        let (account, device, family) = found.owner();
        let first_expires_ms = match found {
            Found::Own(row) => {
                self.tx.remove_refresh_token(&row.token)?;
                row.expires_ms
            }
            Found::Family { row, .. } => row.first_expires_ms,
        };
        let expires_ms = self.meta.time_ms.saturating_add(refresh.lifetime_ms);
        self.put_access_token(account, device, family, access)?;
        self.tx.put_family(&FamilyRow {
            key: presented.family,
            account,
            device,
            family,
            newest: refresh.token,
            expires_ms,
            previous: presented.token,
            used_ms,
            first_expires_ms,
        })?;
        Ok(DirectoryOutcome::Exchanged(Seal::new(&owner, &presented.family, &refresh.token, expires_ms)))
    }

    /// Exchanges a token, and leaves a row for each token.
    pub(super) fn rotate(
        &mut self,
        presented: &Digest,
        access: &NewToken,
        refresh: &NewToken,
    ) -> Result<DirectoryOutcome, DirectoryError> {
        // The proposer had not yet applied the raise. Its command cannot find the row of a family.
        if self.meta.apply_version >= WITH_FAMILY_ROWS {
            return Ok(DirectoryOutcome::Overtaken);
        }
        let Some(row) = self.tx.refresh_token(presented)? else {
            return Ok(DirectoryOutcome::Failed(ErrorCode::Unauthenticated));
        };
        let used_ms = match self.admit(presented, &Found::Own(row.clone()))? {
            Ok((_, used_ms)) => Some(used_ms),
            Err(code) => return Ok(DirectoryOutcome::Failed(code)),
        };
        let RefreshTokenRow { account, device, family, .. } = row;
        self.tx.put_refresh_token(&RefreshTokenRow { used_ms, successor: Some(refresh.token), ..row })?;
        self.put_plain_tokens(account, device, family, access, refresh)?;
        Ok(DirectoryOutcome::Refreshed { account, device })
    }

    /// Decides whether `token` may be exchanged, and ends its family if it was stolen. Returns its
    /// device and the time of its first exchange.
    fn admit(&mut self, token: &Digest, found: &Found) -> Result<Result<(DeviceRow, u64), ErrorCode>, DirectoryError> {
        let now = self.meta.time_ms;
        let (account, device, family) = found.owner();
        let device = match self.active(account, device)? {
            Ok((_, device)) => device,
            Err(code) => return Ok(Err(code)),
        };
        if found.expires_ms() <= now {
            return Ok(Err(ErrorCode::Unauthenticated));
        }
        let is_soon = |used_ms: u64| now.saturating_sub(used_ms) <= REFRESH_GRACE_MS;
        let used_ms = match found {
            Found::Own(row) => match row.used_ms {
                None => Some(now),
                Some(used_ms) => (is_soon(used_ms) && self.retire_successor(row)?).then_some(used_ms),
            },
            Found::Family { row, .. } if *token == row.newest => Some(now),
            // The next token replaces the newest one, which retires it.
            Found::Family { row, .. } => (*token == row.previous && is_soon(row.used_ms)).then_some(row.used_ms),
        };
        let Some(used_ms) = used_ms else {
            self.tx.remove_family(family)?;
            return Ok(Err(ErrorCode::Unauthenticated));
        };
        Ok(Ok((device, used_ms)))
    }

    /// Retires the successor of `row` if it is unused, and returns whether it was. When that token
    /// is presented later, the family ends as after any second use.
    fn retire_successor(&mut self, row: &RefreshTokenRow) -> Result<bool, DirectoryError> {
        let Some(successor) = row.successor else { return Ok(false) };
        let Some(mut successor) = self.tx.refresh_token(&successor)?.filter(|next| next.used_ms.is_none()) else {
            return Ok(false);
        };
        successor.used_ms = Some(self.meta.time_ms);
        self.tx.put_refresh_token(&successor)?;
        Ok(true)
    }

    /// Stores an access token, and a refresh token with a row of its own.
    pub(super) fn put_plain_tokens(
        &mut self,
        account: AccountId,
        device: DeviceId,
        family: FamilyId,
        access: &NewToken,
        refresh: &NewToken,
    ) -> Result<(), DirectoryError> {
        self.put_access_token(account, device, family, access)?;
        self.tx.put_refresh_token(&RefreshTokenRow {
            token: refresh.token,
            account,
            device,
            family,
            expires_ms: self.meta.time_ms.saturating_add(refresh.lifetime_ms),
            used_ms: None,
            successor: None,
        })
    }

    fn put_access_token(
        &mut self,
        account: AccountId,
        device: DeviceId,
        family: FamilyId,
        access: &NewToken,
    ) -> Result<(), DirectoryError> {
        let expires_ms = self.meta.time_ms.saturating_add(access.lifetime_ms);
        self.tx.put_access_token(&AccessTokenRow { token: access.token, account, device, family, expires_ms })
    }
}
