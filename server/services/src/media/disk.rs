//! The media directory. All functions block.
//!
//! ```text
//! files/<shard>/<conversation>/<sha256>              a posted file, or one that is held for a post
//! avatars/<account>/<sha256>
//! …/<sha256>.damaged                                 has a wrong hash; kept until it is replaced
//! uploads/<account>/<scope>.<sha256>.<size>.part     the beginning of an upload
//! uploads/<account>/<scope>.<sha256>.<size>.done     complete and hashed
//! bucket/…                                           see `bucket::marks`
//! hashed                                             its time: hashing is done up to then
//! ```
//!
//! A file gets its name by a hard link from a `.done`, so it is complete and never changes.

use std::fs::{self, File, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use parking_lot::Mutex;
use ring::digest::{Context, SHA256};
use rove_core::media::{Holding, Scope, Upload};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::AccountId;
use rove_server_node::storage::space::space_of;

use super::CHUNK;

/// A part is synced after each MiB. A sync of much more delays the syncs of the Raft log.
const SYNC_EVERY: u64 = 1 << 20;
/// An empty directory is removed after an hour. A newer one may be about to get its first file.
const EMPTY_FOR: Duration = Duration::from_secs(3_600);
const PART: &str = "part";
const DONE: &str = "done";
const DAMAGED: &str = "damaged";
const HASHED: &str = "hashed";

pub(super) struct Disk {
    root: PathBuf,
    /// The number and the bytes of the posted files.
    usage: Mutex<(u64, u64)>,
}

/// A file that a listing has found.
#[derive(Debug, Clone, Copy)]
pub(super) struct Found {
    pub(super) scope: Scope,
    /// Has the size on the disk.
    pub(super) file: FileRef,
    pub(super) is_damaged: bool,
    /// The time since the file was last held for a post.
    pub(super) age: Duration,
}

impl Disk {
    pub(super) fn new(root: PathBuf) -> Self {
        Self { root, usage: Mutex::default() }
    }

    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    pub(super) fn usage(&self) -> (u64, u64) {
        *self.usage.lock()
    }

    pub(super) fn set_usage(&self, files: u64, bytes: u64) {
        *self.usage.lock() = (files, bytes);
    }

    pub(super) fn free(&self) -> io::Result<u64> {
        make_dir(&self.root)?;
        Ok(space_of(&self.root)?.free)
    }

    fn folder(&self, scope: Scope) -> PathBuf {
        match scope {
            Scope::Conversation(conversation) => {
                self.root.join(format!("files/{:03x}/{conversation}", conversation.shard().0))
            }
            Scope::Avatar(account) => self.root.join(format!("avatars/{account}")),
        }
    }

    fn path(&self, scope: Scope, sha256: FileHash) -> PathBuf {
        self.folder(scope).join(sha256.to_string())
    }

    fn uploads_of(&self, account: AccountId) -> PathBuf {
        self.root.join(format!("uploads/{account}"))
    }

    fn upload_path(&self, upload: Upload, state: &str) -> PathBuf {
        let Upload { scope, file, account } = upload;
        self.uploads_of(account).join(format!("{}{}.{state}", upload_prefix(scope, file.sha256), file.size))
    }

    // --- Uploads ---

    /// Syncs an upload, and returns how much of it there is.
    pub(super) fn look(&self, upload: Upload) -> io::Result<Holding> {
        let mut holding = Holding::Nothing;
        // The part first: it may be renamed between the two steps.
        if let Some(part) = existing(File::open(self.upload_path(upload, PART)))? {
            holding = Holding::Part(part.metadata()?.len().min(upload.file.size));
            part.sync_data()?;
        }
        Ok(if self.is_done(upload)? { Holding::Complete } else { holding })
    }

    fn is_done(&self, upload: Upload) -> io::Result<bool> {
        self.upload_path(upload, DONE).try_exists()
    }

    /// Writes the bytes at `offset` that the part does not have yet. Returns false if the part ends
    /// before `offset`, because the upload was cancelled.
    ///
    /// The hash fixes the content, so several transfers may write one part in any order.
    pub(super) fn write(&self, upload: Upload, offset: u64, bytes: &[u8]) -> io::Result<bool> {
        if self.is_done(upload)? {
            return Ok(true);
        }
        let path = self.upload_path(upload, PART);
        let part = match existing(OpenOptions::new().write(true).open(&path))? {
            Some(part) => part,
            None if offset == 0 => create(&path, |path| File::create(path))?,
            None => return Ok(false),
        };
        let length = part.metadata()?.len();
        let Some(known) = length.checked_sub(offset) else { return Ok(false) };
        let new = usize::try_from(known).ok().and_then(|known| bytes.get(known..)).unwrap_or_default();
        part.write_all_at(new, length)?;
        if (length + new.len() as u64) / SYNC_EVERY > length / SYNC_EVERY {
            part.sync_data()?;
        }
        Ok(true)
    }

    /// Hashes a part that has all bytes. It is then complete, or it is deleted.
    pub(super) fn finish(&self, upload: Upload) -> io::Result<Holding> {
        let holding = self.look(upload)?;
        if holding != Holding::Part(upload.file.size) {
            return Ok(holding);
        }
        let path = self.upload_path(upload, PART);
        if hash_of(&File::open(&path)?)? != upload.file.sha256 {
            remove(&path)?;
            return Ok(Holding::Nothing);
        }
        create(&self.upload_path(upload, DONE), |done| fs::rename(&path, done))?;
        Ok(Holding::Complete)
    }

    /// Completes an upload with the posted file of the scope `from`, if this node has it.
    pub(super) fn link(&self, upload: Upload, from: Scope) -> io::Result<Holding> {
        if !self.is_done(upload)? && self.has(from, upload.file)? {
            let done = self.upload_path(upload, DONE);
            create(&done, |done| fs::hard_link(self.path(from, upload.file.sha256), done))?;
            touch(&done)?;
            remove(&self.upload_path(upload, PART))?;
        }
        self.look(upload)
    }

    /// Gives a complete upload the name of a posted file too, and renews the age of both.
    pub(super) fn hold(&self, upload: Upload) -> io::Result<Holding> {
        if !self.is_done(upload)? {
            return self.look(upload);
        }
        let done = self.upload_path(upload, DONE);
        let path = self.path(upload.scope, upload.file.sha256);
        if !self.has(upload.scope, upload.file)? {
            self.delete(upload.scope, upload.file.sha256)?;
            create(&path, |path| fs::hard_link(&done, path))?;
            let mut usage = self.usage.lock();
            *usage = (usage.0 + 1, usage.1 + upload.file.size);
        }
        touch(&done)?;
        touch(&path)?;
        Ok(Holding::Complete)
    }

    /// Turns the upload of an account into this node's own copy, unless the copy has more bytes.
    pub(super) fn adopt(&self, upload: Upload) -> io::Result<()> {
        let copy = Upload::copy_of(upload.scope, upload.file);
        let holding = self.look(upload)?;
        if holding > self.look(copy)? {
            let state = if holding == Holding::Complete { DONE } else { PART };
            create(&self.upload_path(copy, state), |path| fs::rename(self.upload_path(upload, state), path))?;
        }
        Ok(())
    }

    /// Returns the size with which an upload was begun.
    pub(super) fn upload_size(&self, scope: Scope, account: AccountId, sha256: FileHash) -> io::Result<Option<u64>> {
        Ok(self.uploads_named(scope, account, sha256)?.iter().find_map(|path| size_in_name(path)))
    }

    pub(super) fn delete_upload(&self, scope: Scope, account: AccountId, sha256: FileHash) -> io::Result<()> {
        self.uploads_named(scope, account, sha256)?.iter().try_for_each(|path| remove(path))
    }

    /// Deletes an upload, unless it is held: its post may be on its way.
    pub(super) fn cancel(&self, scope: Scope, account: AccountId, sha256: FileHash) -> io::Result<()> {
        let is_named = self.path(scope, sha256).try_exists()?;
        let uploads = self.uploads_named(scope, account, sha256)?;
        uploads.iter().filter(|path| !(is_named && has_extension(path, DONE))).try_for_each(|path| remove(path))
    }

    fn uploads_named(&self, scope: Scope, account: AccountId, sha256: FileHash) -> io::Result<Vec<PathBuf>> {
        let prefix = upload_prefix(scope, sha256);
        let mut paths = entries(&self.uploads_of(account))?;
        paths.retain(|path| name_of(path).starts_with(&prefix));
        Ok(paths)
    }

    /// Returns the sizes that the uploads of an account will have when they are complete.
    pub(super) fn unposted(&self, account: AccountId) -> io::Result<Vec<u64>> {
        Ok(entries(&self.uploads_of(account))?.iter().filter_map(|path| size_in_name(path)).collect())
    }

    /// Returns the files of which this node has begun a copy.
    pub(super) fn copies(&self) -> io::Result<Vec<(Scope, FileHash)>> {
        let parse = |path: &PathBuf| {
            let mut parts = name_of(path).split('.');
            let scope = parts.next()?;
            let scope = match scope.strip_prefix("avatar-") {
                Some(account) => Scope::Avatar(account.parse().ok()?),
                None => Scope::Conversation(scope.parse().ok()?),
            };
            Some((scope, parts.next()?.parse().ok()?))
        };
        Ok(entries(&self.uploads_of(Upload::NO_ACCOUNT))?.iter().filter_map(parse).collect())
    }

    /// Deletes the uploads that were neither written nor held for the time `after`.
    pub(super) fn expire_uploads(&self, after: Duration) -> io::Result<()> {
        for folder in entries(&self.root.join("uploads"))? {
            for path in entries(&folder)? {
                if size_in_name(&path).is_some() && age_of(&path)?.is_some_and(|age| age >= after) {
                    remove(&path)?;
                }
            }
            remove_if_empty(&folder);
        }
        Ok(())
    }

    // --- Posted files ---

    pub(super) fn has(&self, scope: Scope, file: FileRef) -> io::Result<bool> {
        Ok(existing(fs::metadata(self.path(scope, file.sha256)))?.is_some_and(|found| found.len() == file.size))
    }

    /// Reads up to `length` bytes of an upload. Returns no bytes if it does not exist.
    ///
    /// Only a node's own copy is read from the posted file. Otherwise an account that knows the
    /// hash could send any bytes, and the other nodes would copy the right ones into its upload.
    pub(super) fn read(&self, upload: Upload, offset: u64, length: usize) -> io::Result<Bytes> {
        let posted = (upload.account == Upload::NO_ACCOUNT).then(|| self.path(upload.scope, upload.file.sha256));
        for path in posted.into_iter().chain([PART, DONE].map(|state| self.upload_path(upload, state))) {
            let Some(file) = existing(File::open(path))? else { continue };
            let left = file.metadata()?.len().min(upload.file.size).saturating_sub(offset);
            let mut bytes = vec![0; usize::try_from(left).unwrap_or(CHUNK).min(length).min(CHUNK)];
            if !bytes.is_empty() {
                file.read_exact_at(&mut bytes, offset)?;
                return Ok(bytes.into());
            }
        }
        Ok(Bytes::new())
    }

    /// Deletes a posted file, and a damaged copy of it.
    pub(super) fn delete(&self, scope: Scope, sha256: FileHash) -> io::Result<()> {
        let path = self.path(scope, sha256);
        self.uncount(&path)?;
        remove(&path)?;
        remove(&path.with_extension(DAMAGED))
    }

    /// Renames a damaged file, so that it counts as missing. It may be the only copy, and most of
    /// its segments can still be decrypted.
    pub(super) fn set_aside(&self, scope: Scope, sha256: FileHash) -> io::Result<()> {
        let path = self.path(scope, sha256);
        self.uncount(&path)?;
        existing(fs::rename(&path, path.with_extension(DAMAGED))).map(drop)
    }

    fn uncount(&self, path: &Path) -> io::Result<()> {
        if let Some(found) = existing(fs::metadata(path))? {
            let mut usage = self.usage.lock();
            *usage = (usage.0.saturating_sub(1), usage.1.saturating_sub(found.len()));
        }
        Ok(())
    }

    /// Creates an empty posted file, for a restore.
    pub(super) fn create_posted(&self, scope: Scope, sha256: FileHash) -> io::Result<File> {
        create(&self.path(scope, sha256), |path| File::create(path))
    }

    /// Opens a posted file.
    pub(super) fn open(&self, scope: Scope, sha256: FileHash) -> io::Result<Option<File>> {
        existing(File::open(self.path(scope, sha256)))
    }

    /// Returns directories that together have all posted files, for [`Disk::files_in`].
    pub(super) fn shelves(&self) -> io::Result<Vec<PathBuf>> {
        let mut shelves = entries(&self.root.join("files"))?;
        shelves.push(self.root.join("avatars"));
        Ok(shelves)
    }

    /// Lists the files of one shard, or the avatars. Ignores names that a node does not give.
    pub(super) fn files_in(&self, shelf: &Path) -> io::Result<Vec<Found>> {
        let mut files = Vec::new();
        for folder in entries(shelf)? {
            let name = name_of(&folder);
            let scopes = [name.parse().ok().map(Scope::Conversation), name.parse().ok().map(Scope::Avatar)];
            let Some(scope) = scopes.into_iter().flatten().find(|scope| self.folder(*scope) == folder) else {
                continue;
            };
            for path in entries(&folder)? {
                let is_damaged = has_extension(&path, DAMAGED);
                let Ok(sha256) = name_of(&path).trim_end_matches(DAMAGED).trim_end_matches('.').parse() else {
                    continue;
                };
                let Some(found) = existing(fs::metadata(&path))? else { continue };
                let age = found.modified()?.elapsed().unwrap_or_default();
                files.push(Found { scope, file: FileRef { sha256, size: found.len() }, is_damaged, age });
            }
            remove_if_empty(&folder);
        }
        Ok(files)
    }

    /// Returns the time up to which hashing is done. `None` in a new or emptied directory.
    pub(super) fn hashed_until(&self) -> io::Result<Option<SystemTime>> {
        existing(fs::metadata(self.root.join(HASHED)))?.map(|found| found.modified()).transpose()
    }

    pub(super) fn set_hashed_until(&self, time: SystemTime) -> io::Result<()> {
        make_dir(&self.root)?;
        File::create(self.root.join(HASHED))?.set_modified(time)
    }
}

fn upload_prefix(scope: Scope, sha256: FileHash) -> String {
    match scope {
        Scope::Conversation(conversation) => format!("{conversation}.{sha256}."),
        Scope::Avatar(account) => format!("avatar-{account}.{sha256}."),
    }
}

fn size_in_name(path: &Path) -> Option<u64> {
    name_of(path).split('.').nth(2)?.parse().ok()
}

pub(super) fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

fn has_extension(path: &Path, extension: &str) -> bool {
    path.extension().is_some_and(|found| found == extension)
}

/// Turns the error for a missing file into `None`.
fn existing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        result => result.map(Some),
    }
}

