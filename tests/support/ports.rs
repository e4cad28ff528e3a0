//! Ports of 127.0.0.1 that stay free for this process, also while its server is down.
//!
//! Port 0 is right only for a socket that stays open. After the socket is closed, the system may
//! give its port to any other one.
//!
//! A process owns a block of ports while it listens on the block's first TCP port. So the system
//! decides between processes, and frees the block however its owner ends. The same blocks are used
//! by `client-lib/web/test/support/ports.ts` and `tests/kit/ports.py`.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

/// Above the ports that `init` and the benchmarks pick, and below those that systems allocate.
pub const PORTS: Range<u16> = 22_016..32_768;
/// The number of ports in a block: enough for a cluster.
const BLOCK: u16 = 32;

struct Block {
    unused: Range<u16>,
    _lock: TcpListener,
}

impl Block {
    /// Takes the block that begins at `first`, unless one of its ports is in use.
    fn take(first: u16) -> Option<Self> {
        let lock = TcpListener::bind(address(first)).ok()?;
        let unused = first + 1..first + BLOCK;
        // The server of a killed test may still run, and other programs know no blocks.
        let is_free = |at| TcpListener::bind(at).is_ok() && UdpSocket::bind(at).is_ok();
        unused.clone().map(address).all(is_free).then_some(Self { unused, _lock: lock })
    }

    fn take_any() -> Option<Self> {
        let firsts = PORTS.step_by(BLOCK.into());
        // Each process begins at another block, so that a port is not used again at once.
        let count = firsts.len();
        firsts.cycle().skip(std::process::id() as usize % count).take(count).find_map(Self::take)
    }
}

fn address(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

/// Reserves `count` consecutive ports for TCP and UDP until the process ends. Returns the first.
///
/// # Panics
/// If the ports do not fit into a block, or if no block is free.
pub fn reserve(count: u16) -> SocketAddr {
    static OWNED: Mutex<Vec<Block>> = Mutex::new(Vec::new());
    assert!(count < BLOCK, "{count} ports do not fit into a block");
    let mut owned = OWNED.lock().unwrap_or_else(PoisonError::into_inner);
    loop {
        if let Some(block) = owned.iter_mut().find(|block| block.unused.len() >= count.into()) {
            let first = block.unused.start;
            block.unused.start += count;
            return address(first);
        }
        owned.push(Block::take_any().expect("a block of ports is free"));
    }
}
