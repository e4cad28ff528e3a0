//! Answers the requests about join links, threads and erasures.

use bytes::Bytes;
use rove_core::conversation::ReadError;
use rove_core::conversation::read::{self, ThreadCursor, ThreadSearch};
use rove_core::push::look::People as _;
use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    Erasures, GetErasures, GetThreads, Joined, LinkPreview, PreviewLink, ThreadState, Threads,
};
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::CallError;

use super::control::{self, Reply};
use super::policy;
use crate::edge::files;
use crate::edge::session::Session;
use crate::edge::view::{View, view_at};

/// Rows that one request for threads reads: some milliseconds.
const THREAD_ROWS: usize = 8_192;
/// These rows count as one more request.
const ROWS_PER_CALL: usize = 1_024;

/// Returns the response to `Join`, after its command was applied.
pub(super) async fn joined(session: &Session, conversation: ConversationId) -> Reply<Joined> {
    let (View { row, member }, ()) = view_at(session, conversation, Seq(0), |_, _, _| Ok(())).await?;
    Ok(Joined { title: row.title_for(&member), asked: !member.is_member() })
}

pub(super) async fn preview_link(
    session: &Session,
    PreviewLink { conversation, secret, offset, .. }: PreviewLink,
) -> Reply<LinkPreview> {
    policy::check_link(session, conversation).await?;
    let node = &session.node;
    let account = session.account();
    let partition = node.partition_of(conversation);
    let now_ms = node.now_ms();
    session.edge.hub.limits().change(account, 1, now_ms)?;
    // A replica that lags must neither refuse a new link nor accept a revoked one.
    node.catch_up(partition).await.map_err(CallError::code)?;
    let found = node.read(move |state| read::link_preview(state, (partition, conversation), account, secret, now_ms));
    let (mut preview, picture) = control::state(found.await)??;
    // A picture that cannot be read must not keep the account from joining.
    if let Some(picture) = picture
        && let Some(jpeg) = files::read_picture(session, conversation, picture).await
    {
        preview.picture_id = picture.file.sha256.0.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        preview.picture_size = u32::try_from(jpeg.len()).map_err(|_| ErrorCode::Internal)?;
        let rest = jpeg.get(offset as usize..).unwrap_or_default();
        preview.picture = Bytes::copy_from_slice(&rest[..rest.len().min(limits::PICTURE_PART)]);
    }
    Ok(preview)
}

pub(super) async fn get_threads(session: &Session, GetThreads { limit, cursor, .. }: GetThreads) -> Reply<Threads> {
    let node = &session.node;
    let hub = &session.edge.hub;
    let account = session.account();
    let decoded = (!cursor.is_empty()).then(|| ThreadCursor::decode(&cursor).ok_or(ErrorCode::InvalidArgument));
    let mut from = decoded.transpose()?;
    let partitions = from.map_or(1, |from| node.partition_of(from.conversation).0)..=node.partitions();
    let mut search = ThreadSearch::new(account, hub.blocked_by(account), THREAD_ROWS);
    let read = node.read(move |state| -> Result<_, ReadError> {
        for partition in partitions {
            if let Some(next) = search.partition(state, PartitionId(partition), from.take())? {
                return Ok((search, next.encode()));
            }
        }
        Ok((search, Vec::new()))
    });
    let (search, cursor) = control::state(read.await)?;
    // The work is done, so only later requests wait.
    _ = hub.limits().call(account, ((THREAD_ROWS - search.budget()) / ROWS_PER_CALL) as u64, node.now_ms());
    Ok(Threads::new(search.newest(limit as usize).into(), cursor.into()))
}

pub(super) async fn get_erasures(session: &Session, GetErasures { cursors, .. }: GetErasures) -> Reply<Erasures> {
    let node = session.node.clone();
    let account = session.account();
    let read =
        session.node.read(move |state| read::erasures(state, |id| node.partition_of(id), account, &cursors.into_vec()));
    Ok(control::state(read.await)?)
}

/// Returns the response to `MarkThread`.
pub(super) async fn thread_state(session: &Session, conversation: ConversationId, thread: Seq) -> Reply<ThreadState> {
    let account = session.account();
    let state = view_at(session, conversation, Seq(0), move |state, partition, _| {
        read::follows(state, (partition, conversation), thread, account)
    });
    let (view, following) = state.await?;
    if view.member.is_member() { Ok(ThreadState { following }) } else { Err(ErrorCode::Forbidden.into()) }
}
