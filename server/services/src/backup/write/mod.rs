//! Writes one backup.
//!
//! 1. The conversations catch up with their leaders, and are captured: here, or by `cutters`.
//! 2. The directory catches up and is copied. So it has every account that a conversation names.
//! 3. The files that the captured rows name are written first, because their owners can still
//!    delete them.
//! 4. The rows and the directory are written. An object that exists is not written again, and
//!    the rows of an unchanged chunk are not read.
//! 5. The directory and all objects are checked, and the manifest makes the backup exist.
//! 6. Expired backups are deleted.
//!
//! A backup has rows, and not the files of RocksDB: those contain deleted text, and change
//! completely within days.

mod partitions;

use std::collections::HashSet;
use std::time::Instant;

use ring::digest::{self, SHA256};
use rove_core::backup::{Rereading, ends_chunk};
use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::{DirectoryError, DirectoryMachine, DirectoryRead as _};
use rove_core::media::Scope;
use rove_protocol::ids::{AccountId, PartitionId};
use rove_server_node::storage::directory::DirectoryCopy;
use rove_server_node::storage::stores::Stores;
use serde::{Deserialize, Serialize};

use super::capture::{After, Captured, Pace};
use super::cutters::{self, Order, Reply, Terms};
use super::key::ObjectId;
use super::manifest::{FORMAT, Listed, Manifest, Partition, pieces};
use super::memory::Remembered;
use super::ownership::Claimant;
use super::repository::{Repository, name_of};
use super::source::{Absent, Source};
use super::turn::Turn;
use super::{BackupError, Progress, Report, Summary};
use crate::config::{BackupSection, Config, portable};

/// The size of a piece of the directory. SQLite changes pages in place, so fixed pieces suffice.
const DIRECTORY_PIECE: usize = 64 << 10;
/// The average size of a list of files: 300 files. A new file changes one list.
const FILE_LIST: usize = 16 << 10;
/// Existing objects that each backup reads beside those that are due, on average. So a store that
/// damages many objects is noticed at once.
const SAMPLED: usize = 8;
/// A backup fails if this many files are unavailable. Each costs a second or more, and the cause
/// is then not the file.
const UNAVAILABLE_FILES: u64 = 32;

/// The body of `POST /v1/backup/run`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Request {
    /// Backs up what this node has, without the other nodes.
    pub alone: bool,
    /// Reads the whole state, and every object that the backup shares with earlier ones. Replaces
    /// damaged objects.
    pub repair: bool,
    /// Gives up the backups whose manifests are missing, so that their objects are deleted.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub forget_missing: bool,
}

