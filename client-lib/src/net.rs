//! Sockets, name resolution, and connecting to a server.
//!
//! A server may have several nodes, and a name several addresses. They [`race`], and the client
//! keeps the first connection.
//!
//! 0-RTT data (decision "Early data") is sent only to the address that answered last. It contains
//! the session's first messages, and a race would send them several times. The server may reject
//! it; the session then starts again on the same connection.

mod addresses;
mod causes;
mod certificate;
mod handshake;
mod http;
mod keys;
mod lines;
mod name;
mod payload;
mod probe;
mod race;
mod routes;
mod tcp;
mod tunnel;

use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use quinn::crypto::rustls::QuicClientConfig;
use quinn::{Connecting, TransportConfig, ZeroRttAccepted};
use rove_client_core::error::Outage;
use rove_protocol::registry;
use tokio::time::{Instant, timeout};

use self::addresses::resolve;
use self::causes::{quic_error, refusal};
use self::handshake::{Handshake, Tls};
pub(crate) use self::http::{Body, Http, has_type};
use self::lines::Lines;
pub(crate) use self::lines::{LINES, Line};
pub(crate) use self::name::network_name;
pub(crate) use self::payload::Payload;
pub(crate) use self::race::Step;
use self::race::{HANDSHAKE_MS, Pace, REACH_MS, Race, Report};
use self::routes::Routes;
use self::tcp::Tcp;
use crate::endpoint::{Endpoint, check_permission};
use crate::proxy::proxy_for;
use crate::{Error, ServerAddress, SharedEndpoint, Trust};

/// The wait for the answer to a probe, after which a handshake begins anyway: a balancer may drop
/// probes. It covers a round trip of 3 s behind the packets of a handshake with a dead node.
const PROBE_WAIT: Duration = Duration::from_secs(8);
/// The longest pause between two checks whether a handshake is confirmed: a short round trip.
const CONFIRMED_POLL: Duration = Duration::from_millis(32);
const H3: &[u8] = b"h3";

pub(crate) struct Network {
    /// `None` while the client is paused.
    endpoint: Mutex<Option<Arc<Endpoint>>>,
    shared: bool,
    /// One configuration for the client's lifetime, because it remembers TLS sessions.
    rove: Tls,
    h3: Tls,
    transport: fn() -> TransportConfig,
    /// The address of the last complete handshake for `rove/1`.
    answered: Mutex<Option<SocketAddr>>,
    early: Counts,
    tcp: Tcp,
    pub(crate) pace: Pace,
    pub(crate) lines: Lines,
    pub(crate) routes: Routes,
    keys: keys::ServerKeys,
}

#[derive(Debug, Default)]
struct Counts {
    accepted: AtomicU64,
    rejected: AtomicU64,
}

pub(crate) struct Dialled {
    pub(crate) connection: rove_quic::Connection,
    /// Present if the handshake is not complete.
    pub(crate) early: Option<Early>,
}

/// A connection whose handshake is not complete. Data sent on it is early data, which the server
/// may reject.
pub(crate) struct Early {
    /// `None` after the server has decided.
    accepted: Option<ZeroRttAccepted>,
    /// `None` once the verification has begun.
    handshake: Option<Handshake>,
    connection: quinn::Connection,
    /// Whether the node's name has other addresses than the current one.
    pub(crate) has_other_addresses: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum EarlyData {
    Accepted,
    /// The connection is open, but the data sent on it is lost.
    Rejected,
}

impl Early {
    /// Waits for the end of the handshake. Never returns if the connection ends first;
    /// `Connection::closed` reports that. Cancel-safe.
    pub(crate) async fn decided(&mut self) -> EarlyData {
        let Some(accepted) = &mut self.accepted else { return std::future::pending().await };
        let accepted = accepted.await;
        self.accepted = None;
        if self.connection.close_reason().is_some() {
            return std::future::pending().await;
        }
        if accepted { EarlyData::Accepted } else { EarlyData::Rejected }
    }

