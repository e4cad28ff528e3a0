//! Creates groups of any size and manages their members, for the commands and for the chat.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rove_client::ids::{AccountId, ConversationId};
use rove_client::registry::{ConversationKind, ErrorCode, Role};
use rove_client::{AccountInfo, Client, Conversation, Error, GroupPreview, History, Right, SettingChange, Standing};
use rove_protocol::limits;

use crate::encryption::name_keyless;
use crate::{consent, users};

/// A group's rule for the history of new members, as the user types it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum NewMembersSee {
    /// Also the earlier messages that were written under this rule
    All,
    /// The messages from their join on
    Joined,
}

impl From<NewMembersSee> for History {
    fn from(rule: NewMembersSee) -> Self {
        if rule == NewMembersSee::All { Self::All } else { Self::Joined }
    }
}

/// Returns the name of a rule, as the user types it.
pub fn history_name(history: History) -> &'static str {
    if history == History::All { "all" } else { "joined" }
}

/// Describes the group of a join link, without its title. Each fact is a line.
pub fn describe(preview: &GroupPreview) -> String {
    let size = match preview.member_count {
        0 => return "You have asked to join. An admin must approve.".to_owned(),
        1 => "1 member".to_owned(),
        count => format!("{count} members"),
    };
    let history = match preview.history {
        _ if preview.is_member => "You are a member.",
        History::All => "New members see earlier messages.",
        _ => "New members see no earlier messages.",
    };
    format!("{size}\n{history}{}", if preview.approval { "\nAn admin must approve you." } else { "" })
}

/// Returns a note for the user if a change is already in effect.
pub fn needless(conversation: &Conversation, change: &SettingChange) -> Option<&'static str> {
    const SAME: &str = "this was already set";
    let summary = conversation.summary()?;
    let settings = &summary.settings;
    match change {
        SettingChange::Pin(seq) if settings.pins().contains(seq) => Some("the message was already pinned"),
        SettingChange::Unpin(seq) if !settings.pins().contains(seq) => Some("the message was not pinned"),
        SettingChange::Link(None) if conversation.can(Right::Add) && settings.link().is_none() => {
            Some("the group had no join link")
        }
        SettingChange::Title(title) if *title == summary.title => Some(SAME),
        SettingChange::Topic(topic) if topic == settings.topic() => Some(SAME),
        SettingChange::Keep(seconds) if *seconds == settings.keep_s() => Some(SAME),
        _ => None,
    }
}

/// Who can read the messages of a new group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NewGroup {
    Plain(History),
    Encrypted,
}

/// Creates a group with the accounts that have these handles.
///
/// # Errors
/// [`Error::NotFound`] with all unknown handles. No group is created then.
pub async fn create(client: &Client, title: &str, handles: &[String], kind: NewGroup) -> Result<ConversationId, Error> {
    let mut members: Vec<AccountId> = find(client, handles).await?.into_values().collect();
    members.retain(|account| *account != client.account());
    match kind {
        NewGroup::Plain(history) => Ok(create_with(client, title, &members, history).await?.0),
        NewGroup::Encrypted => match client.create_encrypted_group(title, &members).await {
            Ok(id) => Ok(id),
            Err(error) => Err(name_keyless(client, &members, error).await),
        },
    }
}

/// Returns the accounts by their user ids or the keys of their handles, or an error with all
/// unknown ones.
async fn find(client: &Client, handles: &[String]) -> Result<BTreeMap<String, AccountId>, Error> {
    let mut handles: Vec<&str> = handles.iter().map(|handle| rove_text::bare_handle(handle)).collect();
    let mut found = BTreeMap::new();
    for user_id in &handles {
        found.extend(client.find_typed_user(user_id).await?.map(|user| ((*user_id).to_owned(), user.account)));
    }
    handles.retain(|user_id| !found.contains_key(*user_id));
    let by_handle = client.find_accounts(&handles).await?;
    found.extend(by_handle.iter().map(|info| (rove_text::handle_key(&info.handle), info.account)));
    handles.retain(|handle| !found.contains_key(&rove_text::handle_key(handle)));
    if handles.is_empty() { Ok(found) } else { Err(Error::NotFound(handles.join(", "))) }
}

