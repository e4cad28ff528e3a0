//! Opens TLS connections, directly or through the proxy.
//!
//! A name from a user is resolved once for each connection, and all its addresses are checked. The
//! proxy gets a checked address in place of the name, so a second lookup cannot lead elsewhere.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::future::{BoxFuture, Either, ready, select};
use http::Uri;
use hyper_rustls::MaybeHttpsStream;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::dns::Name;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tower::{Service, service_fn};
use url::Url;

use super::failure::cause;
use super::proxy::{goes_by_name, host_of, is_loopback, late};
use super::tunnel::{Tcp, authority, port_of};
use super::{Allowed, Failure, Hop, Proxy};
use crate::endpoint::Endpoint;

/// Timeout of a DNS lookup: 5 s, one attempt of the system's resolver. The lookup itself may run
/// longer, see [`LOOKUPS`].
const LOOKUP_TIME: Duration = Duration::from_secs(5);
/// Timeout of a connection, with its lookup and its TLS handshake: 9 s. The addresses of one IP
/// version share it, so each gets 3 s or more. A lost SYN is repeated after 1 s.
const CONNECT_TIME: Duration = Duration::from_secs(9);
/// Addresses tried for each name and IP version: 3. Some hosts have one address that is down.
const ADDRESSES: usize = 3;
/// Limit of concurrent DNS lookups of names that were resolved before, and the same limit for other
/// names. Together they use 64 of the runtime's 512 blocking threads. A lookup occupies its thread
/// even after its timeout.
const LOOKUPS: usize = 32;
/// Limit of names that are remembered as resolved: 4,096, some 200 KB. If there are more, all are
/// forgotten.
const FOUND: usize = 4_096;

/// The lead of a direct connection over the proxy of the environment: 0.5 s. A firewall may drop
/// packets silently, and the check of a post waits only 1.5 s.
const HEAD_START: Duration = Duration::from_millis(500);
/// Interval of TCP keep-alives: 15 s, below the time after which some NATs forget a connection.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

type Tls = MaybeHttpsStream<Tcp>;

/// The addresses that a client may connect to.
#[derive(Debug, Clone)]
pub(crate) enum Reach {
    /// All addresses, for URLs from the operator.
    Anything,
    /// Public and explicitly allowed addresses, for URLs from users.
    Public(Arc<Allowed>),
}

/// The rules for connections. Its clones share the limits of lookups.
#[derive(Clone)]
pub(crate) struct Connector {
    tls: Arc<ClientConfig>,
    /// The setting that adds certificate authorities.
    ca_key: &'static str,
    reach: Reach,
    lookups: Arc<Semaphore>,
    /// For names that were never resolved. Users can register any number of names without a server,
    /// and their lookups are slow.
    first_lookups: Arc<Semaphore>,
    found: Arc<Mutex<BTreeSet<Arc<str>>>>,
}

impl Connector {
    pub(crate) fn new(tls: Arc<ClientConfig>, ca_key: &'static str, reach: Reach) -> Self {
        let lookups = || Arc::new(Semaphore::new(LOOKUPS));
        Self { tls, ca_key, reach, lookups: lookups(), first_lookups: lookups(), found: Arc::default() }
    }

    /// Returns the URL for a request, unless its host is an address that is not allowed.
    pub(crate) fn url(&self, endpoint: &Endpoint) -> Result<Uri, Failure> {
        let no_name = || Failure::Refused("the host is not a valid name for a certificate".to_owned());
        ServerName::try_from(&**endpoint.host()).map_err(|_| no_name())?;
        let url = Url::parse(&endpoint.url().to_string()).map_err(|_| no_name())?;
        // The host of `url` counts: its parser turns names such as 0x7f000001 into addresses.
        let host = url.host_str().ok_or_else(no_name)?.trim_matches(['[', ']']);
        if let Ok(address) = host.parse::<IpAddr>() {
            self.check(host, &[SocketAddr::new(address, endpoint.port())])?;
        }
        url.as_str().parse().map_err(|_| no_name())
    }

    async fn connect(&self, url: &Uri, hop: Option<&Hop>) -> Result<Tls, Failure> {
        match hop {
            None => self.direct(url).await,
            Some(hop) if hop.is_setting() => self.through(hop, url).await,
            Some(hop) => self.direct_or_through(hop, url).await,
        }
    }

    /// Prefers the direct path, because a variable may be meant for other programs.
    async fn direct_or_through(&self, hop: &Hop, url: &Uri) -> Result<Tls, Failure> {
        let mut direct = pin!(self.direct(url));
        let proxied = pin!(self.through(hop, url));
        let first = match timeout(HEAD_START, &mut direct).await {
            Ok(result) => Either::Left((result, proxied)),
            Err(_) => select(direct, proxied).await,
        };
        let results = match first {
            Either::Left((Err(Failure::Later(why)), proxied)) => (Err(Failure::Later(why)), proxied.await),
            Either::Right((Err(failure), direct)) => (direct.await, Err(failure)),
            Either::Left((result, _)) | Either::Right((result, _)) => return result,
        };
        match results {
            (Err(Failure::Later(direct)), Err(proxied)) => {
                Err(Failure::Later(format!("{direct}; {proxied}; the setting for a proxy is proxy.url")))
            }
            (Err(Failure::Later(_)), result) | (result, _) => result,
        }
    }

