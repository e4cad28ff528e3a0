//! The devices of this world: their apps, their clocks, and their link to the server.
//!
//! The disk answers at once. So after each event, the store has all that the core knows.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::mpsc::{self, Receiver};
use std::task::{Context, Poll, Waker};

use rove_client_core::api::{Api, Shell as _};
use rove_client_core::client::{Action, Client, Command, Event as ClientEvent, FeedId, Shows};
use rove_client_core::encryption::{KeysCommand, Rules};
use rove_client_core::feed::timeline::End;
use rove_client_core::files::TransferAnswer;
use rove_client_core::messages::timeline::TimelineItem;
use rove_client_core::storage::store::{AccountRow, Change, Fact};
use rove_core::command::Actor;
use rove_mls::OpenMls;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, WriterId};
use rove_protocol::message::{self, Body as _};
use rove_protocol::registry::{ContentType, ErrorCode};

use super::judge::check_bytes;
use super::mls::{Operation, Watched};
use super::screen::Screen;
use super::world::{Connection, Event, World};
use super::{Broken, Bug, Checked};
use crate::device::{DeviceRequest, Handset, Process, options};
use crate::node::EPOCH_MS;

/// More items than a log of a run has.
pub(super) const ITEMS: usize = 1_000;
pub(super) const FEED: FeedId = FeedId(1);
/// A user gives up a call after this time. No answer of the server takes so long.
const TIMEOUT_MS: u64 = 5_000;

/// What the judge follows during one run of a device's program.
pub(super) struct WatchedApp {
    pub(super) operations: Receiver<Operation>,
    /// The conversation that the app has open, with the items of its feed.
    pub(super) feed: Option<(ConversationId, Vec<TimelineItem>)>,
}

pub(super) struct Device {
    /// The id of the device is its index plus 1.
    pub(super) actor: Actor,
    pub(super) handset: Handset,
    /// `None` while the device is switched off.
    pub(super) app: Option<WatchedApp>,
    pub(super) screen: Screen,
}

