//! Marks the messages of an encrypted conversation that another person may have written.
//!
//! A mark stands before the author's name, where the text of a message cannot reach.

use rove_client::ids::ConversationId;
use rove_client::{Client, Conversation, ConversationSummary, Event, Protection, TimelineItem};
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caution {
    /// The server could read the message, or may have written it.
    NotEncrypted,
    /// The author had other keys than the verified ones.
    Unverified,
}

impl Caution {
    /// Returns the mark of a message with this protection, in a conversation that is encrypted.
    pub fn new(protection: Protection) -> Option<Self> {
        match protection {
            Protection::Encrypted => None,
            Protection::Plain => Some(Self::NotEncrypted),
            _ => Some(Self::Unverified),
        }
    }

    pub fn within(summary: &ConversationSummary, item: &TimelineItem) -> Option<Self> {
        if summary.is_encrypted() && item.text().is_some() { Self::new(item.protection) } else { None }
    }

    pub fn of(client: &Client, id: ConversationId, item: &TimelineItem) -> Option<Self> {
        Self::within(&client.summary(id)?, item)
    }

    pub fn of_last(summary: &ConversationSummary) -> Option<Self> {
        Self::within(summary, summary.last.as_ref()?)
    }

    pub fn words(self) -> &'static str {
        match self {
            Self::NotEncrypted => "not encrypted",
            Self::Unverified => "unverified keys",
        }
    }

    /// Returns the beginning of a line about a message: "[not encrypted] ", or nothing.
    pub fn prefix(caution: Option<Self>) -> String {
        caution.map(|caution| format!("[{}] ", caution.words())).unwrap_or_default()
    }
}

/// Returns the protection of a stored event. One that this device cannot open counts as encrypted.
pub fn protection_of(conversation: &Conversation, event: &Event) -> Protection {
    match Protection::of(event) {
        Protection::Plain if event.crypto_epoch == 0 => Protection::Plain,
        Protection::Plain if conversation.summary().is_some_and(|it| it.is_encrypted()) => Protection::Encrypted,
        _ => conversation.client().event_protection(conversation.id(), event),
    }
}

/// Adds the fields `encrypted` and `unverified` to the JSON of a message.
pub fn with_protection(mut message: Value, protection: Protection) -> Value {
    message["encrypted"] = protection.is_encrypted().into();
    message["unverified"] = (protection == Protection::Unverified).into();
    message
}
