//! Posts, their outcomes, and the changes of an outbox that have to be stored.

use std::fmt;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{Attachments, FileKind, FileRef};
use rove_protocol::ids::{AccountId, ConversationId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::message::{AccountRef, Body as _, Event, Post};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension};
use rove_protocol::wire::List;

use super::post_state::{ForwardedFiles, PostState};

/// The id of a post in the local store, assigned when the post is queued. Later posts have higher
/// ids.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LocalId(pub u64);

impl fmt::Display for LocalId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Delivery {
    /// In the outbox, and stored on this device.
    Queued,
    /// Sent, but not answered yet. It is sent again after a lost connection.
    Sent,
    /// In the log, durable on a majority.
    Posted,
    /// Refused permanently, or cancelled ([`ErrorCode::Cancelled`]).
    Refused(ErrorCode),
}

/// The content of a post, without its number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Draft {
    pub kind: EventKind,
    /// The event that the post refers to; 0 if none.
    pub refers_to: Seq,
    pub content_type: ContentType,
    /// The epoch of the end-to-end encryption; 0 if none.
    pub crypto_epoch: u64,
    pub mentions: Vec<AccountId>,
    pub body: Bytes,
    /// True for a forwarded message.
    pub forwarded: bool,
    /// The other extensions of the post, such as its thread. The outbox adds the tag.
    pub extensions: Extensions,
    pub state: PostState,
}

impl Draft {
    /// Creates a draft with a text. `refers_to` is the event that it refers to, or 0.
    pub fn text(kind: EventKind, refers_to: Seq, text: &str) -> Self {
        Self {
            kind,
            refers_to,
            content_type: if text.is_empty() { ContentType::None } else { ContentType::Text },
            crypto_epoch: 0,
            mentions: Vec::new(),
            body: Bytes::copy_from_slice(text.as_bytes()),
            forwarded: false,
            extensions: Extensions::default(),
            state: PostState::default(),
        }
    }

    pub fn is(&self, event: &Event) -> bool {
        self.kind == event.kind
            && self.refers_to == event.refers_to
            && self.content_type == event.content_type
            && self.crypto_epoch == event.crypto_epoch
            && self.body == event.body
            && self.forwarded == event.extensions.is_forwarded()
            && event.mentions.iter().map(|mention| mention.account).eq(self.mentions.iter().copied())
    }

    /// Returns the files that the post names.
    pub fn files(&self) -> Vec<FileRef> {
        self.extensions.files().unwrap_or_default()
    }

    /// Returns whether the server must have files before it accepts the post. An edit only repeats
    /// the files of its message.
    pub fn needs_upload(&self) -> bool {
        self.kind == EventKind::Message && !self.files().is_empty()
    }

    /// Returns the message as a plain text, if its only files are previews of web pages. Without a
    /// caption, the text is the address of the first page.
    pub(crate) fn without_pages(&self) -> Option<Self> {
        let Attachments { caption, files } = Attachments::decode_body(self.body.clone()).ok()?;
        if files.iter().any(|file| file.kind != FileKind::Link) {
            return None;
        }
        let first = files.iter().next()?;
        self.needs_upload().then(|| Self {
            content_type: ContentType::Text,
            body: if caption.is_empty() { first.url.clone() } else { caption }.into(),
            extensions: self.extensions.clone().with_files(&[]),
            state: PostState { lifetime: self.state.lifetime.clone(), ..PostState::default() },
            ..self.clone()
        })
    }

    /// Returns the message from which the server copies the files, if they are forwarded.
    pub fn source(&self) -> Option<(ConversationId, Seq)> {
        self.state.source.as_ref().map(|source| (source.conversation, source.seq))
    }

    pub(crate) fn with_source(mut self, conversation: ConversationId, seq: Seq) -> Self {
        self.state.source = Some(Box::new(ForwardedFiles { conversation, seq }));
        self
    }

    /// Returns the text, or the caption of the files.
    pub fn caption(&self) -> String {
        rove_protocol::file::text_of(self.content_type, &self.body).unwrap_or_default()
    }

    fn mentions(&self) -> List<AccountRef> {
        self.mentions.iter().map(|account| AccountRef { account: *account }).collect()
    }
}