pub(super) fn poll<F: Future>(future: Pin<&mut F>) -> Option<F::Output> {
    match future.poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

/// Returns whether a store with a planted bug leaves out a change.
fn is_skipped(change: &Change, bug: Option<Bug>) -> bool {
    match (change, bug) {
        (Change::Erase { .. }, Some(Bug::TextsKept))
        | (Change::Fact(Fact::RemovedDevices(_)), Some(Bug::RemovalsForgotten)) => true,
        (Change::Event { encoded, .. }, Some(Bug::NoticesDropped)) => {
            message::Event::decode_body(encoded.clone()).is_ok_and(|event| event.content_type == ContentType::Notice)
        }
        _ => false,
    }
}

impl World {
    /// Logs a new device in, and starts it. Returns its index.
    pub(super) fn log_in(&mut self, account: AccountId) -> Checked<usize> {
        let at = self.devices.len();
        let actor = Actor { account, device: DeviceId(at as u64 + 1) };
        let screen =
            Screen { me: account, asks: self.rng.chance(700), unconfirmed_ms: self.denied_ms, ..Screen::default() };
        self.devices.push(Device {
            actor,
            handset: Handset::new(actor, WriterId(self.rng.bytes())),
            app: None,
            screen,
        });
        let rows = &mut self.devices[at].handset.disk.written;
        rows.apply(&Change::Account(Box::new(AccountRow { access_token: "access".to_owned(), ..rows.account() })));
        self.note(at, format_args!("belongs to account {account}"));
        self.start(at)?;
        Ok(at)
    }

    /// Starts the program of a device, unless it runs.
    pub(super) fn start(&mut self, at: usize) -> Checked {
        let device = &mut self.devices[at];
        let bug = self.options.bug;
        if device.handset.is_on() {
            return Ok(());
        }
        // Few packages make a run cheap. The times are the real ones.
        let mut rules = Rules::default();
        (rules.packages, rules.few_packages, rules.short_log) = (1, 0, 10);
        rules.pins_handles = bug != Some(Bug::HandlesUnpinned);
        device.screen.views.values_mut().for_each(|view| view.commits_ms.clear());
        let (judge, operations) = mpsc::channel();
        let mls = Box::new(Watched { real: OpenMls::new(), bug, judge });
        let core =
            Client::with_encryption(options(&[NodeId(1)], 0, 6), device.handset.disk.written.load(), mls, rules)?;
        device.handset.start(core, self.rng.any());
        device.app = Some(WatchedApp { operations, feed: None });
        let asks = device.screen.asks && bug != Some(Bug::NeverAsks);
        self.command(at, Command::Keys(KeysCommand::AskAboutReaders(asks)))?;
        self.note(at, "starts");
        self.command(at, Command::Start)
    }

    pub(super) fn kill(&mut self, at: usize) {
        if self.devices[at].app.take().is_none() {
            return;
        }
        self.note(at, "stops");
        for session in self.devices[at].handset.kill() {
            self.server.hang_up(session);
        }
    }

    /// Ends the connections of a device, which notices it.
    pub(super) fn cut(&mut self, at: usize) -> Checked {
        self.devices[at].handset.clear_timer();
        for (connection, session) in self.devices[at].handset.cut() {
            self.server.hang_up(session);
            self.handle(at, ClientEvent::ConnectionLost { connection, code: ErrorCode::Timeout, by_peer: false })?;
        }
        self.handle(at, ClientEvent::Woke)
    }

    /// Opens a conversation in the app, and scrolls to its beginning.
    pub(super) fn open(&mut self, at: usize, id: ConversationId) -> Checked {
        if let Some((old, _)) = self.devices[at].app.as_mut().and_then(|app| app.feed.take()) {
            self.command(at, Command::CloseFeed(FEED))?;
            self.command(at, Command::Release(old))?;
        }
        self.command(at, Command::Open(id))?;
        self.command(at, Command::OpenFeed(FEED, Shows::Timeline(id)))?;
        if let Some(app) = &mut self.devices[at].app {
            app.feed = Some((id, Vec::new()));
        }
        self.command(at, Command::More(FEED, End::Older, ITEMS))
    }

    /// Returns the clock of all devices.
    fn clock_ms(&self) -> u64 {
        let lag_ms = if self.options.bug == Some(Bug::ServerClock) { self.denied_ms } else { 0 };
        self.now_ms() - EPOCH_MS - lag_ms
    }

    /// Returns the process of a running device, with the present time.
    pub(super) fn process(&self, at: usize) -> Option<Process> {
        let process = self.devices[at].handset.process()?.clone();
        process.set_time(self.clock_ms() * 1_000);
        Some(process)
    }

    pub(super) fn look<T>(&self, at: usize, look: impl FnOnce(&Client) -> T) -> Option<T> {
        self.process(at).map(|process| process.look(look))
    }

    pub(super) fn command(&mut self, at: usize, command: Command) -> Checked {
        drop(self.process(at).map(|process| process.call(command)));
        self.work(at)
    }

    pub(super) fn handle(&mut self, at: usize, event: ClientEvent) -> Checked {
        if let Some(process) = self.process(at) {
            process.handle(event);
        }
        self.work(at)
    }

    /// Makes a call of the app, and runs the world until it returns. `None` if it fails.
    pub(super) fn call<T>(
        &mut self,
        at: usize,
        call: impl AsyncFnOnce(Api<Process>) -> Result<T, rove_client_core::error::Error>,
    ) -> Checked<Option<T>> {
        let Some(process) = self.process(at) else { return Ok(None) };
        let mut future = Box::pin(call(Api(process)));
        let until_ms = self.now_ms() + TIMEOUT_MS;
        while self.process(at).is_some() && self.now_ms() < until_ms {
            let result = poll(future.as_mut());
            self.work(at)?;
            if let Some(result) = result {
                return Ok(result.inspect_err(|error| self.note(at, format_args!("tells its user: {error}"))).ok());
            }
            self.run_for(5)?;
        }
        drop(future);
        self.note(at, "gives up a call");
        self.work(at).map(|()| None)
    }

    /// Carries out the actions of a core, lets the judge look at the device, and sets its timer.
    fn work(&mut self, at: usize) -> Checked {
        while self.carry_out_all(at)? {
            self.judge(at)?;
        }
        let clock_ms = self.clock_ms();
        if let Some((due_ms, delay_ms)) = self.devices[at].handset.set_timer(clock_ms) {
            self.queue.after(delay_ms * 1_000, Event::Wake(at, due_ms));
        }
        Ok(())
    }

    /// Returns whether the app may show something new.
    pub(super) fn carry_out_all(&mut self, at: usize) -> Checked<bool> {
        let Some(process) = self.process(at) else { return Ok(false) };
        let mut has_news = false;
        while let Some(action) = process.next_action() {
            self.count_action()?;
            self.log.add(self.queue.now_us(), at as u64 + 1, &action);
            has_news |= matches!(action, Action::Write(_) | Action::Updated(_));
            self.carry_out(at, &process, action)?;
        }
        Ok(has_news)
    }

    fn carry_out(&mut self, at: usize, process: &Process, action: Action) -> Checked {
        let Device { actor, handset, screen, .. } = &mut self.devices[at];
        let mut events = VecDeque::new();
        match &action {
            // A lie that breaks the rules of a stream would test nothing else.
            Action::Disconnect { code, .. } if ![ErrorCode::None, ErrorCode::Timeout].contains(code) => {
                return Err(Broken("sound", format!("d{} closes a connection with the code {code}", actor.device)));
            }
            Action::Transmit { bytes, .. } => check_bytes(bytes, actor.device)?,
            Action::Transfer { id, request } => {
                check_bytes(format!("{} {:?}", request.path, request.headers).as_bytes(), actor.device)?;
                let created = TransferAnswer { status: 201, offset: Some(0), ..TransferAnswer::default() };
                events.push_back(ClientEvent::Transferred { id: *id, result: Ok(created) });
            }
            Action::Http { call, request } => {
                let answer = Ok(self.server.devices_call(request.method));
                events.push_back(ClientEvent::HttpAnswered { call: *call, answer });
            }
            _ => {}
        }
        match handset.carry_out(action, &mut events)? {
            Some(DeviceRequest::Dial { connection, .. }) => {
                let session = self.connections.len() as u64;
                self.connections.insert(session, Connection { device: at, ..Connection::default() });
                self.server.connect(session, *actor);
                handset.dialled(connection, Some(session), &mut events);
                events.push_back(ClientEvent::Connected { connection, early: None });
            }
            Some(DeviceRequest::HangUp(session)) => self.server.hang_up(session),
            Some(DeviceRequest::Send(session, message)) => self.send_up(session, message),
            Some(DeviceRequest::Write(changes)) => {
                for change in changes.iter().filter(|change| !is_skipped(change, self.options.bug)) {
                    screen.stored(change, actor.device);
                    handset.disk.apply(change);
                }
                events.push_back(ClientEvent::Stored(Ok(())));
            }
            Some(DeviceRequest::StrayAnswer(_)) | None => {}
        }
        for event in events {
            process.handle(event);
        }
        Ok(())
    }
}
