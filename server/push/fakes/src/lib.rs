//! Fake push services for tests, over TLS on loopback: WebPush, APNs, FCM, and a webhook receiver.
//!
//! They implement the services' published rules and share no code with `rove-push`. Each checks
//! signatures, headers and limits like the real service and puts accepted messages into an
//! [`Inbox`]. A [`Fault`] changes its response to one request.
//!
//! [`BrowserPush`] is a WebPush service for real browsers.
//!
//! Each service can write its part of a Rove server's configuration, see [`WebPush::section`].

#![allow(clippy::expect_used, clippy::missing_panics_doc, reason = "a test without its services must fail")]

mod apns;
mod browser;
mod fcm;
mod inbox;
mod jwt;
mod server;
mod web_push;
mod webhook;

pub use apns::{Apns, ApnsPush};
pub use browser::BrowserPush;
pub use fcm::{Fcm, FcmPush};
pub use inbox::Inbox;
pub use server::{Fault, Http, Server};
pub use web_push::{Subscription, WebPush, WebPushed};
pub use webhook::{Webhook, WebhookCall};

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

/// Writes a file for a server's configuration and returns its path as TOML.
fn write(dir: &Path, name: &str, content: &str) -> String {
    let path = dir.join(name);
    std::fs::write(&path, content).expect("the directory can be written to");
    format!("'{}'", path.display())
}

/// Returns the seconds since 1970.
fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}
