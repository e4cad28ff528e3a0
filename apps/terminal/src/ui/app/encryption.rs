//! The pages and actions of the chat for end-to-end encryption.

use rove_client::{Client, ConversationSummary, Error};

use super::groups::Offer;
use super::{App, Done};
use crate::ui::state::{EncryptionAction, NOT_OPEN, Overlay, Picker};
use crate::ui::view::Names;
use crate::wrap::{clean_line, cut};
use crate::{consent, encryption};

impl App {
    pub(super) fn act_on_encryption(&mut self, action: EncryptionAction) {
        let client = self.client.clone();
        match action {
            EncryptionAction::ShowStatus => self.await_offer(async move {
                client.encryption_status().await.map(|status| Offer::Page(Picker::encryption(status)))
            }),
            EncryptionAction::Enable => self.decide("encryption is on: /encrypt encrypts a direct chat", async move {
                client.enable_encryption().await
            }),
            EncryptionAction::AskToReset => self.state.overlay = Some(Overlay::Picker(Picker::reset())),
            EncryptionAction::Reset => {
                self.decide("your account has new keys", async move { client.reset_encryption().await });
            }
            EncryptionAction::AskToEncrypt => match &self.state.pane {
                None => self.state.notice = Some(NOT_OPEN.to_owned()),
                Some(pane) => self.state.overlay = Some(Overlay::Picker(Picker::encrypt(pane))),
            },
            EncryptionAction::Encrypt => self
                .confirm("new messages here are encrypted end to end", |open| async move {
                    encryption::encrypt(&open).await
                }),
            EncryptionAction::ShowNumber(handle) => {
                let summary = self.open.as_ref().and_then(|open| open.conversation.summary());
                self.await_offer(async move { number_page(&client, summary, handle).await.map(Offer::Page) });
            }
            EncryptionAction::Verify(account, digits) => {
                self.decide("verified", async move { client.verify_identity(account, &digits).await });
            }
            EncryptionAction::Accept(account) => {
                self.decide("accepted without a comparison", async move { client.accept_identity(account).await });
            }
        }
    }

    /// Starts a call, and shows `notice` when it has succeeded.
    fn decide(&mut self, notice: &'static str, call: impl Future<Output = Result<(), Error>> + Send + 'static) {
        self.state.notice = Some("waiting for the server".to_owned());
        self.jobs.spawn(async move { Done::Decided(call.await.map(|()| notice.to_owned())) });
    }
}

/// Without a handle, the page is about the other account of the chat, or else about an account
/// whose number has changed.
async fn number_page(
    client: &Client,
    open: Option<ConversationSummary>,
    handle: Option<String>,
) -> Result<Picker, Error> {
    let peer = open.and_then(|summary| summary.peer).map(|peer| peer.account);
    let other = match (handle, peer.or(client.changed_identities().first().copied())) {
        (Some(handle), _) => consent::account(client, &handle).await?,
        (None, Some(account)) => client.account_info(account).await?,
        (None, None) => return Err(Error::InvalidArgument("name the account: /verify @HANDLE".to_owned())),
    };
    Ok(Picker::safety_number(&other, &encryption::safety_number(client, other.account).await?))
}

/// Returns why posts in an encrypted conversation wait. It fits beside the list in 80 columns.
pub(super) fn hint(client: &Client, summary: &ConversationSummary, names: &mut Names) -> Option<String> {
    if !summary.is_encrypted() {
        return None;
    }
    if client.device_keys().obstacle().is_some() {
        return Some("This device has no keys for this chat: /encryption".to_owned());
    }
    let holds = |account: &_| summary.peer.as_ref().map_or(summary.queued > 0, |peer| peer.account == *account);
    let account = client.changed_identities().into_iter().find(holds)?;
    Some(format!("New safety number of {}: posts wait for /verify", cut(&clean_line(&names.get(account)), 12, "...")))
}
