//! TLS over TCP, for files and for networks that block UDP. A node has one port number for both.
//!
//! With an outgoing proxy, its tunnel races the direct path. The way that has worked last has the
//! head start, and at first the proxy.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use rove_client_core::error::{Outage, OutageCause};
use rove_quic::Connection;
use rove_quic::websocket::{self, Driver, UpgradeError};
use tokio::time::Instant;
use tokio_util::task::TaskTracker;

use super::causes::refusal;
use super::handshake::Tls;
use super::keys::ServerKeys;
use super::race::{Attempt, HANDSHAKE_MS, REACH_MS, Race, Report, Step};
use super::tunnel::{self, HTTP1, Stream, Tune};
use super::{Network, resolve};
use crate::address::authority;
use crate::proxy::{Proxy, proxy_for};
use crate::{Error, ServerAddress};

pub(super) struct Tcp {
    tls: Tls,
    prefers_direct: Arc<AtomicBool>,
    websockets: TaskTracker,
}

/// A host, and the ways to it.
pub(super) struct Target<'a> {
    /// `host:port`.
    pub(super) at: &'a str,
    /// Finds the addresses for the direct path.
    pub(super) addresses: Attempt<'a, Vec<SocketAddr>>,
    pub(super) proxy: Option<Arc<Proxy>>,
    pub(super) tune: Tune,
}

impl<'a> Target<'a> {
    pub(super) fn new(at: &'a str) -> Self {
        Self { at, addresses: resolve(at).boxed(), proxy: proxy_for(at), tune: |_| {} }
    }
}

/// A connection to a [`Target`].
pub(super) struct Opened {
    pub(super) stream: Stream,
    address: SocketAddr,
    began: Instant,
    /// `None` without a proxy.
    pub(super) way: Option<Way>,
}

/// The direct path, or the proxy.
#[derive(Clone)]
pub(super) struct Way {
    is_direct: bool,
    prefers_direct: Arc<AtomicBool>,
}

impl Way {
    /// Gives the next head start to this way if it works, or else to the other one.
    pub(super) fn works(&self, works: bool) {
        self.prefers_direct.store(self.is_direct == works, Ordering::Relaxed);
    }
}

