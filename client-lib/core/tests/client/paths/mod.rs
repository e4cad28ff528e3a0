//! Simulates a client on slow links, and behind portals and proxies.
//!
//! The invariant: once any path works, every queued message arrives once, and in order.
//! `ROVE_SEEDS=FROM..TO` runs other seeds.
//!
//! Handshakes, probes, heartbeats and messages to three modelled nodes share one link with a queue,
//! so a client that is too eager shuts itself out.

mod transport;
mod world;

use rand_chacha::ChaCha12Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};
use rove_client_core::client::Command;
use rove_client_core::outbox::Draft;
use rove_protocol::ids::Seq;
use rove_protocol::registry::EventKind;

use super::{BOB, ROOM};
use world::World;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Device {
    Native,
    /// A native client in the background.
    Hidden,
    Browser,
    Node,
}

/// The fate of a TCP connection.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Tcp {
    Open,
    /// A proxy nearby accepts it at once, and passes it on.
    Proxy,
    Silent,
    Closed,
    /// It gets a foreign certificate.
    Portal,
    /// It gets an error page.
    Status(u16),
}

#[derive(Debug, Clone, Copy)]
struct Path {
    round_trip_ms: u64,
    kbit_per_s: u64,
    /// The link drops a packet that would wait longer.
    queue_ms: u64,
    has_udp: bool,
    tcp: Tcp,
    /// A node that answers nothing.
    dead: Option<&'static str>,
}

const DEVICES: [Device; 4] = [Device::Native, Device::Hidden, Device::Browser, Device::Node];
const NODES: &[&str] = &["a", "b", "c"];
const GOOD: Path =
    Path { round_trip_ms: 50, kbit_per_s: 10_000, queue_ms: 4_000, has_udp: true, tcp: Tcp::Open, dead: None };
const SLOW: Path = Path { round_trip_ms: 3_000, kbit_per_s: 16, ..GOOD };
const LONGEST: usize = 16_000;
/// Enough for a dead node, the longest backoff, and eight of the longest messages each way.
const SETTLE_MS: u64 = 300_000;
/// A seed in which the handshakes of a browser take 6 s, at a round trip of 300 ms.
const NARROW_BROWSER: u64 = 1_066;

impl Path {
    fn has_tcp(self) -> bool {
        matches!(self.tcp, Tcp::Open | Tcp::Proxy)
    }

    /// A browser needs TCP also for WebTransport: it fetches the hash of the certificate.
    fn works_for(self, device: Device) -> bool {
        self.has_tcp() || (self.has_udp && matches!(device, Device::Native | Device::Hidden))
    }

    fn random(rng: &mut ChaCha12Rng, nodes: usize) -> Self {
        let status = Tcp::Status(pick(rng, &[200, 302, 401, 403, 502]));
        Self {
            round_trip_ms: pick(rng, &[50, 50, 300, 1_100, 2_000, 3_000, 3_000]),
            kbit_per_s: pick(rng, &[16, 16, 64, 10_000]),
            queue_ms: pick(rng, &[2_000, 4_000, 8_000]),
            has_udp: pick(rng, &[false, true]),
            tcp: pick(rng, &[Tcp::Open, Tcp::Open, Tcp::Proxy, Tcp::Silent, Tcp::Closed, Tcp::Portal, status]),
            dead: {
                let node = pick(rng, NODES);
                (nodes > 1 && rng.next_u32().is_multiple_of(4)).then_some(node)
            },
        }
    }
}

fn pick<T: Copy>(rng: &mut ChaCha12Rng, all: &[T]) -> T {
    all[rng.next_u32() as usize % all.len()]
}

/// A user of the world, and the texts that they have queued.
struct User {
    world: World,
    name: String,
    texts: Vec<String>,
}

