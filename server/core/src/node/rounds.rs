//! Counts the rounds in progress at each writer. The [parent module](super) explains rounds.

use std::collections::VecDeque;
use std::time::Duration;

use rove_protocol::ids::PartitionId;

use super::LogRound;
use crate::cluster::health::{Activity, Part};

/// The most rounds in progress at one writer: the one it works on, and others that it merges into
/// the next.
pub const ROUNDS: usize = 8;

/// A writer of the state that has work but finishes no round for this long counts as stalled: about
/// 100 times as long as a round under full load.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// A write of the log that takes this long is late: ten times the sync of a spinning disk.
const LATE_AFTER: Duration = Duration::from_millis(100);

/// The rounds in progress.
#[derive(Debug)]
pub(super) struct Rounds {
    /// For each round of the log, the last ticket of each partition in it.
    log: VecDeque<Vec<(PartitionId, u64)>>,
    /// When the writer of the log began its present write.
    log_since: Duration,
    log_writes: u64,
    apply: Vec<Progress>,
}

/// The progress of one writer of the state.
#[derive(Clone, Copy, Debug, Default)]
struct Progress {
    rounds: usize,
    /// When the writer last reported progress, or got its first round.
    since: Duration,
    reports: u64,
}

impl Rounds {
    pub(super) fn new(writers: usize) -> Self {
        let apply = vec![Progress::default(); 1 + writers];
        Self { log: VecDeque::new(), log_since: Duration::ZERO, log_writes: 0, apply }
    }

    pub(super) fn is_log_full(&self) -> bool {
        self.log.len() >= ROUNDS
    }

    /// Returns whether the writer of the log gets another round, if a write takes `sync`.
    ///
    /// A slow writer gets one at a time. Otherwise it would begin its next write with the rounds
    /// that have fitted, and all later entries would wait for one more sync.
    pub(super) fn takes_log_round(&self, sync: Duration) -> bool {
        if sync >= LATE_AFTER { self.log.is_empty() } else { !self.is_log_full() }
    }

    /// Returns whether the present write of the log takes unusually long.
    pub(super) fn is_log_late(&self, now: Duration) -> bool {
        !self.log.is_empty() && now.saturating_sub(self.log_since) >= LATE_AFTER
    }

    /// Returns the activity of each writer.
    pub(super) fn activities(&self) -> Vec<Activity> {
        let log = Activity { part: Part::Log, finished: self.log_writes, is_busy: !self.log.is_empty() };
        let state = |one: &Progress| Activity { part: Part::State, finished: one.reports, is_busy: one.rounds > 0 };
        std::iter::once(log).chain(self.apply.iter().map(state)).collect()
    }

    /// Returns whether a writer of the state is full.
    pub(super) fn is_full(&self, writer: usize) -> bool {
        self.apply.get(writer).is_none_or(|progress| progress.rounds >= ROUNDS)
    }

    /// Returns whether a writer of the state has work, but has not made progress for long.
    pub(super) fn is_stalled(&self, writer: usize, now: Duration) -> bool {
        let stalled = |progress: &Progress| progress.rounds > 0 && now.saturating_sub(progress.since) >= STALLED_AFTER;
        self.apply.get(writer).is_some_and(stalled)
    }

    pub(super) fn are_done(&self) -> bool {
        self.log.is_empty() && self.apply.iter().all(|progress| progress.rounds == 0)
    }

    /// Counts a new round of a writer. Returns false if the writer is full.
    pub(super) fn begin(&mut self, writer: usize, now: Duration) -> bool {
        let Some(progress) = self.apply.get_mut(writer).filter(|progress| progress.rounds < ROUNDS) else {
            return false;
        };
        if progress.rounds == 0 {
            progress.since = now;
        }
        progress.rounds += 1;
        true
    }

    /// Notes the progress of a writer, and removes its finished rounds.
    pub(super) fn applied(&mut self, writer: usize, rounds: usize, now: Duration) {
        if let Some(progress) = self.apply.get_mut(writer) {
            let reports = progress.reports + 1;
            *progress = Progress { rounds: progress.rounds.saturating_sub(rounds), since: now, reports };
        }
    }

