//! A network for the attacker: a namespace, and a pair of virtual interfaces that connects it.
//!
//! The server exempts its own machine from some limits, so an attack over loopback would test less.
//! The namespace belongs to threads of the test and not to a file. So the system removes it with
//! its interfaces when the process ends, in whatever way.

use std::net::Ipv4Addr;
use std::process::Command;
use std::sync::mpsc;

use nix::sched::{CloneFlags, unshare};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::oneshot;

/// The addresses for measurements of network devices (RFC 2544). Nobody else uses them.
const ADDRESSES: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);
/// The number of networks with four addresses in this range. The process id selects one.
const NETWORKS: u32 = 1 << 15;

pub(crate) struct Network {
    /// The address of this machine.
    pub(crate) here: Ipv4Addr,
    /// Runs tasks whose sockets are in the attacker's network.
    pub(crate) attacker: Handle,
    /// The runtime ends when this is dropped.
    _running: oneshot::Sender<()>,
}

impl Network {
    /// Creates the network. Fails with the reason if this machine does not allow it.
    pub(crate) fn create() -> Result<Self, String> {
        let process = std::process::id();
        let first = ADDRESSES.to_bits() + process % NETWORKS * 4;
        let (here, there) = (Ipv4Addr::from_bits(first + 1), Ipv4Addr::from_bits(first + 2));
        let (created, creation) = mpsc::channel();
        let (running, ended) = oneshot::channel::<()>();
        std::thread::spawn(move || match enter(process, there) {
            Ok(runtime) => {
                let _ = created.send(Ok(runtime.handle().clone()));
                let _ = runtime.block_on(ended);
            }
            Err(why) => drop(created.send(Err(why))),
        });
        let attacker = creation.recv().map_err(|_| "the thread of the attacker has ended")??;
        ip(&format!("addr add {here}/30 dev rove-{process}"))?;
        ip(&format!("link set rove-{process} up"))?;
        Ok(Self { here, attacker, _running: running })
    }
}

/// Moves this thread into a new namespace, and connects it with that of `process`. The threads of
/// the runtime inherit the namespace.
fn enter(process: u32, address: Ipv4Addr) -> Result<Runtime, String> {
    unshare(CloneFlags::CLONE_NEWNET).map_err(|error| format!("no new network namespace (needs root): {error}"))?;
    ip(&format!("link add attacker type veth peer name rove-{process} netns {process}"))?;
    ip(&format!("addr add {address}/30 dev attacker"))?;
    ip("link set attacker up")?;
    Builder::new_multi_thread().worker_threads(1).enable_all().build().map_err(|error| error.to_string())
}

fn ip(arguments: &str) -> Result<(), String> {
    let output = Command::new("ip").args(arguments.split(' ')).output();
    let output = output.map_err(|error| format!("`ip` of iproute2 cannot be run: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("`ip {arguments}` failed: {}", String::from_utf8_lossy(&output.stderr).trim()))
}
