//! Applies the journal of revocations to a restored state.

use std::collections::BTreeMap;

use rove_core::backup::journal::{AccessRecord, AccessSubject, BackupPosition, JournalEntry};
use rove_core::conversation::read::access::{ConversationAccess, ConversationSubject};
use rove_core::conversation::{PartitionMachine, history};
use rove_core::directory::DirectoryRead as _;
use rove_core::store::{Op, StateStore as _};
use rove_protocol::ids::{AccountId, PartitionId};
use rove_server_node::storage::directory::DirectoryRows;
use rove_server_node::storage::state::StateDb;
use rusqlite::Transaction;

use super::Restorer;
use crate::backup::founding::Founding;
use crate::backup::journal::{Extent, JournalUse, Reading};
use crate::backup::repository::{Entry, Repository};
use crate::backup::{BackupError, time};

type Directory<'a> = DirectoryRows<Transaction<'a>>;
type Failure = Box<dyn std::error::Error>;

/// The newest records that differ from the backup.
#[derive(Default)]
struct Differences {
    records: BTreeMap<(PartitionId, AccessSubject), AccessRecord>,
    /// The time of the last entry about this data.
    last_ms: Option<u64>,
}

fn check(reading: &Reading, journal_use: JournalUse) -> Result<(), BackupError> {
    match reading.lost.first() {
        Some(name) if journal_use == JournalUse::All => Err(BackupError::JournalLost(name.clone())),
        _ => Ok(()),
    }
}

/// Checks the journal before a restore begins. Returns the entries that several nodes must agree
/// on. A single node takes those that exist at the end of its restore.
pub(super) fn prepare(
    repository: &Repository,
    backup: Entry,
    founding: &Founding,
) -> Result<Option<Extent>, BackupError> {
    if founding.journal == JournalUse::None {
        return Ok(None);
    }
    let agreed = founding.first.as_ref().and_then(|first| first.journal);
    let ((), reading) = repository.read_journal(backup.time_ms, agreed, |(), _| Ok(()))?;
    check(&reading, founding.journal)?;
    Ok((founding.nodes > 1).then_some(reading.extent))
}

impl Restorer<'_, '_> {
    /// Ends the access that has ended since the backup. Returns notes for the operator.
    pub(super) fn journal(
        &self,
        (state, directory): (&StateDb, &mut Directory<'_>),
        backup: Entry,
        restored_ms: u64,
    ) -> Result<Vec<String>, BackupError> {
        let undone = |why| format!("{why}, so all revocations, suspensions and removals since the backup are undone");
        if self.founding.journal == JournalUse::None {
            return Ok(vec![undone("the journal was not applied")]);
        }
        let position = self.position(state, directory, backup).map_err(BackupError::restore)?;
        let (differences, reading) = self.repository.read_journal(backup.time_ms, self.extent, |found, entry| {
            compare(found, entry, &position, state, directory).map_err(BackupError::restore)
        })?;
        check(&reading, self.founding.journal)?;
        let lost = reading.lost.iter().map(|name| format!("{name} is lost, so its revocations are undone"));
        let mut notes: Vec<_> = lost.collect();
        let Differences { records, last_ms: Some(last_ms) } = differences else {
            notes.extend(position.lineage.first_account.map(|_| undone("these backups have no journal")));
            return Ok(notes);
        };
        notes.push(format!("the journal of revocations is applied; its last entry is of {}", time(last_ms)));
        let later_days = records.values().find_map(|record| match record {
            AccessRecord::SignUp(access) => access.policy.retention_days(),
            _ => None,
        });
        let erased = self.apply(records, (state, directory), last_ms, restored_ms).map_err(BackupError::restore)?;
        let policy = directory.policy().map_err(BackupError::restore)?;
        if let Some(days) = later_days.filter(|days| policy.erases_more_with(*days)) {
            notes.push(format!(
                "keep_days has the longer period of the backup. To shorten it again, run `rove-server admin set \
                 keep_days {days}` after the start"
            ));
        }
        if erased > 0 {
            notes.push(format!(
                "accounts that were deleted after the backup: {erased}. Their data is erased again, after a day at \
                 the earliest. Until then, `rove-server admin account restore` keeps one"
            ));
        }
        Ok(notes)
    }

    fn position(&self, state: &StateDb, directory: &Directory<'_>, backup: Entry) -> Result<BackupPosition, Failure> {
        let mut applied = vec![directory.meta()?.applied];
        for partition in 1..=self.manifest.partitions.len().try_into()? {
            applied.push(state.applied(PartitionId(partition))?);
        }
        Ok(BackupPosition { lineage: directory.lineage()?, time_ms: backup.time_ms, applied })
    }

    /// Returns the number of accounts whose erasure it has planned.
    fn apply(
        &self,
        records: BTreeMap<(PartitionId, AccessSubject), AccessRecord>,
        (state, directory): (&StateDb, &mut Directory<'_>),
        last_ms: u64,
        restored_ms: u64,
    ) -> Result<u64, Failure> {
        let mut erased = 0;
        let mut partitions: BTreeMap<PartitionId, Vec<ConversationAccess>> = BTreeMap::new();
        for ((partition, subject), record) in records {
            match (record, directory.access(subject)?) {
                (AccessRecord::SignUp(new), Some(AccessRecord::SignUp(old))) => new.replace(&old, directory)?,
                (AccessRecord::Account(new), Some(AccessRecord::Account(old))) => {
                    erased += u64::from(new.replace(&old, directory, restored_ms)?);
                }
                (AccessRecord::Conversation(new), _) => partitions.entry(partition).or_default().push(new),
                (AccessRecord::SignUp(_) | AccessRecord::Account(_), _) => {}
            }
        }
        for (partition, records) in partitions {
            // The time of the restore would differ if this is repeated after a kill.
            let mut batch = PartitionMachine::load(state, partition)?.end_access(state, &records, last_ms)?;
            if !self.votes_in(partition) {
                batch.ops.retain(|(Op::Put(key, _) | Op::Delete(key))| !history::is_history(key));
            }
            state.write(&batch)?;
        }
        state.flush()?;
        Ok(erased)
    }
}

/// Adds an entry. Keeping only the differences limits the memory.
fn compare(
    found: &mut Differences,
    entry: JournalEntry,
    backup: &BackupPosition,
    state: &StateDb,
    directory: &Directory<'_>,
) -> Result<(), Failure> {
    if entry.concerns(backup) {
        found.last_ms = Some(entry.time_ms);
    }
    for part in entry.parts_after(backup) {
        for record in part.records {
            let subject = record.subject();
            let differs = match subject {
                AccessSubject::Conversation(of) => {
                    of.read(state, part.partition)?.map(AccessRecord::Conversation).as_ref() != Some(&record)
                        && has_accounts(directory, of)?
                }
                _ => directory.access(subject)?.is_some_and(|restored| restored != record),
            };
            if differs {
                found.records.insert((part.partition, subject), record);
            } else {
                found.records.remove(&(part.partition, subject));
            }
        }
    }
    Ok(())
}

/// Returns whether the backup has the accounts of a subject.
fn has_accounts(directory: &Directory<'_>, subject: ConversationSubject) -> Result<bool, Failure> {
    let accounts: &[AccountId] = match subject {
        ConversationSubject::Group(_) | ConversationSubject::Timer(_) => &[],
        ConversationSubject::Block(blocker, blocked) => &[blocker, blocked],
        ConversationSubject::Member(_, account)
        | ConversationSubject::Privacy(account)
        | ConversationSubject::Vaults(account) => &[account],
    };
    Ok(directory.accounts(accounts)?.len() == accounts.len())
}
