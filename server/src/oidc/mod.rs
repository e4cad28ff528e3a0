//! Checks the ID tokens of an OpenID provider.
//!
//! The app runs the provider's log-in, and sends the resulting ID token. The server only needs the
//! provider's public keys, which it finds by OpenID Connect Discovery. For the web chat, the
//! server also redeems the authorization code (`code`).

mod code;
mod token;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use rove_core::directory::{Digest, Handle};
use rove_push::{DocumentError, Documents};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

pub(crate) use code::{CodeError, Grant};
use token::Keys;
pub(crate) use token::{Identity, TokenError};

/// The age at which keys are downloaded again. A key that the provider has withdrawn works no
/// longer than this.
const KEYS_VALID: Duration = Duration::from_secs(3_600);
/// The shortest time between two downloads. Anybody can send a token with an unknown key.
const DOWNLOAD_EVERY: Duration = Duration::from_secs(5);

/// The source of a new account's handle.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum HandleSource {
    /// The request of the app, or the claim if the request has no handle.
    #[default]
    App,
    Claim,
}

/// The section `[oidc]` of the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OidcSection {
    pub issuer: String,
    pub client_ids: Vec<String>,
    pub sign_up: bool,
    #[serde(default)]
    pub handle: HandleSource,
    pub ca: Option<PathBuf>,
    pub web_client_id: Option<String>,
    pub web_secret_file: Option<PathBuf>,
    pub name: Option<String>,
}

impl OidcSection {
    fn link_of(&self, subject: &str) -> Digest {
        Digest::of_parts(&[b"identity", self.issuer.as_bytes(), subject.as_bytes()])
    }

    pub(crate) fn example() -> Self {
        Self {
            issuer: "https://id.example".to_owned(),
            client_ids: vec!["rove".to_owned()],
            sign_up: true,
            handle: HandleSource::App,
            ca: Some("id-ca.pem".into()),
            web_client_id: Some("rove".to_owned()),
            web_secret_file: Some("id-secret".into()),
            name: Some("Example".to_owned()),
        }
    }
}

/// A file of `[oidc]` that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("oidc.ca: {0}")]
    Authorities(#[from] DocumentError),
    #[error("oidc.web_secret_file: {path}: {source}")]
    Secret { path: PathBuf, source: io::Error },
}

/// The provider's description of itself. Only the web chat needs more than the keys.
#[derive(Deserialize)]
struct Discovery {
    jwks_uri: String,
    issuer: Option<String>,
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// The documents of the provider.
struct Published {
    discovery: Discovery,
    keys: Keys,
}

fn read_secret(path: &Path) -> Result<String, SetupError> {
    let secret = rove_input::read_text(path, rove_input::SETTINGS_LIMIT).and_then(|text| match text.trim() {
        "" => Err(io::Error::other("the file is empty")),
        secret => Ok(secret.to_owned()),
    });
    secret.map_err(|source| SetupError::Secret { path: path.to_owned(), source })
}

/// An OpenID provider. It need not be reachable when the node starts.
pub struct Issuer {
    config: OidcSection,
    documents: Documents,
    web_secret: Option<String>,
    published: RwLock<Option<(Instant, Arc<Published>)>>,
    /// When the last download ended. Locked during a download, which delays no token with a known
    /// key.
    downloaded: Mutex<Option<Instant>>,
}

impl Issuer {
    pub fn new(config: OidcSection) -> Result<Self, SetupError> {
        let documents = Documents::new(config.ca.as_deref())?;
        let web_secret = config.web_secret_file.as_deref().map(read_secret).transpose()?;
        Ok(Self { config, documents, web_secret, published: RwLock::default(), downloaded: Mutex::default() })
    }

    /// Returns the key of the link to the account whose tokens have this `sub`.
    pub(crate) fn link_of(&self, subject: &str) -> Digest {
        self.config.link_of(subject)
    }

    pub(crate) fn config(&self) -> &OidcSection {
        &self.config
    }

    /// Returns the handle for the new account of an identity, or a message for the app.
    pub(crate) fn handle(&self, identity: &Identity, wish: Option<&str>) -> Result<Handle, String> {
        let claim = identity.username.as_str();
        let (text, advice) = match self.config.handle {
            HandleSource::App => (wish.map_or(claim, rove_text::bare_handle), "give a handle for the new account"),
            HandleSource::Claim => (claim, "preferred_username of the ID token must be a valid handle"),
        };
        Handle::parse(text).map_err(|error| format!("{advice}: {error}"))
    }

    pub(crate) async fn verify(&self, token: &str, now_ms: u64) -> Result<Identity, TokenError> {
        match self.verify_with_known_keys(token, now_ms) {
            Err(TokenError::NoKeys | TokenError::Signature) => self.renew_keys().await,
            result => return result,
        }
        self.verify_with_known_keys(token, now_ms)
    }

    fn verify_with_known_keys(&self, token: &str, now_ms: u64) -> Result<Identity, TokenError> {
        token::verify(token, &self.known().ok_or(TokenError::NoKeys)?.keys, &self.config, now_ms / 1_000)
    }

    fn known(&self) -> Option<Arc<Published>> {
        self.published.read().clone().filter(|(since, _)| since.elapsed() < KEYS_VALID).map(|(_, known)| known)
    }

    async fn renew_keys(&self) {
        let mut downloaded = self.downloaded.lock().await;
        if downloaded.is_some_and(|last| last.elapsed() < DOWNLOAD_EVERY) {
            return;
        }
        match self.download().await {
            Ok(published) => *self.published.write() = Some((Instant::now(), Arc::new(published))),
            Err(error) => {
                tracing::warn!(%error, "the keys of the OpenID provider cannot be loaded: check oidc.issuer and oidc.ca");
            }
        }
        *downloaded = Some(Instant::now());
    }

    async fn download(&self) -> Result<Published, DocumentError> {
        let url = format!("{}/.well-known/openid-configuration", self.config.issuer.trim_end_matches('/'));
        let discovery: Discovery = self.documents.json(&url).await?;
        if let Some(issuer) = discovery.issuer.as_ref().filter(|issuer| **issuer != self.config.issuer) {
            tracing::warn!(
                ?issuer,
                "the OpenID provider names another issuer, so log-ins will fail: check oidc.issuer"
            );
        }
        let keys = self.documents.json(&discovery.jwks_uri).await?;
        Ok(Published { discovery, keys })
    }
}
