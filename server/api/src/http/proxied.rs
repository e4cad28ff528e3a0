//! The addresses of clients behind a load balancer or a proxy.
//!
//! A load balancer forwards TCP connections, so all of them have its address. It can send the
//! address of the client first, in a header of the PROXY protocol. HAProxy sends version 2, and
//! nginx version 1. Only a trusted one may do so, because the limits count by this address.
//!
//! A proxy that ends TLS names the client in each request instead (`forwarded`).

mod chain;
mod forwarded;

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use ipnet::IpNet;
use ppp::v1;
use ppp::v2::{Addresses, Command, Header};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;

/// A proxy sends the header with its first packet.
const HEADER_WITHIN: Duration = Duration::from_secs(5);
/// The start of a header of version 1, which is a line of text.
const TEXT: &[u8] = b"PROXY ";
/// The longest such line, by the specification.
const LINE: usize = 107;
/// The fixed part of a header of version 2. Its last two bytes are the length of the rest.
const FIXED: usize = 16;
/// Limit of the rest: addresses, and details such as the name of the server.
const REST: usize = 2_048;

/// The networks of load balancers and proxies that send the address of the client.
#[derive(Debug, Clone, Default)]
pub struct TrustedProxies {
    /// These use the PROXY protocol.
    balancers: Vec<IpNet>,
    /// These use `X-Forwarded-For`.
    forwarding: Vec<IpNet>,
}

impl TrustedProxies {
    pub fn new(balancers: Vec<IpNet>) -> Self {
        Self { balancers, forwarding: Vec::new() }
    }

    #[must_use]
    pub fn with_forwarding(self, forwarding: Vec<IpNet>) -> Self {
        Self { forwarding, ..self }
    }

    /// Returns whether the requests from `address` name their clients.
    pub(super) fn forwards(&self, address: IpAddr) -> bool {
        has(&self.forwarding, address)
    }

    /// Returns the address of the client. If `peer` is a trusted proxy, reads it from the stream.
    pub(super) async fn client(&self, stream: &mut TcpStream, peer: SocketAddr) -> io::Result<SocketAddr> {
        if !has(&self.balancers, peer.ip()) {
            return Ok(peer);
        }
        // The proxy checks whether the server is there.
        Ok(tokio::time::timeout(HEADER_WITHIN, read(stream)).await??.unwrap_or(peer))
    }
}

fn has(networks: &[IpNet], address: IpAddr) -> bool {
    networks.iter().any(|network| network.contains(&address.to_canonical()))
}

/// Reads a header. Returns `None` if the connection is the proxy's own.
async fn read(stream: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut bytes = vec![0; FIXED];
    stream.read_exact(&mut bytes[..TEXT.len()]).await?;
    if bytes.starts_with(TEXT) {
        return read_line(stream).await;
    }
    stream.read_exact(&mut bytes[TEXT.len()..]).await?;
    let rest = usize::from(u16::from_be_bytes([bytes[FIXED - 2], bytes[FIXED - 1]]));
    if !bytes.starts_with(ppp::v2::PROTOCOL_PREFIX) || rest > REST {
        return Err(invalid(&"no header of the PROXY protocol"));
    }
    bytes.resize(FIXED + rest, 0);
    stream.read_exact(&mut bytes[FIXED..]).await?;
    let header = Header::try_from(&bytes[..]).map_err(|error| invalid(&error))?;
    if header.command == Command::Local {
        return Ok(None);
    }
    Ok(match header.addresses {
        Addresses::IPv4(ip) => Some((ip.source_address, ip.source_port).into()),
        Addresses::IPv6(ip) => Some((ip.source_address, ip.source_port).into()),
        Addresses::Unspecified | Addresses::Unix(_) => None,
    })
}

/// Reads the rest of a header of version 1, and no byte of the TLS handshake after it.
async fn read_line(stream: &mut TcpStream) -> io::Result<Option<SocketAddr>> {
    let mut line = TEXT.to_vec();
    while !line.ends_with(b"\n") && line.len() < LINE {
        line.push(stream.read_u8().await?);
    }
    Ok(match v1::Header::try_from(&line[..]).map_err(|error| invalid(&error))?.addresses {
        v1::Addresses::Tcp4(ip) => Some((ip.source_address, ip.source_port).into()),
        v1::Addresses::Tcp6(ip) => Some((ip.source_address, ip.source_port).into()),
        v1::Addresses::Unknown => None,
    })
}

fn invalid(error: &dyn std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpListener;

    use super::*;

    const PREFIX: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

    async fn client(trusted: &str, sent: &[u8]) -> io::Result<(SocketAddr, Vec<u8>)> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut proxy = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        proxy.write_all(sent).await.unwrap();
        proxy.shutdown().await.unwrap();
        let (mut stream, peer) = listener.accept().await.unwrap();
        let found = TrustedProxies::new(vec![trusted.parse().unwrap()]).client(&mut stream, peer).await?;
        let mut rest = Vec::new();
        stream.read_to_end(&mut rest).await.unwrap();
        Ok((found, rest))
    }

    #[tokio::test]
    async fn only_a_trusted_proxy_names_the_client() {
        let addresses = [203, 0, 113, 7, 192, 0, 2, 1, 0x12, 0x34, 0, 80];
        let header = [PREFIX, &[0x21, 0x11, 0, 12], &addresses, b"hello"].concat();
        let (found, rest) = client("127.0.0.0/8", &header).await.unwrap();
        assert_eq!((found, &rest[..]), ("203.0.113.7:4660".parse().unwrap(), &b"hello"[..]));
        let (found, rest) = client("10.0.0.0/8", &header).await.unwrap();
        assert!(found.ip().is_loopback() && rest == header);
    }

    #[tokio::test]
    async fn a_header_of_version_1_names_the_client() {
        for (line, address) in [
            ("PROXY TCP4 203.0.113.7 192.0.2.1 4660 80", "203.0.113.7:4660"),
            ("PROXY TCP6 2001:db8::7 2001:db8::1 4660 80", "[2001:db8::7]:4660"),
            ("PROXY UNKNOWN", "127.0.0.1:"),
        ] {
            let (found, rest) = client("127.0.0.0/8", format!("{line}\r\nhello").as_bytes()).await.unwrap();
            assert!(found.to_string().starts_with(address) && rest == b"hello", "{line}: {found}");
        }
        for sent in ["PROXY TCP4 a b c d\r\n", "PROXY TCP4", &format!("PROXY UNKNOWN {}\r\n", "x".repeat(LINE))] {
            assert!(client("127.0.0.0/8", sent.as_bytes()).await.is_err(), "{sent}");
        }
    }

    #[tokio::test]
    async fn health_checks_of_the_proxy_have_its_own_address() {
        let (found, _) = client("127.0.0.1/32", &[PREFIX, &[0x20, 0, 0, 0]].concat()).await.unwrap();
        assert!(found.ip().is_loopback());
    }

    #[tokio::test]
    async fn a_trusted_proxy_without_a_valid_header_is_refused() {
        let long = [PREFIX, &[0x21, 0x11, 0xff, 0xff]].concat();
        for sent in [&b"GET / HTTP/1.1\r\nhost: a\r\n\r\n"[..], b"", &long, &PREFIX[..5]] {
            assert!(client("127.0.0.0/8", sent).await.is_err(), "{sent:?}");
        }
    }
}
