//! Opens a timeline at its first unread message, and marks as read only what the user has seen.
//!
//! A read position covers all earlier messages. So it moves only while no unread message lies
//! between it and the screen.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ContentType;

use super::feeds::Feeds;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::Conversation;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::conversation::preference::Flag;
use crate::ids::FeedId;

/// The server is told of a seen reply only if at most 24 follow it. It looks for the next unread
/// reply among the newest 32, and more may arrive while the mark is on its way.
const LATER_REPLIES: usize = 24;

/// Returns a seq before which nothing is unread, or `None` if nothing is unread at all.
pub(crate) fn first_unread(base: &Base, conv: &Conversation, thread: Option<Seq>) -> Option<Seq> {
    let row = &conv.row;
    let held = conv.row.held;
    if let Some(root) = thread {
        return row.server_count.threads.iter().find(|one| one.thread == root).map(|one| one.seq);
    }
    (conv.unread(base.table.me().account) > 0).then(|| {
        if row.read < held.floor && (row.server_count.unheld != Some(0) || !held.is_up_to_date()) {
            return row.read.next();
        }
        conv.unread.first(row.read).unwrap_or(row.read.max(held.cursor).next())
    })
}

/// Chooses where a new timeline begins. It begins at its end if at most `items` events are unread.
pub(crate) fn find_unread(
    io: &mut Io,
    base: &Base,
    feeds: &mut Feeds,
    call: CallId,
    (feed, items, may_fetch): (FeedId, usize, bool),
) {
    let mut after = Some(0);
    if let Some((id, timeline)) = feeds.timeline(feed)
        && let Some(conv) = base.table.get(*id)
    {
        let held = conv.row.held;
        let first = first_unread(base, conv, timeline.thread());
        timeline.set_place(first.unwrap_or(held.head));
        timeline.set_unread_from(first);
        // After a failed jump, another device may have read everything.
        let first = first.or(timeline.range().map(|_| held.cursor));
        // The range of a conversation without events may still move.
        if let Some(first) = first
            && timeline.thread().is_none()
            && held.cursor > Seq(0)
        {
            let events = usize::try_from(held.head.next().0.saturating_sub(first.0)).unwrap_or(usize::MAX);
            after = (held.floor < first && events <= items && timeline.range().is_none()).then_some(events);
            // The device cannot open the encrypted messages before its range.
            if first <= held.floor && may_fetch && base.exchange.session().is_some() && !base.table.opens(*id) {
                timeline.begin_at(first, true);
            } else if after.is_none() {
                timeline.begin_at(first.max(held.floor.next()).min(held.cursor.next()), false);
            }
        }
    }
    io.done(call, Ok(Answer::Unread(after)));
}

/// Handles the seqs on the user's screen, in a timeline or in a thread.
pub(crate) fn mark_seen(
    io: &mut Io,
    base: &mut Base,
    feeds: &mut Feeds,
    call: CallId,
    (id, thread): (ConversationId, Option<Seq>),
    (first, last): (Seq, Seq),
) {
    let Some(conv) = base.table.get(id) else { return io.done(call, Ok(Answer::Seen(false, None))) };
    let held = conv.row.held;
    let passed = conv.transit.seen_reply.filter(|(epoch, root, _)| (*epoch, Some(*root)) == (held.epoch, thread));
    let passed = passed.map_or(Seq(0), |(.., seq)| seq);
    let unread = first_unread(base, conv, thread);
    // Only the inbox tells which replies are unread. Its entry for a new one may be on its way.
    if thread.is_some() && unread.is_none() && !base.exchange.has_all_lines() {
        return io.done(call, Ok(Answer::Seen(false, None)));
    }
    let unread = unread.or(thread.map(|root| first.max(root.next())));
    let unread = unread.unwrap_or(last.next()).max(passed.next());

    let lacks_keys = base.table.opens(id) && base.table.keyring().is_some_and(|keyring| !keyring.has_keys());
    let is_legible = !conv.is_encrypted() || (base.table.opens(id) && !lacks_keys);
    let mut read = None;
    let mut is_near_end = false;
    for feed in feeds.timelines(id) {
        let Some((_, timeline)) = feeds.timeline(feed) else { continue };
        if timeline.thread() != thread || !timeline.covers(last) {
            continue;
        }
        timeline.set_place(last);
        let unseen = timeline
            .messages_from(unread)
            .take_while(|event| event.seq <= last)
            .filter(|event| !base.table.hides(id, event.author))
            .find(|event| event.seq < first || event.content_type == ContentType::Mls);
        if first <= unread || timeline.covers(unread) {
            let mut reached = unseen.map_or(last, |event| Seq(event.seq.0 - 1));
            if lacks_keys {
                // A notice stands for the later messages, which other devices can show.
                let opened = timeline.messages_from(unread).take_while(|event| event.seq <= reached).last();
                reached = opened.map_or(Seq(0), |event| event.seq);
            }
            read = read.max(Some(reached));
            is_near_end |= timeline.lines_after(reached).is_some_and(|lines| lines <= LATER_REPLIES);
        }
    }
    // The feed may have moved on, or may be closed by now.
    let read = read.unwrap_or(if first <= unread && is_legible { last } else { Seq(0) });

    if let Some(root) = thread {
        if read > passed {
            base.table.edit(id).transit.seen_reply = Some((held.epoch, root, read));
        }
        let is_due = is_near_end && (read == last || read >= unread);
        return io.done(call, Ok(Answer::Seen(read == last, is_due.then_some(read))));
    }
    if read == last || lacks_keys {
        base.table.set_flag(io, id, Flag::MarkedUnread, 0);
    }
    base.table.mark_read(io, id, read);
    io.done_when_stored(call, Answer::Seen(last < unread || read.min(held.cursor) == last, None));
}
