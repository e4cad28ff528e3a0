//! Verifies the server's certificate for clients: by the system's root certificates or by pinned
//! keys.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, LazyLock};

use quinn::crypto::rustls::QuicClientConfig;
use rove_protocol::registry::ALPN;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{CryptoProvider, verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, CipherSuite, DigitallySignedStruct, SignatureScheme};
use rustls_platform_verifier::Verifier;
use sha2::{Digest, Sha256};

pub use crate::errors::TlsError;

/// The servers that a client trusts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// Servers with a certificate for their name from an authority that the operating system
    /// trusts. On Android, the app must first initialise `rustls-platform-verifier`.
    System,
    /// Servers whose public key has one of these pins, usually the current and the next one; see
    /// [`spki_pin`]. Name, authority and dates of the certificate do not count.
    Pins(Vec<[u8; 32]>),
}

/// Returns the cryptography for all TLS connections of Rove: ring's, with AES-128 before AES-256.
///
/// The client's preference decides. Both are secure, and QUIC protects its first packets with
/// AES-128 anyway. AES-256 comes with SHA-384, for which few processors have an instruction: it
/// took 6.6 % of the time of a server that did nothing but handshakes.
pub fn provider() -> Arc<CryptoProvider> {
    static PROVIDER: LazyLock<Arc<CryptoProvider>> = LazyLock::new(|| {
        let mut provider = rustls::crypto::ring::default_provider();
        // A stable sort: the others keep their order.
        provider.cipher_suites.sort_by_key(|suite| suite.suite() != CipherSuite::TLS13_AES_128_GCM_SHA256);
        Arc::new(provider)
    });
    Arc::clone(&PROVIDER)
}

/// Returns the pin of a certificate: the SHA-256 of its SubjectPublicKeyInfo. A renewed certificate
/// with the same key has the same pin.
///
/// # Errors
/// [`TlsError::Certificate`] if the bytes are not an X.509 certificate.
pub fn spki_pin(certificate: &[u8]) -> Result<[u8; 32], TlsError> {
    let certificate = CertificateDer::from(certificate);
    let parsed = ParsedCertificate::try_from(&certificate).map_err(|error| TlsError::Certificate(error.to_string()))?;
    Ok(Sha256::digest(parsed.subject_public_key_info().as_ref()).into())
}

/// Creates a client's configuration for the protocol `alpn` (`rove/1` or `h3`), with
/// [`crate::client_transport`].
///
/// The configuration remembers TLS sessions for resumption, and for 0-RTT with `rove/1`. So use the
/// same one for all connections to a server.
pub fn client_tls(trust: &Trust, alpn: &[u8]) -> Result<quinn::ClientConfig, TlsError> {
    client_tls_with(trust, alpn, crate::client_transport())
}

/// Like [`client_tls`], with other transport settings.
pub fn client_tls_with(
    trust: &Trust,
    alpn: &[u8],
    transport: quinn::TransportConfig,
) -> Result<quinn::ClientConfig, TlsError> {
    quic_config(rustls_config(trust, alpn)?, transport)
}

/// Combines the settings of TLS and of the transport.
pub fn quic_config(
    tls: rustls::ClientConfig,
    transport: quinn::TransportConfig,
) -> Result<quinn::ClientConfig, TlsError> {
    let crypto = QuicClientConfig::try_from(tls).map_err(|error| TlsError::Config(error.to_string()))?;
    let mut config = quinn::ClientConfig::new(Arc::new(crypto));
    config.transport_config(Arc::new(transport));
    Ok(config)
}

/// Creates the TLS part of [`client_tls`]. It also serves for TCP.
pub fn rustls_config(trust: &Trust, alpn: &[u8]) -> Result<rustls::ClientConfig, TlsError> {
    rustls_config_with(verifier(trust)?, alpn)
}

/// Creates the check of a server's certificate.
pub fn verifier(trust: &Trust) -> Result<Arc<dyn ServerCertVerifier>, TlsError> {
    Ok(match trust {
        Trust::System => {
            Arc::new(NoPanic(Verifier::new(provider()).map_err(|error| TlsError::NoRoots(error.to_string()))?))
        }
        Trust::Pins(pins) => Arc::new(PinVerifier::new(pins.clone(), provider())?),
    })
}

