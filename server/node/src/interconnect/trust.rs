//! Loads this node's certificate, its key and the cluster's authorities, and reloads them when the
//! files change.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use parking_lot::{Mutex, MutexGuard};
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{ClientConfig, IdleTimeout, ServerConfig, TransportConfig, VarInt};
use rove_input::pem;
use rove_protocol::ids::NodeId;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::ServerCertVerifier as _;
use rustls::crypto::CryptoProvider;
use rustls::server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, RootCertStore};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};

use super::pki::node_name;
use super::{acks, joining, registry};
use crate::tls::{self, Validity};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The certificate of the cluster's authority, in PEM. Several during a change of authority.
    pub ca: PathBuf,
    /// This node's certificate, in PEM.
    pub certificate: PathBuf,
    pub key: PathBuf,
}

impl Files {
    /// Checks whether a node can use the files.
    ///
    /// # Errors A file cannot be used. The error names the setting and the solution.
    pub fn check(&self, cluster: &str, node: NodeId) -> Result<(), TrustError> {
        Read::from(self, cluster, node).map(drop)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key} = {path}: {what}")]
pub struct TrustError {
    pub key: &'static str,
    pub path: PathBuf,
    pub what: String,
}

pub(super) fn server_name(cluster: &str, node: NodeId) -> Result<ServerName<'static>, String> {
    ServerName::try_from(node_name(cluster, node)).map_err(|error| error.to_string())
}

/// Returns whether a certificate belongs to `node`. TLS has checked the chain already.
pub(super) fn is_of_node(certificate: &CertificateDer<'_>, cluster: &str, node: NodeId) -> bool {
    let Ok(name) = server_name(cluster, node) else { return false };
    ParsedCertificate::try_from(certificate)
        .and_then(|parsed| rustls::client::verify_server_name(&parsed, &name))
        .is_ok()
}

/// Returns whether one of `authorities` has signed a chain, be it expired or not.
pub(super) fn is_signed_by(chain: &[CertificateDer<'_>], authorities: &[CertificateDer<'static>]) -> bool {
    let Some((certificate, issuers)) = chain.split_first() else { return false };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(authorities.iter().cloned());
    let Some((parsed, validity)) = ParsedCertificate::try_from(certificate).ok().zip(Validity::of(certificate)) else {
        return false;
    };
    let at = UnixTime::since_unix_epoch(std::time::Duration::from_secs(validity.until));
    let algorithms = rove_quic::provider().signature_verification_algorithms.all;
    rustls::client::verify_server_cert_signed_by_trust_anchor(&parsed, &roots, issuers, at, algorithms).is_ok()
}

/// The QUIC configurations for new connections.
#[derive(Clone)]
pub(super) struct Configs {
    pub(super) client: ClientConfig,
    pub(super) server: Arc<ServerConfig>,
    /// For machines that join the cluster.
    pub(super) joining: Arc<ServerConfig>,
}

/// Modification time and inode of each file, to detect changes.
type Stamp = [Option<(SystemTime, u64)>; 3];

/// The files in use, and the configurations made from them.
pub(super) struct Trust {
    cluster: String,
    node: NodeId,
    current: Mutex<Current>,
}

struct Current {
    files: Files,
    read: Read,
    stamp: Stamp,
}

struct Read {
    configs: Configs,
    authorities: Vec<CertificateDer<'static>>,
    chain: Vec<CertificateDer<'static>>,
}

impl fmt::Debug for Trust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Trust").field("cluster", &self.cluster).field("node", &self.node).finish_non_exhaustive()
    }
}

impl Trust {
    pub(super) fn load(files: Files, cluster: &str, node: NodeId) -> Result<Self, TrustError> {
        let stamp = stamp(&files);
        let read = Read::from(&files, cluster, node)?;
        Ok(Self { cluster: cluster.to_owned(), node, current: Mutex::new(Current { files, read, stamp }) })
    }

