use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::*;

fn socket() -> UdpSocket {
    udp::bind((Ipv4Addr::LOCALHOST, 0).into()).unwrap()
}

fn route_to(server: &UdpSocket) -> Route {
    Route::to(server.local_addr().unwrap())
}

async fn receive(socket: &UdpSocket) -> (u8, SocketAddr) {
    let mut byte = [0];
    let (_, from) = socket.recv_from(&mut byte).await.unwrap();
    (byte[0], from)
}

/// Exchanges a request and an answer. Returns the address that the server sees.
async fn exchange(client: &UdpSocket, relay: &Relay, server: &UdpSocket) -> SocketAddr {
    client.send_to(&[1], relay.address).await.unwrap();
    let (request, seen) = receive(server).await;
    server.send_to(&[request + 1], seen).await.unwrap();
    assert_eq!(receive(client).await, (2, relay.address), "the relay answers for the server");
    seen
}

#[tokio::test]
async fn each_client_address_gets_its_own_towards_the_server() {
    let [one, other, server] = [(); 3].map(|()| socket());
    let relay = Relay::start(route_to(&server)).unwrap();
    let first = exchange(&one, &relay, &server).await;
    assert_ne!(exchange(&other, &relay, &server).await, first);
    assert_eq!(exchange(&one, &relay, &server).await, first);
}

#[tokio::test]
async fn a_shared_mapping_answers_the_last_sender() {
    let [one, other, server] = [(); 3].map(|()| socket());
    let relay = Relay::start(Route { mapping: AddressMapping::Shared, ..route_to(&server) }).unwrap();
    assert_eq!(exchange(&one, &relay, &server).await, exchange(&other, &relay, &server).await);
}

#[tokio::test]
async fn a_forgotten_mapping_loses_its_answers_and_its_port() {
    let [client, server] = [(); 2].map(|()| socket());
    let relay = Relay::start(route_to(&server)).unwrap();
    let old = exchange(&client, &relay, &server).await;
    relay.forget();
    server.send_to(&[9], old).await.unwrap();
    assert_ne!(exchange(&client, &relay, &server).await, old);
}

#[tokio::test]
async fn steering_gets_the_number_of_the_sender() {
    let clients = [socket(), socket()];
    let servers = [socket(), socket()];
    let addresses = servers.each_ref().map(|server| server.local_addr().unwrap());
    let relay = Relay::start(Route::steered(move |_, sender| addresses[sender])).unwrap();
    for number in [0, 1, 0] {
        exchange(&clients[number], &relay, &servers[number]).await;
    }
}

#[tokio::test]
async fn an_answer_takes_at_least_the_round_trip() {
    for keeps_order in [false, true] {
        let [client, server] = [(); 2].map(|()| socket());
        let relay = Relay::start(Route { keeps_order, ..route_to(&server) }).unwrap();
        let delay = Duration::from_millis(10);
        relay.set(Rule { delay, ..Rule::OPEN });
        let begun = Instant::now();
        exchange(&client, &relay, &server).await;
        assert!(begun.elapsed() >= 2 * delay);
    }
}

#[tokio::test]
async fn a_datagram_overtakes_a_slower_one_unless_the_route_keeps_order() {
    for (keeps_order, slow_ms, first) in [(false, 3_600_000, 2), (true, 50, 1)] {
        let [client, server] = [(); 2].map(|()| socket());
        let relay = Relay::start(Route { keeps_order, ..route_to(&server) }).unwrap();
        for (number, delay_ms) in [(1, slow_ms), (2, 1)] {
            relay.set(Rule { delay: Duration::from_millis(delay_ms), ..Rule::OPEN });
            client.send_to(&[number], relay.address).await.unwrap();
            while relay.up.counts().passed < u64::from(number) {
                tokio::task::yield_now().await;
            }
        }
        assert_eq!(receive(&server).await.0, first);
    }
}

/// Connects a client to a server through a relay without UDP, and passes one byte each way.
async fn connected(tcp: fn(SocketAddr) -> TcpRoute) -> (TcpStream, Relay, TcpStream) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let address = listener.local_addr().unwrap();
    let relay = Relay::start(Route { tcp: Some(tcp(address)), ..Route::to(address) }).unwrap();
    relay.set(Rule::CUT);
    let mut client = TcpStream::connect(relay.address).await.unwrap();
    let (mut server, _) = listener.accept().await.unwrap();
    client.write_u8(1).await.unwrap();
    assert_eq!(server.read_u8().await.unwrap(), 1);
    server.write_u8(2).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), 2);
    (client, relay, server)
}

#[tokio::test]
async fn a_connection_hangs_at_the_end_of_the_budget() {
    let (mut client, relay, mut server) = connected(TcpRoute::Metered).await;
    relay.budget.allow(0);
    client.write_u8(3).await.unwrap();
    relay.budget.stuck().await;
    assert_eq!(relay.budget.passed(), 2);
    drop(relay);
    assert!(server.read_u8().await.is_err());
}

#[tokio::test]
async fn a_shaped_connection_pays_for_its_handshake_and_its_end() {
    let (mut client, relay, mut server) = connected(TcpRoute::Shaped).await;
    client.shutdown().await.unwrap();
    assert!(server.read_u8().await.is_err());
    assert_eq!([relay.up.counts().bytes, relay.down.counts().bytes], [3 * 52 + 1, 2 * 52 + 1]);
}
