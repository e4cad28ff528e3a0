//! An open conversation, and the wake-up of its streams.

use std::borrow::Borrow;
use std::ops::Deref;
use std::time::Instant;

use rove_core::streams::Live;
use tokio::sync::watch;

#[derive(Debug, Default)]
pub(crate) struct WatchedLive {
    live: Live<Instant>,
    changed: watch::Sender<u64>,
}

impl WatchedLive {
    /// Returns a receiver for changes. Several changes may cause one notification.
    pub(crate) fn subscribe(&self) -> watch::Receiver<u64> {
        self.changed.subscribe()
    }

    pub(super) fn wake(&self) {
        self.changed.send_modify(|version| *version += 1);
    }
}

impl Deref for WatchedLive {
    type Target = Live<Instant>;
    fn deref(&self) -> &Live<Instant> {
        &self.live
    }
}

impl Borrow<Live<Instant>> for WatchedLive {
    fn borrow(&self) -> &Live<Instant> {
        &self.live
    }
}
