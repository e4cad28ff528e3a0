use proptest::prelude::*;
use rove_protocol::extension::Extensions;
use rove_protocol::limits::ACCOUNT_REACTIONS;
use rove_protocol::registry::{ErrorCode, EventKind, UnavailableReason};

use super::*;
use crate::messages::timeline::Content;
use crate::messages::timeline::tests::event as log_event;
use crate::outbox::Draft;

const ME: AccountId = AccountId(1);
const BOB: AccountId = AccountId(2);

fn event(seq: u64, author: AccountId, kind: EventKind, refers_to: u64, tag: Option<u8>) -> Event {
    let extensions = Extensions::with_tag(tag.map(|tag| PostTag([tag; 16])));
    Event { extensions, ..log_event(seq, author, kind, refers_to, &format!("text {seq}")) }
}

fn pending(local: u64, tag: u8, draft: &Draft, delivery: Delivery) -> Pending<'_> {
    Pending { local: LocalId(local), tag: Some(PostTag([tag; 16])), draft, created_ms: 7, delivery, seq: None }
}

#[test]
fn a_new_record_of_protection_sends_only_the_messages_that_it_changes() {
    let opened = |seq| Event { crypto_epoch: 1, ..event(seq, BOB, EventKind::Message, 0, None) };
    let mut world = World::new((1..=3).map(opened).collect());
    world.load(1, u64::MAX, End::Older);
    world.timeline.set_protection(Some(SeenProtection::default()));
    world.look(&[]);
    world.timeline.set_protection(Some(SeenProtection { plain_until: Seq(1), ..SeenProtection::default() }));
    let changes = world.look(&[]);
    assert!(matches!(changes[..], [Change::Splice { at: 0, remove: 1, .. }]), "{changes:?}");
}

/// A log, its timeline, and the app's copy of the timeline.
struct World {
    log: Vec<Event>,
    timeline: Timeline,
    app: Vec<TimelineItem>,
}

impl World {
    fn new(log: Vec<Event>) -> Self {
        Self { log, timeline: Timeline::new(ME), app: Vec::new() }
    }

    /// Returns the log between two seqs, as the store would.
    fn page(&self, from: u64, to: u64) -> Page {
        let within = |event: &&Event| (from..=to).contains(&event.seq.0);
        Page {
            from: Seq(from),
            to: Seq(to),
            events: self.log.iter().filter(within).cloned().collect(),
            references: self.log.iter().filter(|event| event.seq.0 > to && !is_line(event.kind)).cloned().collect(),
            unavailable: Vec::new(),
        }
    }

    fn load(&mut self, from: u64, to: u64, end: End) {
        let loading = self.timeline.loading();
        let page = self.page(from, to);
        self.timeline.load(loading, page, end);
    }

    fn say(&mut self, event: Event) {
        self.timeline.event(&event);
        self.log.push(event);
    }

