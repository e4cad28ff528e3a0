//! Answers the requests about the admins, the signup links and the default groups.

use rove_core::conversation::{ReadError, read};
use rove_core::directory::team::{SignUpLinkRow, Team, TeamChange, link_digest};
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::ids::ConversationId;
use rove_protocol::limits;
use rove_protocol::message::{
    self as wire, AccountRef, CreateSignUpLink, DefaultGroup, GetTeam, RevokeSignUpLink, SetAdmin, SetDefaultGroup,
    SignUpLinkInfo, SignUpSecret,
};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::CallError;
use rove_server_services::config::SignUps;

use super::browse;
use super::control::{self, Reply};
use crate::edge::session::Session;

/// Reads the team. A replica that lags must not list a link that was revoked.
async fn read_team(session: &Session) -> Result<Team, ErrorCode> {
    session.node.catch_up_directory().await.map_err(CallError::code)?;
    control::directory(session.node.read_directory(|rows| Team::read(rows)).await)
}

/// Returns those of the groups that are open. The others are no default groups while this lasts.
async fn open_among(session: &Session, groups: Vec<ConversationId>) -> Result<Vec<ConversationId>, ErrorCode> {
    let node = session.node.clone();
    let read = session.node.read(move |state| -> Result<_, ReadError> {
        let mut open = Vec::new();
        for id in groups {
            let row = read::conversation(state, node.partition_of(id), id)?;
            open.extend(row.is_some_and(|row| row.is_open()).then_some(id));
        }
        Ok(open)
    });
    control::state(read.await)
}

async fn is_open(session: &Session, id: ConversationId) -> Result<bool, ErrorCode> {
    session.node.catch_up(session.node.partition_of(id)).await.map_err(CallError::code)?;
    Ok(!open_among(session, vec![id]).await?.is_empty())
}

pub(super) async fn get(session: &Session, _: GetTeam) -> Reply<wire::Team> {
    let team = read_team(session).await?;
    let mut links = Vec::new();
    if team.admins.contains(&session.account()) {
        let info = |link: &SignUpLinkRow| {
            SignUpLinkInfo::new(link.id(), link.author, link.created_ms, link.until_ms, link.max_uses, link.used)
        };
        links.extend(team.working_links(session.node.now_ms()).map(info));
    } else {
        browse::check(session).await?;
    }
    let default_groups = open_among(session, team.row.default_groups().collect()).await?;
    let admins = team.admins.into_iter().map(|account| AccountRef { account }).collect();
    Ok(wire::Team::new(admins, default_groups.into_iter().map(DefaultGroup::new).collect(), links.into()))
}

pub(super) async fn create_link(session: &Session, create: CreateSignUpLink) -> Reply<()> {
    let CreateSignUpLink { secret, until_ms, max_uses, .. } = create;
    as_admin(session).await?;
    if session.edge.sign_ups() == SignUps::Closed {
        return Err(ErrorCode::Unsupported.into());
    }
    change(session, TeamChange::AddLink { secret: link_digest(SignUpSecret::new(secret)), until_ms, max_uses }).await
}

pub(super) async fn revoke_link(session: &Session, RevokeSignUpLink { id, .. }: RevokeSignUpLink) -> Reply<()> {
    as_admin(session).await?;
    change(session, TeamChange::RevokeLink { id }).await
}

pub(super) async fn set_admin(session: &Session, SetAdmin { account, is_admin, .. }: SetAdmin) -> Reply<()> {
    match as_admin(session).await {
        // The repeat of a resignation.
        Err(ErrorCode::Forbidden) if account == session.account() && !is_admin => Ok(()),
        Err(code) => Err(code.into()),
        Ok(_) => change(session, TeamChange::SetAdmin { account, is_admin }).await,
    }
}

pub(super) async fn set_default_group(session: &Session, set: SetDefaultGroup) -> Reply<()> {
    let SetDefaultGroup { conversation, is_default, .. } = set;
    let team = as_admin(session).await?;
    if is_default && !is_open(session, conversation).await? {
        return Err(ErrorCode::InvalidArgument.into());
    }
    if is_default && team.row.default_groups().count() >= limits::DEFAULT_GROUPS {
        // Admins do not see the groups that were closed or deleted, and so cannot make room.
        for conversation in team.row.default_groups() {
            if !is_open(session, conversation).await? {
                change(session, TeamChange::SetDefaultGroup { conversation, is_default: false }).await?;
            }
        }
    }
    change(session, TeamChange::SetDefaultGroup { conversation, is_default }).await
}

/// Keeps the requests of other accounts out of the log, which checks again.
async fn as_admin(session: &Session) -> Result<Team, ErrorCode> {
    let team = read_team(session).await?;
    if team.admins.contains(&session.account()) { Ok(team) } else { Err(ErrorCode::Forbidden) }
}

async fn change(session: &Session, change: TeamChange) -> Reply<()> {
    session.edge.hub.limits().change(session.account(), 1, session.node.now_ms())?;
    match control::run(session, &DirectoryCommand::ChangeTeam { actor: Some(session.actor()), change }).await? {
        DirectoryOutcome::Failed(code) => Err(code.into()),
        _ => Ok(()),
    }
}
