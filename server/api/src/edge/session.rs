//! One session of a client: from `Hello` to the end of the connection.
//!
//! The main task of a session serves the control stream, the datagrams and the requests in
//! progress. Each other stream has its own task. A protocol violation in any task closes the
//! connection with the code of that violation, which ends all tasks.
//!
//! A session starts in two steps:
//!
//! 1. **Authentication.** Until then only the control stream is read. Other streams wait in QUIC's
//!    buffers, which the small first credit bounds (decision "One flight").
//! 2. **End of the handshake.** Until then the session is not in the registry
//!    (decision "Early data"): it can post and read, but no other client and no other part of the
//!    server sees it.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use rove_core::command::{Actor, CommitParts};
use rove_core::policy::Action;
use rove_protocol::error::Violation;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_protocol::message::{
    ControlUp, DeviceTimes, GoAway, Hello, Limits, Message as _, Pins, Response, Suspend, Welcome,
};
use rove_protocol::registry::{ClientState, ErrorCode, MINOR, StreamType};
use rove_protocol::session::server::{Admission, Control, Streams};
use rove_protocol::transport::{self, Connection as _, ReadError, TransportError};
use rove_quic::{Connection, RecvStream, SendStream};
use rove_server_node::engine::Node;
use rove_server_node::limits::overtime;
use rove_server_node::metrics::Counted;
use rove_server_services::cluster::{Turn, Wave};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tracing::debug;

use super::datagrams::Datagrams;
use super::early::{Begun, Confirm, Confirmed, Passage, confirmation};
use super::entry::{Entry, Failed, authenticate, check_restore, control_stream_error, enter, entered, timed_out};
use super::frames::{Duplex, Incoming, Outgoing};
use super::hub::{Link, Subscriber};
use super::inflow::{Inflow, may_be_slow};
use super::requests::{control, dispatch};
use super::stall::{self, Writes};
use super::stats::StreamKind;
use super::{Shared, conversation, default_groups, fetch, inbox};

/// The deadline in `GoAway` when there is none: a session may stay on a node without a majority.
const STAY: Duration = Duration::from_secs(60);

/// How long changes are collected before the session checks again whom it may watch. The check
/// reads up to 20,000 rows, and changes of members can follow quickly.
const WATCH_AGAIN: Duration = Duration::from_millis(500);

/// Stream priorities on a slow connection (decision "Flow control"). Higher values go first.
mod priority {
    pub(super) const CONTROL: i32 = 30;
    pub(super) const CONVERSATION: i32 = 20;
    pub(super) const INBOX: i32 = 10;
    pub(super) const FETCH: i32 = 0;
}

/// Closes the connection and remembers the first code.
#[derive(Clone)]
struct Closer {
    connection: Connection,
    code: Arc<Mutex<Option<ErrorCode>>>,
}

impl Link for Closer {
    fn close(&self, code: ErrorCode, reason: &str) {
        self.code.lock().get_or_insert(code);
        transport::Connection::close(&self.connection, code, reason);
    }
    fn datagram(&self, datagram: Bytes) {
        self.connection.send_datagram(datagram);
    }
}

pub(super) struct Session {
    pub(super) edge: Arc<Shared>,
    /// The node, for the reads of this account.
    pub(super) node: Node,
    pub(super) connection: Connection,
    pub(super) subscriber: Arc<Subscriber>,
    pub(super) limits: Limits,
    pub(super) writes: Writes,
    inflow: Arc<Inflow>,
    pub(super) commit: Mutex<CommitParts>,
    streams: Mutex<Streams>,
    confirmed: Confirmed,
}

impl Session {
    /// Counts a post or a request for `admin top`.
    pub(super) fn count_load(&self, conversation: Option<rove_protocol::ids::ConversationId>) {
        let address = Some(self.connection.remote_address().ip());
        let cause = rove_server_node::metrics::causes::Cause {
            account: Some(self.account()),
            conversation,
            key: None,
            address,
        };
        self.node.stats().load.count(cause);
    }

    /// Notes that a stream has written something, so that a packet will leave.
    pub(super) fn written(self: &Arc<Self>) {
        self.subscriber.send_typing();
        stall::written(self);
    }

    pub(super) fn account(&self) -> AccountId {
        self.subscriber.account
    }

