//! A server that sends push notifications to fake services.

use std::path::Path;

use rove_push_fakes::{Http, Webhook, WebhookCall};
use rove_tests::person::Person;
use rove_tests::{Server, until};
use serde_json::{Value, json};
use tempfile::TempDir;

/// Writes a push key to `dir`. Returns the `[push]` section with these keys and the sections of the
/// services, which may be on loopback. Web Push is on too, and comes first in the status.
pub(crate) fn config(dir: &Path, keys: &str, sections: &[String]) -> String {
    let key = dir.join("push.pem");
    if !key.exists() {
        std::fs::write(&key, rove_tests::certificates::private_key()).unwrap();
    }
    format!("\n[push]\nkey_file = '{}'\nallow = [\"127.0.0.0/8\"]\n{keys}\n{}", key.display(), sections.concat())
}

/// A server and a webhook for all its accounts.
pub(super) struct World {
    pub(super) hook: Webhook,
    pub(super) server: Server,
    _dir: TempDir,
}

impl World {
    pub(super) async fn start(keys: &str) -> Self {
        Self::start_with_variables(keys, &[]).await
    }

    pub(super) async fn start_with_variables(keys: &str, variables: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let hook = Webhook::start(Http::Any).await;
        let config = config(dir.path(), keys, &[hook.section(dir.path())]);
        let server = Server::builder(dir.path()).keys(&config).variables(variables).start();
        Self { hook, server, _dir: dir }
    }

    /// Returns the target of a registration: a webhook with this name.
    pub(super) fn target(&self, name: &str) -> Value {
        json!({ "service": "webhook", "url": format!("{}/{name}", self.hook.server.url()), "secret": self.hook.secret() })
    }

    /// Signs up an account whose webhook has the same name. Returns its reader token too.
    pub(super) async fn with_phone(&self, name: &str) -> (Person, String) {
        let person = Person::sign_up(&self.server, name).await;
        let reader = person.register(&self.server, &json!({ "target": self.target(name) })).await;
        (person, reader)
    }

    /// Waits for the next push. Returns the name of its webhook and its content.
    pub(super) async fn pushed(&self) -> (String, Value) {
        let WebhookCall { path, json } = self.hook.calls.next().await;
        (path.trim_start_matches('/').to_owned(), json)
    }

    pub(super) fn status(&self) -> Value {
        status(&self.server)["services"].as_array().unwrap().last().unwrap().clone()
    }

    pub(super) async fn counts(&self, name: &str, value: u64) {
        until(&format!("{name} = {value}"), async || self.status()[name] == value).await;
    }
}

/// Returns the output of `rove-server admin push --json`.
pub(crate) fn status(server: &Server) -> Value {
    let (code, out, error) = server.admin(&["push", "--json"]);
    assert_eq!(code, Some(0), "{error}");
    serde_json::from_str(&out).expect("JSON")
}