/// Like [`rustls_config`], with a [`verifier`] that several configurations may share.
pub fn rustls_config_with(
    verifier: Arc<dyn ServerCertVerifier>,
    alpn: &[u8],
) -> Result<rustls::ClientConfig, TlsError> {
    let builder = rustls::ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .map_err(|error| TlsError::Config(error.to_string()))?;
    let mut tls = builder.dangerous().with_custom_certificate_verifier(verifier).with_no_client_auth();
    tls.alpn_protocols = vec![alpn.to_vec()];
    tls.resumption = rustls::client::Resumption::in_memory_sessions(crate::config::CLIENT_TLS_SESSIONS);
    // Early data of `rove/1` may be repeated without harm (decision "Early data"). HTTP requests
    // may not.
    tls.enable_early_data = alpn == ALPN;
    Ok(tls)
}

/// Turns a panic of a certificate verifier into an error.
///
/// Android's verifier panics if the app has not initialised it. quinn holds the lock of the
/// connection at that time, so later uses of the connection would panic too, or wait forever.
#[derive(Debug)]
struct NoPanic<V>(V);

impl<V: ServerCertVerifier> ServerCertVerifier for NoPanic<V> {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let verify = || self.0.verify_server_cert(end_entity, intermediates, server_name, ocsp_response, now);
        // The verifiers have no state that a panic could leave half changed.
        catch_unwind(AssertUnwindSafe(verify)).unwrap_or_else(|_| {
            Err(rustls::Error::General(
                "the certificate verifier panicked; on Android, the app must first \
                 initialise rustls-platform-verifier"
                    .to_owned(),
            ))
        })
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.0.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

/// Accepts a certificate by its public key alone. The provider checks the handshake's signature,
/// which proves that the server has the private key.
#[derive(Debug)]
struct PinVerifier {
    pins: Vec<[u8; 32]>,
    provider: Arc<CryptoProvider>,
}

impl PinVerifier {
    fn new(pins: Vec<[u8; 32]>, provider: Arc<CryptoProvider>) -> Result<Self, TlsError> {
        if pins.is_empty() { Err(TlsError::NoPins) } else { Ok(Self { pins, provider }) }
    }
}

impl ServerCertVerifier for PinVerifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        _intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let pin = spki_pin(end_entity).map_err(|_| rustls::Error::from(CertificateError::BadEncoding))?;
        if self.pins.contains(&pin) {
            Ok(ServerCertVerified::assertion())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls12_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        verify_tls13_signature(message, cert, dss, &self.provider.signature_verification_algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.provider.signature_verification_algorithms.supported_schemes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Panics like Android's verifier if the app has not initialised it.
    #[derive(Debug)]
    struct NotInitialised;

    impl ServerCertVerifier for NotInitialised {
        fn verify_server_cert(
            &self,
            _: &CertificateDer<'_>,
            _: &[CertificateDer<'_>],
            _: &ServerName<'_>,
            _: &[u8],
            _: UnixTime,
        ) -> Result<ServerCertVerified, rustls::Error> {
            panic!("Expect rustls-platform-verifier to be initialized")
        }

        fn verify_tls12_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            unreachable!()
        }

        fn verify_tls13_signature(
            &self,
            _: &[u8],
            _: &CertificateDer<'_>,
            _: &DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            unreachable!()
        }

        fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
            Vec::new()
        }
    }

    #[test]
    fn a_verifier_that_panics_refuses_the_certificate() {
        let certificate = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let name = ServerName::try_from("localhost").unwrap();
        let now = UnixTime::since_unix_epoch(std::time::Duration::ZERO);
        let verified = NoPanic(NotInitialised).verify_server_cert(certificate.cert.der(), &[], &name, &[], now);
        assert!(matches!(verified, Err(rustls::Error::General(_))), "{verified:?}");
    }
}
