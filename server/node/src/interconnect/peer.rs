//! Maintains the connection to one peer: dials, removes duplicate connections, and reconnects.
//!
//! Both nodes of a pair dial. The node with the higher id starts a little later, so there is
//! usually only one connection. If there are two, both nodes keep the one that the lower id
//! dialled, and this choice never changes back.
//!
//! While the lower id is still dialling, it leaves an incoming connection of the higher id
//! unanswered. It accepts that connection if its own dial fails.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use quinn::ConnectionError;
use rove_protocol::backoff::Backoff;
use rove_protocol::ids::NodeId;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::hello::{self, Candidate, GreetError};
use super::io::LinkError;
use super::link::{Link, Running};
use super::queue::{Class, Counters};
use super::refusal::{Failure, FailureSource, Refusal};
use super::registry::{self, CloseCode};
use super::{NotAllowed, PeerAddress, PeerStatus, Shared};

/// Limit of incoming connections from one peer that are not examined yet. A peer dials at most
/// twice.
pub(super) const CANDIDATES: usize = 2;
/// The wait before the next address of a peer is dialled too, as in RFC 8305.
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(250);

#[derive(Debug)]
pub(super) struct Peer {
    pub(super) node: NodeId,
    pub(super) at: PeerAddress,
    pub(super) candidates: mpsc::Sender<Candidate>,
    counters: [Arc<Counters>; Class::ALL.len()],
    link: Mutex<Option<Arc<Link>>>,
    last_error: Mutex<Option<String>>,
    /// See [`PeerStatus::refusal`].
    refusal: Mutex<Option<String>>,
    resting_until: Mutex<Option<Instant>>,
    /// Cancelled when the peer is removed or gets a new address.
    pub(super) gone: CancellationToken,
    /// The reason to end the connection, set when the peer is no longer allowed.
    unwanted: watch::Sender<Option<NotAllowed>>,
    links: std::sync::atomic::AtomicU64,
}

impl Peer {
    pub(super) fn new(at: PeerAddress, gone: CancellationToken) -> (Self, mpsc::Receiver<Candidate>) {
        let (candidates, waiting) = mpsc::channel(CANDIDATES);
        let peer = Self {
            node: at.node,
            at,
            candidates,
            counters: Default::default(),
            link: Mutex::default(),
            last_error: Mutex::default(),
            refusal: Mutex::default(),
            resting_until: Mutex::default(),
            gone,
            unwanted: watch::Sender::new(None),
            links: std::sync::atomic::AtomicU64::new(0),
        };
        (peer, waiting)
    }

    pub(super) fn counters(&self, class: Class) -> &Arc<Counters> {
        &self.counters[class as usize]
    }

    pub(super) fn link(&self) -> Option<Arc<Link>> {
        self.link.lock().clone()
    }

    pub(super) fn set_link(&self, link: Option<Arc<Link>>) {
        if link.is_some() {
            self.links.fetch_add(1, Ordering::Relaxed);
            *self.last_error.lock() = None;
            *self.refusal.lock() = None;
        }
        *self.link.lock() = link;
    }

    pub(super) fn cut_off(&self, reason: NotAllowed) {
        self.unwanted.send_replace(Some(reason));
    }

    /// Returns whether the peer violated the protocol less than [`registry::REST`] ago.
    pub(super) fn is_resting(&self) -> bool {
        !self.rest().is_zero()
    }

    fn rest(&self) -> Duration {
        let until = *self.resting_until.lock();
        until.map_or(Duration::ZERO, |until| until.saturating_duration_since(Instant::now()))
    }

    fn failed(&self, shared: &Shared, failure: &Failure) {
        *self.last_error.lock() = Some(failure.text.clone());
        *self.refusal.lock() = None;
        shared.failures.log(FailureSource::Peer(self.node), failure);
    }

    /// Records and logs why a connection failed.
    pub(super) fn refused(&self, shared: &Shared, error: &GreetError) {
        match error {
            GreetError::Link(error) => {
                if error.is_violation() {
                    *self.resting_until.lock() = Some(Instant::now() + registry::REST);
                }
                let failure = Failure::from(error);
                self.failed(shared, &failure);
                if error.closed_with() == Some(CloseCode::REMOVED) {
                    shared.sink.removed(self.node);
                } else if error.closed_with() == Some(CloseCode::NOT_ALLOWED) {
                    *self.refusal.lock() = Some(failure.text);
                }
            }
            GreetError::Refused(_, refusal) => self.failed(shared, &refusal.into()),
        }
    }

