//! The name and the status of accounts.

use crate::client::Client;
use crate::error::RoveError;
use crate::runtime::run;
use crate::types::{Account, account_id, signed};

/// A short text about what an account is doing, such as "on holiday".
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Status {
    pub text: String,
    /// When the status ends, in milliseconds of the Unix epoch.
    pub until_ms: Option<i64>,
}

impl From<rove_client::Status> for Status {
    fn from(status: rove_client::Status) -> Self {
        Self { text: status.text, until_ms: (status.until_ms > 0).then(|| signed(status.until_ms)) }
    }
}

/// An account with its status.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Profile {
    pub account: Account,
    /// Absent also if the account hides its presence from this one.
    pub status: Option<Status>,
    /// True if the operator has created the account for a program.
    pub is_bot: bool,
}

#[uniffi::export]
impl Client {
    /// Loads the names and the status of an account from the server.
    pub async fn profile(&self, account: String) -> Result<Profile, RoveError> {
        let (client, account) = (self.get()?, account_id(&account)?);
        let profile = run(async move { client.profile(account).await }).await?;
        Ok(Profile { account: profile.info.into(), status: profile.status.map(Status::from), is_bot: profile.is_bot })
    }

    /// Sets the display name, which every account can see. An empty name removes it.
    pub async fn set_name(&self, name: String) -> Result<(), RoveError> {
        let client = self.get()?;
        run(async move { client.set_name(&name).await }).await
    }

    /// Sets the status, for the accounts that see this one's presence. Its end is in milliseconds
    /// of the Unix epoch. An empty text removes it.
    #[uniffi::method(default(until_ms = None))]
    pub async fn set_status(&self, text: String, until_ms: Option<i64>) -> Result<(), RoveError> {
        let client = self.get()?;
        let until_ms =
            until_ms.map(u64::try_from).transpose().map_err(|_| RoveError::invalid("the end is negative"))?;
        run(async move { client.set_status(&text, until_ms).await }).await
    }
}
