//! The events that a client handles, and the actions that its shell carries out.

use std::sync::Arc;

use bytes::Bytes;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostTag, Seq, WriterId};
use rove_protocol::message::{Notify, Restore, Signal};
use rove_protocol::registry::{ErrorCode, Method};

use super::account::{Credentials, IdTokenLogIn, PasswordChange, Proof};
use super::conversations::{ConversationQuery, FeedId, ItemChange, Shows};
use super::trace::TraceEvent;
use crate::archive::LinkingCommand;
use crate::connection::probe::ProbeId;
use crate::conversation::preference::Flag;
use crate::encryption::KeysCommand;
use crate::error::{Error, Outage};
use crate::feed::timeline::End;
use crate::feed::watch::MessageWatches;
use crate::files::{FileAction, TransferAnswer, TransferFailure, TransferId, TransferRequest};
use crate::ids::{CallId, ConnectionId, StreamId};
use crate::messages::drafts::SavedDraft;
use crate::messages::timeline::{ItemId, LocalId, TimelineItem, UnavailableRange};
use crate::outbox::{Cancel, Draft, Outcome};
use crate::requests::http::{HttpFailure, HttpRequest};
use crate::storage::lost::LostCommand;
use crate::storage::map::{Query, Rows};
use crate::storage::store::Change;
use crate::types::{Carrier, ConnectionState, DeviceDetails, ExportPage, StoredEvent};

/// The time of an event, and random bytes for it.
#[derive(Debug, Clone, Copy)]
pub struct Now {
    /// Milliseconds of a monotonic clock. All decisions use this one.
    pub clock_ms: u64,
    /// Milliseconds of the Unix epoch, for display. [`clock`](crate::clock) has its role in expiry.
    pub wall_ms: u64,
    /// New random bytes for each event. Tags and writers are made of them.
    pub random: [u8; 32],
}

#[derive(Debug)]
pub enum Event {
    /// Answered by one [`Action::Done`].
    Command {
        call: CallId,
        command: Command,
    },
    /// A browser has the hash of the node's certificate, and begins its handshake of QUIC.
    Dialing {
        connection: ConnectionId,
    },
    /// A handshake has made a step: TCP or TLS is connected, or QUIC has its first answer. So the
    /// node is not dead, however slow the link is. A shell reports the steps that it can see.
    Reached {
        connection: ConnectionId,
    },
    /// Streams may be opened on a connection.
    Connected {
        connection: ConnectionId,
        /// Present if the handshake is not complete. Data that is sent now is early data (0-RTT).
        early: Option<Early>,
    },
    /// The handshake of a connection with early data is complete.
    HandshakeDone {
        connection: ConnectionId,
        /// If false, none of the connection's streams exists.
        early_accepted: bool,
    },
    /// The cause of the [`Event::ConnectionLost`] that follows, for an attempt that has not reached
    /// the server. A shell that cannot tell leaves this event out.
    Outage {
        connection: ConnectionId,
        outage: Outage,
    },
    /// A connection has ended, or could not be made. This event does not follow
    /// [`Action::Disconnect`].
    ConnectionLost {
        connection: ConnectionId,
        code: ErrorCode,
        /// Whether the server has ended it.
        by_peer: bool,
    },
    /// Bytes of a stream, in pieces of any size.
    Received {
        stream: StreamId,
        bytes: Bytes,
    },
    /// The last [`Action::Transmit`] of this stream is complete. The next one may follow.
    Sent {
        stream: StreamId,
    },
    /// The server has ended a stream, or stopped reading it.
    StreamEnded {
        stream: StreamId,
        /// `None` if the stream ended after its last frame.
        code: Option<ErrorCode>,
    },
    Datagram {
        connection: ConnectionId,
        bytes: Bytes,
    },
    /// The last [`Action::Write`] is complete: everything was written, or nothing.
    Stored(Result<(), Error>),
    Read {
        call: CallId,
        rows: Result<Rows, Error>,
    },
    HttpAnswered {
        call: CallId,
        answer: Result<Bytes, HttpFailure>,
    },
    /// The shell has sent this many bytes of a request's body. A shell that cannot tell, or cannot
    /// spread a piece over time, leaves this event out.
    TransferProgress {
        id: TransferId,
        sent: u64,
    },
    Transferred {
        id: TransferId,
        result: Result<TransferAnswer, TransferFailure>,
    },
    /// The server has checked a new address of the connection, so a NAT has made a new mapping. A
    /// shell that cannot tell leaves this event out.
    Rebound {
        connection: ConnectionId,
    },
    /// A node has answered [`Action::Probe`].
    ProbeAnswered {
        id: ProbeId,
        node: String,
    },
    /// A node has hung in a call of the HTTP API, or has answered with status 503. It becomes the
    /// last choice for calls and sessions.
    NodeFailed {
        node: String,
    },
    /// The time of [`Client::next_wake_ms`](super::Client::next_wake_ms) has come.
    Woke,
}

