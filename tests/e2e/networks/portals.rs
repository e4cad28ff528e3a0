//! Something else answers at the server's address for a while.

#![allow(clippy::unwrap_used, reason = "a test fails loudly")]

use std::path::Path;
use std::sync::Arc;

use rove_client::registry::ErrorCode;
use rove_client::{Client, ConnectionState, ErrorKind, Options, OutageCause, Outcome, StoreLocation};
use rove_tests::certificates::renew_for_clients;
use rove_tests::people::PASSWORD;
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Server, alice_and_bob, within_timeout};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::crypto::ring::{cipher_suite, default_provider};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, Side, quic};

pub(crate) fn acceptor(home: &Path) -> TlsAcceptor {
    let chain = vec![CertificateDer::from_pem_file(home.join("cert.pem")).unwrap()];
    let key = PrivateKeyDer::from_pem_file(home.join("key.pem")).unwrap();
    let config = ServerConfig::builder_with_provider(default_provider().into()).with_safe_default_protocol_versions();
    Arc::new(config.unwrap().with_no_client_auth().with_single_cert(chain, key).unwrap()).into()
}

async fn send_page(mut stream: impl AsyncRead + AsyncWrite + Unpin, status: u16) -> std::io::Result<()> {
    stream.read_u8().await?;
    stream.write_all(format!("HTTP/1.1 {status} Portal\r\ncontent-length: 6\r\n\r\n<html>").as_bytes()).await?;
    stream.read_to_end(&mut Vec::new()).await.map(drop)
}

/// Answers every request with a page.
pub(crate) async fn serve_pages(listener: &TcpListener, tls: Option<TlsAcceptor>, status: u16) {
    let mut visitors = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        let tls = tls.clone();
        visitors.spawn(async move {
            match tls {
                Some(tls) => send_page(tls.accept(stream).await?, status).await,
                None => send_page(stream, status).await,
            }
        });
    }
}

/// Returns the answer to an Initial packet of QUIC that closes the connection with `Revoked`. The
/// keys of such packets are public (RFC 9001, section 5.2).
fn closing_packet(initial: &[u8]) -> Option<Vec<u8>> {
    let [first, 0, 0, 0, 1, length, rest @ ..] = initial else { return None };
    if first & 0xb0 != 0x80 {
        return None;
    }
    let (destination, rest) = rest.split_at_checked(usize::from(*length))?;
    let source = &rest[..=usize::from(rest[0])];
    let suite = cipher_suite::TLS13_AES_128_GCM_SHA256.tls13()?.quic_suite()?;
    let keys = suite.keys(destination, Side::Server, quic::Version::V1).local;
    // The header ends with an empty token, the length of the rest, and the packet number 0.
    let mut header = [&[0xc0, 0, 0, 0, 1], source, &[*length], destination, &[0, 21, 0]].concat();
    let mut frame = vec![0x1d, 0x40, u8::try_from(ErrorCode::Revoked.0).ok()?, 0];
    let tag = keys.packet.encrypt_in_place(0, &header, &mut frame).ok()?;
    frame.extend(tag.as_ref());
    let [first, .., number] = &mut header[..] else { return None };
    keys.header.encrypt_in_place(&frame[3..19], first, std::slice::from_mut(number)).ok()?;
    Some([header, frame].concat())
}

async fn close_handshakes(socket: UdpSocket) {
    let mut packet = [0; 1_500];
    loop {
        if let Ok((length, from)) = socket.recv_from(&mut packet).await
            && let Some(answer) = closing_packet(&packet[..length])
        {
            _ = socket.send_to(&answer, from).await;
        }
    }
}

pub(super) async fn beside(portal: impl Future<Output = ()>, test: impl Future<Output = ()>) {
    tokio::select! {
        () = Box::pin(portal) => unreachable!("the portal has ended"),
        () = Box::pin(test) => {}
    }
}

/// Resumes the client, and waits until a change of its state brings this outage.
async fn meets(client: &Client, cause: OutageCause, status: Option<u16>) {
    let mut state = client.state();
    client.resume().await.unwrap();
    let is_told = state.wait_for(|state| {
        assert!(!matches!(state, ConnectionState::Closed { .. }), "{state:?}");
        client.outage().is_some_and(|outage| (outage.cause, outage.status()) == (cause, status))
    });
    within_timeout(&format!("{cause:?} {status:?}"), is_told).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_5_1_3_a_message_waits_behind_portals_and_arrives_once() {
    let dir = tempfile::tempdir().unwrap();
    let lobby = tempfile::tempdir().unwrap();
    let mut server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    bob.close().await;
    let chat = alice.open_conversation(id).await.unwrap();
    say(&chat, "before").await;
    alice.pause().await.unwrap();
    server.kill();

    // The first attempt has early data.
    let socket = UdpSocket::bind(server.quic).await.unwrap();
    beside(close_handshakes(socket), meets(&alice, OutageCause::ForeignAnswer, None)).await;
    let post = chat.post("meanwhile").await.unwrap();
    alice.pause().await.unwrap();
    meets(&alice, OutageCause::PortClosed, None).await;

    let listener = TcpListener::bind(server.quic).await.unwrap();
    renew_for_clients(lobby.path(), u64::from(u32::MAX), true);
    for (tls, cause) in [(None, OutageCause::NoTls), (Some(acceptor(lobby.path())), OutageCause::Certificate)] {
        alice.pause().await.unwrap();
        beside(serve_pages(&listener, tls, 302), meets(&alice, cause, None)).await;
    }
    for status in [200, 401] {
        alice.pause().await.unwrap();
        let calls = async {
            meets(&alice, OutageCause::HttpStatus, Some(status)).await;
            let address = server.address();
            let options = Options::new(StoreLocation::Memory);
            let (revoked, entered) =
                tokio::join!(alice.revoke_device(alice.device()), Client::log_in(&address, "alice", PASSWORD, options));
            for error in [revoked.unwrap_err(), entered.unwrap_err()] {
                assert_eq!((error.kind(), error.outage().unwrap().status()), (ErrorKind::Offline, Some(status)));
            }
        };
        beside(serve_pages(&listener, Some(acceptor(server.dir())), status), calls).await;
    }

    drop(listener);
    server.restart();
    assert!(matches!(within_timeout("the post", post.outcome()).await, Ok(Outcome::Posted { .. })));
    wait_for_events(&chat, say(&chat, "after").await).await;
    assert_eq!(texts(&chat).await, ["before", "meanwhile", "after"]);
    assert_eq!((alice.outage(), alice.devices().await.unwrap().len()), (None, 1));
}
