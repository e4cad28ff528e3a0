//! The folder `FILE.files` beside the database.
//!
//! - `outgoing/` has the ciphertext of files that are not posted yet, under its hash. A file is
//!   synced there before its post enters the outbox.
//! - `cache/` has the beginnings of downloaded files, still encrypted. It is never synced, because
//!   readers check what they get.
//!
//! A store in memory uses a temporary folder, so that a large file does not fill the memory. All
//! functions but [`Folder::enqueue`] block.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Read, Seek as _, SeekFrom, Write};
use std::ops::Range;
use std::path::{Path, PathBuf};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use rove_client_core::files::FileAction;
use rove_protocol::file::{FileHash, FileKey, FileRef};
use rove_protocol::ids::{ConversationId, Seq};

use super::cipher::{self, SEALED_SEGMENT};
use crate::StoreLocation;
use crate::store::files_of;
use crate::system::random_bytes;

const OUTGOING: &str = "outgoing";
const CACHE: &str = "cache";
/// Bytes between two syncs of a new file. One sync at the end would delay the syncs of the outbox,
/// and so every text, for seconds.
const SYNC_EVERY: u64 = 4 << 20;
/// The least that an entry of the cache counts: a block of the disk. It bounds their number.
const BLOCK: u64 = 4_096;

pub(crate) struct Folder {
    path: PathBuf,
    is_temporary: bool,
    cache_bytes: u64,
    /// `None` until the first use.
    cache: Mutex<Option<Cache>>,
    /// Actions of the core that are not carried out yet.
    actions: Mutex<VecDeque<FileAction>>,
}

/// Returns the name of a message's file in the cache.
pub(crate) fn cached_name(conversation: ConversationId, seq: Seq, sha256: FileHash) -> String {
    format!("{conversation}-{}-{sha256}", seq.0)
}

/// A new file that is deleted on drop, unless it has got its final name.
pub(crate) struct Partial {
    file: File,
    path: PathBuf,
    unsynced: u64,
}

impl Partial {
    pub(crate) fn create(folder: &Path) -> io::Result<Self> {
        let path = folder.join(format!(".rove-{:032x}.part", u128::from_be_bytes(random_bytes())));
        Ok(Self { file: File::create_new(&path)?, path, unsynced: 0 })
    }

    /// Syncs the file. It can then be renamed without the risk of a partial file after a crash.
    pub(crate) fn synced(&self) -> io::Result<&Path> {
        self.file.sync_all().map(|()| self.path.as_path())
    }
}

impl Write for Partial {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.unsynced >= SYNC_EVERY {
            self.flush()?;
        }
        self.file.write(bytes).inspect(|&length| self.unsynced += length as u64)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.unsynced = 0;
        self.file.sync_data()
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        remove(&self.path);
    }
}

fn remove(path: &Path) {
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => tracing::warn!(%error, "a file could not be deleted"),
        _ => {}
    }
}

/// Creates a folder that only its owner can open.
fn create_private(path: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(path)
}

fn read_range(path: &Path, range: Range<u64>) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; usize::try_from(range.end.saturating_sub(range.start)).map_err(io::Error::other)?];
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(range.start))?;
    file.read_exact(&mut bytes).map(|()| bytes)
}

impl Folder {
    /// Touches no disk: the folder is created with its first file.
    pub(crate) fn new(store: &StoreLocation, cache_bytes: u64) -> Self {
        let (path, is_temporary) = match store {
            StoreLocation::File(database) => (files_of(database), false),
            StoreLocation::Memory => {
                (std::env::temp_dir().join(format!("rove-{:032x}", u128::from_be_bytes(random_bytes()))), true)
            }
        };
        Self { path, is_temporary, cache_bytes, cache: Mutex::default(), actions: Mutex::default() }
    }

    fn outgoing(&self, sha256: FileHash) -> PathBuf {
        self.path.join(OUTGOING).join(sha256.to_string())
    }

