//! Requests on the control stream. The server answers each of them with one response.

use bytes::Bytes;

use super::{body, message};
use crate::ids::{AccountId, ConversationId, RequestId, Seq};
use crate::limits;
use crate::message::MemberChange;
use crate::registry::{ConversationKind, ErrorCode, Method, NotifyLevel, Role};
use crate::wire::{List, sealed_wire_struct, wire_struct};

wire_struct! {
    /// Calls a method. All methods are idempotent.
    pub struct Request {
        pub id: RequestId,
        pub method: Method,
        /// The encoded struct of the method.
        pub body: Bytes,
    }
}
message!(Request);

wire_struct! {
    /// The response to one request.
    pub struct Response {
        pub id: RequestId,
        /// [`ErrorCode::None`] if the request succeeded.
        pub code: ErrorCode,
        /// When to retry, in milliseconds; 0 if the server does not know.
        pub retry_after_ms: u32,
        /// The encoded result of the method; empty if the request failed.
        pub body: Bytes,
    }
}
message!(Response);

wire_struct! {
    /// The body of [`Method::CreateDirect`]. The response is [`ConversationInfo`].
    pub struct CreateDirect {
        pub peer: AccountId,
    }
}
body!(CreateDirect);

wire_struct! {
    /// The body of [`Method::CreateGroup`]. The response is [`ConversationInfo`].
    pub struct CreateGroup {
        /// Random. The same creator and nonce always stand for the same group.
        pub nonce: [u8; 16],
        /// At most [`limits::TITLE`] bytes.
        pub title: String,
        /// Without the creator, who becomes the owner; at most [`limits::MEMBERS_PER_REQUEST`].
        pub members: List<MemberChange>,
    }
}
body!(CreateGroup, |create| create.title.len() <= limits::TITLE && create.members.len() <= limits::MEMBERS_PER_REQUEST);

sealed_wire_struct! {
    /// The body of [`Method::CreateGroupWith`]. It begins with the fields of [`CreateGroup`].
    pub struct CreateGroupWith {
        pub nonce: [u8; 16],
        pub title: String,
        pub members: List<MemberChange>,
        /// If true, the group has [`Setting::History`](crate::registry::Setting::History) from its
        /// first event on.
        pub shares_history: bool,
        /// If true, the group has [`Setting::Encrypted`](crate::registry::Setting::Encrypted). It
        /// cannot share its history.
        pub is_encrypted: bool,
    }
}
body!(CreateGroupWith, |create| {
    create.title.len() <= limits::TITLE && create.members.len() <= limits::MEMBERS_PER_REQUEST
});

wire_struct! {
    /// The body of [`Method::ChangeMembers`]. The response is [`ConversationInfo`].
    pub struct ChangeMembers {
        pub conversation: ConversationId,
        /// New members, and new roles of members. [`Role::None`] removes a member.
        pub changes: List<MemberChange>,
    }
}
body!(ChangeMembers, |change| change.changes.len() <= limits::MEMBERS_PER_REQUEST);

wire_struct! {
    /// The body of [`Method::GetConversation`]. The response is [`ConversationInfo`].
    pub struct GetConversation {
        pub conversation: ConversationId,
        /// The page begins after this account. Members are in ascending order of accounts.
        pub after: AccountId,
    }
}
body!(GetConversation);

wire_struct! {
    pub struct MemberInfo {
        pub account: AccountId,
        pub role: Role,
    }
}
body!(MemberInfo);

wire_struct! {
    /// A conversation as its members see it.
    pub struct ConversationInfo {
        pub conversation: ConversationId,
        pub kind: ConversationKind,
        pub title: String,
        pub head: Seq,
        pub member_count: u32,
        /// One page, in ascending order of accounts.
        pub members: List<MemberInfo>,
    }
}
body!(ConversationInfo);

wire_struct! {
    pub struct HandleRef {
        /// At most [`limits::HANDLE`] bytes.
        pub handle: String,
    }
}
body!(HandleRef, |one| one.handle.len() <= limits::HANDLE);

