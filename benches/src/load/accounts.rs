//! Signs up accounts for the load, over HTTP/3.

use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use futures::StreamExt as _;
use rove_protocol::ids::{AccountId, DeviceId};
use serde_json::{Value, json};

use super::error::LoadError;
use super::http::{Http, Sender};
use super::provider::Provider;
use super::server::Server;
use crate::Progress;

/// Concurrent sign-ups: enough to keep the cores busy that hash passwords, and far below the limit
/// of the server's queue.
const AT_ONCE: usize = 8;
/// Concurrent sign-ups with ID tokens: enough to share the syncs of the log, and fewer than the
/// streams of a connection.
const TOKENS_AT_ONCE: usize = 32;
/// How long a sign-up with an ID token is repeated. A new cluster accepts them only after its nodes
/// have agreed on their version.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// An account with its only device, and the device's secret.
#[derive(Debug, Clone)]
pub struct Credentials {
    pub account: AccountId,
    pub device: DeviceId,
    pub secret: Bytes,
}

/// An HTTP/3 connection that signs up accounts. A password costs the server a hash, which is slow
/// on purpose, so hundreds take a while.
pub struct Accounts {
    http: Http,
    /// The number of accounts so far. It is part of the next handle.
    created: usize,
}

impl Accounts {
    pub async fn connect(server: &Server) -> Result<Self, LoadError> {
        Ok(Self { http: Http::connect(server).await?, created: 0 })
    }

    /// Signs up `count` more accounts: `load-0`, `load-1`, …
    pub async fn sign_up(&mut self, count: usize) -> Result<Vec<Credentials>, LoadError> {
        self.create(count, AT_ONCE, with_password).await
    }

    /// Like [`Accounts::sign_up`], but with the ID tokens of a provider that the server trusts.
    /// This needs no hashes.
    pub async fn sign_up_at(&mut self, provider: &Provider, count: usize) -> Result<Vec<Credentials>, LoadError> {
        self.create(count, TOKENS_AT_ONCE, |sender, handle| with_token(sender, handle, provider)).await
    }

    async fn create<F: Future<Output = Result<Credentials, LoadError>>>(
        &mut self,
        count: usize,
        at_once: usize,
        sign_up: impl Fn(Sender, String) -> F,
    ) -> Result<Vec<Credentials>, LoadError> {
        let mut progress = Progress::new("signing up");
        let names = self.created..self.created + count;
        self.created += count;
        let mut signing = futures::stream::iter(names)
            .map(|number| sign_up(self.http.sender(), format!("load-{number}")))
            .buffered(at_once);
        let mut accounts = Vec::with_capacity(count);
        while let Some(account) = signing.next().await {
            accounts.push(account?);
            progress.at(accounts.len(), count);
        }
        Ok(accounts)
    }
}

async fn with_password(mut sender: Sender, handle: String) -> Result<Credentials, LoadError> {
    let body = json!({ "handle": handle, "password": "a long enough password" }).to_string();
    let (status, answer) = sender.post_json("/v1/sign-up", body.into()).await?;
    signed_up(status, &answer)
}

async fn with_token(mut sender: Sender, handle: String, provider: &Provider) -> Result<Credentials, LoadError> {
    let body = Bytes::from(json!({ "id_token": provider.token(&handle)? }).to_string());
    let started = Instant::now();
    loop {
        let (status, answer) = sender.post_json("/v1/log-in/oidc", body.clone()).await?;
        if status != http::StatusCode::SERVICE_UNAVAILABLE || started.elapsed() > RETRY_FOR {
            return signed_up(status, &answer);
        }
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

pub(super) fn signed_up(status: http::StatusCode, answer: &[u8]) -> Result<Credentials, LoadError> {
    let text = String::from_utf8_lossy(answer);
    if !status.is_success() {
        return Err(LoadError::SignUp(format!("{status}: {text}")));
    }
    serde_json::from_slice(answer)
        .ok()
        .and_then(|answer| Credentials::from_json(&answer))
        .ok_or_else(|| LoadError::SignUp(format!("the answer has no credentials: {text}")))
}

impl Credentials {
    /// Reads the answer to a sign-up, or the result of [`Credentials::to_json`].
    pub fn from_json(json: &Value) -> Option<Self> {
        // Ids are numbers, or strings for the sake of JavaScript.
        let id = |name: &str| json[name].as_u64().or_else(|| json[name].as_str()?.parse().ok());
        Some(Self {
            account: AccountId(id("account")?),
            device: DeviceId(id("device")?),
            secret: URL_SAFE_NO_PAD.decode(json["device_secret"].as_str()?).ok()?.into(),
        })
    }

    pub fn to_json(&self) -> Value {
        let secret = URL_SAFE_NO_PAD.encode(&self.secret);
        json!({ "account": self.account.0, "device": self.device.0, "device_secret": secret })
    }
}
