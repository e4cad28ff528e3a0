//! Checks that backups can be restored.

use std::collections::{HashMap, HashSet};

use serde::Serialize;

use super::key::ObjectId;
use super::repository::{Entry, Repository};
use super::{BackupError, Progress, Report};

/// Limit of the problems that are named. One lost disk can cause millions.
const NAMED: usize = 20;

#[derive(Debug, Default, Serialize)]
pub struct Verified {
    /// The numbers of the backups without damage.
    pub intact: Vec<u64>,
    /// The numbers of the backups that can be restored, but without some files.
    pub lacking_files: Vec<u64>,
    /// The numbers of the backups that cannot be restored.
    pub broken: Vec<u64>,
    /// Whether a copy of an entry of the journal of revocations is damaged or missing.
    pub is_journal_damaged: bool,
    pub objects: u64,
    /// The first objects that are damaged or missing.
    pub problems: Vec<String>,
}

#[derive(PartialEq)]
enum Condition {
    Intact,
    LacksFiles,
    Broken,
}

struct Verifier<'a, 'r> {
    repository: &'a Repository,
    existing: HashSet<ObjectId>,
    /// Whether each checked object is intact.
    checked: HashMap<ObjectId, bool>,
    /// Whether each checked list is intact, with all its files.
    lists: HashMap<ObjectId, bool>,
    problems: Vec<String>,
    progress: Progress,
    report: Report<'r>,
}

/// Reads and decrypts the objects of all backups, and the journal.
pub fn verify(repository: &Repository, report: Report<'_>) -> Result<Verified, BackupError> {
    // The objects of these backups were written before this listing.
    let backups = repository.backups()?;
    if backups.is_empty() {
        return Err(BackupError::NoBackup(repository.url()));
    }
    let existing = repository.objects()?;
    let progress = Progress::default();
    let (checked, lists, problems) = Default::default();
    let mut verifier = Verifier { repository, existing, checked, lists, problems, progress, report };
    let mut verified = Verified::default();
    for (at, entry) in backups.iter().enumerate() {
        verifier.progress.step = format!("checking backup {} of {}", at + 1, backups.len());
        let known = verifier.problems.len();
        let condition = verifier.backup(*entry)?;
        if condition == Condition::Intact {
            verified.intact.push(entry.number);
        } else if repository.backups()?.contains(entry) {
            let list = if condition == Condition::Broken { &mut verified.broken } else { &mut verified.lacking_files };
            list.push(entry.number);
        } else {
            // The node has pruned this backup meanwhile. Later ones name their own problems.
            verifier.problems.truncate(known);
            verifier.checked.retain(|_, intact| *intact);
            verifier.lists.retain(|_, intact| *intact);
        }
    }
    let ((), journal) = repository.read_journal(backups[0].time_ms, None, |(), _| Ok(()))?;
    let lost = journal.lost.iter().map(|name| format!("both copies of {name} are lost"));
    let problems: Vec<_> = lost.chain(journal.damage.iter().map(ToString::to_string)).take(NAMED).collect();
    verified.is_journal_damaged = !problems.is_empty();
    verifier.problems.extend(problems);
    Ok(Verified { objects: verifier.checked.len() as u64, problems: verifier.problems, ..verified })
}

impl Verifier<'_, '_> {
    fn backup(&mut self, entry: Entry) -> Result<Condition, BackupError> {
        let Some(manifest) = self.noted(self.repository.manifest(entry))? else { return Ok(Condition::Broken) };
        let has_state = self.objects(&manifest.state_chunks().collect::<Vec<_>>())?;
        let mut has_files = self.objects(&manifest.file_lists)?;
        for list in manifest.file_lists {
            if !self.lists.contains_key(&list) && self.checked.get(&list) == Some(&true) {
                let files = self.noted(self.repository.file_list(list))?;
                let pieces = files.map(|files| self.repository.pieces_of(&files).collect::<Vec<_>>());
                let is_whole = pieces.map_or(Ok(false), |pieces| self.objects(&pieces))?;
                self.lists.insert(list, is_whole);
            }
            has_files &= self.lists.get(&list) == Some(&true);
        }
        Ok(match (has_state, has_files) {
            (true, true) => Condition::Intact,
            (true, false) => Condition::LacksFiles,
            (false, _) => Condition::Broken,
        })
    }

    fn objects(&mut self, ids: &[ObjectId]) -> Result<bool, BackupError> {
        let repository = self.repository;
        let mut unread = Vec::new();
        for id in ids {
            if self.checked.contains_key(id) {
                continue;
            }
            let exists = repository.check_exists(*id, &self.existing);
            let exists = self.noted(exists)?.is_some();
            self.checked.insert(*id, exists);
            unread.extend(exists.then_some(*id));
        }
        (self.report)(&self.progress);
        for (id, content) in unread.iter().zip(repository.read_all(unread.iter().copied())) {
            let content = self.noted(content)?;
            self.checked.insert(*id, content.is_some());
            self.progress.bytes += content.map_or(0, |content| content.len() as u64);
            (self.report)(&self.progress);
        }
        Ok(ids.iter().all(|id| self.checked.get(id) == Some(&true)))
    }

    /// Turns the damage of one object into a problem. Other errors end the check.
    fn noted<T>(&mut self, result: Result<T, BackupError>) -> Result<Option<T>, BackupError> {
        match result {
            Err(error) if error.is_damage() => {
                self.problems.extend((self.problems.len() < NAMED).then(|| error.to_string()));
                Ok(None)
            }
            result => result.map(Some),
        }
    }
}
