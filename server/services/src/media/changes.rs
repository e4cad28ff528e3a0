//! Collects the changes of the state that concern files, for the background work.

use std::collections::VecDeque;

use parking_lot::Mutex;
use rove_core::command::Effect;
use rove_core::media::{Scope, Upload};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, DeviceId, PartitionId};
use rove_server_node::engine::{DirectorySink, EffectSink};
use tokio::sync::Notify;

/// Limit of each queue: 1.3 MB. Above it, a repair of all files does the jobs, and uploads expire.
const JOBS: usize = 16_384;

/// Work on one file. A job reads the row again, so the order of jobs does not matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Job {
    /// The row of a file was added or deleted.
    Changed(Scope, FileHash),
    /// A read has not found a file on this node.
    Missed(Scope, FileRef),
    /// A file may be damaged.
    Hash(Scope, FileHash),
}

/// The queue between the threads that apply entries and [`Media::watch`](super::Media::watch).
#[derive(Debug, Default)]
pub struct Changes {
    jobs: Mutex<VecDeque<Job>>,
    queued: Notify,
    /// Jobs that have failed once.
    failed: Mutex<Vec<Job>>,
    has_failed: Notify,
    /// Uploads that were posted, and are still on the disk.
    pub(super) posted: Mutex<VecDeque<Upload>>,
    /// Notified when all rows should be compared with the disk.
    pub(super) repair_wanted: Notify,
}

impl Changes {
    pub(super) fn push(&self, job: Job) {
        let mut jobs = self.jobs.lock();
        if jobs.len() >= JOBS {
            self.repair_wanted.notify_one();
        } else if jobs.back() != Some(&job) {
            jobs.push_back(job);
            self.queued.notify_one();
        }
    }

    /// Queues a job for its second attempt.
    pub(super) fn push_failed(&self, job: Job) {
        let mut failed = self.failed.lock();
        if failed.len() >= JOBS {
            self.repair_wanted.notify_one();
        } else {
            failed.push(job);
            self.has_failed.notify_one();
        }
    }

    /// Waits for failed jobs, and takes them.
    pub(super) async fn take_failed(&self) -> Vec<Job> {
        self.has_failed.notified().await;
        std::mem::take(&mut *self.failed.lock())
    }

    fn push_posted(&self, upload: Upload) {
        let mut posted = self.posted.lock();
        if posted.len() < JOBS {
            posted.push_back(upload);
        }
        drop(posted);
        self.push(Job::Changed(upload.scope, upload.file.sha256));
    }

    /// Waits for the next job. Cancel-safe.
    pub(super) async fn next(&self) -> Job {
        loop {
            let job = self.jobs.lock().pop_front();
            match job {
                Some(job) => return job,
                None => self.queued.notified().await,
            }
        }
    }
}

impl EffectSink for Changes {
    fn publish(&self, _partition: PartitionId, effects: &[Effect]) {
        for effect in effects {
            match effect {
                Effect::FilesAttached { conversation, account, files } => {
                    let scope = Scope::Conversation(*conversation);
                    let account = *account;
                    for file in files {
                        self.push_posted(Upload { scope, file: *file, account });
                    }
                }
                Effect::FilesFreed { conversation, files } => {
                    for sha256 in files {
                        self.push(Job::Changed(Scope::Conversation(*conversation), *sha256));
                    }
                }
                _ => {}
            }
        }
    }

    fn reset(&self, _partition: PartitionId, _last_hi: u64) {
        self.repair_wanted.notify_one();
    }
}

impl DirectorySink for Changes {
    fn device_revoked(&self, _device: DeviceId) {}

    fn devices(&self) -> Vec<DeviceId> {
        Vec::new()
    }

    fn avatar_changed(&self, account: AccountId, old: Option<FileRef>, new: Option<FileRef>) {
        // The old avatar has an upload if it was set twice: the second time has changed no row.
        for file in new.into_iter().chain(old) {
            self.push_posted(Upload { scope: Scope::Avatar(account), file, account });
        }
    }

    fn replaced(&self) {
        self.repair_wanted.notify_one();
    }
}
