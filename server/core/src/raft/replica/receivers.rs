//! The log behind a snapshot.
//!
//! While a replica receives a snapshot, the log goes on. Afterwards, the replica needs the entries
//! that it has missed, and these can be more than fit in memory. So they wait on disk, on the
//! leader, or on the replica itself if the snapshot is only a [copy of its state](super::paused).
//! On the leader:
//!
//! 1. From [`Replica::snapshot_message`] on, the log on disk keeps all entries after the snapshot.
//!    Memory keeps only the newest ones, as usual ([`Replica::state_durable`]).
//! 2. When a follower needs an entry that is only on disk,
//!    [`Outputs::fetch`](crate::raft::Outputs::fetch) asks for it. [`Replica::fetched`] sends it.
//!    One read is in progress at a time, and returns one message.
//! 3. When the follower has caught up, the disk space is freed ([`Replica::release_log`]).

use std::ops::RangeInclusive;

use raft::eraftpb::Entry;
use raft::{INVALID_INDEX, ProgressState};

use super::Replica;
use super::members::PROMOTE_LAG;
use crate::raft::config::GroupMember;
use crate::raft::memory_log::Truncation;
use crate::raft::outputs::Committed;

/// Ticks without a message after which the log no longer waits for a replica: a minute, which is
/// longer than a restart.
const SILENT_TICKS: u64 = 1_200;

impl Replica {
    /// Returns the entries that a follower or this replica needs next, if they are only on disk and
    /// no read is in progress.
    pub(super) fn next_fetch(&mut self) -> Option<RangeInclusive<u64>> {
        let store = self.raw.store();
        let last = store.memory_begins().index;
        if !self.has_log_on_disk() || self.fetching.is_some() {
            return None;
        }
        let tracked = self.leads().then(|| self.raw.raft.prs().iter());
        let followers = tracked.into_iter().flatten().map(|(_, progress)| progress);
        let ready = followers.filter(|to| !to.is_paused() && to.pending_request_snapshot == INVALID_INDEX);
        let needed = ready.map(|to| to.next_idx).chain(self.next_replayed());
        let next = needed.filter(|next| store.is_on_disk(*next)).min()?;
        self.fetching = Some(next);
        Some(next..=last)
    }

    /// Sends entries that were read for [`Outputs::fetch`](crate::raft::Outputs::fetch) to the
    /// followers that need them. If they could not be read, `entries` is empty: another snapshot is
    /// needed, and the return value is the new start of the log.
    pub fn fetched(&mut self, entries: Vec<Entry>) -> Option<Truncation> {
        let next = self.fetching.take()?;
        if entries.is_empty() {
            // The log may have been truncated meanwhile. Then it is not damaged.
            let damaged = self.raw.store().is_on_disk(next);
            if !damaged {
                return None;
            }
            self.stop_replay();
            return self.release_log(true);
        }
        if self.next_replayed() == Some(next) {
            self.withheld = entries.iter().map(Committed::of).collect();
        }
        if self.leads() {
            let followers = self.raw.raft.prs().iter().filter(|(_, progress)| progress.next_idx == next);
            let followers: Vec<GroupMember> = followers.map(|(id, _)| *id).collect();
            self.raw.mut_store().lend(entries);
            for to in followers {
                self.raw.raft.send_append(to);
            }
            self.raw.mut_store().lend(Vec::new());
        }
        None
    }

    /// Frees the disk space of entries that no replica needs any more. Returns the new start of the
    /// log if it has changed. With `give_up`, other replicas that still need them get another
    /// snapshot. Entries that the own state lacks always stay: this may be the only copy.
    pub fn release_log(&mut self, give_up: bool) -> Option<Truncation> {
        let mut receivers = std::mem::take(&mut self.receivers);
        receivers.retain(|to, _| !give_up && self.needs_log(*to));
        self.receivers = receivers;
        if give_up {
            return self.forget_absent();
        }
        if self.has_log_on_disk() && self.keep_after().is_none() { self.truncate(0) } else { None }
    }

    /// Returns the entry after which the log on disk must keep all entries, if a replica needs
    /// them after a snapshot.
    pub(super) fn keep_after(&self) -> Option<u64> {
        self.receivers.values().copied().chain(self.withheld_after()).min()
    }

    /// Returns whether entries are only on disk.
    pub fn has_log_on_disk(&self) -> bool {
        let store = self.raw.store();
        store.memory_begins() != store.truncated()
    }

    /// Returns whether a replica still gets a snapshot, or lags so far behind it that the next
    /// truncation could remove its next entry.
    fn needs_log(&self, to: GroupMember) -> bool {
        if !self.leads() {
            return false;
        }
        let Some(progress) = self.raw.raft.prs().get(to) else { return false };
        if progress.state == ProgressState::Snapshot {
            return true;
        }
        let kept = self.raw.store().truncation_index(self.config.keep_for_peers, self.config.keep_bytes_for_peers);
        let needed = kept.min(self.raw.raft.raft_log.committed.saturating_sub(PROMOTE_LAG));
        progress.matched < needed && self.heard.get(&to).is_some_and(|at| self.ticks - at <= SILENT_TICKS)
    }
}