    async fn direct(&self, url: &Uri) -> Result<Tls, Failure> {
        let stream = tcp(url, self.addresses(host_of(url)).await?).await;
        let stream = stream.map_err(|why| Failure::Later(format!("no connection: {why}")))?;
        self.secure(stream, url).await.map_err(Failure::Later)
    }

    async fn through(&self, hop: &Hop, url: &Uri) -> Result<Tls, Failure> {
        if !hop.is_plain() {
            return Err(Failure::Later(format!("{hop} is not used, because it does not begin with http://")));
        }
        let targets = self.targets(hop, url).await?;
        // The operator has named the proxy, so it may have any address.
        let proxy = self.look_up(host_of(&hop.address).into()).await;
        let proxy = proxy.map_err(|why| Failure::Later(hop.unreachable(why)))?;
        let share = CONNECT_TIME / u32::try_from(targets.len().max(1)).unwrap_or(1);
        let mut refusal = None;
        for target in &targets {
            let stream = tcp(&hop.address, proxy.clone()).await.map_err(|why| Failure::Later(hop.unreachable(why)))?;
            match hop.tunnel(stream, target, share).await {
                Ok(stream) => {
                    return self
                        .secure(stream, url)
                        .await
                        .map_err(|why| Failure::Later(format!("through {hop}: {why}")));
                }
                Err(why) => refusal = refusal.or(Some(why)),
            }
        }
        Err(Failure::Later(refusal.unwrap_or_else(|| format!("{hop} cannot reach this machine; see proxy.except"))))
    }

    /// Returns each `host:port` for which the proxy may be asked.
    async fn targets(&self, hop: &Hop, url: &Uri) -> Result<Vec<String>, Failure> {
        let host = host_of(url);
        let is_trusted = match &self.reach {
            Reach::Anything => true,
            Reach::Public(allowed) => allowed.names(host) || goes_by_name(Proxy::installed().as_deref(), host),
        };
        if is_trusted && (!is_loopback(url) || is_loopback(&hop.address)) {
            return Ok(vec![authority(url)]);
        }
        let mut addresses = self.addresses(host).await.map_err(|failure| match failure {
            Failure::Later(why) => Failure::Later(format!("{why}; proxy.by_name lets {hop} resolve it")),
            refused @ Failure::Refused(_) => refused,
        })?;
        // A proxy on another machine would connect to its own loopback.
        addresses.retain(|address| !address.ip().to_canonical().is_loopback() || is_loopback(&hop.address));
        // The system orders addresses by the routes of this machine. Many proxies lack IPv6.
        addresses.sort_by_key(SocketAddr::is_ipv6);
        let tried = alternate_families(addresses).take(ADDRESSES);
        Ok(tried.map(|at| SocketAddr::new(at.ip(), port_of(url)).to_string()).collect())
    }

    async fn secure(&self, stream: Tcp, url: &Uri) -> Result<Tls, String> {
        let name = ServerName::try_from(host_of(url).to_owned()).map_err(|error| error.to_string())?;
        let secured = TlsConnector::from(self.tls.clone()).connect(name, TokioIo::new(stream)).await;
        secured.map(|stream| Tls::Https(TokioIo::new(stream))).map_err(|error| match cause(&error).downcast_ref() {
            Some(rustls::Error::InvalidCertificate(_)) => {
                format!("TLS: {error}; to trust its certificate authority, add it to {}", self.ca_key)
            }
            Some(_) => format!("TLS: {error}"),
            None => format!("no connection: {error}"),
        })
    }

    /// Returns the addresses of a name, if all of them are allowed.
    pub(crate) async fn addresses(&self, name: &str) -> Result<Vec<SocketAddr>, Failure> {
        let addresses = self.look_up(name.into()).await?;
        self.check(name, &addresses)?;
        Ok(addresses)
    }

    /// Rejects a name if any of its addresses is not allowed.
    fn check(&self, host: &str, addresses: &[SocketAddr]) -> Result<(), Failure> {
        let Reach::Public(allowed) = &self.reach else { return Ok(()) };
        match addresses.iter().find(|address| !allowed.permits(host, address.ip())) {
            Some(address) => {
                Err(Failure::Refused(format!("{} is not a public address; push.allow can allow it", address.ip())))
            }
            None => Ok(()),
        }
    }