    /// Counts a new round of the log.
    pub(super) fn write_log(&mut self, round: &LogRound, now: Duration) {
        if self.log.is_empty() {
            self.log_since = now;
        }
        let mut tickets: Vec<(PartitionId, u64)> = Vec::new();
        for (partition, persist) in &round.persists {
            match tickets.last_mut().filter(|(last, _)| last == partition) {
                Some((_, ticket)) => *ticket = persist.ticket,
                None => tickets.push((*partition, persist.ticket)),
            }
        }
        self.log.push_back(tickets);
    }

    /// Notes the end of a write of the log, and returns how long it has taken.
    pub(super) fn end_write(&mut self, now: Duration) -> Duration {
        self.log_writes += 1;
        now.saturating_sub(std::mem::replace(&mut self.log_since, now))
    }

    /// Removes the oldest `rounds` of the log. Returns the last written ticket of each partition in
    /// them, in order.
    pub(super) fn log_written(&mut self, rounds: usize) -> Vec<(PartitionId, u64)> {
        self.log.drain(..rounds.min(self.log.len())).flatten().collect()
    }
}

/// The committed entries of a partition that are not applied yet.
#[derive(Debug, Default)]
pub(super) struct Unapplied {
    /// The last index and the bytes of entries that were collected together.
    parts: VecDeque<(u64, u64)>,
    bytes: u64,
}

impl Unapplied {
    pub(super) fn push(&mut self, last: u64, bytes: u64) {
        self.parts.push_back((last, bytes));
        self.bytes += bytes;
    }

    pub(super) fn applied(&mut self, index: u64) {
        while let Some((_, bytes)) = self.parts.front().filter(|(last, _)| *last <= index) {
            self.bytes -= bytes;
            self.parts.pop_front();
        }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Persist;

    #[test]
    fn a_slow_log_gets_one_round_at_a_time() {
        let mut rounds = Rounds::new(1);
        assert!(rounds.takes_log_round(LATE_AFTER));
        rounds.write_log(&LogRound::default(), Duration::ZERO);
        assert!(rounds.takes_log_round(LATE_AFTER / 2) && !rounds.takes_log_round(LATE_AFTER));
    }

    #[test]
    fn every_destination_has_a_limit_of_rounds() {
        let mut rounds = Rounds::new(2);
        let now = Duration::ZERO;
        assert!((0..ROUNDS).all(|_| rounds.begin(2, now)) && rounds.is_full(2) && !rounds.begin(2, now));
        assert!(!rounds.is_full(1) && !rounds.is_log_full());
        rounds.applied(2, 1, now);
        assert!(!rounds.is_full(2) && !rounds.are_done());
        rounds.applied(2, ROUNDS - 1, now);
        assert!(rounds.are_done());
        (0..ROUNDS).for_each(|_| rounds.write_log(&LogRound::default(), now));
        assert!(rounds.is_log_full() && !rounds.is_full(2));
    }

    #[test]
    fn a_writer_without_progress_is_stalled_while_it_has_work() {
        let mut rounds = Rounds::new(1);
        let mut now = STALLED_AFTER;
        assert!(!rounds.is_stalled(1, now), "it has no work");
        rounds.begin(1, now);
        now += STALLED_AFTER / 2;
        rounds.begin(1, now);
        assert!(!rounds.is_stalled(1, now));
        now += STALLED_AFTER / 2;
        assert!(rounds.is_stalled(1, now) && !rounds.is_stalled(0, now));
        rounds.applied(1, 1, now);
        assert!(!rounds.is_stalled(1, now), "it has made progress");
    }

    #[test]
    fn written_rounds_return_the_last_ticket_of_each_partition() {
        let mut rounds = Rounds::new(1);
        let persist = |partition, ticket| (PartitionId(partition), Persist { ticket, ..Persist::default() });
        let round = |persists| LogRound { persists, ..LogRound::default() };
        rounds.write_log(&round(vec![persist(1, 4), persist(1, 5), persist(2, 7)]), Duration::ZERO);
        rounds.write_log(&round(vec![persist(1, 6)]), Duration::ZERO);
        rounds.write_log(&round(vec![persist(2, 8)]), Duration::ZERO);
        assert_eq!(rounds.log_written(2), [(PartitionId(1), 5), (PartitionId(2), 7), (PartitionId(1), 6)]);
        assert_eq!(rounds.log_written(2), [(PartitionId(2), 8)]);
    }
}