    /// Encrypts a file under a new key. When this returns, the ciphertext survives a power failure.
    pub(super) fn seal(&self, plain: impl Read) -> io::Result<(FileRef, FileKey)> {
        let outgoing = self.path.join(OUTGOING);
        let key = FileKey(random_bytes());
        create_private(&outgoing)?;
        let mut partial = Partial::create(&outgoing)?;
        let file = cipher::seal(&key, plain, &mut partial)?;
        fs::rename(partial.synced()?, self.outgoing(file.sha256))?;
        // The file's name, and those of the two folders, which may be new.
        #[cfg(unix)]
        for folder in outgoing.ancestors().take(if self.is_temporary { 0 } else { 3 }) {
            File::open(Path::new(".").join(folder))?.sync_all()?;
        }
        Ok((file, key))
    }

    /// Reads a part of a ciphertext that is not posted yet.
    pub(crate) fn read_outgoing(&self, sha256: FileHash, range: Range<u64>) -> io::Result<Vec<u8>> {
        read_range(&self.outgoing(sha256), range)
    }

    /// Deletes what a crash has left in `outgoing/`. No file may be sealed at the same time.
    pub(crate) fn remove_orphans(&self, needed: &BTreeSet<FileHash>) {
        for entry in fs::read_dir(self.path.join(OUTGOING)).into_iter().flatten().flatten() {
            let sha256 = entry.file_name().to_str().and_then(|name| name.parse().ok());
            if !sha256.is_some_and(|sha256| needed.contains(&sha256)) {
                remove(&entry.path());
            }
        }
    }

    fn cache(&self) -> MappedMutexGuard<'_, Cache> {
        MutexGuard::map(self.cache.lock(), |cache| {
            cache.get_or_insert_with(|| Cache::load(self.path.join(CACHE), self.cache_bytes))
        })
    }

    /// Returns as much of the beginning of `range` as the cache has.
    pub(crate) fn read_cached(&self, name: &str, range: Range<u64>) -> Vec<u8> {
        self.cache().read(name, range)
    }

    /// Adds bytes at `offset` of a file of `size` bytes to the cache, if it has all before them.
    /// The bytes are dropped if the file was evicted since [`Folder::read_cached`].
    pub(crate) fn write_cached(&self, name: &str, size: u64, offset: u64, bytes: &[u8]) {
        let mut cache = self.cache();
        if let Err(error) = cache.append(name, size, offset, bytes) {
            tracing::warn!(%error, "a file could not be cached");
            cache.remove(name);
        }
    }

    /// Removes a damaged file from the cache.
    pub(crate) fn forget(&self, name: &str) {
        self.cache().remove(name);
    }

    /// Queues an action. Returns whether the caller must arrange a call of [`Folder::carry_out`].
    pub(crate) fn enqueue(&self, action: FileAction) -> bool {
        let mut actions = self.actions.lock();
        actions.push_back(action);
        actions.len() == 1
    }

    /// Carries out the queued actions. The lock of the cache keeps them in order.
    pub(crate) fn carry_out(&self) {
        let mut cache = self.cache();
        for action in std::iter::from_fn(|| self.actions.lock().pop_front()) {
            match action {
                FileAction::Posted { sha256, conversation, seq } => {
                    // This fails for a forwarded file, which was never here.
                    _ = cache.adopt(&cached_name(conversation, seq, sha256), &self.outgoing(sha256));
                    remove(&self.outgoing(sha256));
                }
                FileAction::Discard(sha256) => remove(&self.outgoing(sha256)),
                FileAction::Evict { conversation, seq: Some(seq) } => {
                    cache.evict(&format!("{conversation}-{}-", seq.0));
                }
                FileAction::Evict { conversation, seq: None } => cache.evict(&format!("{conversation}-")),
            }
        }
    }

    /// Deletes the folder of a store in memory.
    pub(crate) fn close(&self) {
        if self.is_temporary {
            // Most clients never create it.
            _ = fs::remove_dir_all(&self.path);
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        self.close();
    }
}

/// The index of `cache/`. It evicts the entry that was not used for the longest time.
struct Cache {
    path: PathBuf,
    limit: u64,
    entries: BTreeMap<String, Entry>,
    /// The total size of all entries.
    total: u64,
    uses: u64,
}

