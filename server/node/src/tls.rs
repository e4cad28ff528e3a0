//! The certificate for clients, and the TLS configurations that use it.
//!
//! The certificate can be replaced while the node runs. New connections get the new one.

pub mod files;
mod names;
mod new_key;
mod request;
mod short_lived;

use std::collections::BTreeSet;
use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use parking_lot::{Mutex, RwLock};
use rove_core::directory::Digest;
use rove_protocol::registry::ALPN;
use rove_quic::{SessionStore, accept_early_data, spki_pin};
use rustls::ServerConfig;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};
use x509_parser::extensions::GeneralName;

pub use names::with_names;
pub use new_key::NewKey;
use short_lived::ShortLived;

/// The ALPN name of HTTP/3.
pub const ALPN_H3: &[u8] = b"h3";

/// Names for which every development certificate is valid, in addition to the machine's own name.
const LOCAL_NAMES: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
/// The subject and the issuer of every development certificate.
const DEVELOPMENT_NAME: &str = "Rove development certificate";
/// The earliest warning before an expiry, in seconds: 30 days leave time after a holiday.
pub const WARN_BEFORE: u64 = 30 * 24 * 3_600;

/// The reason why a certificate cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("tls_cert: {path}: {what}; use a PEM file with the chain, or let `rove-server init` create one")]
    Certificate { path: PathBuf, what: String },
    #[error("tls_key: {path}: {what}; use its private key in PEM (PKCS#8, SEC1 or PKCS#1)")]
    Key { path: PathBuf, what: String },
    #[error("tls_cert and tls_key: {0}; check that both belong to the same certificate")]
    Pair(rustls::Error),
    #[error("tls_cert: {path}: the certificate {what}")]
    Time {
        path: PathBuf,
        /// Whether it has expired or is not valid yet, and what to do.
        what: &'static str,
    },
    #[error("cannot create a self-signed certificate: {0}")]
    Make(String),
    #[error("cannot request a certificate for tls_key: {0}")]
    Request(String),
    #[error("the chain of the authority cannot be used: {0}")]
    Issued(String),
}

/// A certificate chain and its private key.
#[derive(Debug)]
pub struct Identity {
    key: Arc<CertifiedKey>,
    private_key: PrivateKeyDer<'static>,
    pin: [u8; 32],
    validity: Validity,
}

/// The period in which a certificate is valid, in seconds of the Unix epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validity {
    pub from: u64,
    /// The last second of the period.
    pub until: u64,
}

impl Validity {
    /// Reads the period from a certificate. Returns `None` if the certificate cannot be parsed.
    pub fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
        // A time before the epoch counts as 0: it is in the past either way.
        let seconds = |time: x509_parser::time::ASN1Time| u64::try_from(time.timestamp()).unwrap_or(0);
        let validity = parsed.validity();
        Some(Self { from: seconds(validity.not_before), until: seconds(validity.not_after) })
    }

    /// Returns the length of the period in seconds.
    pub fn life(self) -> u64 {
        self.until.saturating_sub(self.from)
    }

    /// Returns the seconds from `now` to the end of the period; 0 if it has ended.
    pub fn left(self, now: u64) -> u64 {
        self.until.saturating_sub(now)
    }

    /// Returns whether the operator should be warned: less than a fifth of the life is left, and
    /// less than 30 days. Automatic renewals begin earlier, with a third left.
    pub fn ends_soon(self, now: u64) -> bool {
        self.left(now) < (self.life() / 5).clamp(1, WARN_BEFORE)
    }
}

/// Returns a pin as addresses and settings have it.
pub fn pin_text(pin: Digest) -> String {
    URL_SAFE_NO_PAD.encode(pin.0)
}

pub fn parse_pin(text: &str) -> Option<Digest> {
    URL_SAFE_NO_PAD.decode(text).ok()?.try_into().ok().map(Digest)
}

/// Returns the current time in seconds of the Unix epoch.
pub fn now() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_secs())
}

