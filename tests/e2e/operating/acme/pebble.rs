//! Pebble, the test authority of Let's Encrypt, with its own DNS server.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;

use quinn::rustls::pki_types::pem::PemObject as _;
use quinn::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use quinn::rustls::{ClientConfig, RootCertStore, ServerConfig};
use rove_tests::daemons::{Daemon, find};
use rove_tests::http1;
use rove_tests::ports::reserve;
use serde_json::json;
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

/// The ports, counted from the first one.
const DIRECTORY: u16 = 0;
const MANAGEMENT: u16 = 1;
const DNS: u16 = 2;
const DNS_MANAGEMENT: u16 = 3;
const CHALLENGES: u16 = 4;
const UNUSED: u16 = 5;

pub(crate) struct Pebble {
    program: PathBuf,
    running: Option<Daemon>,
    dns: Option<Daemon>,
    first: SocketAddr,
    /// The root of the issued chains, in PEM. Each start makes a new one.
    root: String,
    dir: TempDir,
}

impl Pebble {
    /// Starts only the DNS server. Returns `None` and reports a skip if it cannot run here.
    pub(crate) async fn prepare() -> Option<Self> {
        if !cfg!(target_os = "linux") {
            rove_tests::skipped("ACME", "only Linux has several loopback addresses");
            return None;
        }
        let program = find("ACME", "pebble")?;
        let dns = find("ACME", "pebble-challtestsrv")?;
        let dir = tempfile::tempdir().unwrap();
        let mut pebble =
            Self { program, running: None, dns: None, first: reserve(UNUSED + 1), root: String::new(), dir };
        let own = rcgen::generate_simple_self_signed([pebble.first.ip().to_string()]).unwrap();
        std::fs::write(pebble.ca_file(), own.cert.pem()).unwrap();
        std::fs::write(pebble.dir.path().join("key.pem"), own.signing_key.serialize_pem()).unwrap();
        let mut command = Command::new(dns);
        command.args(["-dns01", &pebble.at(DNS).to_string(), "-management", &pebble.at(DNS_MANAGEMENT).to_string()]);
        // Unknown names have no address, and only the nodes answer challenges.
        command.args(["-defaultIPv4=", "-defaultIPv6=", "-http01=", "-https01=", "-tlsalpn01="]);
        let log = pebble.dir.path().join("dns.log");
        let ports = [pebble.at(DNS_MANAGEMENT)];
        pebble.dns = Some(Daemon::start(&mut command, log, &ports).await);
        Some(pebble)
    }

    /// Starts the authority, without any accounts. Its certificates live for `life_s` seconds.
    pub(crate) async fn start(&mut self, life_s: u64) {
        self.stop();
        let config = json!({"pebble": {
            "listenAddress": self.at(DIRECTORY).to_string(),
            "managementListenAddress": self.at(MANAGEMENT).to_string(),
            "certificate": self.ca_file(),
            "privateKey": self.dir.path().join("key.pem"),
            "httpPort": self.at(CHALLENGES).port(),
            "tlsPort": self.at(UNUSED).port(),
            "certificateValidityPeriod": life_s,
        }});
        let file = self.dir.path().join("pebble.json");
        std::fs::write(&file, config.to_string()).unwrap();
        let mut command = Command::new(&self.program);
        command.arg("-config").arg(file).args(["-dnsserver", &self.at(DNS).to_string()]);
        command.env("PEBBLE_VA_NOSLEEP", "1").env("PEBBLE_AUTHZREUSE", "0");
        let ports = [self.at(DIRECTORY), self.at(MANAGEMENT)];
        self.running = Some(Daemon::start(&mut command, self.dir.path().join("pebble.log"), &ports).await);
        let own = std::fs::read_to_string(self.ca_file()).unwrap();
        let stream = connect(self.at(MANAGEMENT), &self.first.ip().to_string(), &own).await.unwrap();
        self.root = request(stream, "GET /roots/0", "").await;
    }

