//! The exports that only operators have: a whole conversation, and the copies of legal holds.

use axum::response::Response;
use rove_core::conversation::{ConversationRow, MemberRow, ReadError, View, held_copies, read};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::registry::Role;

use super::line::names;
use super::{Api, ApiError, ExportLine, ExportQuery, PAGE, Page, response, with_names};

/// Returns a page of all events of a conversation.
pub(crate) async fn conversation(
    api: &Api,
    (id, row): (ConversationId, ConversationRow),
    query: ExportQuery,
) -> Result<Response, ApiError> {
    let after = query.position()?.map(|position| position.seq);
    let partition = api.node().partition_of(id);
    let fill = api.node().read(move |state| {
        let mut page = Page::default();
        let head = row.head;
        if after.is_none() {
            let member = MemberRow::new(Role::Owner, Seq(1), Seq(0), 0);
            page.describe(state, (partition, id), AccountId(0), &View { row, member })?;
        }
        let first = after.unwrap_or_default().min(head).next();
        for stored in read::events(state, partition, id, first, head, PAGE)? {
            page.event(id, &stored.decode()?, false);
        }
        let next = page.end.filter(|end| end.seq < head);
        page.lines.extend(next.map(|end| ExportLine::Next { after: end.text() }));
        Ok::<_, ReadError>(page.lines)
    });
    response(&with_names(api, None, fill.await??).await?)
}

/// Returns a page of the copies that legal holds have kept.
pub(crate) async fn held(api: &Api, query: ExportQuery) -> Result<Response, ApiError> {
    let node = api.node();
    let mut after = query.position()?.map(|position| (position.conversation, position.seq));
    let mut page = Page::default();
    for partition in (after.map_or(1, |(id, _)| node.partition_of(id).0)..=node.partitions()).map(PartitionId) {
        node.catch_up(partition).await?;
        let after = after.take();
        for (id, event) in node.read(move |state| held_copies(state, partition, after)).await?? {
            page.event(id, &event, false);
        }
        if let Some(end) = page.end {
            page.lines.push(ExportLine::Next { after: end.text() });
            break;
        }
    }
    let mut lines = with_names(api, None, page.lines).await?;
    let policy = node.policy();
    for (account, [handle, _]) in lines.iter_mut().flat_map(names) {
        if let Some(held) = policy.holds.accounts.get(&AccountId(account)) {
            handle.clone_from(held);
        }
    }
    response(&lines)
}
