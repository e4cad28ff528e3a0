//! Counts unread messages.
//!
//! A message is unread if another account has posted it after this account's read position, and the
//! user can see it: it is not deleted or expired, and its author is not blocked. Membership
//! changes, edits, reactions and replies in threads do not count.
//!
//! [`Unread`] counts the messages that the device has. The server counts the others
//! ([`ServerCount`]).
//!
//! The row of a conversation stores both, so a start reads no events to count them.

use std::collections::VecDeque;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{self, Event};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};
use rove_protocol::wire::{Reader, Wire as _};

/// Limit of the runs in a row, which each message writes again: about one page of a database. A
/// start counts the events after them.
const STORED_RUNS: usize = 1_000;

/// Consecutive messages of one account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Run {
    first: Seq,
    last: Seq,
    author: AccountId,
    is_hidden: bool,
}

impl Run {
    fn of(event: &Event) -> Self {
        Self { first: event.seq, last: event.seq, author: event.author, is_hidden: false }
    }

    /// Returns how many messages after `seq` count.
    fn after(&self, seq: Seq) -> u64 {
        if self.is_hidden { 0 } else { self.last.0.saturating_sub(seq.0.max(self.first.0.saturating_sub(1))) }
    }

    fn count(&self) -> u64 {
        self.after(Seq(0))
    }

    fn is_continued_by(&self, next: &Self) -> bool {
        (self.last.next(), self.author, self.is_hidden) == (next.first, next.author, next.is_hidden)
    }
}

/// The messages of other accounts that the device has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Unread {
    /// Ascending.
    runs: VecDeque<Run>,
    /// The number of messages in the runs that are not hidden.
    shown: u64,
}

impl Unread {
    /// Encodes the messages up to `cursor` for the store. Blocks are not a part of that.
    pub(crate) fn encode(&self, cursor: Seq) -> Bytes {
        let mut out = Vec::new();
        let mut before = 0;
        self.runs.get(STORED_RUNS).map_or(cursor.0, |run| run.first.0 - 1).put(&mut out);
        for run in self.runs.iter().take(STORED_RUNS) {
            for number in [run.first.0.saturating_sub(before), run.last.0 - run.first.0, run.author.0] {
                number.put(&mut out);
            }
            before = run.last.0;
        }
        out.into()
    }

    /// Returns the stored messages, and the seq up to which they are complete.
    pub(crate) fn decode(stored: Bytes) -> Option<(Self, Seq)> {
        let reader = &mut Reader::new(stored);
        let mut unread = Self::default();
        let mut last = 0;
        let until = u64::take(reader).ok()?;
        while reader.remaining() > 0 {
            let mut number = || u64::take(reader).ok();
            let first = number().filter(|gap| *gap > 0)?.checked_add(last)?;
            last = number()?.checked_add(first).filter(|last| *last <= until)?;
            let author = AccountId(number()?);
            unread.runs.push_back(Run { first: Seq(first), last: Seq(last), author, is_hidden: false });
        }
        unread.recount();
        Some((unread, Seq(until)))
    }

    /// Handles an event that is newer than all others.
    pub fn newer(&mut self, event: &Event, me: AccountId) {
        if event.kind == EventKind::Deletion {
            self.remove(event.refers_to);
        } else if erases_author(event) {
            self.runs.retain(|run| run.author != event.author);
            self.recount();
        } else if counts(event, me) {
            let run = Run::of(event);
            self.shown += 1;
            match self.runs.back_mut() {
                Some(last) if last.is_continued_by(&run) => last.last = run.last,
                _ => self.runs.push_back(run),
            }
        }
    }

    /// Adds an event that is older than all others, if it counts.
    pub fn older(&mut self, event: &Event, me: AccountId) {
        if !counts(event, me) {
            return;
        }
        let run = Run::of(event);
        self.shown += 1;
        match self.runs.front_mut() {
            Some(first) if run.is_continued_by(first) => first.first = run.first,
            _ => self.runs.push_front(run),
        }
    }

    /// Handles an event at any place, which replaces the one with its seq.
    pub(crate) fn replace(&mut self, event: &Event, me: AccountId) {
        self.remove(event.seq);
        if counts(event, me) {
            let run = Run::of(event);
            let at = self.runs.partition_point(|run| run.last < event.seq);
            self.shown += 1;
            match at.checked_sub(1).and_then(|before| self.runs.get_mut(before)) {
                Some(before) if before.is_continued_by(&run) => before.last = run.last,
                _ => self.runs.insert(at, run),
            }
        } else {
            // It may delete an earlier message.
            self.newer(event, me);
        }
    }

