//! Opens the sockets on which a node listens. `[::]` stands for all addresses of the machine: those
//! of both IP versions, or those of IPv4 if the kernel has no IPv6.

mod shared;

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket};

use nix::libc::EAFNOSUPPORT;
use rove_quic::config::UDP_BUFFER;
use socket2::{Domain, Socket, Type};

pub use shared::{share_udp, socket_of};

/// Limit of TCP connections that are not accepted yet.
const BACKLOG: i32 = 1_024;

pub fn bind_udp(address: SocketAddr) -> io::Result<UdpSocket> {
    open_udp(address, false)
}

fn open_udp(address: SocketAddr, shares_port: bool) -> io::Result<UdpSocket> {
    let (socket, address) = open(address, |domain| Socket::new(domain, Type::DGRAM, None))?;
    if shares_port {
        socket.set_reuse_port(true)?;
    }
    // With smaller buffers, bursts are slower but nothing fails.
    let _ = socket.set_recv_buffer_size(UDP_BUFFER);
    let _ = socket.set_send_buffer_size(UDP_BUFFER);
    socket.bind(&address.into())?;
    Ok(socket.into())
}

pub fn bind_tcp(address: SocketAddr) -> io::Result<TcpListener> {
    let (socket, address) = open(address, |domain| Socket::new(domain, Type::STREAM, None))?;
    // After a restart, closed connections of the old process may still use the port.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    Ok(socket.into())
}

/// Tells the operator what to do about an address that cannot be bound.
pub fn advice(error: &io::Error) -> &'static str {
    if lacks_family(error) {
        "this IP version is switched off on this machine; choose another address"
    } else if error.kind() == io::ErrorKind::AddrNotAvailable {
        "this machine does not have this address; choose another address"
    } else {
        "is another server using it? choose another address"
    }
}

/// Returns a socket of `create`, and the address to which it must be bound.
fn open(mut address: SocketAddr, create: impl Fn(Domain) -> io::Result<Socket>) -> io::Result<(Socket, SocketAddr)> {
    let socket = match create(Domain::for_address(address)) {
        Err(error) if lacks_family(&error) && address.ip() == Ipv6Addr::UNSPECIFIED => {
            tracing::info!(%address, "this machine has no IPv6; listening only on IPv4");
            address.set_ip(Ipv4Addr::UNSPECIFIED.into());
            create(Domain::IPV4)?
        }
        created => created?,
    };
    if address.is_ipv6() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    Ok((socket, address))
}

fn lacks_family(error: &io::Error) -> bool {
    error.raw_os_error() == Some(EAFNOSUPPORT)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Opens a socket on a kernel that refuses IPv6 with this error.
    fn open_with(errno: i32, address: &str) -> io::Result<String> {
        let create = |domain| match domain {
            Domain::IPV6 => Err(io::Error::from_raw_os_error(errno)),
            _ => Socket::new(domain, Type::DGRAM, None),
        };
        open(address.parse().unwrap(), create).map(|(_, address)| address.to_string())
    }

    #[test]
    fn without_ipv6_all_addresses_are_those_of_ipv4() {
        assert_eq!(open_with(EAFNOSUPPORT, "[::]:7683").unwrap(), "0.0.0.0:7683");
    }

    #[test]
    fn a_single_ipv6_address_is_never_widened() {
        let error = open_with(EAFNOSUPPORT, "[::1]:7683").unwrap_err();
        assert!(advice(&error).contains("switched off"));
    }

    #[test]
    fn a_passing_error_does_not_switch_ipv6_off() {
        assert!(open_with(nix::libc::EMFILE, "[::]:7683").is_err());
    }
}
