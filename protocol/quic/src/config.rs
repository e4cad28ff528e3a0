//! The settings of clients and servers. All carriers have the windows and stream limits of QUIC.
//!
//! The windows of all streams together fit the window of the connection, so a stream that is not
//! read blocks only itself (decision "Flow control"). quinn's defaults are an unlimited connection
//! window and 1.25 MB for each stream: hundreds of megabytes for a client that never reads.
//!
//! **The limits that a server grants may grow, but must not shrink** (RFC 9000, section 7.4.1). A
//! client that resumes with 0-RTT uses the limits of its previous connection, and the connection
//! fails if the server now grants less. This applies to [`SERVER_STREAM_WINDOW`],
//! [`limits::CREDIT_BEFORE_WELCOME`], [`limits::BIDI_STREAMS`], [`UNI_STREAMS`] and
//! [`SERVER_DATAGRAM_RECEIVE`]. Before you lower one of them, delete the TLS sessions of all nodes.

#![allow(clippy::cast_possible_truncation, reason = "the constants fit the smaller types")]

use std::sync::Arc;
use std::time::Duration;

use quinn::{AckFrequencyConfig, IdleTimeout, MtuDiscoveryConfig, ServerConfig, TransportConfig, VarInt};
use rove_protocol::limits;

/// Receive window of a stream at the server: one [`limits::FRAME`], because the server takes out
/// frames as they arrive.
pub const SERVER_STREAM_WINDOW: u32 = 32 * 1024;
/// Receive window of a stream at a client. Larger, because replayed events flow in this direction:
/// with a round trip of 100 ms, one stream replays 1.2 MiB/s.
pub const CLIENT_STREAM_WINDOW: u32 = 128 * 1024;
/// Unidirectional streams of a client. Only HTTP/3 on the same port uses them: three, and one of
/// grease.
pub const UNI_STREAMS: u32 = 4;
/// Receive window of an authenticated connection at the server: all streams together.
pub const SERVER_WINDOW: u32 = SERVER_STREAM_WINDOW * (limits::BIDI_STREAMS as u32 + UNI_STREAMS);
/// Receive window of a connection at a client: all streams together.
pub const CLIENT_WINDOW: u32 = CLIENT_STREAM_WINDOW * (limits::BIDI_STREAMS as u32 + UNI_STREAMS);
/// Unacknowledged bytes that a server keeps for one connection. Limits the memory for a slow
/// reader, and the bytes in front of an acknowledgement of a post.
pub const SERVER_SEND_WINDOW: u64 = 256 * 1024;
/// Unacknowledged bytes that a client keeps: 32 full bodies.
pub const CLIENT_SEND_WINDOW: u64 = 512 * 1024;
/// Receive window of a connection that makes one small call. The response has about 2 KiB.
pub const CALL_WINDOW: u32 = 16 * 1024;
/// Unread datagrams at a client, in bytes. With 16 KiB a third of a burst of presence was lost.
pub const CLIENT_DATAGRAM_RECEIVE: usize = 64 * 1024;
/// Unread datagrams at a server, in bytes: a heartbeat every 15 s and some typing.
pub const SERVER_DATAGRAM_RECEIVE: usize = 16 * 1024;
/// Unsent datagrams, in bytes. The presence of all watched accounts has 10 KiB. If the buffer is
/// full, the oldest datagrams are dropped.
pub const DATAGRAM_SEND: usize = 32 * 1024;
/// Packets after which a client must send an acknowledgement, if it supports
/// draft-ietf-quic-ack-frequency. Otherwise every third packet of a fan-out is an acknowledgement.
/// With 8, a window still opens steadily; lost and late packets are acknowledged at once.
pub const ACK_AFTER: u32 = 8;
pub const IDLE_TIMEOUT: Duration = Duration::from_millis(limits::IDLE_TIMEOUT_MS);
/// Round-trip time before the first measurement. The first retransmission is sent after three times
/// this value: one second with the 333 ms of RFC 9002. Mobile networks answer within 100 ms.
pub const INITIAL_RTT: Duration = Duration::from_millis(100);
/// Smallest step of the MTU discovery: more than half of the way from 1200 bytes to 1452, the
/// largest datagram on a path with an MTU of 1500. So quinn tries 1452 at once, with one probe in
/// each direction, and 1325 only if that is lost. With its default of 20 it sends four probes to
/// get from 1200 to 1436.
pub const MTU_STEP: u16 = 127;
/// Handshakes that wait to be accepted. The server refuses more. quinn's default is 65,536.
pub const MAX_INCOMING: usize = 4_096;
/// Bytes buffered for one of these connections: 0-RTT data and the flight with `Hello`.
pub const INCOMING_BUFFER: u64 = limits::CREDIT_BEFORE_WELCOME;
/// Bytes buffered for all of these connections.
pub const INCOMING_BUFFER_TOTAL: u64 = 32 * 1024 * 1024;
/// Size of the socket buffers: 20 ms of a gigabit. The operating system may grant less.
pub const UDP_BUFFER: usize = 2 * 1024 * 1024;
/// TLS sessions that a server remembers, in about 50 MB. Each handshake stores two, and each
/// resumption uses one: enough for the last 65,536 connections. Others need one more round trip.
pub const TLS_SESSIONS: usize = 131_072;
/// TLS sessions that a client remembers for one server name, which all nodes of a cluster share.
pub const CLIENT_TLS_SESSIONS: usize = 8;
/// Limit of a received WebSocket message, in bytes: the default and minimum of QMux for a record.
pub const WEBSOCKET_RECORD: usize = 16_382;
/// Size of a WebSocket's read buffer, and at which a record to send is full. An idle connection
/// keeps its buffers, and the library's default is 128 KiB for each direction.
pub const WEBSOCKET_BUFFER: usize = 4 * 1024;
/// Unsent bytes of a stream in a WebSocket. All streams together have about [`SERVER_SEND_WINDOW`].
pub const WEBSOCKET_STREAM_BUFFER: usize = 8 * 1024;
/// Growth of a window at which a WebSocket tells the peer: a quarter of the smallest window.
pub const WEBSOCKET_WINDOW_STEP: u64 = SERVER_STREAM_WINDOW as u64 / 4;
/// Limit of a datagram in a WebSocket, in bytes: about what fits a packet of QUIC.
pub const WEBSOCKET_DATAGRAM: usize = 1_200;
/// How long WebTransport and a WebSocket may take to deliver a close: some round trips.
pub const CLOSE_LINGER: Duration = Duration::from_secs(1);