impl Identity {
    /// Reads a certificate and its key from their files, which may be the same one.
    pub fn load(cert: &Path, key: &Path) -> Result<Self, TlsError> {
        let bad_cert = |what: String| TlsError::Certificate { path: cert.to_owned(), what };
        let bad_key = |what: String| TlsError::Key { path: key.to_owned(), what };
        let mut chain = rove_input::pem::certificates(cert).map_err(|error| bad_cert(error.to_string()))?;
        let private_key =
            rove_input::pem::private_key(key).map_err(|what| match rove_input::pem::private_key(cert) {
                Ok(_) => bad_key(format!("{what}; tls_cert contains a key, so you can set tls_key to the same file")),
                Err(_) => bad_key(what.to_string()),
            })?;
        files::order(&mut chain, &private_key);
        let own = chain.first().ok_or_else(|| bad_cert("it contains no certificate".to_owned()))?;
        let pin = spki_pin(own).map_err(|error| bad_cert(error.to_string()))?;
        let validity = Validity::of(own).ok_or_else(|| bad_cert("the first certificate cannot be read".to_owned()))?;
        let key =
            CertifiedKey::from_der(chain, private_key.clone_key(), &rove_quic::provider()).map_err(TlsError::Pair)?;
        Ok(Self { key: Arc::new(key), private_key, pin, validity })
    }

    /// Returns the same key with another chain, which is in PEM.
    pub fn with_chain(&self, pem: &str) -> Result<Self, TlsError> {
        let bad = |what: &dyn std::fmt::Display| TlsError::Issued(what.to_string());
        let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
        let chain = chain.map_err(|error| bad(&error))?;
        let validity = chain.first().and_then(Validity::of).ok_or_else(|| bad(&"it contains no certificate"))?;
        if spki_pin(&chain[0]).ok() != Some(self.pin) {
            return Err(bad(&"it is for another key"));
        }
        let key = Arc::new(CertifiedKey::new(chain, self.key.key.clone()));
        Ok(Self { key, private_key: self.private_key.clone_key(), pin: self.pin, validity })
    }

    /// Returns the DNS names of the certificate, in lower case.
    pub fn names(&self) -> BTreeSet<String> {
        let parsed = self.chain().first().and_then(|own| x509_parser::parse_x509_certificate(own).ok());
        let names = parsed.as_ref().and_then(|(_, own)| own.subject_alternative_name().ok()?);
        let dns = |name: &GeneralName<'_>| match name {
            GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
            _ => None,
        };
        names.iter().flat_map(|names| &names.value.general_names).filter_map(dns).collect()
    }

    /// Returns the pin that clients check: base64url of the SHA-256 of the SubjectPublicKeyInfo.
    pub fn pin(&self) -> String {
        URL_SAFE_NO_PAD.encode(self.pin)
    }

    pub fn pin_digest(&self) -> Digest {
        Digest(self.pin)
    }

    /// Returns the certificate chain. The server's own certificate is the first.
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.key.cert
    }

    pub fn validity(&self) -> Validity {
        self.validity
    }
}

/// The certificate that both client ports serve. A replacement affects new connections only.
#[derive(Debug)]
pub struct Served {
    /// From `tls_cert` and `tls_key`.
    configured: RwLock<Arc<Identity>>,
    /// From an ACME authority. It has precedence while it has the configured key.
    issued: RwLock<Option<Arc<Identity>>>,
    /// The issued certificate of the last key. It is served until the new key has one.
    outgoing: RwLock<Option<Arc<Identity>>>,
    /// Replaces the certificate on the QUIC port of a development server.
    short_lived: Mutex<Option<ShortLived>>,
}

impl Served {
    pub fn new(identity: Identity) -> Arc<Self> {
        let configured = RwLock::new(Arc::new(identity));
        Arc::new(Self {
            configured,
            issued: RwLock::new(None),
            outgoing: RwLock::new(None),
            short_lived: Mutex::new(None),
        })
    }

    /// Lets the QUIC port serve short-lived certificates in place of a development certificate.
    pub fn shorten_for_browsers(&self) {
        *self.short_lived.lock() = ShortLived::new(&self.current(), now());
    }

    /// Returns the hash by which browsers accept the certificate of the QUIC port, if they do.
    pub fn hash_for_browsers(&self) -> Option<String> {
        short_lived::hash(self.quic_key().cert.first()?).map(|hash| URL_SAFE_NO_PAD.encode(hash))
    }

    fn quic_key(&self) -> Arc<CertifiedKey> {
        let identity = self.current();
        let mut short = self.short_lived.lock();
        if short.as_ref().is_some_and(|short| short.needs_renewal(now())) {
            *short = ShortLived::new(&identity, now());
        }
        short.as_ref().map_or(&identity.key, |short| &short.key).clone()
    }

    /// Returns the certificate that new connections get.
    pub fn current(&self) -> Arc<Identity> {
        self.issued().or_else(|| self.outgoing.read().clone()).unwrap_or_else(|| self.configured())
    }

