//! TLS configuration for push services.

use std::path::Path;
use std::sync::Arc;

use rustls::{ClientConfig, RootCertStore};

/// An error while loading certificate authorities.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RootsError {
    #[error("the system trusts no certificate authority; install the package ca-certificates")]
    None,
    #[error("{0}")]
    Read(std::io::Error),
    #[error("the file contains no certificate in PEM")]
    File,
    #[error("TLS cannot be set up: {0}")]
    Tls(#[from] rustls::Error),
}

/// The HTTP versions offered to the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Http {
    /// HTTP/2 or HTTP/1.1.
    Any,
    /// HTTP/2 only, for APNs.
    Two,
}

/// The certificate authorities that the system trusts.
#[derive(Debug, Clone)]
pub(crate) struct Roots(RootCertStore);

impl Roots {
    /// Loads the system's authorities. Skips certificates that cannot be parsed, because some
    /// systems have such.
    pub(crate) fn system() -> Self {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        Self(roots)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a TLS configuration that trusts these authorities and those in the PEM file `more`.
    pub(crate) fn client(&self, more: Option<&Path>, http: Http) -> Result<Arc<ClientConfig>, RootsError> {
        let mut roots = self.0.clone();
        if let Some(path) = more {
            let certificates = rove_input::pem::certificates(path).map_err(RootsError::Read)?;
            if roots.add_parsable_certificates(certificates).0 == 0 {
                return Err(RootsError::File);
            }
        }
        if roots.is_empty() {
            return Err(RootsError::None);
        }
        let mut tls = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_no_client_auth();
        tls.alpn_protocols = match http {
            Http::Any => vec![b"h2".to_vec(), b"http/1.1".to_vec()],
            Http::Two => vec![b"h2".to_vec()],
        };
        Ok(Arc::new(tls))
    }
}
