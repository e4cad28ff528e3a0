//! Runs work on the disk: outside the runtime, one change of a file at a time, at a limited rate.

use std::collections::HashMap;
use std::io;
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::media::Scope;
use rove_protocol::file::FileHash;
use tokio::sync::{OwnedMutexGuard, Semaphore};
use tokio::time::Instant;

use super::disk::Disk;
use super::{Media, MediaError, disk_failed};

/// Limit of threads that wait for the disk. 32 keep a fast disk busy.
pub(super) const DISK_THREADS: usize = 32;
/// Writes of clients that may be ahead of a copy. 4: as many as the copies of a repair, so that
/// each side gets half of the rate.
const CLIENTS_IN_LINE: usize = 4;

impl Media {
    /// Runs `work` on a thread that may block. It runs to its end even if the future is dropped.
    pub(super) async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk) -> io::Result<T> + Send + 'static,
    ) -> Result<T, MediaError> {
        let permit = self.0.disk_threads.clone().acquire_owned().await.map_err(|_| MediaError::Unavailable)?;
        let shared = self.0.clone();
        let done = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            work(&shared.disk).map_err(|error| disk_failed(&shared.disk, &error))
        });
        done.await.unwrap_or(Err(MediaError::Unavailable))
    }

    /// Returns `work` as an operation whose time counts for the health of the node.
    pub(super) fn watched<T, F: FnOnce(&Disk) -> io::Result<T>>(
        &self,
        work: F,
    ) -> impl FnOnce(&Disk) -> io::Result<T> + use<T, F> {
        let node = self.0.node.clone();
        move |disk| node.watch_file_operation(|| work(disk))
    }

    /// Runs `work` like [`Media::on_disk`], while nothing else changes this file or its uploads.
    pub(super) async fn change<T: Send + 'static>(
        &self,
        scope: Scope,
        sha256: FileHash,
        work: impl FnOnce(&Disk) -> io::Result<T> + Send + 'static,
    ) -> Result<T, MediaError> {
        let guard = self.0.writing.lock(scope, sha256).await;
        self.on_disk(move |disk| {
            let _guard = guard;
            work(disk)
        })
        .await
    }
}

type Lock = tokio::sync::Mutex<()>;

/// A lock for each file. Only locks that are held or awaited take memory.
#[derive(Default)]
pub(super) struct Locks(Mutex<HashMap<(Scope, FileHash), Weak<Lock>>>);

impl Locks {
    pub(super) async fn lock(&self, scope: Scope, sha256: FileHash) -> OwnedMutexGuard<()> {
        self.get(scope, sha256).lock_owned().await
    }

    fn get(&self, scope: Scope, sha256: FileHash) -> Arc<Lock> {
        let mut locks = self.0.lock();
        locks.retain(|_, lock| lock.strong_count() > 0);
        let entry = locks.entry((scope, sha256)).or_default();
        let lock = entry.upgrade().unwrap_or_default();
        *entry = Arc::downgrade(&lock);
        lock
    }
}

/// Limits the bytes per second that all transfers together write. Faster writes would delay the
/// syncs of the Raft log on the same disk.
pub(super) struct Pace {
    mb_per_s: u64,
    /// The time at which the bytes so far are paid for.
    next: tokio::sync::Mutex<Instant>,
    clients: Semaphore,
}

impl Pace {
    pub(super) fn new(mb_per_s: u64) -> Self {
        Self { mb_per_s: mb_per_s.max(1), next: Instant::now().into(), clients: Semaphore::new(CLIENTS_IN_LINE) }
    }

    /// Waits until it is the turn of `bytes`. Callers are served in order. A caller pays only when
    /// its turn has come, so cancelled requests cannot lengthen the queue.
    pub(super) async fn wait(&self, bytes: usize) {
        let now = Instant::now();
        let mut next = self.next.lock().await;
        let turn = now.max(*next);
        if turn > Instant::now() {
            tokio::time::sleep_until(turn).await;
        }
        *next = turn + Duration::from_micros(bytes as u64 / self.mb_per_s);
    }

    /// Waits like [`Pace::wait`], for bytes from a client. Behind hundreds of uploads, a copy from
    /// another node would time out before its turn, and no upload would reach a majority.
    pub(super) async fn wait_as_client(&self, bytes: usize) {
        let _place = self.clients.acquire().await;
        self.wait(bytes).await;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_caller_that_gives_up_takes_no_time_from_later_ones() {
        let mut pace = Pace::new(1);
        pace.wait(1_000_000_000).await;
        let paid = *pace.next.get_mut();
        assert!(pace.wait(1_000_000).now_or_never().is_none());
        assert_eq!(*pace.next.get_mut(), paid);
    }

    #[tokio::test]
    async fn a_copy_does_not_wait_behind_all_uploads() {
        let pace = Pace::new(1);
        let served = Mutex::new(0);
        let upload = async || {
            pace.wait_as_client(1_000).await;
            *served.lock() += 1;
        };
        let copy = async {
            pace.wait(1_000).await;
            *served.lock()
        };
        // All callers arrive while the line stands still, and the copy is the last one.
        let line = pace.next.lock().await;
        let mut all = std::pin::pin!(futures::future::join(futures::future::join_all((0..20).map(|_| upload())), copy));
        assert!(futures::poll!(&mut all).is_pending());
        drop(line);
        assert_eq!(all.await.1, CLIENTS_IN_LINE);
    }
}
