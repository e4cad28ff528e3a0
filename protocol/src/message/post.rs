//! Posting: the client sends `Post`, and the server answers with `Posted` or `Refused`.

use bytes::Bytes;

use super::message;
use crate::extension::Extensions;
use crate::ids::{MessageId, PostNo, Seq};
use crate::limits;
use crate::message::AccountRef;
use crate::registry::{ContentType, ErrorCode, EventKind, FrameType, RefusedExtension};
use crate::wire::{List, Reader, Wire as _, prefix_length, wire_struct};

wire_struct! {
    /// Appends an event. A repeated post must have the same bytes under the same number.
    pub struct Post {
        /// The writer's next number in this conversation.
        pub post_no: PostNo,
        /// Message, edit, deletion, reaction or void.
        pub kind: EventKind,
        /// The event that this one replies to, edits, deletes or reacts to; 0 if none.
        pub refers_to: Seq,
        pub content_type: ContentType,
        /// The epoch of the end-to-end encryption; 0 if not encrypted.
        pub crypto_epoch: u64,
        /// The accounts that the author mentions, at most [`limits::MENTIONS`].
        pub mentions: List<AccountRef>,
        /// At most [`limits::BODY`] bytes. Only the post is rejected if it is longer, not the
        /// connection.
        pub body: Bytes,
        /// Stored and forwarded unchanged. An unknown critical one makes the server reject the
        /// post.
        #[serde(skip)]
        pub extensions: Extensions,
    }
}
message!(Post, |post| post.mentions.len() <= limits::MENTIONS && post.post_no.0 > 0);

wire_struct! {
    /// The post is in the log, durable on a majority.
    pub struct Posted {
        pub post_no: PostNo,
        pub seq: Seq,
        pub message_id: MessageId,
        /// When the leader accepted the post, in milliseconds of the Unix epoch.
        pub time_ms: u64,
    }
}
message!(Posted);

wire_struct! {
    /// The server rejected the post.
    pub struct Refused {
        pub post_no: PostNo,
        pub code: ErrorCode,
        /// If true, the rejection is permanent, and the next post has the next number. Otherwise
        /// the client sends this post and all later ones again.
        pub consumed: bool,
        /// The post number that the server expects next.
        pub expected: PostNo,
        /// When to retry, in milliseconds; 0 if the server does not know.
        pub retry_after_ms: u32,
    }
}
message!(Refused);

impl Refused {
    /// Returns the frame of a refusal by the backend's moderation. The reason may be empty.
    pub fn to_moderation_frame(&self, reason: &str) -> Vec<u8> {
        let mut frame = Vec::new();
        FrameType::Refused.put(&mut frame);
        self.put(&mut frame);
        let reason = Bytes::copy_from_slice(reason.as_bytes());
        Extensions::default().with(RefusedExtension::Moderation.0, reason).put(&mut frame);
        prefix_length(&mut frame, 0);
        frame
    }

    /// Returns the reason in the body of a [`Refused`], if the backend's moderation has refused the
    /// post. The reason may be empty.
    pub fn moderation_reason(body: Bytes) -> Option<String> {
        let mut reader = Reader::new(body);
        let extensions = Self::take(&mut reader).and_then(|_| Extensions::take_rest(reader)).ok()?;
        let reason = std::str::from_utf8(extensions.get(RefusedExtension::Moderation.0)?).ok()?;
        (reason.len() <= limits::REFUSAL_REASON).then(|| reason.to_owned())
    }
}
