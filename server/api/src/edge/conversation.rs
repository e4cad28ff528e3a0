//! Serves a conversation stream. [`rove_core::streams`] decides what is read, proposed and sent.
//!
//! Answers are written before queued events. Reading never waits for writing, so a client that does
//! not read delays only its own events (decision "Flow control").

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use rove_core::command::{ConversationCommand, ConversationOutcome, FileCheck};
use rove_core::conversation::check::{Judgement, Question};
use rove_core::fanout::Held;
use rove_core::marks::Marks;
use rove_core::streamed::StreamedReader;
use rove_core::streams::{
    Confirmation, ConversationStream, EventRange, Events, Host, Live, Opening, Outcome, QuotaClass, RETRY_AFTER_MS,
    Refusal,
};
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::ReadError;
use rove_quic::Carrier;
use rove_server_node::engine::ProposeError;
use rove_server_node::limits::Limit;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, Sleep};

use super::files;
use super::frames::{Duplex, Incoming, Outgoing};
use super::hub::OpenLive;
use super::session::Session;
use super::stats::Via;
use super::view::{self, View};

/// The start of the first turn for marks. With one origin, the timers of all streams end together.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

type Ticket = oneshot::Receiver<ConversationOutcome>;

/// Work in progress. Boxed, because an idle stream has none.
type Work<T> = Option<BoxFuture<'static, Result<T, ErrorCode>>>;

/// The number of a question to the backend, and its result.
type Judged = (u64, Result<Judgement, ErrorCode>);

/// The open questions. `None` before the first one, because the set allocates.
type Questions = Option<FuturesUnordered<BoxFuture<'static, Judged>>>;

pub(super) async fn serve(session: Arc<Session>, duplex: Box<Duplex>) -> Result<(), ReadError> {
    let Duplex { mut incoming, mut outgoing, counted: _counted } = duplex.unbox();
    let opening = loop {
        let Some(frame) = incoming.next().await? else { return Ok(()) };
        if let Some(opening) = Opening::new(session.actor(), &session.limits, frame)? {
            break opening;
        }
    };
    let code = match Box::pin(Stream::open(&session, &opening, &mut outgoing)).await {
        Ok(mut stream) => {
            Box::pin(stream.run(&mut incoming)).await?;
            if stream.machine.is_closed() && session.connection.carrier() == Carrier::WebTransport {
                drop(stream);
                Box::pin(incoming.linger()).await;
            }
            return Ok(());
        }
        Err(code) => code,
    };
    outgoing.event(opening.refusal(code));
    // Both directions end. Posts that came together with `Open` are not read.
    let _ = outgoing.flush().await;
    outgoing.finish();
    incoming.stop(code);
    Ok(())
}

struct Stream<'a> {
    machine: ConversationStream<Ticket>,
    shell: Shell<'a>,
    changed: watch::Receiver<u64>,
}

struct Shell<'a> {
    session: &'a Arc<Session>,
    id: ConversationId,
    live: OpenLive,
    outgoing: &'a mut Outgoing,
    events: Work<Events>,
    confirmation: Work<(View, PostNo)>,
    check: Work<FileCheck>,
    questions: Questions,
    turn: Option<Pin<Box<Sleep>>>,
    /// The last read position that was proposed, until it has its outcome.
    mark: Option<Ticket>,
    opened: Instant,
    /// When each unanswered post was read, oldest first.
    received: VecDeque<std::time::Instant>,
}

impl<'a> Stream<'a> {
    async fn open(session: &'a Arc<Session>, opening: &Opening, outgoing: &'a mut Outgoing) -> Result<Self, ErrorCode> {
        let query = opening.query();
        let hub = session.edge.hub.clone();
        let id = query.conversation;
        // Subscribe before reading the store, so that no event is missed in between.
        let live = hub.open(id);
        let changed = live.subscribe();
        let read = view::view_at(session, id, query.seen, move |state, partition, view| {
            query.read(state, partition, view, || hub.mode(partition, id, view.row.member_count))
        });
        let found = read.await?;
        let mut shell = Shell {
            session,
            id,
            live,
            outgoing,
            events: None,
            confirmation: None,
            check: None,
            questions: None,
            turn: None,
            mark: None,
            opened: Instant::now(),
            received: VecDeque::new(),
        };
        let machine = opening.accept(found, |account| session.edge.hub.delivered_to(id, account), &mut shell)?;
        session.subscriber.opened(id, machine.held());
        Ok(Self { machine, shell, changed })
    }

