//! A TLS listener on loopback, for the servers that nodes call.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use rustls::pki_types::PrivateKeyDer;
use tempfile::NamedTempFile;
use tokio::net::TcpListener;
use tokio_rustls::TlsAcceptor;

pub(super) struct Https {
    pub(super) listener: TcpListener,
    pub(super) address: SocketAddr,
    pub(super) acceptor: TlsAcceptor,
    pub(super) certificate: NamedTempFile,
}

impl Https {
    /// Listens on a free port, and writes a new certificate to a temporary file in `dir`.
    pub(super) async fn listen(dir: &Path) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let made = rcgen::generate_simple_self_signed([Ipv4Addr::LOCALHOST.to_string()]).map_err(io::Error::other)?;
        let certificate = NamedTempFile::new_in(dir)?;
        std::fs::write(&certificate, made.cert.pem())?;
        let key = PrivateKeyDer::Pkcs8(made.signing_key.serialize_der().into());
        let tls = rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|tls| tls.with_no_client_auth().with_single_cert(vec![made.cert.der().clone()], key))
            .map_err(io::Error::other)?;
        Ok(Self { address: listener.local_addr()?, listener, acceptor: Arc::new(tls).into(), certificate })
    }
}
