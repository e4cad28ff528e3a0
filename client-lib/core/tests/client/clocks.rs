//! Wrong clocks of the device and of the server, and all that a timer covers.

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::{Action, Answer, Command, Event as Input, Shows};
use rove_client_core::feed::timeline::End;
use rove_client_core::messages::composer::Composer;
use rove_client_core::messages::drafts::{DraftSubject, SavedDraft};
use rove_client_core::messages::timeline::TimelineItem;
use rove_client_core::outbox::Draft;
use rove_client_core::storage::store::{ConversationRow, Loaded};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, PostNo, Seq};
use rove_protocol::message::{Event, Refused, Welcome};
use rove_protocol::registry::{ErrorCode, EventKind, Setting, StreamType};

use super::ROOM;
use super::feeds::TIMELINE;
use super::restored::Disk;
use super::shell::{Shell, event, opened, welcome};

const DAY_S: u64 = 86_400;
const DAY_MS: u64 = DAY_S * 1_000;
/// The true time at the boot.
const BOOT_MS: u64 = 20_000 * DAY_MS;
const AHEAD_MS: u64 = BOOT_MS + 900 * DAY_MS;
const BEHIND_MS: u64 = BOOT_MS - 900 * DAY_MS;

/// A device with an open timeline, in a conversation whose timer is one day.
struct Device {
    shell: Shell,
    disk: Disk,
    timeline: Vec<TimelineItem>,
}

impl Device {
    fn new() -> Self {
        let mut row = ConversationRow::new(ROOM);
        row.settings.set(Setting::Keep.to(&DAY_S));
        let mut shell = Shell::with(&["a"], Loaded { conversations: vec![row], ..Loaded::default() });
        shell.wall_lead_ms = BOOT_MS;
        let mut device = Self { shell, disk: Disk::default(), timeline: Vec::new() };
        device.run(Command::Open(ROOM));
        device.connect(BOOT_MS);
        device.shell.open_stream(&opened(0));
        device.open_timeline();
        device
    }

    fn open_timeline(&mut self) {
        self.run(Command::OpenFeed(TIMELINE, Shows::Timeline(ROOM)));
        self.run(Command::More(TIMELINE, End::Older, 50));
    }

    fn connect(&mut self, server_lead_ms: u64) {
        self.run(Command::Start);
        self.shell.handle(Input::Connected { connection: self.shell.connections[0].0, early: None });
        let server_time_ms = self.shell.now_ms + server_lead_ms;
        self.shell.down(StreamType::Control, &Welcome { server_time_ms, ..welcome(&[]) });
        self.settle();
    }

    /// Kills the client, and starts it offline after some days.
    fn restart(&mut self, days: u64, wall_lead_ms: u64) {
        let now_ms = self.shell.now_ms + days * DAY_MS;
        self.shell = Shell::with(&["a"], self.disk.load());
        self.shell.now_ms = now_ms;
        self.shell.wall_lead_ms = wall_lead_ms;
        self.open_timeline();
    }

    fn run(&mut self, command: Command) -> Option<Answer> {
        self.shell.command(9, command);
        self.settle();
        self.shell.done(9).map(Result::unwrap)
    }

    fn settle(&mut self) {
        self.shell.handle(Input::Woke);
        loop {
            while !self.shell.writes.is_empty() {
                self.disk.write(&self.shell.writes.remove(0));
                self.shell.handle(Input::Stored(Ok(())));
            }
            let read = self.shell.actions.extract_if(.., |action| matches!(action, Action::Read { .. })).next();
            let Some(Action::Read { call, query, .. }) = read else { break };
            self.shell.handle(Input::Read { call, rows: Ok(self.disk.read(ROOM, query)) });
        }
        for change in self.shell.client.timeline_changes(TIMELINE) {
            change.apply(&mut self.timeline);
        }
    }

    fn receive(&mut self, message: Event, days: u64) {
        let extensions = Extensions::default().with_expiry(Some(days * DAY_S));
        let body = format!("text {};", message.seq).into();
        self.shell.down(StreamType::Conversation, &Event { time_ms: BOOT_MS, extensions, body, ..message });
        self.settle();
    }

    fn stores(&self, text: &str) -> bool {
        format!("{:?}", self.disk).contains(text)
    }

    /// Returns the seqs of the texts that the app gets. All outlets must agree.
    fn shown(&mut self) -> Vec<Seq> {
        let Some(Answer::Events(events)) = self.run(Command::Events(ROOM, Seq(0), 999)) else { panic!() };
        let seqs: Vec<Seq> = events.iter().filter(|one| !one.event.body.is_empty()).map(|one| one.seq).collect();
        assert_eq!(self.timeline.iter().filter_map(|item| item.seq).collect::<Vec<_>>(), seqs);
        let summary = self.shell.client.summary(self.shell.client.conversation(ROOM).unwrap(), 0);
        assert_eq!((summary.unread, summary.last.and_then(|last| last.seq)), (seqs.len() as u64, seqs.last().copied()));
        seqs
    }
}

