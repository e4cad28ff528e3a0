//! End-to-end encryption: the keys of the account, encrypted conversations, and safety numbers.

use rove_client_core::client::Client as Core;
use rove_client_core::storage::store::ConversationRow;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::registry::{ConversationKind, ErrorCode, Role};

use super::{Client, Conversation};
use crate::{
    AccountInfo, EncryptionStatus, Error, HistoryNote, KeyWarning, Proof, Protection, Readers, SafetyNumber, Standing,
};

/// Returns whether the device has opened all known events of its encrypted conversations.
fn has_read_all(core: &Core) -> bool {
    let has_keys = !matches!(core.encryption_status(), EncryptionStatus::Unsupported | EncryptionStatus::Off);
    let may_read = |row: &ConversationRow| {
        row.role != Role::None || (row.kind == ConversationKind::Direct && matches!(row.standing, Standing::Request(_)))
    };
    let mut joined = core.conversations().filter(|conv| may_read(&conv.row));
    core.is_up_to_date() && (!has_keys || joined.all(|conv| !conv.is_encrypted() || conv.row.held.is_up_to_date()))
}

impl Client {
    /// Returns whether this device takes part in encrypted conversations. Without the crate's
    /// feature `encryption`, this is [`EncryptionStatus::Unsupported`], and the other calls for
    /// encryption fail with that code.
    ///
    /// # Errors
    /// A device without keys asks the server whether the account has some, so it can get the
    /// errors of the network.
    pub async fn encryption_status(&self) -> Result<EncryptionStatus, Error> {
        self.api().encryption_status().await
    }

    /// Returns [`Client::encryption_status`] as far as this device knows it, without a request. A
    /// device that has never had keys gets [`EncryptionStatus::Off`], also if the account has some.
    pub fn device_keys(&self) -> EncryptionStatus {
        self.inner.client().encryption_status()
    }

    /// Creates the keys of the account, unless this device has them. Other accounts can then begin
    /// encrypted conversations with it. Existing conversations stay as they are.
    ///
    /// From now on the store is more than a cache: it has the only readable copy of encrypted
    /// messages, and [`Client::log_out`] deletes it.
    ///
    /// # Errors
    /// - [`Error::Server`] with `NoKeys` if another device has created the keys. Link this device,
    ///   or call [`Client::reset_encryption`].
    /// - [`Error::Timeout`] if there is no connection.
    pub async fn enable_encryption(&self) -> Result<(), Error> {
        self.api().enable_encryption().await
    }

    /// Gives the account a new identity. Its other devices open no new messages until they are
    /// linked again, and its contacts see that its safety number has changed. Each device keeps the
    /// messages that it has opened.
    ///
    /// # Errors
    /// - [`Error::Server`] with `Forbidden` if the server demands a proof. Nothing has changed
    ///   then: call [`Client::reset_encryption_with`].
    /// - The errors of the network.
    pub async fn reset_encryption(&self) -> Result<(), Error> {
        self.api().reset_encryption().await
    }

