//! The lines of an export. A line leaves out members that have their default value.

use rove_protocol::ids::AccountId;
use rove_protocol::registry::Role;
use rove_server_services::readable::fields::Fields;
use rove_server_services::readable::{DescribedFile, is_default};
use serde::Serialize;
use serde_json::Value;
use utoipa::ToSchema;

/// A member of a conversation, or a mentioned account.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct ExportedMember {
    account: u64,
    handle: String,
    /// The id that the account's backend has for this user.
    #[serde(default, skip_serializing_if = "is_default")]
    user: String,
    /// `None` after a removal. Missing in a mention.
    #[serde(default, skip_serializing_if = "is_default")]
    role: String,
}

impl ExportedMember {
    pub(super) fn new(account: AccountId, role: Option<Role>) -> Self {
        Self {
            account: account.0,
            handle: String::new(),
            user: String::new(),
            role: role.map(|role| role.to_string()).unwrap_or_default(),
        }
    }

    fn names(&mut self) -> (u64, [&mut String; 2]) {
        (self.account, [&mut self.handle, &mut self.user])
    }
}

/// A line of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub(crate) enum ExportLine {
    /// The account.
    Account {
        account: u64,
        handle: String,
        /// The id that the account's backend has for it.
        #[serde(default, skip_serializing_if = "is_default")]
        user: String,
        name: String,
        /// In milliseconds of the Unix epoch, as all times.
        created_ms: u64,
        /// The path of the account's avatar, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        avatar: Option<String>,
        /// The public identity key for end-to-end encryption, in base64url, if the account has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        identity_key: Option<String>,
        /// True for the account of a program.
        #[serde(default, skip_serializing_if = "is_default")]
        bot: bool,
        /// When a device has last saved the encrypted history.
        #[serde(default, skip_serializing_if = "is_default")]
        history_saved_ms: u64,
        /// The `bytes` posted on a `day` of the Unix epoch, and the own `quota`, if the server
        /// keeps them.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schema(value_type = Object)]
        usage: Value,
    },
    /// The account's privacy settings.
    Privacy { presence: String, activity: bool },
    /// An account that this one blocks.
    Block {
        account: u64,
        handle: String,
        /// The id that the account's backend has for that user.
        #[serde(default, skip_serializing_if = "is_default")]
        user: String,
    },
    /// The last status of the account, even if it has ended.
    Status {
        text: String,
        /// 0 for no end.
        until_ms: u64,
    },
    /// A device that is logged in.
    Device {
        device: u64,
        name: String,
        created_ms: u64,
        /// Its public key for end-to-end encryption, in base64url, if it has one.
        #[serde(skip_serializing_if = "Option::is_none")]
        leaf_key: Option<String>,
        /// Its push notifications: `service`, `preview`, and `quiet` in minutes of UTC.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schema(value_type = Object)]
        push: Value,
    },
    /// A conversation. Its events follow.
    Conversation {
        /// The id, in hexadecimal.
        conversation: String,
        kind: String,
        title: String,
        role: String,
        /// The last event that the account has read.
        read: u64,
        /// The first 100 members. Empty if the account has left.
        members: Vec<ExportedMember>,
        /// The number of all members.
        #[serde(default, skip_serializing_if = "is_default")]
        member_count: u32,
        /// `Invited`, `Declined`, `Blocked` or `Asked`.
        #[serde(default, skip_serializing_if = "is_default")]
        standing: String,
        /// The settings that differ from the default, such as `topic`, `pins` and `keep_s`.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schema(value_type = Object)]
        settings: Fields,
        /// The account's own `notify`, `archived_at`, `favourite` and `marked_unread`.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schema(value_type = Object)]
        preferences: Fields,
    },
    /// An event that the account may see.
    Event {
        conversation: String,
        seq: u64,
        kind: String,
        time_ms: u64,
        author: u64,
        /// The handle of the author.
        from: String,
        /// The id that the account's backend has for the author.
        #[serde(default, skip_serializing_if = "is_default")]
        user: String,
        /// The seq of the event that this one answers, edits, deletes or reacts to; otherwise 0.
        refers_to: u64,
        /// True if the event is end-to-end encrypted. The server then has no `text`, `body` or
        /// `files`. The export of a client with the keys adds them.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        encrypted: bool,
        #[serde(skip_serializing_if = "Option::is_none")]
        text: Option<String>,
        /// A body that is not text, in base64url.
        #[serde(skip_serializing_if = "Option::is_none")]
        body: Option<String>,
        /// The files of a message. `text` is their caption.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        files: Vec<DescribedFile>,
        /// The app's name for the kind of `data`.
        #[serde(skip_serializing_if = "Option::is_none")]
        data_type: Option<String>,
        /// The app's own data: any JSON.
        #[serde(skip_serializing_if = "Option::is_none")]
        data: Option<Value>,
        /// The id of the event in the whole cluster.
        #[serde(default, skip_serializing_if = "is_default")]
        message_id: String,
        /// The root of the thread that has this reply.
        #[serde(default, skip_serializing_if = "is_default")]
        thread: u64,
        /// True if the account follows the thread of which this message is the root.
        #[serde(default, skip_serializing_if = "is_default")]
        followed: bool,
        /// When the text disappears.
        #[serde(default, skip_serializing_if = "is_default")]
        expires_ms: u64,
        /// True if the text is erased.
        #[serde(default, skip_serializing_if = "is_default")]
        erased: bool,
        /// True if an edit has replaced the text.
        #[serde(default, skip_serializing_if = "is_default")]
        replaced: bool,
        /// The accounts that it mentions.
        #[serde(default, skip_serializing_if = "is_default")]
        mentions: Vec<ExportedMember>,
        /// True if it mentions all members.
        #[serde(default, skip_serializing_if = "is_default")]
        everyone: bool,
        /// True if the author has copied the text from another message.
        #[serde(default, skip_serializing_if = "is_default")]
        forwarded: bool,
        /// True if the text has Markdown such as `**bold**`.
        #[serde(default, skip_serializing_if = "is_default")]
        formatted: bool,
        /// True if a program has written it.
        #[serde(default, skip_serializing_if = "is_default")]
        automatic: bool,
        /// The members that the event adds, changes or removes, with their new roles.
        #[serde(default, skip_serializing_if = "is_default")]
        members: Vec<ExportedMember>,
        /// The settings that the event changes. `null` restores a default.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schema(value_type = Object)]
        settings: Fields,
    },
    /// The last line of a page, unless the export is complete.
    Next {
        /// The value of `after` for the next page.
        after: String,
    },
}

/// Returns the accounts in a line, with the places for their handles and their user ids.
pub(super) fn names(line: &mut ExportLine) -> Vec<(u64, [&mut String; 2])> {
    match line {
        ExportLine::Event { author, from, user, mentions, members, .. } => {
            mentions.iter_mut().chain(members).map(ExportedMember::names).chain([(*author, [from, user])]).collect()
        }
        ExportLine::Account { account, handle, user, .. } | ExportLine::Block { account, handle, user } => {
            vec![(*account, [handle, user])]
        }
        ExportLine::Conversation { members, .. } => members.iter_mut().map(ExportedMember::names).collect(),
        _ => Vec::new(),
    }
}
