//! Many tasks with apps, which get ready at their own speed and then begin together.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use rove_benches::Progress;
use rove_benches::load::{Dialer, LoadError, Service};
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::task::JoinSet;

use crate::run;

/// Tasks that connect at the same time. With more, handshakes wait until clients give them up.
pub(crate) const CONNECTING: usize = 32;
/// Devices that share a socket. One packet for each of them fits into the smallest usual buffer.
pub(crate) const DEVICES_PER_SOCKET: usize = 64;
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Time limit for the next task to arrive. It is longer than that of a single wait of an app, whose
/// error says more.
const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Crowd<T> {
    pub(crate) tasks: JoinSet<Result<T, LoadError>>,
    shared: Arc<Shared>,
}

struct Shared {
    connecting: Semaphore,
    arrived: AtomicUsize,
    released: watch::Sender<Instant>,
}

/// The connection of one task to its crowd.
pub(crate) struct Ticket(Arc<Shared>);

impl<T: Send + 'static> Crowd<T> {
    pub(crate) fn new() -> Self {
        let connecting = Semaphore::new(CONNECTING);
        let released = watch::Sender::new(Instant::now());
        Self { tasks: JoinSet::new(), shared: Arc::new(Shared { connecting, arrived: AtomicUsize::new(0), released }) }
    }

    pub(crate) fn spawn<F>(&mut self, task: impl FnOnce(Ticket) -> F)
    where
        F: Future<Output = Result<T, LoadError>> + Send + 'static,
    {
        self.tasks.spawn(task(Ticket(self.shared.clone())));
    }

    /// Waits until every task is in [`Ticket::meet`], and shows the progress.
    pub(crate) async fn gather(&mut self, what: &str) -> Result<(), LoadError> {
        let mut progress = Progress::new(what);
        let all = self.tasks.len();
        let mut arrived = 0;
        let mut since = Instant::now();
        while arrived < all {
            self.during(tokio::time::sleep(POLL_INTERVAL)).await?;
            let now = self.shared.arrived.load(Ordering::Relaxed);
            if now > arrived {
                (arrived, since) = (now, Instant::now());
            } else if since.elapsed() > TIMEOUT {
                return Err(LoadError::App(format!("{what}: only {arrived} of {all}")));
            }
            progress.at(arrived, all);
        }
        Ok(())
    }

    /// Lets the gathered tasks continue. Returns the time that they get as their common start.
    pub(crate) fn release(&self) -> Instant {
        let now = Instant::now();
        self.shared.arrived.store(0, Ordering::Relaxed);
        self.shared.released.send_replace(now);
        now
    }

    /// Waits for `work`. Fails if a task ends before.
    pub(crate) async fn during<U>(&mut self, work: impl Future<Output = U>) -> Result<U, LoadError> {
        tokio::select! {
            biased;
            Some(ended) = self.tasks.join_next() => Err(run::joined(ended).err().unwrap_or(LoadError::Ended("an app"))),
            done = work => Ok(done),
        }
    }

    /// Releases the gathered tasks for the last time, and returns their results.
    pub(crate) async fn finish(mut self) -> Result<Vec<T>, LoadError> {
        self.release();
        let mut done = Vec::new();
        run::wait_for_all(&mut self.tasks, &mut done).await?;
        Ok(done)
    }
}

impl Ticket {
    /// Waits until the task may connect. Its turn ends when it drops the result.
    pub(crate) async fn turn(&self) -> Result<SemaphorePermit<'_>, LoadError> {
        self.0.connecting.acquire().await.map_err(|_| LoadError::Ended("the load"))
    }

    /// Waits for [`Crowd::release`], and returns its time.
    pub(crate) async fn meet(&self) -> Instant {
        let mut released = self.0.released.subscribe();
        self.0.arrived.fetch_add(1, Ordering::Relaxed);
        // The ticket keeps the sender alive.
        let _ = released.changed().await;
        *released.borrow()
    }
}

/// Returns the dialer of each of `devices` devices. Neighbours are on different nodes.
pub(crate) fn dialers(service: &Service, devices: usize) -> Result<Vec<Arc<Dialer>>, LoadError> {
    let nodes = service.nodes();
    let sockets = devices.div_ceil(DEVICES_PER_SOCKET).max(2).next_multiple_of(nodes.len());
    let sockets = nodes.iter().cycle().take(sockets).map(|node| Dialer::new(node).map(Arc::new));
    Ok(sockets.collect::<Result<Vec<_>, _>>()?.into_iter().cycle().take(devices).collect())
}
