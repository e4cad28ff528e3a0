//! Creating and joining conversations, their members and settings, and the account's preferences.

use rove_protocol::file::GroupPicture;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    self, AnswerRequest, ChangeMembers, ChangeSettings, ConversationInfo, CreateDirect, CreateGroup, CreateGroupWith,
    GetConversation, GetInvitations, Join, JoinLink, MemberChange, Notify,
};
use rove_protocol::registry::{ConversationKind, NotifyLevel, RequestAnswer, Role};
use rove_protocol::wire::List;

use super::reply::response;
use super::{Api, Reply, Shell, request};
use crate::client::{Answer, BackendView, Client, Command, Conversation};
use crate::conversation::consent::Standing;
use crate::conversation::join::{GroupLink, Joined, LinkOptions};
use crate::conversation::preference::Flag;
use crate::conversation::settings::{self, History, SettingChange, notes_id};
use crate::error::Error;
use crate::messages::timeline::ItemId;
use crate::types::{AccountInfo, ConversationDetails, is_generated_handle};

pub(super) fn created(answer: Answer) -> Result<ConversationId, Error> {
    Ok(response::<ConversationInfo>(answer)?.conversation)
}

fn details(answer: Answer) -> Result<ConversationDetails, Error> {
    let ConversationInfo { conversation: id, kind, title, head, member_count, members, .. } = response(answer)?;
    let members = members.iter().map(|member| (member.account, member.role)).collect();
    Ok(ConversationDetails { id, kind, title, head, member_count, members })
}

fn member_changes(changes: Vec<MemberChange>) -> Result<List<MemberChange>, Error> {
    if changes.len() > limits::MEMBERS_PER_REQUEST {
        return Err(Error::InvalidArgument(format!(
            "at most {} members can be added or changed at once",
            limits::MEMBERS_PER_REQUEST
        )));
    }
    Ok(changes.into())
}

/// Returns the request for a group without options.
pub(super) fn group_request(nonce: [u8; 16], title: &str, members: &[AccountId]) -> Result<CreateGroupWith, Error> {
    if title.len() > limits::TITLE {
        return Err(Error::TooLong { what: "the title", limit: limits::TITLE });
    }
    let members = members.iter().map(|&account| MemberChange { account, role: Role::Member }).collect();
    Ok(CreateGroupWith::new(nonce, title.to_owned(), member_changes(members)?, false, false))
}

fn create_group(nonce: [u8; 16], title: &str, members: &[AccountId], history: History) -> Result<Command, Error> {
    let CreateGroupWith { title, members, .. } = group_request(nonce, title, members)?;
    Ok(match history {
        // Every server has this method.
        History::Joined => request(&CreateGroup { nonce, title, members }),
        History::All => request(&CreateGroupWith::new(nonce, title, members, true, false)),
    })
}

fn change_members(core: &Client, id: ConversationId, changes: &[(AccountId, Role)]) -> Result<Command, Error> {
    refuse_notes(core, id)?;
    let changes = member_changes(changes.iter().map(|&(account, role)| MemberChange { account, role }).collect())?;
    Ok(request(&ChangeMembers { conversation: id, changes }))
}

fn change_settings(core: &Client, id: ConversationId, changes: &[SettingChange]) -> Result<Command, Error> {
    if changes.iter().any(|change| matches!(change, SettingChange::Link(Some(_)))) {
        refuse_notes(core, id)?;
    }
    Ok(request(&settings::request(id, changes)?))
}

/// Returns an error for the notes. An account that left them could never return.
pub(super) fn refuse_notes(core: &Client, id: ConversationId) -> Result<(), Error> {
    if id == notes_id(core.account().account) {
        return Err(Error::InvalidArgument("your notes cannot be left or shared; you can archive them".to_owned()));
    }
    Ok(())
}