/// Writes a backup, and deletes the expired ones.
pub(super) fn back_up(
    repository: &Repository,
    (config, section, memory): (&Config, &BackupSection, &Remembered),
    (source, stores): (&Source<'_>, &Stores),
    request: Request,
    report: Report<'_>,
) -> Result<Summary, BackupError> {
    let began = Instant::now();
    let mut turn = Turn::begin(repository, &Claimant::new(section, &config.data_dir, memory))?;
    let earlier = std::mem::replace(&mut turn.catalog.lines, section.lines.values.clone());
    let unset = turn.set_policy(section.policy(), &[section.lines.unchanged(&earlier), section.unset.clone()].concat());
    let time_ms = source.time().now_ms;
    if request.forget_missing {
        turn.forget_missing()?;
    }
    let previous = match turn.newest().map(|newest| repository.manifest(newest)) {
        Some(Err(error)) if error.is_damage() => Manifest::default(),
        previous => previous.transpose()?.unwrap_or_default(),
    };
    let (settings, settings_files) = portable::pack(&config.without_proxy_password()).map_err(BackupError::Source)?;
    let release = config.release.version.to_owned();
    let mut writer = Writer {
        repository,
        source,
        request,
        existing: repository.objects()?,
        rereading: Rereading::between(turn.newest().map_or(time_ms, |newest| newest.time_ms), time_ms),
        pace: matches!(source, Source::Running { .. }).then(|| Pace::new(section.mb_per_s)),
        manifest: Manifest {
            format: FORMAT,
            release,
            alone: request.alone,
            settings,
            settings_files,
            ..Manifest::default()
        },
        list: Vec::new(),
        unavailable: 0,
        summary: Summary { time_ms, ..Summary::default() },
        progress: Progress::default(),
        report,
    };
    let terms = Terms { alone: request.alone, names: repository.key.names.secret, mb_per_s: section.mb_per_s };
    let written = writer.everything(stores, &previous, &terms).and(repository.store.finish_puts());
    writer.begin("checking the objects, and deleting expired backups".to_owned());
    let Writer { manifest, mut summary, existing, .. } = writer;
    drop(existing);
    let written = written.and_then(|()| turn.complete(time_ms, &manifest));
    if let Err(BackupError::Full(_) | BackupError::DiskLow) = written {
        // After other errors the objects stay, so that the next attempt continues with them.
        _ = turn.prune(source.time());
    }
    let (entry, manifest_bytes) = written?;
    summary.written_bytes += manifest_bytes;
    memory.written(section, source.time().now_ms).map_err(BackupError::Memory)?;
    match turn.prune(source.time()) {
        Ok(pruned) => summary.pruned = pruned,
        Err(error) => summary.prune_error = Some(error.to_string()),
    }
    if let Some((key, value)) = unset.first() {
        let why = format!("backup.{key} is not set, so it stays {value}; write the value that you want");
        summary.prune_error.get_or_insert(why);
    }
    summary.doubts_clock = !source.time().is_sure;
    let Manifest { state_bytes, files, file_bytes, missing_files, .. } = manifest;
    let took_ms = began.elapsed().as_millis().try_into().unwrap_or(u64::MAX);
    Ok(Summary { number: entry.number, took_ms, state_bytes, files, file_bytes, missing_files, ..summary })
}

fn unreadable_directory(error: DirectoryError) -> BackupError {
    match error {
        DirectoryError::Corrupt(reason) => BackupError::Source(format!(
            "the directory is damaged: {reason}. No backup was written. Check the disk. A running node of a cluster \
             repairs itself, so try again then. A single node needs an earlier backup"
        )),
        error => BackupError::unreadable(error),
    }
}

struct Writer<'a, 'r> {
    repository: &'a Repository,
    source: &'a Source<'a>,
    request: Request,
    existing: HashSet<ObjectId>,
    rereading: Rereading,
    /// `None` if no client waits for the node.
    pace: Option<Pace>,
    manifest: Manifest,
    /// The open list of files.
    list: Vec<u8>,
    unavailable: u64,
    summary: Summary,
    progress: Progress,
    report: Report<'r>,
}

impl Writer<'_, '_> {
    fn everything(&mut self, stores: &Stores, previous: &Manifest, terms: &Terms) -> Result<(), BackupError> {
        let alone = self.request.alone;
        self.begin("capturing the state".to_owned());
        self.source.check(alone)?;
        let (own, mut cutters) = cutters::choose(self.source, stores, terms)?;
        if !alone {
            // Also the thin replicas: their rows tell whether an unreadable file was deleted.
            self.source.catch_up_conversations(&(1..=stores.partitions).map(PartitionId).collect::<Vec<_>>())?;
        }
        let snapshot = stores.state.snapshot_for_backup(&own);
        let captured = Captured::new(&snapshot, stores, &own, alone)?;
        if !alone {
            self.source.catch_up_directory()?;
        }
        let (directory, avatars) = self.capture_directory(stores)?;
        let versions = cutters.iter().map(|cutter| cutter.apply_version).chain([captured.apply_version()?]);
        self.manifest.apply_version = versions.fold(self.manifest.apply_version, u16::max);

        self.begin("copying files".to_owned());
        avatars.into_iter().try_for_each(|avatar| self.file(avatar))?;
        for partition in (1..=stores.partitions).map(PartitionId) {
            match cutters.iter_mut().find(|cutter| cutter.partitions.contains(&partition)) {
                None => self.files(|after| captured.files(partition, after))?,
                Some(cutter) => self.files(|after| {
                    cutter.order(&Order::Files { partition, after })?;
                    let Reply::Files(page) = cutter.reply()? else { return Err(cutter.unexpected()) };
                    Ok(page)
                })?,
            }
        }
        self.end_list()?;
        self.manifest.partitions = vec![Partition::default(); stores.partitions.into()];
        self.partitions((&captured, &own), cutters, previous)?;
        self.begin("copying the directory".to_owned());
        for number in 0.. {
            let Some(piece) = directory.chunk(number, DIRECTORY_PIECE).map_err(BackupError::unreadable)? else { break };
            let id = self.chunk(&piece)?;
            self.manifest.directory.push(id);
            self.manifest.state_bytes += piece.len() as u64;
            self.summary.read_bytes += piece.len() as u64;
        }
        // Only now, because the copy can be damaged while it waits on the disk.
        self.begin("checking the directory".to_owned());
        let is_checked = directory.check(|| self.source.stopped().is_none()).map_err(unreadable_directory)?;
        if is_checked { Ok(()) } else { Err(BackupError::Stopped) }
    }

    /// Returns a copy of the directory, and the avatars that it names.
    fn capture_directory(&mut self, stores: &Stores) -> Result<(DirectoryCopy, Vec<Listed>), BackupError> {
        let source = self.source;
        let alone = self.request.alone;
        if let Some(reason) = stores.directory.damage().reason() {
            return Err(unreadable_directory(DirectoryError::Corrupt(reason.to_owned())));
        }
        let capture = stores.directory.capture().map_err(unreadable_directory)?;
        let entries = if alone {
            stores.unapplied(DIRECTORY, capture.applied()).map_err(BackupError::Source)?
        } else {
            Vec::new()
        };
        if capture.applied() == 0 && entries.is_empty() {
            return Err(BackupError::unreadable("the node has never been part of a running cluster"));
        }
        let copy = capture.copy(|| source.check(alone).is_ok()).map_err(unreadable_directory)?;
        source.check(alone)?;
        let copy = copy.ok_or(BackupError::DiskLow)?;
        let changed = copy.change(|rows| {
            let mut machine = DirectoryMachine::load(rows)?;
            entries.iter().try_for_each(|entry| machine.apply(rows, entry.index, &entry.data, &mut Vec::new()))?;
            Ok((machine.apply_version(), rows.avatars(AccountId(0), usize::MAX)?))
        });
        let (apply_version, avatars) = changed.map_err(unreadable_directory)?;
        self.manifest.apply_version = apply_version;
        Ok((copy, avatars.into_iter().map(|(account, file)| Listed { scope: Scope::Avatar(account), file }).collect()))
    }

    fn files(&mut self, mut page: impl FnMut(After) -> Result<Vec<Listed>, BackupError>) -> Result<(), BackupError> {
        let mut after = None;
        loop {
            let page = page(after)?;
            let Some(Listed { scope: Scope::Conversation(id), file }) = page.last() else { return Ok(()) };
            after = Some((*id, file.sha256));
            page.into_iter().try_for_each(|listed| self.file(listed))?;
        }
    }

    /// Adds a file to the backup, if it can be read.
    fn file(&mut self, listed: Listed) -> Result<(), BackupError> {
        if let Err(absent) = self.copy_file(listed)? {
            self.manifest.missing_files += u64::from(absent != Absent::Deleted);
            self.unavailable += u64::from(absent == Absent::Unavailable);
            return if self.unavailable < UNAVAILABLE_FILES { Ok(()) } else { Err(BackupError::FilesUnavailable) };
        }
        self.manifest.files += 1;
        self.manifest.file_bytes += listed.file.size;
        let entry = listed.encode();
        self.list.extend(&entry);
        if ends_chunk(&entry, entry.len(), self.list.len(), FILE_LIST) { self.end_list() } else { Ok(()) }
    }

    fn end_list(&mut self) -> Result<(), BackupError> {
        let list = std::mem::take(&mut self.list);
        if !list.is_empty() {
            let id = self.chunk(&list)?;
            self.manifest.file_lists.push(id);
        }
        Ok(())
    }

    /// Writes the pieces of a file that the repository lacks.
    ///
    /// The name of a piece promises its content to all later backups. So the whole file is hashed
    /// before a piece is written, and a file of several pieces is read twice.
    fn copy_file(&mut self, Listed { scope, file }: Listed) -> Result<Result<(), Absent>, BackupError> {
        let mut lacking = HashSet::new();
        for piece in pieces(file) {
            if self.lacks(self.repository.key.name_of_piece(file, piece.start))? {
                lacking.insert(piece.start);
            }
        }
        if lacking.is_empty() {
            return Ok(Ok(()));
        }
        let mut whole = digest::Context::new(&SHA256);
        let mut checked = Vec::new();
        let mut last = Vec::new();
        for piece in pieces(file) {
            last = match self.source.read(scope, file, piece.clone(), self.request.alone)? {
                Ok(bytes) => bytes,
                Err(absent) => return Ok(Err(absent)),
            };
            whole.update(&last);
            checked.extend(lacking.contains(&piece.start).then(|| (piece, xxhash_rust::xxh3::xxh3_128(&last))));
            self.passed(last.len())?;
        }
        if whole.finish().as_ref() != file.sha256.0 {
            return Ok(Err(Absent::Lost));
        }
        for (piece, checksum) in checked {
            let id = self.repository.key.name_of_piece(file, piece.start);
            if piece.end == file.size {
                self.put(id, &last, false)?;
                continue;
            }
            match self.source.read(scope, file, piece, self.request.alone)? {
                Ok(bytes) if xxhash_rust::xxh3::xxh3_128(&bytes) == checksum => {
                    self.put(id, &bytes, false)?;
                    self.passed(bytes.len())?;
                }
                other => return Ok(Err(other.err().unwrap_or(Absent::Lost))),
            }
        }
        Ok(Ok(()))
    }

    fn chunk(&mut self, content: &[u8]) -> Result<ObjectId, BackupError> {
        let id = self.repository.key.name_of_chunk(content);
        if self.lacks(id)? {
            self.put(id, content, true)?;
        }
        self.passed(content.len()).map(|()| id)
    }

    /// Returns whether an object must be written. Reads a share of those that exist.
    fn lacks(&mut self, id: ObjectId) -> Result<bool, BackupError> {
        if !self.existing.contains(&id) {
            return Ok(true);
        }
        let is_due = self.request.repair || self.rereading.includes(id.into());
        if !is_due && rand::random_range(0..self.existing.len()) >= SAMPLED {
            return Ok(false);
        }
        // This backup may have begun to write the same content.
        self.repository.store.finish_puts()?;
        match self.repository.read(id) {
            Err(error) if error.is_damage() => {
                self.existing.remove(&id);
                self.summary.repaired += 1;
                Ok(true)
            }
            read => self.passed(read?.len()).map(|()| false),
        }
    }

    fn put(&mut self, id: ObjectId, content: &[u8], compress: bool) -> Result<(), BackupError> {
        let name = name_of(id);
        let sealed = self.repository.key.seal(&name, content, compress);
        self.summary.written_bytes += sealed.len() as u64;
        self.existing.insert(id);
        self.repository.store.begin_put(&name, sealed)
    }

    fn begin(&mut self, step: String) {
        self.progress.step = step;
        (self.report)(&self.progress);
    }

    /// Counts bytes that were read, and waits as long as the pace demands.
    fn passed(&mut self, bytes: usize) -> Result<(), BackupError> {
        self.progress.bytes += bytes as u64;
        (self.report)(&self.progress);
        if let Some(pace) = &mut self.pace {
            pace.wait(bytes as u64);
        }
        self.source.check(self.request.alone)
    }
}
