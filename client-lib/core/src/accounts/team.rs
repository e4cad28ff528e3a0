//! The people and open groups of a team's server, its admins, and their signup links.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::message::{self, Browse, CreateSignUpLink, OpenGroup, SignUpLinkInfo};

use crate::accounts::people::FoundPerson;
use crate::conversation::join::LinkOptions;
use crate::error::Error;
use crate::types::AccountInfo;

/// Selects a page of people or groups.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct BrowseOptions {
    /// The `cursor` of the page before, for the same text.
    pub cursor: Option<String>,
    /// The greatest size of the page: 20 by default, and at most 50.
    pub limit: usize,
}

impl Default for BrowseOptions {
    fn default() -> Self {
        Self::new(None, 20)
    }
}

impl BrowseOptions {
    /// Selects up to `limit` matches after a cursor.
    #[must_use]
    pub fn new(cursor: Option<String>, limit: usize) -> Self {
        Self { cursor, limit }
    }

    /// Returns the request. It cuts a text that is longer than any name.
    pub(crate) fn request(self, text: &str) -> Result<Browse, Error> {
        let cursor = from_hex(&self.cursor.unwrap_or_default());
        let cursor = cursor.filter(|cursor| cursor.len() <= limits::BROWSE_CURSOR);
        Ok(Browse::new(
            rove_text::cut(rove_text::trim(text), limits::TITLE).to_owned(),
            cursor.ok_or_else(|| Error::InvalidArgument("the cursor is damaged".to_owned()))?.into(),
            u32::try_from(self.limit).unwrap_or(u32::MAX).clamp(1, limits::FOUND_PEOPLE),
        ))
    }
}

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    (0..text.len()).step_by(2).map(byte).collect()
}

fn next_page(cursor: &Bytes) -> Option<String> {
    (!cursor.is_empty()).then(|| hex(cursor))
}

/// A page of the people of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct PeoplePage {
    /// In the order of their names, or of the words that match.
    pub people: Vec<AccountInfo>,
    /// Selects the next page. Only the last page has none, but any page can be short.
    pub cursor: Option<String>,
}

impl PeoplePage {
    pub(crate) fn of(message::PeoplePage { people, cursor, .. }: message::PeoplePage) -> Self {
        let people = people.into_vec().into_iter().map(|person| FoundPerson::of(person).info).collect();
        Self { people, cursor: next_page(&cursor) }
    }
}

/// A page of the open groups of a server.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct GroupsPage {
    /// In the order of their titles.
    pub groups: Vec<OpenGroup>,
    /// Selects the next page. Only the last page has none, but any page can be short.
    pub cursor: Option<String>,
}

impl GroupsPage {
    pub(crate) fn of(message::GroupsPage { groups, cursor, .. }: message::GroupsPage) -> Self {
        Self { groups: groups.into_vec(), cursor: next_page(&cursor) }
    }
}

/// The admins of a server, and what they have set up.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Team {
    /// True if this account is among the admins.
    pub is_admin: bool,
    pub admins: Vec<AccountInfo>,
    /// The open groups that new accounts join.
    pub default_groups: Vec<ConversationId>,
    /// The signup links that work, oldest first. Only admins get them.
    pub links: Vec<SignUpLink>,
}

/// A signup link without its address, which the server does not keep.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignUpLink {
    pub id: String,
    /// The link ends when this account is no longer an admin.
    pub author: AccountId,
    /// In milliseconds of the Unix epoch.
    pub created_ms: u64,
    /// The end of the link, in milliseconds of the Unix epoch.
    pub until_ms: Option<u64>,
    pub max_uses: Option<u32>,
    /// The accounts that have signed up with the link.
    pub used: u32,
}

impl SignUpLink {
    pub(crate) fn of(
        &SignUpLinkInfo { id, author, created_ms, until_ms, max_uses, used, .. }: &SignUpLinkInfo,
    ) -> Self {
        let until_ms = (until_ms > 0).then_some(until_ms);
        Self { id: hex(&id), author, created_ms, until_ms, max_uses: (max_uses > 0).then_some(max_uses), used }
    }

    pub(crate) fn parse_id(id: &str) -> Result<[u8; 8], Error> {
        let bytes = from_hex(rove_text::trim(id)).and_then(|bytes| bytes.try_into().ok());
        bytes.ok_or_else(|| Error::InvalidArgument("the id of a signup link has 16 hexadecimal digits".to_owned()))
    }
}

/// The conditions of a new signup link. By default, any number of people can use it for seven days.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct SignUpLinkOptions {
    /// The end of the link, in milliseconds of the Unix epoch, or [`Self::NO_END`]. Without it, the
    /// link ends in seven days.
    pub until_ms: Option<u64>,
    /// The number of accounts that can sign up with the link.
    pub max_uses: Option<u32>,
}

impl SignUpLinkOptions {
    /// The `until_ms` of a link that works until it is revoked.
    pub const NO_END: u64 = LinkOptions::NO_END;

    /// Limits the time and the uses of a link.
    #[must_use]
    pub fn new(until_ms: Option<u64>, max_uses: Option<u32>) -> Self {
        Self { until_ms, max_uses }
    }

    pub(crate) fn request(self, secret: [u8; 16], now_ms: u64) -> Result<CreateSignUpLink, Error> {
        let Self { until_ms, max_uses } = self;
        let link = LinkOptions { until_ms, max_uses, approval: false }.with_secret(secret, now_ms)?;
        Ok(CreateSignUpLink::new(secret, link.until_ms, link.max_uses))
    }
}