    /// Checks the certificate again, after [`Early::decided`], unless the session was resumed.
    pub(crate) async fn verify(&mut self, at: &str) -> Result<(), Error> {
        let Some(handshake) = self.handshake.take() else { return Ok(()) };
        handshake.verify(at).await
    }

    /// Returns an error that only asks for another attempt, if a new certificate has ended the
    /// handshake. That attempt has no early data, and checks the certificate.
    pub(crate) fn retry_for_certificate(&self) -> Option<Error> {
        self.handshake.as_ref().is_some_and(Handshake::has_new_certificate).then(refusal)
    }
}

fn is_paused() -> Error {
    Error::Socket(crate::DeviceFailure::new("the client is paused; resume it first", None))
}

impl Network {
    /// Returns a network for a call that needs the server. Fails if all sockets are forbidden.
    pub(crate) fn new(trust: &Trust, shared: Option<&SharedEndpoint>) -> Result<Self, Error> {
        check_permission()?;
        Self::of_store(trust, shared)
    }

    /// Returns the network of a stored account, whose client also works without sockets.
    pub(crate) fn of_store(trust: &Trust, shared: Option<&SharedEndpoint>) -> Result<Self, Error> {
        Self::with(trust, shared, rove_quic::client_transport)
    }

    /// Returns a network with small buffers, for one HTTP/3 call in a process with little memory.
    pub(crate) fn small(trust: &Trust) -> Result<Self, Error> {
        Self::with(trust, None, rove_quic::call_transport)
    }

    fn with(trust: &Trust, shared: Option<&SharedEndpoint>, transport: fn() -> TransportConfig) -> Result<Self, Error> {
        let endpoint = match shared {
            Some(shared) => shared.0.clone(),
            None => Endpoint::open(),
        };
        let keys = trust.into();
        Ok(Self {
            endpoint: Mutex::new(Some(endpoint)),
            shared: shared.is_some(),
            rove: Tls::new(&keys, registry::ALPN)?,
            h3: Tls::new(&keys, H3)?,
            transport,
            answered: Mutex::default(),
            early: Counts::default(),
            tcp: Tcp::new(&keys)?,
            pace: Pace::default(),
            lines: Lines::new(),
            routes: Routes::new(),
            keys,
        })
    }

    /// Accepts only the pins of `address` from now on.
    pub(crate) fn trust(&self, address: &str) {
        if address.parse().is_ok_and(|address: ServerAddress| self.keys.replace(address.trust)) {
            self.lines.drop_all();
        }
    }

    /// Moves the connections to `socket` or to a new socket. Returns false if they stay, because
    /// the socket is shared or the system refuses a new one.
    pub(crate) fn rebind(&self, socket: Option<UdpSocket>) -> Result<bool, Error> {
        self.lines.drop_all();
        self.pace.measured(Duration::ZERO);
        if self.shared {
            return match socket {
                None => Ok(false),
                Some(_) => Err(Error::InvalidArgument("a shared socket cannot be replaced".to_owned())),
            };
        }
        let Ok(endpoint) = self.endpoint() else { return Ok(false) };
        match socket {
            Some(socket) => endpoint.move_to(socket).map(|()| true),
            None => Ok(endpoint.move_to_new()),
        }
    }

    /// Returns whether the connections use a socket of the app.
    pub(crate) fn has_chosen_socket(&self) -> bool {
        self.endpoint().is_ok_and(|endpoint| endpoint.has_chosen_socket())
    }

    fn endpoint(&self) -> Result<Arc<Endpoint>, Error> {
        self.endpoint.lock().clone().ok_or_else(is_paused)
    }

    /// Closes the socket when all connections are drained, or after `time_limit`.
    pub(crate) async fn pause(&self, time_limit: Duration) {
        self.lines.drop_all();
        _ = timeout(time_limit, self.wait_idle()).await;
        if !self.shared {
            *self.endpoint.lock() = None;
        }
    }