/// Returns the direct conversation with the account of this handle, if it is on this device.
fn known_direct(core: &Client, handle: &str) -> Option<ConversationId> {
    let key = rove_text::handle_key(handle);
    let user = BackendView::of(core).user(handle).map(|info| info.account);
    let has_key = |peer| core.names().get(&peer).is_some_and(|info| rove_text::handle_key(&info.handle) == key);
    let has_handle = |peer| user.map_or_else(|| has_key(peer), |user| user == peer);
    let direct = core.conversations().filter(|conv| conv.row.kind == ConversationKind::Direct);
    let named = direct.filter(|conv| has_handle(conv.row.peer) && !conv.is_absent());
    named.min_by_key(|conv| !conv.is_encrypted()).map(|conv| conv.row.id)
}

/// Returns whether the server must first say that no user has the handle of this conversation's
/// peer as its id. Offline, a conversation that the user has accepted counts.
fn may_mean_user(core: &Client, handle: &str, id: ConversationId) -> bool {
    let is_accepted = core.conversation(id).is_some_and(|conv| conv.row.standing == Standing::Normal);
    !is_generated_handle(handle)
        && BackendView::of(core).handle_owner(handle).is_some()
        && (core.session_id().is_some() || !is_accepted)
}

impl<S: Shell> Api<S> {
    /// Returns the direct conversation with the account of this handle or user id, from the device
    /// if it has it. Creates it if there is none.
    pub async fn create_direct(&self, handle: &str) -> Result<ConversationId, Error> {
        let handle = rove_text::bare_handle(handle);
        self.0.look(|core| BackendView::of(core).check_unambiguous(handle))?;
        let known = self.0.look(|core| known_direct(core, handle));
        if let Some(id) = known.filter(|id| !self.0.look(|core| may_mean_user(core, handle, *id))) {
            return Ok(id);
        }
        let not_found = || Error::NotFound(format!("an account with the handle \"{handle}\""));
        let found = match (self.find_typed_user(handle).await?, known) {
            (Some(user), _) => Some(user.account),
            (None, Some(id)) => return Ok(id),
            (None, None) => self.find_accounts(&[handle]).await?.first().map(|info| info.account),
        };
        // The server cannot free a pinned handle by denying its account.
        let peer = found.or_else(|| self.0.look(|core| core.trust().pinned_account(handle)));
        let peer = peer.ok_or_else(not_found)?;
        let id = self.0.look(|core| ConversationId::direct(core.account().account, peer));
        let is_listed = |conv: &Conversation| conv.row.kind == ConversationKind::Direct && !conv.is_absent();
        if self.0.look(|core| BackendView::of(core).is_user() && core.conversation(id).is_some_and(is_listed)) {
            return Ok(id);
        }
        self.create_direct_with(peer).await
    }

    /// Returns the direct conversation with an account. Creates it if there is none.
    pub fn create_direct_with(&self, peer: AccountId) -> Reply<S::Pending, ConversationId> {
        self.ask(Ok(request(&CreateDirect { peer })), created)
    }

    /// Creates a group, with this account as its owner.
    pub fn create_group(&self, title: &str, members: &[AccountId]) -> Reply<S::Pending, ConversationId> {
        self.create_group_with(title, members, History::Joined)
    }

    /// Creates a group with a rule for the history of new members.
    pub fn create_group_with(
        &self,
        title: &str,
        members: &[AccountId],
        history: History,
    ) -> Reply<S::Pending, ConversationId> {
        self.create_group_once(self.0.random(), title, members, history)
    }

    /// Creates a group, or returns the one that an earlier call with this random `nonce` created.
    pub fn create_group_once(
        &self,
        nonce: [u8; 16],
        title: &str,
        members: &[AccountId],
        history: History,
    ) -> Reply<S::Pending, ConversationId> {
        self.ask(create_group(nonce, title, members, history), created)
    }

    /// Returns the group with the account's notes. The first call creates it.
    pub async fn notes(&self) -> Result<ConversationId, Error> {
        let id = self.0.look(|core| notes_id(core.account().account));
        if !self.has(id) {
            self.change(Ok(request(&settings::create_notes()))).await?;
        }
        Ok(id)
    }

    /// Asks the server for a conversation, unless the account is known to take part in it, or the
    /// device keeps messages of it that the server has lost.
    pub async fn find_conversation(&self, id: ConversationId) -> Result<(), Error> {
        let is_known = self
            .0
            .look(|core| core.conversation(id).is_some_and(|conv| !conv.is_placeholder()) || core.lost(id).is_some());
        if !is_known {
            self.details(id, AccountId(0)).await?;
        }
        Ok(())
    }

