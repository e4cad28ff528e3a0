//! Sessions over QUIC, WebTransport and WebSocket behave alike, and have the same limits.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use futures::future::join_all;
use rove_protocol::ids::{Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{ControlDown, ConversationDown, Heartbeat, Message as _};
use rove_protocol::registry::{ErrorCode, FrameType, StreamType};
use rove_protocol::transport::{Connection as _, ReadError, SendStream as _, TransportError};
use rove_quic::Carrier;
use rove_quic::websocket::{SUBPROTOCOL, UpgradeError};
use rove_tests::http3::{self, metric};
use rove_tests::network::Network;
use rove_tests::raw::{Raw, RawStream, text_post};
use rove_tests::{Server, carriers, people, skipped, until, within_timeout};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

/// Signs up an account, and opens its session.
async fn session(server: &Server, carrier: Carrier, handle: &str) -> (Raw, RawStream) {
    let credentials = people::credentials(server, handle).await;
    let raw = Raw::over(server, carrier).await;
    let control = raw.hello(&credentials).await;
    (raw, control)
}

/// Sends heartbeats until one is answered.
async fn beat(raw: &Raw) {
    let answered = async {
        loop {
            let mut frames = rove_protocol::frame::FrameDecoder::new(limits::DATAGRAM);
            frames.feed(&raw.connection.read_datagram().await.unwrap());
            if frames.next_frame().unwrap().unwrap().frame_type == FrameType::HeartbeatAck {
                return;
            }
        }
    };
    let mut answered = std::pin::pin!(answered);
    until("an answer to a heartbeat", async || {
        let heartbeat = Heartbeat { number: 1, inbox_version: 0, presence_version: 0 };
        raw.connection.send_datagram(heartbeat.to_frame().into());
        tokio::time::timeout(std::time::Duration::from_secs(1), &mut answered).await.is_ok()
    })
    .await;
}

#[tokio::test]
async fn rove_9_1_1_each_carrier_has_posts_datagrams_and_codes() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    assert_eq!(server.quic, server.https);
    let bob = people::credentials(&server, "bob").await;
    for (closes, carrier) in (1..).zip(Carrier::ALL) {
        let alice = people::credentials(&server, carrier.name()).await;
        let raw = Raw::over(&server, carrier).await;
        assert_eq!(raw.connection.carrier(), carrier);
        let mut control = raw.hello(&alice).await;
        let mut stream = raw.open(control.create_direct(bob.account).await, WriterId([7; 16])).await;
        // More than the credit before `Welcome`, and than the window of a stream in each direction.
        let mut last = Seq(0);
        for number in 1..=12 {
            stream.write(text_post(number, &"x".repeat(limits::BODY)).to_frame()).await;
            let ConversationDown::Posted(posted) = stream.next_answer().await else { panic!("refused") };
            assert!(std::mem::replace(&mut last, posted.seq) < posted.seq);
        }
        beat(&raw).await;
        assert_eq!(metric(&server, &format!("rove_carrier_sessions{{carrier=\"{}\"}}", carrier.name())).await, 1);

        let mut unknown = raw.stream(StreamType(0x77), b"").await;
        let reset = ReadError::Transport(TransportError::Reset(ErrorCode::UnknownStreamType));
        assert_eq!(within_timeout("the reset", unknown.frames.next()).await, Err(reset));
        let stopped = within_timeout("the stop", unknown.send.stopped()).await;
        assert_eq!(stopped, TransportError::Stopped(ErrorCode::UnknownStreamType));

        let newer = Raw::over(&server, carrier).await;
        let _control = newer.hello(&alice).await;
        assert_eq!(raw.close_code().await, ErrorCode::Replaced);
        let ended = within_timeout("the end of the control stream", control.frames.next()).await;
        assert!(matches!(ended, Err(ReadError::Transport(TransportError::Closed { .. }))), "{ended:?}");

        newer.connection.close(ErrorCode::Busy, "the client's code");
        let counted = format!("rove_sessions_closed_total{{code=\"Busy\"}} {closes}");
        until("the client's code", async || http3::metrics(&server).await.contains(&counted)).await;
    }
}

