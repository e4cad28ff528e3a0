//! TLS handshakes whose certificate check does not block the runtime.
//!
//! rustls calls its verifier on a worker, while quinn holds the lock of the connection. That is
//! fine for a pin. Without one, the handshake only proves that the host has the key of its
//! certificate, and [`Handshake::verify`] checks the chain afterwards. This costs no round trip.
//! Three rules keep an unverified host from getting anything:
//!
//! 1. The caller neither reads nor writes before `verify` has succeeded.
//! 2. A configuration, with its session tickets, serves one handshake at a time. Only a successful
//!    `verify` passes it on to the next one. So all usable tickets are from verified hosts.
//! 3. Early data is the exception to the first rule: only the issuer of a ticket can read it. But
//!    the connection is then in use, so its handshake accepts only the certificate of that issuer.

use std::sync::Arc;

use parking_lot::Mutex;
use rove_client_core::error::Outage;
use tokio_rustls::rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use tokio_rustls::rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use tokio_rustls::rustls::{self, CertificateError, ClientConfig, DigitallySignedStruct, SignatureScheme};

use super::certificate::{self, PinVerifier};
use super::keys::{PinnedKeys, ServerKeys};
use crate::Error;
use crate::trust::{Chain, ChainChecks};

/// The source of the handshakes with one server for one protocol.
pub(super) enum Tls {
    Pinned {
        keys: Arc<PinnedKeys>,
        alpn: &'static [u8],
        /// With the [`PinnedKeys::removals`] at which it was made.
        current: Mutex<(u64, Arc<ClientConfig>)>,
    },
    System {
        alpn: &'static [u8],
        resumable: Resumable,
    },
}

/// The state of the last verified handshake, until the next handshake takes it.
type Resumable = Arc<Mutex<Option<Sessions>>>;

/// A configuration with its session tickets. rustls ties those to its verifier, the `recorder`.
pub(super) struct Sessions {
    config: Arc<ClientConfig>,
    recorder: Arc<ChainRecorder>,
    checks: Arc<ChainChecks>,
}

/// The configuration for exactly one connection, and the duty to verify its host.
#[must_use = "the host is not trusted before `verify`"]
pub(super) enum Handshake {
    Pinned(Arc<ClientConfig>),
    System(Sessions, Resumable),
}

fn config(verifier: Arc<dyn ServerCertVerifier>, alpn: &[u8]) -> Result<Arc<ClientConfig>, Error> {
    rove_quic::tls::rustls_config_with(verifier, alpn)
        .map(Arc::new)
        .map_err(|error| Error::Tls(Outage::tls_setup(error)))
}

fn pinned_config(keys: &Arc<PinnedKeys>, alpn: &[u8]) -> Result<(u64, Arc<ClientConfig>), Error> {
    Ok((keys.removals(), config(Arc::new(PinVerifier::new(keys.clone())?), alpn)?))
}

impl Tls {
    pub(super) fn new(keys: &ServerKeys, alpn: &'static [u8]) -> Result<Self, Error> {
        Ok(match keys {
            ServerKeys::Pinned(keys) => {
                Self::Pinned { keys: keys.clone(), alpn, current: Mutex::new(pinned_config(keys, alpn)?) }
            }
            ServerKeys::System => Self::System { alpn, resumable: Arc::default() },
        })
    }

    pub(super) fn begin(&self) -> Result<Handshake, Error> {
        let (alpn, resumable) = match self {
            Self::Pinned { keys, alpn, current } => {
                let mut current = current.lock();
                if current.0 != keys.removals() {
                    *current = pinned_config(keys, alpn)?;
                }
                return Ok(Handshake::Pinned(current.1.clone()));
            }
            Self::System { alpn, resumable } => (alpn, resumable),
        };
        let checks = ChainChecks::current();
        let sessions = match resumable.lock().take() {
            // The app may have set another verifier.
            Some(sessions) if Arc::ptr_eq(&sessions.checks, &checks) => sessions,
            _ => {
                let recorder = Arc::new(ChainRecorder::default());
                Sessions { config: config(recorder.clone(), alpn)?, recorder, checks }
            }
        };
        Ok(Handshake::System(sessions, resumable.clone()))
    }
}

impl Handshake {
    pub(super) fn config(&self) -> Arc<ClientConfig> {
        let (Self::Pinned(config) | Self::System(Sessions { config, .. }, _)) = self;
        config.clone()
    }

    /// Lets the handshake fail unless the host resumes its session or has its last certificate.
    /// Returns false if it is too late for that: the connection must then not be used.
    #[must_use]
    pub(super) fn allow_early_data(&self) -> bool {
        let Self::System(sessions, _) = self else { return true };
        let mut recorded = sessions.recorder.0.lock();
        recorded.is_early = true;
        !recorded.has_new_certificate()
    }

    /// Returns whether the host has sent another certificate than in the last verified handshake.
    pub(super) fn has_new_certificate(&self) -> bool {
        matches!(self, Self::System(sessions, _) if sessions.recorder.0.lock().has_new_certificate())
    }

