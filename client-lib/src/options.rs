//! The options of a client.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rove_client_core::client::{INITIAL_EVENTS, OUTBOX_POSTS};
use rove_client_core::connection::carriers::QUIC_RETRY_MS;
use rove_client_core::requests::reconnect::CAP_MS;

use crate::endpoint::Endpoint;
use crate::{SecretStore, StoreLocation};

/// 256 MiB: the previews of 4,000 pictures, or 300 photos.
const CACHE_BYTES: u64 = 256 << 20;

/// A UDP socket that several clients of one process share.
/// [`Client::shared_endpoint`](crate::Client::shared_endpoint) opens it.
///
/// It saves one socket per client in a process that runs hundreds of them. Another socket would
/// move them all, so [`Client::network_changed`](crate::Client::network_changed) only sends a
/// heartbeat, and the clients do not watch the system's routes.
#[derive(Clone)]
pub struct SharedEndpoint(pub(crate) Arc<Endpoint>);

impl fmt::Debug for SharedEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SharedEndpoint").field(&self.0.quinn().and_then(|quinn| quinn.local_addr().ok())).finish()
    }
}

/// The options of a client.
///
/// ```
/// use rove_client::{Options, StoreLocation};
///
/// let options = Options { name: "my app 1.0".into(), ..Options::new(StoreLocation::Memory) };
/// assert!(options.foreground);
/// ```
#[derive(Debug, Clone)]
pub struct Options {
    /// Name and version of the app, for the server's logs. At most 64 bytes.
    pub name: String,
    /// The place of the store.
    pub store: StoreLocation,
    /// A separate store for the device's secrets. `None` keeps them in the database.
    pub secrets: Option<Arc<dyn SecretStore>>,
    /// The name of this device in the account's list of devices.
    pub device_name: Option<String>,
    /// An invitation for [`Client::sign_up`](crate::Client::sign_up), if the server requires one.
    pub invitation: Option<String>,
    /// A shared socket. `None` opens a separate one for this client.
    pub endpoint: Option<SharedEndpoint>,
    /// Whether the app is on screen, see [`Client::set_foreground`](crate::Client::set_foreground).
    pub foreground: bool,
    /// Limit of queued posts in one conversation. Further posts fail with
    /// [`Error::OutboxFull`](crate::Error::OutboxFull).
    pub outbox_posts: usize,
    /// With [`Risk::HistoryLoss`](crate::Risk::HistoryLoss), a login or signup may delete the
    /// encrypted and unsent messages of another account from the store. No other call uses it.
    pub accept: Option<crate::Risk>,
    /// The longest pause between two attempts to connect.
    pub max_backoff: Duration,
    /// The first interval between tries of QUIC on a network that blocks UDP. It doubles with each
    /// try.
    pub quic_retry: Duration,
    /// The number of events to load when a conversation is new on this device.
    /// [`Feed::older`](crate::Feed::older) loads older ones.
    pub initial_events: u64,
    /// Limit of the cache of downloaded files, in bytes. Of a file that is larger than a quarter of
    /// it, only the preview is kept.
    pub cache_bytes: u64,
}

impl Options {
    /// Returns the default options with this store.
    pub fn new(store: StoreLocation) -> Self {
        Self {
            name: concat!("rove-client ", env!("CARGO_PKG_VERSION")).to_owned(),
            store,
            secrets: None,
            device_name: None,
            invitation: None,
            endpoint: None,
            foreground: true,
            outbox_posts: OUTBOX_POSTS,
            accept: None,
            max_backoff: Duration::from_millis(CAP_MS),
            quic_retry: Duration::from_millis(QUIC_RETRY_MS),
            initial_events: INITIAL_EVENTS,
            cache_bytes: CACHE_BYTES,
        }
    }
}
