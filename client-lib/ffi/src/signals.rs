//! The signals of a conversation. Unlike a feed, it repeats nothing: a signal may be lost anyway.

use tokio_util::sync::CancellationToken;

use crate::error::RoveError;
use crate::runtime::wait;
use crate::slot::Slot;
use crate::types::Show as _;
use crate::types::app::Signal;

/// The signals of a conversation. If more than 200 wait for the app, the oldest are dropped.
#[derive(uniffi::Object)]
pub struct Signals {
    slot: Slot<rove_client::Signals>,
    closed: CancellationToken,
}

impl Signals {
    pub(crate) fn new(signals: rove_client::Signals) -> Self {
        Self { slot: Slot::new("the signals", signals), closed: CancellationToken::new() }
    }
}

#[uniffi::export]
impl Signals {
    /// Waits for the next signal. Returns nothing if this object or the client is closed.
    pub async fn next(&self) -> Result<Option<Signal>, RoveError> {
        let Ok(mut signals) = self.slot.get() else { return Ok(None) };
        let closed = self.closed.clone();
        wait(async move { Ok(closed.run_until_cancelled(signals.next()).await.and_then(Result::ok).show()) }).await
    }

    /// Stops receiving signals.
    pub fn close(&self) {
        self.slot.take();
        self.closed.cancel();
    }
}
