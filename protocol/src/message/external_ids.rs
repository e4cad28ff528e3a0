//! Lookups by the ids that an app's backend has for its conversations and users.

use super::body;
use crate::limits;
use crate::wire::{List, sealed_wire_struct};

sealed_wire_struct! {
    /// The body of [`Method::FindByKey`](crate::registry::Method::FindByKey). The response is a
    /// [`ConversationInfo`](super::ConversationInfo).
    pub struct FindByKey {
        /// At most [`limits::CONVERSATION_KEY`] bytes.
        pub key: String,
    }
}
body!(FindByKey, |find| find.key.len() <= limits::CONVERSATION_KEY);

sealed_wire_struct! {
    /// The id that a backend has for an account.
    pub struct UserRef {
        /// At most [`limits::USER_ID`] bytes.
        pub user_id: String,
    }
}
body!(UserRef, |one| one.user_id.len() <= limits::USER_ID);

sealed_wire_struct! {
    /// The body of [`Method::FindUsers`](crate::registry::Method::FindUsers). The response is
    /// [`Profiles`](super::Profiles), without unknown ids.
    pub struct FindUsers {
        /// At most [`limits::PROFILES_WITH_IDS`].
        pub users: List<UserRef>,
    }
}
body!(FindUsers, |find| {
    find.users.len() <= limits::PROFILES_WITH_IDS && find.users.iter().all(|one| one.check().is_ok())
});
