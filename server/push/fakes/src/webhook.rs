//! A receiver of signed webhooks that checks each signature.

use std::path::Path;
use std::sync::Arc;

use http::request::Parts;
use parking_lot::Mutex;
use ring::hmac;
use serde_json::Value;

use crate::inbox::Inbox;
use crate::server::{Http, Server};
use crate::web_push::{status, text};
use crate::{now, write};

const SECRET: &str = "a secret of the receiver";

/// A call with a valid signature.
#[derive(Debug, Clone, PartialEq)]
pub struct WebhookCall {
    pub path: String,
    pub json: Value,
}

/// A running receiver.
pub struct Webhook {
    pub server: Server,
    pub calls: Arc<Inbox<WebhookCall>>,
    expected: Arc<Mutex<String>>,
}

impl Webhook {
    pub async fn start(http: Http) -> Self {
        Self::answering(http, |_| (204, String::new())).await
    }

    /// Starts a receiver that gets the status and the body of each response from `answer`.
    pub async fn answering(http: Http, answer: impl Fn(&WebhookCall) -> (u16, String) + Send + Sync + 'static) -> Self {
        let calls = Arc::new(Inbox::default());
        let inbox = calls.clone();
        let expected = Arc::new(Mutex::new(SECRET.to_owned()));
        let secret = expected.clone();
        let server = Server::start(http, move |head, body| match take(head, body, &secret.lock()) {
            Some(call) => {
                let (code, body) = answer(&call);
                inbox.add(call);
                status(code, &body)
            }
            None => status(400, "the signature is wrong"),
        })
        .await;
        Self { server, calls, expected }
    }

    /// Checks signatures with a secret of the sender instead of [`Webhook::secret`].
    pub fn expect_secret(&self, secret: &str) {
        secret.clone_into(&mut self.expected.lock());
    }

    pub fn url(&self) -> String {
        format!("{}/hook", self.server.url())
    }

    pub fn secret(&self) -> &'static str {
        SECRET
    }

    /// Writes the certificate to `dir` and returns `[push.webhook]` for a server that uses this
    /// receiver.
    pub fn section(&self, dir: &Path) -> String {
        let file = write(dir, "webhook-ca.pem", self.server.certificate());
        format!("[push.webhook]\nenabled = true\nports = [{}]\nca_file = {file}\n", self.server.port())
    }
}

fn take(head: &Parts, body: &[u8], secret: &str) -> Option<WebhookCall> {
    let (time, signature) = text(&head.headers, "rove-signature")?.strip_prefix("t=")?.split_once(",v1=")?;
    // An older call may be a replay.
    if time.parse::<u64>().ok()?.abs_diff(now()) > 300 {
        return None;
    }
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    let signed = [time.as_bytes(), b".", body].concat();
    hmac::verify(&key, &signed, &hex::decode(signature).ok()?).ok()?;
    Some(WebhookCall { path: head.uri.path().to_owned(), json: serde_json::from_slice(body).ok()? })
}
