//! A network of its own for clients: a namespace, and a pair of virtual interfaces that connects
//! it.
//!
//! The server exempts its own machine from some limits, and a firewall must not affect other tests.
//! The namespace belongs to threads of the test and not to a file. So the system removes it with
//! its interfaces when the process ends, in whatever way.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::mpsc;

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::sync::oneshot;

/// The addresses for measurements of network devices (RFC 2544). Nobody else uses them.
const ADDRESSES: Ipv4Addr = Ipv4Addr::new(198, 18, 0, 0);
/// The number of networks with four addresses in this range. The process id selects one.
const NETWORKS: u32 = 1 << 15;
/// The distance between the networks of one process: far from those of its neighbours.
const STRIDE: u32 = 4_099;

#[derive(Debug)]
pub struct Network {
    /// The address of this machine.
    pub here: Ipv4Addr,
    /// Runs tasks whose sockets are in the network.
    pub inside: Handle,
    /// The runtime ends when this is dropped.
    _running: oneshot::Sender<()>,
}

impl Network {
    /// Creates the network. Fails with the reason if this machine does not allow it.
    pub fn create() -> Result<Self, String> {
        let (number, here, there) = next_link();
        let (created, creation) = mpsc::channel();
        let (running, ended) = oneshot::channel::<()>();
        std::thread::spawn(move || match enter(number, there) {
            Ok(runtime) => {
                let _ = created.send(Ok(runtime.handle().clone()));
                let _ = runtime.block_on(ended);
            }
            Err(why) => drop(created.send(Err(why))),
        });
        let inside = creation.recv().map_err(|_| "the thread of the network has ended")??;
        run("ip", &format!("addr add {here}/30 dev rove-{number}"))?;
        run("ip", &format!("link set rove-{number} up"))?;
        Ok(Self { here, inside, _running: running })
    }

    /// Replaces the firewall of the network by one rule of nftables for each direction. An empty
    /// rule lets everything pass.
    pub async fn filter(&self, outgoing: &str, incoming: &str) -> Result<(), String> {
        let chain = |hook, rule| format!("chain {hook} {{ type filter hook {hook} priority 0 ; {rule} ; }}");
        let output = chain("output", outgoing);
        let input = chain("input", incoming);
        let rules =
            format!("add table inet rove ; delete table inet rove ; table inet rove {{ {output} ; {input} ; }}");
        self.run_inside("nft", rules).await
    }

    /// Sends the packets that leave the network through a queueing discipline of `tc`.
    pub async fn shape(&self, discipline: &str) -> Result<(), String> {
        self.run_inside("tc", format!("qdisc replace dev inside root {discipline}")).await
    }

    /// Moves the route to this machine to a new link, as from Wi-Fi to LTE. The addresses of the
    /// earlier links stay, but receive nothing any more.
    pub async fn move_to_new_link(&self) -> Result<(), String> {
        let (number, here, there) = next_link();
        let link = format!("link add in-{number} type veth peer name rove-{number} netns {}", std::process::id());
        for command in [link, format!("addr add {there}/30 dev in-{number}"), format!("link set in-{number} up")] {
            self.run_inside("ip", command).await?;
        }
        run("ip", &format!("addr add {here}/30 dev rove-{number}"))?;
        run("ip", &format!("link set rove-{number} up"))?;
        self.filter("", &format!("ip daddr != {there} drop")).await?;
        self.run_inside("ip", format!("route replace {}/32 via {here} src {there}", self.here)).await
    }

    async fn run_inside(&self, program: &'static str, arguments: String) -> Result<(), String> {
        // Not `spawn_blocking`: a thread that it starts from here would be in this namespace.
        let task = self.inside.spawn(async move {
            assert_ne!(namespace("thread-self"), namespace("self"), "the machine's own network must not change");
            run(program, &arguments)
        });
        task.await.expect("the task runs in the network")
    }
}

/// Returns the number of a new link, and its addresses on this machine and in the namespace.
fn next_link() -> (u32, Ipv4Addr, Ipv4Addr) {
    static CREATED: AtomicU32 = AtomicU32::new(0);
    let number = (std::process::id() + CREATED.fetch_add(1, Ordering::Relaxed) * STRIDE) % NETWORKS;
    let first = ADDRESSES.to_bits() + number * 4;
    (number, Ipv4Addr::from_bits(first + 1), Ipv4Addr::from_bits(first + 2))
}

fn namespace(task: &str) -> PathBuf {
    std::fs::read_link(format!("/proc/{task}/ns/net")).expect("every task has a namespace")
}

/// Moves this thread into a new namespace, and connects it with that of the process. The threads of
/// the runtime inherit the namespace.
fn enter(number: u32, address: Ipv4Addr) -> Result<Runtime, String> {
    unshare()?;
    run("ip", &format!("link add inside type veth peer name rove-{number} netns {}", std::process::id()))?;
    run("ip", &format!("addr add {address}/30 dev inside"))?;
    run("ip", "link set inside up")?;
    Builder::new_multi_thread().worker_threads(1).enable_all().build().map_err(|error| error.to_string())
}

#[cfg(target_os = "linux")]
fn unshare() -> Result<(), String> {
    nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET)
        .map_err(|error| format!("no new network namespace (needs root): {error}"))
}

#[cfg(not(target_os = "linux"))]
fn unshare() -> Result<(), String> {
    Err("only Linux has network namespaces".to_owned())
}

fn run(program: &str, arguments: &str) -> Result<(), String> {
    let output = Command::new(program).args(arguments.split_whitespace()).output();
    let output = output.map_err(|error| format!("`{program}` cannot be run: {error}"))?;
    if output.status.success() {
        return Ok(());
    }
    Err(format!("`{program} {arguments}` failed: {}", String::from_utf8_lossy(&output.stderr).trim()))
}
