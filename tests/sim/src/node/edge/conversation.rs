//! The shell of a [`ConversationStream`].

use std::cell::Cell;
use std::collections::VecDeque;
use std::rc::{Rc, Weak};

use bytes::Bytes;
use rove_core::command::{ConversationCommand, Effect};
use rove_core::conversation::check::{Judgement, Question};
use rove_core::directory::DirectoryRead as _;
use rove_core::fanout::Held;
use rove_core::marks::Marks;
use rove_core::streams::{
    self, CONFIRM_EVERY_MS, Confirmation, ConversationStream, EventRange, Host, Live, Lookup, Opening, Publication,
};
use rove_protocol::error::Violation;
use rove_protocol::file::FileRef;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::Limits;
use rove_protocol::registry::{ErrorCode, StreamMode};

use super::{Context, Edge, Key, Running, Served, StateView, WINDOW, send};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::journal::Record;
use crate::node::engine::Outcome;
use crate::wire::{Frames, SessionId};

type Ticket = Rc<Cell<Option<streams::Outcome>>>;
type Machine = ConversationStream<Ticket>;

pub(super) struct Stream {
    /// `None` before `Opened`, and after the end.
    machine: Option<Box<Machine>>,
    /// `None` is the end of the client's direction.
    arrived: VecDeque<Option<RawFrame>>,
    io: Io,
}

struct Io {
    key: Key,
    id: ConversationId,
    account: AccountId,
    live: Rc<Live<()>>,
    /// The bytes of events since the client last had room for all.
    unread: usize,
    /// The number of the confirmation in progress.
    confirmation: u64,
    awaits_turn: bool,
    mark: Ticket,
}

struct Shell<'a, 'b> {
    node: &'a mut Running,
    context: &'a mut Context<'b>,
    io: &'a mut Io,
    answers: Vec<u8>,
    events: Vec<u8>,
}

impl Stream {
    pub(super) fn end(mut self, node: &mut Running, context: &mut Context<'_>) {
        if let Some(machine) = &mut self.machine {
            machine.finish(&mut Shell::new(node, context, &mut self.io));
        }
    }
}

impl Edge {
    pub(in crate::node) fn held(&self, session: SessionId, id: ConversationId) -> Held {
        let mut streams = self.conversations.iter().filter(|(key, stream)| key.0 == session && stream.io.id == id);
        streams.find_map(|(_, stream)| stream.machine.as_deref()).map_or(Held::Closed, Machine::held)
    }
}

impl Running {
    pub(super) fn conversation_frames(&mut self, key: Key, sent: Frames, context: &mut Context<'_>) -> Served {
        let account = sent.actor.account;
        let mut arrived = sent.frames.into_iter().map(Some).collect::<VecDeque<_>>();
        if let Some(stream) = self.edge.conversations.get_mut(&key) {
            stream.arrived.extend(arrived);
            return self.drive(key, context, |_, _| {});
        }
        let first = arrived.pop_front().flatten().ok_or("a stream begins without a frame")?;
        let opening = Opening::new(sent.actor, &Limits::default(), first)?.ok_or("an unknown frame")?;
        let query = opening.query();
        let id = opening.query().conversation;
        let live = self.edge.lives.get(&id).and_then(Weak::upgrade).unwrap_or_default();
        self.edge.lives.insert(id, Rc::downgrade(&live));
        let io = Io { key, id, account, live, unread: 0, confirmation: 0, awaits_turn: false, mark: Ticket::default() };
        self.edge.conversations.insert(key, Stream { machine: None, arrived, io });
        let mode = if context.plan.pulling == Some(account) { StreamMode::Pull } else { StreamMode::Live };
        let rows = move |store: &StateView<'_>, partition, view: &_| query.read(store, partition, view, || mode);
        self.look_up((id, account, Lookup::new(query.seen)), rows, context, move |node, found, context| {
            node.with_stream(key, context, |machine, shell| {
                let accepted = found.and_then(|found| opening.accept(found, |_| Seq(0), shell));
                *machine = accepted.map_err(|code| shell.send(opening.refusal(code))).ok().map(Box::new);
            })
        });
        Ok(())
    }

    pub(super) fn end_input(&mut self, key: Key, context: &mut Context<'_>) -> Served {
        self.edge.conversations.entry(key).and_modify(|stream| stream.arrived.push_back(None));
        self.drive(key, context, |_, _| {})
    }

    /// Passes effects to the open conversations. Returns those whose streams must be woken.
    pub(in crate::node) fn publish_to_streams(&self, effects: &[Effect]) -> Vec<ConversationId> {
        let mut publication = Publication::new(());
        for effect in effects {
            publication.add(effect, |id| self.edge.lives.get(&id)?.upgrade());
        }
        publication.changed().keys().copied().collect()
    }

    /// Closes the streams of a partition whose state was replaced.
    pub(in crate::node) fn reset_streams(&mut self, partition: PartitionId, context: &mut Context<'_>) -> Served {
        let ended = self.edge.lives.extract_if(.., |id, _| self.shards.of_conversation(*id) == partition);
        let (ids, lives): (Vec<_>, Vec<_>) = ended.unzip();
        lives.iter().filter_map(Weak::upgrade).for_each(|live| live.end());
        self.wake_streams(&ids, context)
    }

