//! Answers the requests about settings, join links and threads.

use std::sync::Arc;

use rove_core::apply_version::WITH_FILES;
use rove_core::command::ConversationCommand;
use rove_core::conversation::read;
use rove_core::versioned::RowField;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Body as _, ChangeSettings, Join, Joined, MarkThread, ThreadState};
use rove_protocol::registry::ErrorCode;

use super::control::{self, Reply};
use super::files;
use super::session::Session;
use super::view::{View, view_at};

pub(super) async fn change_settings(
    session: &Arc<Session>,
    ChangeSettings { conversation, changes }: ChangeSettings,
) -> Reply {
    session.edge.hub.limits().change(session.account(), changes.len(), session.node.now_ms())?;
    let picture = files::of_settings(&changes).filter(|_| session.node.apply_version() >= WITH_FILES);
    let changes = changes.iter().map(RowField::from).collect();
    let mut command = ConversationCommand::ChangeSettings { actor: session.actor(), conversation, changes };
    if let Some(picture) = picture {
        let check = files::check(session.clone(), conversation, vec![picture]).await?;
        command = ConversationCommand::WithFiles { check, command: Box::new(command) };
    }
    control::propose(session, conversation, &command).await
}

pub(super) async fn join(session: &Session, Join { conversation, secret }: Join) -> Reply {
    session.edge.hub.limits().change(session.account(), 1, session.node.now_ms())?;
    let command = ConversationCommand::Join { actor: session.actor(), conversation, secret };
    control::propose(session, conversation, &command).await?;
    let (View { row, member }, ()) = view_at(session, conversation, Seq(0), |_, _, _| Ok(())).await?;
    Ok(Joined { title: row.title_for(&member), asked: !member.is_member() }.encode_body())
}

pub(super) async fn mark_thread(session: &Session, mark: MarkThread) -> Reply {
    let MarkThread { conversation, thread, read, follow } = mark;
    let account = session.account();
    if read > Seq(0) || follow.is_some() {
        let command = ConversationCommand::MarkThread { conversation, account, thread, read, follow };
        control::propose(session, conversation, &command).await?;
    }
    let state = view_at(session, conversation, Seq(0), move |state, partition, _| {
        read::follows(state, (partition, conversation), thread, account)
    });
    let (view, following) = state.await?;
    if view.member.is_member() { Ok(ThreadState { following }.encode_body()) } else { Err(ErrorCode::Forbidden.into()) }
}