/// A queued post, as it is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    pub local: LocalId,
    /// A random id, assigned when the post is queued, and never changed. `None` for posts that were
    /// queued before tags existed: their numbers are bound to bytes without a tag.
    pub tag: Option<PostTag>,
    /// The writer that has numbered the post, or will.
    pub writer: WriterId,
    pub number: Option<PostNo>,
    pub draft: Draft,
    /// When the post was queued, in milliseconds of the Unix epoch.
    pub created_ms: u64,
    /// The reason why the post must not be posted any more. A void is sent under its number
    /// instead.
    pub void: Option<ErrorCode>,
}

impl Item {
    /// Returns the message to send under `number`.
    pub(super) fn post(&self, number: PostNo) -> Post {
        let post = self.plain_post(number);
        let Some(sealed) = &self.draft.state.sealed else { return post };
        let extensions = post.extensions.with_format(false).with_data(None);
        Post {
            content_type: ContentType::Mls,
            crypto_epoch: sealed.epoch,
            body: sealed.body.clone(),
            extensions,
            ..post
        }
    }

    /// Returns the message with its text.
    pub(super) fn plain_post(&self, number: PostNo) -> Post {
        let mut extensions = self.draft.extensions.clone().with_flag(PostExtension::Forwarded, self.draft.forwarded);
        if let Some(tag) = self.tag {
            extensions = extensions.with(PostExtension::Tag.0, Bytes::copy_from_slice(&tag.0));
        }
        Post {
            post_no: number,
            kind: self.draft.kind,
            refers_to: self.draft.refers_to,
            content_type: self.draft.content_type,
            crypto_epoch: self.draft.crypto_epoch,
            mentions: self.draft.mentions(),
            body: self.draft.body.clone(),
            extensions,
        }
    }

    /// Returns a message that uses up `number` and appends nothing.
    pub(super) fn void(&self, number: PostNo) -> Post {
        Post {
            post_no: number,
            kind: EventKind::Void,
            refers_to: Seq(0),
            content_type: ContentType::None,
            crypto_epoch: 0,
            mentions: List::default(),
            body: Bytes::new(),
            extensions: Extensions::with_tag(self.tag),
        }
    }

    /// Returns whether `event` is this post, under any writer and number.
    pub(super) fn is(&self, event: &Event) -> bool {
        match self.tag {
            Some(tag) => event.extensions.tag() == Some(tag),
            None => self.has_number_of(event) && self.draft.is(event),
        }
    }

    pub(super) fn has_number_of(&self, event: &Event) -> bool {
        self.writer == event.writer && self.number == Some(event.post_no)
    }
}

/// The final outcome of a post.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[must_use = "the post may have been refused"]
pub enum Outcome {
    /// The post is in the log, durable on a majority.
    Posted {
        seq: Seq,
        message_id: MessageId,
        /// When the server accepted the post, in milliseconds of the Unix epoch.
        time_ms: u64,
    },
    Refused(ErrorCode),
}

/// A change for the store. Changes are written in order.
#[derive(Debug, Clone, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "a box would cost each post an allocation")]
pub enum Change {
    /// Insert or replace the row of this post, and raise the last number of its writer to the
    /// post's number. This must be durable before the post is sent, and before the app learns that
    /// it is queued.
    Put(Item),
    /// Mark the row as refused. From now on, the post is only shown.
    Refused(LocalId, ErrorCode),
    /// Delete the row of a post that the user cancelled. If this change is lost, the next run sends
    /// the post.
    Cancel(LocalId),
    /// Delete the row of a finished post. This change may be lost in a crash: the log or the
    /// server's answer then ends the post again.
    Remove(LocalId),
}

impl Change {
    pub fn is_durable(&self) -> bool {
        !matches!(self, Self::Remove(_))
    }
}

/// The results of one step, for the caller to carry out.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Effects {
    pub changes: Vec<Change>,
    /// Posts that have their outcome now.
    pub resolved: Vec<(LocalId, Outcome)>,
    /// Another copy of the store uses this writer. The caller creates a new one for the whole
    /// store.
    pub needs_writer: bool,
}
