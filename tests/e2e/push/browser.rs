//! A real browser: Firefox subscribes and decrypts a push of the server.

use std::fmt::Write as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use rove_push_fakes::BrowserPush;
use rove_tests::person::{Person, notification};
use rove_tests::{Server, http3};
use serde_json::{Value, json};

use super::world::config;

const PAGE: &str = r#"<!doctype html><title>Push</title><script type="module">
const report = (path, value) => fetch(path, { method: "POST", body: JSON.stringify(value) });
try {
    await navigator.serviceWorker.register("/worker.js");
    const worker = await navigator.serviceWorker.ready;
    const applicationServerKey = new URLSearchParams(location.search).get("key");
    let subscription;
    while (!subscription) {
        // A browser that has just started may lose a request.
        const later = new Promise(resolve => setTimeout(resolve, 2_000));
        const subscribed = worker.pushManager.subscribe({ userVisibleOnly: true, applicationServerKey });
        subscription = await Promise.race([subscribed, later]);
    }
    await report("/subscribed", subscription);
} catch (error) {
    await report("/failed", String(error));
}
</script>"#;

const WORKER: &str = r#"addEventListener("push", event => {
    event.waitUntil(fetch("/pushed", { method: "POST", body: event.data.text() }));
});"#;

/// A Firefox process without a window. Dropping it kills the process by its id.
struct Firefox(Child);

impl Firefox {
    /// Opens a page with a new profile in `dir`. `None` if Firefox is not installed.
    fn open(dir: &Path, push: &BrowserPush, page: &str) -> Option<Self> {
        let profile = dir.join("firefox");
        std::fs::create_dir_all(&profile).unwrap();
        let mut preferences = String::new();
        for (name, value) in push.preferences() {
            writeln!(preferences, "user_pref({}, {value});", json!(name)).unwrap();
        }
        std::fs::write(profile.join("user.js"), preferences).unwrap();
        ["firefox", "firefox-esr"].iter().find_map(|program| {
            let mut command = Command::new(program);
            // Firefox may refuse to run in the home directory of another user.
            command.env("HOME", dir).arg("--headless").arg("--no-remote").arg("--profile").arg(&profile).arg(page);
            command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().ok().map(Self)
        })
    }
}

impl Drop for Firefox {
    fn drop(&mut self) {
        // Its child processes end after it.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn firefox_subscribes_and_decrypts_a_push_of_this_server() {
    let dir = tempfile::tempdir().unwrap();
    let page = |path: &str, kind: &str, text: &str| (path.to_owned(), kind.to_owned(), text.to_owned());
    let pages = vec![page("/", "text/html", PAGE), page("/worker.js", "text/javascript", WORKER)];
    let push = BrowserPush::start(pages).await;
    let server = Server::start_with(dir.path(), &config(dir.path(), "preview = true", &[push.section(dir.path())]));
    let (_, info) = http3::get(&server, "/v1/push").await;
    let page = format!("{}/?key={}", push.site(), info["public_key"].as_str().unwrap());
    let Some(_firefox) = Firefox::open(dir.path(), &push, &page) else {
        rove_tests::skipped("firefox_subscribes_and_decrypts_a_push_of_this_server", "Firefox is not installed");
        return;
    };
    let (path, subscription) = rove_tests::within_timeout("the subscription", push.reports.arrived()).await;
    assert_eq!(path, "/subscribed", "{subscription}");

    let bob = Person::sign_up(&server, "bob").await;
    let target = json!({
        "service": "webpush", "endpoint": subscription["endpoint"],
        "p256dh": subscription["keys"]["p256dh"], "auth": subscription["keys"]["auth"],
    });
    let reader = bob.register(&server, &json!({ "target": target, "preview": true })).await;
    let alice = Person::sign_up(&server, "alice").await;
    let mut at_alice = alice.connect(&server).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    let seq = at_alice.say(id, "are you there?", &[]).await;
    let (path, pushed): (String, Value) = rove_tests::within_timeout("the push", push.reports.arrived()).await;
    assert_eq!(path, "/pushed");
    assert_eq!(
        (&pushed["content"]["conversation"], &pushed["content"]["seq"]),
        (&json!(id.to_string()), &json!(seq.0))
    );
    assert_eq!((&pushed["title"], &pushed["body"]), (&json!("alice"), &json!("are you there?")), "{pushed}");
    assert_eq!(notification(&server, &reader, &pushed["content"]).await.0, 200);
}