    /// Returns the addresses of a name, with the port 0.
    async fn look_up(&self, name: Arc<str>) -> Result<Vec<SocketAddr>, Failure> {
        if let Ok(address) = name.parse() {
            return Ok(vec![SocketAddr::new(address, 0)]);
        }
        let host = name.clone();
        let lookups = if self.found.lock().contains(&host) { &self.lookups } else { &self.first_lookups };
        let looking = async {
            let place = lookups.clone().acquire_owned().await;
            // The permit is released when the lookup ends, not when its timeout expires.
            tokio::task::spawn_blocking(move || {
                let _place = place;
                (&*host, 0).to_socket_addrs().map(Iterator::collect)
            })
            .await
        };
        match timeout(LOOKUP_TIME, looking).await {
            Ok(Ok(Ok(addresses))) => {
                let mut found = self.found.lock();
                if found.len() >= FOUND {
                    found.clear();
                }
                found.insert(name);
                Ok(addresses)
            }
            Ok(Ok(Err(error))) => Err(Failure::Later(format!("the name cannot be resolved: {error}"))),
            Ok(Err(_)) | Err(_) => Err(Failure::Later("the name was not resolved in time".to_owned())),
        }
    }
}

/// Returns the addresses with IPv6 and IPv4 in turns, from the first one on (RFC 8305, section 4).
/// A limit on their number then keeps both versions.
pub fn alternate_families(addresses: impl IntoIterator<Item = SocketAddr>) -> impl Iterator<Item = SocketAddr> {
    let mut addresses = addresses.into_iter().peekable();
    let prefers_ipv6 = addresses.peek().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) = addresses.partition(|address| address.is_ipv6() == prefers_ipv6);
    let turns = 0..preferred.len().max(others.len());
    turns.flat_map(move |turn| [preferred.get(turn).copied(), others.get(turn).copied()]).flatten()
}

/// Connects to the port of `url` at one of `addresses`. The second IP version starts 300 ms after
/// the first.
fn tcp(url: &Uri, mut addresses: Vec<SocketAddr>) -> BoxFuture<'static, Result<Tcp, String>> {
    let mut counts = [0, 0];
    addresses.retain(|address| {
        let count = &mut counts[usize::from(address.is_ipv6())];
        *count += 1;
        *count <= ADDRESSES
    });
    let resolver = service_fn(move |_: Name| ready(Ok::<_, Infallible>(addresses.clone().into_iter())));
    let mut connector = HttpConnector::new_with_resolver(resolver);
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(CONNECT_TIME));
    connector.set_keepalive(Some(KEEP_ALIVE));
    connector.set_keepalive_interval(Some(KEEP_ALIVE));
    let connecting = connector.call(url.clone());
    Box::pin(async { connecting.await.map_err(|error| cause(&error).to_string()) })
}

impl Service<Uri> for Connector {
    type Response = Tls;
    type Error = Failure;
    type Future = BoxFuture<'static, Result<Tls, Failure>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Failure>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let connector = self.clone();
        let hop = Proxy::hop_to(&url);
        Box::pin(async move {
            let connected = timeout(CONNECT_TIME, Box::pin(connector.connect(&url, hop.as_ref()))).await;
            connected.unwrap_or_else(|_| Err(Failure::Later(late(&url, "no connection in time"))))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn checked(allow: &[&str], host: &str, addresses: &[&str]) -> Result<(), Failure> {
        let tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(rustls::RootCertStore::empty())
            .with_no_client_auth();
        let connector = Connector::new(Arc::new(tls), "", Reach::Public(Arc::new(Allowed::parse(allow).unwrap())));
        let addresses: Vec<SocketAddr> = addresses.iter().map(|text| text.parse().unwrap()).collect();
        connector.check(host, &addresses)
    }

    #[tokio::test]
    async fn many_dead_ipv6_addresses_do_not_hide_ipv4() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let alive = listener.local_addr().unwrap();
        let mut addresses = vec!["[::1]:0".parse().unwrap(); 8];
        addresses.push(alive);
        let url = format!("https://localhost:{}", alive.port()).parse().unwrap();
        assert_eq!(tcp(&url, addresses).await.unwrap().inner().peer_addr().unwrap(), alive);
    }

    #[test]
    fn ip_versions_take_turns_and_keep_their_order() {
        let ports = |addresses: &[&str]| -> Vec<u16> {
            alternate_families(addresses.iter().map(|text| text.parse().unwrap())).map(|at| at.port()).collect()
        };
        assert_eq!(ports(&["[::1]:1", "[::1]:2", "[::1]:3", "127.0.0.1:4"]), [1, 4, 2, 3]);
        assert_eq!(ports(&["127.0.0.1:1", "[::1]:2", "[::1]:3", "[::1]:4"]), [1, 2, 3, 4]);
        assert!(ports(&[]).is_empty());
    }

    #[test]
    fn a_name_with_one_private_address_is_rejected() {
        assert_eq!(checked(&[], "a", &["1.1.1.1:443", "[2606:4700::1111]:443"]), Ok(()));
        assert!(matches!(checked(&[], "a", &["1.1.1.1:443", "10.0.0.1:443"]), Err(Failure::Refused(_))));
        assert_eq!(checked(&["a"], "a", &["1.1.1.1:443", "10.0.0.1:443"]), Ok(()));
    }
}
