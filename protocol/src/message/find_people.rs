//! The search for people among the members of an account's conversations.

use super::body;
use crate::ids::{AccountId, ConversationId};
use crate::limits;
use crate::registry::Role;
use crate::wire::{List, sealed_wire_struct};

sealed_wire_struct! {
    /// The body of [`Method::FindPeople`](crate::registry::Method::FindPeople). The response is
    /// [`FoundPeople`].
    pub struct FindPeople {
        /// The beginnings of words of a name or a handle, at most [`limits::TITLE`] bytes. An empty
        /// text matches every account.
        pub text: String,
        /// The conversation whose members are searched; `None` for all conversations.
        pub conversation: Option<ConversationId>,
        /// The number of matches before this page.
        pub skip: u32,
        /// The size of the page, from 1 to [`limits::FOUND_PEOPLE`].
        pub limit: u32,
    }
}
body!(FindPeople, |find| find.text.len() <= limits::TITLE && (1..=limits::FOUND_PEOPLE).contains(&find.limit));

sealed_wire_struct! {
    /// An account that matches a search.
    pub struct FoundPerson {
        pub account: AccountId,
        pub handle: String,
        /// The display name; may be empty.
        pub name: String,
        /// The bytes of an [`AvatarId`](super::AvatarId).
        pub avatar: Option<[u8; 8]>,
        /// The role in the searched conversation; [`Role::None`] in a search of all conversations.
        pub role: Role,
    }
}
body!(FoundPerson);

sealed_wire_struct! {
    /// The response to [`FindPeople`].
    pub struct FoundPeople {
        /// One page, best match first.
        pub people: List<FoundPerson>,
        /// The number of matches on all pages.
        pub total: u32,
        /// False if the server has left out some of the account's conversations.
        pub complete: bool,
    }
}
body!(FoundPeople);
