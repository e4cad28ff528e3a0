//! End-to-end encryption: the keys of the account, encrypted conversations, and safety numbers.

use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{AccountKeys, ChangeSettings, GetKeys};
use rove_protocol::registry::{ErrorCode, Setting};

use super::conversations::{created, group_request};
use super::opened::if_built;
use super::reply::response;
use super::{Api, Reply, Shell, request};
use crate::client::{Client, Command};
use crate::encryption::{EncryptionStatus, IS_BUILT, KeysCommand, PublicKey, SafetyNumber};
use crate::error::Error;

impl<S: Shell> Api<S> {
    /// Returns whether this device takes part in encrypted conversations. A device without keys
    /// asks the server whether the account has some.
    pub async fn encryption_status(&self) -> Result<EncryptionStatus, Error> {
        let status = self.0.look(Client::encryption_status);
        if IS_BUILT && status == EncryptionStatus::Off { self.status_without_keys().await } else { Ok(status) }
    }

    /// Asks the server whether a device without keys is `Off` or `NeedsLink`. It works without the
    /// feature too, for a shell that loads the encryption on demand.
    pub async fn status_without_keys(&self) -> Result<EncryptionStatus, Error> {
        let identity = self.identity_of(self.0.look(|core| core.account().account)).await?;
        Ok(if identity.is_some() { EncryptionStatus::NeedsLink } else { EncryptionStatus::Off })
    }

    /// Creates the keys of the account, unless this device has them. Fails with
    /// [`ErrorCode::NoKeys`] if another device has created them.
    pub fn enable_encryption(&self) -> Reply<S::Pending, ()> {
        self.run(Command::Keys(KeysCommand::Enable))
    }

    /// Encrypts a direct conversation from now on, for ever. Both accounts need keys.
    pub fn encrypt(&self, id: ConversationId) -> Reply<S::Pending, ()> {
        let change = ChangeSettings { conversation: id, changes: vec![Setting::Encrypted.to(&true)].into() };
        self.change(self.needs_keys().map(|()| request(&change)))
    }

    /// Creates an encrypted group, with this account as its owner. All accounts need keys.
    pub fn create_encrypted_group(&self, title: &str, members: &[AccountId]) -> Reply<S::Pending, ConversationId> {
        self.create_encrypted_group_once(self.0.random(), title, members)
    }

    /// Creates an encrypted group, or returns the one that an earlier call with this random `nonce`
    /// created.
    pub fn create_encrypted_group_once(
        &self,
        nonce: [u8; 16],
        title: &str,
        members: &[AccountId],
    ) -> Reply<S::Pending, ConversationId> {
        let command = self.needs_keys().and_then(|()| group_request(nonce, title, members)).map(|mut create| {
            create.is_encrypted = true;
            request(&create)
        });
        self.ask(command, created)
    }

    /// Returns the number that this user and another one compare.
    pub async fn safety_number(&self, account: AccountId) -> Result<SafetyNumber, Error> {
        Ok(if_built(|| self.load_safety_number(account)).await?.0)
    }

    /// Marks an account as verified, if these are the digits of its safety number. Other characters
    /// than digits are ignored.
    pub async fn verify_identity(&self, account: AccountId, digits: &str) -> Result<(), Error> {
        let (number, identity) = if_built(|| self.load_safety_number(account)).await?;
        if !number.digits.bytes().filter(u8::is_ascii_digit).eq(digits.bytes().filter(u8::is_ascii_digit)) {
            return Err(Error::InvalidArgument(
                "these are not the 60 digits of the safety number; if you typed them correctly, somebody else may \
                 have this account's place"
                    .to_owned(),
            ));
        }
        self.run(Command::Keys(KeysCommand::Verify(account, Some(identity)))).await
    }

    /// Ends the verification of an account. Posts that have waited for its new identity are sent.
    pub fn accept_identity(&self, account: AccountId) -> Reply<S::Pending, ()> {
        self.run(Command::Keys(KeysCommand::Verify(account, None)))
    }

    /// Sets whether posts wait for [`Readers::unaccepted`](crate::encryption::Readers::unaccepted).
    pub fn ask_about_readers(&self, asks: bool) -> Reply<S::Pending, ()> {
        self.run(Command::Keys(KeysCommand::AskAboutReaders(asks)))
    }

    /// Agrees to the new readers of a group. Nothing changes unless `accounts` has all of them.
    pub fn accept_readers(&self, id: ConversationId, accounts: &[AccountId]) -> Reply<S::Pending, ()> {
        self.run(Command::Keys(KeysCommand::AcceptReaders(id, accounts.to_vec())))
    }

    fn needs_keys(&self) -> Result<(), Error> {
        self.0.look(Client::encryption_status).check()
    }

    fn identity_of(&self, account: AccountId) -> Reply<S::Pending, Option<PublicKey>> {
        let get = request(&GetKeys::new(account));
        self.ask(Ok(get), |answer| Ok(response::<AccountKeys>(answer)?.identity))
    }

    async fn load_safety_number(&self, account: AccountId) -> Result<(SafetyNumber, PublicKey), Error> {
        self.needs_keys()?;
        if account == self.0.look(|core| core.account().account) {
            return Err(Error::InvalidArgument("a safety number belongs to two accounts: name the other".to_owned()));
        }
        let no_keys = || Error::refused(ErrorCode::NoKeys, "the other account has not turned on encryption");
        let identity = self.identity_of(account).await?.ok_or_else(no_keys)?;
        self.run(Command::Keys(KeysCommand::Seen(account, identity))).await?;
        let number = self.0.look(|core| core.safety_number(account, identity));
        Ok((number.ok_or_else(|| Error::lacks_key("this device has lost its keys"))?, identity))
    }
}
