//! All numbers on the wire.
//!
//! Each registry is an integer type with named values, not an enum: a newer client or server may
//! send other values. Each registry has a rule for unknown values. `spec/registry.toml` contains
//! the same tables for other implementations, and a test compares the two.
//!
//! The values `62 + 64·n` (n ≥ 1) of frame types, stream types, extension ids and methods are
//! grease. They are never assigned. Clients and servers send them now and then, to test that
//! receivers handle unknown values.

use std::fmt;

pub const ALPN: &[u8] = b"rove/1";

/// The highest minor version of `rove/1` that this library supports. Since 1, servers answer
/// [`FrameType::Confirm`]; since 2, [`FrameType::FetchRelated`]; since 3, [`Method::Search`] and
/// [`Method::Commit`]; since 4, [`Method::GetVerifications`]; since 5, [`Method::FindByKey`].
pub const MINOR: u16 = 5;

/// Returns whether `value` is grease: reserved, and without a meaning.
pub const fn is_grease(value: u64) -> bool {
    value > 62 && value % 64 == 62
}

macro_rules! registry {
    (
        $(#[$meta:meta])*
        $name:ident($int:ty) {
            $( $(#[doc = $doc:literal])+ $const:ident = $value:literal, )*
        }
    ) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub $int);

        #[allow(non_upper_case_globals, reason = "the constants are named like the variants of an enum")]
        impl $name {
            $( $(#[doc = $doc])+ pub const $const: Self = Self($value); )*

            /// All assigned values with name and meaning, in the order of the registry.
            pub const ALL: &[(Self, &'static str, &'static str)] =
                &[$( (Self::$const, stringify!($const), concat!($($doc),+)), )*];

            /// Returns the name, or `None` if the value is not assigned.
            pub fn name(self) -> Option<&'static str> {
                Self::ALL.iter().find(|(value, ..)| *value == self).map(|(_, name, _)| *name)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self.name() {
                    Some(name) => f.write_str(name),
                    None => write!(f, concat!(stringify!($name), "({:#x})"), self.0),
                }
            }
        }
    };
}

// Below the macro, which it uses.
mod methods;

pub use methods::Method;

registry! {
    /// The purpose of a bidirectional stream: the first varint that the client writes on it. The
    /// server stops a stream of an unknown type with [`ErrorCode::UnknownStreamType`]; the
    /// connection stays open.
    StreamType(u32) {
        /// The first stream of a connection: Hello and Welcome, then requests.
        Control = 0x01,
        /// The newest state of each conversation that changed.
        Inbox = 0x02,
        /// The events and posts of one conversation.
        Conversation = 0x03,
        /// Pages of history.
        Fetch = 0x04,
    }
}

registry! {
    /// The type of a frame. A receiver skips unknown even types, and closes the connection for
    /// unknown odd ones.
    ///
    /// Each meaning begins with the sender and the stream.
    FrameType(u32) {
        /// Client, control: authenticates the device.
        Hello = 0x01,
        /// Server, control: the session is authenticated.
        Welcome = 0x02,
        /// Client, control: calls a method.
        Request = 0x03,
        /// Server, control: the response to a request.
        Response = 0x04,
        /// Server, control: the node stops; reconnect to another node before the deadline.
        GoAway = 0x05,
        /// Client, control: the app is in the foreground, in the background, or leaving.
        Suspend = 0x06,
        /// Server, control: the profiles of these accounts may have changed.
        ProfilesChanged = 0x08,
        /// Server, control: the TLS keys of the cluster, for a client that pins them.
        Pins = 0x0a,
        /// Client, inbox: subscribes to the changes after these cursors.
        InboxOpen = 0x10,
        /// Server, inbox: the newest state of one conversation.
        InboxLine = 0x11,
        /// Server, inbox: all earlier changes have been sent.
        InboxSynced = 0x12,
        /// Client, conversation: opens a conversation and subscribes to the events after a seq.
        Open = 0x20,
        /// Server, conversation: the conversation is open.
        Opened = 0x21,
        /// Server, conversation or fetch: an event of the log.
        Event = 0x22,
        /// Server, conversation or fetch: seqs that will never be sent, and the reason.
        Unavailable = 0x23,
        /// Client, conversation: appends an event to the log.
        Post = 0x24,
        /// Server, conversation: the post is in the log and durable.
        Posted = 0x25,
        /// Server, conversation: the post was rejected.
        Refused = 0x26,
        /// Client, conversation: how far the client has received and read.
        Mark = 0x27,
        /// Server, conversation: how far another member has received and read.
        Receipt = 0x28,
        /// Server, any stream: the last frame before the end of the stream.
        Closed = 0x29,
        /// Client, conversation: requests a linearizable read of the head.
        Confirm = 0x2a,
        /// Server, conversation: the head, from a linearizable read.
        Confirmed = 0x2c,
        /// Both, conversation: the account's fence, which stops posts of earlier runs of a client.
        Fence = 0x2e,
        /// Client, fetch: requests a page.
        Fetch = 0x30,
        /// Server, fetch: the end of a page.
        Page = 0x31,
        /// Client, fetch: requests the edits, reactions and threads of some messages.
        FetchRelated = 0x32,
        /// Client, conversation: starts or stops receiving streamed messages.
        WatchStreamed = 0x34,
        /// Client, conversation: asks the backend to stop a streamed message.
        StopStreamed = 0x36,
        /// Server, conversation: all messages that are being streamed.
        StreamedList = 0x38,
        /// Server, conversation: a piece of the text of a streamed message.
        StreamedText = 0x3a,
        /// Client, datagram: keeps the device online, and names the newest versions that it has
        /// seen.
        Heartbeat = 0x40,
        /// Server, datagram: acknowledges a heartbeat, and names the newest versions.
        HeartbeatAck = 0x41,
        /// Server, datagram: which accounts are online.
        Presence = 0x42,
        /// Both, datagram: a member started or stopped typing.
        Typing = 0x43,
        /// Both, datagram: data of the app for the members who are online. It is never stored.
        Signal = 0x44,
    }
}

registry! {
    /// Why a text was erased. A client skips an erasure of an unknown kind.
    ErasureKind(u16) {
        /// The message or the reaction is deleted.
        Deleted = 0x01,
        /// An edit that the account may see has replaced the text.
        Edited = 0x02,
        /// An edit that the account may not see has replaced the text.
        EditedUnseen = 0x03,
        /// All messages up to this one are purged.
        Purged = 0x04,
    }
}

registry! {
    /// How far a vault has come. A client treats an unknown stage as [`VaultStage::Ended`], and a
    /// server rejects it.
    VaultStage(u16) {
        /// No device has taken the vault. A lasting vault stays in this stage.
        Open = 0x00,
        /// A new device has taken the one-time vault.
        Taken = 0x01,
        /// That device has registered its leaf, and waits for the archive.
        Registered = 0x02,
        /// The vault was used or removed.
        Ended = 0x03,
        /// The time of the one-time vault is over.
        Expired = 0x04,
    }
}

registry! {
    /// The reason why something failed or ended. A receiver treats an unknown code as
    /// [`ErrorCode::Internal`].
    ErrorCode(u32) {
        /// No error.
        None = 0x00,
        /// An internal error of the server; retry later.
        Internal = 0x01,
        /// The bytes are not a frame, or a field is invalid.
        Malformed = 0x02,
        /// A varint is longer than needed.
        NotCanonical = 0x03,
        /// A frame is longer than the limit.
        FrameTooLarge = 0x04,
        /// A known frame is not allowed here or now.
        FrameUnexpected = 0x05,
        /// A frame has an unknown odd type.
        UnknownFrame = 0x06,
        /// An extension has an unknown odd id.
        CriticalExtension = 0x07,
        /// A stream has an unknown type.
        UnknownStreamType = 0x08,
        /// A limit is exceeded, such as those in Welcome.
        LimitExceeded = 0x09,
        /// Hello, or the rest of a frame, did not arrive in time.
        Timeout = 0x0a,
        /// Authentication failed: the device does not exist, or the secret is wrong.
        Unauthenticated = 0x0b,
        /// The device was revoked or its account suspended.
        Revoked = 0x0c,
        /// A newer session of the same device replaced this one.
        Replaced = 0x0d,
        /// The node is shutting down; reconnect to another node, or to this one later.
        GoingAway = 0x0e,
        /// The method or version is not supported.
        Unsupported = 0x20,
        /// A field has a value that is never valid.
        InvalidArgument = 0x21,
        /// The conversation or account does not exist, or the account may not see it.
        NotFound = 0x22,
        /// The account is not a member, or its role does not allow this.
        Forbidden = 0x23,
        /// The handle is taken.
        NameTaken = 0x24,
        /// The server is overloaded; retry after the given time.
        Busy = 0x25,
        /// This replica cannot serve the request now; retry here or at another node.
        Unavailable = 0x26,
        /// The replica lags: it has not reached a seq that the client has already seen.
        Behind = 0x27,
        /// The post number is higher than the next one; continue with the expected number.
        Gap = 0x28,
        /// The post number was used before for a different post.
        PostNoReused = 0x29,
        /// The body is larger than the limit.
        BodyTooLarge = 0x2a,
        /// The group would have too many members.
        TooManyMembers = 0x2b,
        /// The log does not contain the client's events, because the cluster was restored from a
        /// backup; delete them and read the log again.
        LogReplaced = 0x2c,
        /// The writer cancelled the post.
        Cancelled = 0x2d,
        /// Too many requests; retry after the given time.
        RateLimited = 0x2e,
        /// The writer belongs to another device.
        WriterTaken = 0x2f,
        /// A file of the post is not stored; upload it again.
        FileMissing = 0x30,
        /// The post or commit is not for the present epoch and roster of an encrypted conversation.
        WrongEpoch = 0x31,
        /// An account or a device has no keys for encrypted conversations.
        NoKeys = 0x32,
        /// The account has another identity key or other verifications, or the device a newer leaf.
        KeysChanged = 0x33,
        /// The client's outbox is full; nothing was sent.
        OutboxFull = 0x40,
    }
}

registry! {
    /// The effect of an event. A client shows an event of an unknown kind as not understood, and
    /// counts its seq.
    EventKind(u32) {
        /// A message.
        Message = 0x01,
        /// Replaces the body of the message it refers to.
        Edit = 0x02,
        /// Deletes the message it refers to.
        Deletion = 0x03,
        /// A reaction to the message it refers to.
        Reaction = 0x04,
        /// The conversation was created. Always seq 1.
        Created = 0x05,
        /// Members were added or removed, or their roles changed.
        MembersChanged = 0x06,
        /// The title or another setting changed.
        SettingsChanged = 0x07,
        /// A cancelled post: it uses up its number and appends nothing. Never an event.
        Void = 0x08,
        /// A new epoch of an encrypted conversation begins: a `CommitInfo`.
        Commit = 0x09,
    }
}

registry! {
    /// The extensions of a post, and of its event. Even ids: kept, and skipped by receivers that do
    /// not know them. Odd ids: a server that does not know them rejects the post with
    /// [`ErrorCode::CriticalExtension`].
    PostExtension(u32) {
        /// 16 random bytes that identify the post. They stay the same if it is sent again under
        /// another writer or number.
        Tag = 0x02,
        /// Only in `Message` and `Edit`: the uploaded files: a `PostFiles`.
        Files = 0x03,
        /// Only in `Message`: the message is a reply in the thread of this seq.
        Thread = 0x04,
        /// The syntax of the text: 1 for marks such as `**bold**`.
        Format = 0x06,
        /// Only in `Message` and `Edit`: the message mentions all members. Empty.
        Everyone = 0x08,
        /// Only in `Message`: the author has copied the text from another message. Empty.
        Forwarded = 0x0a,
        /// A program has written the message, and bots do not answer it. Empty.
        Automatic = 0x0c,
        /// Only in `Message` and `Edit`: the text disappears after this many seconds.
        Expires = 0x0e,
        /// Only in `MembersChanged`: the author's account was erased, with its messages. Empty.
        AccountErased = 0x10,
        /// Only in `SettingsChanged`: the changes, if more than the title has changed: a
        /// `Settings`.
        Settings = 0x11,
        /// Only in `MembersChanged`: roles have changed, and no account has joined. Empty.
        RolesChanged = 0x12,
        /// Only in `Edit`: its mentions and `Everyone` replace those of the message. Empty.
        Mentions = 0x14,
        /// Only in `Message`: an edit has replaced the text, which is gone. Empty.
        Replaced = 0x16,
        /// Only in `Message` and `Edit`: data of the app: a `CustomData`.
        Data = 0x18,
        /// Only in `MembersChanged`: the group was deleted, and this is its last event. Empty.
        ConversationDeleted = 0x1a,
        /// Only in `Message`: its `Everyone` causes no push notification. Empty.
        Here = 0x1c,
    }
}

registry! {
    /// The extensions of `Hello`. A receiver skips unknown ids, and treats a value that does not
    /// decode as absent.
    HelloExtension(u32) {
        /// The clock of the device, and the last restore that it knows: `DeviceTimes`.
        Times = 0x02,
        /// The client pins the server's key, and asks for the frame `Pins`. The value is empty.
        WantsPins = 0x04,
    }
}

registry! {
    /// The extensions of `Welcome`. A receiver skips unknown ids, and treats a value that does not
    /// decode as absent.
    WelcomeExtension(u32) {
        /// The last restore of the cluster from a backup: a `Restore`.
        Restore = 0x02,
        /// The longest ciphertext of a file: a `u64`.
        FileBytes = 0x04,
        /// The most ciphertext in the files of one message: a `u64`.
        MessageFileBytes = 0x06,
        /// The switches of the policy that differ from their defaults: the bits of a `u64`.
        Policy = 0x08,
    }
}

registry! {
    /// The extensions of `Open`. A receiver skips unknown ids, and treats a value that does not
    /// decode as absent.
    OpenExtension(u32) {
        /// The newest event that the client has from this log: a `KnownEvent`.
        KnownEvent = 0x02,
        /// The newest fence that the client has received: a `Fence`.
        Fence = 0x04,
        /// The stream stays open although the account has left, for deletions. Empty.
        Retracts = 0x06,
        /// Inbox entries that only confirm this stream may wait long. Empty.
        Quiet = 0x08,
    }
}

registry! {
    /// The extensions of `Refused`. A receiver skips unknown ids, and treats a value that does not
    /// decode as absent.
    RefusedExtension(u32) {
        /// The backend's moderation has refused the post. The value is its reason: UTF-8.
        Moderation = 0x02,
    }
}

registry! {
    /// The extensions of `Heartbeat`.
    HeartbeatExtension(u32) {
        /// The client needs an answer only if the server has news. Empty.
        Quiet = 0x02,
    }
}

registry! {
    /// The extensions of a `Profile`.
    ProfileExtension(u32) {
        /// The account is a bot. The value is empty.
        Bot = 0x02,
        /// The account has an avatar. The value is the first 8 bytes of its SHA-256.
        Avatar = 0x04,
        /// The id that the app's backend has for the account: UTF-8.
        UserId = 0x06,
    }
}

registry! {
    /// The extensions of an inbox entry. A receiver skips unknown ids, and treats a value that does
    /// not decode as absent.
    LineExtension(u32) {
        /// The number of unread messages, and the unread mentions: an `Unread`.
        Unread = 0x02,
        /// The last message, if the event at the head is not a message: a `LastMessage`.
        LastMessage = 0x04,
        /// The account's preferences for the conversation: a `Preferences`.
        Preferences = 0x06,
        /// The settings that differ from the default: a `Settings`.
        Settings = 0x08,
        /// Only for admins: the accounts that ask to join: an `Asking`.
        Asking = 0x0a,
        /// The message id of the last change of the account's own state in the conversation, such
        /// as its read position: a `MessageId`.
        Changed = 0x0c,
        /// The relation of the account to the conversation, if it is not simply a member: a
        /// `LineStanding`.
        Standing = 0x0e,
        /// The last edit of the last message, if it is not the event at the head: a `LastMessage`.
        LastEdit = 0x10,
        /// Only for the members of a group: the number of its members, as a varint.
        Members = 0x20,
        /// The end of the journal of erased texts: a `JournalHead`.
        Erasures = 0x22,
        /// The group was deleted, or its backend has withdrawn it from the account. Empty.
        Deleted = 0x24,
        /// The time of the event at the head, if it is much older than its id, as a varint.
        Backdated = 0x26,
        /// The last change of members or settings after the last message: a `LastMessage`.
        LastNotice = 0x28,
    }
}

registry! {
    /// The relation of an account to a conversation. An unknown value is treated as absent.
    Standing(u32) {
        /// Another account asks for a direct conversation, or invites the account to a group. The
        /// account has not answered.
        Invited = 0x01,
        /// The account has declined the request or the invitation.
        Declined = 0x02,
        /// The account has blocked the other account of a direct conversation.
        Blocked = 0x03,
        /// The account has used a join link, and waits for the approval of an admin.
        Asked = 0x04,
    }
}

registry! {
    /// The answer to a request or an invitation. Unknown values are rejected with
    /// [`ErrorCode::InvalidArgument`].
    RequestAnswer(u32) {
        /// Take part in the conversation.
        Accept = 0x01,
        /// Do not take part. The other account is not told.
        Decline = 0x02,
    }
}

registry! {
    /// Who sees whether an account is online. Unknown values are treated as [`Audience::Nobody`].
    Audience(u32) {
        /// All accounts that share a conversation with it.
        Conversations = 0x01,
        /// Accounts with which it has a direct conversation that both sides want.
        Contacts = 0x02,
        /// No other account.
        Nobody = 0x03,
    }
}

registry! {
    /// Why an account is reported. Unknown reasons are treated as [`ReportReason::Other`].
    ReportReason(u32) {
        /// See the comment.
        Other = 0x00,
        /// Unwanted advertising, or the same message to many accounts.
        Spam = 0x01,
        /// Insults, threats or stalking.
        Harassment = 0x02,
        /// Content that is against the law.
        Illegal = 0x03,
        /// The account pretends to be somebody else.
        Impersonation = 0x04,
    }
}

registry! {
    /// The preferences of an account for one conversation. Unknown ids are stored and sent like all
    /// others.
    Preference(u32) {
        /// Which messages notify: a `Notify`.
        Notify = 0x01,
        /// The conversation was archived when this seq was its head.
        Archived = 0x02,
        /// The conversation is a favourite: the byte 1.
        Favourite = 0x03,
        /// The user has marked the conversation as unread: the byte 1.
        MarkedUnread = 0x04,
    }
}

registry! {
    /// The settings of a conversation. Unknown ids are stored and sent like all others.
    Setting(u32) {
        /// The title of a group: UTF-8.
        Title = 0x01,
        /// The subject of a group: UTF-8.
        Topic = 0x02,
        /// The picture of a group: a `GroupPicture`.
        Picture = 0x03,
        /// The lowest role that may post messages.
        MayPost = 0x04,
        /// The lowest role that may add members, and sees the join link.
        MayAdd = 0x05,
        /// The lowest role that may change the settings, except rights and the link.
        MayEdit = 0x06,
        /// The lowest role that may mention all members.
        MayMentionAll = 0x07,
        /// In a change, the seq of a message to pin. In an inbox entry, all pinned seqs.
        Pin = 0x08,
        /// Only in a change: the seq of a message to unpin.
        Unpin = 0x09,
        /// The join link of a group: a `JoinLink`.
        Link = 0x0a,
        /// The seconds after which new messages disappear.
        Keep = 0x0b,
        /// The byte 1 if new members see the earlier events that were written with this value.
        History = 0x0c,
        /// The byte 1 if the conversation is encrypted end to end. It never changes back.
        Encrypted = 0x0d,
        /// Data of the app for a group: JSON.
        Data = 0x0e,
        /// Only in an inbox entry: the byte 1 if members cannot edit or delete, or set a timer.
        Preserve = 0x0f,
        /// Only in an inbox entry: the key that the backend has given to the group: UTF-8.
        Key = 0x10,
        /// Only in an inbox entry: the seq at which the group was last handed over to the account.
        Handover = 0x11,
        /// The byte 1 if every account can find and join the group.
        Open = 0x12,
    }
}

registry! {
    /// Which messages of a conversation notify. Unknown levels are treated as
    /// [`NotifyLevel::Default`].
    NotifyLevel(u32) {
        /// All messages in conversations of up to 100 members, only mentions in larger ones.
        Default = 0x00,
        /// All messages.
        All = 0x01,
        /// Only messages that mention the account.
        Mentions = 0x02,
        /// No messages.
        Muted = 0x03,
    }
}

registry! {
    /// The service that delivers push notifications to a device. A server rejects a service that it
    /// does not know or has no keys for with [`ErrorCode::Unsupported`].
    PushService(u32) {
        /// No service: the device gets no notifications.
        None = 0x00,
        /// Web Push (RFC 8030), which UnifiedPush uses too.
        WebPush = 0x01,
        /// Apple's push notification service.
        Apns = 0x02,
        /// Firebase Cloud Messaging.
        Fcm = 0x03,
        /// A web server that receives signed requests.
        Webhook = 0x04,
    }
}

registry! {
    /// The type of an event's body. Unknown types are stored and forwarded like all others.
    ContentType(u32) {
        /// No body.
        None = 0x00,
        /// UTF-8 text.
        Text = 0x01,
        /// The struct of a system event; the event's kind decides which one.
        System = 0x02,
        /// An MLS message (RFC 9420), opaque to the server.
        Mls = 0x03,
        /// No body: the message was deleted, or an edit was replaced by a later one.
        Erased = 0x04,
        /// A caption, and the keys and descriptions of files: an `Attachments`.
        Files = 0x05,
        /// Only in the stores and archives of clients: a note about encryption. Never in a frame.
        Notice = 0x06,
    }
}

registry! {
    /// How the sender wants a file to be shown. Unknown kinds are treated as [`FileKind::File`].
    FileKind(u32) {
        /// Any file. Clients offer to save it.
        File = 0x00,
        /// A picture.
        Picture = 0x01,
        /// A video.
        Video = 0x02,
        /// A voice message.
        Voice = 0x03,
        /// Music or another sound.
        Audio = 0x04,
        /// The preview of a web page. Its original is empty.
        Link = 0x05,
    }
}

registry! {
    /// Direct conversation or group. Unknown kinds are treated as groups.
    ConversationKind(u32) {
        /// Two accounts that never change.
        Direct = 0x01,
        /// Members can be added and removed.
        Group = 0x02,
    }
}

registry! {
    /// The role of a member. An unknown role has the rights of [`Role::ReadOnly`].
    Role(u32) {
        /// Not a member.
        None = 0x00,
        /// May read.
        ReadOnly = 0x01,
        /// May read and post.
        Member = 0x02,
        /// May also add and remove members.
        Admin = 0x03,
        /// May also appoint admins and owners.
        Owner = 0x04,
    }
}

registry! {
    /// How events reach an open conversation. Unknown modes are treated as [`StreamMode::Live`].
    StreamMode(u32) {
        /// The server sends every event.
        Live = 0x01,
        /// The stream carries no events. The inbox reports a new head, and the client fetches the
        /// events.
        Pull = 0x02,
        /// Like `Live`, and the conversation is encrypted.
        Encrypted = 0x03,
    }
}

registry! {
    /// The reason why seqs are unavailable. Unknown reasons are treated as
    /// [`UnavailableReason::Hidden`].
    UnavailableReason(u32) {
        /// The events are older than the conversation's retention.
        Retention = 0x01,
        /// The account was not a member at that time.
        NotMember = 0x02,
        /// The events are hidden from the account, for example because it had blocked their author.
        Hidden = 0x03,
        /// Only in the store of a client: the messages were encrypted before this device had keys.
        BeforeDevice = 0x04,
    }
}

registry! {
    /// Whether an account is online. Unknown values are treated as [`PresenceStatus::Offline`].
    PresenceStatus(u32) {
        /// No device is connected.
        Offline = 0x00,
        /// At least one device is connected.
        Online = 0x01,
    }
}

registry! {
    /// The state of the app. Unknown values are treated as [`ClientState::Background`].
    ClientState(u32) {
        /// On screen: the client sends heartbeats, which keep the device online.
        Foreground = 0x01,
        /// Not on screen.
        Background = 0x02,
        /// The client is about to close the connection; the device goes offline at once.
        Leaving = 0x03,
    }
}

registry! {
    /// The type of the position where a page begins or ends. Unknown anchors are rejected with
    /// [`ErrorCode::InvalidArgument`].
    Anchor(u32) {
        /// A seq.
        Seq = 0x01,
        /// A message id.
        MessageId = 0x02,
        /// A time, in milliseconds of the Unix epoch.
        Time = 0x03,
        /// The end of the log.
        Head = 0x04,
    }
}

impl Role {
    pub fn may_post(self) -> bool {
        self >= Self::Member && self <= Self::Owner
    }

    /// Returns whether the role may add and remove members.
    pub fn may_manage(self) -> bool {
        self >= Self::Admin && self <= Self::Owner
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_values_keep_their_number_and_show_it() {
        let code = ErrorCode(0x7777);
        assert_eq!(code.name(), None);
        assert_eq!(code.to_string(), "ErrorCode(0x7777)");
        assert_eq!(ErrorCode::Gap.to_string(), "Gap");
    }

    #[test]
    fn numbers_are_unique_and_not_grease() {
        fn check(all: &mut Vec<u64>) {
            all.sort_unstable();
            assert!(all.windows(2).all(|pair| pair[0] != pair[1]), "{all:x?}");
            assert!(all.iter().all(|value| !is_grease(*value)));
        }
        check(&mut FrameType::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut ErrorCode::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut Method::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut EventKind::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut StreamType::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut PostExtension::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut LineExtension::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
        check(&mut Standing::ALL.iter().map(|(value, ..)| u64::from(value.0)).collect());
    }

    #[test]
    fn an_unknown_role_may_neither_post_nor_manage() {
        assert!(!Role(99).may_post() && !Role(99).may_manage());
        assert!(Role::Member.may_post() && !Role::Member.may_manage());
        assert!(Role::Owner.may_manage());
    }
}