#[test]
fn rove_8_6_7_a_doubtful_clock_hides_and_only_a_confirmed_time_erases() {
    for seed in 0..60 {
        let mut rng = ChaCha12Rng::seed_from_u64(seed);
        let mut below = |limit: u64| rng.next_u64() % limit;
        let mut device = Device::new();
        let messages: Vec<(Seq, u64)> = (1..=8).map(|seq| (Seq(seq), 1 + below(30))).collect();
        for (seq, days) in &messages {
            device.receive(event(seq.0, 0), *days);
        }
        let check = |device: &mut Device, lead_ms: u64| {
            let true_ms = device.shell.now_ms;
            let alive = |at_ms| messages.iter().filter(move |(_, days)| days * DAY_MS > at_ms).map(|(seq, _)| *seq);
            let hidden_ms = true_ms + lead_ms.saturating_sub(BOOT_MS);
            assert_eq!(device.shown(), alive(hidden_ms).collect::<Vec<_>>(), "seed {seed}");
            let stored = (1..=8).map(Seq).filter(|seq| device.stores(&format!("text {seq};")));
            assert!(stored.eq(alive(true_ms)), "seed {seed}");
        };
        for _ in 0..15 {
            let [first_ms, second_ms, third_ms] = [(); 3].map(|()| match below(4) {
                0 => AHEAD_MS,
                1 => BEHIND_MS,
                2 => BOOT_MS + below(15) * DAY_MS,
                _ => BOOT_MS,
            });
            device.restart(below(3), first_ms);
            check(&mut device, first_ms);
            device.shell.now_ms += below(2) * DAY_MS;
            device.shell.wall_lead_ms = second_ms;
            check(&mut device, second_ms);
            let server_ms = if second_ms == BOOT_MS { third_ms } else { BOOT_MS };
            device.connect(server_ms);
            check(&mut device, server_ms);
        }
    }
}

#[test]
fn a_hidden_message_stays_unread() {
    let mut device = Device::new();
    device.receive(event(1, 0), 1);
    device.restart(0, AHEAD_MS);
    device.run(Command::MarkRead(ROOM, Seq(1).into()));
    device.restart(0, BOOT_MS);
    assert_eq!(device.shown(), [Seq(1)]);
}

#[test]
fn the_list_finds_an_edited_message_behind_many_expired_ones() {
    let mut device = Device::new();
    device.receive(event(1, 0), 9);
    device.receive(Event { kind: EventKind::Edit, refers_to: Seq(1), ..event(2, 0) }, 9);
    (3..300).for_each(|seq| device.receive(event(seq, 0), 1));
    device.restart(2, BOOT_MS);
    let summary = device.shell.client.summary(device.shell.client.conversation(ROOM).unwrap(), 0);
    assert_eq!((summary.unread, summary.last.unwrap().text()), (1, Some("text 2;")));
}

#[test]
fn a_refused_message_or_edit_ends_with_its_timer() {
    for (kind, refers_to, days) in [(EventKind::Message, Seq(0), 1), (EventKind::Edit, Seq(1), 5)] {
        let mut device = Device::new();
        device.receive(event(1, 0), 5);
        device.run(Command::Post(ROOM, Draft::text(kind, refers_to, "feijoa")));
        let code = ErrorCode::Forbidden;
        let refused = Refused { post_no: PostNo(1), code, consumed: true, expected: PostNo(2), retry_after_ms: 0 };
        device.shell.down(StreamType::Conversation, &refused);
        device.settle();
        for (days, lead_ms, shown, is_stored) in
            [(0, AHEAD_MS, 0, true), (days - 1, BOOT_MS, 1, true), (1, BEHIND_MS, 0, false)]
        {
            device.restart(days, lead_ms);
            let pending = device.shell.client.conversation(ROOM).unwrap().outbox.pending().len();
            assert_eq!((pending, device.stores("feijoa")), (shown, is_stored), "{kind} {lead_ms}");
        }
    }
}

#[test]
fn the_draft_of_an_edit_ends_with_its_message() {
    let mut device = Device::new();
    device.receive(Event { author: AccountId(1), ..event(1, 0) }, 1);
    let message = device.timeline[0].clone();
    let mut composer = Composer::new(SavedDraft::new(None));
    composer.edit(DraftSubject::new(message.id, message.seq), message.clone());
    composer.set_text("feijoa");
    let save = composer.begin_save().unwrap();
    device.run(Command::UpdateDraft(ROOM, Box::new((save.draft, save.base))));
    composer.end_save(true);
    composer.follow_message(message.id, None);
    assert_eq!((composer.begin_save(), composer.text()), (None, ""));
    for (days, lead_ms, shown, is_stored) in [(0, AHEAD_MS, 0, true), (0, BOOT_MS, 1, true), (1, BOOT_MS, 0, false)] {
        device.restart(days, lead_ms);
        assert_eq!((device.shell.client.drafts(ROOM).len(), device.stores("feijoa")), (shown, is_stored));
    }
}

#[test]
fn a_new_message_of_a_stopped_server_gets_its_timer_and_no_more() {
    let mut device = Device::new();
    device.restart(5, BOOT_MS);
    device.run(Command::Open(ROOM));
    device.connect(BOOT_MS - 5 * DAY_MS);
    device.shell.open_stream(&opened(0));
    device.receive(event(1, 0), 1);
    assert_eq!(device.shown(), [Seq(1)]);
    device.restart(1, BOOT_MS);
    assert!(!device.stores("text 1;"));
}
