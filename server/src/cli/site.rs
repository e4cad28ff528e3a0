//! Where a new node has its files and listens: the arguments that `init` and `join` share.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::ops::Range;
use std::path::PathBuf;

use clap::Args;
use rove_server_node::sockets::{bind_tcp, bind_udp};
use rove_server_node::tls::Identity;
use rove_server_services::address::{authority, reachable};
use rove_server_services::config::{DEFAULT_CLUSTER_PORT, DEFAULT_PORT};

use super::{print, say};

pub(super) const CONFIG: &str = "rove.toml";
/// The distance of the cluster port from a client port that is not the default. Servers on one
/// machine often have consecutive client ports, so the next port would belong to another server.
const PORT_DISTANCE: u16 = 10_000;
/// The ports among which a free one is picked. The system gives none of them to other programs.
const FREE_PORTS: Range<u16> = 10_000..20_000;
/// Enough to find a free port, even if half of them are taken.
const PORT_ATTEMPTS: usize = 32;

#[derive(Debug, Args)]
pub(super) struct Site {
    /// Directory to write to; created if it does not exist
    #[arg(long, value_name = "DIR", default_value = ".", value_parser = rove_input::path_parser())]
    pub(super) dir: PathBuf,
    /// Address for both the UDP and the TCP port
    #[arg(long, value_name = "ADDRESS", value_parser = address, default_value_t = SocketAddr::from(([0u16; 8], DEFAULT_PORT)))]
    pub(super) listen: SocketAddr,
    /// UDP address for other nodes. Without it, the address of --listen with port 7684; if --listen
    /// has another port than 7683, that port plus 10000
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    pub(super) cluster_listen: Option<SocketAddr>,
    /// Name or address at which clients and other nodes reach this machine. Repeat it for further
    /// names in the certificate
    #[arg(long = "host", value_name = "NAME", value_parser = host)]
    pub(super) hosts: Vec<String>,
}

fn address(text: &str) -> Result<SocketAddr, &'static str> {
    text.trim().parse().map_err(|_| "give an IP address and a port, such as 192.0.2.1:7683 or [::]:7683")
}

pub(super) fn host(text: &str) -> Result<String, &'static str> {
    let host = rove_server_services::config::bare_authority(text.trim()).trim_start_matches('[').trim_end_matches(']');
    let name = host.strip_prefix("*.").unwrap_or(host);
    let is_name = !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    if is_name || host.parse::<Ipv6Addr>().is_ok() {
        return Ok(host.to_owned());
    }
    if rove_server_services::address::has_path(host) {
        return Err(rove_server_services::address::NO_SUB_PATH);
    }
    Err("give a name or an address without a port, such as chat1.example; --listen sets the port")
}

/// Returns an address whose port is free for UDP and TCP, and is not `taken`.
pub(super) fn free_port(ip: IpAddr, taken: u16) -> SocketAddr {
    let any = || SocketAddr::new(ip, rand::random_range(FREE_PORTS));
    let is_free = |at: &SocketAddr| at.port() != taken && bind_udp(*at).is_ok() && bind_tcp(*at).is_ok();
    std::iter::repeat_with(any).take(PORT_ATTEMPTS).find(is_free).unwrap_or_else(any)
}

impl Site {
    /// Returns the name of this machine among `--host`.
    pub(super) fn host(&self) -> Option<&str> {
        self.hosts.iter().map(String::as_str).find(|host| !host.starts_with('*'))
    }

    /// Returns the flags that give the node its addresses.
    pub(super) fn flags(&self) -> String {
        let mut flags = vec![format!("--listen {}", self.listen)];
        flags.extend(self.cluster_listen.map(|listen| format!("--cluster-listen {listen}")));
        flags.extend(self.hosts.iter().map(|host| format!("--host {host}")));
        flags.join(" ")
    }

    /// Returns the value of `advertise`.
    pub(super) fn advertise(&self) -> Option<String> {
        if self.listen.port() == 0 { None } else { self.host().map(|host| authority(host, self.listen.port())) }
    }

    /// Returns the value of `cluster.listen`. Port 0 becomes a free port, because the other nodes
    /// need one that stays the same.
    pub(super) fn cluster_listen(&self) -> SocketAddr {
        let port = match self.listen.port() {
            0 => 0,
            DEFAULT_PORT => DEFAULT_CLUSTER_PORT,
            port => port.checked_add(PORT_DISTANCE).unwrap_or(0),
        };
        let listen = self.cluster_listen.unwrap_or(SocketAddr::new(self.listen.ip(), port));
        if listen.port() == 0 { free_port(listen.ip(), 0) } else { listen }
    }

    /// Returns `host:port` at which other nodes reach the cluster port `listen`.
    pub(super) fn cluster_address(&self, listen: SocketAddr) -> String {
        let host = if listen.ip().is_unspecified() { self.host() } else { None };
        authority(&host.map_or_else(|| reachable(listen), str::to_owned), listen.port())
    }

    /// Returns `host:port` at which clients reach the node.
    fn client_address(&self) -> String {
        authority(&self.host().map_or_else(|| reachable(self.listen), str::to_owned), self.listen.port())
    }

    /// Returns the origin of the web chat. The word `PORT` stands for a port that each start picks.
    pub(super) fn web_origin(&self) -> String {
        let address = self.client_address();
        address.strip_suffix(":0").map_or_else(|| format!("https://{address}"), |host| format!("https://{host}:PORT"))
    }

    /// Warns about the names that the certificate lacks, and prints the address for clients.
    pub(super) fn announce(&self, identity: &Identity) {
        let lacking = identity.lacks(&self.hosts);
        if !lacking.is_empty() {
            say(&format!(
                "rove-server: warning: {} is not valid for {}, so browsers refuse the web chat there. Use a \
                 certificate with the names of all nodes; `rove-server init` makes one if you repeat --host",
                self.dir.join("cert.pem").display(),
                lacking.join(", ")
            ));
        }
        if self.listen.port() == 0 {
            say("port 0: each start picks a free port, and the node then prints its addresses");
        } else {
            print(&format!("rove://{}?pin={}", self.client_address(), identity.pin()));
        }
    }
}