    /// Opens a new socket after a pause.
    pub(crate) fn resume(&self) {
        let mut current = self.endpoint.lock();
        if current.is_some() {
            return;
        }
        *current = Some(Endpoint::open());
        // The new socket is on the new network already.
        if self.routes.have_changed() {
            self.pace.measured(Duration::ZERO);
        }
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.shared
    }

    /// Returns the addresses of the node `at` (`host:port`) for a session, and remembers them.
    async fn resolve_node(&self, at: &str) -> Result<Vec<SocketAddr>, Error> {
        resolve(at).await.inspect(|addresses| self.routes.resolved(at, addresses))
    }

    /// Connects for `rove/1` to the node `at` (`host:port`). Its certificate must be valid for the
    /// server's name. No time limit.
    ///
    /// With `resume`, the connection may start with early data. That requires that the address
    /// answered last time and that the server's TLS session is known. Without it, the
    /// connection is returned only when its path has worked after the handshake.
    pub(crate) async fn connect(
        &self,
        server: &ServerAddress,
        at: &str,
        resume: bool,
        report: Report<'_>,
    ) -> Result<Dialled, Error> {
        // A proxy resolves the name itself, so the app must not hear of an outage yet.
        let unresolved = |error| if proxy_for(at).is_some() { Outage::no_answer(at, "").into() } else { error };
        let mut addresses = self.resolve_node(at).await.map_err(unresolved)?;
        let answered = (*self.answered.lock()).and_then(|last| addresses.iter().position(|address| *address == last));
        let mut begun = None;
        if let Some(index) = answered {
            addresses.swap(0, index);
        }
        let config = QuicConfig { tls: &self.rove, transport: Arc::new((self.transport)()) };
        if resume && answered.is_some() {
            let (quinn_config, handshake) = config.begin()?;
            match self.dial(server, addresses[0], &quinn_config)?.into_0rtt() {
                Ok((connection, accepted)) if handshake.allow_early_data() => {
                    let has_other_addresses = addresses.len() > 1;
                    let early = Early {
                        accepted: Some(accepted),
                        handshake: Some(handshake),
                        connection: connection.clone(),
                        has_other_addresses,
                    };
                    return Ok(Dialled { connection: connection.into(), early: Some(early) });
                }
                Ok(_) => {}
                Err(connecting) => begun = Some((connecting, handshake)),
            }
        }
        let race = Race::new(&self.pace, Some(report));
        let quic = Quic { network: self, server, at, config: &config, race: &race, confirms: !resume };
        let (connection, address) = quic.connect(addresses, begun).await?;
        *self.answered.lock() = Some(address);
        Ok(Dialled { connection: connection.into(), early: None })
    }

    pub(crate) fn decided(&self, early: EarlyData) {
        let counter = match early {
            EarlyData::Accepted => &self.early.accepted,
            EarlyData::Rejected => &self.early.rejected,
        };
        let times = counter.fetch_add(1, Ordering::Relaxed) + 1;
        tracing::debug!(times, "early data {early:?}");
    }

    #[cfg(test)]
    pub(crate) fn early_data(&self) -> (u64, u64) {
        (self.early.accepted.load(Ordering::Relaxed), self.early.rejected.load(Ordering::Relaxed))
    }

    /// Waits until the close messages of all connections are sent.
    pub(crate) async fn wait_idle(&self) {
        if !self.shared
            && let Some(quinn) = self.endpoint().ok().and_then(|endpoint| endpoint.quinn())
        {
            quinn.wait_idle().await;
        }
        self.tcp.wait_idle().await;
    }

    /// Starts to connect.
    fn dial(
        &self,
        server: &ServerAddress,
        address: SocketAddr,
        config: &quinn::ClientConfig,
    ) -> Result<Connecting, Error> {
        let refused = |error| Outage::no_answer(&address.to_string(), &format!("no UDP socket: {error}"));
        let quinn = self.endpoint()?.towards(address).map_err(refused)?;
        quinn.connect_with(config.clone(), address, &server.host).map_err(|error| Error::Address(error.to_string()))
    }
}

struct QuicConfig<'a> {
    tls: &'a Tls,
    transport: Arc<TransportConfig>,
}