    pub(super) fn status(&self) -> PeerStatus {
        let link = self.link();
        let link = link.as_ref();
        let path = link.map(|link| link.connection.stats().path);
        PeerStatus {
            node: self.node,
            address: self.at.address.clone(),
            connected: link.is_some(),
            remote: link.map(|link| link.connection.remote_address()),
            since: link.map(|link| link.since.1),
            rtt: path.map(|path| path.rtt),
            sent_packets: path.map_or(0, |path| path.sent_packets),
            lost_packets: path.map_or(0, |path| path.lost_packets),
            hello: link.map(|link| link.hello.clone()),
            formation: link.map(|link| link.formation.lock().clone()),
            links: self.links.load(Ordering::Relaxed),
            last_error: self.last_error.lock().clone(),
            refusal: self.refusal.lock().clone(),
            classes: Class::ALL
                .map(|class| self.counters(class).status(class, link.map_or((0, 0), |link| link.queue(class).size()))),
        }
    }
}

/// The delay before the next dial: random up to a limit that doubles (full jitter). So nodes that
/// lose each other at the same moment do not dial again at the same moment.
#[derive(Debug)]
struct DialDelay {
    bound: Duration,
    at_least: Duration,
}

impl DialDelay {
    fn new(is_higher: bool) -> Self {
        let at_least = if is_higher { registry::HIGHER_ID_DELAY } else { Duration::ZERO };
        Self { bound: Duration::ZERO, at_least }
    }

    fn reset(&mut self) {
        self.bound = Duration::ZERO;
    }

    fn next(&mut self) -> Duration {
        let wait = rand::random_range(Duration::ZERO..=self.bound);
        self.bound = Backoff::new(registry::BACKOFF_FIRST, registry::BACKOFF_MOST).after(self.bound);
        self.at_least + wait
    }
}

struct Dial {
    done: BoxFuture<'static, Result<Candidate, GreetError>>,
    under_way: Arc<AtomicBool>,
}

impl Dial {
    fn new(shared: &Arc<Shared>, peer: &Arc<Peer>, wait: Duration) -> Self {
        let under_way = Arc::new(AtomicBool::new(false));
        let shared = shared.clone();
        let peer = peer.clone();
        let begun = under_way.clone();
        let done = Box::pin(async move {
            tokio::time::sleep(wait).await;
            begun.store(true, Ordering::Relaxed);
            let connecting = connect_to_any(&shared, &peer.at);
            let connection = match tokio::time::timeout(registry::CONNECT_TIMEOUT, connecting).await {
                Err(_) | Ok(Err(LinkError::Lost(ConnectionError::TimedOut))) => {
                    return Err(LinkError::NoAnswer(peer.at.all().cloned().collect::<Vec<_>>().join(" or ")).into());
                }
                Ok(connected) => connected?,
            };
            hello::dial(&shared, connection, peer.node).await
        });
        Self { done, under_way }
    }
}

async fn connect_to_any(shared: &Shared, peer: &PeerAddress) -> Result<quinn::Connection, LinkError> {
    let mut attempts = Vec::new();
    for (address, turn) in peer.all().zip(0..) {
        attempts.push(Box::pin(async move {
            tokio::time::sleep(NEXT_ADDRESS_AFTER * turn).await;
            connect(shared, peer.node, address).await
        }));
    }
    futures::future::select_ok(attempts).await.map(|(connection, _)| connection)
}

async fn connect(shared: &Shared, node: NodeId, host: &str) -> Result<quinn::Connection, LinkError> {
    let failed = |what: String| LinkError::Unreachable(what);
    let port = shared.port.get().ok_or_else(|| failed("the cluster port is closed".to_owned()))?;
    if host.is_empty() {
        return Err(failed("it has never connected, so its address is unknown; start it".to_owned()));
    }
    let found = tokio::net::lookup_host(host).await;
    let found = found.map_err(|error| failed(format!("{host}: {error}; check cluster.peers")))?;
    let usable: Vec<_> = found.filter(|address| port.dual_stack || address.is_ipv4() == port.local.is_ipv4()).collect();
    let first = *usable.first().ok_or_else(|| {
        failed(format!("{host} has no address of the IP version that cluster.listen uses; check cluster.peers"))
    })?;
    let name = super::pki::node_name(&shared.config.name, node);
    let dial = |address| port.endpoint.connect_with(shared.trust.configs().client, address, &name);
    let connecting = dial(first).map_err(|error| failed(error.to_string()))?;
    // One IP version may be broken. The first answer counts, also if it is a refusal.
    let other_version = async {
        let other = *usable.iter().find(|address| address.is_ipv4() != first.is_ipv4())?;
        tokio::time::sleep(NEXT_ADDRESS_AFTER).await;
        Some(dial(other).ok()?.await)
    };
    tokio::select! {
        connected = connecting => Ok(connected?),
        Some(connected) = other_version => Ok(connected?),
    }
}

