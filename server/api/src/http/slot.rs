//! Limits the number of TCP connections, without counting those with streams.
//!
//! Connections for requests are few and short. Streams of notifications and files are long, and
//! arrive on the same port. So a connection gives its slot back while it has a stream, because the
//! stream has a slot of its own. When its last stream has ended, the connection takes a slot again.
//! If none is free, the connection is closed.
//!
//! A client that does not read a stream would keep it for ever, because TCP and HTTP/2 wait for the
//! client. Such a connection is closed too, and also one that sends no request for long: HTTP/2 has
//! no time limit for that. Neither limit applies while the connection [sends](super::flow).

use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::Stream;
use parking_lot::Mutex;
use rove_server_node::limits::table::TCP_CONNECTIONS;
use rove_server_node::limits::{Limit, Place, Places, Refusals};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::LINGER;
use super::flow::Flow;

/// The places for connections. Clones share them.
#[derive(Debug, Clone)]
pub(super) struct TcpPlaces {
    places: Arc<Places>,
    refusals: Arc<Refusals>,
    is_proxy: bool,
}

impl TcpPlaces {
    pub(super) fn new(refusals: Arc<Refusals>) -> Self {
        Self { places: Places::new(TCP_CONNECTIONS), refusals, is_proxy: false }
    }

    /// Returns the same places for a proxy, whose connections serve many networks.
    pub(super) fn of_proxy(self) -> Self {
        Self { is_proxy: true, ..self }
    }

    /// Takes a place for a connection from `address`. If none is free, the connection must be
    /// closed.
    pub(super) fn enter(&self, address: IpAddr) -> Option<Place> {
        let entered = if self.is_proxy { self.places.enter_for_many() } else { self.places.enter(address) };
        let full = match entered {
            Ok(place) => return Some(place),
            Err(full) => full,
        };
        self.refusals.count_full(full, Limit::TcpConnectionsOfNetwork, Limit::TcpConnections);
        None
    }
}

/// The slot of one connection. Clones share it.
#[derive(Debug, Clone)]
pub(super) struct ConnectionSlot(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    places: TcpPlaces,
    address: IpAddr,
    timeouts: SlotTimeouts,
    state: Mutex<State>,
    changed: Notify,
}

/// Time limits for the client of a connection.
#[derive(Debug, Clone, Copy)]
pub(super) struct SlotTimeouts {
    /// For reading a part of a stream.
    pub(super) unread: Duration,
    /// For the next request.
    pub(super) idle: Duration,
}

#[derive(Debug)]
struct State {
    /// `None` while there are streams, and if no place was free after the last one.
    place: Option<Place>,
    streams: Vec<Arc<Unread>>,
    /// Requests in progress, and when the last one ended.
    requests: usize,
    idle_since: Instant,
    flow: Flow,
}

/// When the last part of a stream was passed on. `None` while the transport waits for more.
type Unread = Mutex<Option<Instant>>;

/// What to do with a connection.
enum Verdict {
    Close,
    /// No place is free. The end of the last stream may still be in flight.
    CloseSoon,
    /// Check again at this time, or after a change.
    CheckAt(Instant),
}

impl State {
    fn verdict(&self, timeouts: SlotTimeouts) -> Verdict {
        let now = Instant::now();
        if self.place.is_none() && self.streams.is_empty() {
            return Verdict::CloseSoon;
        }
        if !self.streams.is_empty() {
            let oldest = self.streams.iter().filter_map(|unread| *unread.lock()).min();
            let due = oldest.unwrap_or(now).max(self.flow.advanced_at()) + timeouts.unread;
            return if due <= now { Verdict::Close } else { Verdict::CheckAt(due) };
        }
        if self.requests > 0 {
            return Verdict::CheckAt(now + timeouts.idle);
        }
        let due = self.idle_since.max(self.flow.advanced_at()) + timeouts.idle;
        if due <= now { Verdict::Close } else { Verdict::CheckAt(due) }
    }
}

impl ConnectionSlot {
    /// Creates the slot of a connection from `address` that holds `place`, one of `places`.
    pub(super) fn new(places: TcpPlaces, address: IpAddr, place: Place, timeouts: SlotTimeouts) -> Self {
        let state = State {
            place: Some(place),
            streams: Vec::new(),
            requests: 0,
            idle_since: Instant::now(),
            flow: Flow::new(),
        };
        Self(Arc::new(Inner { places, address, timeouts, state: Mutex::new(state), changed: Notify::new() }))
    }

    pub(super) fn flow(&self) -> Flow {
        self.0.state.lock().flow.clone()
    }

    /// Counts a request as in progress until the guard is dropped.
    pub(super) fn request(&self) -> InProgress {
        self.0.state.lock().requests += 1;
        InProgress(self.clone())
    }

    /// Frees the slot of the connection until the guard is dropped.
    pub(super) fn release(&self) -> Streaming {
        Streaming::new(self.clone())
    }

    /// Forwards `events`, and frees the slot of the connection until they end.
    pub(super) fn stream<S: Stream + Send + 'static>(&self, events: S) -> impl Stream<Item = S::Item> + Send + use<S> {
        let streaming = self.release();
        let mut events = Box::pin(events);
        futures::stream::poll_fn(move |context| {
            *streaming.unread.lock() = None;
            let polled = events.as_mut().poll_next(context);
            if matches!(polled, Poll::Ready(Some(_))) {
                *streaming.unread.lock() = Some(Instant::now());
            }
            polled
        })
    }

    /// Returns when the connection must be closed: no place is free, a stream is not read, or the
    /// client sends no request.
    pub(super) async fn lost(&self) {
        loop {
            let mut changed = pin!(self.0.changed.notified());
            changed.as_mut().enable();
            let verdict = self.0.state.lock().verdict(self.0.timeouts);
            match verdict {
                Verdict::Close => return,
                Verdict::CloseSoon => return tokio::time::sleep(LINGER).await,
                Verdict::CheckAt(time) => tokio::select! {
                    () = changed => {}
                    () = tokio::time::sleep_until(time) => {}
                },
            }
        }
    }
}