    pub(super) fn actor(&self) -> Actor {
        Actor { account: self.subscriber.account, device: self.subscriber.device }
    }

    /// Refuses an action that the present policy forbids.
    pub(super) fn check(&self, action: Action) -> Result<(), ErrorCode> {
        if action.is_allowed_by(self.edge.hub.policy()) { Ok(()) } else { Err(ErrorCode::Forbidden) }
    }

    fn fail(&self, violation: &Violation) {
        self.subscriber.link.close(violation.code(), &violation.to_string());
    }
}

pub(super) fn run(edge: Arc<Shared>, begun: Begun) -> impl Future<Output = ()> + Send {
    let connection = begun.connection.clone();
    let closer = Closer { connection: connection.clone(), code: Arc::default() };
    // Boxed, so that its memory is freed when the session starts: an idle session must be small.
    let beginning = Box::pin(begin(edge.clone(), begun, closer.clone()));
    async move {
        if let Some(serving) = beginning.await {
            serving.await;
        }
        let ended = Box::pin(connection.closed()).await;
        let ours = *closer.code.lock();
        match (ours, ended) {
            (Some(code), _) | (None, TransportError::Closed { code, .. }) => edge.stats().closed(code),
            (None, _) => _ = edge.stats().sessions_lost.inc(),
        }
    }
}

/// Runs the session up to `Welcome`, and returns the future that serves it from then on.
async fn begin(edge: Arc<Shared>, mut begun: Begun, closer: Closer) -> Option<BoxFuture<'static, ()>> {
    let limit = edge.config.hello_within;
    let from = begun.connection.remote_address().ip();
    // An early session has no measured round trip.
    let is_early = begun.handshake.is_some();
    let slow = || (is_early || may_be_slow(&closer.connection)).then_some(from);
    // Outlives a failed greeting. Its drop would end the stream, and a client over WebTransport
    // would see that before the close code.
    let mut first = None;
    let greeted = overtime::within_if(limit, slow, Box::pin(greet(&edge, &mut begun, &mut first, &closer))).await;
    let failed = match greeted {
        Some(Ok(greeted)) => return Some(Box::pin(serve(Box::new(greeted)))),
        Some(Err(failed)) => failed,
        None => timed_out("Hello"),
    };
    let (code, reason) = failed.verdict()?;
    debug!(%code, reason, "no session");
    if code != ErrorCode::Timeout
        && let Some(mut handshake) = begun.handshake
    {
        // QUIC does not send the code before the handshake is complete (RFC 9000, section 10.2.3).
        overtime::within(limit, from, handshake.complete()).await;
    }
    closer.close(code, &reason);
    None
}

/// An authenticated session whose `Welcome` is queued.
struct Greeted {
    session: Arc<Session>,
    entry: Entry,
    confirm: Confirm,
    control: Control,
    incoming: Incoming,
    outgoing: Outgoing,
    state: ClientState,
    has_default_groups: bool,
    wants_pins: bool,
}

