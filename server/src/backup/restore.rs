//! Turns a backup into the directory of a node that is a cluster by itself.
//!
//! 1. Each partition is installed like a snapshot, with this node as its only voter. At its first
//!    start, the node begins each log after the snapshot.
//! 2. The directory forgets the old members, and is [reconciled](rove_core::backup::reconcile)
//!    with the partitions. It records the restore, so that clients notice it.
//! 3. `cluster.json` names this node alone. Without the file, the empty log would count as a new
//!    disk, and two empty nodes could form a cluster with it and outvote its data.
//! 4. The cluster gets a new certificate authority, so that no old node can connect.

use std::path::{Path, PathBuf};

use rove_core::apply_version::ApplyVersions;
use rove_core::backup::{Memory, Standing, Writer, reconcile};
use rove_core::cluster::formation::Record;
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::time_gap::{LastTime, TimeGap};
use rove_core::directory::{DirectoryRead as _, DirectoryTx as _, RestoreRow};
use rove_core::raft::{ConfState, Install, member_of};
use rove_protocol::ids::{NodeId, PartitionId};

use super::manifest::{Listed, Manifest, pieces};
use super::memory::FILE as MEMORY;
use super::patience::{Patience, may_pass};
use super::repository::{Entry, Repository};
use super::settings::{self, Placement};
use super::target::Target;
use super::{BackupError, Progress, Report, kill, now_ms, size, time};
use crate::config::{BackupSection, Config, MediaSection, portable};
use crate::interconnect::pki;
use crate::media::StoredFiles;
use crate::storage::damaged::{Store, StoreFiles};
use crate::storage::directory::DirectoryDb;
use crate::storage::formation::FormationFile;
use crate::storage::notes::{NoteFile, time_file};
use crate::storage::space::space_of;
use crate::storage::state::{StateDb, StateOptions};
use crate::tls;

const NODE: NodeId = NodeId(1);

pub(crate) struct Restored {
    pub(crate) entry: Entry,
    /// With paths that are relative to the directory.
    pub(crate) config: Config,
    pub(crate) pin: String,
    pub(crate) notes: Vec<String>,
}

/// Restores backup `number`, or the newest one. If the store fails, the work stays for the next
/// call. After any other error, the directory is as it was.
pub(crate) fn restore(
    repository: &Repository,
    number: Option<u64>,
    (placement, patience): (&Placement, &Patience),
    report: Report<'_>,
) -> Result<Restored, BackupError> {
    let (dir, entry) = (&placement.dir, repository.find(number)?);
    let manifest = repository.manifest(entry)?;
    if manifest.apply_version > ApplyVersions::THIS.highest {
        return Err(BackupError::Newer(manifest.release));
    }
    let (config, mut notes) = settings::restored(&manifest.settings, placement)?;
    let mut target = Target::check(dir, &config)?;
    // A restore of hours must not fail at its end.
    repository.check_whole(&manifest)?;
    let newest_ms = repository.find(None)?.time_ms;
    let memory = memory(repository, &config, newest_ms)?;

    target.begin(&format!("{:.8}", repository.key.fingerprint().to_string()), &entry.name())?;
    let (data_dir, mut media) = (dir.join(&config.data_dir), config.media.clone());
    media.resolve(dir);
    // The size of the compressed rows is not known, so only the files count.
    if media.bucket.is_none() && !target.continues {
        check_space(media.directory(&data_dir), manifest.file_bytes)?;
    }
    let identity = write_keys(&target, repository, &manifest, (placement, &config))?;
    for host in identity.lacks(placement.host.as_slice()) {
        notes.push(format!("cert.pem is not valid for {host}, so browsers refuse the web chat there"));
    }
    let progress = Progress { total_bytes: Some(manifest.state_bytes + manifest.file_bytes), ..Progress::default() };
    let mut restorer = Restorer { repository, manifest: &manifest, data_dir: &data_dir, patience, progress, report };
    let filled = restorer.conversations().and_then(|state| {
        restorer.files(&media)?;
        restorer.directory(&state, entry, newest_ms)
    });
    // All objects were there at the beginning, so a missing one may be a share that has gone away.
    if let Err(error @ (BackupError::Store { .. } | BackupError::Missing { .. })) = filled {
        target.keep();
        return Err(BackupError::Interrupted(error.to_string()));
    }
    filled?;
    found_cluster(dir, &data_dir, &config)?;
    let last = LastTime { sure_ms: newest_ms, used_ms: newest_ms };
    let noted = time_file(&data_dir).write(&last).and_then(|()| NoteFile::new(&data_dir, MEMORY).write(&memory));
    noted.map_err(BackupError::restore)?;
    target.finish(&portable::text(&config).map_err(BackupError::Restore)?)?;

    if TimeGap::new(Some(last), now_ms()).doubt(0).is_some_and(|doubt| doubt.is_long()) {
        notes.push(format!(
            "this machine's clock shows {}, far from the newest backup. If it is wrong, set it before the start. If \
             it is right, run `rove-server cluster accept-time` after the start",
            time(now_ms())
        ));
    }
    if manifest.alone {
        notes.push("a node wrote this backup without a majority: it lacks what only the other nodes had".to_owned());
    }
    if manifest.missing_files > 0 {
        notes.push(format!("the backup lacks {} files", manifest.missing_files));
    }
    Ok(Restored { entry, config, pin: identity.pin(), notes })
}

