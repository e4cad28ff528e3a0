//! The state of the connection.

use rove_client::ConnectionState as RustState;

use crate::code::ErrorCode;
use crate::types::signed;

/// The status of the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum ConnectionStatus {
    /// The client is connecting.
    Connecting,
    /// The client is connected. The conversations are up to date, or will be in a moment.
    Connected,
    /// The client waits before the next attempt to connect. Most apps show nothing during the first
    /// seconds.
    Disconnected,
    /// The app has paused the client.
    Paused,
    /// The client is closed permanently. With the code `ErrorCode::None`, the app has closed it.
    /// With another code, the device was logged out: call `Client::log_out`, which empties the
    /// store, and show the log-in screen.
    Closed,
}

/// The transport of a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Carrier {
    /// QUIC over UDP.
    Quic,
    /// A WebSocket over TCP, because UDP does not work. The client returns to QUIC by itself.
    WebSocket,
}

/// The state of the connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Record)]
pub struct ConnectionState {
    pub status: ConnectionStatus,
    /// The reason why there is no connection. `ErrorCode::None` if there is one.
    pub code: ErrorCode,
    /// The time from the start of this state to the next attempt, in milliseconds.
    pub retry_in_ms: i64,
    /// The transport of the session, if the client is connected.
    #[uniffi(default = None)]
    pub carrier: Option<Carrier>,
}

impl From<&RustState> for ConnectionState {
    fn from(state: &RustState) -> Self {
        let (status, code, retry_in_ms) = match state {
            RustState::Connecting => (ConnectionStatus::Connecting, ErrorCode::None, 0),
            RustState::Connected { .. } => (ConnectionStatus::Connected, ErrorCode::None, 0),
            RustState::Disconnected { code, retry_in_ms } => {
                (ConnectionStatus::Disconnected, (*code).into(), signed(*retry_in_ms))
            }
            RustState::Paused => (ConnectionStatus::Paused, ErrorCode::None, 0),
            RustState::Closed { code } => (ConnectionStatus::Closed, (*code).into(), 0),
        };
        let carrier = match state {
            RustState::Connected { carrier: rove_client::Carrier::Quic, .. } => Some(Carrier::Quic),
            RustState::Connected { carrier: rove_client::Carrier::WebSocket, .. } => Some(Carrier::WebSocket),
            _ => None,
        };
        Self { status, code, retry_in_ms, carrier }
    }
}