/// Creates a group with any number of members. Returns its id, and the number of requests that
/// added members after the first request.
///
/// # Errors
/// The error of the first request that fails. The group may then exist with some of its members.
pub async fn create_with(
    client: &Client,
    title: &str,
    members: &[AccountId],
    history: History,
) -> Result<(ConversationId, usize), Error> {
    if members.len() >= limits::MEMBERS as usize {
        return Err(Error::refused(
            ErrorCode::TooManyMembers,
            format!("a group has at most {} members", limits::MEMBERS),
        ));
    }
    let mut batches = members.chunks(limits::MEMBERS_PER_REQUEST);
    let id = client.create_group_with(title, batches.next().unwrap_or_default(), history).await?;
    let mut further = 0;
    for batch in batches {
        let changes: Vec<(AccountId, Role)> = batch.iter().map(|account| (*account, Role::Member)).collect();
        if let Err(mut error) = client.change_members(id, &changes).await {
            if let Error::Server { message, .. } = &mut error {
                *message = format!("the group {id} exists with some of its members; {message}");
            }
            return Err(error);
        }
        further += 1;
    }
    Ok((id, further))
}

/// A role that a member can get.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum NewRole {
    Owner,
    Admin,
    Member,
    ReadOnly,
}

impl From<NewRole> for Role {
    fn from(role: NewRole) -> Self {
        match role {
            NewRole::Owner => Self::Owner,
            NewRole::Admin => Self::Admin,
            NewRole::Member => Self::Member,
            NewRole::ReadOnly => Self::ReadOnly,
        }
    }
}

/// Returns the name of a role, as the user types it.
pub fn role_name(role: Role) -> &'static str {
    match role {
        Role::Owner => "owner",
        Role::Admin => "admin",
        Role::Member => "member",
        Role::ReadOnly => "read-only",
        _ => "unknown",
    }
}

/// Returns all members with the highest role first, and then by handle.
pub async fn members(client: &Client, id: ConversationId) -> Result<Vec<(AccountInfo, Role)>, Error> {
    let mut members = client.members(id).await?;
    // An account outside of the group gets only itself.
    members.retain(|(_, role)| *role != Role::None);
    members.sort_by_cached_key(|(info, role)| (Reverse(role.0), info.handle.to_lowercase()));
    Ok(members)
}

/// Returns the [`members`], and then with [`Role::None`] the invitations that the user may see.
pub async fn members_and_invited(group: &Conversation) -> Result<Vec<(AccountInfo, Role)>, Error> {
    let mut all = members(group.client(), group.id()).await?;
    all.extend(invited(group.client(), group.id()).await?.into_iter().map(|info| (info, Role::None)));
    Ok(all)
}

/// Returns the invitations that the user may withdraw.
async fn invited(client: &Client, id: ConversationId) -> Result<Vec<AccountInfo>, Error> {
    match client.open_conversation(id).await?.invitations().await {
        Err(error) if error.code() == ErrorCode::Forbidden => Ok(Vec::new()),
        invited => invited,
    }
}

fn asking(client: &Client, id: ConversationId) -> Vec<AccountInfo> {
    client.summary(id).map(|summary| summary.asking).unwrap_or_default()
}

fn has(list: &[AccountInfo], account: AccountId) -> bool {
    list.iter().any(|info| info.account == account)
}

async fn roles(client: &Client, id: ConversationId) -> Result<BTreeMap<AccountId, Role>, Error> {
    Ok(members(client, id).await?.iter().map(|(info, role)| (info.account, *role)).collect())
}

async fn member_ids(client: &Client, id: ConversationId) -> Result<BTreeSet<AccountId>, Error> {
    Ok(roles(client, id).await?.into_keys().collect())
}

