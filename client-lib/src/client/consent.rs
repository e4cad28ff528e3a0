//! Requests, invitations, blocks, reports and privacy.

use rove_client_core::client::Command;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{self, AnswerRequest, Block, Body, GetPrivacy};
use rove_protocol::registry::{Method, RequestAnswer};

use super::Client;
use crate::{AccountInfo, Error, Privacy, Report};

impl Client {
    /// Accepts a request or an invitation, also one that was declined. A message in a direct
    /// conversation accepts it too. [`Filter::Requests`](crate::Filter::Requests) lists them.
    ///
    /// # Errors
    /// [`Error::Server`] if there is no such request, or the group is full.
    pub async fn accept(&self, conversation: ConversationId) -> Result<(), Error> {
        self.change(Method::AnswerRequest, &AnswerRequest { conversation, answer: RequestAnswer::Accept }).await
    }

    /// Declines a request or an invitation. The other account is not told.
    ///
    /// # Errors
    /// [`Error::Server`] if there is no such request.
    pub async fn decline(&self, conversation: ConversationId) -> Result<(), Error> {
        self.change(Method::AnswerRequest, &AnswerRequest { conversation, answer: RequestAnswer::Decline }).await
    }

    /// Blocks an account, which is not told. Its direct messages and invitations no longer arrive.
    /// Its messages in groups become [`Content::Blocked`](crate::Content::Blocked).
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if there is no such account.
    pub async fn block(&self, account: AccountId) -> Result<(), Error> {
        self.change(Method::Block, &Block { account, blocked: true }).await
    }

    /// Ends a block. Messages in groups show again, but direct messages from that time do not.
    ///
    /// # Errors
    /// The errors of [`Client::block`].
    pub async fn unblock(&self, account: AccountId) -> Result<(), Error> {
        self.change(Method::Block, &Block { account, blocked: false }).await
    }

    /// Returns the blocked accounts. Works offline. Names are empty until the server has sent them.
    pub fn blocked(&self) -> Vec<AccountInfo> {
        let client = self.inner.client();
        client.blocked().map(|account| client.account_info(account)).collect()
    }

    /// Reports an account to the operators of the server. The account is neither told nor blocked.
    ///
    /// # Errors
    /// - [`Error::InvalidArgument`] and [`Error::TooLong`] beyond the limits of [`Report`].
    /// - [`Error::Server`] with `RateLimited` after too many reports.
    pub async fn report(&self, report: Report) -> Result<(), Error> {
        self.change(Method::Report, &message::Report::try_from(report)?).await
    }

    /// Returns what the account shows of itself.
    pub async fn privacy(&self) -> Result<Privacy, Error> {
        self.inner.request(Method::GetPrivacy, &GetPrivacy {}).await
    }

    /// Sets what the account shows of itself, on all its devices.
    pub async fn set_privacy(&self, privacy: Privacy) -> Result<(), Error> {
        self.change(Method::SetPrivacy, &privacy).await
    }

    /// Makes a request whose response has no body.
    pub(crate) async fn change(&self, method: Method, body: &impl Body) -> Result<(), Error> {
        self.inner.call(Command::Request(method, body.encode_body().into())).await.map(|_| ())
    }
}
