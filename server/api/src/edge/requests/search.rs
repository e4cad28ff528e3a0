//! Answers searches. The scans run outside the threads of posts and reads, few at a time.
//!
//! An account has at most one scan that runs or waits for a place. Its other searches wait behind
//! that one, so an account delays the search of another one by a single scan.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rove_core::conversation::search::{Budget, Searcher, search};
use rove_protocol::ids::{AccountId, MessageId, PartitionId};
use rove_protocol::message::{Search, SearchPage};
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::Limit;
use rove_server_node::limits::table::{SEARCHES_PER_ACCOUNT, SEARCHING_ACCOUNTS};
use rove_server_node::metrics::Counted;
use tokio::sync::Semaphore;

use super::control::{self, Refusal, Reply};
use crate::edge::session::Session;

/// How long the first request of a search waits for the replicas to catch up, on a LAN. Usually it
/// takes milliseconds. Without a leader, the node searches what it has.
const CATCH_UP: Duration = Duration::from_secs(1);

/// The queue of scans.
pub(in crate::edge) struct Scans {
    /// The number of scans that may run at once, and their places.
    places: Mutex<(usize, Arc<Semaphore>)>,
    /// The turn of each account. Each of its searches holds a reference.
    accounts: Mutex<HashMap<AccountId, Arc<Semaphore>>>,
}

#[derive(Debug, PartialEq, Eq)]
struct QueueFull;

impl Scans {
    pub(in crate::edge) fn new(concurrency: usize) -> Self {
        Self { places: Mutex::new((concurrency, Arc::new(Semaphore::new(concurrency)))), accounts: Mutex::default() }
    }

    /// Changes the number of places. Scans that run or wait keep the old ones.
    pub(in crate::edge) fn set_concurrency(&self, concurrency: usize) {
        let mut places = self.places.lock();
        if places.0 != concurrency {
            *places = (concurrency, Arc::new(Semaphore::new(concurrency)));
        }
    }

    fn turn_of(&self, account: AccountId) -> Result<Arc<Semaphore>, QueueFull> {
        let mut accounts = self.accounts.lock();
        accounts.retain(|_, turn| Arc::strong_count(turn) > 1);
        if accounts.len() >= SEARCHING_ACCOUNTS && !accounts.contains_key(&account) {
            return Err(QueueFull);
        }
        let turn = accounts.entry(account).or_insert_with(|| Arc::new(Semaphore::new(1)));
        if Arc::strong_count(turn) > SEARCHES_PER_ACCOUNT { Err(QueueFull) } else { Ok(Arc::clone(turn)) }
    }

    /// Runs a scan on a thread that may block. Returns `None` if the runtime is stopping.
    async fn run<T: Send + 'static>(
        &self,
        account: AccountId,
        scan: impl FnOnce() -> T + Send + 'static,
    ) -> Result<Option<T>, QueueFull> {
        let turn = self.turn_of(account)?.acquire_owned().await;
        let places = Arc::clone(&self.places.lock().1);
        let place = places.acquire_owned().await;
        // The thread holds both, because the scan goes on if its session ends.
        let running = tokio::task::spawn_blocking(move || {
            let _held = (turn, place);
            scan()
        });
        Ok(running.await.ok())
    }
}

pub(super) async fn answer(session: &Session, request: Search) -> Reply<SearchPage> {
    let edge = &session.edge;
    let node = session.node.clone();
    let account = session.account();
    edge.hub.limits().scan(account, node.now_ms())?;
    if request.before_id == MessageId(0) {
        let partitions = match request.conversation {
            Some(id) => vec![node.partition_of(id)],
            None => (1..=node.partitions()).map(PartitionId).collect(),
        };
        let caught_up = futures::future::join_all(partitions.into_iter().map(|partition| node.catch_up(partition)));
        _ = tokio::time::timeout(node.read_timeout(CATCH_UP), caught_up).await;
    }
    let hub = Arc::clone(&edge.hub);
    let scan = move || {
        let started = Instant::now();
        let _running = Counted::new(&hub.stats().searches_running);
        let searcher = Searcher { account, shards: node.shards(), now_ms: node.now_ms() };
        let page = search(&node.state().snapshot_for_searches(), searcher, &request, Budget::default());
        hub.stats().search_duration_seconds.observe(started.elapsed());
        hub.limits().scanned(account, started.elapsed(), node.now_ms());
        page
    };
    let page = edge.scans.run(account, scan).await.map_err(|QueueFull| {
        edge.stats().refusals.count(Limit::Searches);
        Refusal::from(ErrorCode::Busy)
    })?;
    Ok(control::state(Ok(page.ok_or(ErrorCode::Unavailable)?))?)
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    /// The runtime of this test has one thread, so it would hang if a scan ran there.
    #[tokio::test]
    async fn an_account_that_searches_without_pause_delays_another_by_one_scan() {
        let scans = Scans::new(1);
        let order = Arc::new(Mutex::new(Vec::new()));
        let (release, released) = std::sync::mpsc::channel::<()>();
        let mut stuck = Box::pin(scans.run(AccountId(1), move || released.recv().is_ok()));
        assert!((&mut stuck).now_or_never().is_none());
        let scan = |account| {
            let order = Arc::clone(&order);
            Box::pin(scans.run(AccountId(account), move || order.lock().push(account)))
        };
        let mut waiting: Vec<_> = std::iter::repeat_n(1, SEARCHES_PER_ACCOUNT - 1).chain([2]).map(scan).collect();
        assert!(waiting.iter_mut().all(|scan| scan.now_or_never().is_none()));
        assert_eq!(scan(1).await, Err(QueueFull));
        // The end of a session does not free the place of a scan that still runs.
        drop(stuck);
        assert!(waiting.iter_mut().all(|scan| scan.now_or_never().is_none()) && order.lock().is_empty());
        release.send(()).unwrap();
        futures::future::join_all(waiting).await;
        assert_eq!(order.lock()[..2], [2, 1]);
        assert_eq!(scan(1).await, Ok(Some(())));
    }

    #[test]
    fn the_number_of_searching_accounts_is_limited() {
        let scans = Scans::new(1);
        let turns: Vec<_> = (1..).map_while(|account| scans.turn_of(AccountId(account)).ok()).collect();
        assert_eq!(turns.len(), SEARCHING_ACCOUNTS);
        drop(turns);
        assert!(scans.turn_of(AccountId(0)).is_ok());
    }
}