fn shared() -> TransportConfig {
    let mut mtu = MtuDiscoveryConfig::default();
    mtu.minimum_change(MTU_STEP);
    let mut config = TransportConfig::default();
    config
        .max_idle_timeout(Some(IdleTimeout::from(VarInt::from_u32(IDLE_TIMEOUT.as_millis() as u32))))
        // Heartbeats keep the connection alive. A client in the background must be silent.
        .keep_alive_interval(None)
        .initial_rtt(INITIAL_RTT)
        .congestion_controller_factory(Arc::new(crate::congestion::TolerantCubicConfig::default()))
        .mtu_discovery_config(Some(mtu))
        .datagram_send_buffer_size(DATAGRAM_SEND);
    config
}

/// Returns the settings of a server's connections. They begin with the credit
/// [`limits::CREDIT_BEFORE_WELCOME`]; the server raises it to [`SERVER_WINDOW`] when it sends
/// `Welcome`.
pub fn server_transport() -> TransportConfig {
    let mut config = shared();
    let mut acks = AckFrequencyConfig::default();
    acks.ack_eliciting_threshold(VarInt::from_u32(ACK_AFTER));
    config
        .ack_frequency_config(Some(acks))
        .max_concurrent_bidi_streams(VarInt::from_u32(limits::BIDI_STREAMS as u32))
        .max_concurrent_uni_streams(VarInt::from_u32(UNI_STREAMS))
        .stream_receive_window(VarInt::from_u32(SERVER_STREAM_WINDOW))
        .receive_window(VarInt::from_u32(limits::CREDIT_BEFORE_WELCOME as u32))
        .send_window(SERVER_SEND_WINDOW)
        .datagram_receive_buffer_size(Some(SERVER_DATAGRAM_RECEIVE));
    config
}