impl User {
    fn new(device: Device, nodes: &'static [&'static str], path: Path) -> Self {
        Self { world: World::new(device, nodes, path), name: format!("{device:?}"), texts: Vec::new() }
    }

    fn post(&mut self, bytes: usize) {
        let text = format!("{:0bytes$}", self.texts.len());
        self.world.shell.command(0, Command::Post(ROOM, Draft::text(EventKind::Message, Seq(0), &text)));
        self.texts.push(text);
    }

    fn pass(&mut self, ms: u64) {
        let end_ms = self.world.shell.now_ms + ms;
        while self.world.step(end_ms) {}
    }

    fn posted(&self) -> impl Iterator<Item = &[u8]> {
        self.world.room.log.iter().filter(|event| event.author != BOB).map(|event| &event.body[..])
    }

    /// Checks the invariant.
    #[track_caller]
    fn settle(&mut self, limit_ms: u64) {
        let began_ms = self.world.shell.now_ms;
        let cursor = |world: &World| world.shell.client.conversation(ROOM).unwrap().row.held.cursor.0;
        while self.posted().count() < self.texts.len() || cursor(&self.world) < self.world.room.log.len() as u64 {
            assert!(self.world.step(began_ms + limit_ms), "{limit_ms} ms after {began_ms}: {}", self.describe());
        }
        assert!(self.posted().eq(self.texts.iter().map(String::as_bytes)), "{}", self.describe());
    }

    fn describe(&self) -> String {
        let trace = self.world.shell.client.trace();
        let lines: Vec<_> = trace.iter().map(|entry| format!("{} {}", entry.time_ms, entry.event)).collect();
        format!("{}, {:?}\n{}", self.name, self.world.path, lines[lines.len().saturating_sub(40)..].join("\n"))
    }
}

fn slow_paths() -> impl Iterator<Item = (Device, Path)> {
    let no_udp = Path { has_udp: false, ..SLOW };
    let paths = [SLOW, no_udp, Path { tcp: Tcp::Proxy, ..no_udp }, Path { tcp: Tcp::Closed, ..SLOW }];
    DEVICES
        .into_iter()
        .flat_map(move |device| paths.map(|path| (device, path)))
        .filter(|(device, path)| path.works_for(*device))
}

#[test]
#[allow(clippy::disallowed_methods, reason = "only the test reads its seeds")]
fn once_any_path_works_every_queued_message_arrives_once() {
    let seeds = std::env::var("ROVE_SEEDS").unwrap_or_else(|_| "0..200".to_owned());
    let (from, to) = seeds.split_once("..").unwrap();
    for seed in (from.parse().unwrap()..to.parse().unwrap()).chain([NARROW_BROWSER]) {
        let rng = &mut ChaCha12Rng::seed_from_u64(seed);
        let device = pick(rng, &DEVICES);
        let nodes = &NODES[..pick(rng, &[1, 3, 3])];
        let mut user = User::new(device, nodes, Path::random(rng, nodes.len()));
        user.name = format!("seed {seed}, {device:?}");
        for _ in 0..8 {
            user.post(pick(rng, &[20, 20, 20, 2_000, LONGEST]));
            user.world.append(pick(rng, &[20, 20, 20, 2_000, LONGEST]));
            if user.world.path.works_for(device) && pick(rng, &[false, true, true]) {
                user.settle(SETTLE_MS);
            }
            let longest_ms = pick(rng, &[3_000, 30_000, 300_000]);
            user.pass(rng.next_u64() % longest_ms);
            user.world.path = Path::random(rng, nodes.len());
            user.world.network += pick(rng, &[0, 1]);
            if pick(rng, &[false, true]) {
                user.world.shell.command(0, Command::NetworkNoticed);
            }
        }
    }
}

#[test]
fn a_slow_link_reaches_a_cluster_and_keeps_its_session() {
    for (device, path) in slow_paths() {
        let mut user = User::new(device, NODES, path);
        user.post(20);
        user.settle(35_000);
        user.pass(90_000);
        let hellos = user.world.hellos;
        for (bytes, limit_ms) in [(20, 4_000), (LONGEST, 25_000)].repeat(2) {
            user.post(bytes);
            user.settle(limit_ms);
            user.pass(25_000);
        }
        assert_eq!(user.world.hellos, hellos, "{}", user.describe());
    }
}

#[test]
fn a_session_moves_from_a_good_link_to_a_slow_one() {
    for (device, path) in slow_paths() {
        let mut user = User::new(device, NODES, GOOD);
        user.pass(15_000);
        (user.world.path, user.world.network) = (path, 1);
        user.world.shell.command(0, Command::NetworkNoticed);
        user.post(20);
        user.settle(35_000);
    }
}

#[test]
fn a_message_is_sent_soon_after_the_log_in_at_a_portal() {
    for device in [Device::Native, Device::Browser, Device::Node] {
        for (nodes, ms) in [1, 3].into_iter().cycle().zip((15_000..300_000).step_by(23_000)) {
            let mut user = User::new(device, &NODES[..nodes], Path { has_udp: false, tcp: Tcp::Portal, ..GOOD });
            user.post(20);
            user.pass(ms);
            assert!(user.world.shell.client.outage().unwrap().may_need_network_log_in());
            user.world.path.tcp = Tcp::Open;
            user.settle(15_000);
        }
    }
}