/// Reads `Hello` and checks it. Registers the session, unless it started early. The control stream
/// is in `first` until the session has it.
async fn greet(
    edge: &Arc<Shared>,
    begun: &mut Begun,
    first: &mut Option<(SendStream, Incoming)>,
    closer: &Closer,
) -> Result<Greeted, Failed> {
    let connection = begun.connection.clone();
    let early = begun.handshake.is_some();
    let (confirm, confirmed) = confirmation(early);
    let limits = Limits::default();
    let mut streams = Streams::new(&limits);
    let mut control = Control::with_limits(&limits);
    let (send, recv) = match begun.first.take() {
        Some(first) => first,
        None => connection.accept().await.map_err(ReadError::from)?,
    };
    let inflow = Inflow::new(connection.clone());
    // No filter before `Hello`: a held frame would block `Hello`, which is needed to release it.
    // Frames before `Hello` have no effect anyway.
    let (_, incoming) =
        first.insert((send, Incoming::new(recv, limits::FRAME_BEFORE_WELCOME, Passage::open(), inflow.clone())));
    let Some(stream_type) = incoming.stream_type().await? else { return Err(ended()) };
    if let Admission::Stop(code) = streams.accept(stream_type)? {
        return Err(Failed::Code(code, "the first stream is not the control stream"));
    }
    let (hello, times, wants_pins) = hello(incoming, &mut control).await?;
    incoming.set_passage(confirmed.passage());
    if !edge.node.is_open() {
        return Err(Failed::Code(ErrorCode::Unavailable, "the node waits for the upgrade of its cluster"));
    }
    check_restore(edge, times).await?;
    let authenticated = match authenticate(edge, &hello).await {
        Ok(authenticated) => authenticated,
        Err(code) => {
            edge.stats().unauthenticated.inc();
            return Err(Failed::Code(code, "not authenticated"));
        }
    };
    let id = edge.hub.next_session();
    let account = authenticated.account;
    // A bot often has the clock of this machine.
    if times.clock_ms > 0
        && !authenticated.is_bot
        && edge.node.clock().hear_device(account, times.clock_ms)
        && let Some(nodes) = &edge.config.nodes
    {
        // Another node may date the first post of this device.
        Box::pin(nodes.share_notes()).await;
    }
    let actor = Actor { account, device: hello.device };
    let has_default_groups = default_groups::join_at_start(&edge.hub, &edge.node, actor, early).await;
    let subscriber = Arc::new(Subscriber::new(id, account, hello.device, Box::new(closer.clone())));
    debug!(session = %id, %account, device = %hello.device, early, client = hello.client, "session");
    let state = hello.state;
    let minor = hello.minor;
    let enter = enter(edge.clone(), subscriber.clone(), hello, authenticated);
    let entry = match begun.handshake.take() {
        None => Entry::Registered(enter.await?),
        Some(handshake) => {
            edge.stats().early_sessions.inc();
            let entered = async {
                handshake.completed().await;
                enter.await
            };
            let limit = edge.config.hello_within;
            let from = connection.remote_address().ip();
            Entry::Entering(Box::pin(async move {
                let entered = overtime::within(limit, from, Box::pin(entered)).await;
                entered.unwrap_or_else(|| Err(timed_out("the end of the handshake")))
            }))
        }
    };
    let (send, mut incoming) = first.take().ok_or_else(ended)?;
    control.welcomed();
    incoming.set_limit(limits.frame as usize);
    connection.set_receive_window(rove_quic::config::SERVER_WINDOW);
    let mut outgoing = Outgoing::new(send);
    outgoing.set_priority(priority::CONTROL);
    let files = edge.config.uploads.as_ref().map(|uploads| uploads.limits()).unwrap_or_default();
    let welcome = welcome(edge, &subscriber, minor, &limits);
    outgoing.answer(welcome.to_frame_with_policy(authenticated.restore, files, edge.hub.policy()));
    let node = edge.node.for_account(account, edge.stats().refusals.clone());
    let session = Session {
        edge: edge.clone(),
        node,
        connection,
        subscriber,
        limits,
        writes: Writes::default(),
        inflow,
        commit: Mutex::default(),
        streams: Mutex::new(streams),
        confirmed,
    };
    Ok(Greeted {
        session: Arc::new(session),
        entry,
        confirm,
        control,
        incoming,
        outgoing,
        state,
        has_default_groups,
        wants_pins,
    })
}

/// Returns `Hello` with its extensions: the times, and whether it asks for pins.
async fn hello(incoming: &mut Incoming, control: &mut Control) -> Result<(Hello, DeviceTimes, bool), Failed> {
    loop {
        let Some(frame) = incoming.next().await? else { return Err(ended()) };
        let body = frame.body.clone();
        let Some(frame) = ControlUp::decode(frame).map_err(Violation::from)? else { continue };
        match control.on_frame(frame)? {
            ControlUp::Hello(hello) => {
                return Ok((hello, DeviceTimes::of_hello(body.clone()).unwrap_or_default(), Hello::wants_pins(body)));
            }
            // The protocol machine rejects all other frames here.
            ControlUp::Request(_) | ControlUp::Suspend(_) => {
                return Err(Failed::Code(ErrorCode::Internal, "unexpected frame"));
            }
        }
    }
}

/// The client ended the control stream before `Hello`.
fn ended() -> Failed {
    Failed::Code(ErrorCode::None, "the control stream ended")
}

