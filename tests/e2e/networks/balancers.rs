//! Nodes behind load balancers. HAProxy and nginx run the blocks of
//! docs/operating/load-balancers.md, in which only the addresses are replaced.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use quinn::{ConnectionError, Endpoint};
use rove_client::{Carrier, Client, ConnectionState, Options, ServerAddress, StoreLocation};
use rove_kit::relay::{Relay, Route};
use rove_tests::cluster::edit;
use rove_tests::daemons::{Daemon, find};
use rove_tests::manual::{self, replaced};
use rove_tests::people::PASSWORD;
use rove_tests::ports::reserve;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Server, http3, within_timeout};
use tokio::task::JoinSet;

/// Returns the block of the page that begins with this comment.
fn block(comment: &str) -> String {
    manual::block("load-balancers.md", comment)
}

/// Starts three nodes with the keys of the page. `advertise` returns the address of a node.
async fn nodes(dir: &Path, comment: &str, port: u16, advertise: impl Fn(u16) -> SocketAddr) -> Cluster {
    let keys = replaced(&block(comment), "10.0.0.9/32", "127.0.0.0/8");
    let cluster = Cluster::start_after(dir, 3, "", |home| {
        let node = home.to_str().unwrap().rsplit_once('-').unwrap().1.parse().unwrap();
        edit(home, |text| replaced(&keys, &format!("chat.example:{port}"), &advertise(node).to_string()) + &text);
    });
    for node in cluster.ids() {
        let all_ready = |nodes: &Vec<serde_json::Value>| nodes.iter().filter(|it| it["state"] == "ready").count() == 3;
        cluster
            .status_until(node, "three ready nodes", |status| status["nodes"].as_array().is_some_and(all_ready))
            .await;
    }
    cluster
}

fn with_nodes(config: &str, cluster: &Cluster) -> String {
    let of =
        |config: String, node| replaced(&config, &format!("10.0.0.{node}:7683"), &cluster.node(node).quic.to_string());
    cluster.ids().fold(config.to_owned(), of)
}

async fn is_on(client: &Client, wanted: Carrier) {
    let is_it = |state: &_| matches!(state, ConnectionState::Connected { carrier, .. } if *carrier == wanted);
    within_timeout(&format!("a session over {wanted}"), client.state().wait_for(is_it)).await.unwrap();
}