    /// Removes a message that was deleted or has expired.
    pub fn remove(&mut self, seq: Seq) {
        let Some(at) = self.find(seq) else { return };
        let Some(run) = self.runs.remove(at) else { return };
        self.shown -= u64::from(!run.is_hidden);
        for rest in [Run { first: seq.next(), ..run }, Run { last: Seq(seq.0.saturating_sub(1)), ..run }] {
            if rest.first <= rest.last {
                self.runs.insert(at, rest);
            }
        }
    }

    /// Removes the messages after `last`.
    pub(crate) fn truncate(&mut self, last: Seq) {
        self.runs.retain(|run| run.first <= last);
        if let Some(run) = self.runs.back_mut() {
            run.last = run.last.min(last);
        }
        self.recount();
    }

    /// Removes the messages up to `until`.
    pub(crate) fn purge(&mut self, until: Seq) {
        // This splits the run that goes beyond.
        self.remove(until);
        self.read(until);
    }

    /// Hides the present messages of the blocked accounts, and shows all others.
    pub fn hide(&mut self, is_blocked: &dyn Fn(AccountId) -> bool) {
        self.runs.iter_mut().for_each(|run| run.is_hidden = is_blocked(run.author));
        self.recount();
    }

    /// Removes the messages up to the read position, which never goes back.
    pub fn read(&mut self, read: Seq) {
        while let Some(run) = self.runs.front().copied().filter(|run| run.last <= read) {
            self.shown -= run.count();
            self.runs.pop_front();
        }
    }

    /// Returns the number of messages after `read`. It walks the runs from the oldest one.
    pub fn count(&self, read: Seq) -> u64 {
        let earlier = self.runs.iter().take_while(|run| run.first <= read);
        self.shown - earlier.map(|run| run.count() - run.after(read)).sum::<u64>()
    }

    /// Returns the first message after `read`.
    pub(crate) fn first(&self, read: Seq) -> Option<Seq> {
        self.runs.iter().find(|run| run.after(read) > 0).map(|run| run.first.max(read.next()))
    }

    /// Like [`Unread::count`], for a seq near the end of the log.
    pub fn count_newest(&self, after: Seq) -> u64 {
        self.runs.iter().rev().take_while(|run| run.last > after).map(|run| run.after(after)).sum()
    }

    /// Returns whether the message at `seq` counts.
    pub(crate) fn has(&self, seq: Seq) -> bool {
        self.find(seq).is_some_and(|at| !self.runs[at].is_hidden)
    }

    fn find(&self, seq: Seq) -> Option<usize> {
        let at = self.runs.partition_point(|run| run.last < seq);
        self.runs.get(at).filter(|run| run.first <= seq).map(|_| at)
    }

    fn recount(&mut self) {
        self.shown = self.runs.iter().map(Run::count).sum();
    }
}

/// What the server has reported about unread messages.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerCount {
    /// The number of unread messages at the server, minus those that the device has. It is negative
    /// if the device has messages and lacks their deletions. `None` if the server has not counted.
    pub unheld: Option<i64>,
    /// The newest unread messages that mention this account, with their authors, ascending. At most
    /// [`limits::UNREAD_MENTIONS`].
    pub mentions: Vec<(Seq, AccountId)>,
    /// The first unread reply of each followed thread. Only inbox entries add to this list.
    pub threads: Vec<message::UnreadMention>,
}

impl ServerCount {
    /// Handles an inbox entry. `head` is the last seq that it covers, and `held` the number of
    /// unread messages up to there that the device has.
    pub fn line(&mut self, unread: &message::Unread, head: Seq, held: u64) {
        self.unheld = Some(signed(unread.messages) - signed(held));
        let newer = self.mentions.iter().copied().filter(|(seq, _)| *seq > head);
        let (threads, mentions): (Vec<_>, Vec<_>) =
            unread.mentions.iter().cloned().partition(|one| one.thread > Seq(0));
        self.threads = threads;
        self.mentions = mentions.iter().map(|mention| (mention.seq, mention.author)).chain(newer).collect();
        self.keep_newest();
    }

