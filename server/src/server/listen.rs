//! Opens the sockets for clients, and announces their addresses.

use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rove_server_node::output::{print, say};
use rove_server_node::sockets::{bind_tcp, bind_udp};
use rove_server_services::cluster::Nodes;

use super::{RunError, system};

/// Free UDP ports to try until one is free for TCP too. Enough even if half of all ports are taken.
const PORT_ATTEMPTS: u32 = 32;

/// The output of a node when it starts to serve clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Announce {
    /// One line for programs.
    Line,
    /// The line, and the address for clients as a hint for people.
    LineAndAddress,
}

/// Announces the addresses of a node and the pin of its certificate.
pub(super) struct Listening {
    pub(super) quic: SocketAddr,
    pub(super) https: SocketAddr,
    /// Has the address for clients and the pins.
    pub(super) nodes: Arc<Nodes>,
    /// A file to which the line is written too.
    pub(super) ready_file: Option<PathBuf>,
    pub(super) announce: Announce,
    /// Whether the node serves the web chat without TLS.
    pub(super) has_plain_page: bool,
    /// Whether the line was printed already.
    pub(super) announced: AtomicBool,
}

impl Listening {
    /// Prints the line to standard output and writes it to the ready file.
    pub(super) fn announce(&self) -> Result<(), RunError> {
        let Self { quic, https, .. } = self;
        let about = self.nodes.about();
        let advertised = &about.address;
        let pin = about.pins.first().map_or("", String::as_str);
        let page = self.has_plain_page.then(|| format!("http://localhost:{}/", https.port()));
        let web = page.as_ref().map(|page| format!(" web={page}")).unwrap_or_default();
        let line = format!("listening quic={quic} https={https}{web} pin={pin}");
        self.announced.store(true, Ordering::Relaxed);
        if let Some(path) = &self.ready_file {
            // Rename the complete file, so that a program that waits for it never reads a part.
            let new = path.with_extension("new");
            std::fs::write(&new, format!("{line}\n"))
                .and_then(|()| std::fs::rename(&new, path))
                .map_err(|source| RunError::ReadyFile { path: path.clone(), source })?;
        }
        print(&line);
        tracing::info!(%quic, %https, "serving");
        if self.announce == Announce::LineAndAddress {
            say(&format!("\n  clients:  rove://{advertised}?pin={pin}"));
            if let Some(page) = page {
                say(&format!("  web chat: {page}"));
            }
            say(&format!("  API:      https://{https}/openapi.json (curl --insecure)\n  stop:     Ctrl-C\n"));
        }
        Ok(())
    }

    /// Announces the new pin, if the old one was announced.
    pub(super) fn pin_changed(&self) {
        if self.announced.load(Ordering::Relaxed)
            && let Err(error) = self.announce()
        {
            tracing::error!(%error, "the new pin cannot be announced");
        }
    }
}

/// Opens both sockets. If both ports are 0, they get the same number: clients look for the TCP port
/// of a node at the number of its UDP port.
pub(super) fn bind(quic: SocketAddr, https: SocketAddr) -> Result<(UdpSocket, TcpListener), RunError> {
    let picks = quic.port() == 0 && https.port() == 0;
    let mut attempts = if picks { PORT_ATTEMPTS } else { 1 };
    loop {
        let udp = bind_udp(quic).map_err(|source| RunError::Listen { key: "listen_quic", address: quic, source })?;
        let picked = udp.local_addr().map_err(system("the UDP socket has no address"))?.port();
        attempts -= 1;
        match bind_tcp(if picks { SocketAddr::new(https.ip(), picked) } else { https }) {
            Ok(tcp) => return Ok((udp, tcp)),
            Err(source) if attempts == 0 => {
                return Err(RunError::Listen { key: "listen_https", address: https, source });
            }
            Err(_) => {}
        }
    }
}

/// Binds the address of the admin interface.
pub(super) fn bind_admin(address: SocketAddr) -> Result<TcpListener, RunError> {
    bind_tcp(address).map_err(|source| RunError::Listen { key: "admin.listen", address, source })
}

/// Binds the address for the challenges of an ACME authority.
pub(super) fn bind_acme(address: SocketAddr) -> Result<TcpListener, RunError> {
    bind_tcp(address).map_err(|source| match source.kind() {
        io::ErrorKind::PermissionDenied => RunError::Privileged { key: "acme.listen", address },
        _ => RunError::Listen { key: "acme.listen", address, source },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_free_ports_have_the_same_number() {
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let (udp, tcp) = bind(any, any).unwrap();
        assert_ne!(udp.local_addr().unwrap().port(), 0);
        assert_eq!(tcp.local_addr().unwrap(), udp.local_addr().unwrap());
    }

    #[test]
    fn a_port_in_use_names_the_key() {
        let any: SocketAddr = "127.0.0.1:0".parse().unwrap();
        let (udp, _tcp) = bind(any, any).unwrap();
        let taken = udp.local_addr().unwrap();
        let message = bind(taken, any).unwrap_err().to_string();
        assert!(message.starts_with("listen_quic = 127.0.0.1:"), "{message}");
    }
}
