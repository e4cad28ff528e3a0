//! Carries datagrams. A socket error concerns an earlier datagram, which is lost.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use tokio::net::UdpSocket;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::{AddressMapping, Link, Route};

/// The largest possible UDP datagram.
const LARGEST: usize = 65_536;
/// Limit of mappings, each of which has a socket.
const MAPPINGS: usize = 4_096;

pub(super) fn bind(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = std::net::UdpSocket::bind(address)?;
    socket.set_nonblocking(true)?;
    UdpSocket::from_std(socket)
}

/// Forwards the datagrams of clients.
pub(super) async fn serve(front: Arc<UdpSocket>, route: Route, generation: Arc<AtomicU32>) {
    // Forgotten mappings keep their ports, so that a new one never has the same.
    let mut mappings = HashMap::new();
    let mut tasks = JoinSet::new();
    let mut buffer = vec![0; LARGEST];
    loop {
        let Ok((length, sender)) = front.recv_from(&mut buffer).await else { continue };
        let owner = match route.mapping {
            AddressMapping::PerClient => Some(sender),
            AddressMapping::Shared => None,
        };
        let born = generation.load(Ordering::Relaxed);
        let number = mappings.len();
        let mapping = match mappings.entry((owner, born)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(_) if number >= MAPPINGS => continue,
            Entry::Vacant(place) => {
                let Ok(back) = bind((Ipv4Addr::LOCALHOST, 0).into()).map(Arc::new) else { continue };
                let up = Lane::start(&route, &route.up, &back);
                let down = Lane::start(&route, &route.down, &front);
                let client = watch::Sender::new(sender);
                let generation = generation.clone();
                let is_known = move || generation.load(Ordering::Relaxed) == born;
                tasks.spawn(answer(back, down, client.subscribe(), is_known));
                place.insert(Mapping { number, client, up })
            }
        };
        mapping.client.send_replace(sender);
        let datagram = &buffer[..length];
        mapping.up.send(datagram, (route.udp)(datagram, mapping.number)).await;
    }
}

/// Forwards the datagrams that servers send to one mapping.
async fn answer(back: Arc<UdpSocket>, down: Lane, client: watch::Receiver<SocketAddr>, is_known: impl Fn() -> bool) {
    let mut buffer = vec![0; LARGEST];
    loop {
        let Ok((length, _)) = back.recv_from(&mut buffer).await else { continue };
        if is_known() {
            let to = *client.borrow();
            down.send(&buffer[..length], to).await;
        }
    }
}

/// One address of the relay towards the servers.
struct Mapping {
    number: usize,
    client: watch::Sender<SocketAddr>,
    up: Lane,
}

struct DelayedDatagram {
    arrival: Instant,
    bytes: Vec<u8>,
    to: SocketAddr,
}

/// One direction of a mapping.
struct Lane {
    link: Link,
    socket: Arc<UdpSocket>,
    keeps_order: bool,
    delayed: mpsc::Sender<DelayedDatagram>,
    _task: JoinSet<()>,
}

impl Lane {
    fn start(route: &Route, link: &Link, socket: &Arc<UdpSocket>) -> Self {
        let (delayed, queue) = mpsc::channel(route.in_flight);
        let mut task = JoinSet::new();
        if route.keeps_order {
            task.spawn(deliver_in_order(queue, socket.clone()));
        } else {
            task.spawn(deliver_when_due(queue, socket.clone()));
        }
        Self { link: link.clone(), socket: socket.clone(), keeps_order: route.keeps_order, delayed, _task: task }
    }

    async fn send(&self, datagram: &[u8], to: SocketAddr) {
        let now = Instant::now();
        for arrival in self.link.send_datagram(datagram, now).into_iter().flatten() {
            if arrival == now && !self.keeps_order {
                // A timer would add up to 1 ms.
                _ = self.socket.send_to(datagram, to).await;
            } else {
                _ = self.delayed.try_send(DelayedDatagram { arrival, bytes: datagram.to_vec(), to });
            }
        }
    }
}

async fn deliver_in_order(mut queue: mpsc::Receiver<DelayedDatagram>, socket: Arc<UdpSocket>) {
    while let Some(DelayedDatagram { arrival, bytes, to }) = queue.recv().await {
        sleep_until(arrival).await;
        _ = socket.send_to(&bytes, to).await;
    }
}

async fn deliver_when_due(mut queue: mpsc::Receiver<DelayedDatagram>, socket: Arc<UdpSocket>) {
    let mut waiting = VecDeque::<DelayedDatagram>::new();
    loop {
        let next = waiting.front().map(|first| first.arrival);
        tokio::select! {
            () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            new = queue.recv() => {
                let Some(new) = new else { return };
                if waiting.len() < queue.max_capacity() {
                    waiting.insert(waiting.partition_point(|old| old.arrival <= new.arrival), new);
                }
            }
        }
        let now = Instant::now();
        let due = waiting.partition_point(|datagram| datagram.arrival <= now);
        for DelayedDatagram { bytes, to, .. } in waiting.drain(..due) {
            _ = socket.send_to(&bytes, to).await;
        }
    }
}