#[derive(Clone, Copy)]
struct Entry {
    length: u64,
    last_use: u64,
}

impl Cache {
    fn load(path: PathBuf, limit: u64) -> Self {
        let entries = fs::read_dir(&path).into_iter().flatten().flatten();
        let mut files: Vec<_> = entries
            .filter_map(|entry| {
                let metadata = entry.metadata().ok()?;
                Some((metadata.modified().ok(), entry.file_name().into_string().ok()?, metadata.len()))
            })
            .collect();
        files.sort();
        let mut cache = Self { path, limit, entries: BTreeMap::new(), total: 0, uses: 0 };
        for (_, name, length) in files {
            cache.touch(&name, length);
        }
        cache
    }

    /// Returns how much the cache keeps of a file. A large one would evict all others, so only its
    /// first segment stays, with the preview.
    fn share(&self, size: u64) -> u64 {
        if size <= self.limit / 4 { size } else { size.min(SEALED_SEGMENT as u64) }
    }

    /// Records the length of an entry and its use, and makes room for it.
    fn touch(&mut self, name: &str, length: u64) {
        self.uses += 1;
        let before = self.entries.insert(name.to_owned(), Entry { length, last_use: self.uses });
        self.total = self.total + length.max(BLOCK) - before.map_or(0, |entry| entry.length.max(BLOCK));
        while self.total > self.limit
            && let Some((oldest, _)) = self.entries.iter().min_by_key(|(_, entry)| entry.last_use)
        {
            self.remove(&oldest.clone());
        }
    }

    fn remove(&mut self, name: &str) {
        if let Some(entry) = self.entries.remove(name) {
            self.total -= entry.length.max(BLOCK);
            remove(&self.path.join(name));
        }
    }

    fn evict(&mut self, prefix: &str) {
        let names = self.entries.range(prefix.to_owned()..).map(|(name, _)| name.clone());
        for name in names.take_while(|name| name.starts_with(prefix)).collect::<Vec<_>>() {
            self.remove(&name);
        }
    }

    fn read(&mut self, name: &str, range: Range<u64>) -> Vec<u8> {
        let length = self.entries.get(name).map_or(0, |entry| entry.length);
        self.touch(name, length);
        if length <= range.start {
            return Vec::new();
        }
        read_range(&self.path.join(name), range.start..range.end.min(length)).unwrap_or_else(|_| {
            // The system or the user has emptied the folder.
            self.remove(name);
            self.touch(name, 0);
            Vec::new()
        })
    }

    fn append(&mut self, name: &str, size: u64, offset: u64, bytes: &[u8]) -> io::Result<()> {
        let end = self.share(size).min(offset + bytes.len() as u64);
        let Some(length) = self.entries.get(name).map(|entry| entry.length) else { return Ok(()) };
        if !(offset..end).contains(&length) {
            return Ok(());
        }
        create_private(&self.path)?;
        let mut file = OpenOptions::new().write(true).create(true).truncate(false).open(self.path.join(name))?;
        file.seek(SeekFrom::Start(length))?;
        let index = |position: u64| usize::try_from(position - offset).map_err(io::Error::other);
        file.write_all(&bytes[index(length)?..index(end)?])?;
        self.touch(name, end);
        Ok(())
    }

