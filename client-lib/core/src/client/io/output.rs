//! The events by which a part tells the others of a change. [`relay`](crate::client::relay) passes
//! them on.

use std::sync::Arc;

use rove_protocol::message::Limits;
use rove_protocol::registry::ErrorCode;

use super::Waiting;
use crate::client::{Action, ConnectionId, StreamId};
use crate::error::Error;
use crate::files::AvatarId;
use crate::storage::store::Change;

/// An action for the shell, or an event of the part that the variant names.
#[derive(Debug)]
pub(crate) enum Output {
    Action(Action),
    Link(LinkEvent),
    Account(AccountEvent),
    Conversations(ConversationsEvent),
    Store(StoreEvent),
}

#[derive(Debug)]
pub(crate) enum LinkEvent {
    /// A connection has sent `Hello` for the session, and has opened this inbox stream. Further
    /// streams may follow before `Welcome`.
    Began(ConnectionId, StreamId),
    Welcomed(Session),
    /// The connection of [`Self::Began`] and its streams are gone, if there was one.
    Ended,
    /// The node has answered the heartbeat that was sent at this time.
    Answered {
        sent_ms: u64,
        inbox_version: u64,
    },
    NetworkChanged,
    /// The session continues from a new address, on a fast link, and the user waits for messages.
    Migrated,
    /// A pause is over.
    Resumed,
    /// The client will never connect again.
    Closed(ErrorCode),
}

/// The facts about a session that the other parts need.
#[derive(Debug, Clone)]
pub(crate) struct Session {
    pub(crate) id: ConnectionId,
    pub(crate) control: StreamId,
    pub(crate) limits: Limits,
    /// The server's clock at `welcomed_at_ms`; 0 if the server does not tell it.
    pub(crate) server_time_ms: u64,
    pub(crate) welcomed_at_ms: u64,
}

#[derive(Debug)]
pub(crate) enum AccountEvent {
    /// The device has signed up or logged in.
    Entered,
    /// Whether the app has asked for a log-out or a deletion, so that a revocation is expected.
    Leaving(bool),
    /// Only the session can get new tokens. The answer is for [`NEW_TOKENS`](super::NEW_TOKENS).
    NeedsTokens,
    AvatarChanged(Option<AvatarId>),
    RemovedDevicesChanged,
    /// The search for removed devices that have returned is over, or has failed.
    DevicesChecked,
}

#[derive(Debug)]
pub(crate) enum ConversationsEvent {
    /// Frames were sent that the node must answer.
    Awaits,
    /// A conversation with a stream has an event of this age, or typing.
    Active { age_ms: u64 },
    /// An upload needs a round trip now, even if other heartbeats are unanswered.
    NeedsRoundTrip,
    /// A command needs the node's inbox version, which the answer to a heartbeat has.
    NeedsInboxVersion,
    /// The server no longer accepts this access token. The answer is for [`RENEW`](super::RENEW).
    TokenRefused(String),
    /// A device that the user has removed may be back.
    DoubtsDevices,
}

#[derive(Debug)]
pub(crate) enum StoreEvent {
    Stored(Arc<Vec<Change>>),
    AccountNotStored(Error),
    /// The changes of a command are in the store.
    Written(Waiting),
    NotWritten(Waiting, Error),
}
