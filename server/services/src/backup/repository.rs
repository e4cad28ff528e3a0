//! A repository: the backups in one directory or bucket.
//!
//! ```text
//! rove-backup.json          the header: the format, the key's fingerprint and the owner
//! catalog                   the backups that should exist, and the policy
//! backups/<number>-<time>   a manifest. It is written last: without it there is no backup
//! objects/<xx>/<id>         a chunk, or a piece of a file; backups share them
//! journal/<place>-<copy>    an entry of the journal of revocations
//! ```

use std::collections::{BTreeSet, HashSet};
use std::fs;

use rove_core::backup::Policy;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::client::Client;
use super::key::{Key, ObjectId};
use super::manifest::{FORMAT, Listed, Manifest, pieces};
use super::store::{JOURNAL, Store};
use super::{BackupError, RetryPolicy};
use crate::config::{BackupSection, BucketSection, directory_of, portable};

const HEADER: &str = "rove-backup.json";
const CATALOG: &str = "catalog";
pub(super) const BACKUPS: &str = "backups";
pub(super) const OBJECTS: &str = "objects";
/// The only entry of a new file system.
pub(super) const LOST_AND_FOUND: &str = "lost+found";

/// The node that may write and prune. Two nodes would delete each other's new objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Owner {
    pub node: u64,
    /// Random. It distinguishes a restored cluster from the original one.
    pub id: String,
}

impl Owner {
    pub(crate) fn of(section: &BackupSection) -> Self {
        Self { node: section.node, id: section.owner.clone() }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    pub(super) key: ObjectId,
    pub(super) owner: Owner,
    /// When the owner was set up.
    pub(super) since_ms: u64,
    /// See [`Memory::data`](rove_core::backup::Memory::data).
    #[serde(default)]
    pub(super) data: u64,
    /// Identifies the machine and the directory of the owner. Release 0.1.0 writes none.
    #[serde(rename = "place")]
    pub(super) site: Option<u64>,
    /// The owner's last [turn](super::turn). `None` before its first one.
    pub(super) turn: Option<u64>,
}

/// A second witness beside the listing, which may lack objects.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Catalog {
    pub(super) backups: BTreeSet<Entry>,
    /// Backups with a doubtful date, and the first sure time after them.
    pub(super) redated: Vec<(Entry, u64)>,
    /// The policy of the last backup.
    pub(super) policy: Option<Policy>,
    /// Its values in the configuration file, which variables may have overridden.
    pub(super) lines: std::collections::BTreeMap<String, String>,
    /// Whether the catalog began with an empty listing, so objects may belong to unknown backups.
    pub(super) began_blind: bool,
}

/// The header on disk. All formats keep this outer form.
#[derive(Serialize, Deserialize)]
struct Checked {
    format: u32,
    header: serde_json::Value,
    checksum: String,
}

impl Checked {
    fn checksum(format: u32, header: &serde_json::Value) -> String {
        // Maps may keep their order or sort it, so the keys are sorted here.
        let mut header = header.clone();
        header.sort_all_objects();
        format!("{:016x}", xxh3_64(format!("{format}{header}").as_bytes()))
    }
}

/// A backup, as the name of its manifest describes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Entry {
    /// Counts from 1. So the order of the backups depends on no clock.
    pub number: u64,
    /// When the backup began, in milliseconds of the Unix epoch.
    pub time_ms: u64,
}

impl Entry {
    pub(super) fn name(self) -> String {
        format!("{BACKUPS}/{:08}-{}", self.number, self.time_ms)
    }

    fn parse(name: &str) -> Option<Self> {
        let (number, time_ms) = name.split_once('-')?;
        Some(Self { number: number.parse().ok()?, time_ms: time_ms.parse().ok()? })
    }
}

/// What `backup list` shows of a backup.
#[derive(Debug, Clone, Serialize)]
pub struct Description {
    pub release: String,
    pub alone: bool,
    pub state_bytes: u64,
    pub files: u64,
    pub file_bytes: u64,
    pub missing_files: u64,
}

