//! The server of a backend, which receives the calls of its hooks.

use std::path::Path;
use std::sync::{Arc, Mutex};

use rove_push_fakes::{Http, Webhook, WebhookCall};
use rove_tests::Server;
use serde_json::{Value, json};

use crate::bots::admin;

/// The receiver refuses a post if the request has this word anywhere.
pub(crate) const BANNED: &str = "zebrafish";

/// Checks signatures, and records the calls. Its [`Webhook::server`] can fail and hang.
pub(crate) struct Receiver {
    webhook: Webhook,
    accepted: Arc<Mutex<Vec<WebhookCall>>>,
}

impl Receiver {
    pub(crate) async fn start() -> Self {
        Self::answering(|call| (200, json!({ "allow": !call.json.to_string().contains(BANNED) }).to_string())).await
    }

    /// Starts a receiver that gets the status and the body of each response from `answer`.
    pub(crate) async fn answering(answer: impl Fn(&WebhookCall) -> (u16, String) + Send + Sync + 'static) -> Self {
        let accepted = Arc::new(Mutex::new(Vec::new()));
        let list = accepted.clone();
        let recording = move |call: &WebhookCall| {
            let response = answer(call);
            list.lock().unwrap().extend((response.0 / 100 == 2).then(|| call.clone()));
            response
        };
        Self { webhook: Webhook::answering(Http::One, recording).await, accepted }
    }

    /// Returns the settings with which a server may call this receiver.
    pub(crate) fn config(&self, dir: &Path) -> String {
        crate::push::world::config(dir, "preview = true", &[self.section(dir)])
    }

    /// Sets the hook `events` or `check` of a backend.
    pub(crate) fn hook(&self, server: &Server, kind: &str, backend: &str, flags: &[&str]) {
        let url = format!("{}/{kind}", self.server.url());
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("{}\n", self.secret())).unwrap();
        let command = [kind, backend, &url, "--secret-file", file.path().to_str().unwrap()];
        assert_eq!(admin(server, &[&command[..], flags].concat()), self.secret());
    }

    /// Returns the bodies of the calls to `/{kind}` that have got a 2xx status so far.
    pub(crate) fn calls(&self, kind: &str) -> Vec<Value> {
        let all = self.accepted.lock().unwrap();
        all.iter().filter(|call| call.path.strip_prefix('/') == Some(kind)).map(|call| call.json.clone()).collect()
    }
}

impl std::ops::Deref for Receiver {
    type Target = Webhook;

    fn deref(&self) -> &Webhook {
        &self.webhook
    }
}
