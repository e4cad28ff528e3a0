//! Runs all fake push services and prints the accepted messages, for manual tests.
//!
//! ```sh
//! cargo run -p rove-push-fakes --example push-services -- DIRECTORY
//! ```
//!
//! It writes `push.toml`, the services' sections of a server's configuration, and `targets.json`, a
//! target for each service.

use std::path::PathBuf;

use rove_push_fakes::{Apns, Fcm, Http, WebPush, Webhook};
use serde_json::json;

#[tokio::main]
async fn main() -> std::io::Result<()> {
    let dir = PathBuf::from(std::env::args().nth(1).ok_or(std::io::Error::other("usage: push-services DIRECTORY"))?);
    let web = WebPush::start(Http::Any).await;
    let hook = Webhook::start(Http::Any).await;
    let apns = Apns::start().await;
    let fcm = Fcm::start().await;
    let sections = [web.section(&dir), apns.section(&dir), fcm.section(&dir), hook.section(&dir)];
    std::fs::write(dir.join("push.toml"), sections.join("\n"))?;
    let browser = web.subscribe();
    let targets = json!([
        { "service": "webpush", "endpoint": browser.endpoint, "p256dh": browser.p256dh, "auth": browser.auth },
        { "service": "apns", "token": apns.register(), "topic": apns.topic() },
        { "service": "fcm", "token": fcm.register() },
        { "service": "webhook", "url": hook.url(), "secret": hook.secret() },
    ]);
    std::fs::write(dir.join("targets.json"), targets.to_string())?;
    println!("ready: {}", dir.display());
    loop {
        tokio::select! {
            push = web.pushes.arrived() => println!("{push:?} {}", push.json()),
            push = apns.pushes.arrived() => println!("{push:?}"),
            push = fcm.pushes.arrived() => println!("{push:?}"),
            call = hook.calls.arrived() => println!("{call:?}"),
        }
    }
}
