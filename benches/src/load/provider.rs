//! An OpenID provider on loopback, for quick sign-ups.
//!
//! A sign-up with a password costs the server a hash of some 20 ms, which is minutes for 10,000
//! accounts. A sign-up with an ID token costs it one signature check.

use std::path::Path;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rcgen::{KeyPair, PKCS_ED25519, SigningKey as _};
use serde_json::json;
use tempfile::NamedTempFile;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::error::{LoadError, io};
use super::https::Https;

const CLIENT_ID: &str = "load";
/// The life of a token in seconds. It is used at once.
const LIFE_S: u64 = 300;

/// A running provider. Dropping it stops it.
#[derive(Debug)]
pub struct Provider {
    issuer: String,
    key: KeyPair,
    certificate: NamedTempFile,
    _server: JoinSet<()>,
}

impl Provider {
    /// Starts a provider, and writes its certificate to a temporary file in `dir`.
    pub async fn start(dir: &Path) -> Result<Self, LoadError> {
        let Https { listener, address, acceptor, certificate } =
            Https::listen(dir).await.map_err(io("starting the OpenID provider"))?;
        let issuer = format!("https://{address}");
        let key = KeyPair::generate_for(&PKCS_ED25519).map_err(failed)?;
        // One document answers both requests of a node: for the discovery, and for the keys.
        let keys = json!([{ "kty": "OKP", "crv": "Ed25519", "x": URL_SAFE_NO_PAD.encode(key.public_key_raw()) }]);
        let document = json!({ "jwks_uri": format!("{issuer}/keys"), "keys": keys }).to_string();
        let mut server = JoinSet::new();
        server.spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // The node reports a failed download in its answer to the sign-up.
                let _ = answer(&acceptor, stream, &document).await;
            }
        });
        Ok(Self { issuer, key, certificate, _server: server })
    }

    /// Returns the lines of configuration with which a node trusts this provider.
    pub fn keys(&self) -> String {
        // A string of JSON is also one of TOML.
        let issuer = &self.issuer;
        let ca = json!(self.certificate.path().to_string_lossy());
        format!("oidc = {{ issuer = \"{issuer}\", client_ids = [\"{CLIENT_ID}\"], sign_up = true, ca = {ca} }}")
    }

    /// Returns an ID token for the person with this handle.
    pub(super) fn token(&self, handle: &str) -> Result<String, LoadError> {
        let now = SystemTime::UNIX_EPOCH.elapsed().map_err(failed)?.as_secs();
        let claims = json!({ "iss": self.issuer, "sub": handle, "preferred_username": handle,
            "aud": CLIENT_ID, "iat": now, "exp": now + LIFE_S });
        let [header, claims] = [json!({ "alg": "EdDSA" }), claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string()));
        let message = format!("{header}.{claims}");
        let signature = self.key.sign(message.as_bytes()).map_err(failed)?;
        Ok(format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature)))
    }
}

async fn answer(acceptor: &TlsAcceptor, stream: TcpStream, document: &str) -> std::io::Result<()> {
    let mut stream = BufReader::new(acceptor.accept(stream).await?);
    // The request ends with an empty line.
    while stream.read_line(&mut String::new()).await? > "\r\n".len() {}
    let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", document.len());
    stream.write_all((head + document).as_bytes()).await?;
    stream.shutdown().await
}

fn failed(error: impl std::fmt::Display) -> LoadError {
    LoadError::SignUp(format!("the OpenID provider of the load: {error}"))
}
