//! The parts of the command that imports history from another chat system.

use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, WriterId};
use rove_protocol::registry::{EventKind, Role};
use serde::{Deserialize, Serialize};

use crate::apply_version::{SECOND_RELEASE, WITH_IMPORTED_FILES, WITH_OVERSIGHT};

/// Bytes of steps that fit into every command. They have room for the longest post. A command has
/// at most 64 KiB, and the [`Readers`] of the largest group need 40 KiB.
pub const STEP_BYTES: usize = 20 * 1024;
/// Limit of the steps and the readers of one command together. Each command changes the rows of all
/// readers, so fewer commands are cheaper.
pub const MOST_BYTES: usize = 56 * 1024;

/// A part of the history of one conversation. Creates the conversation if it does not exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Import {
    /// Identifies the conversation of the other system.
    pub key: [u8; 16],
    /// The first owner of a group, one account of a direct conversation, or the backend.
    pub creator: AccountId,
    pub target: Target,
    /// The time of the creation, and of the event that adds `members`.
    pub time_ms: u64,
    /// Members to add to a group. Accounts that are or were in it are ignored.
    pub members: Vec<(AccountId, Role)>,
    pub steps: Vec<Step>,
    /// A message that is older than the last event gets that event's time, and is not skipped.
    pub append_late: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    Direct {
        peer: AccountId,
    },
    Group {
        title: String,
    },
    /// An existing conversation of a backend.
    OfBackend {
        conversation: ConversationId,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    Post(ImportedPost),
    /// Removes a former member after their last post.
    Leave(AccountId),
    /// A message with files. `body` is its encoded `Attachments`, and replaces the post's text.
    Files {
        post: ImportedPost,
        files: Vec<FileRef>,
        body: Vec<u8>,
    },
    /// A message from a backend.
    Detailed {
        post: ImportedPost,
        details: Box<MessageDetails>,
    },
}

/// The parts of a message that only a backend imports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageDetails {
    /// The writer of the message that this one answers.
    pub reply_to: Option<WriterId>,
    /// The type and the JSON of custom data.
    pub data: Option<(String, String)>,
    pub files: Vec<FileRef>,
    /// As in [`Step::Files`]. Empty without files.
    pub body: Vec<u8>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportedPost {
    pub writer: WriterId,
    /// A message or a reaction.
    pub kind: EventKind,
    pub author: AccountId,
    pub time_ms: u64,
    /// The writer of the thread's root, or of the message that is reacted to.
    pub parent: Option<WriterId>,
    pub text: String,
    pub mentions: Vec<AccountId>,
    pub is_formatted: bool,
    pub is_automatic: bool,
}

/// The numbers of posts with each result.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Imported {
    pub messages: u32,
    pub reactions: u32,
    /// Imported before.
    pub repeated: u32,
    /// Older than the last event of the conversation.
    pub late: u32,
    /// Newer than the cluster's time.
    pub future: u32,
    /// Reactions to a message that was not imported.
    pub orphaned: u32,
    /// The author may not post.
    pub refused: u32,
    /// Messages that are older than the server keeps any.
    #[serde(default)]
    pub expired: u32,
    /// Those of `messages` that have lost their quote or their thread, because it was not imported.
    #[serde(default)]
    pub unlinked: u32,
}

/// The members of a conversation, for whom its history is not unread. Apply cannot list them by
/// itself. Each id is stored as its distance from the one before, which needs fewer bytes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readers(Vec<u64>);

impl FromIterator<AccountId> for Readers {
    fn from_iter<I: IntoIterator<Item = AccountId>>(ascending: I) -> Self {
        let mut last = 0;
        Self(ascending.into_iter().map(|id| id.0.wrapping_sub(std::mem::replace(&mut last, id.0))).collect())
    }
}

impl std::ops::AddAssign for Imported {
    fn add_assign(&mut self, other: Self) {
        self.messages += other.messages;
        self.reactions += other.reactions;
        self.repeated += other.repeated;
        self.late += other.late;
        self.future += other.future;
        self.orphaned += other.orphaned;
        self.refused += other.refused;
        self.expired += other.expired;
        self.unlinked += other.unlinked;
    }
}

impl Import {
    /// Returns the files of all steps.
    pub fn files(&self) -> impl Iterator<Item = FileRef> {
        self.steps.iter().flat_map(Step::files).copied()
    }

    pub(crate) fn first_version(&self) -> u16 {
        let has_details = self.steps.iter().any(|step| matches!(step, Step::Detailed { .. }));
        if has_details || matches!(self.target, Target::OfBackend { .. }) {
            return WITH_OVERSIGHT;
        }
        let has_files = self.steps.iter().any(|step| matches!(step, Step::Files { .. }));
        let is_large = self.steps.iter().map(Step::bytes).sum::<usize>() > STEP_BYTES;
        if has_files || is_large { WITH_IMPORTED_FILES } else { SECOND_RELEASE }
    }

    /// Divides the steps among as few commands as `readers` allow. The first command adds the
    /// members.
    pub fn split(mut self, readers: &Readers) -> Vec<Self> {
        let room = MOST_BYTES.saturating_sub(readers.bytes());
        let steps = std::mem::take(&mut self.steps);
        let mut bytes = 0;
        let mut parts = Vec::new();
        for step in steps {
            if bytes + step.bytes() > room.max(STEP_BYTES) || !self.members.is_empty() {
                let steps = std::mem::take(&mut self.steps);
                let members = std::mem::take(&mut self.members);
                parts.push(Self { members, steps, ..self.clone() });
                bytes = 0;
            }
            bytes += step.bytes();
            self.steps.push(step);
        }
        parts.push(self);
        parts
    }
}

impl Readers {
    /// Returns the encoded size: a byte has seven bits of a number.
    fn bytes(&self) -> usize {
        self.0.iter().map(|distance| (distance | 1).ilog2() as usize / 7 + 1).sum()
    }

    pub(crate) fn accounts(&self) -> impl Iterator<Item = AccountId> {
        self.0.iter().scan(0u64, |last, distance| {
            *last = last.wrapping_add(*distance);
            Some(AccountId(*last))
        })
    }
}

impl Step {
    pub fn post(&self) -> Option<&ImportedPost> {
        match self {
            Self::Post(post) | Self::Files { post, .. } | Self::Detailed { post, .. } => Some(post),
            Self::Leave(_) => None,
        }
    }

    pub fn files(&self) -> &[FileRef] {
        match self {
            Self::Files { files, .. } => files,
            Self::Detailed { details, .. } => &details.files,
            Self::Post(_) | Self::Leave(_) => &[],
        }
    }

    /// Returns an upper bound of the encoded size. An account needs at most 10 bytes.
    pub fn bytes(&self) -> usize {
        const FIXED_FIELDS: usize = 64;
        const FILE: usize = 48;
        const DETAILS: usize = 32;
        let body = match self {
            Self::Files { body, .. } => body.len(),
            Self::Detailed { details, .. } => {
                DETAILS + details.body.len() + details.data.as_ref().map_or(0, |data| data.0.len() + data.1.len())
            }
            Self::Post(_) | Self::Leave(_) => 0,
        };
        let post = self.post().map_or(0, |post| post.text.len() + 10 * post.mentions.len());
        FIXED_FIELDS + post + body + FILE * self.files().len()
    }
}
