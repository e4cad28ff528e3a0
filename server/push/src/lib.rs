//! Sends push notifications through WebPush (and UnifiedPush), APNs, FCM and signed webhooks.
//!
//! The server decides who gets a push. This crate sends it and reports the result. It knows nothing
//! about conversations and stores nothing on disk: when it stops, it reports unfinished jobs, and
//! the server submits them again later.
//!
//! 1. [`Config`] is the section `[push]`. [`Config::check`] loads all keys and returns the
//!    [`Gateways`].
//! 2. A device registers a [`Target`]. [`Sender::accepts`] checks it against the configuration, and
//!    [`Seal`] encrypts it for storage.
//! 3. [`Sender::submit`] queues a [`Job`]: a [`Message`] for a target. Its hooks decide before each
//!    attempt whether the push is still wanted, and receive the [`Verdict`].
//! 4. [`Sender::stop`] stops all tasks.
//!
//! [`Caller`] makes single signed calls to an app's backend, and returns their answers.
//! [`Proxy`] is the outgoing proxy of the process.
//!
//! Users supply the URLs of WebPush endpoints and webhooks. The crate connects only to public
//! addresses and to those that the operator allows, and checks this for every connection. It
//! follows no redirects and reads at most 8 KiB of a response. Logs and Debug output contain hosts,
//! but no other parts of URLs and no secrets.
//!
//! `docs/operating/push.md` describes the configuration of each service, and
//! `docs/backend/events.md` the signature of webhooks.

mod apns;
mod caller;
mod config;
mod endpoint;
mod fcm;
mod gateway;
mod jwt;
mod key;
mod message;
mod net;
mod seal;
mod sender;
mod target;
mod web_push;
mod webhook;

pub use caller::{CallError, Caller, Reply, Traffic};
pub use config::{Apns, Config, ConfigError, Fcm, Gateways, Web, Webhook};
pub use endpoint::{Endpoint, MAX_URL, UrlError};
pub use gateway::{Gateway, Outcome, Scope};
pub use key::{KeyError, PushKey};
pub use message::{Excerpt, MAX_CONTENT, MAX_EXCERPT, MAX_TTL, Message, TooLarge, Urgency};
pub use net::{DocumentError, Documents, Hop, Proxy, ProxyError, alternate_families, is_proxy_page};
pub use seal::{Seal, SealError};
pub use sender::{Counters, Job, Limits, Sender, SubmitError, TIMES_MS, Verdict, Wanted};
pub use target::{Environment, Service, Target, TargetError, Token};
pub use webhook::{SECRET_PREFIX, decoded_secret};