/// The rest of an attempt.
type Then<'a, T> = &'a (dyn Fn(Opened) -> Attempt<'a, T> + Sync);

impl Tcp {
    pub(super) fn new(keys: &ServerKeys) -> Result<Self, Error> {
        let websockets = TaskTracker::new();
        // A closed tracker still takes new futures, and can be awaited whenever it is empty.
        websockets.close();
        Ok(Self { tls: Tls::new(keys, HTTP1)?, prefers_direct: Arc::default(), websockets })
    }

    /// Races all ways to `target`. Returns the first result of `then`.
    pub(super) async fn reach<T: Send>(
        &self,
        target: Target<'_>,
        race: &Race<'_>,
        then: Then<'_, T>,
    ) -> Result<T, Error> {
        let Target { at, addresses, proxy, tune } = target;
        let way = |is_direct| proxy.is_some().then(|| Way { is_direct, prefers_direct: self.prefers_direct.clone() });
        let direct = async {
            let mut attempts = Vec::new();
            for address in race.within(REACH_MS, at, addresses).await.inspect_err(|error| race.failed(error))? {
                let open = race.within(REACH_MS, at, tunnel::direct(at, address, tune).boxed());
                attempts.push(attempt(open.boxed(), way(true), race, then).boxed());
            }
            race.first_of(attempts).await
        };
        let Some(proxy) = &proxy else { return direct.boxed().await };
        let tunnel = attempt(tunnel::through(proxy, at, tune, race).boxed(), way(false), race, then);
        // A filter may cut an open tunnel. That explains more than the failure of the direct path.
        let cut = |error: Error| match error.outage().map(|outage| outage.cause) {
            Some(OutageCause::NoAnswer) => {
                let error = Outage::proxy_refused(&proxy.address(), None).into();
                race.failed(&error);
                error
            }
            _ => error,
        };
        let mut ways = vec![async { tunnel.await.map_err(cut) }.boxed(), direct.boxed()];
        if self.prefers_direct.load(Ordering::Relaxed) {
            ways.reverse();
        }
        race.first_of(ways).await
    }

    /// Like [`Tcp::reach`], with TLS. The certificate must be valid for `name`.
    pub(super) async fn connect<T: Send>(
        &self,
        name: &str,
        target: Target<'_>,
        race: &Race<'_>,
        then: Then<'_, T>,
    ) -> Result<T, Error> {
        let at = target.at;
        let secure = |mut opened: Opened| {
            let handshake = async move {
                let _turn = race.turn(opened.began.elapsed()).await;
                let way = opened.way.clone();
                let tls = tunnel::secure(opened.stream, at, name, &self.tls);
                let (stream, round_trip) = race.within(HANDSHAKE_MS, at, tls.boxed()).await?;
                opened.stream = stream;
                race.pace.measured(round_trip);
                race.report(Step::Reached);
                let connection = then(opened).await?;
                if let Some(way) = way {
                    way.works(true);
                }
                Ok(connection)
            };
            handshake.boxed()
        };
        self.reach(target, race, &secure).await
    }

    /// Waits until all WebSockets are closed.
    pub(super) async fn wait_idle(&self) {
        self.websockets.wait().await;
    }
}

async fn attempt<T>(
    open: Attempt<'_, (Stream, SocketAddr)>,
    way: Option<Way>,
    race: &Race<'_>,
    then: Then<'_, T>,
) -> Result<T, Error> {
    let began = Instant::now();
    let (stream, address) = open.await.inspect_err(|error| race.failed(error))?;
    race.report(Step::Reached);
    then(Opened { stream, address, began, way }).await.inspect_err(|error| race.failed(error))
}

impl Network {
    /// Opens a WebSocket for `rove/1` at the node `at` (`host:port`). The caller must run the
    /// driver. No time limit.
    pub(crate) async fn websocket(
        &self,
        server: &ServerAddress,
        at: &str,
        report: Report<'_>,
    ) -> Result<(Connection, Driver), Error> {
        let race = Race::new(&self.pace, Some(report));
        let authority = authority(&server.host, server.port);
        let target = Target { addresses: self.resolve_node(at).boxed(), tune: repeat_evenly, ..Target::new(at) };
        let upgrade = |opened| upgrade(opened, at, &authority, &race).boxed();
        let (connection, driver) = self.tcp.connect(&server.host, target, &race, &upgrade).await?;
        Ok((connection, Box::pin(self.tcp.websockets.track_future(driver))))
    }
}

/// Keeps the first six timeouts of TCP from doubling while fewer than four packets are in flight.
/// A WebSocket then continues soon after a short outage. Other systems lack the option.
fn repeat_evenly(stream: &tokio::net::TcpStream) {
    #[cfg(any(target_os = "linux", target_os = "android"))]
    let _ = socket2::SockRef::from(stream).set_tcp_thin_linear_timeouts(true);
    #[cfg(not(any(target_os = "linux", target_os = "android")))]
    let _ = stream;
}

async fn upgrade(opened: Opened, at: &str, authority: &str, race: &Race<'_>) -> Result<(Connection, Driver), Error> {
    websocket::connect(opened.stream, authority, opened.address).await.map_err(|error| match error {
        UpgradeError::Refused(503) => {
            race.report(Step::Failed(Outage::websocket_refused(503)));
            refusal()
        }
        UpgradeError::Refused(status) => Outage::websocket_refused(status).into(),
        error @ UpgradeError::Failed(_) => Outage::no_answer(at, &error.to_string()).into(),
    })
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;

    use super::*;
    use crate::net::Pace;

    #[tokio::test]
    async fn the_proxy_gets_the_name_if_the_local_resolver_fails_or_hangs() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Some(Arc::new(listener.local_addr().unwrap().to_string().parse().unwrap()));
        let tcp = Tcp::new(&(&crate::Trust::Pins(vec![[0; 32]])).into()).unwrap();
        let pace = Pace::default();
        tcp.prefers_direct.store(true, Ordering::Relaxed);
        for addresses in [ready(Err(Outage::name_not_resolved("chat:1", "").into())).boxed(), pending().boxed()] {
            let target = Target { addresses, proxy: proxy.clone(), ..Target::new("chat:1") };
            let reach = async { tcp.reach(target, &Race::new(&pace, None), &|_| ready(Ok(())).boxed()).await };
            let serve = async {
                let mut lines = BufReader::new(listener.accept().await.unwrap().0).lines();
                assert_eq!(lines.next_line().await.unwrap().unwrap(), "CONNECT chat:1 HTTP/1.1");
                lines.get_mut().write_all(b"HTTP/1.0 200 OK\r\n\r\n").await.unwrap();
                Ok(lines)
            };
            drop(tokio::try_join!(reach, serve).unwrap());
        }
    }
}