    /// Serves Pebble's directory with renewal information (RFC 9773), which Pebble 2.4 lacks.
    /// Returns the URL. `is_revoked` gets the id of each certificate that a node asks about.
    pub(super) async fn with_renewal_information(
        &self,
        tasks: &mut JoinSet<()>,
        is_revoked: impl Fn(&str) -> bool + Send + 'static,
    ) -> String {
        let own = std::fs::read_to_string(self.ca_file()).unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let at = |path| format!("https://{}/{path}", self.at(DIRECTORY));
        let directory = json!({
            "newNonce": at("nonce-plz"), "newAccount": at("sign-me-up"), "newOrder": at("order-plz"),
            "renewalInfo": format!("{url}/info"),
        });
        let chain = vec![CertificateDer::from_pem_slice(own.as_bytes()).unwrap()];
        let key = PrivateKeyDer::from_pem_file(self.dir.path().join("key.pem")).unwrap();
        let config = ServerConfig::builder_with_provider(rove_quic::provider()).with_safe_default_protocol_versions();
        let tls =
            TlsAcceptor::from(Arc::new(config.unwrap().with_no_client_auth().with_single_cert(chain, key).unwrap()));
        tasks.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let Ok(mut stream) = tls.accept(stream).await else { continue };
                let Some(request) = http1::read(&mut stream).await else { continue };
                let body = request.target.strip_prefix("/info/").map_or(directory.to_string(), |id| {
                    let day = |day| format!("{}-01-0{day}T00:00:00Z", if is_revoked(id) { 2_001 } else { 2_099 });
                    json!({ "suggestedWindow": { "start": day(1), "end": day(2) } }).to_string()
                });
                _ = stream.write_all(&[http1::head(200, body.len(), "retry-after: 1"), body.into()].concat()).await;
                _ = stream.shutdown().await;
            }
        });
        url
    }

    pub(super) fn stop(&mut self) {
        self.running = None;
    }

    fn at(&self, port: u16) -> SocketAddr {
        SocketAddr::new(self.first.ip(), self.first.port() + port)
    }

    pub(super) fn directory(&self) -> String {
        format!("https://{}/dir", self.at(DIRECTORY))
    }

    pub(crate) fn ca_file(&self) -> PathBuf {
        self.dir.path().join("directory.pem")
    }

    /// Returns `acme.listen` of node 1, 2 or 3. The authority uses one port for all names, so each
    /// node has its own address.
    pub(super) fn listen(&self, node: u8) -> SocketAddr {
        (Ipv4Addr::new(127, 0, 0, node), self.at(CHALLENGES).port()).into()
    }

    /// Returns `[acme]` for a node.
    pub(crate) fn table(&self, node: u8) -> String {
        let directory = self.directory();
        let ca_file = json!(self.ca_file());
        let listen = self.listen(node);
        format!(
            "[acme]\nemail = 'admin@chat.test'\ndirectory = '{directory}'\nca_file = {ca_file}\nlisten = '{listen}'\n"
        )
    }

    /// Lets `name` lead to a node.
    pub(crate) async fn point(&self, name: &str, node: u8) {
        let record = json!({"host": format!("{name}."), "addresses": [self.listen(node).ip().to_string()]});
        request(TcpStream::connect(self.at(DNS_MANAGEMENT)).await.unwrap(), "POST /add-a", &record.to_string()).await;
    }

    /// Returns the certificate at `address`, if it is valid for `name` and leads to the root.
    pub(super) async fn verify(&self, address: SocketAddr, name: &str) -> Option<CertificateDer<'static>> {
        verified(address, name, &self.root).await
    }

    pub(crate) fn root(&self) -> &str {
        &self.root
    }
}

/// Returns the certificate at `address`, if it is valid for `name` and leads to `root`.
pub(crate) async fn verified(address: SocketAddr, name: &str, root: &str) -> Option<CertificateDer<'static>> {
    let stream = connect(address, name, root).await.ok()?;
    Some(stream.get_ref().1.peer_certificates()?[0].clone())
}

/// Connects like a client that trusts only `root`.
async fn connect(address: SocketAddr, name: &str, root: &str) -> std::io::Result<TlsStream<TcpStream>> {
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(root.as_bytes()).unwrap()).unwrap();
    let config = ClientConfig::builder_with_provider(rove_quic::provider()).with_safe_default_protocol_versions();
    let config = Arc::new(config.unwrap().with_root_certificates(roots).with_no_client_auth());
    TlsConnector::from(config).connect(name.to_owned().try_into().unwrap(), TcpStream::connect(address).await?).await
}

/// Sends a request, and returns the body of the answer.
async fn request(mut stream: impl AsyncRead + AsyncWrite + Unpin, line: &str, body: &str) -> String {
    let request = format!("{line} HTTP/1.0\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    assert!(answer.starts_with("HTTP/1.0 200"), "{answer}");
    answer.split_once("\r\n\r\n").unwrap().1.to_owned()
}
