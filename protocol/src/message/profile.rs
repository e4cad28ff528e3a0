//! Profiles: the display name, the status and the avatar of an account.

use bytes::Bytes;

use super::{AccountRef, body, message};
use crate::extension::{Extension, Extensions};
use crate::ids::{AccountId, FileHash};
use crate::limits;
use crate::registry::ProfileExtension;
use crate::wire::{List, wire_struct};

wire_struct! {
    /// A short text about what an account is doing, such as "on holiday".
    #[derive(Default)]
    pub struct Status {
        /// At most [`limits::TITLE`] bytes.
        pub text: String,
        /// When the status ends, in milliseconds of the Unix epoch; 0 for no end.
        pub until_ms: u64,
    }
}

impl Status {
    /// Returns whether the status has ended at this time.
    #[must_use]
    pub fn has_ended(&self, now_ms: u64) -> bool {
        (1..=now_ms).contains(&self.until_ms)
    }
}

wire_struct! {
    /// The body of [`Method::SetProfile`](crate::registry::Method::SetProfile). The response has no
    /// body. `None` leaves a part unchanged, and an empty text removes it.
    #[derive(Default)]
    pub struct SetProfile {
        /// The display name, at most [`limits::TITLE`] bytes.
        pub name: Option<String>,
        pub status: Option<Status>,
    }
}
body!(SetProfile, |set| set.texts().all(|text| text.len() <= limits::TITLE));

impl SetProfile {
    fn texts(&self) -> impl Iterator<Item = &String> {
        self.name.iter().chain(self.status.iter().map(|status| &status.text))
    }

    /// Returns whether the texts have no control characters, line breaks or changes of the writing
    /// direction. These could hide or reverse a handle that an app shows after the name.
    #[must_use]
    pub fn is_printable(&self) -> bool {
        let disturbs = |c: char| c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        !self.texts().any(|text| text.contains(disturbs))
    }
}

wire_struct! {
    /// The body of [`Method::GetProfiles`](crate::registry::Method::GetProfiles). The response is
    /// [`Profiles`], without unknown accounts.
    pub struct GetProfiles {
        /// At most [`limits::PROFILES_PER_REQUEST`].
        pub accounts: List<AccountRef>,
    }
}
body!(GetProfiles, |get| get.accounts.len() <= limits::PROFILES_PER_REQUEST);

wire_struct! {
    /// What an account shows to the account that asks.
    pub struct Profile {
        pub account: AccountId,
        /// Empty if the account was erased.
        pub handle: String,
        /// The display name; may be empty.
        pub name: String,
        /// `None` also if the account hides its presence from the account that asks.
        pub status: Option<Status>,
    }
}
body!(Profile);

wire_struct! {
    /// The response to [`GetProfiles`].
    pub struct Profiles {
        /// In the order of the request.
        pub profiles: List<Profile>,
    }
}
body!(Profiles);

impl Profiles {
    pub fn with_extras(profiles: Vec<(Profile, ProfileExtras)>) -> Self {
        let items = profiles.into_iter().map(|(profile, extras)| (profile, extras.extensions()));
        Self { profiles: List::extended(items.collect()) }
    }

    /// Like [`Profiles::with_extras`], with the ids that a backend has for the accounts. Leaves
    /// out all ids if there are more than [`limits::PROFILES_WITH_IDS`] profiles.
    pub fn with_user_ids(profiles: Vec<(Profile, ProfileExtras, Option<String>)>) -> Self {
        let fits = profiles.len() <= limits::PROFILES_WITH_IDS;
        let items = profiles.into_iter().map(|(profile, extras, id)| match id {
            Some(id) if fits => (profile, extras.extensions().with(ProfileExtension::UserId.0, id.into())),
            _ => (profile, extras.extensions()),
        });
        Self { profiles: List::extended(items.collect()) }
    }

    /// Like [`Profiles::into_extras`], with the user ids. An invalid id counts as none.
    pub fn into_user_ids(self) -> impl Iterator<Item = (Profile, ProfileExtras, Option<String>)> {
        self.profiles.into_extended().into_iter().map(|(profile, extensions)| {
            let id = extensions.get(ProfileExtension::UserId.0).filter(|id| (1..=limits::USER_ID).contains(&id.len()));
            (profile, ProfileExtras::of(&extensions), id.and_then(|id| String::from_utf8(id.to_vec()).ok()))
        })
    }

    pub fn into_extras(self) -> impl Iterator<Item = (Profile, ProfileExtras)> {
        self.profiles.into_extended().into_iter().map(|(profile, extensions)| (profile, ProfileExtras::of(&extensions)))
    }
}

/// The extensions of a [`Profile`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ProfileExtras {
    pub is_bot: bool,
    pub avatar: Option<AvatarId>,
}

impl ProfileExtras {
    /// An avatar of another length counts as none.
    fn of(extensions: &Extensions) -> Self {
        let avatar = extensions.get(ProfileExtension::Avatar.0).and_then(|value| value.as_ref().try_into().ok());
        Self { is_bot: extensions.get(ProfileExtension::Bot.0).is_some(), avatar: avatar.map(AvatarId) }
    }

    fn extensions(self) -> Extensions {
        Extensions::ascending([
            self.is_bot.then(|| Extension { id: ProfileExtension::Bot.0, value: Bytes::new() }),
            self.avatar.map(|id| Extension { id: ProfileExtension::Avatar.0, value: Bytes::copy_from_slice(&id.0) }),
        ])
    }
}

/// Distinguishes the avatars of one account: the first 8 bytes of the picture's SHA-256.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
#[serde(transparent)]
pub struct AvatarId(pub [u8; 8]);

impl AvatarId {
    pub fn of(sha256: FileHash) -> Self {
        Self(std::array::from_fn(|index| sha256.0[index]))
    }
}

impl std::fmt::Display for AvatarId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

impl std::str::FromStr for AvatarId {
    type Err = hex::FromHexError;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut bytes = [0; 8];
        hex::decode_to_slice(text, &mut bytes)?;
        Ok(Self(bytes))
    }
}

wire_struct! {
    /// Names the accounts for which [`GetProfiles`] may have a new answer.
    pub struct ProfilesChanged {
        pub accounts: List<AccountRef>,
    }
}
message!(ProfilesChanged);