    fn has(&self, id: ConversationId) -> bool {
        self.0.look(|core| core.conversation(id).is_some_and(|conv| !conv.is_absent()))
    }

    /// Joins a group, or asks its admins. `nodes` are the names of the own server, for the error
    /// about a link to another one.
    pub async fn join(&self, link: &GroupLink, nodes: &[String]) -> Result<Joined, Error> {
        let GroupLink { conversation, secret, .. } = *link;
        let answer = self.request(&Join { conversation, secret }).await;
        let message::Joined { title, asked } = answer.map_err(|error| link.explain(error, nodes))?;
        Ok(Joined { conversation, title, asked })
    }

    /// Accepts a request or an invitation.
    pub fn accept(&self, id: ConversationId) -> Reply<S::Pending, ()> {
        self.answer_request(id, RequestAnswer::Accept)
    }

    /// Declines a request or an invitation.
    pub fn decline(&self, id: ConversationId) -> Reply<S::Pending, ()> {
        self.answer_request(id, RequestAnswer::Decline)
    }

    fn answer_request(&self, conversation: ConversationId, answer: RequestAnswer) -> Reply<S::Pending, ()> {
        self.request(&AnswerRequest { conversation, answer })
    }

    /// Describes a conversation, with a page of its members: those after the account `after`.
    pub fn details(&self, conversation: ConversationId, after: AccountId) -> Reply<S::Pending, ConversationDetails> {
        self.ask(Ok(request(&GetConversation { conversation, after })), details)
    }

    /// Returns all members with their names, ascending by account.
    pub async fn members(&self, id: ConversationId) -> Result<Vec<(AccountInfo, Role)>, Error> {
        let mut members: Vec<(AccountId, Role)> = Vec::new();
        loop {
            let page = self.details(id, members.last().map_or(AccountId(0), |last| last.0)).await?;
            members.extend_from_slice(&page.members);
            if page.members.is_empty() || members.len() >= page.member_count.min(limits::MEMBERS) as usize {
                break;
            }
        }
        let unknown: Vec<AccountId> = self.0.look(|core| {
            members.iter().map(|member| member.0).filter(|account| !core.names().contains_key(account)).collect()
        });
        for chunk in unknown.chunks(limits::ACCOUNTS_PER_REQUEST) {
            self.load_accounts(chunk).await?;
        }
        let mut named: Vec<_> =
            self.0.look(|core| members.iter().map(|&(account, role)| (core.account_info(account), role)).collect());
        self.add_user_ids(named.iter_mut().map(|(info, _)| info).collect()).await;
        Ok(named)
    }

    /// Adds members, changes their roles, or removes them with [`Role::None`].
    pub fn change_members(&self, id: ConversationId, changes: &[(AccountId, Role)]) -> Reply<S::Pending, ()> {
        self.change(self.0.look(|core| change_members(core, id, changes)))
    }

    /// Returns the accounts whose invitations this account may withdraw, ascending.
    pub async fn invitations(&self, conversation: ConversationId) -> Result<Vec<AccountInfo>, Error> {
        let mut all: Vec<AccountInfo> = Vec::new();
        loop {
            let after = all.last().map_or(AccountId(0), |last| last.account);
            let mut page = self.invitations_after(conversation, after).await?;
            let is_last = page.len() < limits::ACCOUNTS_PER_REQUEST;
            all.append(&mut page);
            if is_last || all.len() >= limits::MEMBERS as usize {
                self.add_user_ids(all.iter_mut().collect()).await;
                return Ok(all);
            }
        }
    }

    fn invitations_after(&self, conversation: ConversationId, after: AccountId) -> Reply<S::Pending, Vec<AccountInfo>> {
        self.ask(Ok(request(&GetInvitations(GetConversation { conversation, after }))), super::people::accounts)
    }

