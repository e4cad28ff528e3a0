//! Groups that the server has deleted.
//!
//! The device *drops* such a group. Only an empty row stays, which takes no events and no posts.
//! After a restore, an inbox entry without the flag makes it an ordinary row again.
//!
//! The store has the only copy of an encrypted group, and a server may remove none of its lines
//! (ROVE-6.14-5). So that group moves to the archive, and shows its messages as deleted.

use rove_protocol::ids::{ConversationId, MessageId, Seq};
use rove_protocol::message::{Field, InboxLine, Preferences};
use rove_protocol::registry::{Preference, Role, Setting};
use rove_protocol::wire::Wire as _;

use super::{Conversation, Table, erasing, lost};
use crate::client::io::Io;
use crate::conversation::consent::Standing;
use crate::messages::erasure::Erasure;
use crate::outbox::Effects;
use crate::storage::store::ConversationRow;

/// Returns whether the device has dropped a conversation.
pub(crate) fn is(table: &Table, id: ConversationId) -> bool {
    table.get(id).is_some_and(Conversation::is_dropped)
}

/// Returns false if the device has something of an encrypted conversation.
pub(crate) fn may_drop(table: &Table, id: ConversationId) -> bool {
    let is_empty = |row: &ConversationRow| row.held.cursor == Seq(0) && row.drafts.all(&row.draft).is_empty();
    lost::of(table, id).is_none() && table.get(id).is_none_or(|conv| !conv.is_encrypted() || is_empty(&conv.row))
}

/// Deletes all that the device has of a conversation. Unsent messages stay, as refused posts.
pub(crate) fn drop_all(table: &mut Table, io: &mut Io, line: &InboxLine) {
    let id = line.conversation;
    table.forget(io, id);
    table.set_standing(io, id, Standing::Normal);
    let conv = table.edit(id);
    let is_encrypted = conv.is_encrypted();
    let ConversationRow { kind, peer, held, .. } = &conv.row;
    conv.row = ConversationRow {
        partition: line.partition,
        kind: *kind,
        role: Role::None,
        peer: *peer,
        last_message_id: line.last_message_id,
        held: *held,
        ..ConversationRow::new(id)
    };
    conv.row.record.is_dropped = true;
    if is_encrypted {
        conv.row.settings.set(Setting::Encrypted.to(&true));
    }
    erasing::listed(conv, MessageId(0));
    conv.transit.typing.clear();
    conv.transit.marks.forget_stream();
    conv.transit.fence = 0;
    end_posts(table, io, id, true);
    table.store_row(io, id);
    table.show_list_again();
}

/// Ends the posts of a dropped conversation. With `asks`, sent ones wait for the server's answer.
pub(crate) fn end_posts(table: &mut Table, io: &mut Io, id: ConversationId, asks: bool) {
    let mut effects = Effects::default();
    table.outbox(id).end(asks, &mut effects);
    table.outbox_effects(io, id, effects);
}

/// Purges a deleted group that the device may not drop, and archives it under its last title.
pub(crate) fn archive(table: &mut Table, io: &mut Io, id: ConversationId, title: String) {
    let row = &mut table.edit(id).row;
    let archived = Field { id: Preference::Archived.0, value: row.held.head.max(Seq(1)).to_bytes() };
    row.flags.received(Some(&Preferences { preferences: vec![archived].into() }));
    row.title = title;
    let until = row.held.head;
    erasing::without_event(table, io, id, Erasure::Purged { until, hides: false });
}