fn welcome(edge: &Shared, subscriber: &Subscriber, minor: u16, limits: &Limits) -> Welcome {
    Welcome {
        session: subscriber.session,
        account: subscriber.account,
        node: edge.node.id(),
        minor: minor.min(MINOR),
        server_time_ms: edge.node.now_ms(),
        heartbeat_ms: u32::try_from(edge.hub.heartbeat().as_millis()).unwrap_or(u32::MAX),
        limits: limits.clone(),
        alternatives: edge.alternatives(),
    }
}

async fn serve(greeted: Box<Greeted>) {
    // The braces free the box now, and not at the end of the session.
    let Greeted { session, entry, confirm, control, mut incoming, mut outgoing, state, has_default_groups, wants_pins } =
        *{ greeted };
    let edge = session.edge.clone();
    let _counted = edge.stats().count_session(session.account(), &session.connection);
    let mut main = Main::new(&session, control);
    let mut wave = edge.wave();
    let announcer = edge.config.nodes.as_ref().map(|nodes| &nodes.announcer);
    let mut pins = announcer.and_then(|announcer| announcer.welcome(session.subscriber.device, wants_pins));
    let (mut registered, mut entering) = match entry {
        Entry::Registered(registered) => {
            main.set_state(state);
            (Some(registered), None)
        }
        Entry::Entering(entering) => (None, Some(entering)),
    };
    let mut tasks: JoinSet<()> = JoinSet::new();
    if registered.is_some() {
        start_tasks(&session, has_default_groups, &mut tasks);
    }
    let connection = session.connection.clone();
    let ended = loop {
        tokio::select! {
            entered = entered(&mut entering) => {
                entering = None;
                match entered {
                    Ok(entered) => {
                        registered = Some(entered);
                        main.set_state(state);
                        confirm.confirm();
                        start_tasks(&session, has_default_groups, &mut tasks);
                    }
                    Err(failed) => close_after_refusal(&session, failed),
                }
            }
            frame = incoming.next() => match frame {
                Ok(Some(frame)) => if let Err(violation) = main.frame(frame) {
                    session.fail(&violation);
                },
                Ok(None) => {
                    main.client_left("the control stream ended");
                    break connection.closed().await;
                }
                Err(ReadError::Violation(violation)) => session.fail(&violation),
                Err(ReadError::Transport(error)) => {
                    main.control_failed(&error);
                    break connection.closed().await;
                }
            },
            written = outgoing.write_some(), if !outgoing.is_empty() => if let Err(error) = written {
                main.control_failed(&error);
                break connection.closed().await;
            },
            // Unwritten answers count as unanswered: a client that does not read cannot ask for
            // more.
            Some(response) = main.requests.next(), if outgoing.answers_waiting() < limits::REQUESTS_IN_FLIGHT => {
                if main.control.answered(response.id) {
                    outgoing.answer(response.to_frame());
                }
            }
            accepted = connection.accept() => match accepted {
                Ok((send, recv)) => _ = tasks.spawn(Box::pin(stream(session.clone(), send, recv))),
                Err(error) => break error,
            },
            Some(joined) = tasks.join_next() => close_after_panic(&session, joined),
            // Before the registration, QUIC buffers the datagrams and keeps the newest.
            datagram = connection.read_datagram(), if registered.is_some() => match datagram {
                Ok(datagram) => match main.datagrams.received(datagram, main.state) {
                    Ok(Some(later)) => main.datagrams.later(later),
                    Ok(None) => {}
                    Err(violation) => session.fail(&violation),
                },
                Err(error) => break error,
            },
            () = main.datagrams.work() => {}
            changed = session.subscriber.profiles.next(), if outgoing.is_empty() => outgoing.answer(changed.to_frame()),
            Some(announced) = next_pins(&mut pins), if outgoing.is_empty() => {
                outgoing.answer(announced.to_frame());
                announcer.inspect(|announcer| announcer.sent_to(session.subscriber.device));
            }
            () = session.subscriber.presence_wake.notified() => main.datagrams.presence(),
            () = session.subscriber.watch_again.notified(), if main.watch_again.is_none() => {
                main.watch_again = Some(Instant::now() + WATCH_AGAIN);
            }
            () = until(main.watch_again), if main.watch_again.is_some() => {
                main.watch_again = None;
                tasks.spawn(Box::pin(control::watch_again(session.clone())));
            }
            Ok(()) = wave.changed(), if main.drain.is_none() => main.queue_to_leave(wave.borrow_and_update().as_ref()),
            () = until(main.go.map(|turn| turn.at)), if main.go.is_some() => outgoing.answer(main.start_to_leave().to_frame()),
            () = until(main.drain), if main.drain.is_some() => {
                session.subscriber.link.close(ErrorCode::GoingAway, "the node is leaving");
                break connection.closed().await;
            }
        }
    };
    if registered.is_some() && is_goodbye(main.state, &ended) {
        edge.hub.goodbye(session.account(), session.subscriber.session);
    }
    tasks.shutdown().await;
}

