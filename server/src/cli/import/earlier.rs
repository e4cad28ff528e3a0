//! Asks the node what earlier imports of one source have made.

use http::Method;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_server_api::admin::client::AdminError;
use rove_server_api::admin::import::earlier::{CONVERSATION, Existing, KEYS, Key, MESSAGES, Stored};
use rove_server_api::admin::import::{Account, Found, PERSON, Person};

use super::Admin;
use super::planner::{group_with, key_of};

#[derive(Clone, Copy)]
pub(super) struct Earlier<'a> {
    pub(super) admin: &'a Admin,
    pub(super) source: &'a str,
}

impl Earlier<'_> {
    fn request(self, id: &str, handle: &str, same: Option<AccountId>) -> Person {
        Person {
            source: self.source.to_owned(),
            id: id.to_owned(),
            handle: handle.to_owned(),
            name: String::new(),
            same,
        }
    }

    fn person(self, method: Method, id: &str, same: Option<AccountId>) -> Result<Option<Account>, AdminError> {
        let found = self.admin.ask(method, PERSON, &self.request(id, "user", same))?;
        Ok(if let Found::Linked(account) = found { Some(account) } else { None })
    }

    /// Returns the account of a person, or else the state of a handle.
    pub(super) fn find(self, id: &str, handle: &str) -> Result<Found, AdminError> {
        self.admin.ask(Method::GET, PERSON, &self.request(id, handle, None))
    }

    pub(super) fn linked(self, id: &str) -> Result<Option<Account>, AdminError> {
        self.person(Method::GET, id, None)
    }

    /// Stores a link that stands for no person. Its id begins with a line feed.
    pub(super) fn mark(self, mark: &str, account: AccountId) -> Result<(), AdminError> {
        self.person(Method::POST, &format!("\n{mark}"), Some(account)).map(drop)
    }

    pub(super) fn marked(self, mark: &str) -> Result<Option<AccountId>, AdminError> {
        Ok(self.linked(&format!("\n{mark}"))?.map(|linked| linked.account))
    }

    pub(super) fn key(self, channel: &str) -> Key {
        key_of(&[self.source, channel])
    }

    pub(super) fn conversation(self, id: ConversationId) -> Result<Option<Existing>, AdminError> {
        self.admin.ask(Method::GET, CONVERSATION, &id)
    }

    /// Returns the group that has this id of a channel, or has it as an alias.
    pub(super) fn group(self, channel: &str) -> Result<Option<Existing>, AdminError> {
        if let Some(own) = self.conversation(group_with(self.key(channel)))? {
            return Ok(Some(own));
        }
        let Some(member) = self.marked(channel)? else { return Ok(None) };
        for key in self.admin.ask::<Vec<Key>>(Method::GET, KEYS, &member)? {
            if self.marked(&format!("{channel} {}", u128::from_be_bytes(key)))?.is_some() {
                return self.conversation(group_with(key));
            }
        }
        Ok(None)
    }

    /// Gives a group an alias. A link can only point to an account. So one link names a member, and
    /// another selects among the groups of this member.
    pub(super) fn add_alias(self, alias: &str, key: Key, member: AccountId) -> Result<(), AdminError> {
        self.mark(&format!("{alias} {}", u128::from_be_bytes(key)), member)?;
        self.mark(alias, member)
    }

    /// Returns the imported messages up to a seq and a time.
    pub(super) fn messages(self, id: ConversationId, head: Seq, until_ms: u64) -> Result<Vec<Stored>, AdminError> {
        let mut all = Vec::<Stored>::new();
        let mut done = Seq(0);
        while done < head && all.last().is_none_or(|last| last.time_ms <= until_ms) {
            let (page, last): (Vec<Stored>, Seq) = self.admin.ask(Method::GET, MESSAGES, &(id, done.next(), head))?;
            all.extend(page);
            done = last;
        }
        all.retain(|stored| stored.time_ms <= until_ms);
        Ok(all)
    }
}