impl QuicConfig<'_> {
    /// Returns the configuration for one connection.
    fn begin(&self) -> Result<(quinn::ClientConfig, Handshake), Error> {
        let handshake = self.tls.begin()?;
        let crypto =
            QuicClientConfig::try_from(handshake.config()).map_err(|error| Error::Tls(Outage::tls_setup(error)))?;
        let mut config = quinn::ClientConfig::new(Arc::new(crypto));
        config.transport_config(self.transport.clone());
        Ok((config, handshake))
    }
}

/// The QUIC handshakes with one node.
struct Quic<'a> {
    network: &'a Network,
    server: &'a ServerAddress,
    at: &'a str,
    config: &'a QuicConfig<'a>,
    race: &'a Race<'a>,
    /// True if the path must also work after the handshake.
    confirms: bool,
}

impl Quic<'_> {
    /// Returns the first connection, and its address. `begun` is an attempt at the first address
    /// that is already in progress.
    async fn connect(
        &self,
        addresses: Vec<SocketAddr>,
        mut begun: Option<(Connecting, Handshake)>,
    ) -> Result<(quinn::Connection, SocketAddr), Error> {
        let attempts = addresses.into_iter().map(|address| self.attempt(address, begun.take()).boxed()).collect();
        self.race.first_of(attempts).await
    }

    /// Both ends repeat their first packets several times before a slow link answers, which costs
    /// about 10 kB in each direction. So the later attempts of a race begin with a probe.
    async fn attempt(
        &self,
        address: SocketAddr,
        begun: Option<(Connecting, Handshake)>,
    ) -> Result<(quinn::Connection, SocketAddr), Error> {
        let Self { network, server, at, config, race, confirms } = *self;
        let began = Instant::now();
        let mut turn = None;
        let mut reach_ms = REACH_MS;
        if !race.is_first_quic() {
            match timeout(PROBE_WAIT, probe::twice(address)).await {
                Ok(Ok(())) => {
                    race.report(Step::Reached);
                    turn = Some(race.turn(began.elapsed()).await);
                }
                // The handshake may still pass: a socket of the app may have another route.
                Ok(Err(_)) => {}
                Err(_) => reach_ms -= 1_000 * PROBE_WAIT.as_secs(),
            }
        }
        let failed = |error| {
            let error = quic_error(at, error);
            race.failed(&error);
            error
        };
        let (mut connecting, handshake) = if let Some(begun) = begun {
            begun
        } else {
            let (config, handshake) = config.begin()?;
            (network.dial(server, address, &config)?, handshake)
        };
        race.within(reach_ms, at, async { connecting.handshake_data().await.map(drop).map_err(failed) }.boxed())
            .await?;
        race.report(Step::Reached);
        let _turn = turn.unwrap_or_else(|| race.seize_turn(began.elapsed()));
        let complete = async {
            let connection = connecting.await.map_err(failed)?;
            handshake.verify(at).await.inspect_err(|error| race.failed(error))?;
            if confirms {
                confirmed(&connection).await.map_err(failed)?;
            }
            race.pace.measured(connection.rtt());
            Ok((connection, address))
        };
        race.within(HANDSHAKE_MS, at, complete.boxed()).await
    }
}

/// Waits for the server's first packet after the handshake, which takes one round trip. Some
/// networks let a handshake pass and drop the rest. quinn has no signal for this, only a counter.
async fn confirmed(connection: &quinn::Connection) -> Result<(), quinn::ConnectionError> {
    let mut pause = Duration::from_millis(1);
    while connection.stats().frame_rx.handshake_done == 0 {
        if let Ok(error) = timeout(pause, connection.closed()).await {
            return Err(error);
        }
        pause = CONFIRMED_POLL.min(pause * 2);
    }
    Ok(())
}