    pub(in crate::node) fn wake_streams(&mut self, ids: &[ConversationId], context: &mut Context<'_>) -> Served {
        let streams = self.edge.conversations.values().filter(|one| one.machine.is_some() && ids.contains(&one.io.id));
        let keys: Vec<Key> = streams.map(|stream| stream.io.key).collect();
        keys.into_iter().try_for_each(|key| self.drive(key, context, |_, _| {}))
    }

    /// Gives a result to an open stream, and lets the stream continue.
    fn drive(
        &mut self,
        key: Key,
        context: &mut Context<'_>,
        work: impl FnOnce(&mut Machine, &mut Shell<'_, '_>),
    ) -> Served {
        self.with_stream(key, context, |machine, shell| _ = machine.as_mut().map(|machine| work(machine, shell)))
    }

    fn with_stream(
        &mut self,
        key: Key,
        context: &mut Context<'_>,
        work: impl FnOnce(&mut Option<Box<Machine>>, &mut Shell<'_, '_>),
    ) -> Served {
        let Some(mut stream) = self.edge.conversations.remove(&key) else { return Ok(()) };
        let mut shell = Shell::new(self, context, &mut stream.io);
        work(&mut stream.machine, &mut shell);
        shell.run(&mut stream.machine, &mut stream.arrived)?;
        self.edge.conversations.insert(key, stream);
        Ok(())
    }
}

impl<'a, 'b> Shell<'a, 'b> {
    fn new(node: &'a mut Running, context: &'a mut Context<'b>, io: &'a mut Io) -> Self {
        Self { node, context, io, answers: Vec::new(), events: Vec::new() }
    }

    /// Passes on frames and outcomes until the stream waits, and writes its frames.
    fn run(mut self, slot: &mut Option<Box<Machine>>, arrived: &mut VecDeque<Option<RawFrame>>) -> Served {
        while let Some(machine) = slot {
            machine.advance::<Violation>(|| Ok(arrived.pop_front().flatten()), &mut self)?;
            let ready = |post: Result<&mut Ticket, _>| post.map_or_else(|why| Some(Err(why)), |ticket| ticket.take());
            if machine.is_done() {
                machine.finish(&mut self);
                self.node.end_inbox_wait(self.io.key.0, self.io.id, self.context);
                *slot = None;
            } else if let Some(outcome) = self.io.mark.take() {
                machine.mark_answered(&outcome, &mut self);
            } else if let Some(outcome) = machine.oldest_post().and_then(ready) {
                machine.answer(&outcome, &mut self);
            } else {
                let Some(frame) = arrived.pop_front() else { break };
                if !machine.wants_frames() {
                    break;
                }
                machine.receive(frame, &mut self)?;
            }
        }
        if self.room() == 0 && !self.events.is_empty() {
            let delay_us = self.context.rng.below(20_000);
            self.later(delay_us, |_, shell| shell.io.unread = 0);
        }
        self.io.unread += self.events.len();
        send(self.io.key, [self.answers, self.events].concat(), self.context);
        Ok(())
    }

    fn later(&mut self, delay_us: u64, work: impl FnOnce(&mut Machine, &mut Shell<'_, '_>) + 'static) {
        let key = self.io.key;
        self.node.later(delay_us, self.context, move |node, (), context| node.drive(key, context, work));
    }

    /// Draws a verdict anew for each call, so that the repeats of a post get different ones.
    fn call_backend(&mut self, number: u64, digest: u64) {
        let verdict = if self.context.rng.chance(10) {
            Err(ErrorCode::Unavailable)
        } else if self.context.rng.chance(250) {
            self.context.fired.count(Fault::Check);
            Ok(Judgement::Refused(String::new()))
        } else {
            self.context.record(Record::Allowed { conversation: self.io.id, digest });
            Ok(Judgement::Allowed)
        };
        let delay_us = self.context.rng.below(20_000);
        self.later(delay_us, move |machine, shell| machine.judged(number, &verdict, shell));
    }

    /// Carries out a step of the confirmation with this number, unless a newer one has begun.
    fn confirm_step(&mut self, confirmation: Confirmation, number: u64, step: Step) {
        let key = self.io.key;
        let partition = self.node.shards.of_conversation(self.io.id);
        let again = move |shell: &mut Shell<'_, '_>| {
            shell.later(CONFIRM_EVERY_MS * 1_000, move |_, shell| shell.confirm_step(confirmation, number, step));
        };
        let go_on = move |node: &mut Running, next: Option<Step>, context: &mut Context<'_>| {
            node.drive(key, context, |_, shell| match next {
                Some(next) => shell.confirm_step(confirmation, number, next),
                None => again(shell),
            })
        };
        match (step, confirmation.command()) {
            _ if number != self.io.confirmation => {}
            (Step::Propose, Some(command)) => {
                let taken =
                    self.node.propose(partition, command.encode(), self.context, move |node, outcome, context| {
                        go_on(node, matches!(outcome, Outcome::Conversation(_)).then_some(Step::CatchUp), context)
                    });
                taken.unwrap_or_else(|_| again(self));
            }
            (Step::Propose | Step::CatchUp, _) => {
                let next = Some(Step::Read);
                self.node.catch_up(partition, move |node, result, context| go_on(node, result.ok().and(next), context));
            }
            (Step::Read, _) => {
                let read = move |state: &StateView<'_>| confirmation.read(state, partition);
                self.node.read(self.context, read, move |node, found, context| {
                    node.drive(key, context, |machine, shell| {
                        if number == shell.io.confirmation {
                            machine.confirmed(found, shell);
                        }
                    })
                });
            }
        }
    }
}