    pub fn configured(&self) -> Arc<Identity> {
        self.configured.read().clone()
    }

    /// Returns the certificate of [`Served::issue`], if it is in use.
    pub fn issued(&self) -> Option<Arc<Identity>> {
        let pin = self.configured.read().pin;
        self.issued.read().clone().filter(|issued| issued.pin == pin)
    }

    /// Serves a chain for the configured key in place of the configured one, and returns it.
    pub fn issue(&self, pem: &str) -> Result<Arc<Identity>, TlsError> {
        let issued = Arc::new(self.configured().with_chain(pem)?);
        *self.issued.write() = Some(issued.clone());
        *self.outgoing.write() = None;
        Ok(issued)
    }

    /// Lets the issued certificate outlast the next change of the key, or ends that.
    pub fn keep_issued(&self, keeps: bool) {
        let issued = self.issued();
        let mut outgoing = self.outgoing.write();
        *outgoing = if keeps { issued.or(outgoing.take()) } else { None };
    }

    /// Replaces the configured certificate. Clients can still resume older TLS sessions.
    pub fn replace(&self, identity: Identity) {
        *self.configured.write() = Arc::new(identity);
        if self.short_lived.lock().is_some() {
            self.shorten_for_browsers();
        }
    }

    /// Returns the configuration of the QUIC port: TLS 1.3 with `rove/1` and HTTP/3. Clients can
    /// resume the TLS sessions in `sessions` and send early data.
    pub fn quic(self: &Arc<Self>, sessions: Arc<SessionStore>) -> Result<ServerConfig, TlsError> {
        let mut config = self.config(&[&rustls::version::TLS13], Self::quic_key)?;
        config.alpn_protocols = vec![ALPN.to_vec(), ALPN_H3.to_vec()];
        accept_early_data(&mut config, sessions);
        Ok(config)
    }

    /// Returns the configuration of the TCP port: HTTP/2 and HTTP/1.1.
    pub fn tcp(self: &Arc<Self>) -> Result<ServerConfig, TlsError> {
        let versions = [&rustls::version::TLS13, &rustls::version::TLS12];
        let mut config = self.config(&versions, |served| served.current().key.clone())?;
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Ok(config)
    }

    fn config(
        self: &Arc<Self>,
        versions: &[&'static rustls::SupportedProtocolVersion],
        key: fn(&Self) -> Arc<CertifiedKey>,
    ) -> Result<ServerConfig, TlsError> {
        Ok(ServerConfig::builder_with_provider(rove_quic::provider())
            .with_protocol_versions(versions)
            .map_err(TlsError::Pair)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(Resolver { served: self.clone(), key })))
    }
}

/// Selects the certificate of one port.
#[derive(Debug)]
struct Resolver {
    served: Arc<Served>,
    key: fn(&Served) -> Arc<CertifiedKey>,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some((self.key)(&self.served))
    }
}

/// Writes a self-signed P-256 certificate and its key. It is valid for localhost, this machine's
/// name and `host`. Only this user can read the files. Existing files are not overwritten.
pub fn make_development_certificate(cert: &Path, key: &Path, host: Option<&str>) -> Result<(), TlsError> {
    let failed = |error: &dyn std::fmt::Display| TlsError::Make(error.to_string());
    let key_pair = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|error| failed(&error))?;
    let params = development_params(host).map_err(|error| failed(&error))?;
    let certificate = params.self_signed(&key_pair).map_err(|error| failed(&error))?;
    // If the process dies between the two files, the next start reports the missing certificate.
    write_new(key, &key_pair.serialize_pem()).map_err(|error| failed(&format!("{}: {error}", key.display())))?;
    write_new(cert, &certificate.pem()).map_err(|error| failed(&format!("{}: {error}", cert.display())))
}

fn development_params(host: Option<&str>) -> Result<rcgen::CertificateParams, rcgen::Error> {
    let mut names: Vec<String> = LOCAL_NAMES.iter().map(ToString::to_string).collect();
    names.extend(host_name());
    names.extend(host.map(str::to_owned));
    names.dedup();
    let mut params = rcgen::CertificateParams::new(names)?;
    params.distinguished_name.push(rcgen::DnType::CommonName, DEVELOPMENT_NAME);
    Ok(params)
}

/// Creates a file that only this user can read. The file must not exist yet.
fn write_new(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()
}