    /// Like [`Client::reset_encryption`], with the password or a new ID token.
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` if the proof is wrong, and the errors of the network.
    pub async fn reset_encryption_with(&self, proof: Proof) -> Result<(), Error> {
        self.api().reset_encryption_with(proof).await
    }

    /// Returns a change of the account's keys or its history code by another device. Show it to
    /// the user. The client looks for one soon after its start, and then every 15 minutes.
    /// [`Client::recovery_status`] looks at the code at once.
    pub fn key_warning(&self) -> Option<KeyWarning> {
        self.api().key_warning()
    }

    /// Ends a warning about the history code.
    ///
    /// # Errors
    /// The errors of the store.
    pub async fn dismiss_key_warning(&self) -> Result<(), Error> {
        self.api().dismiss_key_warning().await
    }

    /// Like [`Client::create_group`], for a group that is encrypted end to end. New members never
    /// read earlier messages.
    ///
    /// # Errors
    /// The errors of [`Client::create_group`], and [`Error::Server`] with `NoKeys` if this device
    /// or one of the accounts has no keys.
    pub async fn create_encrypted_group(&self, title: &str, members: &[AccountId]) -> Result<ConversationId, Error> {
        self.api().create_encrypted_group(title, members).await
    }

    /// Returns the number that this user and another one compare, in person or in a call. If both
    /// see the same digits, the server has not replaced their keys.
    ///
    /// # Errors
    /// [`Error::Server`] with `NoKeys` if this device or the other account has no keys.
    pub async fn safety_number(&self, account: AccountId) -> Result<SafetyNumber, Error> {
        self.api().safety_number(account).await
    }

    /// Marks an account as verified. If its identity changes later, posts to it wait until the user
    /// agrees: see [`Client::changed_identities`]. Other characters than digits are ignored.
    ///
    /// # Errors
    /// The errors of [`Client::safety_number`], and [`Error::InvalidArgument`] if these are not the
    /// digits of the safety number.
    pub async fn verify_identity(&self, account: AccountId, digits: &str) -> Result<(), Error> {
        self.api().verify_identity(account, digits).await
    }

    /// Ends the verification of an account. Posts that have waited for its new identity are sent.
    pub async fn accept_identity(&self, account: AccountId) -> Result<(), Error> {
        self.api().accept_identity(account).await
    }

    /// Returns the verified accounts that have another identity now. Posts in encrypted
    /// conversations with them stay in the outbox until [`Client::verify_identity`] or
    /// [`Client::accept_identity`].
    pub fn changed_identities(&self) -> Vec<AccountId> {
        self.inner.client().changed_identities()
    }

    /// Returns the accounts whose present identities the user has verified. Mark them wherever the
    /// user chooses people.
    pub fn verified_accounts(&self) -> Vec<AccountInfo> {
        let core = self.inner.client();
        core.trust().verified_accounts().into_iter().map(|account| core.account_info(account)).collect()
    }

    /// Returns the encrypted group that a title has meant on this device. The server can rename
    /// groups, so a program that posts by title should compare its result with this one.
    pub fn group_known_as(&self, title: &str) -> Option<ConversationId> {
        self.inner.client().trust().group_known_as(title)
    }

    /// Returns where the server's log differs from what the sender of an encrypted message has
    /// sealed: earlier posts are missing, or the time is another one.
    pub fn history_note(&self, conversation: ConversationId, seq: Seq) -> Option<HistoryNote> {
        self.inner.client_listing(conversation).trust().history_note(conversation, seq)
    }

    /// Returns whether a stored event was encrypted, for an app that reads events instead of items.
    /// The result is [`Protection::Plain`] for an event without readable content.
    pub fn event_protection(&self, conversation: ConversationId, event: &crate::Event) -> Protection {
        self.inner.client_listing(conversation).event_protection(conversation, event)
    }

    /// Returns who can open the messages that this device sends in an encrypted conversation. The
    /// answer comes from the device's keys, and not from the server's list of members.
    pub fn readers(&self, conversation: ConversationId) -> Readers {
        self.inner.client_listing(conversation).readers(conversation)
    }

    /// Sets how posts treat [`Readers::unaccepted`], until this client is closed. By default they
    /// wait, and their outcomes fail with [`Risk::NewReader`](crate::Risk::NewReader). With `true`,
    /// the app asks its user, so the outcomes wait too. With `false`, posts go to all readers.
    pub async fn ask_about_readers(&self, asks: bool) -> Result<(), Error> {
        self.api().ask_about_readers(asks).await
    }

    /// Waits like [`Client::synced`], and until this device has opened and stored all new messages
    /// of its encrypted conversations. The list and the search then have their texts. There is no
    /// time limit.
    ///
    /// # Errors
    /// [`Error::Closed`] if the client is closed, and [`Error::Store`] if the store fails.
    pub async fn decrypted(&self) -> Result<(), Error> {
        let (mut list, mut connection) = (self.inner.list.subscribe(), self.state());
        loop {
            self.inner.wait_connected().await?;
            if has_read_all(&self.inner.client()) {
                break;
            }
            let changed = tokio::select! {
                changed = list.changed() => changed,
                changed = connection.changed() => changed,
            };
            changed.map_err(|_| Error::Closed(ErrorCode::None))?;
        }
        let encrypted = self.inner.client().conversations().find(|conv| conv.is_encrypted()).map(|conv| conv.row.id);
        if let Some(id) = encrypted {
            // A read is answered after all earlier writes.
            self.api().events_after(id, Seq(0), 1).await?;
        }
        Ok(())
    }
}

impl Conversation {
    /// Agrees to the new readers that the user has seen. If these are all of
    /// [`Readers::unaccepted`], the posts that have waited are sent.
    pub async fn accept_readers(&self, accounts: &[AccountId]) -> Result<(), Error> {
        self.api().accept_readers(self.id(), accounts).await
    }

    /// Encrypts this direct conversation end to end, from now on and for ever. Earlier messages
    /// stay readable for the server. A group is encrypted only by
    /// [`Client::create_encrypted_group`].
    ///
    /// # Errors
    /// [`Error::Server`] with `NoKeys` if this device or the other account has no keys.
    pub async fn encrypt(&self) -> Result<(), Error> {
        self.api().encrypt(self.id()).await
    }
}