    /// Replaces the files in use. Returns the names of the settings whose certificates have
    /// changed. If a file cannot be used, nothing changes.
    pub(super) fn reload(&self, files: Files) -> Result<Vec<&'static str>, TrustError> {
        let mut current = self.current.lock();
        // Taken before the files are read, so that a change in between is noticed next time.
        let stamp = stamp(&files);
        let read = Read::from(&files, &self.cluster, self.node)?;
        let changed = [
            ("cluster.ca", read.authorities != current.read.authorities),
            ("cluster.certificate", read.chain != current.read.chain),
        ];
        *current = Current { files, read, stamp };
        Ok(changed.into_iter().filter(|(_, changed)| *changed).map(|(key, _)| key).collect())
    }

    pub(super) fn authorities(&self) -> Vec<CertificateDer<'static>> {
        self.refreshed().read.authorities.clone()
    }

    pub(super) fn files(&self) -> Files {
        self.current.lock().files.clone()
    }

    /// Returns when the certificate for new connections expires, in seconds since the Unix epoch; 0
    /// if unknown.
    pub(super) fn expires(&self) -> u64 {
        let current = self.refreshed();
        current.read.chain.first().and_then(Validity::of).map_or(0, |validity| validity.until)
    }

    /// Returns the configurations for a new connection. Reloads the files if they have changed. If
    /// they cannot be used, the previous ones stay in use.
    pub(super) fn configs(&self) -> Configs {
        self.refreshed().read.configs.clone()
    }

    fn refreshed(&self) -> MutexGuard<'_, Current> {
        let mut current = self.current.lock();
        let stamp = stamp(&current.files);
        if stamp != current.stamp {
            // Taken before the files are read, so that a change in between is noticed next time.
            current.stamp = stamp;
            match Read::from(&current.files, &self.cluster, self.node) {
                Ok(read) => {
                    current.read = read;
                    tracing::info!(certificate = %current.files.certificate.display(), "the node's certificate was reloaded");
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot load the new certificate; the old one stays");
                }
            }
        }
        current
    }
}

fn stamp(files: &Files) -> Stamp {
    use std::os::unix::fs::MetadataExt as _;
    [&files.ca, &files.certificate, &files.key].map(|path| {
        let metadata = std::fs::metadata(path).ok()?;
        Some((metadata.modified().ok()?, metadata.ino()))
    })
}

impl Read {
    fn from(files: &Files, cluster: &str, node: NodeId) -> Result<Self, TrustError> {
        let provider = rove_quic::provider();
        let authorities = read_chain("cluster.ca", &files.ca)?;
        let roots = Arc::new(roots(&files.ca, &authorities)?);
        let mut chain = read_chain("cluster.certificate", &files.certificate)?;
        let key = pem::private_key(&files.key).map_err(|error| wrong("cluster.key", &files.key, &error.to_string()))?;
        tls::files::order(&mut chain, &key);
        check_own(&files.certificate, &chain, &roots, &provider, cluster, node)?;
        let configs = configs(&provider, &roots, &authorities, &chain, &key).map_err(|error| {
            wrong("cluster.key", &files.key, &format!("{error}; use both files of one `rove-server pki node`"))
        })?;
        Ok(Self { configs, authorities, chain })
    }
}

/// Returns the configurations without the check of this node's own certificate.
#[cfg(test)]
pub(super) fn unchecked(files: &Files) -> Configs {
    let provider = rove_quic::provider();
    let roots = Arc::new(roots(&files.ca, &read_chain("cluster.ca", &files.ca).unwrap()).unwrap());
    let chain = read_chain("cluster.certificate", &files.certificate).unwrap();
    configs(&provider, &roots, &[], &chain, &pem::private_key(&files.key).unwrap()).unwrap()
}

fn wrong(key: &'static str, path: &Path, what: &str) -> TrustError {
    TrustError { key, path: path.to_owned(), what: what.to_owned() }
}