    async fn run(&mut self, incoming: &mut Incoming) -> Result<(), ReadError> {
        let Self { machine, shell, changed } = self;
        loop {
            // `advance` handles every change up to here.
            changed.mark_unchanged();
            machine.advance(|| incoming.next().now_or_never().unwrap_or(Ok(None)), shell)?;
            // QUIC usually takes the frames at once. Then nothing else has to be polled for them.
            if !shell.outgoing.is_empty()
                && let Some(written) = shell.outgoing.write_some().now_or_never()
            {
                written?;
                shell.session.written();
                continue;
            }
            if shell.outgoing.is_empty() && machine.is_done() {
                shell.outgoing.finish();
                return Ok(());
            }
            if machine.is_closed() {
                (shell.events, shell.questions) = (None, None);
            }
            let may_answer = shell.answers_fit() && !machine.is_closed();
            tokio::select! {
                frame = incoming.next(), if machine.wants_frames() => machine.receive(frame?, shell)?,
                written = shell.outgoing.write_some(), if !shell.outgoing.is_empty() => {
                    written?;
                    shell.session.written();
                }
                outcome = next_outcome(machine), if may_answer => {
                    shell.answer(machine, &outcome);
                    shell.ready_answers(machine);
                }
                check = result_of(&mut shell.check), if may_answer => machine.files_checked(check, shell),
                // Always polled: a client that reads no answers must not let a call time out.
                (number, verdict) = next_verdict(&mut shell.questions) => machine.judged(number, &verdict, shell),
                read = result_of(&mut shell.confirmation), if may_answer => machine.confirmed(read, shell),
                read = result_of(&mut shell.events) => {
                    shell.session.edge.stats().events_sent.inc_by(read.as_ref().map_or(0, |events| events.count));
                    machine.events_read(read, shell);
                }
                // Cannot fail: `shell.live` owns the sender. An event and its answer share a write.
                _ = changed.changed(), if machine.is_open() => shell.ready_answers(machine),
                () = result_of(&mut shell.turn) => machine.take_turn(now_ms(), shell),
                outcome = result_of(&mut shell.mark) => {
                    machine.mark_answered(&outcome.map_err(|_| ErrorCode::Unavailable.into()), shell);
                }
            }
        }
    }
}

impl Drop for Stream<'_> {
    fn drop(&mut self) {
        self.shell.session.subscriber.closed(self.shell.id);
        self.machine.finish(&mut self.shell);
    }
}

impl Shell<'_> {
    fn answers_fit(&self) -> bool {
        self.outgoing.answers_waiting() < limits::UNANSWERED_POSTS
    }

    /// Queues the answers that are ready.
    fn ready_answers(&mut self, machine: &mut ConversationStream<Ticket>) {
        while self.answers_fit()
            && let Some(outcome) = next_outcome(machine).now_or_never()
        {
            self.answer(machine, &outcome);
        }
    }

    fn answer(&mut self, machine: &mut ConversationStream<Ticket>, outcome: &Outcome) {
        // Refusals of the edge take no time, and would hide slow posts.
        if let (Some(received), Ok(outcome)) = (self.received.pop_front(), outcome) {
            let edge = &self.session.edge;
            edge.stats().post_answered(Via::Session, &edge.node, self.id, outcome, received.elapsed());
        }
        machine.answer(outcome, self);
    }
}

