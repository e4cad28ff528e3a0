//! A real forward proxy with a password: tinyproxy.
//!
//! It reaches only loopback, and answers 403 for other hosts. It answers 407 without a password,
//! 401 for a wrong one, and 500 for a closed port.

use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;

use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::daemons::{self, Daemon};
use crate::ports::reserve;

pub const USER: &str = "harbour";
/// Tinyproxy allows few characters besides letters and digits.
pub const PASSWORD: &str = "tide7Lantern4Rope";
/// An address where nothing listens. For the proxy, it is another name of 127.0.0.1. So a server
/// with this address can be reached only through the proxy, with CONNECT.
pub const HIDDEN_ADDRESS: &str = "127.0.0.77";
/// The same for a name that only the proxy knows.
pub const HIDDEN_NAME: &str = "behind-proxy.invalid";

/// A running proxy. Dropping it kills it.
#[derive(Debug)]
pub struct Tinyproxy {
    _daemon: Daemon,
    _upstream: JoinSet<()>,
    address: SocketAddr,
    dir: TempDir,
}

impl Tinyproxy {
    /// Starts the proxy. If it is not installed, returns `None` and reports `test` as skipped.
    pub async fn start(test: &str) -> Option<Self> {
        Self::start_at(test, reserve(1), "").await
    }

    /// Starts the proxy with `more` lines of configuration, such as `ConnectPort 443`.
    pub async fn start_at(test: &str, address: SocketAddr, more: &str) -> Option<Self> {
        let program = daemons::find(test, "tinyproxy")?;
        let dir = tempfile::tempdir().expect("a directory");
        let [config, hosts, log] = ["config", "hosts", "log"].map(|name| dir.path().join(name));
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let next = listener.local_addr().expect("an address");
        let text = format!(
            "Listen {}\nPort {}\nTimeout 600\nMaxClients 200\nLogLevel Connect\nBasicAuth {USER} {PASSWORD}\n\
             Filter \"{}\"\nFilterDefaultDeny Yes\nUpstream http {next} \"{HIDDEN_ADDRESS}\"\n\
             Upstream http {next} \"{HIDDEN_NAME}\"\n{more}\n",
            address.ip(),
            address.port(),
            hosts.display()
        );
        std::fs::write(&config, text).expect("a file");
        std::fs::write(&hosts, format!("^127\\.[0-9.]*$\n^::1$\n^localhost$\n^{HIDDEN_NAME}$\n")).expect("a file");
        let mut upstream = JoinSet::new();
        upstream.spawn(serve_hidden_hosts(listener));
        let daemon = Daemon::start(Command::new(program).arg("-d").arg("-c").arg(config), log, &[address]).await;
        Some(Self { _daemon: daemon, _upstream: upstream, address, dir })
    }

    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the URL of the proxy, with the user and the password.
    pub fn url(&self) -> String {
        format!("http://{USER}:{PASSWORD}@{}", self.address)
    }

    /// Returns the method and the target of each request so far, also of the refused ones.
    pub fn requests(&self) -> Vec<String> {
        let log = std::fs::read(self.dir.path().join("log")).expect("a log");
        let request = |line: &str| {
            let (_, request) = line.split_once("Request (file descriptor ")?.1.split_once("): ")?;
            Some(request.rsplit_once(" HTTP/")?.0.to_owned())
        };
        String::from_utf8_lossy(&log).lines().filter_map(request).collect()
    }

    /// Returns `host:port` of each CONNECT so far. The proxy logs it before it answers.
    pub fn connects(&self) -> Vec<String> {
        self.requests().iter().filter_map(|request| request.strip_prefix("CONNECT ")).map(str::to_owned).collect()
    }
}

/// Serves the tunnels that tinyproxy passes on, because it has no table of hosts.
async fn serve_hidden_hosts(listener: TcpListener) {
    let mut tunnels = JoinSet::new();
    while let Ok((stream, _)) = listener.accept().await {
        tunnels.spawn(tunnel(stream));
    }
}

async fn tunnel(stream: TcpStream) -> Option<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        stream.read_line(&mut head).await.ok().filter(|read| *read > 0)?;
    }
    let port: u16 = head.split(' ').nth(1)?.rsplit_once(':')?.1.parse().ok()?;
    let Ok(mut server) = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await else {
        return stream.write_all(b"HTTP/1.1 502 Bad Gateway\r\n\r\n").await.ok();
    };
    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await.ok()?;
    tokio::io::copy_bidirectional(&mut stream, &mut server).await.ok().map(drop)
}
