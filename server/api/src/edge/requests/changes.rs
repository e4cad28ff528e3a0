//! Answers the requests that change a conversation. [`rove_core::request`] builds their commands.

use std::sync::Arc;

use rove_core::command::{ConversationCommand as Command, ConversationOutcome};
use rove_core::conversation::{ReadError, read};
use rove_core::policy::Action;
use rove_core::request::{CommandDraft, DraftFacts};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Body as _, ConversationInfo, Event, Field, Join, MembersChanged};
use rove_protocol::registry::{ErrorCode, Role};

use super::control::{self, Refusal, Reply, describe, must_exist, state};
use super::{browse, groups, people, policy, vaults};
use crate::edge::files;
use crate::edge::session::Session;

pub(super) async fn answer(session: &Arc<Session>, draft: CommandDraft) -> Reply<Vec<u8>> {
    let asked = draft.command().clone();
    let id = asked.conversation().ok_or(ErrorCode::Internal)?;
    if let Command::MarkThread { thread, read: Seq(0), follow: None, .. } = asked {
        return Ok(groups::thread_state(session, id, thread).await?.encode_body());
    }
    let facts = check(session, id, &draft).await?;
    let reply = propose(session, &draft.finish(facts)).await;
    let is_forbidden = reply == Err(ErrorCode::Forbidden.into());
    let is_repeat = match asked {
        Command::Join { .. } if reply.is_ok() => return Ok(groups::joined(session, id).await?.encode_body()),
        Command::MarkThread { thread, .. } if reply.is_ok() => {
            return Ok(groups::thread_state(session, id, thread).await?.encode_body());
        }
        // The group exists, and its creator has left. Return the part that the creator may still
        // see.
        Command::CreateGroup { .. } => is_forbidden,
        // The log rejects every command of an account that has left, even a repeat of its
        // departure.
        Command::ChangeMembers { changes, .. } => is_forbidden && left_by(session, id, changes).await?,
        _ => false,
    };
    let conversation = if is_repeat { Some(describe(session, id, AccountId(0)).await?) } else { reply? };
    Ok(conversation.map(|info| info.encode_body()).unwrap_or_default())
}

/// Applies the policy and the limits to a request, and looks up the facts for its command.
async fn check(session: &Arc<Session>, id: ConversationId, draft: &CommandDraft) -> Result<DraftFacts, Refusal> {
    let me = session.account();
    let count_changes = |count| session.edge.hub.limits().change(me, count, session.node.now_ms());
    let mut facts = DraftFacts::default();
    match draft.command() {
        Command::CreateDirect { peer, .. } => {
            policy::check_direct(session, id).await?;
            facts.strangers = people::strangers(session, id, draft).await?;
            facts.backend = policy::backend_for(session, id, vec![*peer]).await?;
        }
        Command::CreateGroup { members, .. } => {
            session.check(Action::CreateConversation)?;
            if draft.encrypts() {
                session.check(Action::Encrypt)?;
            }
            count_changes(members.len())?;
            facts.strangers = people::strangers(session, id, draft).await?;
            facts.backend = policy::backend_for(session, id, draft.newcomers()).await?;
        }
        Command::ChangeMembers { changes, .. } => {
            policy::check_members(session, id, changes).await?;
            // No rate limit keeps an account from leaving.
            if *changes != [(me, Role::None)] {
                count_changes(changes.len())?;
            }
            facts.strangers = people::strangers(session, id, draft).await?;
            policy::check_newcomers(session, id, draft.newcomers()).await?;
        }
        Command::ChangeSettings { changes, .. } => {
            for action in changes.iter().filter_map(|field| Action::of_setting(&Field::from(field))) {
                session.check(action)?;
                if action == Action::Browse {
                    browse::check_room(session).await?;
                }
            }
            count_changes(changes.len())?;
            if let Some(picture) = draft.picture() {
                facts.files = Some(files::check(session.clone(), id, vec![picture]).await?);
            }
        }
        Command::Join { secret, .. } => {
            if *secret == Join::OPEN {
                browse::check_join(session, id).await?;
            }
            policy::check_link(session, id).await?;
            count_changes(1)?;
        }
        Command::Answer { accept: false, .. } => policy::check_decline(session, id).await?,
        Command::Block { peer, blocked, .. } => people::check_block(session, *peer, *blocked).await?,
        Command::Report { account, .. } | Command::ReportWith { account, .. } => {
            must_exist(session, vec![*account]).await?;
            session.edge.hub.limits().report(me, session.node.now_ms())?;
        }
        Command::Vault { change, .. } => vaults::check(session, change).await?,
        Command::Answer { accept: true, .. }
        | Command::SetPreferences { .. }
        | Command::SetPrivacy { .. }
        | Command::MarkThread { .. } => {}
        // A new request is refused until it has its checks here.
        _ => return Err(ErrorCode::Unsupported.into()),
    }
    Ok(facts)
}

/// Proposes a command, and returns the conversation if the outcome has one.
pub(super) async fn propose(session: &Session, command: &Command) -> Reply<Option<ConversationInfo>> {
    match control::run(session, command).await? {
        ConversationOutcome::Conversation(id) => describe(session, id, AccountId(0)).await.map(Some),
        ConversationOutcome::Done => Ok(None),
        ConversationOutcome::Failed(code) => Err(code.into()),
        // These commands never have such an outcome.
        ConversationOutcome::Posted(_)
        | ConversationOutcome::Refused(_)
        | ConversationOutcome::Fenced(_)
        | ConversationOutcome::Imported(_) => Err(ErrorCode::Internal.into()),
    }
}

/// Returns whether the account left the conversation with these changes. It may have been removed
/// by anyone, but changes of other members must come from the same request of the account.
async fn left_by(session: &Session, id: ConversationId, changes: Vec<(AccountId, Role)>) -> Result<bool, ErrorCode> {
    let partition = session.node.partition_of(id);
    let account = session.account();
    let read = session.node.read(move |state| -> Result<bool, ReadError> {
        let Some(left) = read::member(state, partition, id, account)?.and_then(|member| member.left) else {
            return Ok(false);
        };
        if !changes.contains(&(account, Role::None)) {
            return Ok(false);
        }
        let Some(event) = read::event(state, partition, id, left)? else { return Ok(false) };
        let Ok(event) = Event::decode_body(event.body) else { return Ok(false) };
        let made = MembersChanged::decode_body(event.body).map(|made| made.changes).unwrap_or_default();
        let is_made =
            |(of, role): &(AccountId, Role)| made.iter().any(|change| (change.account, change.role) == (*of, *role));
        Ok(changes.iter().all(|change| change.0 == account || (event.author == account && is_made(change))))
    });
    state(read.await)
}