/// Returns the name of this machine, if it can be used in a certificate.
pub fn host_name() -> Option<String> {
    let name = fs::read_to_string("/etc/hostname").ok().or_else(|| std::env::var("HOSTNAME").ok())?;
    let name = name.trim();
    let fits =
        !name.is_empty() && name.len() <= 253 && name.chars().all(|c| c.is_ascii_alphanumeric() || "-.".contains(c));
    fits.then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn made(dir: &Path) -> (PathBuf, PathBuf) {
        let cert = dir.join("cert.pem");
        let key = dir.join("key.pem");
        make_development_certificate(&cert, &key, Some("chat.example")).unwrap();
        (cert, key)
    }

    #[test]
    fn a_development_certificate_serves_both_ports_and_its_key_is_private() {
        let dir = tempfile::tempdir().unwrap();
        let (cert, key) = made(dir.path());
        assert_eq!(fs::metadata(&key).unwrap().permissions().mode() & 0o777, 0o600);
        let served = Served::new(Identity::load(&cert, &key).unwrap());
        assert_eq!(served.quic(sessions()).unwrap().alpn_protocols, [b"rove/1".to_vec(), b"h3".to_vec()]);
        assert_eq!(served.tcp().unwrap().alpn_protocols, [b"h2".to_vec(), b"http/1.1".to_vec()]);
        assert_eq!(URL_SAFE_NO_PAD.decode(served.current().pin()).unwrap().len(), 32);
    }

    #[test]
    fn the_validity_of_a_certificate_is_read() {
        let mut params = rcgen::CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
        (params.not_before, params.not_after) = (rcgen::date_time_ymd(1960, 1, 1), rcgen::date_time_ymd(2031, 5, 17));
        let made = params.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();
        // 2031-05-17 00:00 UTC.
        assert_eq!(Validity::of(made.der()), Some(Validity { from: 0, until: 1_936_742_400 }));
        assert_eq!(Validity::of(&CertificateDer::from_slice(b"no certificate")), None);
    }

    #[test]
    fn warnings_begin_with_a_fifth_of_the_life_and_at_most_30_days_left() {
        const DAY: u64 = 24 * 3_600;
        for (life, left) in [(730 * DAY, 30 * DAY), (45 * DAY, 9 * DAY), (5 * DAY, DAY)] {
            let validity = Validity { from: DAY, until: DAY + life };
            let soon = [validity.until - left, validity.until - left + 1, u64::MAX].map(|now| validity.ends_soon(now));
            assert_eq!(soon, [false, true, true]);
        }
    }

    #[test]
    fn an_issued_chain_is_served_only_with_its_key() {
        let dir = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let (cert, key) = made(dir.path());
        let (other_cert, other_key) = made(other.path());
        let served = Served::new(Identity::load(&cert, &key).unwrap());
        for wrong in [String::new(), fs::read_to_string(&other_cert).unwrap()] {
            assert!(served.issue(&wrong).is_err() && served.issued().is_none());
        }
        let pair = rcgen::KeyPair::from_pem(&fs::read_to_string(&key).unwrap()).unwrap();
        let params = rcgen::CertificateParams::new(["Issued.example".to_owned()]).unwrap();
        served.issue(&params.self_signed(&pair).unwrap().pem()).unwrap();
        served.replace(Identity::load(&cert, &key).unwrap());
        assert_eq!(Vec::from_iter(served.current().names()), ["issued.example"]);
        served.replace(Identity::load(&other_cert, &other_key).unwrap());
        assert!(served.current().names().contains("chat.example"));
    }

    fn sessions() -> Arc<SessionStore> {
        Arc::new(SessionStore::new(1))
    }

    #[test]
    fn an_existing_certificate_is_not_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let (cert, key) = made(dir.path());
        let before = fs::read(&cert).unwrap();
        assert!(make_development_certificate(&cert, &key, None).is_err());
        assert_eq!(fs::read(&cert).unwrap(), before);
    }

    #[test]
    fn errors_name_the_key_and_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let (cert, key) = made(dir.path());
        let none = dir.path().join("none.pem");
        let message = Identity::load(&none, &key).unwrap_err().to_string();
        assert!(message.starts_with("tls_cert: ") && message.contains("none.pem"), "{message}");
        let message = Identity::load(&cert, &cert).unwrap_err().to_string();
        assert!(message.starts_with("tls_key: "), "{message}");
        let other = tempfile::tempdir().unwrap();
        let (_, other_key) = made(other.path());
        let message = Identity::load(&cert, &other_key).unwrap_err().to_string();
        assert!(message.contains("same certificate"), "{message}");
    }
}