/// Alice knows only `front`. She posts, and continues when her node dies.
async fn talk_through(cluster: &mut Cluster, front: SocketAddr, carrier: Carrier) {
    let address = ServerAddress { host: front.ip().to_string(), port: front.port(), ..cluster.address(1) };
    let alice = Client::sign_up(&address, "alice", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    let talk = alice.open_conversation(alice.create_group("all", &[]).await.unwrap()).await.unwrap();
    say(&talk, "before").await;
    is_on(&alice, carrier).await;
    let hers = rove_tests::answered("a node with the session", async || {
        for node in cluster.ids() {
            if http3::metric(cluster.node(node), "rove_sessions").await > 0 {
                return Some(node);
            }
        }
        None
    })
    .await;
    cluster.node_mut(hers).kill();
    wait_for_events(&talk, say(&talk, "after").await).await;
    is_on(&alice, carrier).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_for_haproxy_carries_a_session_and_its_failover() {
    let Some(haproxy) = find("the example for HAProxy", "haproxy") else { return };
    let dir = tempfile::tempdir().unwrap();
    let front = reserve(1);
    let mut cluster = nodes(dir.path(), "# rove.toml of every node", 7683, |_| front).await;
    let config = replaced(&block("# /etc/haproxy/haproxy.cfg"), "bind :7683", &format!("bind {front}"));
    let file = dir.path().join("haproxy.cfg");
    std::fs::write(&file, with_nodes(&config, &cluster)).unwrap();
    // Without a limit of connections, HAProxy sizes its tables by the limit of open files.
    let mut command = Command::new(haproxy);
    command.args(["-db", "-n", "100", "-f"]).arg(file);
    let _running = Daemon::start(&mut command, dir.path().join("haproxy.log"), &[front]).await;
    talk_through(&mut cluster, front, Carrier::WebSocket).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_for_nginx_carries_tcp_and_a_moving_quic_client() {
    let Some(nginx) = find("the example for nginx", "nginx") else { return };
    let module = nginx.canonicalize().unwrap().with_file_name("../lib/nginx/modules/ngx_stream_module.so");
    if !module.exists() {
        return rove_tests::skipped("the example for nginx", "its stream module is not installed; run `make tools`");
    }
    let dir = tempfile::tempdir().unwrap();
    let first = reserve(4);
    let front = |node| SocketAddr::new(first.ip(), first.port() + node);
    let mut cluster = nodes(dir.path(), "# rove.toml of node 1", 7701, front).await;
    let listen =
        |config: String, node| replaced(&config, &format!("listen 770{node}"), &format!("listen {}", front(node)));
    let config = (1..=3).fold(with_nodes(&block("# /etc/nginx/nginx.conf"), &cluster), listen);
    let file = dir.path().join("nginx.conf");
    let module = module.display();
    let rest =
        format!("load_module '{module}'; daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}");
    std::fs::write(&file, format!("{rest}\n{config}")).unwrap();
    let mut command = Command::new(nginx);
    command.args(["-e", "stderr", "-p"]).arg(dir.path()).arg("-c").arg(file);
    let _running = Daemon::start(&mut command, dir.path().join("nginx.log"), &[1, 2, 3].map(front)).await;

    // The nodes close TCP connections from nginx that lack a header of the PROXY protocol.
    for node in 1..=3 {
        let config = rove_quic::rustls_config(&cluster.address(1).trust, b"http/1.1").unwrap();
        let stream = tokio::net::TcpStream::connect(front(node)).await.unwrap();
        let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(config));
        within_timeout("a handshake", connector.connect("localhost".try_into().unwrap(), stream)).await.unwrap();
    }
    Moving::connect(cluster.node(2), front(2)).await.change_ports().await;
    talk_through(&mut cluster, front(1), Carrier::Quic).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_id_keeps_a_moving_client_at_its_node_and_resets_work() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let keys = block("# rove.toml of node 1, with a shared");
    let mut first = Server::start_with(dirs[0].path(), &keys);
    let second = Server::start_with(dirs[1].path(), "quic_server_id = '0xAB00000000000002'\n");
    let relay = balance_by_server_id([(1, first.quic), (0xab00_0000_0000_0002, second.quic)]);
    let mut moving = Moving::connect(&first, relay.address).await;
    moving.change_ports().await;

    first.kill();
    tokio::task::block_in_place(|| first.restart());
    moving.try_request().await;
    assert_eq!(within_timeout("the reset", moving.connection.closed()).await, ConnectionError::Reset);
}

/// Starts a load balancer that routes by the server id in QUIC's connection ids. Packets without a
/// known id go to the first node if they come from the first address, and else to the second node.
fn balance_by_server_id(nodes: [(u64, SocketAddr); 2]) -> Relay {
    let route = Route::steered(move |packet, sender| {
        let named = nodes.iter().find(|(id, _)| Some(*id) == server_id(packet));
        named.unwrap_or(&nodes[sender.min(1)]).1
    });
    Relay::start(route).unwrap()
}

/// Returns the server id in the destination connection id of a packet.
fn server_id(packet: &[u8]) -> Option<u64> {
    // A long header has a version and the length of the id before it.
    let id = packet.get(if packet.first()? & 0x80 == 0 { 1.. } else { 6.. })?;
    let (first, rest) = id.split_first()?;
    (first >> 5 == 0).then_some(u64::from_be_bytes(*rest.first_chunk()?))
}

/// A client of HTTP/3 with one QUIC connection.
struct Moving {
    endpoint: Endpoint,
    connection: quinn::Connection,
    sender: h3::client::SendRequest<h3_quinn::OpenStreams, bytes::Bytes>,
    _driver: JoinSet<()>,
}

impl Moving {
    async fn connect(server: &Server, front: SocketAddr) -> Self {
        let endpoint = Endpoint::client("127.0.0.1:0".parse().unwrap()).unwrap();
        let config = rove_quic::client_tls(&server.address().trust, b"h3").unwrap();
        let connecting = endpoint.connect_with(config, front, "localhost").unwrap();
        let connection = within_timeout("a connection", connecting).await.unwrap();
        let (mut http, sender) = h3::client::new(h3_quinn::Connection::new(connection.clone())).await.unwrap();
        let mut driver = JoinSet::new();
        driver.spawn(async move { _ = http.wait_idle().await });
        Self { endpoint, connection, sender, _driver: driver }
    }

    async fn try_request(&mut self) -> Option<u16> {
        let request = http::Request::get("https://localhost/healthz").body(()).unwrap();
        within_timeout("an answer", async {
            let mut stream = self.sender.send_request(request).await.ok()?;
            stream.finish().await.ok()?;
            Some(stream.recv_response().await.ok()?.status().as_u16())
        })
        .await
    }

    /// Changes the port four times. The connection must answer at each.
    async fn change_ports(&mut self) {
        for _ in 0..4 {
            assert_eq!(self.try_request().await, Some(200));
            self.endpoint.rebind(std::net::UdpSocket::bind("127.0.0.1:0").unwrap()).unwrap();
        }
        assert_eq!(self.try_request().await, Some(200));
    }
}
