//! Accounts and their profiles, blocks and privacy.

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{
    AccountRef, Accounts, Block, Body as _, FindAccounts, GetAccounts, GetPrivacy, GetProfiles, HandleRef, SetPrivacy,
    SetProfile, Status,
};
use rove_text::{bare_handle, handle_key};

use super::reply::response;
use super::{Api, Reply, Shell, request};
use crate::accounts::people::{FoundPeople, PeopleOptions};
use crate::client::{Answer, Client, Command};
use crate::error::Error;
use crate::types::{AccountInfo, Profile, claimed_handle};

fn no_account(account: AccountId) -> Error {
    Error::NotFound(format!("an account with the id {account}"))
}

pub(super) fn accounts(answer: Answer) -> Result<Vec<AccountInfo>, Error> {
    Ok(response::<Accounts>(answer)?.accounts.into_vec().into_iter().map(AccountInfo::from).collect())
}

/// Returns `None` if no account can have one of these handles.
fn find_accounts(handles: &[&str]) -> Option<Command> {
    // The server rejects requests with a longer handle.
    let possible = handles
        .iter()
        .map(|handle| rove_text::nfc(bare_handle(handle)))
        .filter(|handle| handle.len() <= limits::HANDLE);
    let handles: Vec<_> = possible.map(|handle| HandleRef { handle }).collect();
    (!handles.is_empty()).then(|| request(&FindAccounts { handles: handles.into() }))
}

/// Returns the account that the device has pinned for a handle, if it has its names.
fn pinned(core: &Client, handle: &str) -> Option<AccountInfo> {
    let handle = bare_handle(handle);
    let account = core.trust().pinned_account(handle)?;
    let mut info = core.names().get(&account).filter(|info| !info.is_deleted())?.clone();
    // A new device has only the hash of a handle that the server denies.
    if handle_key(&info.handle) != handle_key(handle) {
        handle.clone_into(&mut info.handle);
    }
    Some(info)
}

/// Selects the account of a handle from the server's answer. Fails for a namesake of a pinned one.
fn named(answer: &[(String, AccountInfo)], handle: &str) -> Result<Option<AccountInfo>, Error> {
    let handle = bare_handle(handle);
    let key = handle_key(handle);
    match answer.iter().find(|(shown, _)| *shown == key || claimed_handle(shown) == key) {
        Some((shown, namesake)) if *shown != key => {
            let message = format!(
                "the server now gives the handle \"{handle}\" to another account than the one whose keys this device \
                 knows; if that person has signed up again, compare the safety number of \"{}\"",
                namesake.handle
            );
            Err(Error::InvalidArgument(message))
        }
        found => Ok(found.map(|(_, info)| info.clone())),
    }
}

fn set_profile(set: &SetProfile) -> Result<Command, Error> {
    let what = if set.name.is_some() { "the name" } else { "the status" };
    set.check().map_err(|_| Error::TooLong { what, limit: limits::TITLE })?;
    Ok(request(set))
}

impl<S: Shell> Api<S> {
    /// Finds accounts by handle, among the pinned ones first. The result omits handles that no
    /// account has.
    pub async fn find_accounts(&self, handles: &[&str]) -> Result<Vec<AccountInfo>, Error> {
        let mut found = Vec::new();
        for chunk in handles.chunks(limits::ACCOUNTS_PER_REQUEST) {
            let is_unknown = |handle: &&str| self.0.look(|core| pinned(core, handle).is_none());
            let unknown: Vec<&str> = chunk.iter().copied().filter(is_unknown).collect();
            let mut answer = Vec::new();
            if let Some(find) = find_accounts(&unknown) {
                let accounts = self.ask(Ok(find), accounts).await?;
                answer.extend(accounts.into_iter().map(|info| (handle_key(&info.handle), info)));
            }
            for handle in chunk {
                match self.0.look(|core| pinned(core, handle)) {
                    Some(info) => found.push(info),
                    None => found.extend(named(&answer, handle)?),
                }
            }
        }
        self.add_user_ids(found.iter_mut().collect()).await;
        Ok(found)
    }

