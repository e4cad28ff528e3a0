//! Tests the WebSocket carrier on a stream in memory, against itself and against the crate `qmux`.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::{Connection as _, RecvStream as _, SendStream as _, TransportError};
use rove_quic::config::{CLIENT_STREAM_WINDOW, SERVER_WINDOW};
use rove_quic::websocket::{self, SUBPROTOCOL};
use rove_quic::{Connection, RecvStream, SendStream};
use tokio::task::JoinSet;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::Role;
use web_transport_trait::{Error as _, RecvStream as _, SendStream as _, Session as _};

const REMOTE: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

async fn soon<T>(future: impl Future<Output = T>) -> T {
    tokio::time::timeout(Duration::from_secs(60), future).await.unwrap()
}

/// Returns a client, a server, and their drivers.
async fn pair() -> (Connection, Connection, JoinSet<()>) {
    let (near, far) = tokio::io::duplex(1_000);
    let (near, far) = tokio::join!(websocket::connect(near, "rove.test:1", REMOTE), websocket::answer(far, REMOTE));
    let (near, near_driver) = near.unwrap();
    let (far, far_driver) = far.unwrap();
    far.set_receive_window(SERVER_WINDOW);
    (near, far, JoinSet::from_iter([near_driver, far_driver]))
}

/// Returns bytes that need several windows of a stream.
fn pattern() -> Bytes {
    (0..=250).cycle().take(3 * CLIENT_STREAM_WINDOW as usize).collect()
}

async fn read_all(recv: &mut RecvStream) -> Vec<u8> {
    let mut all = Vec::new();
    while let Some(bytes) = recv.read().await.unwrap() {
        all.extend_from_slice(&bytes);
    }
    all
}

async fn echo((mut send, mut recv): (SendStream, RecvStream)) {
    let all = read_all(&mut recv).await;
    send.write(all.into()).await.unwrap();
}

#[tokio::test]
async fn streams_beyond_the_limit_open_when_others_have_ended() {
    let (near, far, mut tasks) = pair().await;
    tasks.spawn(async move {
        while let Ok(streams) = far.accept().await {
            echo(streams).await;
        }
    });
    let exchanges = (0..3 * limits::BIDI_STREAMS).map(async |number| {
        let (mut send, mut recv) = near.open().await.unwrap();
        let sent = pattern().slice(..number * number * 20);
        send.write(sent.clone()).await.unwrap();
        send.finish();
        assert_eq!(send.stopped().await, TransportError::Stopped(ErrorCode::None));
        assert!(read_all(&mut recv).await == sent);
    });
    soon(futures::future::join_all(exchanges)).await;
}

#[tokio::test]
async fn unread_streams_do_not_block_another_in_a_websocket() {
    let (near, far, mut tasks) = pair().await;
    let mut unread = Vec::new();
    for _ in 1..limits::BIDI_STREAMS {
        let (mut send, recv) = near.open().await.unwrap();
        send.write(Bytes::from_static(b"x")).await.unwrap();
        let (mut back, incoming) = soon(far.accept()).await.unwrap();
        unread.push((recv, incoming));
        tasks.spawn(async move { _ = tokio::join!(send.write(pattern()), back.write(pattern())) });
    }
    let (mut send, mut recv) = near.open().await.unwrap();
    let asked = async {
        send.write(pattern()).await.unwrap();
        send.finish();
        read_all(&mut recv).await
    };
    let (answer, ()) = soon(async { tokio::join!(asked, async { echo(far.accept().await.unwrap()).await }) }).await;
    assert!(answer == pattern());
}

#[tokio::test]
async fn the_drivers_end_after_a_close_and_after_the_last_handle() {
    let (near, far, drivers) = pair().await;
    let (_send, mut recv) = near.open().await.unwrap();
    far.close(ErrorCode::Replaced, &"ü".repeat(1_000));
    let expected = TransportError::Closed { code: ErrorCode::Replaced, reason: "ü".repeat(512) };
    assert_eq!(soon(recv.read()).await, Err(expected));
    assert!(near.is_closed() && matches!(far.closed().await, TransportError::Lost(_)));
    soon(drivers.join_all()).await;

    let (near, far, drivers) = pair().await;
    drop(near);
    assert_eq!(soon(far.closed()).await, TransportError::Closed { code: ErrorCode::None, reason: String::new() });
    soon(drivers.join_all()).await;

    let (near, _far, drivers) = pair().await;
    drop(drivers);
    assert!(matches!(soon(near.closed()).await, TransportError::Lost(_)));
}

/// Returns a client of the crate `qmux`, a server, and its driver.
async fn foreign_pair(config: qmux::Config) -> (qmux::Session, Connection, JoinSet<()>) {
    let (near, far) = tokio::io::duplex(1_000);
    let near = WebSocketStream::from_raw_socket(near, Role::Client, None).await;
    let near = qmux::ws::Upgraded::new(near).with_alpn(SUBPROTOCOL).with_session_config(config).connect();
    let (far, driver) = websocket::accept(far, REMOTE).await;
    (near, far, JoinSet::from_iter([driver]))
}

#[tokio::test]
async fn rove_9_3_2_another_implementation_of_qmux_is_understood() {
    let mut config = qmux::Config::default();
    config.rtt_interval = Duration::from_millis(1);
    let (near, far, _driver) = foreign_pair(config).await;
    soon(async {
        let (mut send, mut recv) = near.open_bi().await.unwrap();
        let asked = async {
            send.write_chunk(pattern()).await.unwrap();
            send.finish().unwrap();
            recv.read_all().await.unwrap()
        };
        assert!(tokio::join!(asked, async { echo(far.accept().await.unwrap()).await }).0 == pattern());

        let datagram = pattern().slice(..limits::DATAGRAM);
        near.send_datagram(datagram.clone()).unwrap();
        far.send_datagram(far.read_datagram().await.unwrap());
        assert_eq!(near.recv_datagram().await.unwrap(), datagram);

        let (mut send, mut recv) = near.open_bi().await.unwrap();
        send.write_all(b"x").await.unwrap();
        let (mut back, mut incoming) = far.accept().await.unwrap();
        back.reset(ErrorCode::Busy);
        incoming.stop(ErrorCode::LimitExceeded);
        assert_eq!(recv.read_all().await.unwrap_err().stream_error(), Some(ErrorCode::Busy.0));
        assert_eq!(send.closed().await.unwrap_err().stream_error(), Some(ErrorCode::LimitExceeded.0));

        far.close(ErrorCode::Replaced, "newer");
        assert_eq!(near.closed().await.session_error(), Some((ErrorCode::Replaced.0, "newer".to_owned())));
    })
    .await;
}

#[tokio::test]
async fn a_silent_peer_times_out_after_the_shorter_limit() {
    use futures::SinkExt as _;

    let (near, far) = tokio::io::duplex(1_000);
    let mut near = WebSocketStream::from_raw_socket(near, Role::Client, None).await;
    let (far, driver) = websocket::accept(far, REMOTE).await;
    // QX_TRANSPORT_PARAMETERS with a `max_idle_timeout` of 20 ms.
    near.send(Bytes::from_static(b"\xffQS0\r\n\r\n\x03\x01\x01\x14").into()).await.unwrap();
    tokio::time::timeout(rove_quic::config::IDLE_TIMEOUT / 2, driver).await.unwrap();
    assert_eq!(far.closed().await, TransportError::Lost("timed out".to_owned()));
}