#[tokio::test]
async fn rove_9_1_2_each_carrier_has_the_deadline_and_limit_of_hello() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    join_all(Carrier::ALL.map(async |carrier| {
        let large = Raw::over(&server, carrier).await;
        let mut control = large.stream(StreamType::Control, &[0xff, 0xff, 0x0f]).await;
        assert!(within_timeout("the close", control.frames.next()).await.is_err(), "no end before the code");
        assert_eq!(large.close_code().await, ErrorCode::FrameTooLarge);
        assert_eq!(Raw::over(&server, carrier).await.close_code().await, ErrorCode::Timeout);
    }))
    .await;
}

#[tokio::test]
async fn a_stopping_node_sends_go_away_over_each_carrier() {
    let dir = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let sessions = join_all(Carrier::ALL.map(|carrier| session(&server, carrier, carrier.name()))).await;
    let stopped = tokio::task::spawn_blocking(move || server.terminate());
    join_all(sessions.into_iter().map(|(raw, mut control)| async move {
        let frame = ControlDown::decode(control.next().await.unwrap());
        assert!(matches!(frame, Ok(Some(ControlDown::GoAway(_)))), "{frame:?}");
        assert_eq!(raw.close_code().await, ErrorCode::GoingAway);
    }))
    .await;
    assert!(stopped.await.unwrap().success());
}

#[tokio::test]
async fn rove_9_2_1_requests_work_before_a_session_at_its_path_only() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    assert_eq!(carriers::webtransport(&server, "/v1/elsewhere").await.err(), Some(404));
    assert_eq!(http3::get(&server, rove_quic::SESSION_PATH).await.0, 400);
    let (raw, _control) = session(&server, Carrier::WebTransport, "alice").await;
    let opened = join_all((0..=limits::CONVERSATION_STREAMS + limits::FETCH_STREAMS).map(|_| raw.connection.open()));
    assert!(within_timeout("all other streams of a session", opened).await.iter().all(Result::is_ok));
}

#[tokio::test]
async fn rove_9_2_3_a_stalled_or_foreign_prefix_affects_only_its_stream() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (raw, _control) = session(&server, Carrier::WebTransport, "alice").await;
    let quic = raw.connection.quinn().unwrap();
    let (mut stalled, mut answer) = quic.open_bi().await.unwrap();
    stalled.write_all(&[0x40]).await.unwrap();
    let (mut foreign, _recv) = quic.open_bi().await.unwrap();
    foreign.write_all(&[0x40, 0x41, 8]).await.unwrap();
    assert_eq!(within_timeout("the rejection", foreign.stopped()).await.unwrap(), Some(0x10b_u32.into()));
    // The rest of the prefix, and an unknown type of stream.
    stalled.write_all(&[0x41, 4, 0x77]).await.unwrap();
    let code = within_timeout("the reset", answer.received_reset()).await.unwrap().unwrap();
    assert_eq!(code.into_inner(), 0x52e4_a40f_a8db + u64::from(ErrorCode::UnknownStreamType.0));

    let first = Raw::over(&server, Carrier::WebTransport).await;
    let (mut stalled, _recv) = first.connection.quinn().unwrap().open_bi().await.unwrap();
    stalled.write_all(&[0x40]).await.unwrap();
    assert_eq!(first.close_code().await, ErrorCode::Timeout);
}

/// Sends an upgrade request by hand. Returns the stream and the head of the response.
async fn upgrade(server: &Server, protocols: &str) -> (TlsStream<TcpStream>, String) {
    let mut stream = carriers::tls(server, b"").await;
    let request = format!(
        "GET /v1/session HTTP/1.1\r\nhost: localhost\r\norigin: https://elsewhere.example\r\n\
         connection: keep-alive, Upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
         sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\nsec-websocket-protocol: {protocols}\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(within_timeout("the response", stream.read_u8()).await.unwrap().into());
    }
    (stream, head)
}

