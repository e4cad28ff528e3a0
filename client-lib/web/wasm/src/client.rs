//! Drives the client core: gives it events, and turns its actions into those of TypeScript.

use std::cell::{Cell, Ref, RefCell};
use std::collections::VecDeque;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};

use bytes::Bytes;
use rove_client_core::api::{self, Api};
use rove_client_core::client::{Action, Answer, CallId, Client as Core, Command, ConnectionId, Event, StreamId};
use rove_client_core::connection::probe::{PROBE_ANSWER_MS, ProbeId};
use rove_client_core::error::{Error, Outage};
use rove_client_core::files::TransferId;
use rove_client_core::messages::timeline::ItemId;
use rove_client_core::outbox::Outcome;
use rove_client_core::requests::http::{self, HttpFailure, HttpRequest, invalid_answer, is_fault_of_node};
use rove_client_core::types::{ConnectionState, ConversationSummary};
use rove_protocol::ids::ConversationId;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;

use crate::failure::{Failure, Result};
use crate::handles::Held;
use crate::io::{Expected, Io, Lane, Slot, until};
use crate::origin::Origin;
use crate::outage;
use crate::store;
use crate::transfers::{self, files};
use crate::types::{Show, Source, app};
use crate::value::{Value, record};

/// How many other nodes a request for a file tries, if the server's own address does not answer.
const OTHER_NODES: usize = 2;
/// The silence that ends an HTTP request on a good link. Hashing a password is slow under load.
const HTTP_SILENCE_MS: u64 = 30_000;
/// A browser shows no progress during DNS, TCP, TLS, a preflight and the request.
const HTTP_ROUND_TRIPS: u64 = 5;

/// The state of the connection, when it began in milliseconds of the Unix epoch, and its outage.
pub(crate) type State = (ConnectionState, u64, Option<Outage>);

/// The result of a command or a post.
type Ended<T> = std::result::Result<T, Error>;

/// The origins to try, a path, the server's address, and a bearer token.
pub(crate) type Target = (Vec<String>, String, String, String);

/// The core of one login. Another login in the same store gets a new one.
pub(crate) struct Client {
    pub(crate) io: Rc<Io>,
    pub(crate) origin: Origin,
    pub(crate) core: RefCell<Core>,
    pub(crate) state: RefCell<State>,
    /// The HTTP requests that have timed out since the last prompt answer.
    http_time_outs: Cell<u32>,
    /// Counts the changes of anything that a tab can wait for.
    version: Cell<u64>,
    pub(crate) held: RefCell<Vec<Held>>,
    /// True if any tab is on screen.
    pub(crate) is_foreground: Cell<bool>,
    answers: Expected<Ended<Answer>>,
    pub(crate) outcomes: Expected<Ended<Outcome>>,
    /// The newest posts of this run, oldest first.
    pub(crate) posts: RefCell<VecDeque<(ItemId, Slot<Ended<Outcome>>)>>,
    /// Added to the numbers of connections and streams, because each core counts from 1.
    base: u64,
    /// True if the store belongs to this client no longer.
    has_ended: Cell<bool>,
    /// False for a client that only logs in. Its writes are dropped.
    pub(crate) has_store: Cell<bool>,
}

impl Client {
    /// `number` counts the clients of the engine.
    pub(crate) fn new(io: &Rc<Io>, number: u64, origin: Origin, mut core: Core) -> Rc<Self> {
        core.merge_writes();
        let client = Rc::new(Self {
            io: io.clone(),
            origin,
            core: RefCell::new(core),
            state: RefCell::new((ConnectionState::Connecting, 0, None)),
            http_time_outs: Cell::new(0),
            version: Cell::new(0),
            held: RefCell::default(),
            is_foreground: Cell::new(false),
            answers: Expected::default(),
            outcomes: Expected::default(),
            posts: RefCell::default(),
            base: number << 32,
            has_ended: Cell::new(false),
            has_store: Cell::new(true),
        });
        io.spawn(client.clone().keep_time());
        client
    }

