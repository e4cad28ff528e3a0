//! The commands of the log. A Raft entry is a [`Batch`] of commands, and each command has an
//! outcome.
//!
//! Entries stay on disk until the log is truncated, and nodes with different versions of the
//! program exchange them. So batches and commands are [`versioned`](mod@crate::versioned). Outcomes
//! and effects are not: they only pass from apply to the edge.

pub mod app;
pub mod audit;
mod check;
mod consent;
pub mod event_table;
mod group;
pub mod hold;
pub mod import;
mod outcome;
mod parts;
mod reserve;
mod vault;
mod versions;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, MessageId, NodeId, Seq, WriterId};
#[cfg(doc)]
use rove_protocol::registry::ErrorCode;
use rove_protocol::registry::{Audience, ReportReason, Role};
use serde::{Deserialize, Serialize};

use self::audit::AuditBatch;
pub use self::check::{PostCheck, Verdict};
pub use self::consent::{Consent, PrivacyRow};
pub use self::group::GroupChange;
use self::import::{Import, Readers};
pub use self::outcome::{ConversationOutcome, Effect, PostedOutcome, RefusedOutcome};
pub use self::parts::CommitParts;
pub use self::vault::VaultChange;
#[cfg(doc)]
use crate::apply_version::{WITH_ENCRYPTION, WITH_SHARED_HISTORY};
use crate::versioned::RowField;
use crate::versioned::{self, VersionedError};

const BATCH_VERSION: u8 = 1;
const CONVERSATION_COMMAND_VERSION: u8 = 1;

/// An entry or a command that this binary cannot decode.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("the batch does not decode: {0}")]
    Batch(VersionedError),
    #[error("a command does not decode: {0}")]
    Command(VersionedError),
}

/// Identifies the caller that waits for the outcome of a command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Origin {
    pub node: NodeId,
    /// Unique on that node since its start. 0 if no caller waits; then the outcome is not reported.
    pub ticket: u64,
}

impl Origin {
    /// No caller waits for the outcome.
    pub const NONE: Self = Self { node: NodeId(0), ticket: 0 };
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Envelope {
    pub origin: Origin,
    /// An encoded [`ConversationCommand`], or a
    /// [`DirectoryCommand`](crate::directory::DirectoryCommand) in partition 0.
    pub command: Bytes,
}

/// One Raft entry: the commands that were queued while the previous entry was in progress.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's clock at the time of the proposal, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// Applied in this order.
    pub commands: Vec<Envelope>,
}

impl Batch {
    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(BATCH_VERSION, self)
    }

    /// Returns the time of an encoded batch, without decoding its commands.
    pub(crate) fn time_of(bytes: &[u8]) -> Option<u64> {
        let (time_ms, _) = postcard::take_from_bytes(bytes.strip_prefix(&[BATCH_VERSION])?).ok()?;
        Some(time_ms)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, CommandError> {
        versioned::decode(BATCH_VERSION, bytes).map_err(CommandError::Batch)
    }
}

/// A [`Batch`] that borrows its commands from the entry, so that apply copies each command once and
/// not twice.
#[derive(Debug, Deserialize)]
pub(crate) struct BatchRef<'a> {
    pub(crate) time_ms: u64,
    #[serde(borrow)]
    pub(crate) commands: Vec<EnvelopeRef<'a>>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct EnvelopeRef<'a> {
    pub(crate) origin: Origin,
    pub(crate) command: &'a [u8],
}

impl<'a> BatchRef<'a> {
    pub(crate) fn decode(bytes: &'a [u8]) -> Result<Self, CommandError> {
        versioned::decode(BATCH_VERSION, bytes).map_err(CommandError::Batch)
    }
}

/// The account and the device that make a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Actor {
    pub account: AccountId,
    pub device: DeviceId,
}

