//! The name, the status and the avatar of accounts.

use bytes::Bytes;
use rove_client_core::client::Command;
use rove_client_core::requests;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{AccountRef, GetProfiles, Profiles, SetProfile};
use rove_protocol::registry::Method;

use super::Client;
use crate::{Error, Preview, Profile, Status, files};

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

    /// Sets or removes the avatar, which every account can see. It is not encrypted.
    ///
    /// With the feature `previews`, the middle of any picture becomes a small square JPEG without
    /// metadata. Without it, the picture must be a JPEG of at most 128 KiB and a million pixels.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if the picture cannot be read, and the errors of the network.
    pub async fn set_avatar(&self, picture: Option<Bytes>) -> Result<(), Error> {
        let jpeg = match picture {
            Some(picture) => Some(files::profile_picture(picture).await?),
            None => None,
        };
        self.inner.call(Command::SetAvatar(jpeg)).await?;
        // This brings the avatar's id into the store and the feeds.
        self.profile(self.account()).await.map(|_| ())
    }

    /// Returns the avatar of an account, as this device last heard of it. `None` if the account has
    /// none, or one that is not safe to show. [`AccountInfo::avatar`](crate::AccountInfo::avatar)
    /// changes with it.
    ///
    /// # Errors
    /// The errors of [`Client::profile`] for an unknown account. The errors of the network if the
    /// avatar is not in the cache.
    pub async fn avatar(&self, account: AccountId) -> Result<Option<Preview>, Error> {
        let known = self.inner.client().names().get(&account).map(|info| info.avatar);
        let id = match known {
            Some(id) => id,
            None => self.profile(account).await?.info.avatar,
        };
        let Some(id) = id else { return Ok(None) };
        Ok(Preview::checked(files::avatar(&self.inner, account, id).await?))
    }

    async fn set_profile(&self, set: SetProfile) -> Result<(), Error> {
        self.change(Method::SetProfile, &requests::set_profile(set)?).await
    }
}
