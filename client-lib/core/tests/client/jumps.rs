//! Jumps and threads, on a device that has only the end of the log.

use std::collections::BTreeSet;

use proptest::prelude::*;
use rove_client_core::client::{Action, Answer, Command, Event as Input, ItemChange, Shows};
use rove_client_core::conversation::sync::Held;
use rove_client_core::error::Error;
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::timeline::{Source, TimelineItem, fold, is_in_timeline, target};
use rove_client_core::outbox::Draft;
use rove_client_core::storage::store::{Change, ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits::ACCOUNT_REACTIONS;
use rove_protocol::message::{Closed, Event, FetchUp, Page, Welcome};
use rove_protocol::registry::{ErrorCode, EventKind, StreamType};

use super::feeds::TIMELINE;
use super::shell::{Shell, event, opened, welcome};
use super::{BOB, ROOM, rows};

/// A device with the events after `floor`, its server, and the app's copy of one feed.
pub(crate) struct World {
    pub(crate) shell: Shell,
    pub(crate) log: Vec<Event>,
    floor: usize,
    app: Vec<TimelineItem>,
}

impl World {
    pub(crate) fn new(log: Vec<Event>, floor: usize) -> Self {
        Self::with(log, floor, &welcome(&[]))
    }

    pub(crate) fn with(log: Vec<Event>, floor: usize, welcome: &Welcome) -> Self {
        let head = Seq(log.len() as u64);
        let held = Held { floor: Seq(floor as u64), cursor: head, head, ..Held::default() };
        let conversations = vec![ConversationRow { held, ..ConversationRow::new(ROOM) }];
        let mut shell = Shell::with(&["a"], Loaded { conversations, ..Loaded::default() });
        shell.command(0, Command::Start);
        shell.command(0, Command::Open(ROOM));
        shell.handle(Input::Connected { connection: shell.connections[0].0, early: None });
        shell.down(StreamType::Control, welcome);
        shell.open_stream(&opened(head.0));
        Self { shell, log, floor, app: Vec::new() }
    }

    pub(crate) fn say(&mut self, event: Event) {
        self.shell.down(StreamType::Conversation, &event);
        self.shell.store();
        self.log.push(event);
    }

    /// Answers the next fetch. Pages of related events are short, so that the client asks again.
    fn serve(&mut self) {
        let head = self.log.len() as u64;
        let (events, first, last): (Vec<&Event>, _, _) = match self.shell.fetches.remove(0) {
            FetchUp::Fetch(fetch) => {
                let at = fetch.at.min(head + 1);
                let limit = u64::from(fetch.limit);
                let seqs = if fetch.backward { at.saturating_sub(limit).max(1)..at } else { at..at + limit };
                (self.log.iter().filter(|one| seqs.contains(&one.seq.0)).collect(), seqs.start, head.min(seqs.end - 1))
            }
            FetchUp::FetchRelated(fetch) => {
                let mut targets: BTreeSet<Seq> = (fetch.first.0..=fetch.last.0).map(Seq).collect();
                let mut related = Vec::new();
                for one in self.log.iter().filter(|one| !is_in_timeline(one)) {
                    if targets.contains(&target(one)) {
                        targets.insert(one.seq);
                        related.extend(Some(one).filter(|one| one.seq > fetch.after));
                    }
                }
                related.truncate(3);
                let last = related.get(2).map_or(head, |one| one.seq.0);
                (related, fetch.after.0 + 1, last)
            }
        };
        for one in events {
            self.shell.down(StreamType::Fetch, one);
        }
        let (first, last) = if first > last { (Seq(0), Seq(0)) } else { (Seq(first), Seq(last)) };
        self.shell.down(StreamType::Fetch, &Page { conversation: ROOM, first, last, head: Seq(head) });
    }

    /// Plays the store and the server until the command is answered.
    pub(crate) fn run(&mut self, command: Command) -> Result<Answer, Error> {
        self.shell.command(9, command);
        self.finish()
    }

    fn finish(&mut self) -> Result<Answer, Error> {
        loop {
            let mut changes = self.shell.writes.iter().flat_map(|changes| changes.iter());
            assert!(!changes.any(|change| matches!(change, Change::Event { .. })), "a jump stores nothing");
            self.shell.store();
            if let Some(done) = self.shell.done(9) {
                return done;
            }
            if !self.answer_read() {
                self.serve();
            }
        }
    }

    /// Plays the store and the server until the client is idle. Returns the number of fetches.
    pub(crate) fn settle(&mut self) -> usize {
        let mut fetches = 0;
        loop {
            self.shell.store();
            self.floor = usize::try_from(self.shell.client.conversation(ROOM).unwrap().row.held.floor.0).unwrap();
            if self.answer_read() {
                continue;
            }
            if self.shell.fetches.is_empty() {
                return fetches;
            }
            self.serve();
            fetches += 1;
        }
    }

    fn answer_read(&mut self) -> bool {
        let read = self.shell.actions.extract_if(.., |action| matches!(action, Action::Read { .. })).next();
        let Some(Action::Read { call, query, .. }) = read else { return false };
        self.shell.handle(Input::Read { call, rows: Ok(rows(&self.log[self.floor..], query)) });
        true
    }

    pub(crate) fn open(&mut self, shows: Shows) {
        self.shell.command(0, Command::OpenFeed(TIMELINE, shows));
    }

    pub(crate) fn more(&mut self, end: End, items: usize) -> bool {
        self.run(Command::More(TIMELINE, end, items)).unwrap() == Answer::End(true)
    }

    pub(crate) fn look(&mut self) -> Vec<TimelineItem> {
        for change in self.shell.client.timeline_changes(TIMELINE) {
            change.apply(&mut self.app);
        }
        without_spans(self.app.clone())
    }

    /// Returns items as a device with the whole log shows them.
    pub(crate) fn expected(&self, is_shown: impl Fn(&TimelineItem) -> bool) -> Vec<TimelineItem> {
        let source = Source { me: AccountId(1), events: &self.log, references: &[], unavailable: &[], pending: &[] };
        fold(&source).into_iter().filter(is_shown).collect()
    }
}

fn without_spans(mut items: Vec<TimelineItem>) -> Vec<TimelineItem> {
    for item in &mut items {
        item.spans.clear();
    }
    items
}

pub(crate) fn about(seq: u64, kind: EventKind, refers_to: Seq) -> Event {
    Event { kind, refers_to, body: seq.to_string().into(), ..event(seq, 0) }
}

/// Returns valid logs, with quotes in and outside of threads, and deleted reactions.
fn logs() -> impl Strategy<Value = Vec<Event>> {
    prop::collection::vec((0..9u8, any::<prop::sample::Index>()), 40).prop_map(|steps| {
        let mut log = vec![event(1, 1)];
        for (seq, (choice, index)) in (2..).zip(steps) {
            let is_target =
                |one: &&Event| one.kind == EventKind::Message || (choice == 0 && one.kind == EventKind::Reaction);
            let other = *index.get(&log.iter().filter(is_target).collect::<Vec<_>>());
            let kind = match choice {
                0 => EventKind::Deletion,
                1 | 2 => EventKind::Edit,
                3 | 4 => EventKind::Reaction,
                _ => EventKind::Message,
            };
            let root = (choice >= 7).then(|| other.extensions.thread().unwrap_or(other.seq));
            let target = other.seq;
            let is_reply = other.extensions.thread().is_some();
            log.push(Event { extensions: Extensions::default().with_thread(root), ..about(seq, kind, target) });
            // A store has deleted replies without their texts, and pages do not read the deletions.
            let deleted = log.iter_mut().find(|one| one.seq == target && kind == EventKind::Deletion && is_reply);
            if let Some(reply) = deleted {
                *reply = reply.erased().unwrap_or_else(|| reply.clone());
            }
        }
        log
    })
}

proptest! {
    #[test]
    fn a_jump_shows_the_last_edit_on_every_page(
        mut log in logs(), floor in 0..=35usize, at in 0..38u64, items in 1..9usize,
    ) {
        let mut later = log.split_off(35).into_iter();
        let mut world = World::new(log, floor);
        world.open(Shows::TimelineAt(ROOM, Seq(at)));
        for end in [End::Newer, End::Older] {
            let mut is_all = false;
            while !is_all {
                is_all = world.more(end, items);
                if let Some(event) = later.next() {
                    world.say(event);
                }
                let shown = world.look();
                let first = shown.first().and_then(|one| one.seq);
                let last = shown.last().and_then(|one| one.seq);
                prop_assert_eq!(shown, world.expected(|one| one.thread.is_none() && (first..=last).contains(&one.seq)));
            }
        }
        prop_assert_eq!(world.look(), world.expected(|one| one.thread.is_none()));
    }

    #[test]
    fn threads_and_single_messages_equal_the_whole_log(mut log in logs(), floor in 0..9usize, items in 1..5usize) {
        let later = log.split_off(35);
        let mut world = World::new(log, floor);
        let root = world.expected(|one| one.replies.is_some()).last().map_or(Some(Seq(1)), |one| one.seq);
        world.open(Shows::Thread(ROOM, root.unwrap()));
        while !world.more(End::Older, items) {}
        for event in later {
            world.say(event);
        }
        prop_assert_eq!(world.look(), world.expected(|one| one.seq == root || one.thread == root));
        for seq in (1..12).map(Seq) {
            let Ok(Answer::Timeline(found)) = world.run(Command::Message(ROOM, seq)) else { panic!("no answer") };
            prop_assert_eq!(without_spans(found), world.expected(|one| one.seq == Some(seq)));
        }
    }
}

/// Returns 300 messages, and an edit of each.
fn edited() -> Vec<Event> {
    let edits = (301..=600).map(|seq| about(seq, EventKind::Edit, Seq(seq - 300)));
    (1..=300).map(|seq| event(seq, 1)).chain(edits).collect()
}

#[test]
fn a_long_page_appears_only_with_its_edits_even_after_a_refusal() {
    let mut world = World::new(edited(), 600);
    world.open(Shows::TimelineAt(ROOM, Seq(1)));
    world.shell.command(9, Command::More(TIMELINE, End::Newer, 300));
    world.serve();
    assert_eq!(world.look(), []);
    world.shell.fetches.clear();
    world.shell.down(StreamType::Fetch, &Closed { code: ErrorCode::Busy, last_seq: Seq(0) });
    world.shell.now_ms += 500;
    world.shell.handle(Input::Woke);
    world.finish().unwrap();
    assert_eq!(world.look().iter().filter(|item| item.edited).count(), 300);
}

#[test]
fn a_queued_reply_is_only_in_its_thread_also_after_an_edit() {
    let mut world = World::new(vec![event(1, 1)], 0);
    let connection = world.shell.connections[0].0;
    world.shell.handle(Input::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: true });
    let extensions = Extensions::default().with_thread(Some(Seq(1)));
    let draft = Draft { extensions, mentions: vec![BOB], ..Draft::text(EventKind::Message, Seq(1), "son") };
    let Ok(Answer::Queued(id, _)) = world.run(Command::Post(ROOM, draft)) else { panic!("not queued") };
    world.run(Command::Change(ROOM, id, ItemChange::Edit(Draft::text(EventKind::Message, Seq(0), "soon")))).unwrap();
    for (shows, items) in [(Shows::Timeline(ROOM), 1), (Shows::Thread(ROOM, Seq(1)), 2)] {
        world.open(shows);
        world.more(End::Older, 9);
        assert_eq!(world.look().len(), items);
    }
    assert_eq!((world.app[1].text(), &world.app[1].mentions[..]), (Some("soon"), &[BOB][..]));
}

#[test]
fn an_account_has_only_its_newest_reactions() {
    let flood = (2..).take(ACCOUNT_REACTIONS + 1).map(|seq| about(seq, EventKind::Reaction, Seq(1)));
    let mut world = World::new(std::iter::once(event(1, 1)).chain(flood).collect(), 0);
    let Ok(Answer::Timeline(found)) = world.run(Command::Message(ROOM, Seq(1))) else { panic!("no answer") };
    assert_eq!((found[0].reactions.len(), found[0].reactions[0].1.as_str()), (ACCOUNT_REACTIONS, "3"));
}
