//! What a user loses if the store is emptied.

use std::fmt;

use rove_protocol::ids::ConversationId;

/// Limit of the items that a [`Loss`] names. 10 lines fit into a dialog of a phone.
pub(crate) const NAMED: usize = 10;
/// Limit of each text in the warning, in characters: about two lines.
const EXCERPT: usize = 120;

/// What only this store has, unless another device of the account has it too.
///
/// It is displayed as a warning in English.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Loss {
    /// The encrypted conversations of which the history code may not restore all messages.
    pub conversations: usize,
    /// The posts that are queued or refused: messages, edits, deletions and reactions.
    pub unsent: usize,
    /// How many of those the server has refused.
    pub refused: usize,
    /// The conversations that have a draft.
    pub drafts: usize,
    /// The first 10 of the queued posts, refused posts and drafts, in this order. A device that
    /// was logged out names none, because its user may be another one.
    pub items: Vec<UnsentItem>,
    /// Why the keys and the encrypted messages are not saved. `None` if they are, or if the device
    /// has none.
    pub reason: Option<LossReason>,
}

/// A post or a draft that only this store has.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct UnsentItem {
    pub conversation: ConversationId,
    /// The title of the group, or the name of the other account.
    pub title: String,
    pub kind: UnsentKind,
    /// The text, or the caption of the files.
    pub text: String,
    /// The names of the files.
    pub files: Vec<String>,
}

/// The kind of an [`UnsentItem`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum UnsentKind {
    Message,
    Edit,
    Deletion,
    Reaction,
    Draft,
}

/// Returns the start of a text, on one line.
fn excerpt(text: &str) -> String {
    let start = rove_text::cut_chars(text, EXCERPT);
    let line = start.chars().map(|letter| if letter.is_control() { ' ' } else { letter });
    line.chain((start.len() < text.len()).then_some('…')).collect()
}

impl fmt::Display for UnsentItem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} for {}", self.kind, excerpt(&self.title))?;
        if !self.text.is_empty() {
            write!(f, ": {}", excerpt(&self.text))?;
        }
        if !self.files.is_empty() {
            write!(f, " [{}]", excerpt(&self.files.join(", ")))?;
        }
        Ok(())
    }
}

/// Why the archive of the history code lacks something that the device has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum LossReason {
    /// The account has no history code.
    NoCode,
    /// This device cannot renew the archive until the code is entered here.
    NeedsCode,
    /// The oldest messages do not fit into the archive.
    TooLarge,
    /// The device has disappearing messages, which no archive gets.
    Disappearing,
    /// The server no longer accepts the device. A login of the same account keeps everything.
    LoggedOut,
    /// The server did not answer, or has refused the archive.
    Failed,
}

impl Loss {
    /// Returns whether nothing is lost.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = |count| if count == 1 { "" } else { "s" };
        if let Some(reason) = self.reason {
            f.write_str("This deletes your keys")?;
            if let count @ 1.. = self.conversations {
                write!(f, " and the messages of {count} encrypted conversation{}", plural(count))?;
            }
            f.write_str(" from this device. ")?;
            f.write_str(match reason {
                LossReason::NoCode => "You have no history code. They are lost",
                LossReason::NeedsCode => "This device cannot save them for your history code. New messages are lost",
                LossReason::TooLarge => "The oldest messages do not fit into the saved history. They are lost",
                LossReason::Disappearing => "All but the disappearing messages are saved. Those are lost",
                LossReason::LoggedOut => "A device that was logged out cannot save them. All unsaved ones are lost",
                LossReason::Failed => "Saving them at the server has failed. All unsaved ones are lost",
            })?;
            f.write_str(", unless another device has them.")?;
        }
        if let count @ 1.. = self.unsent {
            let space = if self.reason.is_some() { " " } else { "" };
            write!(f, "{space}{count} unsent message{} will be lost.", plural(count))?;
        }
        if let count @ 1.. = self.drafts {
            let space = if self.reason.is_some() || self.unsent > 0 { " " } else { "" };
            write!(f, "{space}{count} unsent draft{} will be lost.", plural(count))?;
        }
        for item in &self.items {
            write!(f, "\n- {item}")?;
        }
        if (1..self.unsent + self.drafts).contains(&self.items.len()) {
            write!(f, "\n- and {} more", self.unsent + self.drafts - self.items.len())?;
        }
        Ok(())
    }
}
