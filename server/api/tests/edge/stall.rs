//! Tests the datagrams for a client whose acknowledgements do not arrive.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rove_protocol::transport::Connection as _;
use tokio::net::UdpSocket;

use crate::support::{World, post, soon};

/// Relays the packets of one client. While `is_mute` is set, it drops those for the server.
async fn relay(socket: UdpSocket, server: SocketAddr, is_mute: Arc<AtomicBool>) {
    let mut packet = vec![0; 65_536];
    let mut client = None;
    loop {
        let (length, from) = socket.recv_from(&mut packet).await.unwrap();
        let to = if from == server {
            client
        } else {
            client = Some(from);
            if is_mute.load(Ordering::Relaxed) { None } else { Some(server) }
        };
        if let Some(to) = to {
            socket.send_to(&packet[..length], to).await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_acknowledges_nothing_gets_a_datagram() {
    let mut world = World::start().await;
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    let mut a = world.session(&alice).await;
    let conversation = a.direct(bob.account).await.conversation;
    let mut writing = a.open(conversation, 0).await;
    writing.opened().await;

    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let is_mute = Arc::<AtomicBool>::default();
    let server = std::mem::replace(&mut world.address, socket.local_addr().unwrap());
    let relay = tokio::spawn(relay(socket, server, is_mute.clone()));
    let b = world.session(&bob).await;
    let mut reading = b.open(conversation, 0).await;
    reading.opened().await;

    is_mute.store(true, Ordering::Relaxed);
    // A packet that was on its way ends the first watch. So Alice keeps writing.
    let posting = async {
        for number in 1.. {
            writing.send(&post(number, "are you there?")).await;
            writing.posted().await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        datagram = soon("a datagram", b.connection.read_datagram()) => assert_eq!(datagram.unwrap()[..], [1, 126]),
        () = posting => unreachable!("the numbers do not end"),
    }
    is_mute.store(false, Ordering::Relaxed);
    drop((reading, b, writing, a));
    world.stop().await;
    relay.abort();
}
