//! The avatars of accounts.

use bytes::Bytes;
use rove_protocol::ids::AccountId;

use super::Client;
use crate::{Error, Preview, files, inner};

impl Client {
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