#[derive(Clone, Copy)]
enum Step {
    Propose,
    CatchUp,
    Read,
}

impl Host for Shell<'_, '_> {
    type Time = ();
    type Ticket = Ticket;

    fn live(&self) -> &Live<()> {
        &self.io.live
    }

    fn room(&self) -> usize {
        WINDOW.saturating_sub(self.io.unread + self.events.len())
    }

    fn send_answer(&mut self, frame: Bytes) {
        self.answers.extend_from_slice(&frame);
    }

    fn send(&mut self, frames: Bytes) {
        self.events.extend_from_slice(&frames);
    }

    fn send_recent(&mut self, frames: Vec<(Bytes, ())>) {
        for (frame, ()) in frames {
            self.send(frame);
        }
    }

    fn read_events(&mut self, range: EventRange) {
        let key = self.io.key;
        self.node.read_events(range, self.context, move |node, events, context| {
            node.drive(key, context, |machine, shell| machine.events_read(events, shell))
        });
    }

    fn confirm(&mut self, confirmation: Confirmation) {
        let first = match self.context.bug {
            Some(Bug::StaleConfirm) => Step::Read,
            Some(Bug::FenceNotRaised) => Step::CatchUp,
            _ => Step::Propose,
        };
        self.io.confirmation += 1;
        self.confirm_step(confirmation, self.io.confirmation, first);
    }

    fn check_files(&mut self, _: Vec<FileRef>) {
        self.context.record(Record::Wrong { what: "a post has files, which no simulated app sends".to_owned() });
    }

    fn has_check(&self, backend: AccountId) -> bool {
        self.node.directory.hooks().is_ok_and(|hooks| hooks.iter().any(|hook| hook.backend == backend))
    }

    fn ask(&mut self, number: u64, question: Question) {
        let key = self.io.key;
        let partition = self.node.shards.of_conversation(self.io.id);
        let digest = xxhash_rust::xxh3::xxh3_64(&question.post.body);
        let read = move |state: &StateView<'_>| question.read(state, partition).map(Ok);
        self.node.read(self.context, read, move |node, found, context| {
            node.drive(key, context, |machine, shell| match found {
                Ok(Some(_)) => shell.call_backend(number, digest),
                other => machine.judged(number, &other.map(|_| Judgement::Unasked), shell),
            })
        });
    }

    fn propose(&mut self, command: &ConversationCommand) -> Result<Ticket, ErrorCode> {
        let key = self.io.key;
        let partition = self.node.shards.of_conversation(self.io.id);
        let ticket = Ticket::default();
        let answer = ticket.clone();
        self.node.propose(partition, command.encode(), self.context, move |node, outcome, context| {
            answer.set(Some(match outcome {
                Outcome::Conversation(outcome) => Ok(outcome),
                Outcome::Directory(_) | Outcome::Unknown => Err(ErrorCode::Unavailable.into()),
            }));
            node.drive(key, context, |_, _| {})
        })?;
        if self.context.bug == Some(Bug::AckWhenTaken) {
            ticket.set(self.node.guess_outcome(partition, command).map(Ok));
        }
        Ok(ticket)
    }

    fn watch_mark(&mut self, ticket: Ticket) {
        self.io.mark = ticket;
    }

    fn await_turn(&mut self, marks: &Marks) {
        if let Some(at_ms) = marks.next_turn_ms(self.context.now_us / 1_000)
            && !self.io.awaits_turn
        {
            self.io.awaits_turn = true;
            self.later(at_ms * 1_000 - self.context.now_us, |machine, shell| {
                shell.io.awaits_turn = false;
                machine.take_turn(shell.context.now_us / 1_000, shell);
            });
        }
    }

    fn hold(&mut self, held: Held) {
        if !matches!(held, Held::Quiet(..)) {
            self.node.end_inbox_wait(self.io.key.0, self.io.id, self.context);
        }
    }

    fn show_delivered(&mut self, delivered: Seq) {
        if self.io.live.mark(self.io.account, delivered, Seq(0)) {
            let id = self.io.id;
            self.node.later(0, self.context, move |node, (), context| node.wake_streams(&[id], context));
        }
    }

    fn shows_activity(&self, _: AccountId) -> bool {
        true
    }
}
