//! The client of one device. It makes all decisions, and has no I/O and no clock.
//!
//! The code around it, the *shell*, works in a loop:
//!
//! 1. It gives an event to [`Client::handle`], such as a command of the app or received bytes.
//! 2. It carries out the actions that [`Client::poll_action`] returns, until there are no more.
//! 3. It waits for the next event, at most until [`Client::next_wake_ms`]. Then it sends
//!    [`Event::Woke`]. Too early or too late does no harm.
//!
//! An action may be carried out at once. If it must wait for the disk, it is returned after the
//! event that ends the wait.
//!
//! After each event, the client checks everything that may be due (`advance_…`). So no work depends
//! on a notification that may be lost.
//!
//! The client consists of three parts. No part imports another one. A part acts
//! through `io`, and tells the others of a change by an event. [`Client`] only passes events on.
//!
//! | module | contents |
//! |---|---|
//! | `link` | the part that keeps one session: connections, carriers, liveness, roaming, pauses |
//! | `account` | the part that calls the HTTP API: login, devices, tokens |
//! | `conversations` | the part for messages, files, names, and the lists of the app |
//! | `io` | the time, random numbers, streams and writes, and the events between the parts |
//! | `event` | the events, commands and actions of the shell |
//! | `commands`, `frames`, `relay` | which part gets a command, a frame, or the event of a part |
//! | `queries`, `data` | the state that the shell may read |
//! | `decisions` | the removed devices, the undone blocks and a logout, for the keys and the calls |
//! | `outages` | the reason why there is no session |
//! | `quiet` | the acknowledgements of QUIC that answer heartbeats |
//! | `trace` | the record of the connection, for app developers |

mod account;
mod backend;
mod commands;
mod conversations;
mod data;
pub(crate) mod decisions;
mod event;
mod frames;
mod io;
mod link;
mod lost;
mod outages;
mod queries;
mod quiet;
mod relay;
mod trace;
mod trust;

use std::collections::VecDeque;
use std::mem::take;

pub use self::trust::Trust;
use crate::clock::{Clock, Uptime};
use crate::connection::carriers::Carriers;
use crate::encryption::{Keyring, Mls, Rules};
use crate::error::Error;
pub use crate::ids::{CallId, ConnectionId, StreamId};
pub use crate::storage::map::{Query, Rows};
pub use crate::storage::store::Expiring;
use crate::storage::store::Loaded;
use account::Account;
pub use account::{Credentials, IdTokenLogIn, LogInMethods, PasswordChange, Proof};
pub use backend::{BackendView, streamed_changes};
use conversations::Conversations;
use conversations::features::encryption;
pub use conversations::{Conversation, ConversationQuery, FeedId, Filter, ItemChange, Shows};
pub use event::{Action, Answer, Command, Early, Event, Note, Now};
use io::Io;
use link::Link;
pub use link::SLEPT_MS;
use outages::Outages;
pub use quiet::QuietHeartbeat;
pub use trace::{TRACE_ENTRIES, TraceEntry, TraceEvent};

/// More than a user writes offline in one conversation, for example on a flight. With the longest
/// messages, 16 KiB each, this is 16 MiB of store.
pub const OUTBOX_POSTS: usize = 1_000;
/// About 20 screens: the user can scroll for a while, and a phone on a slow link can load them.
pub const INITIAL_EVENTS: u64 = 1_000;

#[derive(Debug, Clone)]
pub struct Options {
    /// The name and version of the app, for the operator's logs.
    pub name: String,
    /// The nodes that the app names, `host:port`. At least one.
    pub nodes: Vec<String>,
    pub foreground: bool,
    /// The maximum number of queued posts in one conversation.
    pub outbox_posts: usize,
    /// How many events to load when a conversation is opened for the first time.
    pub initial_events: u64,
    /// The longest wait between two attempts to connect, in milliseconds.
    pub max_backoff_ms: u64,
    pub carriers: Carriers,
    /// The first interval between tries of QUIC while the session is on a WebSocket, in
    /// milliseconds. Usually [`QUIC_RETRY_MS`](crate::connection::carriers::QUIC_RETRY_MS).
    pub quic_retry_ms: u64,
}

/// One device of one account. See the [module](self).
#[derive(Debug)]
pub struct Client {
    io: Io,
    link: Link,
    account: Account,
    conversations: Conversations,
    outages: Outages,
    actions: VecDeque<Action>,
}

impl Client {
    /// The client connects after [`Command::Start`]. A store with [`Loaded::keys`] needs
    /// [`Client::with_encryption`].
    pub fn new(options: Options, mut loaded: Loaded) -> Self {
        let account = Account::new(loaded.account.take().unwrap_or_default());
        let nodes = loaded.nodes.clone();
        let networks = take(&mut loaded.networks_without_udp);
        let awaits_list = loaded.awaits_list;
        let mut io = Io::new(loaded.restored_ms);
        io.decisions = take(&mut loaded.decisions);
        let newest = loaded.conversations.iter().map(|row| row.last_message_id).max();
        io.clock = Clock::load(loaded.clock, newest.unwrap_or_default());
        for id in &loaded.outdated {
            io.write_row(*id);
        }
        let mut conversations = Conversations::new(&options, loaded);
        conversations.base.table.set_account(account.row());
        if awaits_list {
            conversations.base.exchange.inbox.await_list();
        }
        let link = Link::new(options, nodes, networks);
        Self { io, link, account, conversations, outages: Outages::default(), actions: VecDeque::new() }
    }

