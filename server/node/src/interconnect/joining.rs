//! The connection of a machine that has a token but no certificate yet: one request, one answer.
//!
//! It uses the cluster port, with a TLS configuration of its own, so that links still need
//! certificates. The node must choose the configuration before it reads the TLS handshake. So the
//! machine begins its first connection id with [`registry::JOIN_PREFIX`].
//!
//! The node shows the certificates of its authorities after its own. The machine knows the hash of
//! one. It sends nothing unless this authority has signed the node's certificate.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use quinn::crypto::rustls::{QuicClientConfig, QuicServerConfig};
use quinn::{Connection, ConnectionError, ConnectionId, Endpoint, Incoming, TransportConfig};
use rove_core::directory::Digest;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::server::{NoServerSessionStorage, ParsedCertificate};
use rustls::{CertificateError, DigitallySignedStruct, RootCertStore, SignatureScheme};
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio::time::timeout;

use super::io::close;
use super::registry::{self, CloseCode};
use super::{Shared, trust};

type Failure = Box<dyn std::error::Error + Send + Sync>;

/// The TLS alert `no_application_protocol`, as QUIC carries it.
const OTHER_PROTOCOL: u64 = 0x100 + 120;

/// Has room for one small request and its answer, because anybody can connect.
fn transport() -> Arc<TransportConfig> {
    let mut config = trust::transport();
    config.max_concurrent_uni_streams(0_u8.into()).max_concurrent_bidi_streams(1_u8.into());
    config.stream_receive_window(registry::JOIN_WINDOW.into()).receive_window(registry::JOIN_WINDOW.into());
    Arc::new(config)
}

/// Returns the configuration of a node. `chain` ends with the authorities.
pub(super) fn server_config(
    provider: &Arc<CryptoProvider>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<quinn::ServerConfig, Failure> {
    let mut tls = rustls::ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .with_no_client_auth()
        .with_single_cert(chain, key)?;
    tls.alpn_protocols = vec![registry::JOIN_ALPN.to_vec()];
    tls.session_storage = Arc::new(NoServerSessionStorage {});
    tls.send_tls13_tickets = 0;
    let mut config = quinn::ServerConfig::with_crypto(Arc::new(QuicServerConfig::try_from(tls)?));
    config.transport_config(transport()).migration(false);
    Ok(config)
}

pub(super) fn is_join(incoming: &Incoming) -> bool {
    incoming.orig_dst_cid().starts_with(registry::JOIN_PREFIX)
}

/// Answers the request of a machine.
pub(super) async fn serve(shared: Arc<Shared>, incoming: Incoming) {
    let Ok(_place) = shared.joins.try_acquire() else { return incoming.refuse() };
    let remote = incoming.remote_address();
    let served = async {
        let asked = async {
            let connection = incoming.accept_with(shared.trust.configs().joining)?.await?;
            let (send, mut recv) = connection.accept_bi().await?;
            let request = recv.read_to_end(registry::JOIN_REQUEST_BYTES).await?;
            Ok::<_, Failure>((connection, send, request))
        };
        let (connection, mut send, request) = timeout(registry::HELLO_TIMEOUT, asked).await??;
        let answer = shared.sink.join(remote, request.into()).await;
        let answered = async {
            send.write_chunk(answer).await?;
            send.finish()?;
            connection.closed().await;
            Ok::<_, Failure>(())
        };
        timeout(registry::HELLO_TIMEOUT, answered).await?
    };
    if let Err(error) = served.await {
        tracing::debug!(%remote, %error, "the connection of a joining machine has ended early");
    }
}

/// The reason why a machine has no connection to a node. It has sent nothing.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    #[error("the token is from another cluster: this server has another certificate authority")]
    OtherAuthority,
    #[error("no answer: check that the node runs, and that the firewall allows UDP to this port")]
    NoAnswer,
    #[error("this is not the cluster port of a node that accepts tokens")]
    OtherProtocol,
    #[error("{0}")]
    Other(Failure),
}