fn check_space(path: PathBuf, needed: u64) -> Result<(), BackupError> {
    let free = space_of(&path).map_err(BackupError::file(&path))?.free;
    if free < needed {
        Err(BackupError::TargetTooSmall { path, free: size(free), needed: size(needed) })
    } else {
        Ok(())
    }
}

/// Returns what the restored cluster remembers. A rehearsal has no claim to the backups.
fn memory(repository: &Repository, config: &Config, newest_ms: u64) -> Result<Memory, BackupError> {
    if config.rehearsal {
        return Ok(Memory { data: rand::random(), ..Memory::default() });
    }
    let every_s = repository.policy()?.map_or(BackupSection::default().every_s, |policy| policy.every_s);
    let (standing, url, since_ms) = (Standing::Restored, repository.url(), now_ms());
    let writer = Writer { standing, url, every_s, since_ms, newest_ms, ..Writer::default() };
    Ok(Memory { data: repository.header()?.data, writers: [(NODE, writer)].into() })
}

/// Writes the keys of the old cluster, and returns its certificate. A rehearsal gets none of them:
/// with another pin, no client can take it for its cluster.
fn write_keys(
    target: &Target,
    repository: &Repository,
    manifest: &Manifest,
    (Placement { dir, host, .. }, config): (&Placement, &Config),
) -> Result<tls::Identity, BackupError> {
    let (cert, key) = (dir.join(&config.tls_cert), dir.join(&config.tls_key));
    if config.rehearsal {
        tls::make_development_certificate(&cert, &key, host.as_deref()).map_err(BackupError::restore)?;
    } else {
        let shared = portable::unpack(&manifest.settings_files).map_err(BackupError::Restore)?;
        shared.iter().try_for_each(|(name, content)| target.write(name, content))?;
        repository.key.write(&dir.join("backup.key"))?;
    }
    tls::with_names(&cert, &key, host.as_slice()).map_err(BackupError::restore)
}

fn found_cluster(dir: &Path, data_dir: &Path, config: &Config) -> Result<(), BackupError> {
    kill::step();
    let (file, _) = FormationFile::open(data_dir).map_err(BackupError::restore)?;
    let map = MemberMap::founded(&[(NODE, file.store())].into(), config.partitions);
    file.save(&Record { map: Some(map), ..Record::default() }).map_err(BackupError::restore)?;
    let name = config.cluster.as_ref().map_or("", |cluster| &cluster.name);
    pki::make_authority(&dir.join("ca"), name).map_err(BackupError::restore)?;
    kill::step();
    pki::make_node(&dir.join("ca"), NODE, dir, pki::NODE_DAYS).map(drop).map_err(BackupError::restore)
}

/// Returns the snapshot that a state with this applied index comes from. No old node takes part, so
/// the terms begin again.
fn snapshot_at(index: u64) -> Install {
    Install { index, term: 1, conf_state: ConfState { voters: vec![member_of(NODE, 0)], ..ConfState::default() } }
}

struct Restorer<'a, 'r> {
    repository: &'a Repository,
    manifest: &'a Manifest,
    data_dir: &'a Path,
    patience: &'a Patience,
    progress: Progress,
    report: Report<'r>,
}

