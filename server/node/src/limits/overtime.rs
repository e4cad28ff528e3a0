//! Gives clients on slow links more time, while there is room.
//!
//! Before a handshake or a request is complete, a slow link looks like an attacker who stalls. So a
//! wait that reaches its limit continues only in one of a few places. An attacker gains no more
//! than the places of its network, and all its other waits end at their limits.

use std::net::IpAddr;
use std::pin::pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tokio::time::timeout;

use super::Places;
use super::table::{LONGEST_OVERTIME, OVERTIME, OVERTIME_FACTOR};

static PLACES: LazyLock<Arc<Places>> = LazyLock::new(|| Places::new(OVERTIME));

/// Waits for a step of the client at `from`. Returns `None` after `limit` and the overtime.
pub async fn within<T>(limit: Duration, from: IpAddr, step: impl Future<Output = T>) -> Option<T> {
    wait(&PLACES, limit, || Some(from), pin!(step)).await
}

/// Like [`within`]. `slow` is called at the limit: it returns the address of the client, or `None`
/// if its link is known to be fast.
pub async fn within_if<T>(
    limit: Duration,
    slow: impl FnOnce() -> Option<IpAddr>,
    step: impl Future<Output = T>,
) -> Option<T> {
    wait(&PLACES, limit, slow, pin!(step)).await
}

async fn wait<T>(
    places: &Arc<Places>,
    limit: Duration,
    slow: impl FnOnce() -> Option<IpAddr>,
    mut step: impl Future<Output = T> + Unpin,
) -> Option<T> {
    if let Ok(done) = timeout(limit, &mut step).await {
        return Some(done);
    }
    let _place = places.enter(slow()?).ok()?;
    timeout((limit * OVERTIME_FACTOR).min(LONGEST_OVERTIME), step).await.ok()
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::{pending, poll_fn};
    use std::task::Poll;

    use super::*;
    use crate::limits::Share;

    #[tokio::test]
    async fn a_late_client_gets_overtime_only_while_its_network_has_room() {
        let places = Places::new(Share { total: 9, per_network: 1, local: 0 });
        let limit = Duration::from_millis(1);
        let [crowded, other] = [[192, 0, 2, 1], [198, 51, 100, 1]].map(IpAddr::from);
        let _taken = places.enter(crowded).unwrap();
        assert_eq!(wait(&places, limit, || Some(other), pending::<()>()).await, None, "overtime ends");
        for (from, is_served) in [(Some(other), true), (Some(crowded), false), (None, false)] {
            let is_late = Cell::new(false);
            let step = poll_fn(|_| if is_late.get() { Poll::Ready(()) } else { Poll::Pending });
            let slow = || {
                is_late.set(true);
                from
            };
            assert_eq!(wait(&places, limit, slow, step).await.is_some(), is_served, "{from:?}");
        }
    }
}