/// A command to the conversations of a partition. The order of variants and fields is the format on
/// disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ConversationCommand {
    /// Appends an event. The outcome is [`ConversationOutcome::Posted`] or
    /// [`ConversationOutcome::Refused`].
    Post {
        conversation: ConversationId,
        actor: Actor,
        /// The writer that has numbered the post.
        writer: WriterId,
        /// The body of the `Post` frame, verbatim. Repeats are recognised by its digest.
        post: Bytes,
    },
    /// Creates the direct conversation of two accounts, or finds it if it exists. The outcome is
    /// [`ConversationOutcome::Conversation`].
    CreateDirect {
        actor: Actor,
        /// The other account. The proposer checks that it exists.
        peer: AccountId,
    },
    /// Creates a group, or finds it if it exists. The outcome is
    /// [`ConversationOutcome::Conversation`].
    CreateGroup {
        /// Becomes the owner.
        actor: Actor,
        /// The same nonce of the same account identifies the same group.
        nonce: [u8; 16],
        title: String,
        /// The members without the owner.
        members: Vec<(AccountId, Role)>,
    },
    /// Adds members, changes their roles, or removes them ([`Role::None`]). Either all changes are
    /// made or none. The outcome is [`ConversationOutcome::Conversation`].
    ChangeMembers {
        actor: Actor,
        conversation: ConversationId,
        /// The new roles. No account occurs twice.
        changes: Vec<(AccountId, Role)>,
    },
    /// Advances a member's read position. The outcome is [`ConversationOutcome::Done`].
    MarkRead { conversation: ConversationId, account: AccountId, read: Seq },
    /// Delivers a gate from the directory (decision "Gates"). The outcome is
    /// [`ConversationOutcome::Done`].
    Gate {
        /// The directory's number of the gate. A gate is ignored if the partition has already
        /// applied it, or a later one about the same subject.
        number: u64,
        gate: Gate,
    },
    /// Sets preferences of a member. The outcome is [`ConversationOutcome::Done`].
    SetPreferences {
        conversation: ConversationId,
        account: AccountId,
        /// The new values, each id once. An empty value removes the preference.
        preferences: Vec<RowField>,
    },
    /// Records that a push service has nothing left to send up to a message id. The outcome is
    /// [`ConversationOutcome::Done`].
    PushSettled { service: u16, up_to: MessageId },
    /// Like `CreateDirect`, `CreateGroup` or `ChangeMembers`, but asks these accounts before they
    /// take part, and also accounts that have left the group by themselves.
    Ask { strangers: Vec<AccountId>, command: Box<Self> },
    /// Answers a request for a direct conversation or an invitation to a group. The outcome is
    /// [`ConversationOutcome::Done`].
    Answer { actor: Actor, conversation: ConversationId, accept: bool },
    /// Blocks another account, or ends the block. The outcome is [`ConversationOutcome::Done`].
    Block { actor: Actor, peer: AccountId, blocked: bool },
    /// Reports an account to the operators, with copies of events. The outcome is
    /// [`ConversationOutcome::Done`].
    Report {
        actor: Actor,
        conversation: ConversationId,
        account: AccountId,
        seqs: Vec<Seq>,
        reason: ReportReason,
        comment: String,
    },
    /// Removes the evidence of a report. The outcome is [`ConversationOutcome::Done`].
    CloseReport { report: MessageId },
    /// Sets what an account shows of itself. The outcome is [`ConversationOutcome::Done`].
    SetPrivacy {
        actor: Actor,
        presence: Audience,
        /// Whether others see receipts and typing.
        activity: bool,
    },
    /// Like `Post`, from a client that uses fences. The outcome is [`ConversationOutcome::Fenced`]
    /// if the account's fence is higher.
    FencedPost { conversation: ConversationId, actor: Actor, writer: WriterId, post: Bytes, fence: u64 },
    /// Stops the account's posts that are on their way. The outcome is
    /// [`ConversationOutcome::Done`].
    RaiseFence { conversation: ConversationId, account: AccountId },
    /// Erases the texts of those of these events that an erased account has posted. The outcome is
    /// [`ConversationOutcome::Done`].
    EraseEvents { conversation: ConversationId, account: AccountId, seqs: Vec<Seq> },
    /// Removes an erased account from a conversation, and tells the members. The outcome is
    /// [`ConversationOutcome::Done`], or [`ErrorCode::Unavailable`] if the group needs another
    /// heir.
    EraseMember {
        conversation: ConversationId,
        account: AccountId,
        /// Becomes the owner if the account was the last one.
        heir: Option<AccountId>,
    },
    /// Makes all of these changes or none. The outcome is [`ConversationOutcome::Done`].
    ChangeSettings { actor: Actor, conversation: ConversationId, changes: Vec<RowField> },
    /// Uses a join link. The outcome is [`ConversationOutcome::Done`].
    Join { actor: Actor, conversation: ConversationId, secret: [u8; 16] },
    /// Marks one thread as read, or all if `thread` is 0. The outcome is
    /// [`ConversationOutcome::Done`].
    MarkThread { conversation: ConversationId, account: AccountId, thread: Seq, read: Seq, follow: Option<bool> },
    /// Erases expired messages. The outcome is [`ConversationOutcome::Done`], or
    /// [`ErrorCode::Unavailable`] if the time of the log has not reached all of them.
    Expire { due: Vec<Expiry> },
    /// Adds history from another chat system. The outcome is [`ConversationOutcome::Imported`], or
    /// [`ErrorCode::NameTaken`] if this import has not created the conversation.
    Import { import: Box<Import>, readers: Readers },
    /// Like a post, `Import` or `ChangeSettings`, for messages with files or a new picture.
    WithFiles { check: FileCheck, command: Box<Self> },
    /// Like a post, with or without files, or like `Import`. Its messages expire after at most
    /// `keep_s` seconds.
    Limited { keep_s: u64, command: Box<Self> },
    /// Erases those of these events that are messages from before a time, or belong to one. The
    /// outcome is [`ConversationOutcome::Done`], or [`ErrorCode::Unavailable`] if the log has not
    /// reached this time.
    Purge { before_ms: u64, events: Vec<(ConversationId, Seq)> },
    /// Like `CreateGroup`, `Import` or `ChangeSettings`, also within `Ask` or `WithFiles`, but only
    /// from apply version [`WITH_SHARED_HISTORY`] on. If the command creates a group, this group
    /// shares its history with new members from its first event on.
    WithHistory { command: Box<Self> },
    /// Like `CreateGroup` or `ChangeSettings`, also within `Ask` or `WithFiles`, but only from
    /// apply version [`WITH_ENCRYPTION`] on. If the command creates a group, this group is
    /// encrypted.
    Encrypted { command: Box<Self> },
    /// Begins a new epoch of an encrypted conversation. The outcome is
    /// [`ConversationOutcome::Done`].
    Commit {
        actor: Actor,
        conversation: ConversationId,
        /// An encoded [`Commit`](rove_protocol::message::Commit).
        commit: Bytes,
    },
    /// Like `Report`, with the reporter's copies of encrypted events: the seq, the type and the
    /// body of each.
    ReportWith {
        actor: Actor,
        conversation: ConversationId,
        account: AccountId,
        seqs: Vec<Seq>,
        reason: ReportReason,
        comment: String,
        copies: Vec<(Seq, rove_protocol::registry::ContentType, Bytes)>,
    },
    /// Changes the vaults and archives of the actor's account. The outcome is
    /// [`ConversationOutcome::Done`].
    Vault { actor: Actor, change: VaultChange },
    /// Like a post, with or without files, that carries the verdict of its backend.
    Checked { check: PostCheck, command: Box<Self> },
    /// Changes the event table of a backend. The outcome is [`ConversationOutcome::Done`].
    EventTable { backend: AccountId, change: event_table::EventTableChange },
    /// Deletes or takes over a group. The outcome is [`ConversationOutcome::Done`].
    Group { conversation: ConversationId, change: GroupChange },
    /// Appends records to the audit log. The outcome is [`ConversationOutcome::Done`].
    Audit { batch: AuditBatch },
    /// A request of the backend that `actor` names.
    App { actor: Actor, change: app::AppChange },
    /// Like `CreateDirect`, `CreateGroup` or `Import`, also within other commands. If the command
    /// creates or imports a conversation, this conversation belongs to the backend. Around a `Post`,
    /// it fails with [`ErrorCode::NotFound`] if the conversation is deleted.
    OfBackend { backend: AccountId, command: Box<Self> },
    /// Erases texts that earlier apply versions have left. The outcome is
    /// [`ConversationOutcome::Done`], also if another step has come first.
    SweepBacklog { step: BacklogStep },
    /// Like `command`, whose effect differs before this apply version. A partition that does not
    /// have the version yet answers `Unavailable`.
    Since { version: u16, command: Box<Self> },
    /// Erases the messages from before a time, in each conversation up to a seq at most. The
    /// outcomes are those of `Purge`.
    EraseOld { before_ms: u64, ends: Vec<(ConversationId, Seq)> },
    /// Like `Limited`, but only leaves out the imported messages that are older than `keep_s`
    /// seconds. The others get no expiry.
    SkipOld { keep_s: u64, command: Box<Self> },
    /// Records calls that bots have not accepted, and removes those that need no further attempt.
    /// The outcome is [`ConversationOutcome::Done`].
    LateCalls { added: Vec<LateCall>, ended: Vec<LateCall> },
    /// Changes the legal holds of a partition.
    Hold { change: hold::HoldChange },
    /// Deletes a message for an operator. The outcome is `Done`, also for a repeat, or `NotFound`.
    RemoveMessage { conversation: ConversationId, seq: Seq },
}

