//! The pages and actions of the chat for end-to-end encryption.

use rove_client::ids::AccountId;
use rove_client::registry::ErrorCode;
use rove_client::{AccountInfo, Client, ConversationSummary, Error, KeyWarning};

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
                let status = client.encryption_status().await?;
                Ok(Offer::Page(client.key_warning().map_or_else(|| Picker::encryption(status), Picker::key_warning)))
            }),
            EncryptionAction::Enable => self.await_offer(async move {
                client.enable_encryption().await?;
                Ok(Offer::Page(Picker::history_code(client.recovery_status().await?)))
            }),
            EncryptionAction::ShowCode => {
                self.await_offer(async move { Ok(Offer::Page(Picker::history_code(client.recovery_status().await?))) });
            }
            EncryptionAction::CreateCode => self.await_offer(async move {
                Ok(Offer::Page(match client.recovery_status().await? {
                    None => Picker::new_code(&client.create_recovery_code().await?),
                    present => Picker::history_code(present),
                }))
            }),
            EncryptionAction::AskToReset => self.state.overlay = Some(Overlay::Picker(Picker::reset())),
            EncryptionAction::Reset => {
                self.decide("your account has new keys", async move { reset(&client).await });
            }
            EncryptionAction::DismissWarning => {
                self.decide("the warning has ended", async move { client.dismiss_key_warning().await });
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
            EncryptionAction::AcceptReaders(id, accounts) => self.decide("accepted without a comparison", async move {
                client.open_conversation(id).await?.accept_readers(&accounts).await
            }),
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

/// The chat has no field that hides a password, so the command asks for it.
async fn reset(client: &Client) -> Result<(), Error> {
    client.reset_encryption().await.map_err(|error| match error.code() {
        ErrorCode::Forbidden => {
            Error::InvalidArgument("this needs your password: quit, and run `rove encryption reset`".to_owned())
        }
        _ => error,
    })
}

/// Without a handle, the page is about the new readers or the other account of the chat, or else
/// about an account whose number has changed.
async fn number_page(
    client: &Client,
    open: Option<ConversationSummary>,
    handle: Option<String>,
) -> Result<Picker, Error> {
    if let (None, Some(summary)) = (&handle, &open) {
        let mut readers = Vec::new();
        for account in client.readers(summary.id).unaccepted {
            // The server may refuse to name a reader.
            let nameless = AccountInfo { account, handle: String::new(), name: String::new(), avatar: None };
            readers.push(crate::users::by_id(client, client.account_info(account).await.unwrap_or(nameless)));
        }
        if !readers.is_empty() {
            return Ok(Picker::new_readers(summary.id, &readers));
        }
    }
    let peer = open.and_then(|summary| summary.peer).map(|peer| peer.account);
    let other = match (handle, peer.or(client.changed_identities().first().copied())) {
        (Some(handle), _) => consent::account(client, &handle).await?,
        (None, Some(account)) => client.account_info(account).await?,
        (None, None) => return Err(Error::InvalidArgument("name the account: /verify @HANDLE".to_owned())),
    };
    let other = crate::users::by_id(client, other);
    Ok(Picker::safety_number(&other, &encryption::safety_number(client, other.account).await?))
}

/// Returns a warning, or why encrypted posts wait, or who cannot read them. It fits beside
/// the list in 80 columns.
pub(super) fn hint(client: &Client, summary: &ConversationSummary, names: &mut Names) -> Option<String> {
    if let Some(warning) = client.key_warning() {
        let change = if warning == KeyWarning::KeysReset { "reset your keys" } else { "ended your history code" };
        return Some(format!("Another device {change}: /encryption"));
    }
    if !summary.is_encrypted() {
        return None;
    }
    if client.device_keys().obstacle().is_some() {
        return Some("This device has no keys for this chat: /encryption".to_owned());
    }
    let holds = |account: &_| summary.peer.as_ref().map_or(summary.queued > 0, |peer| peer.account == *account);
    let mut named = |accounts: &[AccountId], columns| match accounts {
        [] => None,
        [one] => Some(cut(&clean_line(&names.with_handle(*one)), columns, "...")),
        all => Some(format!("{} accounts", all.len())),
    };
    let readers = client.readers(summary.id);
    let changed = client.changed_identities().into_iter().find(holds);
    if let Some(name) = named(&readers.unaccepted, 14) {
        Some(format!("Warning: {name} can read here. Posts wait: /verify"))
    } else if let Some(name) = named(changed.as_slice(), 12) {
        Some(format!("New safety number of {name}: posts wait for /verify"))
    } else {
        named(&readers.without_device, 14).map(|name| format!("{name} had no device to read your last messages"))
    }
}