fn read_chain(key: &'static str, path: &Path) -> Result<Vec<CertificateDer<'static>>, TrustError> {
    let advised = |error| wrong(key, path, &format!("{error}; make a certificate with `rove-server pki`"));
    pem::certificates(path).map_err(advised)
}

fn roots(path: &Path, authorities: &[CertificateDer<'static>]) -> Result<RootCertStore, TrustError> {
    let mut roots = RootCertStore::empty();
    for certificate in authorities {
        roots.add(certificate.clone()).map_err(|error| wrong("cluster.ca", path, &error.to_string()))?;
    }
    Ok(roots)
}

/// Checks that other nodes will accept this certificate.
fn check_own(
    path: &Path,
    chain: &[CertificateDer<'static>],
    roots: &Arc<RootCertStore>,
    provider: &Arc<CryptoProvider>,
    cluster: &str,
    node: NodeId,
) -> Result<(), TrustError> {
    let fail = |error: &dyn fmt::Display| wrong("cluster.certificate", path, &error.to_string());
    let (own, rest) = chain.split_first().ok_or_else(|| fail(&"it contains no certificate"))?;
    let name = server_name(cluster, node).map_err(|error| fail(&error))?;
    let now = UnixTime::now();
    let again = format!("make a new one with `rove-server pki node --node {node}`");
    let server = WebPkiServerVerifier::builder_with_provider(roots.clone(), provider.clone());
    let server = server.build().map_err(|error| fail(&error))?;
    let client = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone());
    let client = client.build().map_err(|error| fail(&error))?;
    let checked = server
        .verify_server_cert(own, rest, &name, &[], now)
        .map(drop)
        .and_then(|()| client.verify_client_cert(own, rest, now).map(drop));
    checked.map_err(|error| match error {
        rustls::Error::InvalidCertificate(CertificateError::Expired | CertificateError::ExpiredContext { .. }) => {
            fail(&format!("it has expired; {again}"))
        }
        rustls::Error::InvalidCertificate(
            CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. },
        ) => fail(&format!("it is not valid yet; check this machine's clock, or {again}")),
        rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            fail(&format!(
                "it was not issued by the authority in cluster.ca; use the ca.pem that belongs to \
                 it, or {again}"
            ))
        }
        rustls::Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => fail(&format!(
            "it is not the certificate of node {node} of cluster {cluster} ({}); check node_id and \
             cluster.name, or {again}",
            node_name(cluster, node)
        )),
        error => fail(&format!("{error}; {again}")),
    })
}

fn configs(
    provider: &Arc<CryptoProvider>,
    roots: &Arc<RootCertStore>,
    authorities: &[CertificateDer<'static>],
    chain: &[CertificateDer<'static>],
    key: &PrivateKeyDer<'static>,
) -> Result<Configs, String> {
    let text = |error: rustls::Error| error.to_string();
    let versions = &[&rustls::version::TLS13];
    let mut client = rustls::ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(versions)
        .map_err(text)?
        .with_root_certificates(roots.clone())
        .with_client_auth_cert(chain.to_vec(), key.clone_key())
        .map_err(text)?;
    client.alpn_protocols = vec![registry::ALPN.to_vec()];
    // Every connection does a full handshake: a resumed session could outlive the certificate.
    client.resumption = rustls::client::Resumption::disabled();

    let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone(), provider.clone())
        .build()
        .map_err(|error| error.to_string())?;
    let mut server = rustls::ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(versions)
        .map_err(text)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain.to_vec(), key.clone_key())
        .map_err(text)?;
    server.alpn_protocols = vec![registry::ALPN.to_vec()];
    server.session_storage = Arc::new(NoServerSessionStorage {});
    server.send_tls13_tickets = 0;

    let transport = Arc::new(acks::sparse(transport()));
    let crypto = QuicClientConfig::try_from(client).map_err(|error| error.to_string())?;
    let mut client = ClientConfig::new(Arc::new(crypto));
    client.transport_config(transport.clone());
    let crypto = QuicServerConfig::try_from(server).map_err(|error| error.to_string())?;
    let mut server = ServerConfig::with_crypto(Arc::new(crypto));
    server
        .transport_config(transport)
        // Nodes keep their addresses. A node that moves makes a new connection.
        .migration(false)
        .max_incoming(registry::HANDSHAKES)
        // The other side sends no data before the handshake is complete.
        .incoming_buffer_size(16 * 1_024)
        .incoming_buffer_size_total(registry::HANDSHAKES as u64 * 16 * 1_024);
    let joining = joining::server_config(provider, [chain, authorities].concat(), key.clone_key());
    Ok(Configs { client, server: Arc::new(server), joining: Arc::new(joining.map_err(|error| error.to_string())?) })
}