    /// Finds members of the account's conversations by name or handle. The client keeps the names.
    pub async fn find_people(&self, text: &str, options: PeopleOptions) -> Result<FoundPeople, Error> {
        if text.is_empty() || !options.conversation.is_some_and(|id| self.is_encrypted(id)) {
            return self.ask_for_people(text, options).await;
        }
        // Apps complete mentions with this call, so the text may be a part of an encrypted message.
        let mut members = Vec::new();
        let page = limits::FOUND_PEOPLE as usize;
        for skip in (0..limits::ENCRYPTED_MEMBERS as usize).step_by(page) {
            let mut found = self.ask_for_people("", PeopleOptions::new(options.conversation, skip, page)).await?;
            members.append(&mut found.people);
            if found.total as usize <= skip + page {
                break;
            }
        }
        Ok(FoundPeople::among(members, text, options))
    }

    async fn ask_for_people(&self, text: &str, options: PeopleOptions) -> Result<FoundPeople, Error> {
        let mut found = FoundPeople::of(self.request(&options.request(text)).await?);
        self.add_user_ids(found.people.iter_mut().map(|person| &mut person.info).collect()).await;
        Ok(found)
    }

    /// Returns the handle and the name of an account, from the device if it has them.
    pub async fn account_info(&self, account: AccountId) -> Result<AccountInfo, Error> {
        let (known, is_left_out) = self.0.look(|core| (core.names().get(&account).cloned(), core.is_left_out(account)));
        let mut info = match known {
            Some(info) => info,
            None if is_left_out => return Err(no_account(account)),
            None => self.load_accounts(&[account]).await?.pop().ok_or_else(|| no_account(account))?,
        };
        self.add_user_ids(vec![&mut info]).await;
        Ok(info)
    }

    /// Returns the name of an account, with its handle if the name looks like another one.
    pub async fn name_of(&self, account: AccountId) -> Result<String, Error> {
        self.account_info(account).await.map(|info| self.0.look(|core| core.label(&info)))
    }

    /// Asks the server for names. The client keeps them.
    pub(super) fn load_accounts(&self, wanted: &[AccountId]) -> Reply<S::Pending, Vec<AccountInfo>> {
        let get = GetAccounts { accounts: wanted.iter().map(|&account| AccountRef { account }).collect() };
        self.ask(Ok(request(&get)), accounts)
    }

    /// Loads the names and the status of an account from the server. The client keeps them.
    pub async fn profile(&self, account: AccountId) -> Result<Profile, Error> {
        let profiles = self.request(&GetProfiles { accounts: vec![AccountRef { account }].into() }).await?;
        Profile::all(profiles).next().ok_or_else(|| no_account(account))
    }

    /// Sets the display name. An empty name removes it.
    pub async fn set_name(&self, name: &str) -> Result<(), Error> {
        self.change(set_profile(&SetProfile { name: Some(name.to_owned()), status: None })).await?;
        self.load_own_profile().await;
        Ok(())
    }

    /// Sets the status until a time in milliseconds of the Unix epoch. An empty text removes it.
    pub fn set_status(&self, text: &str, until_ms: Option<u64>) -> Reply<S::Pending, ()> {
        let status = Status { text: text.to_owned(), until_ms: until_ms.unwrap_or(0) };
        self.change(set_profile(&SetProfile { name: None, status: Some(status) }))
    }

    /// Sets the avatar to a small JPEG, or removes it.
    pub async fn set_avatar(&self, jpeg: Option<Bytes>) -> Result<(), Error> {
        self.run(Command::SetAvatar(jpeg)).await?;
        self.load_own_profile().await;
        Ok(())
    }

    /// Loads the changed profile, which the device may not have yet. A failure does not undo the
    /// change, and the client shows the change in a profile that it has.
    async fn load_own_profile(&self) {
        if let Some(own) = self.0.look(|core| core.session_id().map(|_| core.account().account)) {
            let _ = self.profile(own).await;
        }
    }

    /// Returns the blocked accounts. Names are empty until the server has sent them.
    pub fn blocked(&self) -> Vec<AccountInfo> {
        self.0.look(|core| core.blocked().map(|account| core.account_info(account)).collect())
    }

    pub fn block(&self, account: AccountId) -> Reply<S::Pending, ()> {
        self.request(&Block { account, blocked: true })
    }

    pub fn unblock(&self, account: AccountId) -> Reply<S::Pending, ()> {
        self.request(&Block { account, blocked: false })
    }

    pub fn privacy(&self) -> Reply<S::Pending, SetPrivacy> {
        self.request(&GetPrivacy {})
    }

    pub fn set_privacy(&self, privacy: SetPrivacy) -> Reply<S::Pending, ()> {
        self.request(&privacy)
    }
}
