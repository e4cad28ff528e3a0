//! Limits how often the metrics are encoded, however many clients ask for them.
//!
//! A request waits for the next encoding, and all requests that wait share it. So an answer is
//! never older than its request, as it would be with a cache.

use std::fmt;

use bytes::Bytes;
use rove_server_node::limits::table::METRICS_PAUSE;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// The last encoding, and when it began.
#[derive(Debug, Default)]
pub(super) struct Scrapes(Mutex<Option<(Instant, Bytes)>>);

impl Scrapes {
    /// Returns the text of an encoding that began after this call. Cancel safe.
    pub(super) async fn next(&self, encode: impl FnOnce() -> Result<String, fmt::Error>) -> Result<Bytes, fmt::Error> {
        let asked = Instant::now();
        let mut last = self.0.lock().await;
        if let Some((began, text)) = &*last {
            if *began > asked {
                return Ok(text.clone());
            }
            sleep_until(*began + METRICS_PAUSE).await;
        }
        let began = Instant::now();
        let text = Bytes::from(encode()?);
        *last = Some((began, text.clone()));
        Ok(text)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn waiting_requests_share_one_encoding_and_none_gets_an_old_one() {
        let scrapes = Scrapes::default();
        let encodings = Cell::new(0);
        let scrape = async || scrapes.next(|| Ok(encodings.replace(encodings.get() + 1).to_string())).await.unwrap();
        let began = Instant::now();
        assert_eq!(scrape().await, "0");
        let in_progress = scrapes.0.lock().await;
        let waiting = futures::future::join_all((0..20).map(|_| scrape()));
        let (texts, ()) = futures::join!(waiting, async { drop(in_progress) });
        assert_eq!(texts, ["1"; 20]);
        assert_eq!(scrape().await, "2");
        assert!(began.elapsed() >= 2 * METRICS_PAUSE);
    }
}
