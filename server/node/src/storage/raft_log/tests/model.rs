//! Compares the log with a simple model, after random writes, truncations, snapshots, purges and
//! restarts.

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use super::*;

const SEEDS: u64 = 12;
/// Enough for dozens of purges that delete files.
const STEPS: u64 = 800;
/// Two of them are rarely written, so their old entries outlive the original files.
const PARTITIONS: u16 = 4;

/// The expected log of a partition.
#[derive(Clone, Default)]
struct Model {
    hard_state: HardState,
    truncated: Truncated,
    entries: Vec<LogEntry>,
}

impl Model {
    fn last(&self) -> u64 {
        self.truncated.index + self.entries.len() as u64
    }

    /// Returns the number of entries that are committed and not truncated.
    fn committed(&self) -> usize {
        usize::try_from(self.hard_state.commit - self.truncated.index).unwrap()
    }

    /// Appends one to four entries, which may replace uncommitted ones.
    fn append(&mut self, rng: &mut StdRng) -> Persist {
        if rng.random_ratio(1, 8) {
            self.hard_state.term += 1;
            let kept = rng.random_range(self.committed()..=self.entries.len());
            self.entries.truncate(kept);
        }
        let first = self.last() + 1;
        let term = self.hard_state.term.max(1);
        let bytes = rng.random_range(0..2_000);
        let entry =
            |index| LogEntry { index, term, data: vec![term.to_be_bytes()[7]; bytes].into(), ..LogEntry::default() };
        let new: Vec<LogEntry> = (first..first + rng.random_range(1..=4)).map(entry).collect();
        self.entries.extend(new.iter().cloned());
        self.hard_state.term = term;
        self.hard_state.commit = rng.random_range(self.hard_state.commit..=self.last());
        Persist { hard_state: Some(self.hard_state.clone()), entries: new, ..Persist::default() }
    }

    /// Truncates at any committed entry, often at the last. Sometimes keeps the older ones on disk.
    fn truncate(&mut self, rng: &mut StdRng) -> Option<Truncation> {
        let committed = self.committed();
        let gone = if rng.random() { committed } else { rng.random_range(0..=committed) };
        let delete_to = if rng.random() { self.truncated.index } else { self.truncated.index + gone as u64 };
        let last = self.entries.drain(..gone).next_back()?;
        self.truncated = Truncated { index: last.index, term: last.term };
        Some(Truncation { begins: self.truncated, delete_to })
    }

    /// Installs a snapshot that is newer than all committed entries.
    fn reset(&mut self, rng: &mut StdRng) -> Persist {
        let index = self.hard_state.commit + rng.random_range(1..30);
        self.hard_state.term += 1;
        self.hard_state.commit = index;
        self.truncated = Truncated { index, term: self.hard_state.term };
        self.entries.clear();
        Persist { reset: Some(self.truncated), hard_state: Some(self.hard_state.clone()), ..Persist::default() }
    }
}

fn open(dir: &Path) -> RaftLog {
    RaftLog::open_with(dir, 8 * 1024, 32 * 1024).unwrap()
}

#[test]
fn after_random_operations_the_log_equals_the_model() {
    for seed in 0..SEEDS {
        let mut rng = StdRng::seed_from_u64(seed);
        let dir = tempfile::tempdir().unwrap();
        let mut log = open(dir.path());
        let mut models = vec![Model::default(); usize::from(PARTITIONS)];
        for step in 0..STEPS {
            let busy = if rng.random_ratio(1, 8) { PARTITIONS } else { 2 };
            let number = rng.random_range(0..busy);
            let partition = PartitionId(number);
            let model = &mut models[usize::from(number)];
            let mut changes = LogWrite::default();
            match rng.random_range(0..100) {
                0..70 => changes.persist(partition, &model.append(&mut rng)).unwrap(),
                70..85 => {
                    if let Some(truncation) = model.truncate(&mut rng) {
                        changes.truncate(partition, truncation).unwrap();
                    }
                }
                85..87 => changes.persist(partition, &model.reset(&mut rng)).unwrap(),
                87..96 => log.purge().unwrap(),
                96 => log.scrub().unwrap(),
                _ => {
                    drop(log);
                    log = open(dir.path());
                    check(&log, &models, &format!("seed {seed}, step {step}"));
                }
            }
            if !changes.is_empty() {
                log.write(changes).unwrap_or_else(|error| panic!("seed {seed}, step {step}, {partition}: {error}"));
            }
        }
        check(&log, &models, &format!("seed {seed}, at the end"));
    }
}

fn check(log: &RaftLog, models: &[Model], when: &str) {
    for (partition, model) in (0..).map(PartitionId).zip(models) {
        let found = log.load(partition, 0).unwrap();
        assert_eq!(found.truncated, model.truncated, "{when}, {partition}");
        assert_eq!(found.hard_state, model.hard_state, "{when}, {partition}");
        assert!(
            found.entries == model.entries,
            "{when}, {partition}: {} entries up to {}",
            model.entries.len(),
            model.last()
        );
    }
}