pub struct Repository {
    pub(super) store: Box<dyn Store>,
    pub(super) key: Key,
}

pub(super) fn name_of(id: ObjectId) -> String {
    let id = id.to_string();
    format!("{OBJECTS}/{}/{id}", &id[..2])
}

impl Repository {
    /// Opens a repository, and checks its format and the key.
    pub fn open(destination: &BucketSection, key: Key, retry_policy: RetryPolicy) -> Result<Self, BackupError> {
        let repository = Self { store: Box::new(Client::open(destination, retry_policy)?), key };
        repository.header()?;
        Ok(repository)
    }

    /// Opens the repository of a node's configuration.
    pub fn of(section: &BackupSection, retry_policy: RetryPolicy) -> Result<Self, BackupError> {
        Self::open(&section.destination(), Key::read(&section.key_file)?, retry_policy)
    }

    /// Like [`Repository::of`], without a request.
    pub(super) fn unchecked(section: &BackupSection, retry_policy: RetryPolicy) -> Result<Self, BackupError> {
        Ok(Self {
            key: Key::read(&section.key_file)?,
            store: Box::new(Client::open(&section.destination(), retry_policy)?),
        })
    }

    /// Opens a place that is empty, or that has the backups of `key`. Writes nothing there.
    pub fn prepare(destination: &BucketSection, key: Key, retry_policy: RetryPolicy) -> Result<Self, BackupError> {
        if let Some(dir) = directory_of(&destination.url).filter(|dir| !dir.exists()) {
            fs::create_dir_all(&dir).map_err(BackupError::file(&dir))?;
        }
        let repository = Self { store: Box::new(Client::open(destination, retry_policy)?), key };
        let url = repository.url();
        match repository.header() {
            Ok(_) => {}
            Err(BackupError::WrongKey(_)) => return Err(BackupError::Taken(url)),
            // Without the header, a manifest proves the key.
            Err(error @ (BackupError::NoRepository(_) | BackupError::DamagedHeader(_))) => {
                let is_ours = |name: &String| {
                    matches!(error, BackupError::DamagedHeader(_))
                        && [HEADER, CATALOG, JOURNAL].contains(&name.as_str())
                };
                let backups = repository.backups()?;
                if backups.is_empty() {
                    if !repository.store.top()?.iter().all(|name| name == LOST_AND_FOUND || is_ours(name)) {
                        return Err(BackupError::NotEmpty(url));
                    }
                } else if !backups.iter().rev().any(|entry| repository.manifest(*entry).is_ok()) {
                    return Err(BackupError::Taken(url));
                }
            }
            Err(error) => return Err(error),
        }
        Ok(repository)
    }

    pub(super) fn put_header(&self, header: &Header) -> Result<(), BackupError> {
        let header = serde_json::json!(header);
        let checked = Checked { format: FORMAT, checksum: Checked::checksum(FORMAT, &header), header };
        self.store.put(HEADER, serde_json::json!(checked).to_string().into_bytes())
    }

    pub(super) fn header(&self) -> Result<Header, BackupError> {
        let bytes = self.store.get(HEADER)?.ok_or_else(|| BackupError::NoRepository(self.url()))?;
        let damaged = || BackupError::DamagedHeader(self.url());
        let checked = serde_json::from_slice::<Checked>(&bytes).ok();
        let checked = checked.filter(|found| found.checksum == Checked::checksum(found.format, &found.header));
        let Checked { format, header, .. } = checked.ok_or_else(damaged)?;
        if format > FORMAT {
            return Err(BackupError::Newer(format!("format {format}")));
        }
        let header: Header = serde_json::from_value(header).map_err(|_| damaged())?;
        if header.key == self.key.fingerprint() { Ok(header) } else { Err(BackupError::WrongKey(self.url())) }
    }

    pub fn url(&self) -> String {
        self.store.url()
    }

    /// Returns the backups in the listing of the store.
    pub fn listed(&self) -> Result<BTreeSet<Entry>, BackupError> {
        let mut backups = BTreeSet::new();
        self.store.list(BACKUPS, &mut |name| backups.extend(Entry::parse(name)))?;
        Ok(backups)
    }

