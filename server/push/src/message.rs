//! The message of a push, independent of the service.

use std::time::Duration;

use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

use crate::target::Target;

/// The maximum size of the content as JSON: 3 KiB. APNs and WebPush accept 4,096 bytes, including
/// their own fields and the encryption.
pub const MAX_CONTENT: usize = 3 * 1_024;
/// The maximum length of title and text of an excerpt: 512 bytes, more than a lock screen shows.
pub const MAX_EXCERPT: usize = 512;
/// The maximum TTL: 28 days, the limit of FCM.
pub const MAX_TTL: Duration = Duration::from_secs(28 * 86_400);

/// The content has more than [`MAX_CONTENT`] bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the content has {0} bytes as JSON; a push takes at most {MAX_CONTENT}")]
pub struct TooLarge(pub usize);

/// How urgently a device is woken (RFC 8030, section 5.3).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Urgency {
    /// On power and WiFi.
    VeryLow,
    /// On power or WiFi.
    Low,
    /// Soon, as the battery allows.
    #[default]
    Normal,
    /// At once.
    High,
}

/// A title and text for the lock screen. Set it only if the operator and the user allow the push
/// service to read them.
#[derive(Clone, PartialEq, Eq)]
pub struct Excerpt {
    title: String,
    body: String,
}

impl Excerpt {
    /// Returns an excerpt. Truncates both texts to [`MAX_EXCERPT`] bytes.
    pub fn new(title: &str, body: &str) -> Self {
        let cut = |text| rove_text::cut(text, MAX_EXCERPT).to_owned();
        Self { title: cut(title), body: cut(body) }
    }

    pub fn title(&self) -> &str {
        &self.title
    }

    pub fn body(&self) -> &str {
        &self.body
    }
}

/// One push to one device.
#[derive(Clone, PartialEq)]
pub struct Message {
    id: [u8; 16],
    content: Value,
    /// While the device is offline, a message replaces the previous one with the same key. Usually
    /// the conversation's id. APNs ignores the key: it keeps only the newest message of an app.
    pub collapse: Option<Vec<u8>>,
    pub urgency: Urgency,
    /// How long the service keeps the message for an offline device; at most [`MAX_TTL`].
    pub ttl: Duration,
    /// Whether the device may make a sound. A repeated push makes none.
    pub sound: bool,
    /// The number on the app's icon.
    pub badge: Option<u32>,
    pub excerpt: Option<Excerpt>,
}

impl Message {
    /// Returns a message with a sound, a TTL of one day, and no excerpt.
    ///
    /// `id` must be the same when any node sends the same push again: receivers of webhooks detect
    /// duplicates by it. The app receives `content` unchanged. Use a base64 string for bytes.
    pub fn new(id: [u8; 16], content: Value) -> Result<Self, TooLarge> {
        let length = content.to_string().len();
        if length > MAX_CONTENT {
            return Err(TooLarge(length));
        }
        Ok(Self { sound: true, ..Self::for_webhook(id, content) })
    }

    /// Returns a message without a sound. The caller limits the size of `content`, because only
    /// webhooks accept more than [`MAX_CONTENT`].
    pub fn for_webhook(id: [u8; 16], content: Value) -> Self {
        let ttl = Duration::from_secs(86_400);
        Self { id, content, collapse: None, urgency: Urgency::Normal, ttl, sound: false, badge: None, excerpt: None }
    }

    pub fn id(&self) -> [u8; 16] {
        self.id
    }

    pub fn content(&self) -> &Value {
        &self.content
    }

    /// Returns the JSON object for WebPush and webhooks: `content`, `sound`, and optionally
    /// `badge`, `title` and `body`.
    pub(crate) fn to_json(&self, with_excerpt: bool) -> Value {
        let mut json = json!({ "content": self.content, "sound": self.sound });
        if let Some(badge) = self.badge {
            json["badge"] = badge.into();
        }
        if with_excerpt && let Some(excerpt) = self.excerpt.as_ref() {
            json["title"] = excerpt.title.as_str().into();
            json["body"] = excerpt.body.as_str().into();
        }
        json
    }

    pub(crate) fn ttl_seconds(&self) -> u64 {
        self.ttl.min(MAX_TTL).as_secs()
    }

    /// Returns a pseudonym of the collapse key for the push service. It is different for each
    /// target, so that the service cannot see which devices share a conversation.
    pub(crate) fn collapse_id(&self, target: &Target) -> Option<[u8; 24]> {
        let target = digest(&SHA256, &target.to_bytes());
        let collapse = self.collapse.as_ref()?;
        let hash = digest(&SHA256, &[target.as_ref(), collapse].concat());
        hash.as_ref().first_chunk().copied()
    }
}

impl std::fmt::Debug for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Message({})", hex::encode(self.id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_is_bounded_and_excerpts_are_cut() {
        assert!(Message::new([0; 16], "x".repeat(MAX_CONTENT - 2).into()).is_ok());
        assert_eq!(Message::new([0; 16], "x".repeat(MAX_CONTENT - 1).into()), Err(TooLarge(MAX_CONTENT + 1)));
        let excerpt = Excerpt::new("short", &"ä€".repeat(500));
        assert_eq!(excerpt.title(), "short");
        assert!((MAX_EXCERPT - 4..=MAX_EXCERPT).contains(&excerpt.body().len()));
    }

    #[test]
    fn a_conversation_has_another_collapse_id_on_each_device() {
        let mut message = Message::new([0; 16], Value::Null).unwrap();
        let one = Target::fcm("one").unwrap();
        let two = Target::fcm("two").unwrap();
        assert_eq!(message.collapse_id(&one), None);
        message.collapse = Some(b"conversation".to_vec());
        assert_eq!(message.collapse_id(&one), message.collapse_id(&one));
        assert_ne!(message.collapse_id(&one), message.collapse_id(&two));
        let first = message.collapse_id(&one);
        message.collapse = Some(b"another".to_vec());
        assert_ne!(message.collapse_id(&one), first);
    }
}
