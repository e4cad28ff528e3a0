//! Shares one UDP port among several sockets, by the connection ids of QUIC.
//!
//! Linux would choose the socket by the client's address, which changes when the client moves. So a
//! classic BPF program chooses it. Other systems have no such program, and get one socket.

use std::net::UdpSocket;

/// Returns the number of the socket that gets the packets with this connection id.
pub fn socket_of(id: &[u8], sockets: usize) -> usize {
    id.last_chunk().map_or(0, |last| usize::from(u16::from_be_bytes(*last)) % sockets)
}

/// Returns `first` and further sockets on its port, `count` in all, in the order of [`socket_of`].
/// The server's own connection ids have `id_bytes`. Returns only `first` if the system refuses.
pub fn share_udp(first: UdpSocket, count: usize, id_bytes: usize) -> Vec<UdpSocket> {
    let mut sockets = Vec::new();
    #[cfg(target_os = "linux")]
    if count > 1 {
        match linux::further_sockets(&first, count, id_bytes) {
            Ok(further) => sockets = further,
            Err(error) => tracing::info!(%error, "the UDP port cannot be shared; all threads use one socket"),
        }
    }
    #[cfg(not(target_os = "linux"))]
    let _ = (count, id_bytes);
    sockets.insert(0, first);
    sockets
}

#[cfg(target_os = "linux")]
mod linux {
    use std::io;
    use std::net::UdpSocket;

    use nix::libc::{
        BPF_A, BPF_ABS, BPF_ALU, BPF_B, BPF_H, BPF_IND, BPF_JMP, BPF_JSET, BPF_LD, BPF_MISC, BPF_MOD, BPF_RET, BPF_TAX,
        sock_filter, sock_fprog,
    };
    use nix::sys::socket::{setsockopt, sockopt};

    /// The bit of the first byte that marks a long header (RFC 8999, section 5).
    const LONG_HEADER: u32 = 0x80;
    /// The position of the length of the id in a long header. The id follows it.
    const ID_LENGTH_AT: u32 = 5;

    /// `first` was bound without `SO_REUSEPORT`. So no other server has this port.
    pub(super) fn further_sockets(first: &UdpSocket, count: usize, id_bytes: usize) -> io::Result<Vec<UdpSocket>> {
        let address = first.local_addr()?;
        setsockopt(first, sockopt::ReusePort, &true)?;
        let further = (1..count).map(|_| super::super::open_udp(address, true)).collect::<io::Result<_>>()?;
        let number = |number: usize| u32::try_from(number).map_err(io::Error::other);
        let mut program = program(number(count)?, number(id_bytes)?);
        let len = u16::try_from(program.len()).map_err(io::Error::other)?;
        setsockopt(first, sockopt::AttachReusePortCbpf, &sock_fprog { len, filter: program.as_mut_ptr() })?;
        Ok(further)
    }

    /// Returns the program that does the same as [`socket_of`](super::socket_of), for a packet.
    fn program(sockets: u32, id_bytes: u32) -> [sock_filter; 9] {
        #[expect(clippy::cast_possible_truncation, reason = "the codes have eight bits")]
        let step = |code: u32, k: u32| sock_filter { code: code as u16, jt: 0, jf: 0, k };
        [
            step(BPF_LD | BPF_B | BPF_ABS, 0),
            sock_filter { jf: 4, ..step(BPF_JMP | BPF_JSET, LONG_HEADER) },
            step(BPF_LD | BPF_B | BPF_ABS, ID_LENGTH_AT),
            step(BPF_MISC | BPF_TAX, 0),
            step(BPF_LD | BPF_H | BPF_IND, ID_LENGTH_AT - 1),
            step(BPF_JMP, 1),
            // In a short header, the id follows the first byte.
            step(BPF_LD | BPF_H | BPF_ABS, id_bytes - 1),
            step(BPF_ALU | BPF_MOD, sockets),
            step(BPF_RET | BPF_A, 0),
        ]
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::sockets::bind_udp;

    #[test]
    fn the_id_chooses_the_socket_whatever_the_sender_and_the_header() {
        let sockets = share_udp(bind_udp(([127, 0, 0, 1], 0).into()).unwrap(), 3, 17);
        assert_eq!(sockets.len(), 3);
        let address = sockets[0].local_addr().unwrap();
        assert!(bind_udp(address).is_err(), "a second server gets the port");
        for socket in &sockets {
            socket.set_nonblocking(false).unwrap();
            socket.set_read_timeout(Some(Duration::from_secs(20))).unwrap();
        }
        for seed in 0..60u8 {
            let id = |length: u8| (1..=length).map(|at| seed.wrapping_mul(37).wrapping_add(at)).collect::<Vec<u8>>();
            let chosen = 8 + seed % 13;
            for (head, id) in [(vec![0x41], id(17)), (vec![0xc3, 0, 0, 0, 1, chosen], id(chosen))] {
                let packet = [&head[..], &id, &[0xff; 30]].concat();
                UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&packet, address).unwrap();
                let mut arrived = [0; 100];
                let length = sockets[socket_of(&id, 3)].recv(&mut arrived).unwrap();
                assert_eq!(arrived[..length], packet);
            }
        }
    }
}
