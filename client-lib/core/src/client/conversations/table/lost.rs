//! Connects the [lost messages](crate::storage::lost) with the store, the names and the list.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, MessageId};
use rove_protocol::registry::{ConversationKind, Role};

use super::{Conversation, Table, view};
use crate::client::io::Io;
use crate::encryption::IS_BUILT;
use crate::messages::timeline::TimelineItem;
use crate::storage::lost::{Kept, Lost, LostCommand, LostMessage, MEMORY_BYTES, of_row, shelve};
use crate::storage::store::Change;
use crate::types::is_generated_handle;

/// Takes the lost messages among the rows of the keys.
pub(crate) fn load(table: &mut Table, rows: &[(Bytes, Bytes)]) {
    if !IS_BUILT {
        return;
    }
    for (id, message) in rows.iter().filter_map(of_row) {
        table.lost.entry(id).or_default().load(message);
    }
}

/// Returns `None` if the conversation has no lost messages.
pub(crate) fn of(table: &Table, id: ConversationId) -> Option<&Lost> {
    if IS_BUILT { table.lost.get(&id) } else { None }
}

/// Changes the lost messages of a conversation, if it has some, and writes their rows.
pub(crate) fn change(table: &mut Table, io: &mut Io, id: ConversationId, change: impl FnOnce(&mut Lost)) {
    if IS_BUILT && let Some(lost) = table.lost.get_mut(&id) {
        change(lost);
        write(table, io, id);
    }
}

fn write(table: &mut Table, io: &mut Io, id: ConversationId) {
    let Some(lost) = table.lost.get_mut(&id) else { return };
    let rows = lost.take_rows(id);
    if lost.count() == 0 {
        table.lost.remove(&id);
    }
    if !rows.is_empty() {
        io.write(Change::Keys { rows, is_durable: true });
        table.show_again(id);
        table.show_list_again();
    }
}

pub(crate) fn keep(table: &mut Table, io: &mut Io, id: ConversationId, messages: Vec<LostMessage>) {
    let lost = table.lost.entry(id).or_default();
    for message in messages {
        table.profiles.request_name(io, message.event.author);
        lost.keep(message);
    }
    if lost.next_expiry_ms() < u64::MAX {
        // The expiry has had its turn in this step.
        io.wake_at(io.now_ms());
    }
    write(table, io, id);
}

pub(crate) fn command(table: &mut Table, io: &mut Io, id: ConversationId, command: LostCommand) {
    match command {
        _ if !IS_BUILT => {}
        LostCommand::Remove(item) => change(table, io, id, |lost| lost.remove(item)),
        LostCommand::Keep(_) if table.get(id).is_some_and(Conversation::is_dropped) => {}
        LostCommand::Keep(kept) => {
            if table.get(id).is_none() {
                add_absent(table, io, id, &kept);
            }
            keep(table, io, id, kept.messages);
        }
    }
}

/// Adds a conversation that only an archive has.
fn add_absent(table: &mut Table, io: &mut Io, id: ConversationId, kept: &Kept) {
    let row = &mut table.edit(id).row;
    row.kind = if kept.peer.0 > 0 { ConversationKind::Direct } else { ConversationKind::Group };
    (row.role, row.title, row.peer) = (Role::None, kept.title.clone(), kept.peer);
    row.last_message_id = kept.messages.iter().map(|one| one.event.message_id).max().unwrap_or(MessageId(0));
    table.profiles.request_name(io, kept.peer);
    table.set_encrypted(id, true);
    table.store_row(io, id);
}

/// Hides and removes the messages that have expired, and removes those of erased accounts. Returns
/// the next expiry of any message, and that of a shown one; `u64::MAX` for none.
pub(super) fn advance(table: &mut Table, io: &mut Io) -> [u64; 2] {
    let mut next_ms = [u64::MAX; 2];
    if !IS_BUILT || table.lost.is_empty() {
        return next_ms;
    }
    let mut changed = Vec::new();
    for (id, lost) in &mut table.lost {
        let before = lost.count();
        lost.expire_until(io.clock.confirmed_ms());
        for author in lost.authors().filter(|author| table.profiles.is_deleted(*author)).collect::<Vec<_>>() {
            lost.erase_author(author);
        }
        if lost.hide_until(io.clock.hidden_ms()) || lost.count() < before {
            changed.push(*id);
        }
        next_ms = [next_ms[0].min(lost.next_expiry_ms()), next_ms[1].min(lost.next_hiding_ms())];
    }
    for id in changed {
        write(table, io, id);
        table.show_again(id);
        table.show_list_again();
    }
    let rows = shelve(&mut table.lost, MEMORY_BYTES);
    if !rows.is_empty() {
        io.write(Change::Keys { rows, is_durable: true });
    }
    next_ms
}

/// Requests the names of all authors. A lost group gets no event that reports their erasure.
pub(crate) fn request_authors(table: &mut Table, io: &Io) {
    if !IS_BUILT {
        return;
    }
    for author in table.lost.values().flat_map(Lost::authors) {
        table.profiles.request_name(io, author);
    }
}

/// Returns a lost message as the app sees it.
pub(crate) fn shown(table: &Table, id: ConversationId, message: &LostMessage) -> TimelineItem {
    let mut item = message.item(table.me.account);
    view::prepare(table, id, &mut item);
    if item.author_name.is_empty() && !is_generated_handle(&message.handle) {
        item.author_name.clone_from(&message.handle);
    }
    item
}