    pub(crate) fn core(&self) -> Ref<'_, Core> {
        self.core.borrow()
    }

    /// Gives a command to the core at once. The future waits for the answer, and may be dropped.
    fn call(self: &Rc<Self>, command: Command) -> Pending {
        self.call_as(self.io.next_id(), command)
    }

    pub(crate) fn call_as(self: &Rc<Self>, id: u64, command: Command) -> Pending {
        let slot = self.answers.expect(id);
        if self.has_ended.get() {
            self.answers.resolve(id, Err(Error::Closed(ErrorCode::None)));
        } else {
            self.handle(Event::Command { call: CallId(id), command });
        }
        Pending(slot)
    }

    /// Gives the core a command that cannot fail.
    pub(crate) fn submit(self: &Rc<Self>, command: Command) {
        drop(self.call(command));
    }

    pub(crate) fn api(self: &Rc<Self>) -> Api<Shell> {
        Api(Shell(self.clone()))
    }

    pub(crate) fn summary(&self, id: ConversationId) -> Option<ConversationSummary> {
        let core = self.core();
        core.conversation(id).map(|conv| core.summary(conv, self.io.wall_ms.get()))
    }

    pub(crate) fn refused_messages(&self, id: ConversationId) -> usize {
        self.core().conversation(id).map_or(0, |conv| conv.outbox.refused_messages())
    }

    /// Completes the values of [`app::ConversationSummary`].
    pub(crate) fn entry(&self, summary: ConversationSummary) -> (ConversationSummary, usize, String, usize, &Source) {
        let refused = self.refused_messages(summary.id);
        let lost = self.core().lost_count(summary.id);
        (summary, refused, self.origin.of_links().to_owned(), lost, &self.core)
    }

    /// Closes the client, and waits until it no longer uses the store.
    pub(crate) async fn end(self: &Rc<Self>) {
        // The data that may be lost here is not essential: the server sends it again.
        _ = self.call(Command::Close).await;
        self.has_ended.set(true);
        self.held.take();
        self.changed();
        self.io.turn(Lane::Writes).await;
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.has_ended.get()
    }

    pub(crate) fn changed(&self) {
        self.version.update(|version| version + 1);
        self.io.changed();
    }

    /// Calls `check` now and after each change, until it returns a value or the client is closed.
    pub(crate) fn watch<T>(&self, mut check: impl FnMut() -> Option<Result<T>>) -> impl Future<Output = Result<T>> {
        let mut seen = None;
        until(move || {
            if seen.replace(self.version.get()) == Some(self.version.get()) {
                return None;
            }
            check().or_else(|| match self.state.borrow().0 {
                ConnectionState::Closed { code } => Some(Err(Error::Closed(code).into())),
                _ => None,
            })
        })
    }

    async fn keep_time(self: Rc<Self>) {
        let mut woke_ms = None;
        until(|| {
            let now_ms = self.io.clock_ms.get();
            let wake_ms = self.core().next_wake_ms().unwrap_or(u64::MAX);
            // At most once in a millisecond, so that a step always ends.
            if wake_ms <= now_ms && woke_ms.replace(now_ms) != Some(now_ms) {
                self.handle(Event::Woke);
            }
            self.io.wake_at(wake_ms.max(now_ms + 1));
            self.has_ended.get().then_some(())
        })
        .await;
    }

    pub(crate) fn network_event(self: &Rc<Self>, input: &Value) -> Result<()> {
        let id = |name| input.get::<u64>(name).map(|id| id.wrapping_sub(self.base));
        let connection = || id("connection").map(ConnectionId);
        let stream = || id("stream").map(StreamId);
        let code = input.field("code").to().map(ErrorCode);
        self.handle(match input.get("type")? {
            "dialing" => Event::Dialing { connection: connection()? },
            "reached" => Event::Reached { connection: connection()? },
            "obstructed" => Event::Outage { connection: connection()?, outage: outage::seen(input.field("seen")) },
            "probeAnswered" => Event::ProbeAnswered { id: ProbeId(id("probe")?), node: input.get("node")? },
            "connected" => Event::Connected { connection: connection()?, early: None },
            "lost" => Event::ConnectionLost {
                connection: connection()?,
                code: code.unwrap_or(ErrorCode::Unavailable),
                by_peer: code.is_some(),
            },
            "received" => Event::Received { stream: stream()?, bytes: input.get("bytes")? },
            "sent" => Event::Sent { stream: stream()? },
            "ended" => Event::StreamEnded { stream: stream()?, code },
            "datagram" => Event::Datagram { connection: connection()?, bytes: input.get("bytes")? },
            "transferred" => Event::Transferred { id: TransferId(id("transfer")?), result: transfers::result(input)? },
            "networkChanged" => Event::Command { call: CallId(self.io.next_id()), command: Command::NetworkNoticed },
            _ => return Err(Failure::argument("type")),
        });
        Ok(())
    }

    fn handle(self: &Rc<Self>, event: Event) {
        let mut core = self.core.borrow_mut();
        core.handle(event, self.io.now());
        while let Some(action) = core.poll_action() {
            if let Some(action) = self.carry_out(action, &core) {
                self.io.act(action);
            }
        }
        self.io.changed();
    }

    /// Returns the action for the network or for files, if it is one.
    fn carry_out(self: &Rc<Self>, action: Action, core: &Core) -> Option<Value> {
        let base = self.base;
        match action {
            Action::Connect { connection, node, carrier, .. } => {
                let connection = base + connection.0;
                let origin = self.origin.of(&node);
                return Some(record! {
                    "type": "connect",
                    "connection": connection,
                    "origin": origin,
                    "server": core.trusted_address(&self.origin.server),
                    "carrier": carrier,
                });
            }
            Action::Disconnect { connection, code } => {
                return Some(record! { "type": "disconnect", "connection": base + connection.0, "code": code.0 });
            }
            Action::Open { connection, stream, priority } => {
                let connection = base + connection.0;
                let stream = base + stream.0;
                let priority = priority.max(0).unsigned_abs();
                return Some(
                    record! { "type": "open", "connection": connection, "stream": stream, "priority": priority },
                );
            }
            Action::SendDatagram { connection, bytes } => {
                return Some(record! { "type": "datagram", "connection": base + connection.0, "bytes": bytes });
            }
            Action::Transmit { stream, bytes } => {
                return Some(record! { "type": "transmit", "stream": base + stream.0, "bytes": bytes });
            }
            Action::Finish(stream) => return Some(record! { "type": "finish", "stream": base + stream.0 }),
            Action::Reset(stream) => return Some(record! { "type": "reset", "stream": base + stream.0 }),
            Action::Listen { stream, on } => {
                return Some(record! { "type": "listen", "stream": base + stream.0, "on": on });
            }
            Action::Transfer { id, request } => {
                let target = |path, bearer| Show::<app::Target>::show(&self.target(core, path, bearer));
                return Some(transfers::transfer(base + id.0, request, target));
            }
            Action::AbortTransfer(id) => {
                return Some(files(record! { "type": "abortTransfer", "transfer": base + id.0 }));
            }
            Action::File(action) => return Some(transfers::file_action(&action)),
            Action::Write(_) | Action::Read { .. } | Action::Http { .. } => self.io.spawn(self.clone().operate(action)),
            Action::Done { call, result } => self.answers.resolve(call.0, result),
            Action::Ended { call, outcome } => {
                self.outcomes.resolve(call.0, outcome);
                self.changed();
            }
            Action::Connection(state) => {
                self.state.replace((state, self.io.wall_ms.get(), core.outage().cloned()));
                self.changed();
            }
            Action::Updated(_) | Action::ListUpdated | Action::PresenceUpdated => self.changed(),
            Action::Probe { id, node, .. } => {
                let id = base + id.0;
                let url = self.origin.of(&node);
                return Some(
                    record! { "type": "probe", "probe": id, "node": node, "origin": url, "waitMs": PROBE_ANSWER_MS },
                );
            }
            // Each connection and request names its pins.
            Action::Trust { .. } | Action::Note(_) => {}
        }
        None
    }

    /// Carries out an action that takes time, and gives its result to the core.
    async fn operate(self: Rc<Self>, action: Action) {
        let io = &self.io;
        self.handle(match action {
            Action::Write(_) if !self.has_store.get() => Event::Stored(Ok(())),
            Action::Write(changes) => {
                let _turn = io.turn(Lane::Writes).await;
                let ended = Err(Error::Closed(ErrorCode::None));
                Event::Stored(if self.has_ended.get() { ended } else { store::write(io, &changes).await })
            }
            Action::Read { call, conversation, query } => {
                Event::Read { call, rows: store::read(io, conversation, query).await }
            }
            Action::Http { call, request } => {
                let answer = self.http(&request).await;
                // A browser does not tell whether a failed request has reached the server.
                Event::HttpAnswered { call, answer: answer.map_err(|error| HttpFailure { error, was_reached: false }) }
            }
            _ => return,
        });
    }

    /// Returns the URLs to try. The app's own comes first: a browser may trust only that one.
    fn origins(&self, mut nodes: Vec<String>) -> Vec<String> {
        nodes.retain(|node| *node != self.origin.node);
        nodes.truncate(OTHER_NODES);
        nodes.insert(0, self.origin.node.clone());
        nodes.iter().map(|node| self.origin.of(node)).collect()
    }

    pub(crate) fn target(&self, core: &Core, path: String, bearer: String) -> Target {
        (self.origins(core.nodes().home_first()), path, core.trusted_address(&self.origin.server), bearer)
    }

    /// Asks the nodes in turn until one answers. The idempotency key makes a repeat harmless.
    async fn http(self: &Rc<Self>, request: &HttpRequest) -> Ended<Bytes> {
        let random = u64::from_le_bytes(self.io.random());
        let mut route = self.core().route(request, vec![self.origin.node.clone()], random);
        let link_delay = self.core().link_delay().after(self.http_time_outs.get());
        // The platforms do not report the progress of an upload, so each byte adds 1 ms: 8 kbit/s.
        let upload_ms = request.body.as_ref().map_or(0, |body| body.len() as u64);
        let mut clearest: Option<Error> = None;
        while let Some(node) = route.nodes().first().cloned() {
            let hang_ms = route.hang_ms();
            let silence_ms = link_delay.allow_ms(hang_ms.unwrap_or(HTTP_SILENCE_MS), HTTP_ROUND_TRIPS) + upload_ms;
            let headers = record! {
                "content-type": request.body.is_some().then_some(request.content_type()),
                "idempotency-key": (request.method == "POST").then_some(&request.key),
                "authorization": request.bearer.as_ref().map(|bearer| ["Bearer ", bearer].concat()),
            };
            let action = record! {
                "type": "http",
                "method": request.method,
                "url": self.origin.of(&node) + &request.path,
                "server": self.core().trusted_address(&self.origin.server),
                "headers": headers,
                "body": request.body.clone(),
                "silenceMs": silence_ms,
            };
            let began_ms = self.io.clock_ms.get();
            let answer = self.io.ask(action).await;
            let took_ms = self.io.clock_ms.get() - began_ms;
            match (&answer, took_ms < HTTP_SILENCE_MS) {
                (Ok(_), true) => self.http_time_outs.set(0),
                (Err(_), false) => self.http_time_outs.update(|count| count.saturating_add(1)),
                _ => {}
            }
            // A timer may fire a little early.
            let has_hung = answer.is_err() && took_ms >= silence_ms * 9 / 10;
            if has_hung && hang_ms.is_some() {
                // The browser may trust no other node, so this one gets its full time at the end.
                route.postpone(&node);
            } else {
                route.remove(&node);
            }
            let error = match answer.map(|answer| (answer.field("status").to(), answer.field("body").to())) {
                Ok((Some(status), Some(body))) => match http::answer(status, body) {
                    Err(error) if error.outage().is_some() => error,
                    Err(error) if is_fault_of_node(&error) => {
                        self.handle(Event::NodeFailed { node });
                        return Err(error);
                    }
                    of_server => return of_server,
                },
                Ok(_) => break,
                Err(failed) => failed.outage.map_or(TransportError::Lost(failed.text).into(), Error::from),
            };
            if has_hung {
                self.handle(Event::NodeFailed { node });
            }
            clearest = Some(match clearest {
                Some(earlier) => earlier.or_clearer(error),
                None => error,
            });
        }
        Err(clearest.unwrap_or_else(|| invalid_answer("an answer")))
    }
}

/// Lets the calls of the core use a client.
pub(crate) struct Shell(Rc<Client>);

impl api::Shell for Shell {
    type Pending = Pending;
    type Sleep = Sleep;

    fn call(&self, command: Command) -> Pending {
        self.0.call(command)
    }

    fn look<T>(&self, look: impl FnOnce(&Core) -> T) -> T {
        look(&self.0.core())
    }

    fn sleep(&self, ms: u64) -> Sleep {
        Sleep { io: self.0.io.clone(), until_ms: self.0.io.clock_ms.get() + ms }
    }

    fn random(&self) -> [u8; 16] {
        self.0.io.random()
    }
}

/// The answer to a command.
pub(crate) struct Pending(Slot<Ended<Answer>>);

impl Future for Pending {
    type Output = Ended<Answer>;

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Self::Output> {
        self.0.take().map_or(Poll::Pending, Poll::Ready)
    }
}

pub(crate) struct Sleep {
    io: Rc<Io>,
    until_ms: u64,
}

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<()> {
        if self.io.clock_ms.get() >= self.until_ms {
            return Poll::Ready(());
        }
        self.io.wake_at(self.until_ms);
        Poll::Pending
    }
}