    fn look(&mut self, outbox: &[Pending<'_>]) -> Vec<Change<TimelineItem>> {
        let changes = self.timeline.changes(outbox).expect("a page is loaded");
        for change in changes.clone() {
            change.apply(&mut self.app);
        }
        changes
    }

    /// Returns the same items, made from the whole log.
    fn expected(&self, outbox: &[Pending<'_>]) -> Vec<TimelineItem> {
        let (from, to) = self.timeline.range().unwrap();
        let pending = if self.timeline.follows() { outbox } else { &[] };
        let source = Source { me: ME, events: &self.log, references: &[], unavailable: &[], pending };
        let is_shown = |item: &TimelineItem| item.seq.is_none_or(|seq| (from..=to).contains(&seq));
        fold(&source).into_iter().filter(is_shown).collect()
    }
}

fn inserted(changes: &[Change<TimelineItem>]) -> usize {
    let items = |change: &Change<TimelineItem>| match change {
        Change::Reset(items) | Change::Splice { insert: items, .. } => items.len(),
    };
    changes.iter().map(items).sum()
}

#[test]
fn a_post_has_one_id_from_queued_to_posted() {
    let mut world = World::new(vec![event(1, BOB, EventKind::Message, 0, None)]);
    world.load(1, u64::MAX, End::Older);
    let draft = Draft::text(EventKind::Message, Seq(0), "text 2");
    assert_eq!(inserted(&world.look(&[pending(1, 9, &draft, Delivery::Queued)])), 2);
    let id = world.app[1].id;
    assert_eq!((id, world.app[1].delivery), (ItemId::Post(PostTag([9; 16])), Delivery::Queued));
    assert_eq!(world.look(&[pending(1, 9, &draft, Delivery::Queued)]), []);
    assert_eq!(inserted(&world.look(&[pending(1, 9, &draft, Delivery::Sent)])), 1);
    // The event arrives before the answer. The post is shown once.
    world.say(event(2, ME, EventKind::Message, 0, Some(9)));
    let changes = world.look(&[pending(1, 9, &draft, Delivery::Sent)]);
    assert!(matches!(&changes[..], [Change::Splice { at: 1, remove: 1, insert }] if insert.len() == 1));
    assert_eq!((world.app[1].id, world.app[1].seq, world.app.len()), (id, Some(Seq(2)), 2));
    assert_eq!(world.look(&[]), []);
}

#[test]
fn a_copied_tag_identifies_only_one_item() {
    let copies = [(ME, 1), (BOB, 2), (ME, 3)].map(|(who, seq)| event(seq, who, EventKind::Message, 0, Some(4)));
    let mut world = World::new(copies.to_vec());
    world.load(1, u64::MAX, End::Older);
    world.look(&[]);
    let ids: Vec<ItemId> = world.app.iter().map(|item| item.id).collect();
    assert_eq!(ids, [ItemId::Post(PostTag([4; 16])), ItemId::Event(Seq(2)), ItemId::Event(Seq(3))]);
}

#[test]
fn a_pending_edit_is_shown_until_it_is_refused() {
    let mut world = World::new(vec![event(1, ME, EventKind::Message, 0, Some(1))]);
    world.load(1, u64::MAX, End::Older);
    let draft = Draft::text(EventKind::Edit, Seq(1), "better");
    world.look(&[pending(1, 2, &draft, Delivery::Queued)]);
    assert_eq!((world.app[0].text(), world.app[0].edited), (Some("better"), true));
    let refused = pending(1, 2, &draft, Delivery::Refused(ErrorCode::Forbidden));
    assert_eq!(inserted(&world.look(&[refused])), 1);
    assert_eq!((world.app[0].text(), world.app.len()), (Some("text 1"), 1));
}

#[test]
fn events_that_arrive_while_a_page_is_read_are_not_lost() {
    let mut world = World::new((1..=5).map(|seq| event(seq, BOB, EventKind::Message, 0, None)).collect());
    let loading = world.timeline.loading();
    let page = world.page(1, u64::MAX);
    world.say(event(6, BOB, EventKind::Edit, 2, None));
    world.say(event(7, BOB, EventKind::Message, 0, None));
    world.timeline.load(loading, page, End::Older);
    world.look(&[]);
    assert_eq!(world.app, world.expected(&[]));
    assert_eq!((world.app.len(), world.app[1].edited), (6, true));
}

#[test]
fn a_page_from_before_a_rebuilt_log_is_dropped() {
    let mut world = World::new((1..=5).map(|seq| event(seq, BOB, EventKind::Message, 0, None)).collect());
    let loading = world.timeline.loading();
    let page = world.page(1, u64::MAX);
    world.timeline.restart();
    world.timeline.load(loading, page, End::Older);
    world.log.clear();
    world.say(event(3, ME, EventKind::Message, 0, None));
    world.look(&[]);
    assert_eq!((world.app.len(), world.app[0].author), (1, ME));
}

#[test]
fn the_first_page_has_the_newest_messages_even_if_large() {
    let large = |seq| Event { body: vec![b'x'; 16_000].into(), ..event(seq, BOB, EventKind::Message, 0, None) };
    let mut world = World::new((1..=200).map(large).collect());
    world.load(1, u64::MAX, End::Older);
    world.look(&[]);
    assert!(world.timeline.follows() && world.app.len() > 100);
    assert_eq!(world.app.last().unwrap().seq, Some(Seq(200)));
}

#[test]
fn many_changes_of_one_message_do_not_remove_others() {
    let mut world = World::new((1..=5).map(|seq| event(seq, BOB, EventKind::Message, 0, None)).collect());
    world.load(1, u64::MAX, End::Older);
    for seq in 6..5_000 {
        let kind = if seq % 2 == 0 { EventKind::Edit } else { EventKind::Reaction };
        world.say(Event { body: vec![b'x'; 8_000].into(), ..event(seq, BOB, kind, 2, None) });
    }
    // Deleted reactions, and a message that is deleted many times.
    for seq in (5_000..6_000).step_by(2) {
        world.say(event(seq, BOB, EventKind::Reaction, 3, None));
        world.say(event(seq + 1, BOB, EventKind::Deletion, seq, None));
        world.say(event(seq + 10_000, BOB, EventKind::Deletion, 4, None));
    }
    world.say(event(20_000, BOB, EventKind::Edit, 2, None));
    // Not by the author.
    world.say(event(20_001, ME, EventKind::Edit, 2, None));
    world.look(&[]);
    assert_eq!((world.app.len(), world.app[1].text()), (5, Some("text 20000")));
    assert_eq!((world.app[2].reactions.len(), &world.app[3].content), (0, &Content::Deleted));
    assert!(world.timeline.bytes < 8_000);
    assert_eq!(world.timeline.targets.len(), 2 * ACCOUNT_REACTIONS + 2, "and one edit, and one deletion");
}

#[test]
fn a_busy_conversation_stays_within_the_limits() {
    let mut world = World::new(Vec::new());
    world.load(1, u64::MAX, End::Older);
    for seq in 1..=10 * LINES as u64 {
        world.say(event(seq, BOB, EventKind::Message, 0, None));
        if seq.is_multiple_of(3_000) {
            world.look(&[]);
        }
    }
    assert!(world.timeline.feed.marked.len() <= 2 * LINES, "{}", world.timeline.feed.marked.len());
    world.look(&[]);
    assert_eq!((world.app.len(), world.timeline.tags.len()), (LINES, 0));
    assert_eq!(world.app, world.expected(&[]));
}

#[test]
fn unavailable_seqs_have_a_line() {
    let mut world = World::new(Vec::new());
    world.load(1, u64::MAX, End::Older);
    let range = UnavailableRange { from: Seq(1), to: Seq(8), reason: UnavailableReason::NotMember };
    world.timeline.unavailable(range);
    world.say(event(9, BOB, EventKind::Message, 0, None));
    world.look(&[]);
    assert_eq!(world.app.iter().map(|item| item.id).collect::<Vec<_>>(), [1, 9].map(|seq| ItemId::Event(Seq(seq))));
}

#[derive(Debug, Clone)]
enum Step {
    Say(AccountId, EventKind, usize, Option<u8>),
    Queue(EventKind, usize, u8),
    Older(u64),
    Newer(u64),
    Look,
}

fn step() -> impl Strategy<Value = Step> {
    let author = || prop_oneof![Just(ME), Just(BOB)];
    let kind = || {
        prop_oneof![
            3 => Just(EventKind::Message),
            1 => Just(EventKind::Edit),
            1 => Just(EventKind::Deletion),
            2 => Just(EventKind::Reaction),
        ]
    };
    prop_oneof![
        6 => (author(), kind(), 0usize..40, prop::option::of(0u8..30))
            .prop_map(|(author, kind, about, tag)| Step::Say(author, kind, about, tag)),
        2 => (kind(), 0usize..40, 30u8..60).prop_map(|(kind, about, tag)| Step::Queue(kind, about, tag)),
        1 => (1u64..9).prop_map(Step::Older),
        1 => (1u64..9).prop_map(Step::Newer),
        3 => Just(Step::Look),
    ]
}

proptest! {
    #[test]
    fn the_app_shows_the_same_as_the_whole_log(before in 0u64..20, steps in prop::collection::vec(step(), 1..80)) {
        let mut world = World::new((1..=before).map(|seq| event(seq, BOB, EventKind::Message, 0, None)).collect());
        world.load(before / 2 + 1, u64::MAX, End::Older);
        let mut queue: Vec<(Draft, u8)> = Vec::new();
        for step in steps.into_iter().chain([Step::Look]) {
            let last = world.log.len() as u64;
            match step {
                Step::Say(author, kind, about, tag) => {
                    // An event refers to an existing one, and an edit or a deletion is never
                    // deleted.
                    let about = if is_line(kind) { 0 } else { about as u64 % (last + 1) };
                    let is_final = |event: &Event| [EventKind::Edit, EventKind::Deletion].contains(&event.kind);
                    let stays = world.log.iter().any(|event| event.seq.0 == about && is_final(event));
                    let kind = if stays { EventKind::Reaction } else { kind };
                    world.say(event(last + 1, author, kind, about, tag));
                }
                Step::Queue(kind, about, tag) if queue.iter().all(|(_, other)| *other != tag) => {
                    let about = if is_line(kind) { 0 } else { about as u64 % (last + 1) };
                    queue.push((Draft::text(kind, Seq(about), "queued"), tag));
                }
                Step::Older(lines) => {
                    let (from, _) = world.timeline.range().unwrap();
                    let to = from.0 - 1;
                    if to > 0 {
                        world.load(to.saturating_sub(lines) + 1, to, End::Older);
                    }
                }
                Step::Newer(lines) if !world.timeline.follows() => {
                    let (_, to) = world.timeline.range().unwrap();
                    world.load(to.0 + 1, to.0 + lines, End::Newer);
                }
                Step::Look => {
                    let outbox: Vec<_> = (1..)
                        .zip(&queue)
                        .map(|(local, (draft, tag))| pending(local, *tag, draft, Delivery::Queued))
                        .collect();
                    world.look(&outbox);
                    // If two items have the same tag, the one that was loaded first gets it as its
                    // id.
                    let unnamed = |items: Vec<TimelineItem>| -> Vec<TimelineItem> {
                        items.into_iter().map(|item| TimelineItem { id: ItemId::Event(Seq(0)), ..item }).collect()
                    };
                    prop_assert_eq!(unnamed(world.app.clone()), unnamed(world.expected(&outbox)));
                    let mut ids: Vec<ItemId> = world.app.iter().map(|item| item.id).collect();
                    ids.sort_unstable();
                    ids.dedup();
                    prop_assert_eq!(ids.len(), world.app.len(), "each id once");
                }
                Step::Queue(..) | Step::Newer(_) => {}
            }
        }
    }
}

fn reaction(seq: u64, author: u64, text: &str) -> Event {
    log_event(seq, AccountId(author), EventKind::Reaction, 1, text)
}

#[test]
fn rove_6_8_18_five_thousand_reactions_are_counted_and_survive_a_flood() {
    // An opened event keeps its epoch.
    for crypto_epoch in [0, 1] {
        let message = |seq| Event { crypto_epoch, ..event(seq, BOB, EventKind::Message, 0, None) };
        let mut live = World::new(vec![message(1), message(2)]);
        live.load(1, u64::MAX, End::Older);
        let votes = (3..5_003).map(|seq| reaction(seq, seq, "👍"));
        let flood = (5_003..7_000).map(|seq| reaction(seq, BOB.0, &seq.to_string()));
        votes.chain(flood).for_each(|event| live.say(Event { crypto_epoch, ..event }));
        let mut loaded = World::new(live.log.clone());
        loaded.load(1, 2, End::Older);
        for mut world in [live, loaded] {
            world.look(&[]);
            let votes = world.app[0].reactions.iter().filter(|(_, text)| text == "👍").count();
            assert_eq!((world.app.len(), votes, world.app[0].reactions.len()), (2, 5_000, 5_000 + ACCOUNT_REACTIONS));
            assert_eq!(world.app, world.expected(&[]));
        }
    }
}

#[test]
fn too_many_reactions_drop_whole_lines() {
    let messages = CHANGES as u64 / 5_000 + 1;
    let mut world = World::new((1..=messages).map(|seq| event(seq, BOB, EventKind::Message, 0, None)).collect());
    world.load(1, u64::MAX, End::Older);
    for seq in 5_000..5_000 * (messages + 1) {
        world.timeline.event(&Event { refers_to: Seq(seq / 5_000), ..reaction(seq, seq % 5_000, "+") });
    }
    world.look(&[]);
    assert_eq!((world.app[0].seq, world.timeline.targets.len()), (Some(Seq(2)), CHANGES));
    assert!(world.app.iter().all(|item| item.reactions.len() == 5_000));
}

#[test]
fn a_truncated_log_keeps_its_earlier_reactions() {
    let mut world = World::new(vec![event(1, BOB, EventKind::Message, 0, None)]);
    world.log.extend((2..5).map(|seq| reaction(seq, seq, "+")));
    world.load(1, u64::MAX, End::Older);
    world.timeline.truncate(Seq(3));
    world.say(event(4, BOB, EventKind::Deletion, 2, None));
    world.look(&[]);
    assert_eq!(world.app[0].reactions, [(AccountId(3), "+".to_owned())]);
}

/// Returns the reactions that the specification gives a log without erased texts.
fn specified_reactions(log: &[Event]) -> Vec<(AccountId, String)> {
    let all = log.iter().filter(|event| event.kind == EventKind::Reaction);
    let mut shown = Vec::new();
    for one in all.clone().filter(|one| !one.body.is_empty() && one.extensions.is_empty()) {
        let later: Vec<_> = all.clone().filter(|other| other.author == one.author && other.seq > one.seq).collect();
        let is_removed =
            later.iter().any(|other| other.body.is_empty()) || log.iter().any(|other| other.refers_to == one.seq);
        let reaction = (one.author, String::from_utf8(one.body.to_vec()).unwrap());
        if later.len() < ACCOUNT_REACTIONS && !is_removed && !shown.contains(&reaction) {
            shown.push(reaction);
        }
    }
    shown
}

proptest! {
    #[test]
    fn rove_6_8_18_feeds_and_pages_have_the_specified_reactions(
        steps in prop::collection::vec((1u64..8, 0u8..60, any::<prop::sample::Index>()), 1..160),
    ) {
        let mut live = World::new(vec![event(1, BOB, EventKind::Message, 0, None)]);
        live.load(1, u64::MAX, End::Older);
        live.say(reaction(2, 1, "first"));
        let mut stored = World::new(live.log.clone());
        // This device misses the deletions and removals, and learns of them as erasures.
        let mut told = World::new(live.log.clone());
        told.load(1, u64::MAX, End::Older);
        for (seq, (author, choice, index)) in (3..).zip(steps) {
            // The third account floods.
            let author = author.min(3);
            let earlier: Vec<_> = live.log.iter().filter(|one| one.kind == EventKind::Reaction).collect();
            let padding = Extensions::default().with(0x7000, vec![0; 300].into());
            let next = match choice {
                0 => reaction(seq, author, ""),
                1..3 => Event { extensions: padding, ..reaction(seq, author, "padded") },
                3..12 => event(seq, BOB, EventKind::Deletion, index.get(&earlier).seq.0, None),
                _ => reaction(seq, author, &choice.to_string()),
            };
            if let Some(erasure) = Erasure::of(&next) {
                stored.log = stored.log.into_iter().map(|old| erasure.apply(&old).unwrap_or(old)).collect();
                told.timeline.erase(&erasure);
            } else {
                told.timeline.event(&next);
            }
            stored.log.push(next.clone());
            live.say(next);
            // Events arrive again after a page.
            live.timeline.event(index.get(&live.log));
        }
        stored.load(1, 1, End::Older);
        let specified = specified_reactions(&live.log);
        for world in [&live, &stored] {
            prop_assert_eq!(&world.expected(&[])[0].reactions, &specified);
        }
        for mut world in [live, stored, told] {
            world.look(&[]);
            prop_assert_eq!(&world.app[0].reactions, &specified);
            prop_assert!(world.timeline.targets.len() <= 3 * ACCOUNT_REACTIONS);
        }
    }
}