/// Whether a session ended so that its account need not stay online until its lease expires.
fn is_goodbye(state: ClientState, ended: &TransportError) -> bool {
    state == ClientState::Leaving || matches!(ended, TransportError::Closed { code: ErrorCode::None, .. })
}

fn close_after_refusal(session: &Session, failed: Failed) {
    if let Some((code, reason)) = failed.verdict() {
        session.subscriber.link.close(code, &reason);
    }
}

fn close_after_panic(session: &Session, joined: Result<(), tokio::task::JoinError>) {
    if joined.is_err_and(|error| error.is_panic()) {
        tracing::error!(session = %session.subscriber.session, "a stream's task panicked");
        session.subscriber.link.close(ErrorCode::Internal, "internal error");
    }
}

/// Starts the work that takes a registered session as proof that its device is still logged in.
/// Early data proves nothing, because it can be a replay.
fn start_tasks(session: &Session, has_default_groups: bool, tasks: &mut JoinSet<()>) {
    if !has_default_groups {
        tasks.spawn(Box::pin(default_groups::join_all(session.node.clone(), session.actor())));
    }
    if let Some(push) = session.edge.config.push.clone() {
        let device = session.subscriber.device;
        tasks.spawn(Box::pin(async move { push.reclaim(device).await }));
    }
}

fn go_away(edge: &Shared, stay: Duration) -> GoAway {
    edge.stats().sessions_told_to_go.inc();
    GoAway {
        code: ErrorCode::GoingAway,
        deadline_ms: u32::try_from(stay.as_millis()).unwrap_or(u32::MAX),
        alternatives: edge.alternatives(),
    }
}

/// Waits for the next announcement. `None` for a session that gets none.
async fn next_pins(pins: &mut Option<tokio::sync::watch::Receiver<Option<Pins>>>) -> Option<Pins> {
    let pins = pins.as_mut()?;
    pins.changed().await.ok()?;
    pins.borrow_and_update().clone()
}

/// Sleeps until `at`, or for ever if there is none. Boxed, because a timer is large and seldom set.
async fn until(at: Option<Instant>) {
    match at {
        Some(at) => Box::pin(tokio::time::sleep_until(at)).await,
        None => std::future::pending().await,
    }
}

struct Main {
    session: Arc<Session>,
    control: Control,
    requests: FuturesUnordered<BoxFuture<'static, Response>>,
    datagrams: Datagrams,
    state: ClientState,
    /// When the server closes the connection, after it has sent `GoAway`.
    drain: Option<Instant>,
    /// When to send `GoAway`.
    go: Option<Turn>,
    /// When to check again who shows their presence to the account.
    watch_again: Option<Instant>,
}

impl Main {
    fn new(session: &Arc<Session>, control: Control) -> Self {
        Self {
            datagrams: Datagrams::new(session.clone()),
            session: session.clone(),
            control,
            requests: FuturesUnordered::new(),
            state: ClientState::Foreground,
            drain: None,
            go: None,
            watch_again: None,
        }
    }

    /// Takes a place in the queue for `GoAway`, or leaves the queue if the node no longer drains.
    fn queue_to_leave(&mut self, wave: Option<&Wave>) {
        self.go = wave.map(Wave::turn);
    }

    /// Returns the `GoAway` frame and sets the time at which the connection is closed.
    fn start_to_leave(&mut self) -> GoAway {
        let stay = self.go.take().and_then(|turn| turn.stay);
        self.drain = stay.map(|stay| Instant::now() + stay);
        go_away(&self.session.edge, stay.unwrap_or(STAY))
    }