    /// Verifies the host at `at`, after the handshake is complete. No time limit.
    pub(super) async fn verify(self, at: &str) -> Result<(), Error> {
        let Self::System(sessions, resumable) = self else { return Ok(()) };
        let Recorded { presented, verified, .. } = std::mem::take(&mut *sessions.recorder.0.lock());
        if let Some(chain) = &presented {
            sessions.checks.verify(chain).await.map_err(|error| certificate::outage(at, &chain.leaf, &error))?;
        }
        // A resumed session has no certificate.
        let verified = presented.or(verified).ok_or_else(|| Outage::certificate(at, "it is missing", None))?;
        sessions.recorder.0.lock().verified = Some(verified);
        *resumable.lock() = Some(sessions);
        Ok(())
    }
}

/// Keeps the host's chain for [`Handshake::verify`], and checks the signature of the handshake.
#[derive(Debug, Default)]
struct ChainRecorder(Mutex<Recorded>);

#[derive(Debug, Default)]
struct Recorded {
    /// The chain of the current handshake.
    presented: Option<Arc<Chain>>,
    /// The last chain that has passed its check.
    verified: Option<Arc<Chain>>,
    is_early: bool,
}

impl Recorded {
    fn has_new_certificate(&self) -> bool {
        let Some(new) = &self.presented else { return false };
        self.verified.as_ref().is_none_or(|old| old.leaf != new.leaf || old.name != new.name)
    }
}

impl ServerCertVerifier for ChainRecorder {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let mut recorded = self.0.lock();
        if recorded.presented.is_some() {
            return Err(rustls::Error::General("two handshakes share one certificate check".to_owned()));
        }
        recorded.presented = Some(Arc::new(Chain {
            name: server_name.to_owned(),
            leaf: end_entity.clone().into_owned(),
            intermediates: intermediates.iter().map(|certificate| certificate.clone().into_owned()).collect(),
            ocsp_response: ocsp_response.to_vec(),
        }));
        if recorded.is_early && recorded.has_new_certificate() {
            return Err(CertificateError::ApplicationVerificationFailure.into());
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &rove_quic::provider().signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &rove_quic::provider().signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        rove_quic::provider().signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use rustls::sign::{CertifiedKey, SingleCertAndKey};
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    use super::Arc;
    use crate::Trust;
    use crate::net::race::{Pace, Race};
    use crate::net::{Network, tunnel};
    use crate::tests::certificates::{Questions, others_chat};
    use crate::{CertificateVerdict, ServerAddress};

    /// Accepts one connection, and returns whether any application data arrives.
    async fn gets_data(listener: &TcpListener, has_key: bool) -> bool {
        let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let key = if has_key { made.signing_key } else { rcgen::KeyPair::generate().unwrap() };
        let provider = rove_quic::provider();
        let key = provider.key_provider.load_private_key(key.serialize_der().try_into().unwrap()).unwrap();
        let resolver = SingleCertAndKey::from(CertifiedKey::new(vec![made.cert.into()], key));
        let tls = rustls::ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let acceptor = TlsAcceptor::from(Arc::new(tls.with_no_client_auth().with_cert_resolver(Arc::new(resolver))));
        let Ok(mut stream) = acceptor.accept(listener.accept().await.unwrap().0).await else { return false };
        stream.read_u8().await.is_ok()
    }

    #[tokio::test]
    async fn a_slow_check_is_not_taken_for_a_slow_link() {
        let mut questions = Questions::install();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().unwrap().to_string();
        let server: ServerAddress = format!("rove://{at}").parse().unwrap();
        let network = Network::new(&Trust::System, None).unwrap();
        let began = tokio::time::Instant::now();
        let websocket = network.websocket(&server, &at, &|_| {}).map(drop);
        let mut both = futures::future::join(websocket, gets_data(&listener, true)).boxed_local();
        let question = questions.asked_by(&mut both).await;
        let until_check = began.elapsed();
        others_chat().await;
        question.send(CertificateVerdict::Trusted).unwrap();
        assert!(both.await.1);
        assert!(!network.pace.round_trip().is_zero() && network.pace.round_trip() <= until_check);
    }

    #[tokio::test]
    async fn websockets_and_proxies_get_data_only_with_trust_and_the_key() {
        let mut questions = Questions::install();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().unwrap().to_string();
        let server: ServerAddress = format!("rove://{at}").parse().unwrap();
        let proxy = format!("https://ann:secret@{at}").parse().unwrap();
        let network = Network::new(&Trust::System, None).unwrap();
        let pace = Pace::default();
        let race = Race::new(&pace, None);
        for (is_trusted, has_key) in [(true, true), (false, true), (true, false)] {
            let websocket = network.websocket(&server, &at, &|_| {}).map(drop).boxed();
            let tunnel = tunnel::through(&proxy, &at, |_| {}, &race).map(drop).boxed();
            for client in [websocket, tunnel] {
                let verdict = if is_trusted { CertificateVerdict::Trusted } else { CertificateVerdict::Expired };
                let both = futures::future::join(client, gets_data(&listener, has_key).boxed());
                assert_eq!(questions.always(verdict, both).await.1, is_trusted && has_key);
            }
        }
    }
}
