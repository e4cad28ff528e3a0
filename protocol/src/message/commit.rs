//! The commits of an encrypted conversation, its roster, and the plaintext of its messages.
//!
//! The *epoch* is the message id of the last commit; 0 before the first. The *roster* is a number
//! that changes with the members and their leaves, and never returns to an earlier value.

use bytes::Bytes;

use super::{DeviceRef, LeafInfo, Settings, body};
use crate::ids::{AccountId, ConversationId, DeviceId, MessageId, PostTag, Seq};
use crate::limits;
use crate::registry::Setting;
use crate::wire::{List, sealed_wire_struct};

impl Settings {
    /// Returns whether the conversation is encrypted end to end.
    pub fn is_encrypted(&self) -> bool {
        self.get(Setting::Encrypted).is_some_and(|value| value[..] == [1])
    }
}

sealed_wire_struct! {
    /// The body of [`Method::GetRoster`](crate::registry::Method::GetRoster). The response is
    /// [`Roster`].
    pub struct GetRoster {
        pub conversation: ConversationId,
        /// The page begins after this account.
        pub after: AccountId,
    }
}
body!(GetRoster);

sealed_wire_struct! {
    /// The response to [`GetRoster`]. The server reads the numbers first and the leaves second,
    /// both linearizably. So the leaves are never older than the roster number.
    pub struct Roster {
        pub epoch: u64,
        pub roster: u64,
        /// Whether the last commit was made for this roster number, so that posts are accepted.
        pub is_current: bool,
        /// The last seq that the account may see.
        pub head: Seq,
        /// Ascending, with all leaves of an account on one page. At most
        /// [`limits::ROSTER_LEAVES`].
        pub leaves: List<LeafInfo>,
        /// Whether another page follows.
        pub has_more: bool,
    }
}
body!(Roster, |roster| roster.leaves.len() <= limits::ROSTER_LEAVES);

sealed_wire_struct! {
    /// The body of [`EventKind::Commit`](crate::registry::EventKind::Commit).
    pub struct CommitInfo {
        /// The epoch that the commit ends.
        pub previous: u64,
        /// Random. The committer recognises its commit by it.
        pub nonce: [u8; 16],
        /// If true, a new MLS group replaces the old one, and `commit` is empty.
        pub restarts: bool,
        /// The devices for which the Welcome has a secret.
        pub welcomed: List<DeviceRef>,
        /// The MLS message. It is empty in an event that would exceed [`limits::BODY`] with it.
        pub commit: Bytes,
    }
}
body!(CommitInfo);

sealed_wire_struct! {
    /// A commit with its Welcome.
    pub struct CommitRecord {
        pub info: CommitInfo,
        /// The Welcome of MLS, with the ratchet tree. Empty if no device is welcomed.
        pub welcome: Bytes,
    }
}
body!(CommitRecord);

sealed_wire_struct! {
    /// A commit for the log, of at most [`limits::COMMIT`] bytes. It is sent as [`CommitPart`]s.
    pub struct Commit {
        pub conversation: ConversationId,
        /// The roster number from before the committer read the leaves.
        pub roster: u64,
        /// The oldest claim of its key packages; 0 if no device is welcomed.
        pub claimed_ms: u64,
        pub record: CommitRecord,
    }
}
body!(Commit);

sealed_wire_struct! {
    /// The body of [`Method::Commit`](crate::registry::Method::Commit): a part of an encoded
    /// [`Commit`]. The response has no body. That to the last part is the result of the commit.
    pub struct CommitPart {
        /// 0 begins a commit. Otherwise the part continues the last one of the session.
        pub offset: u32,
        /// The length of the whole commit.
        pub size: u32,
        /// At most [`limits::COMMIT_PART`] bytes.
        pub bytes: Bytes,
    }
}
body!(CommitPart, |part| part.bytes.len() <= limits::COMMIT_PART);

sealed_wire_struct! {
    /// The body of [`Method::FetchCommit`](crate::registry::Method::FetchCommit): asks for the
    /// first commit in a range at which the account was a member, also if its event is hidden or
    /// purged. The response is [`FoundCommit`].
    pub struct FetchCommit {
        pub conversation: ConversationId,
        pub after: Seq,
        /// The last seq of the range.
        pub until: Seq,
        /// Where the part of the record begins.
        pub offset: u32,
    }
}
body!(FetchCommit);

sealed_wire_struct! {
    /// The response to [`FetchCommit`].
    pub struct FoundCommit {
        /// 0 if the range has no commit.
        pub seq: Seq,
        pub message_id: MessageId,
        pub author: AccountId,
        pub device: DeviceId,
        /// The length of the encoded [`CommitRecord`]. For a welcomed device the record has no
        /// commit, and for others no Welcome.
        pub size: u32,
        /// A part of it, of at most [`limits::COMMIT_PART`] bytes.
        pub bytes: Bytes,
    }
}
body!(FoundCommit, |found| found.bytes.len() <= limits::COMMIT_PART && found.size as usize <= limits::COMMIT);

sealed_wire_struct! {
    /// The body of [`Method::FindWelcome`](crate::registry::Method::FindWelcome). The response is
    /// [`FoundWelcome`].
    pub struct FindWelcome {
        pub conversation: ConversationId,
    }
}
body!(FindWelcome);

sealed_wire_struct! {
    /// The response to [`FindWelcome`]: where a device begins to read. All values are of one state.
    #[derive(Copy)]
    pub struct FoundWelcome {
        /// The first commit at which the account was a member; 0 if none.
        pub first: Seq,
        /// The first commit that welcomes the device; 0 if none.
        pub welcome: Seq,
        /// The last seq that the account may see.
        pub head: Seq,
    }
}
body!(FoundWelcome);

sealed_wire_struct! {
    /// The application data of an MLS message. The server never sees it.
    pub struct Plaintext {
        /// The body of the `Post` frame that an unencrypted conversation would get, with number 1.
        pub post: Bytes,
        /// In an edit or a reaction: the tag of the message that it refers to, if that has one.
        pub target: Option<PostTag>,
    }
}
body!(Plaintext);
