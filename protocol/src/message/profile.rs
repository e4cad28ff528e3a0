//! Profiles: the display name and the status of an account.

use bytes::Bytes;

use super::{AccountRef, body, message};
use crate::extension::Extensions;
use crate::ids::AccountId;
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
    /// Creates a response. The flag beside a profile is true for a bot.
    pub fn with_bot_flags(profiles: Vec<(Profile, bool)>) -> Self {
        let bot = || Extensions::default().with(ProfileExtension::Bot.0, Bytes::new());
        let item = |(profile, is_bot)| (profile, if is_bot { bot() } else { Extensions::default() });
        Self { profiles: List::extended(profiles.into_iter().map(item).collect()) }
    }

    /// Returns each profile with a flag that is true for a bot.
    pub fn into_bot_flags(self) -> impl Iterator<Item = (Profile, bool)> {
        let items = self.profiles.into_extended().into_iter();
        items.map(|(profile, extensions)| (profile, extensions.get(ProfileExtension::Bot.0).is_some()))
    }
}

wire_struct! {
    /// Names the accounts for which [`GetProfiles`] may have a new answer.
    pub struct ProfilesChanged {
        pub accounts: List<AccountRef>,
    }
}
message!(ProfilesChanged);