/// A message whose call the webhook of a bot has not accepted yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LateCall {
    pub bot: AccountId,
    pub message: MessageId,
    pub conversation: ConversationId,
    pub seq: Seq,
}

/// A part of a partition's events, in the order of their keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BacklogStep {
    /// The event before the part. `None` in the first step.
    pub after: Option<(ConversationId, Seq)>,
    /// The edits, deletions and reactions of the part.
    pub changes: Vec<(ConversationId, Seq)>,
    /// The last event of the part. `None` in the last step.
    pub last: Option<(ConversationId, Seq)>,
}

/// The voters' answer about the files of a command. Apply must not look at disks
/// (decision "Closed apply"), so the proposer asks before.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileCheck {
    /// The index that the proposer had applied before it asked. Later entries may have freed the
    /// files.
    pub applied: u64,
    /// Whether the actor's account has uploaded all files, and a majority has them.
    pub stored: bool,
}

/// A message or a reaction to it, and the time when it disappears.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expiry {
    pub time_ms: u64,
    pub conversation: ConversationId,
    pub seq: Seq,
}

/// A decision of the directory that every other partition must follow (decision "Gates").
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gate {
    /// The device is rejected permanently.
    DeviceRevoked(DeviceId),
    /// The account is rejected until it is restored.
    AccountSuspended(AccountId),
    AccountRestored(AccountId),
    /// Later commands are applied with this apply version (decision "Closed apply").
    ApplyVersion(u16),
    /// The account has other leaves than before, so its encrypted conversations need a commit.
    Leaves {
        account: AccountId,
        has_any: bool,
    },
    /// While it is on, the posts in the conversations of this backend need its verdict.
    Check {
        backend: AccountId,
        is_on: bool,
    },
}

