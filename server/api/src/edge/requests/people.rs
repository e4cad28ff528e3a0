//! Answers the requests about consent: requests and invitations, blocks and privacy.

use rove_core::command::{ConversationCommand, privacy_home};
use rove_core::conversation::{ReadError, Standing, read};
use rove_core::policy::Action;
use rove_core::request::CommandDraft;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Accounts, GetInvitations, GetPrivacy, SetPrivacy};
use rove_protocol::registry::{Audience, ErrorCode};
use rove_server_services::config::Consents;

use super::control::{self, Refusal, Reply};
use crate::edge::session::Session;

/// Checks that the new members of a conversation exist. Returns those that the log must ask first.
pub(super) async fn strangers(
    session: &Session,
    target: ConversationId,
    draft: &CommandDraft,
) -> Result<Option<Vec<AccountId>>, Refusal> {
    let members = draft.newcomers();
    control::must_exist(session, members.clone()).await?;
    let is_open = session.edge.consents() == Consents::Open;
    let is_group = !matches!(draft.command(), ConversationCommand::CreateDirect { .. });
    // A bot is not asked, because it cannot answer.
    let rows = control::directory(session.node.read_directory(move |directory| directory.accounts(&members)).await)?;
    let members = rows.into_iter().filter(|row| !row.is_bot()).map(|row| row.id);
    let account = session.account();
    let node = session.node.clone();
    let read = session.node.read(move |state| -> Result<(Vec<AccountId>, u64), ReadError> {
        let mut strangers = Vec::new();
        let mut newly_asked = 0;
        for member in members {
            let id = ConversationId::direct(account, member);
            let row = read::conversation(state, node.partition_of(id), id)?;
            let is_known = is_open || row.as_ref().is_some_and(|row| row.consent.is_mutual() && row.member_count > 0);
            // An account that hides its presence is invited too, so that this reveals no block.
            let is_private = row.is_some_and(|row| row.is_blocked_by(member))
                || read::privacy(state, node.partition_of(privacy_home(member)), member)?.presence == Audience::Nobody;
            if member == account || (is_known && !(is_group && is_private)) {
                continue;
            }
            strangers.push(member);
            // Opening a request again, changing a role, or approving an account, asks nobody.
            let is_in = |who| {
                Ok::<_, ReadError>(
                    read::member(state, node.partition_of(target), target, who)?
                        .is_some_and(|row| row.is_member() || row.standing == Standing::Asked),
                )
            };
            newly_asked += u64::from(!(is_in(account)? && is_in(member)?));
        }
        Ok((strangers, newly_asked))
    });
    let (strangers, newly_asked) = control::state(read.await)?;
    if is_open && strangers.is_empty() {
        return Ok(None);
    }
    // Where everybody can write to everybody, a limit of invitations would protect nobody.
    if !is_open {
        session.edge.hub.limits().ask(account, newly_asked, session.node.now_ms())?;
    }
    Ok(Some(strangers))
}

pub(super) async fn invitations(session: &Session, GetInvitations(get): GetInvitations) -> Reply<Accounts> {
    let id = get.conversation;
    let after = get.after;
    let account = session.account();
    let partition = session.node.partition_of(id);
    // An old list would make a client report a wrong result.
    let is_doubted = |_: &Result<Result<Vec<AccountId>, ErrorCode>, ReadError>| true;
    let read = session.node.read_linearizable(partition, is_doubted, move |state| {
        read::invitations(state, (partition, id), account, after)
    });
    let ids = control::state(read.await)??;
    Ok(control::accounts(control::search(session, ids.len(), move |directory| directory.accounts(&ids)).await?))
}

pub(super) async fn check_block(session: &Session, account: AccountId, blocked: bool) -> Result<(), Refusal> {
    if blocked {
        session.edge.hub.limits().change(session.account(), 1, session.node.now_ms())?;
    }
    // An erased account can still be unblocked.
    let found = control::search(session, 1, move |directory| directory.accounts(&[account])).await?;
    if found.first().ok_or(ErrorCode::NotFound)?.is_bot() && blocked {
        session.check(Action::BlockBot)?;
    }
    Ok(())
}

/// Reads the settings. The replica catches up first: another device may just have changed them.
pub(super) async fn get_privacy(session: &Session, _: GetPrivacy) -> Reply<SetPrivacy> {
    let account = session.account();
    let node = &session.node;
    let partition = node.partition_of(privacy_home(account));
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| read::privacy(state, partition, account));
    let row = control::state(read.await)?;
    Ok(SetPrivacy { presence: row.presence, activity: row.activity })
}
