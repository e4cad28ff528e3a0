//! Requests, invitations, blocks, reports and privacy.

use rove_protocol::ids::{AccountId, ConversationId, Seq};

use super::Client;
use crate::{AccountInfo, Error, Privacy, Report};

impl Client {
    /// Accepts a request or an invitation, also one that was declined. A message in a direct
    /// conversation accepts it too. [`Filter::Requests`](crate::Filter::Requests) lists them.
    ///
    /// # Errors
    /// [`Error::Server`] if there is no such request, or the group is full.
    pub async fn accept(&self, conversation: ConversationId) -> Result<(), Error> {
        self.api().accept(conversation).await
    }

    /// Declines a request or an invitation. The other account is not told.
    ///
    /// # Errors
    /// [`Error::Server`] if there is no such request.
    pub async fn decline(&self, conversation: ConversationId) -> Result<(), Error> {
        self.api().decline(conversation).await
    }

    /// Blocks an account, which is not told. Its direct messages and invitations no longer arrive.
    /// Its messages in groups become [`Content::Blocked`](crate::Content::Blocked).
    ///
    /// Offer a [report](Client::report) first. The account can still edit and delete its messages,
    /// and the block hides the new texts.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if there is no such account.
    pub async fn block(&self, account: AccountId) -> Result<(), Error> {
        self.api().block(account).await
    }

    /// Ends a block. Messages in groups show again, but direct messages from that time do not.
    ///
    /// # Errors
    /// The errors of [`Client::block`].
    pub async fn unblock(&self, account: AccountId) -> Result<(), Error> {
        self.api().unblock(account).await
    }

    /// Returns the blocked accounts. Works offline. Names are empty until the server has sent them.
    pub fn blocked(&self) -> Vec<AccountInfo> {
        self.api().blocked()
    }

    /// Returns the accounts that were blocked until the server was restored from a backup. Ask the
    /// user about each: [`Client::block`] and [`Client::unblock`] both take it off this list.
    ///
    /// The client does not block them again, because another device may have ended a block.
    pub fn undone_blocks(&self) -> Vec<AccountInfo> {
        self.api().undone_blocks()
    }

    /// Returns the messages of a report whose text is gone: deleted, expired, never decrypted, or
    /// replaced by an edit that a block hides. Tell the user about them. Sends nothing.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] and [`Error::TooLong`] beyond the limits of [`Report`].
    pub async fn missing_evidence(&self, report: Report) -> Result<Vec<Seq>, Error> {
        self.api().missing_evidence(report).await
    }

    /// Reports an account to the operators of the server. The account is neither told nor blocked.
    ///
    /// In an encrypted conversation, the operators get this device's copy of the named messages,
    /// with the keys of their files.
    ///
    /// # Errors
    /// - [`Error::NeedsConsent`] for such copies, unless the client is
    ///   [accepting](Client::accepting) [`Risk::Disclosure`](crate::Risk::Disclosure).
    /// - [`Error::InvalidArgument`] and [`Error::TooLong`] beyond the limits of [`Report`].
    /// - [`Error::Server`] with `RateLimited` after too many reports.
    pub async fn report(&self, report: Report) -> Result<(), Error> {
        self.api().report(report, self.accept).await
    }

    /// Returns what the account shows of itself.
    pub async fn privacy(&self) -> Result<Privacy, Error> {
        self.api().privacy().await
    }

    /// Sets what the account shows of itself, on all its devices.
    pub async fn set_privacy(&self, privacy: Privacy) -> Result<(), Error> {
        self.api().set_privacy(privacy).await
    }
}