    /// Moves a whole file into the cache.
    fn adopt(&mut self, name: &str, from: &Path) -> io::Result<()> {
        let file = OpenOptions::new().write(true).open(from)?;
        let length = self.share(file.metadata()?.len());
        create_private(&self.path)?;
        fs::rename(from, self.path.join(name))?;
        self.touch(name, length);
        file.set_len(length).inspect_err(|_| self.remove(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOM: ConversationId = ConversationId([7; 16]);

    fn names(folder: &Folder, part: &str) -> Vec<String> {
        let entries = fs::read_dir(folder.path.join(part)).into_iter().flatten();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }

    fn act(folder: &Folder, action: FileAction) {
        assert!(folder.enqueue(action));
        folder.carry_out();
    }

    fn download(folder: &Folder, name: &str, bytes: &[u8]) {
        folder.read_cached(name, 0..1);
        folder.write_cached(name, bytes.len() as u64, 0, bytes);
    }

    #[test]
    fn rove_10_2_1_equal_files_get_different_keys_and_stay_as_sealed() {
        let folder = Folder::new(&StoreLocation::Memory, 0);
        let [(one, key), (other, other_key)] = [(); 2].map(|()| folder.seal(&b"secret"[..]).unwrap());
        assert!(key != other_key && one.sha256 != other.sha256);
        let sealed = folder.read_outgoing(one.sha256, 0..one.size).unwrap();
        assert_eq!(cipher::open(&key, one.size, 0, &sealed).unwrap(), b"secret");
        let path = folder.path.clone();
        drop(folder);
        assert!(!path.exists(), "the folder of a store in memory is temporary");
    }

    #[test]
    fn only_the_files_of_the_outbox_survive_a_start() {
        let folder = Folder::new(&StoreLocation::Memory, 0);
        let [(queued, _), _] = [(); 2].map(|()| folder.seal(&b"text"[..]).unwrap());
        assert!(folder.seal(File::open(&folder.path).unwrap()).is_err(), "a folder cannot be read");
        assert_eq!(names(&folder, OUTGOING).len(), 2);
        std::mem::forget(Partial::create(&folder.path.join(OUTGOING)).unwrap());
        folder.remove_orphans(&[queued.sha256].into());
        assert_eq!(names(&folder, OUTGOING), [queued.sha256.to_string()]);
    }

    #[test]
    fn the_cache_evicts_what_was_not_used_and_survives_a_start() {
        let directory = tempfile::tempdir().unwrap();
        let open = |limit| Folder::new(&StoreLocation::File(directory.path().join("a.db")), limit);
        let folder = open(3 * BLOCK);
        for name in ["a", "b", "c", "a", "d"] {
            download(&folder, name, name.as_bytes());
        }
        assert_eq!(names(&folder, CACHE), ["a", "c", "d"]);
        assert_eq!(open(3 * BLOCK).read_cached("c", 0..9), b"c");
        open(BLOCK).carry_out();
        assert_eq!(names(&folder, CACHE).len(), 1);
    }

    #[test]
    fn the_cache_has_no_gaps_and_only_the_beginning_of_a_large_file() {
        let folder = Folder::new(&StoreLocation::Memory, 400_000);
        folder.read_cached("a", 0..1);
        for (offset, bytes) in [(0, "ab"), (4, "ef"), (1, "bcd"), (0, "a")] {
            folder.write_cached("a", 6, offset, bytes.as_bytes());
        }
        assert_eq!(folder.read_cached("a", 1..6), b"bcd");
        download(&folder, "large", &vec![1; 100_001]);
        assert_eq!(folder.read_cached("large", 0..100_001).len(), SEALED_SEGMENT);
    }

    #[test]
    fn a_deleted_message_leaves_the_cache_also_during_its_download() {
        let folder = Folder::new(&StoreLocation::Memory, 1 << 20);
        let (FileRef { sha256, .. }, _) = folder.seal(&b"own"[..]).unwrap();
        let name = |seq| cached_name(ROOM, Seq(seq), sha256);
        act(&folder, FileAction::Posted { sha256, conversation: ROOM, seq: Seq(1) });
        download(&folder, &name(10), b"other");
        assert_eq!((names(&folder, OUTGOING).len(), names(&folder, CACHE)), (0, vec![name(1), name(10)]));
        folder.read_cached(&name(2), 0..1);
        for seq in [1, 2] {
            act(&folder, FileAction::Evict { conversation: ROOM, seq: Some(Seq(seq)) });
        }
        folder.write_cached(&name(2), 4, 0, b"late");
        assert_eq!(names(&folder, CACHE), [name(10)]);
        act(&folder, FileAction::Evict { conversation: ROOM, seq: None });
        assert!(names(&folder, CACHE).is_empty());
    }
}
