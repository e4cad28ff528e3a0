//! Secrets of a device that the app stores outside the database.

use std::fmt;
use std::sync::Arc;

use bytes::Bytes;
use rove_client_core::storage::store::AccountRow;
use serde::{Deserialize, Serialize};

use crate::{DeviceFailure, Error, Obstacle};

/// A store for secrets that the app provides, such as the key chain of iOS and macOS, Android's key
/// store or the Secret Service.
///
/// The secrets are then not in the database, so a copy of the database is not enough to log in. Use
/// entries that can be read and changed while the device is locked, because the client also works
/// in the background.
///
/// The functions are called on a thread for blocking work, without a lock of the client. Their
/// errors are texts for the log.
pub trait SecretStore: fmt::Debug + Send + Sync {
    /// Returns the secret with this name, or `None` if there is none.
    ///
    /// # Errors
    /// The secret cannot be read now, for example because the key chain is locked.
    fn get(&self, name: &str) -> Result<Option<Vec<u8>>, String>;

    /// Stores a secret. Replaces an earlier one with this name.
    ///
    /// # Errors
    /// The secret cannot be stored.
    fn put(&self, name: &str, secret: &[u8]) -> Result<(), String>;

    /// Deletes the secret with this name, if there is one.
    ///
    /// # Errors
    /// The secret cannot be deleted.
    fn delete(&self, name: &str) -> Result<(), String>;
}

#[derive(Serialize, Deserialize)]
struct Kept {
    secret: Vec<u8>,
    access_token: String,
    refresh_token: String,
}

#[derive(Clone)]
pub(super) struct Secrets(pub(super) Arc<dyn SecretStore>);

const SUBJECT: &str = "the app's secret store";

pub(crate) fn failed(error: impl fmt::Display) -> Error {
    Error::Store(DeviceFailure::of_secrets(format!("{SUBJECT}: {error}"), Some(Obstacle::SecretsLocked)))
}

fn damaged(error: impl fmt::Display) -> Error {
    Error::Store(DeviceFailure::of_secrets(format!("the entry in {SUBJECT} is damaged: {error}"), None))
}

/// Returns whether the error is about the app's secret store.
pub(crate) fn is_failure(error: &Error) -> bool {
    matches!(error, Error::Store(failure) if failure.is_of_secrets)
}

fn name(row: &AccountRow) -> String {
    format!("{} {} {}", row.server, row.account, row.device)
}

impl Secrets {
    /// Adds the secrets to an account's row. If they are lost, the row stays without them, and
    /// the account has to log in again.
    pub(super) fn fill_in(&self, row: &mut AccountRow) -> Result<(), Error> {
        let Some(kept) = self.0.get(&name(row)).map_err(failed)? else { return Ok(()) };
        let kept: Kept = serde_json::from_slice(&kept).map_err(damaged)?;
        row.secret = Bytes::from(kept.secret);
        (row.access_token, row.refresh_token) = (kept.access_token, kept.refresh_token);
        Ok(())
    }

    /// Stores the secrets of an account's row in the app's store. Returns the row without them, for
    /// the database.
    pub(super) fn take_out(&self, row: &AccountRow) -> Result<AccountRow, Error> {
        let kept = Kept {
            secret: row.secret.to_vec(),
            access_token: row.access_token.clone(),
            refresh_token: row.refresh_token.clone(),
        };
        self.0.put(&name(row), &serde_json::to_vec(&kept).map_err(damaged)?).map_err(failed)?;
        let secret = Bytes::new();
        let access_token = String::new();
        let refresh_token = String::new();
        Ok(AccountRow { secret, access_token, refresh_token, ..row.clone() })
    }

    /// Stores and deletes a test entry, to check that the app's store works.
    pub(super) fn try_out(&self) -> Result<(), Error> {
        const NAME: &str = "rove trial";
        self.0.put(NAME, b"trial").and_then(|()| self.0.delete(NAME)).map_err(failed)
    }

    pub(super) fn forget(&self, row: &AccountRow) -> Result<(), Error> {
        self.0.delete(&name(row)).map_err(failed)
    }
}