/// A connection to a node whose certificate has been checked.
pub struct JoinConnection {
    endpoint: Endpoint,
    connection: Connection,
}

impl JoinConnection {
    /// Connects to the cluster port at `address`. `authority` is the digest of the certificate of
    /// the cluster's authority.
    pub async fn dial(address: SocketAddr, authority: Digest) -> Result<Self, DialError> {
        let algorithms = rove_quic::provider().signature_verification_algorithms;
        let verifier = Arc::new(OfAuthority { authority, algorithms, is_other: AtomicBool::new(false) });
        let (endpoint, connecting) = begin(address, verifier.clone()).map_err(DialError::Other)?;
        match timeout(registry::CONNECT_TIMEOUT, connecting).await {
            Ok(Ok(connection)) => Ok(Self { endpoint, connection }),
            _ if verifier.is_other.load(Ordering::Relaxed) => Err(DialError::OtherAuthority),
            Err(_) | Ok(Err(ConnectionError::TimedOut)) => Err(DialError::NoAnswer),
            Ok(Err(ConnectionError::ConnectionClosed(close))) if u64::from(close.error_code) == OTHER_PROTOCOL => {
                Err(DialError::OtherProtocol)
            }
            Ok(Err(error)) => Err(DialError::Other(error.into())),
        }
    }

    /// Sends the request, and returns the answer. After an error, the node may have the request.
    pub async fn ask(self, request: Bytes) -> Result<Vec<u8>, Failure> {
        let asked = async {
            let (mut send, mut recv) = self.connection.open_bi().await?;
            send.write_chunk(request).await?;
            send.finish()?;
            Ok(recv.read_to_end(registry::JOIN_ANSWER_BYTES).await?)
        };
        let answer = timeout(registry::JOIN_TIMEOUT, asked).await;
        close(&self.connection, CloseCode::LEAVING, "");
        // The node frees its place sooner if the last packet leaves.
        _ = timeout(registry::LINGER, self.endpoint.wait_idle()).await;
        answer?
    }
}

fn begin(address: SocketAddr, verifier: Arc<OfAuthority>) -> Result<(Endpoint, quinn::Connecting), Failure> {
    let mut tls = rustls::ClientConfig::builder_with_provider(rove_quic::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_no_client_auth();
    tls.alpn_protocols = vec![registry::JOIN_ALPN.to_vec()];
    let mut config = quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(tls)?));
    config.transport_config(transport()).initial_dst_cid_provider(Arc::new(|| {
        ConnectionId::new(&[registry::JOIN_PREFIX, &rand::random::<[u8; 12]>()].concat())
    }));
    let any = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let endpoint = Endpoint::client(SocketAddr::new(any, 0))?;
    let connecting = endpoint.connect_with(config, address, &address.ip().to_string())?;
    Ok((endpoint, connecting))
}

/// Accepts every node of one authority.
#[derive(Debug)]
struct OfAuthority {
    authority: Digest,
    algorithms: WebPkiSupportedAlgorithms,
    /// Set when a server has shown a certificate of another authority.
    is_other: AtomicBool,
}

impl ServerCertVerifier for OfAuthority {
    fn verify_server_cert(
        &self,
        own: &CertificateDer<'_>,
        rest: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let mut roots = RootCertStore::empty();
        let verified = match rest.iter().find(|certificate| Digest::of(certificate) == self.authority) {
            None => Err(CertificateError::UnknownIssuer.into()),
            Some(authority) => roots.add(authority.clone()).and_then(|()| {
                let own = ParsedCertificate::try_from(own)?;
                rustls::client::verify_server_cert_signed_by_trust_anchor(&own, &roots, &[], now, self.algorithms.all)
            }),
        };
        if let Err(rustls::Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        )) = verified
        {
            self.is_other.store(true, Ordering::Relaxed);
        }
        verified.map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls12_signature(message, certificate, signature, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        rustls::crypto::verify_tls13_signature(message, certificate, signature, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
