//! What a user loses if the store is emptied.

use std::fmt;

/// What only this store has, unless another device of the account has it too.
///
/// It is displayed as a warning in English.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Loss {
    /// The encrypted conversations of which the history code may not restore all messages.
    pub conversations: usize,
    /// The posts that are queued, and the messages that the server has refused.
    pub unsent: usize,
    /// Why the keys and the encrypted messages are not saved. `None` if they are, or if the device
    /// has none.
    pub reason: Option<LossReason>,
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
    /// The server no longer accepts the device. A log-in of the same account keeps everything.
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
        Ok(())
    }
}
