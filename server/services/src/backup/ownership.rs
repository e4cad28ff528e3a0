//! Decides whether a node may write to a repository, and lets a node take one over.
//!
//! No clock shows whether an owner still runs. So the newcomer asks: it writes the object
//! `question`, which a running owner deletes at its next look.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use rove_core::backup::Standing;

use super::BackupError;
use super::memory::Remembered;
use super::repository::{Catalog, Header, Owner, Repository};
use super::rules::{Rule, holds};
use crate::config::BackupSection;

const QUESTION: &str = "question";
/// The beats for which a question waits after the owner's look is due: its machine may be busy.
const LATE_BEATS: u32 = 4;
/// The beats within which a question is deleted.
const DELETE_BEATS: u32 = 5;

/// A node that wants to write backups.
pub struct Claimant<'a> {
    pub(super) owner: Owner,
    /// See [`Header::site`].
    pub(super) site: u64,
    pub(super) memory: &'a Remembered,
}

impl<'a> Claimant<'a> {
    pub fn new(section: &BackupSection, data_dir: &Path, memory: &'a Remembered) -> Self {
        let dir = data_dir.canonicalize().or_else(|_| std::path::absolute(data_dir)).unwrap_or_default();
        let host = rove_server_node::tls::host_name().unwrap_or_default();
        let machine = std::fs::read("/etc/machine-id");
        let site = [host.as_bytes(), &machine.unwrap_or_default(), dir.as_os_str().as_bytes()].concat();
        Self { owner: Owner::of(section), site: xxhash_rust::xxh3::xxh3_64(&site), memory }
    }

    /// Checks that the node may write. Returns since when.
    pub fn check(&self, repository: &Repository) -> Result<u64, BackupError> {
        self.own_header(repository).map(|header| header.since_ms)
    }

    /// Returns the header, if it lets this node write.
    pub(super) fn own_header(&self, repository: &Repository) -> Result<Header, BackupError> {
        let header = repository.header()?;
        let url = repository.url();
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

    /// Looks for questions and answers them, as long as `goes_on`.
    pub(super) fn keep_answering(
        &self,
        repository: &Repository,
        goes_on: impl Fn() -> bool,
    ) -> Result<(), BackupError> {
        let store = &repository.store;
        for beat in (0..store.look_beats()).cycle().take_while(|_| goes_on()) {
            if beat == 0 {
                // The backups themselves report the errors of the store.
                _ = self.answer(repository);
            }
            store.wait_a_beat()?;
        }
        Ok(())
    }

    /// Answers a question, if this node owns the repository.
    pub(super) fn answer(&self, repository: &Repository) -> Result<(), BackupError> {
        if repository.store.has(QUESTION)? && !self.is_elsewhere(&self.own_header(repository)?) {
            delete_question(repository)?;
        }
        Ok(())
    }

    /// Makes this node the owner. Without `force`, the backups must be of its data, and no other
    /// cluster may still write them.
    pub fn take(&self, repository: &Repository, force: bool, now_ms: u64) -> Result<(), BackupError> {
        let key = repository.key.fingerprint();
        let owner = self.owner.clone();
        let data = self.memory.get().data;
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
    match repository.store.put(QUESTION, b"The owner of these backups deletes this object.\n".to_vec()) {
        Err(BackupError::Full(place)) => return Err(BackupError::FullElsewhere(place)),
        asked => asked?,
    }
    for _ in 0..repository.store.look_beats() + LATE_BEATS {
        repository.store.wait_a_beat()?;
        if !repository.store.has(QUESTION)? && holds(Rule::AskOwner) {
            return Err(BackupError::OwnerWrites(repository.url()));
        }
    }
    delete_question(repository)
}

fn delete_question(repository: &Repository) -> Result<(), BackupError> {
    let store = &repository.store;
    store.delete(&[QUESTION.to_owned()], store.now() + store.beat() * DELETE_BEATS).map(drop)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::rc::Rc;
    use std::time::Duration;

    use super::super::Key;
    use super::super::client::BUCKET_LOOK_BEATS;
    use super::super::store::{Found, Store};
    use super::*;

    const BEAT: Duration = Duration::from_secs(5);

    /// A bucket with a simulated clock.
    #[derive(Clone, Default)]
    struct Bucket {
        beats: Rc<Cell<u32>>,
        reads: Rc<Cell<u32>>,
        /// A question exists until this beat.
        answered_at: u32,
        is_failing: bool,
        is_full: bool,
    }

    impl Store for Bucket {
        fn url(&self) -> String {
            "memory".to_owned()
        }

        fn get(&self, _: &str) -> Found {
            self.reads.set(self.reads.get() + 1);
            if self.is_failing {
                return Err(BackupError::Stopped);
            }
            Ok((self.beats.get() < self.answered_at).then(Vec::new))
        }

        fn begin_put(&self, _: &str, _: Vec<u8>) -> Result<(), BackupError> {
            if self.is_full { Err(BackupError::Full(self.url())) } else { Ok(()) }
        }

        fn list(&self, _: &str, _: &mut dyn FnMut(&str)) -> Result<(), BackupError> {
            Ok(())
        }

        fn top(&self) -> Result<Vec<String>, BackupError> {
            Ok(Vec::new())
        }

        fn delete(&self, names: &[String], _: Duration) -> Result<usize, BackupError> {
            Ok(names.len())
        }

        fn beat(&self) -> Duration {
            BEAT
        }

        fn look_beats(&self) -> u32 {
            BUCKET_LOOK_BEATS
        }

        fn now(&self) -> Duration {
            BEAT * self.beats.get()
        }

        fn wait_a_beat(&self) -> Result<(), BackupError> {
            self.beats.set(self.beats.get() + 1);
            Ok(())
        }
    }

    fn repository(bucket: Bucket) -> Repository {
        Repository { store: Box::new(bucket), key: Key::generate() }
    }

    #[test]
    fn an_idle_owner_asks_its_bucket_once_a_minute_also_while_that_fails() {
        let memory = Remembered::without_file(rove_core::backup::Memory::default());
        let owner = Claimant { owner: Owner { node: 1, id: String::new() }, site: 1, memory: &memory };
        for is_failing in [false, true] {
            let bucket = Bucket { is_failing, ..Bucket::default() };
            owner.keep_answering(&repository(bucket.clone()), || bucket.now() < Duration::from_secs(86_400)).unwrap();
            assert_eq!(bucket.reads.get(), 1_440);
        }
    }

    #[test]
    fn a_full_bucket_that_takes_no_question_proves_nothing_about_its_owner() {
        let asked = ask_owner(&repository(Bucket { is_full: true, ..Bucket::default() }));
        assert!(matches!(asked, Err(BackupError::FullElsewhere(_))), "{asked:?}");
    }

    #[test]
    fn a_question_waits_for_the_next_look_of_the_owner() {
        let ask = |answered_at| ask_owner(&repository(Bucket { answered_at, ..Bucket::default() }));
        for beat in 1..=BUCKET_LOOK_BEATS + LATE_BEATS {
            assert!(matches!(ask(beat), Err(BackupError::OwnerWrites(_))), "{beat}");
        }
        assert!(ask(u32::MAX).is_ok());
    }
}