enum Event {
    Stop,
    Unwanted(NotAllowed),
    Inbound(Candidate),
    Dialled(Result<Candidate, GreetError>),
    Failed(LinkError),
}

pub(super) struct PeerTask {
    pub(super) shared: Arc<Shared>,
    pub(super) peer: Arc<Peer>,
    pub(super) candidates: mpsc::Receiver<Candidate>,
    unwanted: watch::Receiver<Option<NotAllowed>>,
    running: Option<Running>,
    dial: Option<Dial>,
    /// An incoming connection that is unanswered until the dial in progress has ended.
    held: Option<Candidate>,
    backoff: DialDelay,
}

impl PeerTask {
    pub(super) fn new(shared: Arc<Shared>, peer: Arc<Peer>, candidates: mpsc::Receiver<Candidate>) -> Self {
        let unwanted = peer.unwanted.subscribe();
        let backoff = DialDelay::new(shared.config.node > peer.node);
        Self { shared, peer, candidates, unwanted, running: None, dial: None, held: None, backoff }
    }

    pub(super) async fn run(mut self) {
        loop {
            if self.running.is_none() && self.dial.is_none() {
                let wait = self.backoff.next().max(self.peer.rest());
                self.dial = Some(Dial::new(&self.shared, &self.peer, wait));
            }
            match self.event().await {
                Event::Stop => break,
                Event::Unwanted(reason) => self.cut_off(reason).await,
                Event::Inbound(candidate) => self.inbound(candidate).await,
                Event::Dialled(dialled) => self.dialled(dialled).await,
                Event::Failed(error) => self.failed(error).await,
            }
        }
        self.dial = None;
        if let Some(running) = self.running.take() {
            self.peer.set_link(None);
            let unwanted = self.unwanted.borrow().clone();
            match unwanted {
                Some(reason) => end_unwanted(running, reason).await,
                None => running.end(CloseCode::LEAVING, "").await,
            }
            self.shared.sink.link_down(self.peer.node);
        }
    }

