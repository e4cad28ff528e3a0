//! A conversation stream of bob, with a shell that only notes what it is asked.

use bytes::Bytes;
use rove_protocol::error::Violation;
use rove_protocol::file::FileRef;
use rove_protocol::frame::{RawFrame, datagram_frames};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{ConversationDown as Down, Limits, Message, Open};
use rove_protocol::registry::{ErrorCode, Role, StreamMode};

use super::{group, raw, view_of_bob};
use crate::command::ConversationCommand;
use crate::conversation::check::Question;
use crate::conversation::tests::support::{PARTITION, World, alice, bob, writer_of};
use crate::fanout::Held;
use crate::marks::Marks;
use crate::streams::{
    Confirmation, ConversationStream, EventRange, Host, Live, Opening, Publication, QuotaClass, Refusal,
};

#[derive(Default)]
pub(super) struct Shell {
    pub(super) live: Live<()>,
    pub(super) window: usize,
    sent: Vec<u8>,
    pub(super) range: Option<EventRange>,
    pub(super) confirmation: Option<Confirmation>,
    pub(super) checks: usize,
    /// The open questions. `None` while the node knows no check.
    pub(super) questions: Option<Vec<(u64, Question)>>,
    pub(super) proposed: Vec<ConversationCommand>,
    pub(super) mark: Option<ConversationCommand>,
    pub(super) is_limited: bool,
    pub(super) hides_activity: bool,
    pub(super) turn_ms: Option<u64>,
    pub(super) delivered: Seq,
    pub(super) held: Option<Held>,
}

impl Host for Shell {
    type Time = ();
    type Ticket = ConversationCommand;

    fn live(&self) -> &Live<()> {
        &self.live
    }

    fn room(&self) -> usize {
        self.window.saturating_sub(self.sent.len())
    }

    fn send_answer(&mut self, frame: Bytes) {
        self.send(frame);
    }

    fn send(&mut self, frames: Bytes) {
        self.sent.extend(frames);
    }

    fn send_recent(&mut self, frames: Vec<(Bytes, ())>) {
        self.sent.extend(frames.into_iter().flat_map(|(frame, ())| frame));
    }

    fn read_events(&mut self, range: EventRange) {
        assert!(self.range.replace(range).is_none(), "one read at a time");
    }

    fn confirm(&mut self, confirmation: Confirmation) {
        self.confirmation = Some(confirmation);
    }

    fn check_files(&mut self, _: Vec<FileRef>) {
        self.checks += 1;
    }

    fn has_check(&self, _: AccountId) -> bool {
        self.questions.is_some()
    }

    fn ask(&mut self, number: u64, question: Question) {
        self.questions.as_mut().unwrap().push((number, question));
    }

    fn propose(&mut self, command: &ConversationCommand) -> Result<ConversationCommand, ErrorCode> {
        self.proposed.push(command.clone());
        Ok(command.clone())
    }

    fn watch_mark(&mut self, ticket: ConversationCommand) {
        self.mark = Some(ticket);
    }

    fn await_turn(&mut self, marks: &Marks) {
        self.turn_ms = marks.next_turn_ms(0);
    }

    fn hold(&mut self, held: Held) {
        self.held = Some(held);
    }

    fn show_delivered(&mut self, delivered: Seq) {
        self.delivered = delivered;
    }

    fn shows_activity(&self, _: AccountId) -> bool {
        !self.hides_activity
    }

    fn admit_post(&mut self, _: QuotaClass, _: usize, _: usize, follows_refused: bool) -> Result<(), Refusal> {
        if self.is_limited || follows_refused { Err(ErrorCode::RateLimited.into()) } else { Ok(()) }
    }
}

pub(super) struct Bob {
    pub(super) world: World,
    pub(super) id: ConversationId,
    pub(super) stream: ConversationStream<ConversationCommand>,
    pub(super) shell: Shell,
    /// A frame that has arrived, and that the shell has not passed on.
    pub(super) unread: Option<RawFrame>,
}

