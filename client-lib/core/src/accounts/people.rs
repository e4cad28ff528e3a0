//! The search for people among the members of the account's conversations.

use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::{self, AvatarId, FindPeople};
use rove_protocol::registry::Role;
use rove_text::Query;

use crate::types::AccountInfo;

/// Narrows a search for people, and selects its page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeopleOptions {
    /// The conversation whose members are searched. `None` searches all conversations.
    pub conversation: Option<ConversationId>,
    /// The number of matches before the page.
    pub skip: usize,
    /// The size of the page: 20 by default, and at most 50.
    pub limit: usize,
}

impl Default for PeopleOptions {
    fn default() -> Self {
        Self::new(None, 0, 20)
    }
}

impl PeopleOptions {
    /// Selects `limit` matches after the first `skip`.
    #[must_use]
    pub fn new(conversation: Option<ConversationId>, skip: usize, limit: usize) -> Self {
        Self { conversation, skip, limit }
    }

    /// Returns the request. It cuts a text that is longer than any name.
    pub(crate) fn request(self, text: &str) -> FindPeople {
        let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
        FindPeople::new(
            rove_text::cut(rove_text::trim(text), limits::TITLE).to_owned(),
            self.conversation,
            number(self.skip),
            number(self.limit).clamp(1, limits::FOUND_PEOPLE),
        )
    }
}

/// An account that matches a search.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundPerson {
    pub info: AccountInfo,
    /// The role in the searched conversation; [`Role::None`] in a search of all conversations.
    pub role: Role,
}

impl FoundPerson {
    pub(crate) fn of(message::FoundPerson { account, handle, name, avatar, role, .. }: message::FoundPerson) -> Self {
        let names = message::AccountInfo { account, handle, name };
        Self { info: AccountInfo { avatar: avatar.map(AvatarId), ..names.into() }, role }
    }
}

/// A page of the accounts that match a search.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct FoundPeople {
    /// The best match first.
    pub people: Vec<FoundPerson>,
    /// The number of matches on all pages.
    pub total: u32,
    /// False if the account has so many conversations that the server has left out some.
    pub is_complete: bool,
}

impl FoundPeople {
    /// Selects the matches among all members of a conversation, as a server does.
    pub(crate) fn among(members: Vec<FoundPerson>, text: &str, options: PeopleOptions) -> Self {
        let text = rove_text::trim(text);
        let query = Query::new(text);
        let handle = rove_text::handle_key(rove_text::bare_handle(text));
        let mut people = Vec::new();
        for member in members {
            let key = rove_text::handle_key(&member.info.handle);
            let names = [member.info.name.as_str(), " ", member.info.handle.as_str()].concat();
            if key == handle {
                people.insert(0, member);
            } else if key.starts_with(&handle) || (!query.is_empty() && query.matches(&names)) {
                people.push(member);
            }
        }
        let total = u32::try_from(people.len()).unwrap_or(u32::MAX);
        let limit = options.limit.clamp(1, limits::FOUND_PEOPLE as usize);
        Self { people: people.into_iter().skip(options.skip).take(limit).collect(), total, is_complete: true }
    }

    pub(crate) fn of(message::FoundPeople { people, total, complete, .. }: message::FoundPeople) -> Self {
        Self { people: people.into_vec().into_iter().map(FoundPerson::of).collect(), total, is_complete: complete }
    }
}