impl ConversationCommand {
    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(CONVERSATION_COMMAND_VERSION, self)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, CommandError> {
        versioned::decode(CONVERSATION_COMMAND_VERSION, bytes).map_err(CommandError::Command)
    }

    /// Returns the command with a limit for the life of its messages. `None` if it adds no
    /// messages, or if `keep_s` is 0.
    pub fn limited(&self, keep_s: u64) -> Option<Self> {
        (keep_s > 0 && self.adds_messages()).then(|| Self::Limited { keep_s, command: Box::new(self.clone()) })
    }

    /// Returns the import without its messages that are older than `keep_s`. `None` for other
    /// commands.
    pub fn skipping_old(&self, keep_s: u64) -> Option<Self> {
        matches!(self.innermost(), Self::Import { .. })
            .then(|| Self::SkipOld { keep_s, command: Box::new(self.clone()) })
    }

    fn adds_messages(&self) -> bool {
        matches!(self.innermost(), Self::Post { .. } | Self::FencedPost { .. } | Self::Import { .. })
    }

    /// Returns the command within those that can wrap a post or an import.
    fn innermost(&self) -> &Self {
        match self {
            Self::WithFiles { command, .. }
            | Self::WithHistory { command }
            | Self::Checked { command, .. }
            | Self::OfBackend { command, .. } => command.innermost(),
            _ => self,
        }
    }

