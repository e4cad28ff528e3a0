//! Folds events and own unsent posts into the items of a timeline.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind, UnavailableReason};

use super::{
    Content, ItemId, MessageReactions, Source, TimelineItem, edited_text, is_in_timeline, is_item, is_line,
    is_understood, line, not_understood, pages, pending_line, thread_of,
};
use crate::encryption::is_meant_for;
use crate::outbox::{Delivery, Draft};
use crate::small;

/// Creates the items of a timeline: events and unavailable ranges by seq, then own pending posts in
/// the order in which they were queued.
pub fn fold(source: &Source<'_>) -> Vec<TimelineItem> {
    // A feed folds each item by itself, and nothing changes most of them.
    match source {
        Source { events: [event], references: [], unavailable: [], pending: [], me }
            if is_in_timeline(event) && event.content_type != ContentType::Files =>
        {
            vec![line(event, *me)]
        }
        Source { events: [], references: [], unavailable: [], pending: [post], me }
            if post.draft.kind == EventKind::Message =>
        {
            vec![pending_line(post, *me)]
        }
        _ => fold_all(source),
    }
}

pub(super) fn fold_all(source: &Source<'_>) -> Vec<TimelineItem> {
    let mut lines: BTreeMap<Seq, TimelineItem> = BTreeMap::new();
    let mut tags = BTreeSet::new();
    for event in source.events.iter().filter(|event| is_item(event)) {
        let mut line = line(event, source.me);
        // Any member can copy a tag, and a restored store may post twice.
        if let ItemId::Post(tag) = line.id
            && !tags.insert(tag)
        {
            line.id = ItemId::Event(event.seq);
        }
        lines.insert(event.seq, line);
    }
    apply_changes(&mut lines, source);
    // Nothing reminds the user of messages that were sent during a block.
    for range in source.unavailable.iter().filter(|range| range.reason != UnavailableReason::Hidden) {
        let content = Content::Unavailable { to: range.to, reason: range.reason };
        lines.insert(range.from, TimelineItem::new(ItemId::Event(range.from), Some(range.from), AccountId(0), content));
    }
    let mut tail = Vec::new();
    let edits: Vec<_> = source.pending.iter().filter(|post| post.draft.kind == EventKind::Edit).collect();
    for pending in source.pending {
        // The event of a post may arrive before the answer.
        let is_there = pending.seq.is_some_and(|seq| lines.contains_key(&seq));
        if is_there || pending.tag.is_some_and(|tag| tags.contains(&tag)) {
            continue;
        }
        if is_line(pending.draft.kind) {
            let mut line = pending_line(pending, source.me);
            if let Some(edit) = edits.iter().rfind(|edit| edit.edits(pending)) {
                apply_own(&mut line, edit.draft, source.me);
            }
            tail.push(line);
        } else if !matches!(pending.delivery, Delivery::Refused(_))
            && let Some(target) = lines.get_mut(&pending.draft.refers_to)
        {
            apply_own(target, pending.draft, source.me);
        }
    }
    for event in source.events.iter().filter(|event| event.content_type == ContentType::Files) {
        if let Some(item) = lines.get_mut(&event.seq).filter(|item| item.edited) {
            pages::remove_unlinked(item, &event.body);
        }
    }
    lines.into_values().chain(tail).collect()
}

/// Applies the events that belong to the items.
fn apply_changes(lines: &mut BTreeMap<Seq, TimelineItem>, source: &Source<'_>) {
    let mut changes: BTreeMap<Seq, &Event> = BTreeMap::new();
    for event in source.events.iter().chain(source.references).filter(|event| !is_in_timeline(event)) {
        changes.insert(event.seq, event);
    }
    if changes.is_empty() && source.pending.is_empty() {
        return;
    }
    let deletions = changes.values().filter(|event| event.kind.relation() == EventRelation::Erases);
    let deleted: BTreeSet<Seq> = small::tree(deletions.map(|event| event.refers_to));
    let mut reactions: Vec<_> = source.events.iter().map(|_| MessageReactions::default()).collect();
    for event in changes.into_values() {
        // An edit without a text was replaced by a later one.
        let is_live = event.content_type != ContentType::Erased && !deleted.contains(&event.seq);
        let message = source.events.binary_search_by_key(&event.refers_to, |message| message.seq);
        match event.kind.relation() {
            EventRelation::Item => {
                if is_live && let Some(root) = thread_of(event).and_then(|root| lines.get_mut(&root)) {
                    let replies = root.replies.get_or_insert_default();
                    replies.count += 1;
                    replies.last_ms = event.time_ms;
                }
            }
            EventRelation::Replaces | EventRelation::Erases => {
                let counts = is_live && message.is_ok_and(|at| is_meant_for(event, &source.events[at]));
                if counts && let Some(target) = lines.get_mut(&event.refers_to) {
                    apply_event(target, event, source.me);
                }
            }
            EventRelation::Annotates => {
                if let Ok(at) = message {
                    reactions[at].add(event, &source.events[at]);
                }
            }
        }
    }
    for (message, reactions) in source.events.iter().zip(&mut reactions) {
        if let Some(item) = lines.get_mut(&message.seq) {
            reactions.erase(&|seq, _| deleted.contains(&seq));
            reactions.show(item, source.me, source.pending);
        }
    }
}

/// Applies an edit or a deletion of the log.
fn apply_event(target: &mut TimelineItem, event: &Event, me: AccountId) {
    if is_understood(event) || event.kind.relation() == EventRelation::Erases {
        apply(target, event.kind, event.author, event.content_type, &event.body, &event.extensions);
    } else if may_edit(target, event.author) {
        target.content = not_understood(event);
        target.edited = true;
        target.files.clear();
        target.data = None;
    }
    if target.takes_mentions(event.kind, event.author, &event.extensions) {
        target.mention(me, event.mentions.iter().map(|one| one.account).collect(), &event.extensions);
    }
}

/// Applies an edit or a deletion of the outbox.
fn apply_own(target: &mut TimelineItem, draft: &Draft, me: AccountId) {
    apply(target, draft.kind, me, draft.content_type, &draft.body, &draft.extensions);
    if target.takes_mentions(draft.kind, me, &draft.extensions) {
        target.mention(me, draft.mentions.clone(), &draft.extensions);
    }
}

/// Applies an edit or a deletion to an item.
fn apply(
    target: &mut TimelineItem,
    kind: EventKind,
    author: AccountId,
    content_type: ContentType,
    body: &Bytes,
    extensions: &Extensions,
) {
    if target.is_final() {
        return;
    }
    match kind.relation() {
        EventRelation::Replaces => {
            if may_edit(target, author)
                && let Some(text) = edited_text(content_type, body)
            {
                target.content = Content::Text(text);
                target.edited = true;
                target.data = extensions.data();
            }
        }
        // The server has checked that the author or an admin deletes it.
        EventRelation::Erases => target.clear(Content::Deleted),
        EventRelation::Item | EventRelation::Annotates => {}
    }
}

/// Only the author may edit a message. The server checks this too, but an old log may contain other
/// edits.
fn may_edit(target: &TimelineItem, author: AccountId) -> bool {
    author == target.author && (target.edited || target.text().is_some())
}