    /// Withdraws an invitation. Fails if there is none that this account may withdraw.
    pub async fn withdraw_invitation(&self, id: ConversationId, account: AccountId) -> Result<(), Error> {
        // The same request would remove a member, or succeed without an effect.
        let page = self.invitations_after(id, AccountId(account.0.saturating_sub(1))).await?;
        if page.first().is_none_or(|first| first.account != account) {
            return Err(Error::NotFound("an invitation of this account that you may withdraw".to_owned()));
        }
        self.change_members(id, &[(account, Role::None)]).await
    }

    /// Admits an account that asks to join.
    pub fn approve(&self, id: ConversationId, account: AccountId) -> Reply<S::Pending, ()> {
        self.answer_asking(id, account, Role::Member)
    }

    /// Declines the request of an account that asks to join.
    pub fn decline_asking(&self, id: ConversationId, account: AccountId) -> Reply<S::Pending, ()> {
        self.answer_asking(id, account, Role::None)
    }

    fn answer_asking(&self, id: ConversationId, account: AccountId, role: Role) -> Reply<S::Pending, ()> {
        self.change(self.0.look(|core| {
            // The same request would demote or remove a member.
            if !core.conversation(id).is_some_and(|conv| conv.row.asking.contains(&account)) {
                return Err(Error::NotFound("a request of this account to join; only admins see requests".to_owned()));
            }
            change_members(core, id, &[(account, role)])
        }))
    }

    /// Changes settings for all members.
    pub fn change_settings(&self, id: ConversationId, changes: &[SettingChange]) -> Reply<S::Pending, ()> {
        self.change(self.0.look(|core| change_settings(core, id, changes)))
    }

    /// Sets what new members of a group see of its history.
    pub fn set_history(&self, conversation: ConversationId, history: History) -> Reply<S::Pending, ()> {
        let change = ChangeSettings { conversation, changes: vec![history.field()].into() };
        self.request(&change)
    }

    /// Pins a posted message for all members.
    pub fn pin(&self, id: ConversationId, item: ItemId) -> Reply<S::Pending, ()> {
        self.change_pin(id, item, SettingChange::Pin)
    }

    pub fn unpin(&self, id: ConversationId, item: ItemId) -> Reply<S::Pending, ()> {
        self.change_pin(id, item, SettingChange::Unpin)
    }

    fn change_pin(&self, id: ConversationId, item: ItemId, change: fn(Seq) -> SettingChange) -> Reply<S::Pending, ()> {
        self.change(self.0.look(|core| change_settings(core, id, &[change(core.posted_seq(id, item)?)])))
    }

    /// Replaces the join link of a group, and returns the new one.
    pub async fn create_link(&self, id: ConversationId, options: LinkOptions) -> Result<JoinLink, Error> {
        let link = options.with_secret(self.0.random(), self.0.look(Client::server_time_ms))?;
        self.change_settings(id, &[SettingChange::Link(Some(link))]).await?;
        Ok(link)
    }

    pub fn revoke_link(&self, id: ConversationId) -> Reply<S::Pending, ()> {
        self.change_settings(id, &[SettingChange::Link(None)])
    }

    /// Uploads a sealed picture and makes it the group's, or removes the picture.
    pub async fn set_picture(&self, id: ConversationId, picture: Option<GroupPicture>) -> Result<(), Error> {
        // This refuses a picture that is too large before it is uploaded.
        let set = self.0.look(|core| change_settings(core, id, &[SettingChange::Picture(picture)]))?;
        if let Some(picture) = picture {
            self.run(Command::Upload(id, picture.file)).await?;
        }
        self.change(Ok(set)).await
    }

    /// Sets which messages notify the account, until a time in milliseconds of the Unix epoch.
    pub fn set_notify(&self, id: ConversationId, level: NotifyLevel, until_ms: Option<u64>) -> Reply<S::Pending, ()> {
        let until_ms = if level == NotifyLevel::Default { 0 } else { until_ms.unwrap_or(0) };
        self.run(Command::SetNotify(id, Notify { level, until_ms }))
    }

    pub fn set_flag(&self, id: ConversationId, flag: Flag, is_set: bool) -> Reply<S::Pending, ()> {
        self.run(Command::SetFlag(id, flag, is_set))
    }
}