/// A connection before the end of its handshake.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Early {
    /// Whether the node's name has other addresses to try.
    pub has_other_addresses: bool,
}

#[derive(Debug)]
pub enum Command {
    Start,
    /// Send a goodbye and close the client. Answered when everything is in the store.
    Close,
    /// Wait until the server has acknowledged all posts and read positions, or there is no session.
    /// Posts that wait for their files do not count.
    Settle,
    /// End all connections, and stop using the store. Answered when the store may be closed. Later
    /// commands wait.
    Pause,
    Resume,
    /// The app came to the foreground, or left it.
    Foreground(bool),
    /// Whether the client watches its path also in the background. The server does not learn of it.
    Listening(bool),
    /// The shell is a browser, whose QUIC cannot move to another network. Comes before the start.
    InBrowser,
    /// The network may have changed. The client keeps a connection that answers.
    CheckPath,
    /// Name the network that the device uses, before [`Command::Start`], [`Command::Resume`] and
    /// [`Command::NetworkChanged`]. The client only compares names, to remember where UDP is
    /// blocked and how long mappings last. A shell that cannot tell networks apart leaves it out.
    SetNetwork(String),
    /// The app reports that the device has another network.
    NetworkChanged,
    /// The shell has noticed such a change by itself. The app may report it too.
    NetworkNoticed,
    /// Keep a conversation up to date until [`Command::Release`].
    Open(ConversationId),
    /// Reverse one [`Command::Open`].
    Release(ConversationId),
    /// Queue a post. [`Action::Ended`] reports its outcome.
    Post(ConversationId, Draft),
    /// Cancel a post, or dismiss a refused one.
    Cancel(ConversationId, ItemId),
    /// Change a message. If this queues a post, [`Action::Ended`] reports its outcome.
    Change(ConversationId, ItemId, ItemChange),
    /// Give this tag to the post that the command queues. With a random tag that it has chosen, an
    /// app can find out after a crash whether the post was stored.
    Tagged(PostTag, Box<Command>),
    MarkRead(ConversationId, ItemId),
    /// Report the first and the last seq on the screen, in the timeline or in a thread.
    MarkSeen(ConversationId, Option<Seq>, (Seq, Seq)),
    /// Let a timeline without pages begin at its first unread message.
    FindUnread {
        feed: FeedId,
        items: usize,
        may_fetch: bool,
    },
    /// Store text that the user has not sent yet.
    SaveDraft(ConversationId, String),
    /// Store a draft. With a second one, store only the changes since that version.
    UpdateDraft(ConversationId, Box<(SavedDraft, Option<SavedDraft>)>),
    /// Ask the server to confirm the read position soon.
    AwaitRead(ConversationId),
    Typing(ConversationId, bool),
    /// Send a signal, or drop it if there is no session.
    Signal(Signal),
    /// Open a feed of the messages that the backend is still writing.
    WatchStreamed(FeedId, ConversationId),
    /// Ask the backend to stop the streamed message with this id.
    StopStreamed(ConversationId, String),
    SetNotify(ConversationId, Notify),
    SetFlag(ConversationId, Flag, bool),
    /// Load the seqs before this one into the store, up to this number.
    FetchOlder(ConversationId, Seq, u32),
    /// Read the last items before this seq, up to this number. `u64::MAX` is the end of the log,
    /// where own pending posts follow.
    Timeline(ConversationId, Seq, usize),
    /// Load the item with this seq, from the store or the server.
    Message(ConversationId, Seq),
    /// Find the first event at or after this time, in milliseconds of the Unix epoch.
    SeqAt(ConversationId, u64),
    /// Open a feed: a list that the app receives as changes, until [`Command::CloseFeed`]. A
    /// timeline is empty until [`Command::More`].
    OpenFeed(FeedId, Shows),
    /// Open a feed of the conversations that match a query.
    OpenList(FeedId, Box<ConversationQuery>),
    /// Open a feed of single messages.
    WatchMessages(FeedId, MessageWatches),
    /// Load this many more items at one end of a feed.
    More(FeedId, End, usize),
    CloseFeed(FeedId),
    /// Read the events after this seq as they are in the log, up to this number.
    Events(ConversationId, Seq, usize),
    /// Watch the presence of exactly these accounts.
    Watch(Vec<AccountId>),
    Request(Method, Bytes),
    /// Create an account with this device as its first.
    SignUp(Credentials),
    /// Add this device to an account.
    LogIn(Credentials),
    /// Add this device to the account of an ID token. The server creates the account if it is new.
    LogInWithIdToken(IdTokenLogIn),
    /// Revoke all devices, and let the server erase the account later.
    DeleteAccount(Proof),
    /// Get the permit for a reset of the keys. Without a proof, it fails if the server needs one.
    PermitKeyReset(Option<Proof>),
    ChangePassword(PasswordChange),
    /// Set a new password with a code. It needs no account in the store.
    ResetPassword {
        code: String,
        new_password: String,
    },
    /// Replace the password reset codes. Needs the password.
    RecoveryCodes(String),
    LogInMethods,
    /// Link the identity of an ID token, or none. The password comes first.
    SetIdentity(String, Option<String>),
    /// Get a page of everything that the server has about the account.
    Export(Option<String>),
    /// Store that the user has decided to log out.
    BeginLogOut,
    LogOut,
    Devices,
    Revoke(DeviceId),
    /// Get a new access token. The server no longer accepts this one.
    Renew(String),
    /// Get a token that opens only files, and lasts for days.
    TransferToken,
    /// Set the account's avatar to a JPEG, or remove it.
    SetAvatar(Option<Bytes>),
    /// Upload a small sealed file without a post, for the picture of a group. The shell deletes the
    /// file after the answer.
    Upload(ConversationId, FileRef),
    /// Store the nodes of the cluster, best first.
    SetNodes(Vec<String>),
    /// Takes the keys that the server has announced over HTTP.
    HearPins(Box<rove_protocol::message::Pins>),
    /// Change the keys of end-to-end encryption.
    Keys(KeysCommand),
    /// A step of linking or recovery.
    Linking(LinkingCommand),
    /// Change the messages that the server has lost.
    Lost(ConversationId, LostCommand),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Done,
    /// The post is stored: its id in the timeline, and its id in the outbox.
    Queued(ItemId, LocalId),
    Cancelled(Cancel),
    Body(Bytes),
    /// The first seq in the store.
    First(Seq),
    Seq(Seq),
    Devices(Vec<DeviceDetails>),
    Exported(ExportPage),
    LogInMethods(super::account::LogInMethods),
    Token(String),
    TransferToken {
        token: String,
        expires_in_s: u64,
    },
    /// The handle of an account.
    Handle(String),
    /// When the server erases the account, in milliseconds of the Unix epoch.
    EraseAt(u64),
    /// One-time codes.
    Codes(Vec<String>),
    /// Whether the feed has reached the end of the list that the command named.
    End(bool),
    /// True if no message up to the screen is unread, and the seen reply to report to the server.
    Seen(bool, Option<Seq>),
    /// The number of unread events, if the timeline begins at its end.
    Unread(Option<usize>),
    /// Oldest first.
    Timeline(Vec<TimelineItem>),
    /// In the order of the log.
    Events(Vec<StoredEvent>),
    /// A part of a log: events and unavailable ranges, each ascending.
    Log(Vec<rove_protocol::message::Event>, Vec<UnavailableRange>),
}

