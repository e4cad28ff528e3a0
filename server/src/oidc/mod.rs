//! Checks the ID tokens of an OpenID provider.
//!
//! The app runs the provider's log-in, and sends the resulting ID token. The server only needs the
//! provider's public keys, which it finds by OpenID Connect Discovery.

mod token;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::RwLock;
use rove_core::directory::{Digest, Handle};
use rove_push::{DocumentError, Documents};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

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
    /// The URL of the provider, exactly as in the claim `iss` of its tokens.
    pub issuer: String,
    /// The ids of the apps at the provider.
    pub client_ids: Vec<String>,
    /// Whether the first log-in of an identity creates an account, whatever `[accounts]` says.
    pub sign_up: bool,
    /// With "claim", the token's `preferred_username` is the handle of a new account, so no user
    /// can take that of another. With "app", the app may choose a different one.
    #[serde(default)]
    pub handle: HandleSource,
    /// More certificate authorities, for a provider in a private network.
    pub ca: Option<PathBuf>,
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
        }
    }
}

#[derive(Deserialize)]
struct Discovery {
    jwks_uri: String,
}

/// An OpenID provider. It need not be reachable when the node starts.
pub struct Issuer {
    config: OidcSection,
    documents: Documents,
    keys: RwLock<Option<(Instant, Arc<Keys>)>>,
    /// When the last download ended. Locked during a download, which delays no token with a known
    /// key.
    downloaded: Mutex<Option<Instant>>,
}

impl Issuer {
    pub fn new(config: OidcSection) -> Result<Self, DocumentError> {
        let documents = Documents::new(config.ca.as_deref())?;
        Ok(Self { config, documents, keys: RwLock::default(), downloaded: Mutex::default() })
    }

    /// Returns the key of the link to the account whose tokens have this `sub`.
    pub(crate) fn link_of(&self, subject: &str) -> Digest {
        self.config.link_of(subject)
    }

    pub(crate) fn creates_accounts(&self) -> bool {
        self.config.sign_up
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
        let keys = self.keys.read().clone().filter(|(since, _)| since.elapsed() < KEYS_VALID);
        token::verify(token, &keys.ok_or(TokenError::NoKeys)?.1, &self.config, now_ms / 1_000)
    }

    async fn renew_keys(&self) {
        let mut downloaded = self.downloaded.lock().await;
        if downloaded.is_some_and(|last| last.elapsed() < DOWNLOAD_EVERY) {
            return;
        }
        match self.download().await {
            Ok(keys) => *self.keys.write() = Some((Instant::now(), Arc::new(keys))),
            Err(error) => tracing::warn!(%error, "the keys of the OpenID provider cannot be loaded: check oidc.issuer"),
        }
        *downloaded = Some(Instant::now());
    }

    async fn download(&self) -> Result<Keys, DocumentError> {
        let url = format!("{}/.well-known/openid-configuration", self.config.issuer.trim_end_matches('/'));
        let discovery: Discovery = self.documents.json(&url).await?;
        self.documents.json(&discovery.jwks_uri).await
    }
}