    /// Creates a client that can take part in encrypted conversations. It needs the feature
    /// `encryption`. Fails if [`Loaded::keys`] are damaged.
    pub fn with_encryption(
        options: Options,
        mut loaded: Loaded,
        mls: Box<dyn Mls>,
        rules: Rules,
    ) -> Result<Self, Error> {
        let rows = take(&mut loaded.keys);
        let mut client = Self::new(options, loaded);
        conversations::lost::load(&mut client.conversations.base.table, &rows);
        let keyring = Keyring::load(mls, rules, rows)?;
        client.conversations.encryption.set_keyring(&mut client.conversations.base, keyring);
        decisions::exclude_removed_devices(&client.io, &mut client.conversations.base.table);
        Ok(client)
    }

    /// Lets received events and cursors wait up to 250 ms for a common transaction. This is for a
    /// store whose transactions are expensive. Posts, drafts, keys and erasures never wait.
    pub fn merge_writes(&mut self) {
        self.io.merge_writes();
    }

    /// Like [`Client::handle`], for a system that tells its uptime. Messages are then erased
    /// offline also after a time in which the program did not run. `uptime` is rarely called.
    pub fn handle_with_uptime(&mut self, event: Event, now: Now, uptime: &dyn Fn() -> Option<Uptime>) {
        self.io.clock.offer_uptime(now.clock_ms, now.wall_ms, uptime);
        self.handle(event, now);
    }

    /// Handles an event. [`Client::poll_action`] returns the actions that follow from it.
    pub fn handle(&mut self, event: Event, now: Now) {
        let Self { io, link, account, conversations, .. } = self;
        let before = io.set_now(now);
        link.notice_sleep(io, before);
        if matches!(event, Event::Command { command: Command::Close | Command::Pause, .. }) && !link.is_stopping() {
            conversations.expiry.stop(io);
        }
        match event {
            Event::Command { call, command } => {
                self.command(call, command, None);
                self.conversations.resume_loads(&mut self.io, false);
            }
            Event::Dialing { connection } => link.dialing(io, connection),
            Event::Reached { connection } => link.reached(io, connection),
            Event::Connected { connection, early } => link.connected(io, connection, early, account.row()),
            Event::HandshakeDone { connection, early_accepted } => {
                link.handshake_done(io, connection, early_accepted, account.row());
            }
            Event::Outage { connection, outage } => self.outages.reported(io, connection, outage),
            Event::ConnectionLost { connection, code, by_peer } => link.connection_lost(io, connection, code, by_peer),
            Event::Received { stream, bytes } => self.received(stream, &bytes),
            Event::Sent { stream } => self.sent(stream),
            Event::StreamEnded { stream, code } => self.stream_ended(stream, code),
            Event::Datagram { connection, bytes } => self.datagram(connection, bytes),
            Event::Stored(result) => io.stored(result, link.closed().is_none()),
            Event::Read { call, rows } => {
                if let Some(read) = io.end_read(call) {
                    let rows = rows.map(|rows| io.with_unstored(read, rows));
                    conversations.read(io, call, rows);
                }
            }
            Event::HttpAnswered { call, answer } => {
                if let Some(ended) = account.http_answered(io, call, answer) {
                    account.continue_with(io, ended);
                }
            }
            Event::TransferProgress { id, sent } => conversations.files.transfer_progress(io, id, sent),
            Event::Transferred { id, result } => {
                conversations.files.transferred(io, id, result, link.unanswered_heartbeat_ms());
            }
            Event::Rebound { connection } => link.rebound(io, connection),
            Event::ProbeAnswered { id, node } => link.probe_answered(io, id, node),
            Event::NodeFailed { node } => link.avoid(io, &node),
            Event::Woke => {}
        }
        self.relay();
        self.io.cancel_wake();
        if !self.link.is_asleep() {
            self.advance();
        }
        self.conversations.report_updates(&mut self.io);
        self.relay();
    }

    /// Lets each part do the work that is due. A part first gets the events of the others.
    fn advance(&mut self) {
        let presence_version = self.conversations.base.table.profiles().presence().version();
        self.link.advance_liveness(&mut self.io, self.conversations.base.exchange.inbox.version(), presence_version);
        self.link.set_portal(&self.io, self.outage().is_some_and(crate::error::Outage::may_need_network_log_in));
        self.link.advance_connections(&mut self.io);
        self.relay();
        let nodes = (!self.link.is_stopping()).then(|| self.link.nodes());
        self.conversations.advance(&mut self.io, nodes, &self.account.row().access_token);
        self.link.send_foreground(&mut self.io);
        self.conversations.advance_control(&mut self.io);
        self.relay();
        self.account.advance_check(&mut self.io);
        self.account.advance(&mut self.io);
        self.link.advance_roaming(&mut self.io);
        self.relay();
        encryption::store_keys(&mut self.io, &mut self.conversations.base);
        self.io.advance_writes(|id| self.conversations.base.table.get(id).map(Conversation::stored_row));
        self.link.advance_pause(&mut self.io);
        self.relay();
        let is_busy = self.io.is_writing() || self.io.is_reading() || self.conversations.waits_to_read();
        self.link.complete_pause(&mut self.io, is_busy);
        self.conversations.advance_settling(&mut self.io);
    }

    pub fn poll_action(&mut self) -> Option<Action> {
        self.actions.pop_front()
    }

    /// Returns when to send [`Event::Woke`], as [`Now::clock_ms`].
    pub fn next_wake_ms(&self) -> Option<u64> {
        self.io.next_wake_ms()
    }
}