    fn frame(&mut self, frame: RawFrame) -> Result<(), Violation> {
        let Some(frame) = ControlUp::decode(frame)? else { return Ok(()) };
        match self.control.on_frame(frame)? {
            ControlUp::Request(request) => {
                self.session.edge.stats().requests.inc();
                self.requests.push(Box::pin(dispatch::answer(self.session.clone(), request)));
            }
            ControlUp::Suspend(Suspend { state }) => self.set_state(state),
            // The protocol machine rejects a second `Hello`.
            ControlUp::Hello(_) => {}
        }
        Ok(())
    }

    /// Closes the connection of a client that has ended its control stream. The client is leaving,
    /// although the server may never see its own close of the connection.
    fn client_left(&mut self, reason: &str) {
        self.state = ClientState::Leaving;
        self.session.subscriber.link.close(ErrorCode::None, reason);
    }

    fn control_failed(&mut self, error: &TransportError) {
        if let Some((_, reason)) = control_stream_error(error) {
            self.client_left(&reason);
        }
    }

    /// Records the state of the app and updates presence. In the background a session keeps its
    /// lease until it expires, because users often return soon.
    fn set_state(&mut self, state: ClientState) {
        let hub = &self.session.edge.hub;
        let subscriber = &self.session.subscriber;
        self.state = state;
        self.session.writes.set_foreground(state == ClientState::Foreground);
        match state {
            ClientState::Foreground => hub.beat(subscriber.account, subscriber.session),
            ClientState::Leaving => hub.goodbye(subscriber.account, subscriber.session),
            _ => hub.background(subscriber.account, subscriber.session),
        }
    }
}

type Serving = BoxFuture<'static, Result<(), ReadError>>;

fn stream(session: Arc<Session>, send: SendStream, recv: RecvStream) -> impl Future<Output = ()> + Send {
    let opened = Box::pin(opened(session.clone(), send, recv));
    async move {
        let result = match opened.await {
            Ok(Some((stream_type, serving))) => {
                let result = serving.await;
                session.streams.lock().ended(stream_type);
                result
            }
            Ok(None) => Ok(()),
            Err(error) => Err(error),
        };
        if let Err(ReadError::Violation(violation)) = result {
            session.fail(&violation);
        }
    }
}

/// Reads the type of a stream. Returns the future that serves it, unless it is refused.
async fn opened(
    session: Arc<Session>,
    send: SendStream,
    recv: RecvStream,
) -> Result<Option<(StreamType, Serving)>, ReadError> {
    let mut incoming =
        Incoming::new(recv, session.limits.frame as usize, session.confirmed.passage(), session.inflow.clone());
    let mut outgoing = Outgoing::new(send);
    let Some(stream_type) = incoming.stream_type().await? else { return Ok(None) };
    let admission = session.streams.lock().accept(stream_type)?;
    match admission {
        Admission::Serve(stream_type) => {
            let serving = serving(session, stream_type, incoming, outgoing);
            Ok(Some((stream_type, serving)))
        }
        Admission::Stop(code) => {
            incoming.stop(code);
            outgoing.reset(code);
            Ok(None)
        }
    }
}

fn serving(session: Arc<Session>, stream_type: StreamType, incoming: Incoming, mut outgoing: Outgoing) -> Serving {
    let edge = session.edge.clone();
    let duplex = move |priority: i32, kind: StreamKind| {
        outgoing.set_priority(priority);
        Box::new(Duplex { incoming, outgoing, counted: Counted::new(&edge.stats().streams[kind as usize]) })
    };
    match stream_type {
        StreamType::Conversation => {
            let duplex = duplex(priority::CONVERSATION, StreamKind::Conversation);
            Box::pin(conversation::serve(session, duplex))
        }
        StreamType::Inbox => {
            let duplex = duplex(priority::INBOX, StreamKind::Inbox);
            Box::pin(inbox::serve(session, duplex))
        }
        StreamType::Fetch => {
            let duplex = duplex(priority::FETCH, StreamKind::Fetch);
            Box::pin(fetch::serve(session, duplex))
        }
        // The protocol machine refuses all other types.
        _ => Box::pin(std::future::ready(Ok(()))),
    }
}
