//! Checks the ID tokens of an OpenID provider.
//!
//! The app runs the provider's login, and sends the resulting ID token. The server only needs the
//! provider's public keys, which it finds by OpenID Connect Discovery. For the web chat, the
//! server also redeems the authorization code (`code`).

mod code;
pub mod handles;
mod identity;
mod keys;
mod reason;
mod report;
mod settings;
mod token;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use rove_core::directory::Digest;
use rove_push::{DocumentError, Documents};
use serde::Deserialize;
use tokio::sync::Mutex;

pub use code::{CodeError, Grant};
pub use identity::{Identity, missing_claim};
pub use keys::ALGORITHM_NAMES;
use keys::Keys;
pub use report::ProviderReport;
pub use settings::SUB;
pub use settings::{HandleSource, OidcSection};
pub use token::{GOOGLE_ISSUER, TokenError};

/// The age at which keys are downloaded again. A key that the provider has withdrawn works no
/// longer than this.
const KEYS_VALID: Duration = Duration::from_secs(3_600);
/// The shortest time between two downloads. Anybody can send a token with an unknown key.
const DOWNLOAD_EVERY: Duration = Duration::from_secs(5);

/// A file of `[oidc]` that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SetupError {
    #[error("oidc.ca: {0}")]
    Authorities(#[from] DocumentError),
    #[error("oidc.web_secret_file: {path}: {source}")]
    Secret { path: PathBuf, source: io::Error },
}

/// The provider's description of itself. A login with an ID token needs only the keys.
#[derive(Deserialize)]
struct Discovery {
    jwks_uri: String,
    issuer: Option<String>,
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
    scopes_supported: Option<Vec<String>>,
    subject_types_supported: Option<Vec<String>>,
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

    /// Returns the key of the identity that a backend's user `id` has at the provider. Only the
    /// backend in `oidc.backend` shares the provider's ids. `backend` is the key of a handle.
    pub fn link_of(&self, backend: &str, id: &str) -> Option<Digest> {
        (self.config.backend_key()? == backend).then(|| identity::key_of(&self.config, SUB, id))
    }

    pub fn config(&self) -> &OidcSection {
        &self.config
    }

    pub async fn verify(&self, token: &str, now_ms: u64) -> Result<Identity, TokenError> {
        match self.verify_with_known_keys(token, now_ms) {
            Err(TokenError::Unreachable | TokenError::NoPublicKey | TokenError::Signature) => self.renew_keys().await,
            result => return result,
        }
        self.verify_with_known_keys(token, now_ms)
    }

    fn verify_with_known_keys(&self, token: &str, now_ms: u64) -> Result<Identity, TokenError> {
        token::verify(token, &self.known().ok_or(TokenError::Unreachable)?.keys, &self.config, now_ms / 1_000)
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
            Ok(published) => {
                if let Some(issuer) = self.other_issuer(&published.discovery) {
                    let advice = "check oidc.issuer";
                    tracing::warn!(?issuer, "the OpenID provider names another issuer, so log-ins will fail: {advice}");
                }
                if published.keys.is_empty() {
                    tracing::warn!("{}", TokenError::NoPublicKey);
                }
                *self.published.write() = Some((Instant::now(), Arc::new(published)));
            }
            Err(error) => {
                let error = reason::plain(&error.to_string(), &[]);
                let advice = "check that it runs, and oidc.issuer and oidc.ca";
                tracing::warn!(%error, "the keys of the OpenID provider cannot be loaded: {advice}");
            }
        }
        *downloaded = Some(Instant::now());
    }

    async fn download(&self) -> Result<Published, DocumentError> {
        let url = format!("{}/.well-known/openid-configuration", self.config.issuer.trim_end_matches('/'));
        let discovery: Discovery = self.documents.json(&url).await?;
        let keys = self.documents.json(&discovery.jwks_uri).await?;
        Ok(Published { discovery, keys })
    }

    /// Returns the issuer that the provider names, if it is not that of the configuration.
    fn other_issuer(&self, discovery: &Discovery) -> Option<String> {
        let other = discovery.issuer.as_ref().filter(|issuer| **issuer != self.config.issuer);
        other.map(|issuer| reason::plain(issuer, &[]))
    }
}
