//! The harms that a call does only with the user's consent.
//!
//! Such a call fails with `Error::NeedsConsent` unless its argument `accept` names the risk. So a
//! program that asks nobody discloses and destroys nothing. An app shows the error's text, and
//! repeats the call with the error's risk if the user agrees.

/// A harm that cannot be undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Risk {
    /// The server would get the text of an encrypted message, or the words of a search for one.
    Disclosure,
    /// A picture or a video may keep its location.
    Location,
    /// The device would delete encrypted messages that no history code restores.
    HistoryLoss,
    /// A group whose readers were all verified has a new one. Only the outcome of a post fails with
    /// this risk. The post stays queued until `accept_readers` names the new readers.
    NewReader,
}

impl Risk {
    /// Returns the next step for the developer of an app.
    pub(crate) fn advice(self) -> &'static str {
        match self {
            Self::NewReader => "The post stays queued: ask the user, and accept the new readers",
            _ => "Ask the user, and repeat the call with this risk accepted",
        }
    }
}