    async fn event(&mut self) -> Event {
        let dial = async {
            match &mut self.dial {
                Some(dial) => dial.done.as_mut().await,
                None => std::future::pending().await,
            }
        };
        let failed = async {
            match &mut self.running {
                Some(running) => running.failed().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = self.peer.gone.cancelled() => Event::Stop,
            reason = unwanted(&mut self.unwanted) => Event::Unwanted(reason),
            error = failed => Event::Failed(error),
            Some(candidate) = self.candidates.recv() => Event::Inbound(candidate),
            dialled = dial => Event::Dialled(dialled),
        }
    }

    /// Ends the connection of a peer that is no longer allowed.
    async fn cut_off(&mut self, reason: NotAllowed) {
        let Some(running) = self.running.take() else { return };
        self.peer.set_link(None);
        end_unwanted(running, reason.clone()).await;
        self.shared.failures.settled(FailureSource::Peer(self.peer.node));
        self.peer.refused(&self.shared, &GreetError::Refused(self.peer.node, Refusal::NotAllowed(reason)));
        self.shared.sink.link_down(self.peer.node);
    }

    async fn inbound(&mut self, candidate: Candidate) {
        let lower = self.shared.config.node < self.peer.node;
        let dialling = self.dial.as_ref().is_some_and(|dial| dial.under_way.load(Ordering::Relaxed));
        if self.running.is_none() && lower && dialling {
            if let Some(older) = self.held.replace(candidate) {
                older.refuse(&Refusal::Duplicate);
            }
            return;
        }
        self.use_unless_duplicate(candidate).await;
    }

    async fn dialled(&mut self, dialled: Result<Candidate, GreetError>) {
        self.dial = None;
        let held = self.held.take();
        match dialled {
            Ok(candidate) => {
                if let Some(held) = held {
                    held.refuse(&Refusal::Duplicate);
                }
                self.use_unless_duplicate(candidate).await;
            }
            Err(error) => match held.filter(|held| held.connection.close_reason().is_none()) {
                Some(held) => self.use_unless_duplicate(held).await,
                None => self.peer.refused(&self.shared, &error),
            },
        }
    }

    /// Uses a connection, unless the present one is kept.
    async fn use_unless_duplicate(&mut self, mut candidate: Candidate) {
        if let Some(running) = &self.running
            && !replaces(&candidate, &running.link, self.shared.config.node < self.peer.node)
        {
            candidate.refuse(&Refusal::Duplicate);
            return;
        }
        if let Err(error) = candidate.answer(&self.shared).await {
            self.peer.refused(&self.shared, &GreetError::Link(error));
            return;
        }
        if let Some(old) = self.running.take() {
            self.peer.set_link(None);
            old.end(CloseCode::DUPLICATE, "another connection is kept").await;
        }
        // The peer uses this connection too, and would refuse another one.
        self.dial = None;
        let hello = &candidate.hello;
        let node = self.peer.node;
        let version = hello.version;
        let program = hello.program.clone();
        tracing::info!(%node, version, program, remote = %candidate.connection.remote_address(), "connected with node {node}");
        // The peer is allowed now: drop an older reason to disconnect it.
        self.peer.unwanted.send_replace(None);
        self.running = Some(Running::start(&self.shared, &self.peer, candidate));
    }

    async fn failed(&mut self, error: LinkError) {
        let Some(running) = self.running.take() else { return };
        let lived = running.link.since.0.elapsed();
        self.peer.set_link(None);
        running.end(error.close_code(), &error.to_string()).await;
        // A peer that rejects this node does so after this node has accepted the connection. The
        // reason is logged once, not after each of these short connections.
        if lived >= registry::STABLE_AFTER {
            self.backoff.reset();
            self.shared.failures.settled(FailureSource::Peer(self.peer.node));
        }
        self.peer.refused(&self.shared, &GreetError::Link(error));
        self.shared.sink.link_down(self.peer.node);
    }
}

async fn end_unwanted(running: Running, reason: NotAllowed) {
    let refusal = Refusal::from(reason);
    running.end(refusal.code(), &refusal.to_string()).await;
}

async fn unwanted(unwanted: &mut watch::Receiver<Option<NotAllowed>>) -> NotAllowed {
    // Cannot fail: this task holds the peer, which holds the sender.
    while unwanted.changed().await.is_ok() {
        if let Some(reason) = unwanted.borrow_and_update().clone() {
            return reason;
        }
    }
    std::future::pending().await
}

/// Returns whether a new connection replaces the one in use.
fn replaces(new: &Candidate, old: &Link, is_lower: bool) -> bool {
    let now = &new.hello;
    let before = &old.hello;
    if now.store != before.store || now.incarnation != before.incarnation {
        // The peer has restarted, so the old connection is dead. A lower incarnation comes from a
        // delayed packet.
        return now.store != before.store || now.incarnation > before.incarnation;
    }
    let by_lower = new.dialled == is_lower;
    // If the same node dialled both, keep the newer: it dials again only if the older one failed.
    by_lower || !old.by_lower
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backoff_doubles_up_to_a_limit_and_is_random_below_it() {
        let mut backoff = DialDelay::new(false);
        assert_eq!(backoff.next(), Duration::ZERO, "the first dial has no delay");
        let mut bound = registry::BACKOFF_FIRST;
        for _ in 0..20 {
            assert!(backoff.next() <= bound);
            bound = (bound * 2).min(registry::BACKOFF_MOST);
        }
        assert_eq!(backoff.bound, registry::BACKOFF_MOST);
        let waits: std::collections::HashSet<_> = (0..20).map(|_| backoff.next()).collect();
        assert!(waits.len() > 10, "{waits:?}");
        backoff.reset();
        assert_eq!(backoff.next(), Duration::ZERO);
    }

    #[test]
    fn the_higher_id_dials_later() {
        assert!(DialDelay::new(true).next() >= registry::HIGHER_ID_DELAY);
    }
}