/// Returns those of the handles whose accounts exist and are not members. In an encrypted
/// conversation the server must not get these words, so unknown handles count too.
pub async fn outsiders(client: &Client, id: ConversationId, handles: &[String]) -> Result<Vec<String>, Error> {
    if client.summary(id).is_none_or(|summary| summary.is_encrypted()) {
        let members = client.members(id).await?;
        let names = members.into_iter().map(|(info, _)| users::by_id(client, info).handle);
        let keys: BTreeSet<_> = names.map(|name| rove_text::handle_key(&name)).collect();
        return Ok(handles.iter().filter(|handle| !keys.contains(&rove_text::handle_key(handle))).cloned().collect());
    }
    let mut found = client.find_accounts(&handles.iter().map(String::as_str).collect::<Vec<_>>()).await?;
    let mut members = BTreeSet::new();
    for info in &found {
        // An exact handle is the first match.
        let first = client.find_people(&info.handle, rove_client::PeopleOptions::new(Some(id), 0, 1)).await?;
        members.extend(first.people.iter().map(|person| person.info.account));
    }
    found.retain(|info| !members.contains(&info.account));
    Ok(found.into_iter().map(|info| info.handle).collect())
}

/// A change of the members of a group.
#[derive(Debug, Clone, PartialEq, Eq, clap::Subcommand)]
pub enum MemberAction {
    /// Add members; strangers get an invitation
    Add {
        #[arg(required = true, value_name = "HANDLE")]
        handles: Vec<String>,
    },
    /// Remove members, or withdraw their invitations
    Remove {
        #[arg(required = true, value_name = "HANDLE")]
        handles: Vec<String>,
    },
    /// Let in accounts that ask to join
    Approve {
        #[arg(required = true, value_name = "HANDLE")]
        handles: Vec<String>,
    },
    /// Refuse accounts that ask to join
    Decline {
        #[arg(required = true, value_name = "HANDLE")]
        handles: Vec<String>,
    },
    /// Change the role of a member
    Role {
        /// The handle of the member
        handle: String,
        /// The new role
        role: NewRole,
    },
    /// Leave the group, and make another member an owner
    #[command(skip)]
    Leave { owner: Option<String> },
}

impl MemberAction {
    /// Tells the server. Returns a confirmation for the user.
    pub async fn carry_out(self, client: &Client, id: ConversationId) -> Result<String, Error> {
        if client.summary(id).is_some_and(|summary| summary.kind == ConversationKind::Direct) {
            return Err(Error::InvalidArgument("this works only in a group".to_owned()));
        }
        let (result, rule) = match self {
            Self::Add { handles } => (
                add(client, id, &handles).await,
                "your role may not add members, or only admins can add this account again",
            ),
            Self::Remove { handles } => (
                remove(client, id, &handles).await,
                "only admins remove members, only owners remove admins, and one owner must stay",
            ),
            Self::Approve { handles } => (answer(client, id, &handles, true).await, "only admins approve"),
            Self::Decline { handles } => (answer(client, id, &handles, false).await, "only admins decline"),
            Self::Role { handle, role } => (
                set_role(client, id, &handle, role.into()).await,
                "only admins change roles, only owners those of admins, and one owner must stay",
            ),
            Self::Leave { owner } => {
                (leave(client, id, owner).await, "the last owner must name a new one, and only an owner can do so")
            }
        };
        result.map_err(|error| match error {
            error if crate::explain::is_by_policy(&error) => error,
            Error::Server { code: code @ ErrorCode::Forbidden, retry_after_ms, .. } => {
                Error::Server { code, message: rule.to_owned(), retry_after_ms, cause: None }
            }
            error => error,
        })
    }
}

async fn add(client: &Client, id: ConversationId, handles: &[String]) -> Result<String, Error> {
    let accounts = find(client, handles).await?;
    let before = member_ids(client, id).await?;
    let invited = invited(client, id).await?;
    // An admin who is added again would lose the role.
    let new = accounts.values().filter(|account| !before.contains(account));
    let changes: Vec<_> = new.map(|account| (*account, Role::Member)).collect();
    if !changes.is_empty()
        && let Err(error) = client.change_members(id, &changes).await
    {
        let new: Vec<AccountId> = changes.iter().map(|(account, _)| *account).collect();
        return Err(name_keyless(client, &new, error).await);
    }
    let after = member_ids(client, id).await?;
    let results = accounts.iter().map(|(handle, account)| match (before.contains(account), after.contains(account)) {
        (true, _) => format!("{handle} is already a member"),
        (false, true) => format!("added {handle}"),
        (false, false) if has(&invited, *account) => format!("{handle} is already invited"),
        (false, false) => format!("invited {handle}"),
    });
    Ok(results.collect::<Vec<_>>().join(", "))
}