impl Host for Shell<'_> {
    type Time = std::time::Instant;
    type Ticket = Ticket;

    fn live(&self) -> &Live<Self::Time> {
        &self.live
    }

    fn room(&self) -> usize {
        self.outgoing.room()
    }

    fn send_answer(&mut self, frame: Bytes) {
        self.outgoing.answer(frame);
    }

    fn send(&mut self, frames: Bytes) {
        self.outgoing.event(frames);
    }

    fn send_recent(&mut self, frames: Vec<(Bytes, Self::Time)>) {
        let stats = self.session.edge.stats();
        let now = Instant::now();
        stats.events_sent.inc_by(frames.len() as u64);
        for batch in frames.chunk_by(|one, next| one.1 == next.1) {
            let published = Instant::from_std(batch[0].1);
            // An older event has waited for the client, not for this node.
            if published >= self.opened {
                stats.delivery_duration_seconds.observe_many(now.duration_since(published), batch.len());
            }
        }
        for (frame, _) in frames {
            self.outgoing.event(frame);
        }
    }

    fn read_events(&mut self, range: EventRange) {
        self.session.edge.stats().ring_misses.inc();
        self.events = Some(view::events(self.session.clone(), range).boxed());
    }

    fn confirm(&mut self, confirmation: Confirmation) {
        self.confirmation = Some(view::confirmed(self.session.clone(), confirmation).boxed());
    }

    fn check_files(&mut self, files: Vec<FileRef>) {
        self.check = Some(files::check(self.session.clone(), self.id, files).boxed());
    }

    fn has_check(&self, backend: AccountId) -> bool {
        self.session.edge.config.checks.as_ref().is_some_and(|checks| checks.is_on(backend))
    }

    fn ask(&mut self, number: u64, question: Question) {
        if let Some(checks) = self.session.edge.config.checks.clone() {
            self.questions.get_or_insert_default().push(async move { (number, checks.ask(question).await) }.boxed());
        }
    }

    fn propose(&mut self, command: &ConversationCommand) -> Result<Ticket, ErrorCode> {
        let node = &self.session.edge.node;
        node.propose_conversation(node.partition_of(self.id), command).map_err(ProposeError::code)
    }

    fn watch_mark(&mut self, ticket: Ticket) {
        self.mark = Some(ticket);
    }

    fn await_turn(&mut self, marks: &Marks) {
        if self.turn.is_none() {
            let at = marks.next_turn_ms(now_ms()).map(|at_ms| *ORIGIN + Duration::from_millis(at_ms));
            self.turn = at.map(|at| Box::pin(tokio::time::sleep_until(at)));
        }
    }

    fn hold(&mut self, held: Held) {
        self.session.subscriber.hold(self.id, held);
    }

    fn show_delivered(&mut self, delivered: Seq) {
        self.live.mark_and_wake(self.session.account(), delivered, Seq(0));
    }

    fn shows_activity(&self, member: AccountId) -> bool {
        self.session.edge.hub.shows_activity(member, self.session.account())
    }

    fn streamed_frames(&self, reader: &mut StreamedReader, head: Seq, joined: Seq) -> Vec<u8> {
        self.session.edge.hub.read_streamed(|table| reader.frames(table, self.id, head, joined))
    }

    fn stop_streamed(&mut self, writer: WriterId) {
        self.session.edge.hub.stop_streamed((self.id, writer), self.session.account());
    }

    fn post_arrived(&mut self) {
        self.session.edge.stats().posts[Via::Session as usize].inc();
        self.session.count_load(Some(self.id));
        self.received.push_back(std::time::Instant::now());
    }

    fn admit_post(
        &mut self,
        class: QuotaClass,
        bytes: usize,
        mentions: usize,
        follows_refused: bool,
    ) -> Result<(), Refusal> {
        let edge = &self.session.edge;
        let account = self.session.account();
        if follows_refused {
            edge.stats().refusals.unless_free(Limit::Posts, u64::from(RETRY_AFTER_MS))?;
        } else {
            edge.hub.limits().append(account, Some(self.id), class, bytes, edge.node.now_ms())?;
        }
        if mentions > 0 {
            edge.hub.limits().mentioned(account, mentions, edge.node.now_ms());
        }
        Ok(())
    }
}

fn now_ms() -> u64 {
    u64::try_from(ORIGIN.elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// Waits for the outcome of the oldest post. Never returns if there is none. Cancel safe.
async fn next_outcome(machine: &mut ConversationStream<Ticket>) -> Outcome {
    let Some(ticket) = machine.oldest_post() else { return std::future::pending().await };
    ticket?.await.map_err(|_| ErrorCode::Unavailable.into())
}

/// Waits for the result of any question. Never returns if none is open. Cancel safe.
async fn next_verdict(questions: &mut Questions) -> Judged {
    if let Some(open) = questions
        && let Some(judged) = open.next().await
    {
        return judged;
    }
    std::future::pending().await
}

/// Waits for some work, and removes it. Never returns if there is none. Cancel safe.
async fn result_of<F: Future + Unpin>(work: &mut Option<F>) -> F::Output {
    let Some(future) = work else { return std::future::pending().await };
    let result = future.await;
    *work = None;
    result
}