pub(super) struct InProgress(ConnectionSlot);

impl Drop for InProgress {
    fn drop(&mut self) {
        let mut state = self.0.0.state.lock();
        state.requests -= 1;
        state.idle_since = Instant::now();
        drop(state);
        self.0.0.changed.notify_one();
    }
}

pub(super) struct Streaming {
    slot: ConnectionSlot,
    unread: Arc<Unread>,
}

impl Streaming {
    fn new(slot: ConnectionSlot) -> Self {
        let unread = Arc::new(Unread::default());
        {
            let mut state = slot.0.state.lock();
            state.streams.push(unread.clone());
            state.place = None;
        }
        slot.0.changed.notify_one();
        Self { slot, unread }
    }
}

impl Drop for Streaming {
    fn drop(&mut self) {
        let ConnectionSlot(slot) = &self.slot;
        let mut state = slot.state.lock();
        state.streams.retain(|unread| !Arc::ptr_eq(unread, &self.unread));
        if state.streams.is_empty() {
            state.place = slot.places.enter(slot.address);
            state.idle_since = Instant::now();
        }
        drop(state);
        slot.changed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;

    use super::*;
    use rove_server_node::limits::Share;

    const LONG: Duration = Duration::from_secs(20);

    fn slot(places: usize, timeouts: SlotTimeouts) -> (TcpPlaces, ConnectionSlot) {
        let address = IpAddr::from([192, 0, 2, 1]);
        let places = Places::new(Share { total: places, per_network: places, local: 0 });
        let places = TcpPlaces { places, refusals: Arc::default(), is_proxy: false };
        let place = places.enter(address).unwrap();
        (places.clone(), ConnectionSlot::new(places, address, place, timeouts))
    }

    const LONG_TIMEOUTS: SlotTimeouts = SlotTimeouts { unread: LONG, idle: LONG };

    #[test]
    fn a_proxy_gets_all_connections_but_not_the_reserve_of_loopback() {
        let places = TcpPlaces::new(Arc::default());
        for proxy in [[10, 0, 0, 9], [127, 0, 0, 1]] {
            let taken: Vec<_> = std::iter::from_fn(|| places.clone().of_proxy().enter(proxy.into())).collect();
            assert_eq!(taken.len(), TCP_CONNECTIONS.total);
            assert!(places.enter([127, 0, 0, 2].into()).is_some());
        }
    }

    #[tokio::test]
    async fn a_connection_frees_its_slot_while_it_has_streams() {
        let (places, slot) = slot(1, LONG_TIMEOUTS);
        let free = || places.enter(IpAddr::from([192, 0, 2, 2])).is_some();
        let one = slot.stream(futures::stream::pending::<()>());
        let other = slot.stream(futures::stream::pending::<()>());
        assert!(free());
        drop(one);
        assert!(free(), "the other stream is still open");
        drop(other);
        assert!(!free());
        drop(slot);
        assert!(free());
    }

    #[test]
    fn refused_connections_are_counted_by_the_limit() {
        let places = TcpPlaces::new(Arc::default());
        let mut taken = Vec::new();
        for network in 0..=TCP_CONNECTIONS.total / TCP_CONNECTIONS.per_network {
            let address = IpAddr::from([10, 0, u8::try_from(network).unwrap(), 1]);
            taken.extend(std::iter::from_fn(|| places.enter(address)));
        }
        assert_eq!(taken.len(), TCP_CONNECTIONS.total);
        let refused: Vec<_> = places.refusals.all().filter(|(_, count)| *count > 0).collect();
        assert_eq!(refused, [("tcp_connections_per_network", 7), ("tcp_connections", 2)]);
    }

    #[tokio::test]
    async fn a_connection_without_a_slot_after_its_streams_ends() {
        let (places, slot) = slot(1, LONG_TIMEOUTS);
        let stream = slot.stream(futures::stream::pending::<()>());
        let _place = places.enter(IpAddr::from([192, 0, 2, 2])).unwrap();
        drop(stream);
        tokio::time::timeout(LONG, slot.lost()).await.expect("the connection must end");
    }

    #[tokio::test]
    async fn a_connection_whose_client_does_not_read_ends() {
        let (_places, slot) = slot(1, SlotTimeouts { unread: Duration::from_millis(20), ..LONG_TIMEOUTS });
        let mut stream = Box::pin(slot.stream(futures::stream::repeat(())));
        stream.next().await;
        tokio::time::timeout(LONG, slot.lost()).await.expect("the connection must end");
    }

    #[tokio::test]
    async fn a_connection_ends_if_there_is_no_request_for_long() {
        let idle = Duration::from_millis(50);
        let (_places, slot) = slot(1, SlotTimeouts { idle, ..LONG_TIMEOUTS });
        let request = slot.request();
        assert!(tokio::time::timeout(3 * idle, slot.lost()).await.is_err(), "the request is in progress");
        drop(request);
        tokio::time::timeout(LONG, slot.lost()).await.expect("the connection must end");
    }
}