    /// Applies the mentions of an event that is newer than the last inbox entry.
    pub fn event(&mut self, event: &Event, me: AccountId, held: &Unread) {
        let is_named =
            event.extensions.has(PostExtension::Everyone) || event.mentions.iter().any(|mention| mention.account == me);
        let is_edit = event.kind == EventKind::Edit && event.extensions.has(PostExtension::Mentions);
        let seq = if is_edit || event.kind == EventKind::Deletion { event.refers_to } else { event.seq };
        if event.kind == EventKind::Deletion || (is_edit && !is_named) {
            self.mentions.retain(|(mention, _)| *mention != seq);
        } else if is_named
            && held.find(seq).is_some()
            && let Err(at) = self.mentions.binary_search_by_key(&seq, |(mention, _)| *mention)
        {
            self.mentions.insert(at, (seq, event.author));
            self.keep_newest();
        }
    }

    /// Records that events which the server has counted have changed the number of unread messages
    /// on the device. The sum stays.
    pub fn received(&mut self, before: u64, after: u64) {
        self.unheld = self.unheld.map(|unheld| unheld.saturating_add(signed(before) - signed(after)));
    }

    /// Records that the device has the newest event, and so all deletions.
    pub fn caught_up(&mut self) {
        self.unheld = self.unheld.map(|unheld| unheld.max(0));
    }

    pub fn read(&mut self, read: Seq) {
        self.mentions.retain(|(seq, _)| *seq > read);
    }

    /// Removes the mention by a message that has expired.
    pub fn expired(&mut self, seq: Seq) {
        self.mentions.retain(|(mention, _)| *mention != seq);
        self.threads.retain(|reply| reply.seq != seq);
    }

    /// Returns the number of unread messages, if the device has `held` of them and `missing` events
    /// may be others.
    pub fn count(&self, held: u64, missing: u64) -> u64 {
        held.saturating_add_signed(self.unheld.unwrap_or(i64::MAX).min(signed(missing)))
    }

    fn keep_newest(&mut self) {
        let surplus = self.mentions.len().saturating_sub(limits::UNREAD_MENTIONS);
        self.mentions.drain(..surplus);
    }
}