impl Bob {
    /// Opens a group with some messages, after its first event.
    pub(super) fn open(messages: u64, mode: StreamMode, change: fn(Open) -> Open) -> Result<Self, ErrorCode> {
        Self::open_in(group(messages), mode, change)
    }

    pub(super) fn open_in(
        (world, id): (World, ConversationId),
        mode: StreamMode,
        change: fn(Open) -> Open,
    ) -> Result<Self, ErrorCode> {
        let head = world.conversation(id).head;
        let open = change(Open::new(id, Seq(1), Seq(1), writer_of(bob())).with_fence(0));
        let opening = Opening::new(bob(), &Limits::default(), raw(&open)).unwrap().unwrap();
        let view = view_of_bob(&world, id);
        let rows = opening.query().read(&world.store, PARTITION, &view, || mode).unwrap();
        let mut shell = Shell { window: 1_000, hides_activity: true, ..Shell::default() };
        let stream = opening.accept((view, rows), |_| Seq(0), &mut shell)?;
        let mut bob = Self { world, id, stream, shell, unread: None };
        assert_eq!(bob.gets(), format!("opened {head}"));
        Ok(bob)
    }

    pub(super) fn behind(messages: u64) -> Self {
        Self::open(messages, StreamMode::Live, |open| open).unwrap()
    }

    /// Lets the stream advance, and describes the frames since the last call.
    pub(super) fn gets(&mut self) -> String {
        self.stream.advance::<Violation>(|| Ok(self.unread.take()), &mut self.shell).unwrap();
        let frames = datagram_frames(std::mem::take(&mut self.shell.sent).into()).unwrap();
        let describe = |frame| match Down::decode(frame).unwrap().unwrap() {
            Down::Opened(opened) => format!("opened {}", opened.head),
            Down::Confirmed(confirmed) => format!("confirmed {}", confirmed.head),
            Down::Fence(fence) => format!("fence {}", fence.number),
            Down::Event(event) => event.seq.to_string(),
            Down::Unavailable(range) => format!("not {}-{}", range.from, range.to),
            Down::Posted(posted) => format!("posted {}", posted.post_no),
            Down::Refused(refused) => format!("refused {} {:?}", refused.post_no, refused.code),
            Down::Receipt(receipt) => format!("read {}", receipt.read),
            Down::StreamedList(_) | Down::StreamedText(_) => panic!("no test of streams watches"),
            Down::Closed(closed) => format!("closed {:?} after {}", closed.code, closed.last_seq),
        };
        frames.into_iter().map(describe).collect::<Vec<_>>().join(", ")
    }

    pub(super) fn sends(&mut self, message: &impl Message) {
        self.stream.receive(Some(raw(message)), &mut self.shell).unwrap();
    }

    /// Passes the effects of the last entry to the ring.
    pub(super) fn publish(&self) {
        let mut publication = Publication::new(());
        for effect in &self.world.effects {
            publication.add(effect, |_| Some(&self.shell.live));
        }
    }

    pub(super) fn alice_says(&mut self, no: u64) {
        self.world.say(self.id, alice(), no, "hello");
        self.publish();
    }

    pub(super) fn becomes(&mut self, role: Role) {
        self.world.change(alice(), self.id, &[(bob(), role)]);
        self.publish();
    }

    pub(super) fn complete_read(&mut self) {
        let events = self.shell.range.take().unwrap().read(&self.world.store, PARTITION).unwrap();
        self.stream.events_read(events, &mut self.shell);
    }

    pub(super) fn complete_confirmation(&mut self) {
        let confirmation = self.shell.confirmation.take().unwrap();
        if let Some(command) = confirmation.command() {
            self.world.run(command);
        }
        self.stream.confirmed(confirmation.read(&self.world.store, PARTITION).unwrap(), &mut self.shell);
    }

    /// Applies the proposed posts, and answers all that are decided.
    pub(super) fn complete_posts(&mut self) {
        while let Some(command) = self.stream.oldest_post() {
            let outcome = command.map(|command| self.world.run(command.clone()));
            if outcome.is_ok() {
                self.publish();
            }
            self.stream.answer(&outcome, &mut self.shell);
        }
    }
}