    /// Returns the backups that should exist, the oldest first.
    pub fn backups(&self) -> Result<Vec<Entry>, BackupError> {
        Ok(self.listed()?.union(&self.catalog()?.unwrap_or_default().backups).copied().collect())
    }

    /// Returns `None` if the catalog is damaged or missing. Release 0.1.0 writes none.
    pub(super) fn catalog(&self) -> Result<Option<Catalog>, BackupError> {
        let content = self.store.get(CATALOG)?.and_then(|sealed| self.key.open(CATALOG, sealed));
        Ok(content.and_then(|content| serde_json::from_slice(&content).ok()))
    }

    pub(super) fn put_catalog(&self, catalog: &Catalog) -> Result<(), BackupError> {
        let content = serde_json::to_vec(catalog).map_err(BackupError::unreadable)?;
        self.store.put(CATALOG, self.key.seal(CATALOG, &content, false))
    }

    /// Returns the policy of the last backup, if the repository knows it.
    pub fn policy(&self) -> Result<Option<Policy>, BackupError> {
        Ok(self.catalog()?.and_then(|catalog| catalog.policy))
    }

    /// Returns backup `number`, or the newest one.
    pub(super) fn find(&self, number: Option<u64>) -> Result<Entry, BackupError> {
        let entry = self.backups()?.into_iter().rfind(|entry| number.is_none_or(|number| number == entry.number));
        entry.ok_or_else(|| match number {
            Some(number) => BackupError::UnknownBackup { url: self.url(), number },
            None => BackupError::NoBackup(self.url()),
        })
    }

    /// Returns the files that the configuration in the newest backup names.
    pub fn settings_files(&self) -> Result<Vec<(&'static str, Vec<u8>)>, BackupError> {
        portable::unpack(&self.manifest(self.find(None)?)?.settings_files).map_err(BackupError::Restore)
    }

    pub fn describe(&self, entry: Entry) -> Result<Description, BackupError> {
        let Manifest { release, alone, state_bytes, files, file_bytes, missing_files, .. } = self.manifest(entry)?;
        Ok(Description { release, alone, state_bytes, files, file_bytes, missing_files })
    }