wire_struct! {
    pub struct AccountRef {
        pub account: AccountId,
    }
}
body!(AccountRef);

wire_struct! {
    /// The public data of an account.
    pub struct AccountInfo {
        pub account: AccountId,
        /// Unique on this server.
        pub handle: String,
        /// The display name; may be empty.
        pub name: String,
    }
}
body!(AccountInfo);

wire_struct! {
    /// The body of [`Method::FindAccounts`]. The response is [`Accounts`], without unknown handles.
    pub struct FindAccounts {
        /// At most [`limits::ACCOUNTS_PER_REQUEST`].
        pub handles: List<HandleRef>,
    }
}
body!(FindAccounts, |find| {
    find.handles.len() <= limits::ACCOUNTS_PER_REQUEST && find.handles.iter().all(|one| one.check().is_ok())
});

wire_struct! {
    /// The body of [`Method::GetAccounts`]. The response is [`Accounts`], without unknown accounts.
    pub struct GetAccounts {
        /// At most [`limits::ACCOUNTS_PER_REQUEST`].
        pub accounts: List<AccountRef>,
    }
}
body!(GetAccounts, |get| get.accounts.len() <= limits::ACCOUNTS_PER_REQUEST);

wire_struct! {
    /// The response to [`FindAccounts`] and [`GetAccounts`].
    pub struct Accounts {
        /// In the order of the request.
        pub accounts: List<AccountInfo>,
    }
}
body!(Accounts);

wire_struct! {
    /// The body of [`Method::Watch`]. The response has no body. Accounts that share no conversation
    /// with the client's account appear offline.
    pub struct Watch {
        /// The complete new set, at most [`limits::WATCHED_ACCOUNTS`].
        pub accounts: List<AccountRef>,
    }
}
body!(Watch, |watch| watch.accounts.len() <= limits::WATCHED_ACCOUNTS);

wire_struct! {
    /// A value with a numeric id. Receivers store and forward fields that they do not know.
    pub struct Field {
        /// From a registry, such as [`Preference`](crate::registry::Preference).
        pub id: u32,
        pub value: Bytes,
    }
}
body!(Field);

wire_struct! {
    /// The body of [`Method::SetPreferences`]. The response has no body. Preferences that are not
    /// in the list stay unchanged.
    pub struct SetPreferences {
        pub conversation: ConversationId,
        /// At most [`limits::PREFERENCES`], each id once, each value at most [`limits::PREFERENCE`]
        /// bytes. An empty value removes the preference.
        pub preferences: List<Field>,
    }
}
body!(SetPreferences, |set| {
    set.preferences.len() <= limits::PREFERENCES
        && set.preferences.iter().all(|field| field.value.len() <= limits::PREFERENCE)
});

wire_struct! {
    /// The value of [`Preference::Notify`](crate::registry::Preference::Notify).
    pub struct Notify {
        pub level: NotifyLevel,
        /// In milliseconds of the Unix epoch; 0 for no end. Then the default applies again.
        pub until_ms: u64,
    }
}
body!(Notify);

impl Default for Notify {
    fn default() -> Self {
        Self { level: NotifyLevel::Default, until_ms: 0 }
    }
}

impl Notify {
    /// Returns the level at a given time: the default once the preference has expired.
    #[must_use]
    pub fn level_at(&self, now_ms: u64) -> NotifyLevel {
        if self.until_ms == 0 || now_ms < self.until_ms { self.level } else { NotifyLevel::Default }
    }
}

impl NotifyLevel {
    /// Returns whether another account's message notifies, in a conversation with this many
    /// members.
    #[must_use]
    pub fn allows(self, members: u32, mentioned: bool) -> bool {
        match self {
            Self::All => true,
            Self::Mentions => mentioned,
            Self::Muted => false,
            _ => mentioned || members <= limits::NOTIFY_ALL_MEMBERS,
        }
    }
}
