//! The name and the status of accounts.

use rove_client_core::requests;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{AccountRef, GetProfiles, Profiles, SetProfile};
use rove_protocol::registry::Method;

use super::Client;
use crate::{Error, Profile, Status};

impl Client {
    /// Loads the names and the status of an account from the server. [`Client::watch_presence`]
    /// follows their changes.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such account.
    pub async fn profile(&self, account: AccountId) -> Result<Profile, Error> {
        let get = GetProfiles { accounts: vec![AccountRef { account }].into() };
        let answer: Profiles = self.inner.request(Method::GetProfiles, &get).await?;
        let profile = Profile::all(answer).next();
        profile.ok_or_else(|| Error::NotFound(format!("an account with the id {account}")))
    }

    /// Sets the display name, which every account can see. An empty name removes it.
    ///
    /// # Errors
    /// - [`Error::TooLong`] for more than 256 bytes.
    /// - [`Error::Server`] with `InvalidArgument` for control characters, and with `RateLimited`
    ///   after too many changes.
    pub async fn set_name(&self, name: &str) -> Result<(), Error> {
        self.set_profile(SetProfile { name: Some(name.to_owned()), status: None }).await?;
        // This brings the name into the store and the feeds.
        self.profile(self.account()).await.map(|_| ())
    }

    /// Sets the status, for the accounts that see this one's presence. It ends at `until_ms`, in
    /// milliseconds of the Unix epoch. An empty text removes it.
    ///
    /// # Errors
    /// The errors of [`Client::set_name`].
    pub async fn set_status(&self, text: &str, until_ms: Option<u64>) -> Result<(), Error> {
        let status = Status { text: text.to_owned(), until_ms: until_ms.unwrap_or(0) };
        self.set_profile(SetProfile { name: None, status: Some(status) }).await
    }

    async fn set_profile(&self, set: SetProfile) -> Result<(), Error> {
        self.change(Method::SetProfile, &requests::set_profile(set)?).await
    }
}
