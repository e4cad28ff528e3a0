//! Nodes behind an nginx that ends TLS. It runs the blocks of docs/operating/reverse-proxy.md, in
//! which only addresses and paths are replaced. Users have different addresses of loopback.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use rove_client::{
    Attachment, Carrier, Client, ConnectionState, Notice, Notifications, Options, Outcome, PostOptions, ServerAddress,
    StoreLocation,
};
use rove_tests::cluster::edit;
use rove_tests::manual::{block, replaced};
use rove_tests::nginx::Nginx;
use rove_tests::people::PASSWORD;
use rove_tests::ports::reserve;
use rove_tests::server::binary;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Server, answered, http3, until, within_timeout};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio::task::block_in_place;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use crate::files::library::content;

const PAGE: &str = "reverse-proxy.md";
/// Fields with which a client claims another address.
const CLAIMS: &str = "x-forwarded-for: 192.0.2.66\r\nforwarded: for=192.0.2.66\r\nx-real-ip: 192.0.2.66\r\n";

/// Returns the server block for `front`, with the certificate in `home`.
fn site(home: &Path, front: SocketAddr) -> String {
    let changes = [
        ("listen 443", format!("listen {front}")),
        ("listen [::]:443", "#".to_owned()),
        ("chat.example", "localhost".to_owned()),
        ("/etc/ssl/certs/ca-certificates.crt", "/etc/rove/cert.pem".to_owned()),
        ("/etc/rove", home.display().to_string()),
    ];
    changes.iter().fold(block(PAGE, "# /etc/nginx/conf.d/rove.conf"), |text, (old, new)| replaced(&text, old, new))
}

async fn is_on(client: &Client, wanted: Carrier) {
    let is_it = |state: &_| matches!(state, ConnectionState::Connected { carrier, .. } if *carrier == wanted);
    within_timeout(&format!("a session over {wanted}"), client.state().wait_for(is_it)).await.unwrap();
}

/// A user at 127.0.N.1, who connects to the TCP port with the number of the server's UDP port.
struct User<'a>(&'a Server, u8);

impl User<'_> {
    async fn connect(&self, preface: &str) -> TlsStream<TcpStream> {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, self.1, 1], 0).into()).unwrap();
        let mut stream = socket.connect(self.0.quic).await.unwrap();
        stream.write_all(preface.as_bytes()).await.unwrap();
        let tls = Arc::new(rove_quic::rustls_config(&self.0.address().trust, b"http/1.1").unwrap());
        TlsConnector::from(tls).connect("localhost".try_into().unwrap(), stream).await.unwrap()
    }

    /// Returns the answer from its status on.
    async fn ask(&self, preface: &str, line: &str, body: &str) -> String {
        let fields = format!("{CLAIMS}content-type: application/json\r\ncontent-length: {}", body.len());
        let request = format!("{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{fields}\r\n\r\n{body}");
        let mut stream = self.connect(preface).await;
        let mut answer = Vec::new();
        stream.write_all(request.as_bytes()).await.unwrap();
        _ = within_timeout("an answer", stream.read_to_end(&mut answer)).await;
        String::from_utf8_lossy(&answer).trim_start_matches("HTTP/1.1 ").to_owned()
    }

    async fn enter(&self, preface: &str, route: &str, handle: &str) -> String {
        let body = json!({ "handle": handle, "password": PASSWORD }).to_string();
        self.ask(preface, &format!("POST /v1/{route}"), &body).await.chars().take(3).collect()
    }

    /// Fails to log in, and waits for a record with `address` in the audit log.
    async fn is_audited_as(&self, preface: &str, address: &str) {
        assert_eq!(self.enter(preface, "log-in", "nobody").await, "401");
        let records = || block_in_place(|| self.0.admin(&["audit", "--kind", "failed-log-in", "--json"]).1);
        until(&format!("a record of {address}"), async || records().contains(&format!("\"{address}\""))).await;
    }
}

