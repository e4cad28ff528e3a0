//! Lists the groups of a partition, for operators.

use rove_protocol::ids::{ConversationId, PartitionId};
use rove_protocol::registry::ConversationKind;

use crate::conversation::{ConversationRow, ReadError, keys};
use crate::store::StateRead;

/// Limit of the rows that one call reads: about 20 ms.
const SEARCHED: usize = 10_000;

#[derive(Debug, Default)]
pub struct GroupPage {
    pub groups: Vec<(ConversationId, ConversationRow)>,
    /// The conversation after which the search continues. `None` at the end of the partition.
    pub next: Option<ConversationId>,
}

/// Returns at most `limit` groups with `search` in the title or in the app's key, ascending by id.
/// A deleted group is listed until it is erased.
pub fn groups(
    store: &impl StateRead,
    partition: PartitionId,
    after: Option<ConversationId>,
    search: &str,
    limit: usize,
) -> Result<GroupPage, ReadError> {
    let search = rove_text::fold(search);
    let mut page = GroupPage::default();
    let mut read = 0;
    let matches = |text: &str| search.is_empty() || rove_text::fold(text).contains(&search);
    super::all(store, keys::conversations(partition, after), &mut |key, row: ConversationRow| {
        let id = keys::conversation_of(key);
        let exists = row.kind == ConversationKind::Group && (!row.is_deleted() || row.events_to_erase() > 0);
        if exists && (matches(&row.title) || row.app_key().is_some_and(|key| matches(&key))) {
            page.groups.extend(id.map(|id| (id, row)));
        }
        read += 1;
        page.next = if page.groups.len() >= limit || read >= SEARCHED { id } else { None };
        page.next.is_none()
    })?;
    Ok(page)
}
