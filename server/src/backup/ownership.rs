//! Decides whether a node may write to a repository, and lets a node take one over.
//!
//! No clock shows whether an owner still runs. So the newcomer asks: it writes the object
//! `question`, which a running owner deletes within a beat.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rove_core::backup::Standing;

use super::BackupError;
use super::memory::Remembered;
use super::repository::{Catalog, Header, Owner, Repository};
use super::rules::{Rule, holds};
use crate::config::BackupSection;

const QUESTION: &str = "question";
/// The beats for which a question waits: the owner may miss some on a busy machine.
const ANSWER_BEATS: u32 = 5;

/// A node that wants to write backups.
pub(crate) struct Claimant<'a> {
    pub(super) owner: Owner,
    /// See [`Header::site`].
    pub(super) site: u64,
    pub(super) memory: &'a Remembered,
}

impl<'a> Claimant<'a> {
    pub(crate) fn new(section: &BackupSection, data_dir: &Path, memory: &'a Remembered) -> Self {
        let dir = data_dir.canonicalize().or_else(|_| std::path::absolute(data_dir)).unwrap_or_default();
        let (host, machine) = (crate::tls::host_name().unwrap_or_default(), std::fs::read("/etc/machine-id"));
        let site = [host.as_bytes(), &machine.unwrap_or_default(), dir.as_os_str().as_bytes()].concat();
        Self { owner: Owner::of(section), site: xxhash_rust::xxh3::xxh3_64(&site), memory }
    }

    /// Checks that the node may write. Returns since when.
    pub(crate) fn check(&self, repository: &Repository) -> Result<u64, BackupError> {
        self.own_header(repository).map(|header| header.since_ms)
    }

    /// Returns the header, if it lets this node write.
    pub(super) fn own_header(&self, repository: &Repository) -> Result<Header, BackupError> {
        let (header, url) = (repository.header()?, repository.url());
        if header.owner != self.owner {
            return Err(BackupError::OtherOwner { url, node: header.owner.node });
        }
        if !self.had_last_turn(&header) {
            self.check_data(repository, &header)?;
            if header.turn.is_some() && holds(Rule::KnownTurn) {
                return Err(BackupError::OtherCopy(url));
            }
        }
        Ok(header)
    }

    fn had_last_turn(&self, header: &Header) -> bool {
        header.turn.is_some_and(|turn| self.memory.get().has_turn(turn))
    }

    fn check_data(&self, repository: &Repository, header: &Header) -> Result<(), BackupError> {
        let is_unused = || Ok::<_, BackupError>(repository.backups()?.is_empty() && repository.objects()?.is_empty());
        if header.data != self.memory.get().data && holds(Rule::SameData) && (header.turn.is_some() || !is_unused()?) {
            return Err(BackupError::OtherData(repository.url()));
        }
        Ok(())
    }

    pub(super) fn is_elsewhere(&self, header: &Header) -> bool {
        header.site.is_some_and(|site| site != self.site)
    }

    /// Answers a question, if this node owns the repository. A running node calls this each beat.
    pub(super) fn answer(&self, repository: &Repository) -> Result<(), BackupError> {
        if repository.store.has(QUESTION)? && !self.is_elsewhere(&self.own_header(repository)?) {
            delete_question(repository)?;
        }
        Ok(())
    }

    /// Makes this node the owner. Without `force`, the backups must be of its data, and no other
    /// cluster may still write them.
    pub(crate) fn take(&self, repository: &Repository, force: bool, now_ms: u64) -> Result<(), BackupError> {
        let (key, owner, data) = (repository.key.fingerprint(), self.owner.clone(), self.memory.get().data);
        let own = Header { key, owner, since_ms: now_ms, data, site: Some(self.site), turn: None };
        let header = match repository.header() {
            Err(BackupError::NoRepository(_)) if repository.backups()?.is_empty() => {
                repository.put_header(&own)?;
                return repository.put_catalog(&Catalog::default());
            }
            Err(BackupError::NoRepository(_) | BackupError::DamagedHeader(_)) => return repository.put_header(&own),
            header => header?,
        };
        if self.own_header(repository).is_ok() && !self.is_elsewhere(&header) {
            return Ok(());
        }
        let is_of_peer = header.owner.node != self.owner.node && self.had_last_turn(&header);
        if !force && !is_of_peer {
            self.check_data(repository, &header)?;
            self.check_unchanged(repository, &header)?;
            ask_owner(repository)?;
        }
        repository.put_header(&own)
    }

    /// Release 0.1.0 answers no question. Only a backup after the restore shows that it runs.
    fn check_unchanged(&self, repository: &Repository, header: &Header) -> Result<(), BackupError> {
        let restored = self.memory.get().writers.into_values().find(|writer| writer.standing == Standing::Restored);
        if let (Some(restored), None) = (restored, header.site)
            && repository.backups()?.pop().is_some_and(|newest| newest.time_ms > restored.newest_ms)
        {
            return Err(BackupError::OwnerWrites(repository.url()));
        }
        Ok(())
    }
}

/// Returns an error if the owner of the repository runs.
pub(super) fn ask_owner(repository: &Repository) -> Result<(), BackupError> {
    repository.store.put(QUESTION, b"The owner of these backups deletes this object.\n".to_vec())?;
    for _ in 0..ANSWER_BEATS {
        repository.store.wait_a_beat()?;
        if !repository.store.has(QUESTION)? && holds(Rule::AskOwner) {
            return Err(BackupError::OwnerWrites(repository.url()));
        }
    }
    delete_question(repository)
}

fn delete_question(repository: &Repository) -> Result<(), BackupError> {
    let store = &repository.store;
    store.delete(&[QUESTION.to_owned()], store.now() + store.beat() * ANSWER_BEATS).map(drop)
}
