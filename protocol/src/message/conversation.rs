//! The messages of a conversation stream, except posts and events.

use super::{Body, Message, body, message};
use crate::error::DecodeError;
use crate::extension::Extensions;
use crate::ids::{AccountId, ConversationId, MessageId, PostNo, Seq, WriterId};
use crate::registry::{ErrorCode, FrameType, OpenExtension, Role, StreamMode, UnavailableReason};
use crate::wire::wire_struct;

wire_struct! {
    /// Opens a conversation. The first frame of a conversation stream.
    pub struct Open {
        pub conversation: ConversationId,
        /// The client's cursor. The server sends the events after it.
        pub after: Seq,
        /// The highest seq that the client knows of. A replica that lags waits for it, or sends
        /// `Behind`.
        pub seen: Seq,
        /// Reserved: 0. Receivers ignore it.
        pub epoch: u64,
        /// The writer of the posts on this stream.
        pub writer: WriterId,
        /// See [`OpenExtension`]. [`Open::known`] and [`Open::fence`] decode them.
        #[serde(skip)]
        pub extensions: Extensions,
    }
}

impl Body for Open {
    fn check(&self) -> Result<(), DecodeError> {
        self.extensions.refuse_critical(&[])
    }
}
impl Message for Open {
    const TYPE: FrameType = FrameType::Open;
}

impl Open {
    pub fn new(conversation: ConversationId, after: Seq, seen: Seq, writer: WriterId) -> Self {
        Self { conversation, after, seen, epoch: 0, writer, extensions: Extensions::default() }
    }

    /// Adds the newest event that the client has from this log, if any.
    #[must_use]
    pub fn with_known(self, known: Option<KnownEvent>) -> Self {
        let Some(known) = known else { return self };
        Self { extensions: self.extensions.with(OpenExtension::KnownEvent.0, known.encode_body().into()), ..self }
    }

    /// Adds the newest fence that the client has received, or 0.
    #[must_use]
    pub fn with_fence(self, number: u64) -> Self {
        let value = Fence { number, raise: false }.encode_body().into();
        Self { extensions: self.extensions.with(OpenExtension::Fence.0, value), ..self }
    }

    /// Asks the server to keep the stream open, although the account has left.
    #[must_use]
    pub fn retracting(self) -> Self {
        Self { extensions: self.extensions.with(OpenExtension::Retracts.0, bytes::Bytes::new()), ..self }
    }

    /// Returns whether the stream is to stay open, although the account has left.
    pub fn retracts(&self) -> bool {
        self.extensions.get(OpenExtension::Retracts.0).is_some()
    }

    /// Lets the server delay inbox entries that only confirm this stream, until the client repeats
    /// a [`Mark`].
    #[must_use]
    pub fn quiet(self) -> Self {
        Self { extensions: self.extensions.with(OpenExtension::Quiet.0, bytes::Bytes::new()), ..self }
    }

    /// Returns whether inbox entries that only confirm this stream may wait long.
    pub fn is_quiet(&self) -> bool {
        self.extensions.get(OpenExtension::Quiet.0).is_some()
    }

    /// Returns the fence of the stream's first posts. `None` if the client does not use fences.
    pub fn fence(&self) -> Option<u64> {
        let fence = Fence::decode_body(self.extensions.get(OpenExtension::Fence.0)?.clone());
        fence.ok().map(|fence| fence.number)
    }

    /// Returns the newest event that the client has from this log. A value that does not decode
    /// counts as none.
    pub fn known(&self) -> Option<KnownEvent> {
        KnownEvent::decode_body(self.extensions.get(OpenExtension::KnownEvent.0)?.clone()).ok()
    }
}

wire_struct! {
    /// [`OpenExtension::KnownEvent`]: identifies an event of a log. After a restore from a backup,
    /// another event may have the same seq, but never the same message id.
    #[derive(Copy)]
    pub struct KnownEvent {
        pub seq: Seq,
        pub message_id: MessageId,
    }
}
body!(KnownEvent);

wire_struct! {
    /// The conversation is open. The events after the cursor follow, then new events.
    pub struct Opened {
        pub head: Seq,
        /// The last post number that the writer of [`Open`] has used.
        pub last_post_no: PostNo,
        pub mode: StreamMode,
        /// Reserved: 1. Receivers ignore it.
        pub epoch: u64,
        pub role: Role,
        /// The last seq that the account has read on any of its devices.
        pub read: Seq,
        pub member_count: u32,
    }
}
message!(Opened);

wire_struct! {
    /// Requests [`Confirmed`]. The client needs it before it sends posts again that may be in the
    /// log under another number.
    pub struct Confirm {}
}
message!(Confirm);

wire_struct! {
    /// The state after a linearizable read that began when [`Confirm`] had arrived. [`Opened`] may
    /// be older, because any replica answers at once.
    pub struct Confirmed {
        /// The last seq that the account may see.
        pub head: Seq,
        /// The last post number that the writer of [`Open`] has used.
        pub last_post_no: PostNo,
    }
}
message!(Confirmed);

wire_struct! {
    /// The fence of an account in a conversation. The log rejects posts that were sent with a lower
    /// fence. The server announces a new fence, and the client repeats it for its following posts.
    pub struct Fence {
        pub number: u64,
        /// Asks the server to raise the fence before it answers the next [`Confirm`].
        pub raise: bool,
    }
}
message!(Fence);

wire_struct! {
    /// A range of seqs that will never be sent on this stream. The client's cursor skips it
    /// (decision "Every seq is accounted for").
    pub struct Unavailable {
        pub from: Seq,
        /// The last seq, inclusive.
        pub to: Seq,
        pub reason: UnavailableReason,
    }
}
message!(Unavailable, |range| range.from.0 > 0 && range.from <= range.to);

wire_struct! {
    /// Reports how far the client has received and read. Values below earlier ones have no effect.
    pub struct Mark {
        /// The last seq that the client has stored.
        pub delivered: Seq,
        /// The last seq that the user has seen; at most `delivered`.
        pub read: Seq,
    }
}
message!(Mark, |mark| mark.read <= mark.delivered);

wire_struct! {
    /// Reports how far another member has received and read.
    pub struct Receipt {
        pub account: AccountId,
        /// The last seq that at least one of the account's devices has stored.
        pub delivered: Seq,
        pub read: Seq,
    }
}
message!(Receipt);

wire_struct! {
    /// The last frame of a stream that the server ends.
    pub struct Closed {
        pub code: ErrorCode,
        /// The cursor of the stream: the last seq that was sent, or `Open.after` if none was sent.
        pub last_seq: Seq,
    }
}
message!(Closed);
