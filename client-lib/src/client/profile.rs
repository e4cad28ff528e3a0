//! The name, the status and the avatar of accounts.

use bytes::Bytes;
use rove_protocol::ids::AccountId;

use super::Client;
use crate::{Error, FoundPeople, PeopleOptions, Preview, Profile, files, inner};

impl Client {
    /// Loads the names and the status of an account from the server. [`Client::watch_presence`]
    /// follows their changes.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such account.
    pub async fn profile(&self, account: AccountId) -> Result<Profile, Error> {
        self.api().profile(account).await
    }

    /// Finds people among the members of this account's conversations, or of one of them. Each word
    /// of the text must begin a word of the name or the handle. An empty text matches everybody.
    ///
    /// An exact handle comes first. In one conversation, its recent authors follow. Otherwise the
    /// members of smaller conversations do, and this account and those that it blocks are left out.
    /// [`Client::find_accounts`] finds strangers.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` or `Forbidden` if the account is not a member of the
    /// conversation.
    pub async fn find_people(&self, text: &str, options: PeopleOptions) -> Result<FoundPeople, Error> {
        self.api().find_people(text, options).await
    }

    /// Sets the display name, which every account can see. An empty name removes it.
    ///
    /// # Errors
    /// - [`Error::TooLong`] for more than 256 bytes.
    /// - [`Error::Server`] with `InvalidArgument` for control characters, and with `RateLimited`
    ///   after too many changes.
    pub async fn set_name(&self, name: &str) -> Result<(), Error> {
        self.api().set_name(name).await
    }

    /// Sets the status, for the accounts that see this one's presence. It ends at `until_ms`, in
    /// milliseconds of the Unix epoch. An empty text removes it.
    ///
    /// # Errors
    /// The errors of [`Client::set_name`].
    pub async fn set_status(&self, text: &str, until_ms: Option<u64>) -> Result<(), Error> {
        self.api().set_status(text, until_ms).await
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
        self.api().set_avatar(jpeg).await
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
        Ok(Preview::checked(inner::avatar(&self.inner, account, id).await?))
    }
}