pub(super) fn transport() -> TransportConfig {
    let mut config = TransportConfig::default();
    #[allow(clippy::cast_possible_truncation, reason = "a few seconds")]
    let idle = VarInt::from_u32(registry::IDLE_TIMEOUT.as_millis() as u32);
    config
        .max_idle_timeout(Some(IdleTimeout::from(idle)))
        .keep_alive_interval(Some(registry::KEEP_ALIVE))
        .initial_rtt(registry::INITIAL_RTT)
        .max_concurrent_uni_streams(VarInt::from_u32(registry::UNI_STREAMS))
        .max_concurrent_bidi_streams(VarInt::from_u32(registry::BIDI_STREAMS))
        .stream_receive_window(VarInt::from_u32(registry::STREAM_WINDOW))
        .receive_window(VarInt::from_u32(registry::CONNECTION_WINDOW))
        .send_window(u64::from(registry::CONNECTION_WINDOW))
        .datagram_receive_buffer_size(None);
    config
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::super::pki::{make_authority, make_node, make_node_between};
    use super::*;

    struct Made {
        dir: tempfile::TempDir,
    }

    impl Made {
        fn new() -> Self {
            let dir = tempfile::tempdir().unwrap();
            make_authority(&dir.path().join("ca"), "chat").unwrap();
            make_node(&dir.path().join("ca"), NodeId(1), &dir.path().join("one"), 10).unwrap();
            Self { dir }
        }

        fn files(&self) -> Files {
            let one = self.dir.path().join("one");
            Files { ca: one.join("ca.pem"), certificate: one.join("node-1.pem"), key: one.join("node-1.key") }
        }
    }

    fn message(files: Files, cluster: &str, node: u64) -> String {
        Trust::load(files, cluster, NodeId(node)).unwrap_err().to_string()
    }

    #[test]
    fn a_certificate_is_valid_for_its_own_node_only() {
        let made = Made::new();
        Trust::load(made.files(), "chat", NodeId(1)).unwrap();
        for (cluster, node) in [("chat", 2), ("other", 1)] {
            let message = message(made.files(), cluster, node);
            assert!(message.starts_with("cluster.certificate = ") && message.contains("check node_id"), "{message}");
        }
        let certificate = read_chain("cluster.certificate", &made.files().certificate).unwrap().remove(0);
        assert!(is_of_node(&certificate, "chat", NodeId(1)));
        assert!(!is_of_node(&certificate, "chat", NodeId(2)));
        assert!(!is_of_node(&certificate, "other", NodeId(1)));
    }

    #[test]
    fn errors_name_the_setting_and_say_what_to_do() {
        let made = Made::new();
        let other = Made::new();
        let error = message(Files { ca: other.files().ca, ..made.files() }, "chat", 1);
        assert!(error.contains("authority in cluster.ca"), "{error}");
        let error = message(Files { key: other.files().key, ..made.files() }, "chat", 1);
        assert!(error.starts_with("cluster.key = ") && error.contains("pki node"), "{error}");
        let error = message(Files { ca: "none.pem".into(), ..made.files() }, "chat", 1);
        assert!(error.starts_with("cluster.ca = none.pem"), "{error}");

        let ca = made.dir.path().join("ca");
        let old = made.dir.path().join("old");
        let then = SystemTime::now() - Duration::from_secs(7_200);
        let written = make_node_between(&ca, NodeId(1), &old, then, then + Duration::from_secs(60)).unwrap();
        let files = Files { certificate: written.certificate, key: written.key, ..made.files() };
        let error = message(files, "chat", 1);
        assert!(error.contains("expired") && error.contains("pki node --node 1"), "{error}");
    }

    #[test]
    fn changed_files_are_reloaded_and_invalid_ones_are_ignored() {
        let made = Made::new();
        let files = made.files();
        let trust = Trust::load(files.clone(), "chat", NodeId(1)).unwrap();
        let first = trust.configs().server;
        assert!(Arc::ptr_eq(&first, &trust.configs().server), "unchanged files are not reloaded");
        let replace = |path: &Path, bytes: &[u8]| {
            let new = path.with_extension("new");
            std::fs::write(&new, bytes).unwrap();
            std::fs::rename(new, path).unwrap();
        };
        let good = std::fs::read(&files.certificate).unwrap();
        replace(&files.certificate, b"garbage");
        assert!(Arc::ptr_eq(&first, &trust.configs().server));
        replace(&files.certificate, &good);
        assert!(!Arc::ptr_eq(&first, &trust.configs().server));
    }

    #[test]
    fn a_reload_names_changed_certificates_and_rejects_wrong_files() {
        let made = Made::new();
        let trust = Trust::load(made.files(), "chat", NodeId(1)).unwrap();
        let first = trust.expires();
        assert_eq!(trust.reload(made.files()), Ok(vec![]));
        let ca = made.dir.path().join("ca");
        let next = made.dir.path().join("next");
        make_node(&ca, NodeId(1), &next, 20).unwrap();
        let wrong = Files { key: next.join("node-1.key"), ..made.files() };
        assert!(trust.reload(wrong).unwrap_err().to_string().starts_with("cluster.key = "));
        assert_eq!(trust.expires(), first);
        let right =
            Files { ca: next.join("ca.pem"), certificate: next.join("node-1.pem"), key: next.join("node-1.key") };
        assert_eq!(trust.reload(right), Ok(vec!["cluster.certificate"]));
        assert!(trust.expires() > first);
    }
}
