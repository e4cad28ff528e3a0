//! One certificate for all servers (P-256, like Rove's own), and clients that trust it.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use rustls::client::Resumption;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, RootCertStore};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

/// A TLS connection. It is boxed, because each future that contains it would otherwise grow by a
/// thousand bytes.
pub(crate) type Stream = Box<TlsStream<TcpStream>>;

/// The files of a certificate for `localhost`, and a client that trusts it.
pub(crate) struct Tls {
    pub(crate) certificate: PathBuf,
    pub(crate) key: PathBuf,
    /// Certificate and key in one file, which ejabberd needs.
    pub(crate) both: PathBuf,
    connector: TlsConnector,
}

impl Tls {
    pub(crate) fn make(dir: &Path) -> Result<Self> {
        let key_pair = KeyPair::generate()?;
        let mut params = CertificateParams::new(["localhost".to_owned()])?;
        // Years that the calendars of OpenSSL and Erlang support.
        (params.not_before, params.not_after) = (date_time_ymd(2020, 1, 1), date_time_ymd(2049, 1, 1));
        let made = params.self_signed(&key_pair)?;
        let certificate = dir.join("cert.pem");
        let key = dir.join("key.pem");
        let both = dir.join("both.pem");
        let cert_pem = made.pem();
        let key_pem = key_pair.serialize_pem();
        std::fs::write(&certificate, &cert_pem)?;
        std::fs::write(&key, &key_pem)?;
        std::fs::write(&both, format!("{cert_pem}{key_pem}"))?;
        let mut roots = RootCertStore::empty();
        roots.add(made.der().clone())?;
        let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()))
            .with_safe_default_protocol_versions()?;
        let mut config = config.with_root_certificates(roots).with_no_client_auth();
        // Every handshake is a full one.
        config.resumption = Resumption::disabled();
        Ok(Self { certificate, key, both, connector: TlsConnector::from(Arc::new(config)) })
    }

    pub(crate) async fn connect(&self, at: SocketAddr) -> Result<Stream> {
        let stream = TcpStream::connect(at).await.context("connecting")?;
        stream.set_nodelay(true)?;
        let stream = self.connector.connect(ServerName::try_from("localhost")?, stream).await;
        Ok(Box::new(stream.context("the TLS handshake")?))
    }
}
