//! The network between the nodes. It can lose, duplicate, delay and reorder datagrams, and block a
//! direction.
//!
//! There is a relay for each ordered pair of nodes. In the configuration of node `a`, the address
//! of node `b` is the front of the relay `a → b`. The relay carries the connection that `a` opens
//! to `b`, in both directions. So there are two relays between two nodes. A [`Rule`] applies to one
//! direction, in both of them. A client can use a relay too, under the number [`CLIENT`].

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use rove_sim::rng::Rng;
use tokio::net::UdpSocket;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// The number of a client in rules and addresses. Only one client at a time may use its relays.
pub(crate) const CLIENT: u64 = 0;
/// The largest possible UDP datagram.
const LARGEST: usize = 65_536;
/// The longest queue of a slow link. Further datagrams are dropped, as in a router.
const QUEUE: Duration = Duration::from_secs(2);

/// The conditions in one direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(crate) cut: bool,
    /// How many of 1,000 datagrams are lost.
    pub(crate) loss: u64,
    /// How many of 1,000 datagrams arrive twice.
    pub(crate) twice: u64,
    /// The longest random delay. Datagrams overtake each other.
    pub(crate) jitter_ms: u64,
    /// Bits per second; 0 means unlimited.
    pub(crate) rate: u64,
    /// The largest datagram in bytes that passes; 0 means unlimited.
    pub(crate) largest: usize,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Counts {
    pub(crate) passed: u64,
    pub(crate) dropped: u64,
    pub(crate) repeated: u64,
    pub(crate) delayed: u64,
    /// Dropped because of [`Rule::largest`].
    pub(crate) too_large: u64,
}

#[derive(Default)]
struct State {
    rules: BTreeMap<(u64, u64), Rule>,
    /// When the link has sent its queue.
    free_at: BTreeMap<(u64, u64), Instant>,
    counts: Counts,
}

#[derive(Clone, Default)]
pub(crate) struct Links(Arc<Mutex<State>>);

