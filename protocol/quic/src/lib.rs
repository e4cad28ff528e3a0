//! The carriers of `rove/1`, for clients and servers.
//!
//! - [`Connection`] implements the [transport](rove_protocol::transport) over QUIC, over
//!   [`webtransport`] for browsers, and over a [`websocket`] where UDP is blocked.
//! - [`config`] sets windows, limits and timeouts for both ends.
//! - [`tls`] verifies the server's certificate, by the system's roots or by pinned keys.
//! - [`SessionStore`] stores the TLS sessions of a server for 0-RTT.

mod carriers;
pub mod config;
mod congestion;
mod connection;
mod errors;
mod handshake;
mod sessions;
mod stream;
pub mod tls;
mod varint;
pub mod websocket;
pub mod webtransport;

pub use config::{accept_early_data, call_transport, client_transport, server_config, server_transport};
pub use connection::{Carrier, Connection};
pub use sessions::SessionStore;
pub use stream::{RecvStream, SendStream};
pub use tls::{TlsError, Trust, client_tls, client_tls_with, provider, rustls_config, spki_pin};

/// The path at which a client opens a session over WebTransport or a WebSocket.
pub const SESSION_PATH: &str = "/v1/session";
