//! Extensions: optional values after the fixed fields of a struct (decision "Extensions").
//!
//! An extension is `id, length, bytes`. Ids ascend and are unique. A receiver skips an unknown even
//! id. An unknown odd id is critical: the receiver must reject the message.

use bytes::Bytes;

use crate::ids::{PostTag, Seq};
use crate::registry::PostExtension;
use crate::wire::Wire;
pub use crate::wire::extensions::{Extension, Extensions};

/// The value of [`PostExtension::Format`] for the only format so far.
const MARKS: u64 = 1;

/// The extensions of posts and events.
impl Extensions {
    /// Returns extensions with the tag of a post, or none if `tag` is `None`.
    pub fn with_tag(tag: Option<PostTag>) -> Self {
        let extension = |tag: PostTag| Extension { id: PostExtension::Tag.0, value: Bytes::copy_from_slice(&tag.0) };
        Self::ascending([tag.map(extension)])
    }

    /// Returns the tag of a post or event. A value that is not 16 bytes long counts as no tag.
    pub fn tag(&self) -> Option<PostTag> {
        self.get(PostExtension::Tag.0)?.as_ref().try_into().ok().map(PostTag)
    }

    /// Returns whether a post or event is marked as forwarded. The value is ignored.
    pub fn is_forwarded(&self) -> bool {
        self.has(PostExtension::Forwarded)
    }

    /// Returns whether a post or event has an extension without a value, such as `Everyone`.
    pub fn has(&self, flag: PostExtension) -> bool {
        self.get(flag.0).is_some()
    }

    /// Adds or removes an extension without a value.
    #[must_use]
    pub fn with_flag(self, flag: PostExtension, is_set: bool) -> Self {
        self.replaced(flag, is_set.then(Bytes::new))
    }

    /// Returns the root of the thread of a message. An invalid value counts as none.
    pub fn thread(&self) -> Option<Seq> {
        self.positive(PostExtension::Thread).map(Seq)
    }

    #[must_use]
    pub fn with_thread(self, root: Option<Seq>) -> Self {
        self.replaced(PostExtension::Thread, root.as_ref().map(Wire::to_bytes))
    }

    /// Returns the seconds after which a message disappears. An invalid value counts as none.
    pub fn expires_s(&self) -> Option<u64> {
        self.positive(PostExtension::Expires)
    }

    #[must_use]
    pub fn with_expiry(self, seconds: Option<u64>) -> Self {
        self.replaced(PostExtension::Expires, seconds.as_ref().map(Wire::to_bytes))
    }

    /// Returns whether the text has marks such as `**bold**`.
    pub fn is_formatted(&self) -> bool {
        self.positive(PostExtension::Format) == Some(MARKS)
    }

    #[must_use]
    pub fn with_format(self, is_formatted: bool) -> Self {
        self.replaced(PostExtension::Format, is_formatted.then(|| MARKS.to_bytes()))
    }

    fn positive(&self, id: PostExtension) -> Option<u64> {
        u64::from_bytes(self.get(id.0)?).filter(|value| *value > 0)
    }
}
