//! How long a command waits for the server.

use std::time::Duration;

use rove_client::{Client, ConnectionState, OutageCause};

/// The time in which a slow link shows itself: a short attempt, and the first answer to a long one.
const FIRST_ANSWER: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy)]
pub enum Limit {
    /// The time on a good link. A slow link extends it.
    Usual(Duration),
    /// The time that the user has named.
    Exact(Duration),
}

impl Limit {
    pub fn of(seconds: Option<u64>, usual: Duration) -> Self {
        seconds.map_or(Self::Usual(usual), |seconds| Self::Exact(Duration::from_secs(seconds)))
    }

    /// Returns when the time has passed.
    pub async fn passed(self, client: &Client) {
        match self {
            Self::Usual(base) => client.time_out(base).await,
            Self::Exact(time) => tokio::time::sleep(time).await,
        }
    }
}

impl From<Duration> for Limit {
    fn from(usual: Duration) -> Self {
        Self::Usual(usual)
    }
}

/// Waits for `work`.
///
/// # Errors
/// The limit has passed. The error is the time of the wait.
pub async fn within<T>(client: &Client, limit: impl Into<Limit>, work: impl Future<Output = T>) -> Result<T, Duration> {
    let limit = limit.into();
    let began = tokio::time::Instant::now();
    tokio::select! {
        biased;
        done = work => Ok(done),
        () = limit.passed(client) => Err(began.elapsed()),
    }
}

/// Like [`within`], for work that needs the first session. A short usual limit grows to
/// `FIRST_ANSWER` while the network is only silent.
pub async fn connecting<T>(client: &Client, limit: Limit, work: impl Future<Output = T>) -> Result<T, Duration> {
    let mut work = std::pin::pin!(work);
    match (within(client, limit, &mut work).await, limit) {
        (Err(waited), Limit::Usual(_)) if waited < FIRST_ANSWER && is_silent(client) => {
            within(client, FIRST_ANSWER.saturating_sub(waited), work).await.map_err(|more| waited + more)
        }
        (result, _) => result,
    }
}

/// Waits for a session, or for a refusal.
pub async fn is_online(client: &Client) -> bool {
    let mut state = client.state();
    let decided = async { while is_silent(client) && state.changed().await.is_ok() {} };
    _ = within(client, FIRST_ANSWER, decided).await;
    matches!(*state.borrow(), ConnectionState::Connected { .. })
}

/// Returns whether the client has neither a session nor a refusal.
fn is_silent(client: &Client) -> bool {
    let is_trying =
        matches!(*client.state().borrow(), ConnectionState::Connecting | ConnectionState::Disconnected { .. });
    is_trying && client.outage().is_none_or(|outage| outage.cause == OutageCause::NoAnswer)
}