async fn remove(client: &Client, id: ConversationId, handles: &[String]) -> Result<String, Error> {
    let accounts = find(client, handles).await?;
    let before = roles(client, id).await?;
    let invited = invited(client, id).await?;
    let asking = asking(client, id);
    let is_admin = before.get(&client.account()).is_some_and(|role| role.may_manage());
    // The server ignores a withdrawal that the user may not make, so that it reveals nothing.
    let ignored =
        |why: String| Err(Error::refused(ErrorCode::NotFound, format!("nothing was changed: {why}; ask an admin")));
    let results = accounts.iter().map(|(handle, account)| {
        if before.contains_key(account) {
            Ok(format!("removed {handle}"))
        } else if *account == client.account() {
            Ok(format!("{handle} is not a member"))
        } else if has(&asking, *account) {
            Ok(format!("declined the request of {handle}"))
        } else if has(&invited, *account) {
            Ok(format!("withdrew the invitation of {handle}"))
        } else if is_admin {
            Ok(format!("{handle} is not a member, and has no invitation"))
        } else {
            ignored(format!("{handle} is not a member, and has no invitation from you"))
        }
    });
    let results = results.collect::<Result<Vec<_>, _>>()?;
    let changes: Vec<_> = accounts.values().map(|account| (*account, Role::None)).collect();
    client.change_members(id, &changes).await?;
    Ok(results.join(", "))
}

async fn answer(client: &Client, id: ConversationId, handles: &[String], approves: bool) -> Result<String, Error> {
    let accounts = find(client, handles).await?;
    let asking = asking(client, id);
    if let Some((handle, _)) = accounts.iter().find(|(_, account)| !has(&asking, **account)) {
        return Err(Error::NotFound(format!("a request of {handle} to join; only admins see requests")));
    }
    // One request answers all accounts, or none.
    let role = if approves { Role::Member } else { Role::None };
    let changes: Vec<_> = accounts.values().map(|account| (*account, role)).collect();
    client.change_members(id, &changes).await?;
    let handles: Vec<String> = accounts.into_keys().collect();
    Ok(format!("{} {}", if approves { "approved" } else { "declined" }, handles.join(", ")))
}

async fn set_role(client: &Client, id: ConversationId, handle: &str, role: Role) -> Result<String, Error> {
    let member = consent::account(client, handle).await?;
    let name = consent::name_in(client, &member);
    // The server would add the account, so a typing error could make a stranger an owner.
    let Some(before) = roles(client, id).await?.remove(&member.account) else {
        return Err(Error::InvalidArgument(format!("{name} is not a member: add the account first")));
    };
    client.change_members(id, &[(member.account, role)]).await?;
    Ok(format!("{name} is {} {}", if before == role { "already" } else { "now" }, role_name(role)))
}

async fn leave(client: &Client, id: ConversationId, owner: Option<String>) -> Result<String, Error> {
    let is_outside = |role, standing: Standing| role == Role::None && standing != Standing::Normal;
    if client.summary(id).is_some_and(|summary| is_outside(summary.role, summary.standing)) {
        let why = "you are not a member; `rove decline` and /decline end an invitation or a request to join";
        return Err(Error::refused(ErrorCode::InvalidArgument, why.to_owned()));
    }
    let mut changes = Vec::new();
    if let Some(handle) = owner {
        changes.push((consent::account(client, &handle).await?.account, Role::Owner));
    }
    changes.push((client.account(), Role::None));
    client.change_members(id, &changes).await?;
    Ok("you have left the group".to_owned())
}
