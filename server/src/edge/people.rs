//! Answers the requests about consent: requests and invitations, blocks, reports and privacy.

use rove_core::apply_version::{WITH_CONSENT, WITH_WITHDRAWAL};
use rove_core::command::{ConversationCommand, privacy_home};
use rove_core::conversation::{ReadError, Standing, read};
use rove_core::policy::Action;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{AnswerRequest, Block, Body as _, GetConversation, Report, ReportWith, SetPrivacy};
use rove_protocol::registry::{Audience, ErrorCode, RequestAnswer};

use super::control::{self, Refusal, Reply};
use super::policy;
use super::session::Session;
use crate::config::Consents;
use crate::limits::TooManyStrangers;

impl From<TooManyStrangers> for Refusal {
    fn from(too_many: TooManyStrangers) -> Self {
        match too_many {
            TooManyStrangers::ForNow(wait) => wait.into(),
            TooManyStrangers::AtOnce => ErrorCode::LimitExceeded.into(),
        }
    }
}

/// Names the strangers among the new members of a conversation, so that the log asks them first.
pub(super) async fn asking(
    session: &Session,
    members: Vec<AccountId>,
    command: ConversationCommand,
) -> Result<ConversationCommand, Refusal> {
    let is_open = session.edge.consents() == Consents::Open;
    let is_group = !matches!(command, ConversationCommand::CreateDirect { .. });
    if session.node.apply_version() < WITH_CONSENT {
        return Ok(command);
    }
    // A bot is not asked, because it cannot answer.
    let rows = control::directory(session.node.read_directory(move |directory| directory.accounts(&members)).await)?;
    let members = rows.into_iter().filter(|row| !row.is_bot()).map(|row| row.id);
    let (account, node) = (session.account(), session.node.clone());
    let target = command.conversation().ok_or(ErrorCode::Internal)?;
    let read = session.node.read(move |state| -> Result<(Vec<AccountId>, u64), ReadError> {
        let (mut strangers, mut newly_asked) = (Vec::new(), 0);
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
        return Ok(command);
    }
    // Where everybody can write to everybody, a limit of invitations would protect nobody.
    if !is_open {
        session.edge.hub.limits().ask(account, newly_asked, session.node.now_ms())?;
    }
    Ok(ConversationCommand::Ask { strangers, command: Box::new(command) })
}

pub(super) async fn invitations(session: &Session, get: GetConversation) -> Reply {
    if session.node.apply_version() < WITH_WITHDRAWAL {
        return Err(ErrorCode::Unsupported.into());
    }
    let (id, after, account) = (get.conversation, get.after, session.account());
    let partition = session.node.partition_of(id);
    // An old list would make a client report a wrong result.
    let is_doubted = |_: &Result<Result<Vec<AccountId>, ErrorCode>, ReadError>| true;
    let read = session.node.read_linearizable(partition, is_doubted, move |state| {
        read::invitations(state, (partition, id), account, after)
    });
    let ids = control::state(read.await)??;
    Ok(control::accounts(control::search(session, ids.len(), move |directory| directory.accounts(&ids)).await?))
}

pub(super) async fn answer_request(session: &Session, answer: AnswerRequest) -> Reply {
    let accept = match answer.answer {
        RequestAnswer::Accept => true,
        RequestAnswer::Decline => false,
        _ => return Err(ErrorCode::InvalidArgument.into()),
    };
    let conversation = answer.conversation;
    if !accept {
        policy::check_decline(session, conversation).await?;
    }
    control::propose(
        session,
        conversation,
        &ConversationCommand::Answer { actor: session.actor(), conversation, accept },
    )
    .await
}

pub(super) async fn block(session: &Session, Block { account, blocked }: Block) -> Reply {
    if blocked {
        session.edge.hub.limits().change(session.account(), 1, session.node.now_ms())?;
    }
    // An erased account can still be unblocked.
    let found = control::search(session, 1, move |directory| directory.accounts(&[account])).await?;
    if found.first().ok_or(ErrorCode::NotFound)?.is_bot() && blocked {
        session.check(Action::BlockBot)?;
    }
    let id = ConversationId::direct(session.account(), account);
    control::propose(session, id, &ConversationCommand::Block { actor: session.actor(), peer: account, blocked }).await
}

pub(super) async fn report(session: &Session, report: Report) -> Reply {
    control::must_exist(session, vec![report.account]).await?;
    session.edge.hub.limits().report(session.account(), session.node.now_ms())?;
    let command = ConversationCommand::Report {
        actor: session.actor(),
        conversation: report.conversation,
        account: report.account,
        seqs: report.events.iter().map(|event| event.seq).collect(),
        reason: report.reason,
        comment: report.comment,
    };
    control::propose(session, report.conversation, &command).await
}

pub(super) async fn report_with(session: &Session, report: ReportWith) -> Reply {
    let command = ConversationCommand::ReportWith {
        actor: session.actor(),
        conversation: report.conversation,
        account: report.account,
        seqs: report.events.iter().map(|event| event.seq).collect(),
        reason: report.reason,
        comment: report.comment,
        copies: report.copies.iter().map(|copy| (copy.seq, copy.content_type, copy.body.clone())).collect(),
    };
    if session.node.apply_version() < command.first_version() {
        return Err(ErrorCode::Unsupported.into());
    }
    control::must_exist(session, vec![report.account]).await?;
    session.edge.hub.limits().report(session.account(), session.node.now_ms())?;
    control::propose(session, report.conversation, &command).await
}

pub(super) async fn set_privacy(session: &Session, privacy: SetPrivacy) -> Reply {
    let SetPrivacy { presence, activity } = privacy;
    let command = ConversationCommand::SetPrivacy { actor: session.actor(), presence, activity };
    control::propose(session, privacy_home(session.account()), &command).await
}

/// Reads the settings. The replica catches up first: another device may just have changed them.
pub(super) async fn get_privacy(session: &Session) -> Reply {
    let (account, node) = (session.account(), &session.node);
    let partition = node.partition_of(privacy_home(account));
    let stale = |_: &Result<_, ReadError>| true;
    let read = node.read_linearizable(partition, stale, move |state| read::privacy(state, partition, account));
    let row = control::state(read.await)?;
    Ok(SetPrivacy { presence: row.presence, activity: row.activity }.encode_body())
}