fn signed(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

/// Returns whether an event after the read position of `me` is an unread message.
pub fn counts(event: &Event, me: AccountId) -> bool {
    event.kind.counts_as_unread()
        && event.content_type != ContentType::Erased
        && event.author != me
        && event.extensions.thread().is_none()
}

/// Returns whether an event reports that the account of its author was erased, with its messages.
pub(crate) fn erases_author(event: &Event) -> bool {
    // A client can attach the extension to a post, but cannot post this kind.
    event.kind == EventKind::MembersChanged && event.extensions.has(PostExtension::AccountErased)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rove_protocol::extension::Extensions;
    use rove_protocol::ids::{DeviceId, MessageId, PostNo, WriterId};
    use rove_protocol::wire::List;

    use super::*;

    const ME: AccountId = AccountId(1);
    const BOB: AccountId = AccountId(2);

    fn event(seq: u64, author: AccountId, kind: EventKind) -> Event {
        Event {
            seq: Seq(seq),
            message_id: MessageId(seq),
            time_ms: 0,
            kind,
            author,
            device: DeviceId(7),
            writer: WriterId::default(),
            post_no: PostNo(0),
            refers_to: Seq(0),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: Bytes::new(),
            extensions: Extensions::default(),
        }
    }

    #[test]
    fn only_messages_of_others_after_the_read_position_count() {
        let mut unread = Unread::default();
        let kinds = [
            (BOB, EventKind::Created),
            (BOB, EventKind::Message),
            (BOB, EventKind::MembersChanged),
            (ME, EventKind::Message),
            (BOB, EventKind::Message),
            (BOB, EventKind::Message),
            (BOB, EventKind::Reaction),
        ];
        for (seq, (author, kind)) in (1..).zip(kinds) {
            unread.newer(&event(seq, author, kind), ME);
        }
        assert_eq!([0, 1, 2, 4, 5, 6, 9].map(|read| unread.count(Seq(read))), [3, 3, 2, 2, 1, 0, 0]);
    }

    #[test]
    fn a_row_has_a_limited_number_of_runs_and_says_where_they_end() {
        let message = |seq: u64| event(seq, AccountId(2 + seq % 2), EventKind::Message);
        let mut unread = Unread::default();
        (1..=3_000).for_each(|seq| unread.newer(&message(seq), ME));
        let stored = unread.encode(Seq(3_000));
        assert!(stored.len() < 4_096);
        let (mut loaded, until) = Unread::decode(stored.clone()).unwrap();
        (until.0 + 1..=3_000).for_each(|seq| loaded.newer(&message(seq), ME));
        assert_eq!(loaded, unread);
        assert_eq!(Unread::decode(stored.slice(..stored.len() - 1)), None);
    }

    fn mentioning(seq: u64) -> Event {
        let me = rove_protocol::message::AccountRef { account: ME };
        Event { mentions: vec![me].into(), ..event(seq, BOB, EventKind::Message) }
    }

    fn line(messages: u64, mentions: &[u64]) -> message::Unread {
        let mention = |seq: &u64| message::UnreadMention { seq: Seq(*seq), thread: Seq(0), author: BOB };
        message::Unread { messages, mentions: mentions.iter().map(mention).collect() }
    }

    #[test]
    fn messages_that_the_server_has_counted_are_counted_once() {
        let mut server = ServerCount::default();
        assert_eq!(server.count(0, 9), 9, "without a count, every event may be a message");
        server.line(&line(3, &[]), Seq(9), 0);
        assert_eq!(server.count(0, 9), 3);
        server.received(0, 1);
        assert_eq!(server.count(1, 7), 3);
        assert_eq!(server.count(2, 7), 4, "the server had not counted the new message");
        assert_eq!(server.count(3, 0), 3, "if no event is missing, only those on the device count");
    }

    #[test]
    fn a_deletion_that_the_device_lacks_lowers_the_number() {
        let mut server = ServerCount::default();
        server.line(&line(1, &[]), Seq(9), 3);
        assert_eq!(server.count(3, 4), 1);
        server.received(3, 2);
        assert_eq!(server.count(2, 3), 1, "one of the two deletions has arrived");
    }

    #[test]
    fn mentions_come_from_the_server_and_from_newer_messages() {
        let mut server = ServerCount::default();
        let mut held = Unread::default();
        let mut arrives = |server: &mut ServerCount, event: Event| {
            held.newer(&event, ME);
            server.event(&event, ME, &held);
        };
        arrives(&mut server, mentioning(7));
        arrives(&mut server, mentioning(12));
        server.line(&line(4, &[3, 8]), Seq(10), 0);
        assert_eq!(
            server.mentions,
            [3, 8, 12].map(|seq| (Seq(seq), BOB)),
            "7 was deleted before the inbox entry was made"
        );
        arrives(&mut server, Event { refers_to: Seq(8), ..event(13, BOB, EventKind::Deletion) });
        assert_eq!(server.mentions, [3, 12].map(|seq| (Seq(seq), BOB)));
        server.read(Seq(3));
        assert_eq!(server.mentions, [(Seq(12), BOB)]);
        for seq in 14..60 {
            arrives(&mut server, mentioning(seq));
        }
        assert_eq!((server.mentions.len(), server.mentions.last()), (limits::UNREAD_MENTIONS, Some(&(Seq(59), BOB))));
    }

    proptest! {
        #[test]
        fn the_count_matches_the_events(
            authors in prop::collection::vec(1u64..4, 1..40),
            begin in 0usize..40,
            steps in prop::collection::vec((0u64..45, 1u64..40, 1u64..4), 1..8),
        ) {
            let begin = begin.min(authors.len());
            let mut events: Vec<Event> =
                (1..).zip(&authors).map(|(seq, author)| event(seq, AccountId(*author), EventKind::Message)).collect();
            let mut unread = Unread::default();
            for event in &events[begin..] {
                unread.newer(event, ME);
            }
            for event in events[..begin].iter().rev() {
                unread.older(event, ME);
            }
            let mut read = 0;
            for (next, removed, blocked) in steps {
                unread.hide(&|author| author.0 == blocked);
                unread.remove(Seq(removed));
                events.retain(|event| event.seq.0 != removed);
                let shown = events.iter().filter(|event| event.author != ME && event.author.0 != blocked);
                read = read.max(next / 2);
                let expected = shown.filter(|event| event.seq > Seq(read)).count() as u64;
                prop_assert_eq!((unread.count(Seq(read)), unread.count_newest(Seq(read))), (expected, expected));
                unread.read(Seq(read));
                prop_assert_eq!(unread.count(Seq(read)), expected);
            }
        }
    }
}
