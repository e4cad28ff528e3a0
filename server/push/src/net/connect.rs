//! Decides where reqwest may connect. It gets the addresses of a name only from this resolver,
//! which checks each of them. A host that is an address is not resolved, so it is checked before.

use std::collections::BTreeSet;
use std::error::Error;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{ClientBuilder, Url, redirect};
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::sync::Semaphore;
use tokio::time::timeout;

use super::Allowed;
use crate::endpoint::Endpoint;

/// Time-out of a DNS lookup: 5 s, one attempt of the system's resolver. The lookup itself may run
/// longer, see [`LOOKUPS`].
const LOOKUP_TIME: Duration = Duration::from_secs(5);
/// Time-out of a connection, with its lookup and its TLS handshake: 9 s. The addresses of a name
/// share it, so each gets 3 s or more. A lost SYN is repeated after 1 s.
const CONNECT_TIME: Duration = Duration::from_secs(9);
/// Addresses tried for each name: 3. Some hosts have one address that is down, and some networks
/// have no IPv6.
const ADDRESSES: usize = 3;
/// Limit of concurrent DNS lookups of names that were resolved before, and the same limit for other
/// names. Together they use 64 of the runtime's 512 blocking threads. A lookup occupies its thread
/// even after its time-out.
const LOOKUPS: usize = 32;
/// Limit of names that are remembered as resolved: 4,096, some 200 KB. If there are more, all are
/// forgotten.
const FOUND: usize = 4_096;

/// An error that prevented a response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    /// The address is not allowed. A retry is useless.
    #[error("{0}")]
    Refused(String),
    /// The network or the service failed. A retry may succeed.
    #[error("{0}")]
    Later(String),
}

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
    reach: Reach,
    lookups: Arc<Semaphore>,
    /// For names that were never resolved. Users can register any number of names without a server,
    /// and their lookups are slow.
    first_lookups: Arc<Semaphore>,
    found: Arc<Mutex<BTreeSet<Arc<str>>>>,
}

impl Connector {
    pub(crate) fn new(tls: Arc<ClientConfig>, reach: Reach) -> Self {
        let lookups = || Arc::new(Semaphore::new(LOOKUPS));
        Self { tls, reach, lookups: lookups(), first_lookups: lookups(), found: Arc::default() }
    }

    /// Returns a builder of clients that follow these rules. Their URLs must come from
    /// [`Connector::url`].
    pub(crate) fn builder(&self) -> ClientBuilder {
        reqwest::Client::builder()
            .tls_backend_preconfigured(ClientConfig::clone(&self.tls))
            .dns_resolver(self.clone())
            .connect_timeout(CONNECT_TIME)
            .https_only(true)
            // Both would lead to an address that was not checked.
            .redirect(redirect::Policy::none())
            .no_proxy()
    }

    /// Returns the URL for a request, unless its host is an address that is not allowed.
    pub(crate) fn url(&self, endpoint: &Endpoint) -> Result<Url, Failure> {
        let no_name = || Failure::Refused("the host is not a valid name for a certificate".to_owned());
        ServerName::try_from(&**endpoint.host()).map_err(|_| no_name())?;
        let url = Url::parse(&endpoint.url().to_string()).map_err(|_| no_name())?;
        // The host of `url` counts: its parser turns names such as 0x7f000001 into addresses.
        let host = url.host_str().ok_or_else(no_name)?.trim_matches(['[', ']']);
        if let Ok(address) = host.parse::<IpAddr>() {
            self.check(host, &[SocketAddr::new(address, endpoint.port())])?;
        }
        Ok(url)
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

    /// Returns the addresses of a name, with the port 0. reqwest sets the port of the URL.
    async fn look_up(&self, name: Arc<str>) -> Result<Vec<SocketAddr>, Failure> {
        let host = name.clone();
        let lookups = if self.found.lock().contains(&host) { &self.lookups } else { &self.first_lookups };
        let looking = async {
            let place = lookups.clone().acquire_owned().await;
            // The permit is released when the lookup ends, not when its time-out expires.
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

impl Resolve for Connector {
    fn resolve(&self, name: Name) -> Resolving {
        let connector = self.clone();
        Box::pin(async move {
            let addresses = connector.addresses(name.as_str()).await?;
            Ok(Box::new(addresses.into_iter().take(ADDRESSES)) as Addrs)
        })
    }
}

impl From<reqwest::Error> for Failure {
    /// Takes the innermost cause. The outer ones only name the operation, and the secret URL.
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        let mut cause: &(dyn Error + 'static) = &error;
        while let Some(inner) = inner(cause) {
            cause = inner;
        }
        if let Some(failure) = cause.downcast_ref::<Self>() {
            return failure.clone();
        }
        Self::Later(match cause.downcast_ref() {
            Some(rustls::Error::InvalidCertificate(_)) => {
                format!("TLS: {cause}; to trust its certificate authority, add it to ca_file of the service")
            }
            Some(_) => format!("TLS: {cause}"),
            None if error.is_connect() => format!("no connection: {cause}"),
            None => format!("no answer: {cause}"),
        })
    }
}

/// Returns the cause of an error. `source` of an I/O error would skip the error that it wraps.
fn inner<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<std::io::Error>() {
        Some(error) => Some(error.get_ref()?),
        None => error.source(),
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
        let connector = Connector::new(Arc::new(tls), Reach::Public(Arc::new(Allowed::parse(allow).unwrap())));
        let addresses: Vec<SocketAddr> = addresses.iter().map(|text| text.parse().unwrap()).collect();
        connector.check(host, &addresses)
    }

    #[test]
    fn a_name_with_one_private_address_is_rejected() {
        assert_eq!(checked(&[], "a", &["1.1.1.1:443", "[2606:4700::1111]:443"]), Ok(()));
        assert!(matches!(checked(&[], "a", &["1.1.1.1:443", "10.0.0.1:443"]), Err(Failure::Refused(_))));
        assert_eq!(checked(&["a"], "a", &["1.1.1.1:443", "10.0.0.1:443"]), Ok(()));
    }
}