impl Links {
    fn with<T>(&self, look: impl FnOnce(&mut State) -> T) -> T {
        look(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn set(&self, from: u64, to: u64, rule: Rule) {
        self.with(|state| state.rules.insert((from, to), rule));
    }

    pub(crate) fn set_both(&self, one: u64, other: u64, rule: Rule) {
        self.set(one, other, rule);
        self.set(other, one, rule);
    }

    pub(crate) fn heal(&self) {
        self.with(|state| {
            state.rules.clear();
            state.free_at.clear();
        });
    }

    pub(crate) fn counts(&self) -> Counts {
        self.with(|state| state.counts)
    }

    /// Returns when each copy of a datagram is delivered: none, one or two.
    fn delivery_times(&self, from: u64, to: u64, bytes: usize, rng: &mut Rng) -> [Option<Instant>; 2] {
        self.with(|state| {
            let rule = state.rules.get(&(from, to)).copied().unwrap_or_default();
            let now = Instant::now();
            if rule.largest > 0 && bytes > rule.largest {
                state.counts.too_large += 1;
                return [None, None];
            }
            if rule.cut || rng.chance(rule.loss) {
                state.counts.dropped += 1;
                return [None, None];
            }
            let mut at = now;
            if let Some(micros) = (bytes as u64 * 8 * 1_000_000).checked_div(rule.rate) {
                let free_at = state.free_at.entry((from, to)).or_insert(now);
                let done = (*free_at).max(now) + Duration::from_micros(micros);
                if done > now + QUEUE {
                    state.counts.dropped += 1;
                    return [None, None];
                }
                *free_at = done;
                at = done;
            }
            at += Duration::from_millis(rng.below(rule.jitter_ms + 1));
            state.counts.passed += 1;
            state.counts.delayed += u64::from(at > now);
            let again = rng.chance(rule.twice);
            state.counts.repeated += u64::from(again);
            [Some(at), again.then(|| at + Duration::from_millis(rng.below(rule.jitter_ms + 2)))]
        })
    }
}

/// All relays. They end when this value is dropped.
pub(crate) struct Mesh {
    pub(crate) links: Links,
    fronts: BTreeMap<(u64, u64), SocketAddr>,
    _tasks: JoinSet<()>,
}

impl Mesh {
    /// Starts relays to the nodes. `nodes` has their addresses for clients and for other nodes.
    pub(crate) async fn start(nodes: &BTreeMap<u64, (SocketAddr, SocketAddr)>, seed: u64) -> Self {
        let links = Links::default();
        let mut fronts = BTreeMap::new();
        let mut tasks = JoinSet::new();
        for (from, to) in nodes.keys().chain([&CLIENT]).flat_map(|from| nodes.keys().map(move |to| (*from, *to))) {
            if from == to {
                continue;
            }
            let (for_clients, for_nodes) = nodes[&to];
            let any = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
            let front = UdpSocket::bind(any).await.expect("a port of the system's choice");
            let back = UdpSocket::bind(any).await.expect("a port of the system's choice");
            back.connect(if from == CLIENT { for_clients } else { for_nodes }).await.expect("loopback");
            fronts.insert((from, to), front.local_addr().expect("it is bound"));
            let rng = Rng::new(seed ^ (from << 8) ^ to);
            tasks.spawn(Relay { from, to, front, back, links: links.clone(), rng, peer: None }.run());
        }
        Self { links, fronts, _tasks: tasks }
    }

    /// Returns the address at which `from` reaches `to`.
    pub(crate) fn front(&self, from: u64, to: u64) -> SocketAddr {
        self.fronts[&(from, to)]
    }
}

/// A datagram in flight: its time, a number that keeps the order of equal times, whether it goes
/// forwards, and its bytes.
type Due = Reverse<(Instant, u64, bool, Vec<u8>)>;

struct Relay {
    from: u64,
    to: u64,
    front: UdpSocket,
    back: UdpSocket,
    links: Links,
    rng: Rng,
    /// The sender of the last datagram to the front.
    peer: Option<SocketAddr>,
}

impl Relay {
    async fn run(mut self) {
        let mut due: BinaryHeap<Due> = BinaryHeap::new();
        let (mut number, mut there, mut back) = (0, vec![0; LARGEST], vec![0; LARGEST]);
        loop {
            let next = due.peek().map(|Reverse((at, ..))| *at);
            let wake = async {
                match next {
                    Some(at) => tokio::time::sleep_until(at).await,
                    None => std::future::pending().await,
                }
            };
            // A socket error concerns an earlier datagram to a node that is down. That datagram is
            // lost.
            tokio::select! {
                () = wake => {}
                received = self.front.recv_from(&mut there) => if let Ok((length, peer)) = received {
                    self.peer = Some(peer);
                    let delivery_times = self.links.delivery_times(self.from, self.to, length, &mut self.rng);
                    schedule(&mut due, &mut number, delivery_times, true, &there[..length]);
                },
                received = self.back.recv(&mut back) => if let Ok(length) = received {
                    let delivery_times = self.links.delivery_times(self.to, self.from, length, &mut self.rng);
                    schedule(&mut due, &mut number, delivery_times, false, &back[..length]);
                },
            }
            let now = Instant::now();
            while due.peek().is_some_and(|Reverse((at, ..))| *at <= now) {
                let Some(Reverse((_, _, forwards, datagram))) = due.pop() else { break };
                if forwards {
                    let _ = self.back.send(&datagram).await;
                } else if let Some(peer) = self.peer {
                    let _ = self.front.send_to(&datagram, peer).await;
                }
            }
        }
    }
}

fn schedule(
    due: &mut BinaryHeap<Due>,
    number: &mut u64,
    delivery_times: [Option<Instant>; 2],
    forwards: bool,
    datagram: &[u8],
) {
    for at in delivery_times.into_iter().flatten() {
        *number += 1;
        due.push(Reverse((at, *number, forwards, datagram.to_vec())));
    }
}