#[tokio::test]
async fn rove_9_3_1_the_upgrade_needs_the_subprotocol_but_no_origin() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (_stream, head) = upgrade(&server, &format!("chat, {SUBPROTOCOL}")).await;
    assert!(head.starts_with("HTTP/1.1 101") && head.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{head}");
    assert!(head.contains(&format!("sec-websocket-protocol: {SUBPROTOCOL}\r\n")), "{head}");
    let (_stream, head) = upgrade(&server, "chat").await;
    assert!(head.starts_with("HTTP/1.1 400"), "{head}");
}

#[tokio::test]
async fn rove_9_3_3_a_large_message_is_refused_from_its_length_alone() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (mut stream, _) = upgrade(&server, SUBPROTOCOL).await;
    // The head of a masked binary message of 16,383 bytes.
    stream.write_all(&[0x82, 0xfe, 0x3f, 0xff, 0, 0, 0, 0]).await.unwrap();
    let mut answer = Vec::new();
    let _ = within_timeout("the end", stream.read_to_end(&mut answer)).await;
    assert!(String::from_utf8_lossy(&answer).contains("a record is too large"), "{answer:?}");
}

/// Returns the header of the PROXY protocol for a client at 192.0.`network`.1.
fn proxied(network: u8) -> Vec<u8> {
    [&b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c"[..], &[192, 0, network, 1, 127, 0, 0, 1, 4, 0, 4, 0]].concat()
}

#[tokio::test]
async fn websockets_count_as_sessions_of_the_network_behind_a_proxy() {
    let dir = tempfile::tempdir().unwrap();
    let server =
        Server::start_with(dir.path(), "trusted_proxies = [\"127.0.0.0/8\"]\nmax_connections_per_address = 1\n");
    let alice = people::credentials(&server, "alice").await;
    let first = Raw::from(carriers::websocket(&server, &proxied(2)).await.unwrap());
    let control = first.hello(&alice).await;
    assert_eq!(carriers::websocket(&server, &proxied(2)).await.err(), Some(UpgradeError::Refused(503)));
    assert_eq!(metric(&server, "rove_refused_total{limit=\"quic_connections_per_network\"}").await, 1);
    assert_eq!(metric(&server, "rove_refused_total{limit=\"quic_connections_per_network\"}").await, 1);
    assert_eq!(metric(&server, "rove_refused_total{limit=\"quic_connections\"}").await, 0);
    assert!(carriers::websocket(&server, &proxied(3)).await.is_ok());
    drop((first, control));
    until("a free place", async || carriers::websocket(&server, &proxied(2)).await.is_ok()).await;
}

#[tokio::test]
async fn websockets_leave_the_places_of_http_connections() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with(dir.path(), "trusted_proxies = [\"127.0.0.0/8\"]\n");
    let mut open = Vec::new();
    // A network may have 128 HTTP connections.
    for _ in 0..140 {
        open.push(carriers::websocket(&server, &proxied(2)).await.unwrap());
    }
}

/// Needs an address other than loopback, which has no limit.
#[tokio::test(flavor = "multi_thread")]
async fn one_network_gets_few_http_3_connections_without_a_session() {
    const SHARE: usize = 256;
    let network = match Network::create() {
        Ok(network) => network,
        Err(why) => return skipped("connections from another network", &why),
    };
    let dir = tempfile::tempdir().unwrap();
    let server = std::sync::Arc::new(tokio::task::block_in_place(|| {
        Server::builder(dir.path()).at(network.here.into()).start()
    }));
    let attacked = server.clone();
    let attack = network.inside.spawn(async move {
        let mut open = Vec::new();
        for _ in 0..=SHARE {
            open.push(http3::connect(&attacked).await);
        }
        open
    });
    let open = attack.await.unwrap();
    let closed = || open.iter().filter(|(_, connection)| connection.close_reason().is_some()).count();
    until("a refusal", async || closed() > 0).await;
    assert_eq!(closed(), 1);
}