    pub(super) fn manifest(&self, entry: Entry) -> Result<Manifest, BackupError> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
            release: String,
        }

        let name = entry.name();
        let content = self.opened(&name, self.store.get(&name)?)?;
        match serde_json::from_slice(&content) {
            Ok(Version { format, release }) if format > FORMAT => Err(BackupError::Newer(release)),
            _ => serde_json::from_slice(&content).map_err(|_| BackupError::Damaged { url: self.url(), name }),
        }
    }

    /// Completes a backup. Returns the bytes that it has written.
    pub(super) fn put_manifest(&self, entry: Entry, manifest: &Manifest) -> Result<u64, BackupError> {
        let content = serde_json::to_vec(manifest).map_err(BackupError::unreadable)?;
        let sealed = self.key.seal(&entry.name(), &content, true);
        let length = sealed.len() as u64;
        self.store.put(&entry.name(), sealed).map(|()| length)
    }

    /// Returns the objects that exist.
    pub(super) fn objects(&self) -> Result<HashSet<ObjectId>, BackupError> {
        let mut objects = HashSet::new();
        self.store.list(OBJECTS, &mut |name| objects.extend(name.parse::<ObjectId>()))?;
        Ok(objects)
    }

    /// Checks that an object exists. One that is not among the `listed` is looked up by its name.
    pub(super) fn check_exists(&self, id: ObjectId, listed: &HashSet<ObjectId>) -> Result<(), BackupError> {
        if listed.contains(&id) || self.store.has(&name_of(id))? {
            return Ok(());
        }
        Err(BackupError::Missing { url: self.url(), name: name_of(id) })
    }

    /// Checks that the objects of a backup's conversations and accounts exist. Returns the listing.
    pub(super) fn check_state(&self, manifest: &Manifest) -> Result<HashSet<ObjectId>, BackupError> {
        let listed = self.objects()?;
        manifest.state_chunks().try_for_each(|id| self.check_exists(id, &listed))?;
        Ok(listed)
    }

    /// Checks that all objects of a backup exist. Returns the listing.
    pub(super) fn check_whole(&self, manifest: &Manifest) -> Result<HashSet<ObjectId>, BackupError> {
        let listed = self.check_state(manifest)?;
        for list in &manifest.file_lists {
            self.pieces_of(&self.file_list(*list)?).try_for_each(|id| self.check_exists(id, &listed))?;
        }
        Ok(listed)
    }

    pub(super) fn read(&self, id: ObjectId) -> Result<Vec<u8>, BackupError> {
        let name = name_of(id);
        self.opened(&name, self.store.get(&name)?)
    }

    /// Returns the contents of objects, in order.
    pub(super) fn read_all<'a>(
        &'a self,
        ids: impl Iterator<Item = ObjectId> + 'a,
    ) -> impl Iterator<Item = Result<Vec<u8>, BackupError>> {
        self.store.get_all(Box::new(ids.map(name_of))).map(|(name, sealed)| self.opened(&name, sealed?))
    }

    pub(super) fn file_list(&self, id: ObjectId) -> Result<Vec<Listed>, BackupError> {
        Listed::decode_all(&self.read(id)?).ok_or_else(|| BackupError::Damaged { url: self.url(), name: name_of(id) })
    }

    /// Returns the objects that hold these files, in order.
    pub(super) fn pieces_of(&self, files: &[Listed]) -> impl Iterator<Item = ObjectId> {
        let of_file =
            move |Listed { file, .. }| pieces(file).map(move |piece| self.key.name_of_piece(file, piece.start));
        files.iter().copied().flat_map(of_file)
    }

    pub(super) fn opened(&self, name: &str, sealed: Option<Vec<u8>>) -> Result<Vec<u8>, BackupError> {
        let sealed = sealed.ok_or_else(|| BackupError::Missing { url: self.url(), name: name.to_owned() })?;
        self.key.open(name, sealed).ok_or_else(|| BackupError::Damaged { url: self.url(), name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn created() -> (tempfile::TempDir, Repository) {
        let dir = tempfile::tempdir().unwrap();
        let destination = BucketSection { url: dir.path().display().to_string(), ..BucketSection::default() };
        let repository = Repository::prepare(
            &destination,
            Key::generate(),
            RetryPolicy::short(tokio_util::sync::CancellationToken::new()),
        )
        .unwrap();
        let key = repository.key.fingerprint();
        let owner = Owner { node: 1, id: "one".to_owned() };
        repository.put_header(&Header { key, owner, since_ms: 2, data: 3, site: Some(4), turn: Some(5) }).unwrap();
        (dir, repository)
    }

    #[test]
    fn a_flipped_bit_in_the_header_is_not_taken_for_a_wrong_key() {
        let (dir, repository) = created();
        let path = dir.path().join(HEADER);
        let bytes = fs::read(&path).unwrap();
        for bit in 0..8 * bytes.len() {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            fs::write(&path, flipped).unwrap();
            assert!(matches!(repository.header(), Err(BackupError::DamagedHeader(_))), "bit {bit}");
        }
    }

    #[test]
    fn a_later_format_is_named_and_not_taken_for_damage() {
        let (dir, repository) = created();
        let entry = Entry { number: 1, time_ms: 2 };
        let manifest = br#"{"format": 2, "release": "9.0.0"}"#;
        repository.store.put(&entry.name(), repository.key.seal(&entry.name(), manifest, true)).unwrap();
        assert!(repository.manifest(entry).unwrap_err().to_string().contains("newer release (9.0.0)"));
        let header = serde_json::json!({ "other": 1 });
        let checked = Checked { format: 2, checksum: Checked::checksum(2, &header), header };
        fs::write(dir.path().join(HEADER), serde_json::to_vec(&checked).unwrap()).unwrap();
        assert!(repository.header().unwrap_err().to_string().contains("newer release (format 2)"));
    }
}
