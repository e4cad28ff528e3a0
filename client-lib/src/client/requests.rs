//! Requests to the server about conversations and accounts.

use rove_client_core::requests;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Accounts, ConversationInfo, CreateDirect, GetAccounts, GetConversation};
use rove_protocol::registry::{Method, Role};
use rove_protocol::wire::List;

use super::Client;
use crate::Error;
use crate::system::random_bytes;
use rove_client_core::types::{AccountInfo, ConversationDetails};

impl Client {
    /// Returns the direct conversation with the account of this handle. Creates it if there is
    /// none. Works offline if the conversation is on this device.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such account.
    pub async fn create_direct(&self, handle: &str) -> Result<ConversationId, Error> {
        let known = self.inner.client().known_direct(handle);
        if let Some(id) = known {
            return Ok(id);
        }
        let found = self.find_accounts(&[handle]).await?;
        let peer = found.first().ok_or_else(|| Error::NotFound(format!("an account with the handle \"{handle}\"")))?;
        self.create_direct_with(peer.account).await
    }

    /// Returns the direct conversation with an account. Creates it if there is none.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if there is no such account.
    pub async fn create_direct_with(&self, account: AccountId) -> Result<ConversationId, Error> {
        let info: ConversationInfo = self.inner.request(Method::CreateDirect, &CreateDirect { peer: account }).await?;
        Ok(info.conversation)
    }

    /// Creates a group, with this account as its owner. [`Client::change_members`] can add more
    /// members later.
    ///
    /// # Errors
    /// [`Error::TooLong`] if the title is too long, [`Error::InvalidArgument`] for more than 500
    /// members.
    pub async fn create_group(&self, title: &str, members: &[AccountId]) -> Result<ConversationId, Error> {
        let create = requests::create_group(random_bytes(), title, members)?;
        let info: ConversationInfo = self.inner.request(Method::CreateGroup, &create).await?;
        Ok(info.conversation)
    }

    /// Adds members to a group, changes their roles, or removes them with [`Role::None`].
    ///
    /// # Errors
    /// [`Error::Server`] with `Forbidden` if this account may not do so, [`Error::InvalidArgument`]
    /// for more than 500 changes, and for the [notes](Client::notes).
    pub async fn change_members(&self, id: ConversationId, changes: &[(AccountId, Role)]) -> Result<(), Error> {
        let change = self.inner.client().change_members(id, changes)?;
        self.inner.request::<ConversationInfo>(Method::ChangeMembers, &change).await.map(|_| ())
    }

    /// Returns the description of a conversation with a page of its members: those after the
    /// account `after`, ascending by account.
    ///
    /// # Errors
    /// [`Error::Server`] with `NotFound` if this account can see no such conversation.
    pub async fn details(&self, id: ConversationId, after: AccountId) -> Result<ConversationDetails, Error> {
        let get = GetConversation { conversation: id, after };
        self.inner.request(Method::GetConversation, &get).await.map(details)
    }

    /// Returns all members of a conversation with their names, ascending by account.
    ///
    /// # Errors
    /// The errors of [`Client::details`].
    pub async fn members(&self, id: ConversationId) -> Result<Vec<(AccountInfo, Role)>, Error> {
        let mut members = Vec::new();
        loop {
            let page = self.details(id, members.last().map_or(AccountId(0), |(account, _)| *account)).await?;
            members.extend_from_slice(&page.members);
            if page.members.is_empty() || members.len() >= page.member_count.min(limits::MEMBERS) as usize {
                break;
            }
        }
        let is_unknown = |account: &AccountId| !self.inner.client().names().contains_key(account);
        let unknown: Vec<AccountId> = members.iter().map(|(account, _)| *account).filter(is_unknown).collect();
        for chunk in unknown.chunks(limits::ACCOUNTS_PER_REQUEST) {
            let accounts = chunk.iter().map(|account| AccountRef { account: *account }).collect();
            // The core keeps the names of the response.
            self.inner.request::<Accounts>(Method::GetAccounts, &GetAccounts { accounts }).await?;
        }
        let client = self.inner.client();
        Ok(members.into_iter().map(|(account, role)| (client.account_info(account), role)).collect())
    }

    /// Finds accounts by handle. The result omits handles that no account has.
    pub async fn find_accounts(&self, handles: &[&str]) -> Result<Vec<AccountInfo>, Error> {
        let mut found = Vec::new();
        for find in requests::find_accounts(handles) {
            found.extend(accounts(self.inner.request(Method::FindAccounts, &find).await?));
        }
        Ok(found)
    }

    /// Returns the handle and the name of an account. Works offline if the account is in the store.
    ///
    /// # Errors
    /// [`Error::NotFound`] if there is no such account, or this account may not see it.
    pub async fn account_info(&self, account: AccountId) -> Result<AccountInfo, Error> {
        if let Some(info) = self.inner.client().names().get(&account) {
            return Ok(info.clone());
        }
        let not_found = || Error::NotFound(format!("an account with the id {account}"));
        if self.inner.client().is_left_out(account) {
            return Err(not_found());
        }
        let references: List<AccountRef> = [AccountRef { account }].into_iter().collect();
        let answer = self.inner.request(Method::GetAccounts, &GetAccounts { accounts: references }).await?;
        accounts(answer).find(|info| info.account == account).ok_or_else(not_found)
    }

    /// Returns the name of an account, or its handle if it has no name. A name that looks like
    /// that of another account comes with the handle: "@alice2 (Alice)".
    ///
    /// # Errors
    /// The errors of [`Client::account_info`].
    pub async fn name_of(&self, account: AccountId) -> Result<String, Error> {
        self.account_info(account).await.map(|info| self.inner.client().label(&info))
    }
}

fn accounts(accounts: Accounts) -> impl Iterator<Item = AccountInfo> {
    let accounts = accounts.accounts.into_vec().into_iter();
    accounts.map(AccountInfo::from)
}

fn details(info: ConversationInfo) -> ConversationDetails {
    ConversationDetails {
        id: info.conversation,
        kind: info.kind,
        title: info.title,
        head: info.head,
        member_count: info.member_count,
        members: info.members.iter().map(|member| (member.account, member.role)).collect(),
    }
}
