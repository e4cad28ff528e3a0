//! Collects the changes of the state that concern files, for the background work.

use std::collections::VecDeque;

use parking_lot::Mutex;
use rove_core::command::Effect;
use rove_core::media::{Scope, Upload};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, DeviceId, PartitionId};
use tokio::sync::Notify;

use crate::engine::{DirectorySink, EffectSink};

/// Limit of waiting jobs: 1.3 MB. Above it, a repair of all files does their work.
const JOBS: usize = 16_384;

/// Work on one file. A job reads the row again, so the order of jobs does not matter.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Job {
    /// An upload was posted.
    Posted(Upload),
    /// The row of a file was deleted.
    Freed(Scope, FileHash),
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
                    let (scope, account) = (Scope::Conversation(*conversation), *account);
                    files.iter().for_each(|file| self.push(Job::Posted(Upload { scope, file: *file, account })));
                }
                Effect::FilesFreed { conversation, files } => {
                    files.iter().for_each(|sha256| self.push(Job::Freed(Scope::Conversation(*conversation), *sha256)));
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
        let scope = Scope::Avatar(account);
        let posted = new.map(|file| Job::Posted(Upload { scope, file, account }));
        posted.into_iter().chain(old.map(|file| Job::Freed(scope, file.sha256))).for_each(|job| self.push(job));
    }

    fn replaced(&self) {
        self.repair_wanted.notify_one();
    }
}