pub(super) fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    existing(fs::read_dir(dir))?.into_iter().flatten().map(|entry| Ok(entry?.path())).collect()
}

fn age_of(path: &Path) -> io::Result<Option<Duration>> {
    existing(fs::metadata(path))?.map(|found| Ok(found.modified()?.elapsed().unwrap_or_default())).transpose()
}

fn touch(path: &Path) -> io::Result<()> {
    File::open(path)?.set_modified(SystemTime::now())
}

pub(super) fn remove(path: &Path) -> io::Result<()> {
    existing(fs::remove_file(path)).map(drop)
}

fn remove_if_empty(dir: &Path) {
    if age_of(dir).is_ok_and(|age| age > Some(EMPTY_FOR)) {
        // Fails if the directory is not empty.
        let _ = fs::remove_dir(dir);
    }
}

/// Creates a name with `make`, and the directories above it, so that they survive a loss of power.
fn create<T>(path: &Path, make: impl FnOnce(&Path) -> io::Result<T>) -> io::Result<T> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    make_dir(dir)?;
    let made = make(path)?;
    File::open(dir)?.sync_all()?;
    Ok(made)
}

fn make_dir(dir: &Path) -> io::Result<()> {
    // `create_dir_all` accepts a directory that another thread has just made.
    if dir.try_exists()? { Ok(()) } else { create(dir, |dir| fs::create_dir_all(dir)) }
}

fn hash_of(file: &File) -> io::Result<FileHash> {
    let mut hasher = Hasher::default();
    while hasher.read_from(file)? {}
    Ok(hasher.finish())
}

/// Computes the SHA-256 of a file, piece by piece.
pub(super) struct Hasher {
    context: Context,
    length: u64,
}

impl Default for Hasher {
    fn default() -> Self {
        Self { context: Context::new(&SHA256), length: 0 }
    }
}

impl Hasher {
    pub(super) fn update(&mut self, bytes: &[u8]) {
        self.context.update(bytes);
        self.length += bytes.len() as u64;
    }

    /// Hashes the next chunk of `file`. Returns false at its end.
    pub(super) fn read_from(&mut self, file: &File) -> io::Result<bool> {
        let mut chunk = vec![0; CHUNK];
        let length = file.read_at(&mut chunk, self.length)?;
        self.update(&chunk[..length]);
        Ok(length > 0)
    }

    pub(super) fn finish(self) -> FileHash {
        FileHash(self.context.finish().as_ref().try_into().unwrap_or_default())
    }
}