impl Restorer<'_, '_> {
    fn conversations(&mut self) -> Result<StateDb, BackupError> {
        let (repository, partitions) = (self.repository, &self.manifest.partitions);
        let path = StoreFiles::of(self.data_dir, Store::Conversations).path();
        let state = StateDb::open(&path, &StateOptions::default()).map_err(BackupError::restore)?;
        for (partition, number) in partitions.iter().zip(1..) {
            self.progress.step = format!("restoring partition {number} of {}", partitions.len());
            if state.installed(PartitionId(number)).map_err(BackupError::restore)?.is_some() {
                // The manifest has no size for a single partition.
                self.progress.total_bytes = None;
                continue;
            }
            let staging = state.stage(PartitionId(number)).map_err(BackupError::restore)?;
            for chunk in repository.read_all(partition.chunks.iter().copied()) {
                let chunk = chunk?;
                state.stage_chunk(&staging, &chunk).map_err(BackupError::restore)?;
                self.passed(chunk.len() as u64);
            }
            kill::step();
            let applied = state.staged_applied(&staging).map_err(BackupError::restore)?;
            state.install(&staging, &snapshot_at(applied)).map_err(BackupError::restore)?;
        }
        Ok(state)
    }

    fn directory(&mut self, state: &StateDb, entry: Entry, newest_ms: u64) -> Result<(), BackupError> {
        let (repository, manifest) = (self.repository, self.manifest);
        "restoring the directory".clone_into(&mut self.progress.step);
        let path = StoreFiles::of(self.data_dir, Store::Directory).path();
        let mut database = DirectoryDb::open(&path).map_err(BackupError::restore)?;
        let mut staged = database.files().stage().map_err(BackupError::restore)?;
        for piece in repository.read_all(manifest.directory.iter().copied()) {
            let piece = piece?;
            staged.write(&piece).map_err(BackupError::restore)?;
            self.passed(piece.len() as u64);
        }
        let adopt = || -> Result<(), Box<dyn std::error::Error>> {
            let applied = staged.applied()?;
            database.install(staged, &snapshot_at(applied))?;
            kill::step();
            let mut rows = database.begin()?;
            rows.forget_members()?;
            let blocked = rows.blocked()?;
            reconcile(&mut rows, &blocked, state, manifest.partitions.len().try_into()?)?;
            // Clients refuse a restore with a lower time than the one they know.
            let after_ms = rows.restore()?.map_or(0, |last| last.restored_ms).max(newest_ms);
            let restored_ms = if now_ms() > after_ms { now_ms() } else { after_ms + rand::random_range(1..1_000) };
            rows.put_restore(&RestoreRow { restored_ms, backup_ms: entry.time_ms })?;
            rows.commit()?;
            database.checkpoint()?.ok_or("another program reads the directory")?;
            Ok(())
        };
        adopt().map_err(BackupError::restore)
    }

    fn files(&mut self, media: &MediaSection) -> Result<(), BackupError> {
        let (repository, manifest) = (self.repository, self.manifest);
        "restoring files".clone_into(&mut self.progress.step);
        let files = StoredFiles::open(media, self.data_dir).map_err(BackupError::Restore)?;
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(BackupError::restore)?;
        for list in &manifest.file_lists {
            let mut wanted = Vec::new();
            for listed in repository.file_list(*list)? {
                let ask = |_| async { Some(files.is_in_bucket(listed.scope, listed.file).await) };
                let is_in_bucket = runtime.block_on(self.patience.repeat(|error: &String| may_pass(error), ask));
                let failed = |why| BackupError::Store { url: "media.bucket".to_owned(), why };
                if is_in_bucket.transpose().map_err(failed)? == Some(true)
                    || files.is_on_disk(listed.scope, listed.file)
                {
                    self.passed(listed.file.size);
                } else {
                    wanted.push(listed);
                }
            }
            let mut contents = repository.read_all(repository.pieces_of(&wanted));
            for Listed { scope, file } in wanted.iter().copied() {
                let failed = BackupError::file(self.data_dir);
                let mut new = files.create(scope, file).map_err(&failed)?;
                for (_, piece) in pieces(file).zip(&mut contents) {
                    let piece = piece?;
                    new.write(&piece).map_err(&failed)?;
                    self.passed(piece.len() as u64);
                }
                kill::step();
                new.finish().map_err(&failed)?;
            }
        }
        Ok(())
    }

    fn passed(&mut self, bytes: u64) {
        self.progress.bytes += bytes;
        (self.report)(&self.progress);
    }
}