/// Returns the settings of a client's connections. Only HTTP/3 lets a server open streams.
pub fn client_transport() -> TransportConfig {
    let mut config = shared();
    config
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .max_concurrent_uni_streams(VarInt::from_u32(UNI_STREAMS))
        .stream_receive_window(VarInt::from_u32(CLIENT_STREAM_WINDOW))
        .receive_window(VarInt::from_u32(CLIENT_WINDOW))
        .send_window(CLIENT_SEND_WINDOW)
        .datagram_receive_buffer_size(Some(CLIENT_DATAGRAM_RECEIVE));
    config
}

/// Returns the settings of a connection for one small HTTP/3 call, in a process with little memory.
pub fn call_transport() -> TransportConfig {
    let mut config = shared();
    config
        .max_concurrent_bidi_streams(VarInt::from_u32(0))
        .max_concurrent_uni_streams(VarInt::from_u32(UNI_STREAMS))
        .stream_receive_window(VarInt::from_u32(CALL_WINDOW))
        .receive_window(VarInt::from_u32(CALL_WINDOW))
        .send_window(u64::from(CALL_WINDOW))
        .datagram_receive_buffer_size(None);
    config
}

/// Makes a server store its clients' TLS sessions in `sessions`, and accept 0-RTT for them.
///
/// The caller must restrict what early data can do, with [`rove_protocol::session::EarlyFilter`].
pub fn accept_early_data(tls: &mut rustls::ServerConfig, sessions: Arc<crate::SessionStore>) {
    tls.session_storage = sessions;
    // QUIC allows only 0 and this value (RFC 9001, section 4.6.1). Flow control is the real limit.
    tls.max_early_data_size = u32::MAX;
}

/// Returns the settings of a server. `tls` has the certificate and the ALPN names (`rove/1`, `h3`).
///
/// # Errors
/// `tls` lacks TLS 1.3 or its first cipher suite, which QUIC needs.
pub fn server_config(tls: rustls::ServerConfig) -> Result<ServerConfig, crate::errors::TlsError> {
    let mut config = ServerConfig::with_crypto(Arc::new(crate::handshake::ServerTls::new(tls)?));
    config
        .transport_config(Arc::new(server_transport()))
        .migration(true)
        .max_incoming(MAX_INCOMING)
        .incoming_buffer_size(INCOMING_BUFFER)
        .incoming_buffer_size_total(INCOMING_BUFFER_TOTAL);
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stream_windows_fit_the_connection_window() {
        let streams = limits::BIDI_STREAMS as u64 + u64::from(UNI_STREAMS);
        assert!(u64::from(SERVER_STREAM_WINDOW) * streams <= u64::from(SERVER_WINDOW));
        assert!(u64::from(CLIENT_STREAM_WINDOW) * streams <= u64::from(CLIENT_WINDOW));
    }

    #[test]
    fn limits_granted_to_clients_do_not_shrink() {
        let configured = [u64::from(SERVER_STREAM_WINDOW), limits::CREDIT_BEFORE_WELCOME, limits::BIDI_STREAMS as u64];
        let published = [32 * 1024, 64 * 1024, 40];
        assert!(
            configured.iter().zip(published).all(|(configured, published)| *configured >= published),
            "{configured:?}"
        );
        const { assert!(UNI_STREAMS >= 4 && SERVER_DATAGRAM_RECEIVE >= 16 * 1024) };
    }

    #[test]
    fn hello_and_a_full_post_fit_the_credit_before_welcome() {
        assert!((limits::FRAME_BEFORE_WELCOME + limits::FRAME) as u64 <= limits::CREDIT_BEFORE_WELCOME);
    }
}