    /// Returns the conversation that the command is about, which determines the partition. `None`
    /// if the command is about a whole partition.
    pub fn conversation(&self) -> Option<ConversationId> {
        match self {
            Self::Post { conversation, .. }
            | Self::FencedPost { conversation, .. }
            | Self::RaiseFence { conversation, .. }
            | Self::EraseEvents { conversation, .. }
            | Self::EraseMember { conversation, .. }
            | Self::ChangeMembers { conversation, .. }
            | Self::MarkRead { conversation, .. }
            | Self::SetPreferences { conversation, .. }
            | Self::ChangeSettings { conversation, .. }
            | Self::Join { conversation, .. }
            | Self::MarkThread { conversation, .. }
            | Self::Answer { conversation, .. }
            | Self::Commit { conversation, .. }
            | Self::Group { conversation, .. }
            | Self::ReportWith { conversation, .. }
            | Self::RemoveMessage { conversation, .. }
            | Self::Report { conversation, .. } => Some(*conversation),
            Self::Ask { command, .. }
            | Self::WithFiles { command, .. }
            | Self::Limited { command, .. }
            | Self::SkipOld { command, .. }
            | Self::Checked { command, .. }
            | Self::OfBackend { command, .. }
            | Self::Since { command, .. }
            | Self::Encrypted { command }
            | Self::WithHistory { command } => command.conversation(),
            Self::App { actor, change } => Some(change.conversation(actor.account)),
            Self::Import { import, .. } => Some(import.conversation()),
            Self::CreateDirect { actor, peer } | Self::Block { actor, peer, .. } => {
                Some(ConversationId::direct(actor.account, *peer))
            }
            Self::SetPrivacy { actor, .. } | Self::Vault { actor, .. } => Some(privacy_home(actor.account)),
            Self::CreateGroup { actor, nonce, .. } => Some(ConversationId::group(actor.account, *nonce)),
            Self::Gate { .. }
            | Self::PushSettled { .. }
            | Self::LateCalls { .. }
            | Self::Hold { .. }
            | Self::EventTable { .. }
            | Self::CloseReport { .. }
            | Self::Expire { .. }
            | Self::Purge { .. }
            | Self::SweepBacklog { .. }
            | Self::EraseOld { .. }
            | Self::Audit { .. } => None,
        }
    }
}

/// Returns the conversation whose partition has the privacy settings and the vaults of an account:
/// its direct conversation with itself, which has no other use.
pub fn privacy_home(account: AccountId) -> ConversationId {
    ConversationId::direct(account, account)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command() -> ConversationCommand {
        ConversationCommand::Post {
            conversation: ConversationId([7; 16]),
            actor: Actor { account: AccountId(1), device: DeviceId(2) },
            writer: WriterId([9; 16]),
            post: Bytes::from_static(b"post"),
        }
    }

    #[test]
    fn batches_and_commands_round_trip() {
        let envelope = Envelope { origin: Origin { node: NodeId(3), ticket: 4 }, command: command().encode().into() };
        let batch = Batch { time_ms: 5, commands: vec![envelope.clone(), envelope] };
        let bytes = batch.encode();
        assert_eq!(Batch::decode(&bytes), Ok(batch.clone()));
        assert_eq!((Batch::time_of(&bytes), Batch::time_of(&[])), (Some(5), None));
        assert_eq!(ConversationCommand::decode(&batch.commands[0].command), Ok(command()));
        let borrowed = BatchRef::decode(&bytes).unwrap();
        assert_eq!((borrowed.time_ms, borrowed.commands.len()), (5, 2));
        assert_eq!(borrowed.commands[1].command, &batch.commands[1].command[..]);
        assert_eq!(borrowed.commands[1].origin, batch.commands[1].origin);
    }

    #[test]
    fn the_bytes_on_disk_are_pinned() {
        let expected = [&[1, 0][..], &[7; 16], &[1, 2], &[9; 16], &[4], b"post"].concat();
        assert_eq!(command().encode(), expected);
        let gate = ConversationCommand::Gate { number: 300, gate: Gate::AccountRestored(AccountId(1)) };
        assert_eq!(gate.encode(), [1, 5, 0xac, 0x02, 2, 1]);
        let raise = ConversationCommand::Gate { number: 1, gate: Gate::ApplyVersion(2) };
        assert_eq!(raise.encode(), [1, 5, 1, 3, 2]);
        let batch =
            Batch { time_ms: 1, commands: vec![Envelope { origin: Origin::NONE, command: Bytes::from_static(&[8]) }] };
        assert_eq!(batch.encode(), [1, 1, 1, 0, 0, 1, 8]);
    }

    #[test]
    fn an_entry_of_another_version_is_refused() {
        let mut bytes = Batch { time_ms: 5, commands: Vec::new() }.encode();
        bytes[0] = 2;
        assert_eq!(Batch::decode(&bytes), Err(CommandError::Batch(VersionedError::Version(2))));
    }
}
