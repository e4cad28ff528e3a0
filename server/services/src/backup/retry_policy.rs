//! Repeats the requests of backups while a store fails or hangs.
//!
//! The library repeats requests too, but not an answer that breaks off or a directory that hangs.
//! It also cannot tell the operator why nothing happens.

use std::sync::Arc;
use std::time::Duration;

use rove_protocol::backoff::Backoff;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The time limit of a first attempt. It doubles, so 4 MiB also get through a slow line.
const FIRST_LIMIT: Duration = Duration::from_secs(30);
/// The first and the longest pause after a failure. The pause doubles.
const PAUSES: Backoff<Duration> = Backoff::new(Duration::from_millis(250), Duration::from_secs(5));

#[derive(Clone)]
pub struct RetryPolicy {
    /// How long a request is repeated.
    pub(super) within: Duration,
    /// Receives the reason for each repeat.
    pub(super) tell: Arc<dyn Fn(&str) + Send + Sync>,
    /// Ends all requests.
    pub(super) stop: CancellationToken,
}

impl RetryPolicy {
    /// For work that takes long anyway. 5 minutes outlast a restart of the store or of a router.
    pub fn long(stop: CancellationToken, tell: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self { within: Duration::from_secs(300), tell: Arc::new(tell), stop }
    }

    /// For a quick look, where a failure more likely comes from a wrong address.
    pub fn short(stop: CancellationToken) -> Self {
        Self { within: Duration::from_secs(10), tell: Arc::new(|_| {}), stop }
    }

    /// Repeats a request while it times out, or fails with an error that `may_pass`. `attempt` gets
    /// its time limit, and returns `None` when that is over. So does this function in the end.
    pub(super) async fn repeat<T, E: ToString, F: Future<Output = Option<Result<T, E>>>>(
        &self,
        may_pass: impl Fn(&E) -> bool,
        mut attempt: impl FnMut(Duration) -> F,
    ) -> Option<Result<T, E>> {
        let mut spent = Duration::ZERO;
        let mut limit = FIRST_LIMIT;
        let mut pause = PAUSES.first;
        loop {
            let began = Instant::now();
            let result = attempt(limit).await;
            let (why, waited) = match &result {
                Some(Err(error)) if may_pass(error) => (error.to_string(), Duration::ZERO),
                Some(_) => return result,
                None => (format!("no answer within {} s", limit.as_secs()), limit),
            };
            spent += waited.max(began.elapsed()) + pause;
            if spent >= self.within {
                return result;
            }
            (self.tell)(&why);
            tokio::time::sleep(pause).await;
            limit += waited;
            pause = PAUSES.after(pause);
        }
    }
}

/// Returns whether a bucket's error may pass. The library has the HTTP status only in its text.
pub(super) fn may_pass(error: &str) -> bool {
    let status = error.split_once("status code: ").and_then(|(_, rest)| rest.get(..3)?.parse::<u16>().ok());
    // S3 answers a body that came too slowly with 400.
    status.is_none_or(|status| status >= 500 || [408, 409, 429].contains(&status)) || error.contains("RequestTimeout")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_request_that_hangs_gets_longer_limits_for_minutes() {
        let retry_policy = RetryPolicy::long(CancellationToken::new(), |_| {});
        let mut limits = Vec::new();
        let hang = |limit: Duration| {
            limits.push(limit.as_secs());
            std::future::ready(None::<Result<(), String>>)
        };
        assert_eq!(retry_policy.repeat(|_| true, hang).await, None);
        assert_eq!(limits, [30, 60, 120, 240]);
    }
}