/// Returns the doctor's advice about addresses.
fn advice(server: &Server) -> String {
    let mut doctor = Command::new(binary("rove-server"));
    doctor.args(["doctor", "--json", "--config"]).arg(server.dir().join("rove.toml"));
    let report: Value = serde_json::from_slice(&block_in_place(|| doctor.output()).unwrap().stdout).unwrap();
    let findings = report["findings"].as_array().unwrap().iter();
    findings.filter(|it| it["check"] == "addresses" && it["level"] != "ok").map(Value::to_string).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn users_keep_their_addresses_behind_nginx_and_quic_passes_beside_it() {
    let dir = tempfile::tempdir().unwrap();
    let front = reserve(1);
    let node = reserve(1).to_string();
    let home = dir.path();
    rove_tests::server::run(&["init", "--listen", &node, "--dir", home.to_str().unwrap()]);
    let keys = replaced(&block(PAGE, "# rove.toml of one node"), "127.0.0.1:7683", &node);
    edit(home, |_| {
        ["[::]:443", "chat.example:443"].iter().fold(keys, |keys, old| replaced(&keys, old, &front.to_string()))
    });
    let mut server = Server::builder(home).in_environment().variable("ROVE_ACCOUNTS_SIGN_UP", "open").start();
    let upstream = replaced(&block(PAGE, "# /etc/nginx/conf.d/rove-nodes.conf, for one"), "127.0.0.1:7683", &node);
    let Some(_nginx) = Nginx::start(home, &(upstream + &site(home, front)), &[front]).await else { return };

    let options = Options { quic_retry: Duration::from_secs(1), ..Options::new(StoreLocation::Memory) };
    let alice = Client::sign_up(&server.address(), "alice", PASSWORD, options).await.unwrap();
    is_on(&alice, Carrier::Quic).await;
    drop(alice);
    User(&server, 1).is_audited_as("", "127.0.1.1").await;
    assert!(User(&server, 1).ask("", "GET /metrics", "").await.starts_with("401"));
    assert!(User(&server, 1).ask("", "GET /chat/v1/discovery", "").await.contains("sub-path"));

    // One network uses up its sign-ups, and the others keep theirs.
    let mut count = 0;
    until("the limit of sign-ups", async || {
        count += 1;
        User(&server, 1).enter("", "sign-up", &format!("many{count}")).await == "429"
    })
    .await;
    for user in 2..=6 {
        assert_eq!(User(&server, user).enter("", "sign-up", &format!("user{user}")).await, "201");
    }
    assert_eq!(advice(&server), "");

    server.kill();
    edit(home, |keys| replaced(&keys, "forwarding_proxies", "#"));
    block_in_place(|| server.restart());
    User(&server, 7).is_audited_as("", "127.0.0.1").await;
    for user in 2..=6 {
        assert_eq!(User(&server, user).enter("", "log-in", &format!("user{user}")).await, "200");
    }
    let advice = advice(&server);
    assert!(advice.contains("not in forwarding_proxies") && advice.contains("one address"), "{advice}");
    server.wait_for_log("a forwarded address is ignored").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_proxy_behind_a_load_balancer_names_the_client_of_a_websocket() {
    const UPGRADE: &str = "GET /v1/session HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
        sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\nsec-websocket-protocol: qmux-02.rove-1";
    let dir = tempfile::tempdir().unwrap();
    let keys = "trusted_proxies = '127.0.0.1'\nforwarding_proxies = '127.0.0.1, 10.0.0.0/24'\n\
        max_connections_per_address = 1\n";
    let server = Server::start_with(dir.path(), keys);
    let balancer = User(&server, 0);
    let from = |peer: &str| format!("PROXY TCP4 {peer} 127.0.0.1 1 1\r\n");
    balancer.is_audited_as(&from("198.51.100.1"), "198.51.100.1").await;
    balancer.is_audited_as(&from("10.0.0.9"), "192.0.2.66").await;

    let mut open = Vec::new();
    for (proxy, client, status) in [
        ("10.0.0.9", "192.0.2.1", "101"),
        ("10.0.0.8", "192.0.2.1", "503"),
        ("10.0.0.9", "198.51.100.1", "101"),
        ("127.0.0.1", "unknown", "101"),
        ("127.0.0.1", "unknown", "503"),
    ] {
        let mut stream = balancer.connect(&from(proxy)).await;
        let mut line = [0; 12];
        stream.write_all(format!("{UPGRADE}\r\nx-forwarded-for: {client}\r\n\r\n").as_bytes()).await.unwrap();
        within_timeout("an answer", stream.read_exact(&mut line)).await.unwrap();
        assert_eq!(String::from_utf8_lossy(&line[9..]), status, "{client} behind {proxy}");
        open.push(stream);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn nginx_carries_chat_files_notices_and_a_failover_of_three_nodes() {
    let dir = tempfile::tempdir().unwrap();
    let front = reserve(1);
    let keys = replaced(&block(PAGE, "# rove.toml of every node"), "chat.example:443", &front.to_string());
    let mut cluster = Cluster::start_with(dir.path(), 3, &replaced(&keys, "10.0.0.9", "127.0.0.1"));
    let upstream = cluster.ids().fold(block(PAGE, "# /etc/nginx/conf.d/rove-nodes.conf, for three"), |text, node| {
        replaced(&text, &format!("10.0.0.{node}:7683"), &cluster.node(node).https.to_string())
    });
    let config = upstream + &site(&cluster.home(1), front);
    let Some(nginx) = Nginx::start(dir.path(), &config, &[front]).await else { return };
    cluster.raised().await;

    let address = ServerAddress { port: front.port(), others: Vec::new(), ..cluster.address(1) };
    let options = |name: &str| Options::new(StoreLocation::File(dir.path().join(name)));
    let [alice, bob] = ["alice", "bob"].map(|name| Client::sign_up(&address, name, PASSWORD, options(name)));
    let (alice, bob) = tokio::try_join!(alice, bob).unwrap();
    let id = alice.create_direct("bob").await.unwrap();
    let hers = alice.open_conversation(id).await.unwrap();
    let his = bob.open_conversation(id).await.unwrap();
    is_on(&alice, Carrier::WebSocket).await;

    let data = content(5_000_000);
    let files = vec![Attachment::from_bytes("survey.bin", data.clone())];
    let sent = hers.send_files(files, "", PostOptions::default()).await.unwrap();
    let outcome = within_timeout("the file", sent.outcome()).await.unwrap();
    let Outcome::Posted { seq, .. } = outcome else { panic!("{outcome:?}\n{}", nginx.access_log()) };
    wait_for_events(&his, seq).await;
    let item = his.message(seq).await.unwrap().unwrap();
    assert!(his.read_file(item.id, 0, 0..u64::MAX).await.unwrap() == data);
    until("the download in the log", async || nginx.access_log().contains("GET /v1/files/")).await;

    let busy = answered("a node with a session", async || {
        for node in cluster.ids() {
            if http3::metric(cluster.node(node), "rove_sessions").await > 0 {
                return Some(node);
            }
        }
        None
    })
    .await;
    cluster.node_mut(busy).kill();
    wait_for_events(&his, say(&hers, "after").await).await;
    drop(his);
    bob.close().await;

    // The second notice comes on a stream that is already open.
    let mut notices = Notifications::open(options("bob"), None).await.unwrap();
    for text in ["one", "two"] {
        let seq = say(&hers, text).await;
        let noticed =
            async { while !matches!(notices.next().await.unwrap(), Notice::Conversation(it) if it.head == seq) {} };
        within_timeout("a notice", noticed).await;
    }
}