/// An action for the shell. Actions for the same connection, stream or store keep their order.
/// Others are independent.
#[derive(Debug)]
pub enum Action {
    /// Connect to a node. [`Event::Connected`] or [`Event::ConnectionLost`] follows.
    Connect {
        connection: ConnectionId,
        /// `host:port`.
        node: String,
        carrier: Carrier,
        /// Whether early data may be sent over QUIC. If not, [`Event::Connected`] means that a
        /// packet has arrived after the handshake.
        resume: bool,
    },
    /// Find out whether a node can be reached with the packets of this carrier, without a
    /// handshake of TLS. [`Event::ProbeAnswered`] follows if it answers within
    /// [`PROBE_ANSWER_MS`](crate::connection::probe::PROBE_ANSWER_MS). A shell that cannot do this
    /// ignores the action.
    Probe {
        id: ProbeId,
        node: String,
        carrier: Carrier,
    },
    /// From now on, accept only the pins of this address. A TLS session of another key must not be
    /// resumed, and its HTTP connections not be used again.
    Trust {
        address: String,
    },
    /// End a connection, or an attempt to connect.
    Disconnect {
        connection: ConnectionId,
        /// The reason, for the server.
        code: ErrorCode,
    },
    Open {
        connection: ConnectionId,
        stream: StreamId,
        /// If streams compete, those with a higher priority are sent first.
        priority: i32,
    },
    /// Send bytes on a stream. The next `Transmit` for it comes after [`Event::Sent`].
    Transmit {
        stream: StreamId,
        bytes: Bytes,
    },
    /// End a stream after everything was sent, and stop reading it.
    Finish(StreamId),
    Reset(StreamId),
    /// Start or stop reading a stream. A new stream is read.
    Listen {
        stream: StreamId,
        on: bool,
    },
    /// Send a datagram. It may be lost.
    SendDatagram {
        connection: ConnectionId,
        bytes: Bytes,
    },
    /// Write these changes in one transaction. The next `Write` comes after [`Event::Stored`].
    Write(Arc<Vec<Change>>),
    /// Read a conversation's log. [`Event::Read`] follows.
    Read {
        call: CallId,
        conversation: ConversationId,
        query: Query,
    },
    /// Call the HTTP API. [`Event::HttpAnswered`] follows.
    Http {
        call: CallId,
        request: HttpRequest,
    },
    /// Send a request of an upload. [`Event::Transferred`] follows.
    Transfer {
        id: TransferId,
        request: TransferRequest,
    },
    /// Drop a request and its connection. No event has to follow.
    AbortTransfer(TransferId),
    File(FileAction),
    Done {
        call: CallId,
        result: Result<Answer, Error>,
    },
    /// The outcome of a post that was queued in this run. After an error the post stays queued:
    /// the client has closed, or a limit of the server delays the post for long.
    Ended {
        call: CallId,
        outcome: Result<Outcome, Error>,
    },
    /// The state of the connection or its outage has changed. The shell adds the round trip.
    Connection(ConnectionState),
    /// A conversation has changed, and perhaps its entry in the list.
    Updated(ConversationId),
    ListUpdated,
    PresenceUpdated,
    Note(Note),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// Another copy of this store uses its writer, so this one has a new writer.
    WriterMinted(WriterId),
    /// The cluster was restored from a backup, and the client compares its store with it.
    Restored(Restore),
    /// A new entry of [`Client::trace`](super::Client::trace).
    Traced(TraceEvent),
    StreamClosed {
        conversation: ConversationId,
        code: ErrorCode,
    },
    /// The server has refused a request that the client made by itself.
    Refused {
        method: Method,
        code: ErrorCode,
    },
}
