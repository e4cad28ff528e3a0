//! Requests to the server about conversations and accounts.

use rove_client_core::types::{AccountInfo, ConversationDetails};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::Role;

use super::Client;
use crate::Error;

impl Client {
    /// Returns the direct conversation with the account of this handle or user id. Creates it if
    /// there is none. Works offline if the conversation is on this device.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such account.
    pub async fn create_direct(&self, handle: &str) -> Result<ConversationId, Error> {
        self.api().create_direct(handle).await
    }

    /// Returns the direct conversation with an account. Creates it if there is none.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if there is no such account.
    pub async fn create_direct_with(&self, account: AccountId) -> Result<ConversationId, Error> {
        self.api().create_direct_with(account).await
    }

    /// Creates a group, with this account as its owner. [`Client::change_members`] can add more
    /// members later.
    ///
    /// # Errors
    /// [`Error::TooLong`] if the title is too long, [`Error::InvalidArgument`] for more than 500
    /// members.
    pub async fn create_group(&self, title: &str, members: &[AccountId]) -> Result<ConversationId, Error> {
        self.api().create_group(title, members).await
    }

    /// Adds members to a group, changes their roles, or removes them with [`Role::None`].
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` if this account may not do so, [`Error::InvalidArgument`]
    /// for more than 500 changes, and for the [notes](Client::notes).
    pub async fn change_members(&self, id: ConversationId, changes: &[(AccountId, Role)]) -> Result<(), Error> {
        self.api().change_members(id, changes).await
    }

    /// Returns the description of a conversation with a page of its members: those after the
    /// account `after`, ascending by account.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if this account can see no such conversation.
    pub async fn details(&self, id: ConversationId, after: AccountId) -> Result<ConversationDetails, Error> {
        self.api().details(id, after).await
    }

    /// Returns all members of a conversation with their names, ascending by account.
    ///
    /// # Errors
    /// The errors of [`Client::details`].
    pub async fn members(&self, id: ConversationId) -> Result<Vec<(AccountInfo, Role)>, Error> {
        self.api().members(id).await
    }

    /// Finds accounts by handle. The result omits handles that no account has.
    pub async fn find_accounts(&self, handles: &[&str]) -> Result<Vec<AccountInfo>, Error> {
        self.api().find_accounts(handles).await
    }

    /// Returns the handle and the name of an account. Works offline if the account is in the store.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such account, or this account may not see it.
    pub async fn account_info(&self, account: AccountId) -> Result<AccountInfo, Error> {
        self.api().account_info(account).await
    }

    /// Returns the name of an account, or its handle if it has no name. A name that looks like
    /// that of another account comes with the handle: "@alice2 (Alice)".
    ///
    /// # Errors
    /// The errors of [`Client::account_info`].
    pub async fn name_of(&self, account: AccountId) -> Result<String, Error> {
        self.api().name_of(account).await
    }
}
