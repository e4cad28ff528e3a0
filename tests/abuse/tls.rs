//! TLS over TCP.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use rove_tests::Server;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, ServerName};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

pub(crate) type Tls = Arc<ClientConfig>;

/// Returns the configuration of a client that trusts `server` and speaks `protocol`.
pub(crate) fn client(server: &Server, protocol: &[u8]) -> Tls {
    let certificate = CertificateDer::from_pem_file(server.dir().join("cert.pem")).expect("a certificate");
    let mut roots = RootCertStore::empty();
    roots.add(certificate).expect("a valid certificate");
    let mut config = ClientConfig::builder_with_provider(rove_quic::provider())
        .with_safe_default_protocol_versions()
        .expect("the provider supports them")
        .with_root_certificates(roots)
        .with_no_client_auth();
    config.alpn_protocols = vec![protocol.to_vec()];
    config.into()
}

pub(crate) async fn connect(server: SocketAddr, tls: &Tls) -> io::Result<TlsStream<TcpStream>> {
    let stream = TcpStream::connect(server).await?;
    let name = ServerName::try_from("localhost").expect("a valid name");
    TlsConnector::from(tls.clone()).connect(name, stream).await
}
