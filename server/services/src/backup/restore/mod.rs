//! Turns a backup into the directory of a node of a new cluster.
//!
//! 1. Each partition is installed like a snapshot, with the voters of the new cluster. At its first
//!    start, the node begins each log after the snapshot. A thin replica gets no history or files.
//! 2. The [journal](rove_core::backup::journal) ends the access that has ended since the backup.
//! 3. The directory forgets the old members and the refresh tokens, and is
//!    [reconciled](rove_core::backup::reconcile) with the partitions. It records the restore, so
//!    that clients notice it.
//! 4. `cluster.json` names the new nodes. Without the file, the empty log would count as a new
//!    disk, and two empty nodes could form a cluster with it and outvote its data.
//! 5. The cluster gets a new certificate authority, so that no old node can connect.

mod files;
mod journal;

use std::path::{Path, PathBuf};

use rove_core::apply_version::{ApplyVersions, WITH_SAFE_DEFAULTS, WITH_SPREAD};
use rove_core::backup::{Memory, Standing, Writer, reconcile};
use rove_core::cluster::formation::Record;
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::cluster::time_gap::{LastTime, TimeGap};
use rove_core::directory::{DirectoryRead as _, DirectoryTx as _, RestoreRow};
use rove_core::raft::{ConfState, Install};
use rove_protocol::ids::PartitionId;
use rove_server_node::interconnect::pki;
use rove_server_node::storage::damaged::{Store, StoreFiles};
use rove_server_node::storage::directory::DirectoryDb;
use rove_server_node::storage::formation::FormationFile;
use rove_server_node::storage::notes::{NoteFile, time_file};
use rove_server_node::storage::space::space_of;
use rove_server_node::storage::state::{StateDb, StateOptions};
use rove_server_node::tls;

use super::founding::{FIRST, Founding};
use super::journal::Extent;
use super::manifest::Manifest;
use super::memory::FILE as MEMORY;
use super::repository::{Entry, Repository};
use super::retry_policy::RetryPolicy;
use super::settings::{self, Placement};
use super::target::Target;
use super::{BackupError, Progress, Report, kill, now_ms, size, time};
use crate::config::{BackupSection, Config, Written, portable};

pub struct Restored {
    pub entry: Entry,
    /// With paths that are relative to the directory.
    pub config: Config,
    pub pin: String,
    pub notes: Vec<String>,
    /// For the other nodes, if this is the first of several.
    pub tokens: Vec<String>,
}

/// Restores backup `number`, or the newest one. If the store fails, the work stays for the next
/// call. After any other error, the directory is as it was.
pub fn restore(
    repository: &Repository,
    number: Option<u64>,
    (placement, retry_policy): (&Placement, &RetryPolicy),
    report: Report<'_>,
) -> Result<Restored, BackupError> {
    let dir = &placement.dir;
    let founding = &placement.founding;
    let (entry, manifest) = find(repository, number, founding)?;
    let (config, mut notes) = settings::restored(&manifest.settings, placement)?;
    let mut target = Target::check(dir, &config)?;
    // A restore of hours must not fail at its end.
    let listed = repository.check_state(&manifest)?;
    let extent = journal::prepare(repository, entry, founding)?;
    let newest_ms = repository.find(None)?.time_ms;
    let memory = memory(repository, &config, newest_ms)?;

    target.begin(&format!("{:.8}", repository.key.fingerprint().to_string()), &work_name(entry, founding, extent))?;
    let data_dir = dir.join(&config.data_dir);
    let mut media = config.media.clone();
    media.resolve(dir);
    // The size of the compressed rows is not known, so only the files count.
    if media.bucket.is_none() && !target.continues && !founding.is_spread() {
        check_space(media.directory(&data_dir), manifest.file_bytes)?;
    }
    let identity = write_keys(&target, repository, &manifest, (placement, &config))?;
    for host in identity.lacks(placement.host.as_slice()) {
        notes.push(format!("cert.pem is not valid for {host}, so browsers refuse the web chat there"));
    }
    let total_bytes = (!founding.is_spread()).then_some(manifest.state_bytes + manifest.file_bytes);
    let progress = Progress { total_bytes, ..Progress::default() };
    let map = founding.map(config.partitions);
    let manifest = &manifest;
    let data_dir = data_dir.as_path();
    let mut restorer =
        Restorer { repository, manifest, data_dir, founding, extent, map, retry_policy, progress, report };
    let filled = restorer.conversations().and_then(|state| {
        notes.extend(restorer.files(&media, &listed)?);
        restorer.directory(&state, entry, newest_ms, &mut notes)
    });
    // A missing object was there at the beginning, so its share may have gone away.
    if let Err(error @ (BackupError::Store { .. } | BackupError::Missing { .. })) = filled {
        target.keep();
        return Err(BackupError::Interrupted(error.to_string()));
    }
    let restored_ms = filled?;
    found_cluster(dir, data_dir, &config, founding)?;
    let own =
        if founding.first.is_none() { config.cluster.iter().flat_map(|cluster| &cluster.peers).next() } else { None };
    let tokens =
        own.map(|own| founding.tokens(&repository.key, (entry, restored_ms, extent), (&own.address, &dir.join("ca"))));
    let tokens = tokens.transpose()?.unwrap_or_default();
    let last = LastTime { sure_ms: newest_ms, used_ms: newest_ms };
    let noted = time_file(data_dir).write(&last).and_then(|()| NoteFile::new(data_dir, MEMORY).write(&memory));
    noted.map_err(BackupError::restore)?;
    if manifest.apply_version >= WITH_SAFE_DEFAULTS {
        Written::without_upgrade().store(data_dir).map_err(BackupError::restore)?;
    }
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
    Ok(Restored { entry, config, pin: identity.pin(), notes, tokens })
}

/// Names the work of a restore. That for another place in the cluster cannot be continued, nor that
/// with another journal than the other nodes get.
fn work_name(entry: Entry, founding: &Founding, extent: Option<Extent>) -> String {
    let place =
        if founding.nodes > 1 { format!(", node {} of {}", founding.node, founding.nodes) } else { String::new() };
    format!("{}{place}, journal {:?} {:x}", entry.name(), founding.journal, extent.unwrap_or_default().digest)
}

/// Returns the backup that the first node has restored, or else backup `number`.
fn find(repository: &Repository, number: Option<u64>, founding: &Founding) -> Result<(Entry, Manifest), BackupError> {
    let entry = repository.find(founding.first.as_ref().map(|first| first.backup).or(number))?;
    if founding.first.as_ref().is_some_and(|first| first.backup_ms != entry.time_ms) {
        return Err(BackupError::Token);
    }
    let manifest = repository.manifest(entry)?;
    if manifest.apply_version > ApplyVersions::THIS.highest {
        return Err(BackupError::Newer(manifest.release));
    }
    if founding.is_spread() && manifest.apply_version < WITH_SPREAD {
        return Err(BackupError::restore(
            "its release could not spread the history. Restore it to at most three nodes, add the others, and run \
             `rove-server cluster spread`",
        ));
    }
    Ok((entry, manifest))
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
    let standing = Standing::Restored;
    let url = repository.url();
    let since_ms = now_ms();
    let writer = Writer { standing, url, every_s, since_ms, newest_ms, ..Writer::default() };
    Ok(Memory { data: repository.header()?.data, writers: [(FIRST, writer)].into() })
}

/// Writes the keys of the old cluster, and returns its certificate. A rehearsal gets none of them:
/// with another pin, no client can take it for its cluster.
fn write_keys(
    target: &Target,
    repository: &Repository,
    manifest: &Manifest,
    (Placement { dir, host, .. }, config): (&Placement, &Config),
) -> Result<tls::Identity, BackupError> {
    let cert = dir.join(&config.tls_cert);
    let key = dir.join(&config.tls_key);
    if config.rehearsal {
        tls::make_development_certificate(&cert, &key, host.as_deref()).map_err(BackupError::restore)?;
    } else {
        let mut shared = portable::unpack(&manifest.settings_files).map_err(BackupError::Restore)?;
        // Devices forget a key that the cluster has replaced. A damaged newest backup has no key.
        let newest = repository.settings_files().unwrap_or_default();
        let key_of =
            |files: &[(&str, Vec<u8>)]| files.iter().find(|(name, _)| *name == "key.pem").map(|key| key.1.clone());
        if key_of(&newest).is_some_and(|key| Some(key) != key_of(&shared)) {
            let is_for_clients = |name: &str| ["cert.pem", "key.pem"].contains(&name);
            shared.retain(|(name, _)| !is_for_clients(name));
            shared.extend(newest.into_iter().filter(|(name, _)| is_for_clients(name)));
        }
        shared.iter().try_for_each(|(name, content)| target.write(name, content))?;
        repository.key.write(&dir.join("backup.key"))?;
    }
    tls::with_names(&cert, &key, host.as_slice()).map_err(BackupError::restore)
}

fn found_cluster(dir: &Path, data_dir: &Path, config: &Config, founding: &Founding) -> Result<(), BackupError> {
    kill::step();
    let record = Record { map: Some(founding.map(config.partitions)), ..Record::default() };
    FormationFile::create(data_dir, founding.store(founding.node), &record).map_err(BackupError::restore)?;
    let name = config.cluster.as_ref().map_or("", |cluster| &cluster.name);
    founding.write_authority(&dir.join("ca"), name).map_err(BackupError::restore)?;
    kill::step();
    pki::make_node(&dir.join("ca"), founding.node, dir, pki::NODE_DAYS).map(drop).map_err(BackupError::restore)
}

struct Restorer<'a, 'r> {
    repository: &'a Repository,
    manifest: &'a Manifest,
    data_dir: &'a Path,
    founding: &'a Founding,
    extent: Option<Extent>,
    map: MemberMap,
    retry_policy: &'a RetryPolicy,
    progress: Progress,
    report: Report<'r>,
}

impl Restorer<'_, '_> {
    /// Returns the snapshot that a state with this applied index comes from. No old node takes
    /// part, so the terms begin again.
    fn snapshot_at(&self, partition: PartitionId, index: u64) -> Install {
        let voters = self.map.wanted(partition).collect();
        let learners = self.map.learners(partition).collect();
        Install { index, term: 1, conf_state: ConfState { voters, learners, ..ConfState::default() } }
    }

    fn votes_in(&self, partition: PartitionId) -> bool {
        self.map.placement.has(partition, self.founding.node)
    }

    fn conversations(&mut self) -> Result<StateDb, BackupError> {
        let repository = self.repository;
        let partitions = &self.manifest.partitions;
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
            let is_thin = !self.votes_in(PartitionId(number));
            let chunks = match &partition.unlayered {
                Some(unlayered) if is_thin => unlayered,
                _ => &partition.chunks,
            };
            for chunk in repository.read_all(chunks.iter().copied()) {
                let chunk = chunk?;
                let staged =
                    if is_thin { state.stage_shared(&staging, &chunk) } else { state.stage_chunk(&staging, &chunk) };
                staged.map_err(BackupError::restore)?;
                self.passed(chunk.len() as u64);
            }
            kill::step();
            let applied = state.staged_applied(&staging).map_err(BackupError::restore)?;
            state.install(&staging, &self.snapshot_at(PartitionId(number), applied)).map_err(BackupError::restore)?;
        }
        Ok(state)
    }

    /// Returns the time of the restore. Given that, the directory is the same on every machine.
    fn directory(
        &mut self,
        state: &StateDb,
        entry: Entry,
        newest_ms: u64,
        notes: &mut Vec<String>,
    ) -> Result<u64, BackupError> {
        let repository = self.repository;
        let manifest = self.manifest;
        "restoring the directory".clone_into(&mut self.progress.step);
        let path = StoreFiles::of(self.data_dir, Store::Directory).path();
        let mut database = DirectoryDb::open(&path).map_err(BackupError::restore)?;
        let mut staged = database.files().stage().map_err(BackupError::restore)?;
        for piece in repository.read_all(manifest.directory.iter().copied()) {
            let piece = piece?;
            staged.write(&piece).map_err(BackupError::restore)?;
            self.passed(piece.len() as u64);
        }
        let applied = staged.applied().map_err(BackupError::restore)?;
        database.install(staged, &self.snapshot_at(DIRECTORY, applied)).map_err(BackupError::restore)?;
        kill::step();
        let mut rows = database.begin().map_err(BackupError::restore)?;
        // Clients refuse a restore with a lower time than the one they know.
        let after_ms = rows.restore().map_err(BackupError::restore)?.map_or(0, |last| last.restored_ms).max(newest_ms);
        let restored_ms = if now_ms() > after_ms { now_ms() } else { after_ms + rand::random_range(1..1_000) };
        let restored_ms = self.founding.first.as_ref().map_or(restored_ms, |first| first.restored_ms);
        notes.extend(self.journal((state, &mut rows), entry, restored_ms)?);
        let adopt = || -> Result<(), Box<dyn std::error::Error>> {
            rows.forget_members()?;
            rows.forget_refresh_tokens()?;
            if let Some(policy) = rows.policy()?.without_plans() {
                rows.put_policy(&policy)?;
            }
            let blocked = rows.blocked()?;
            reconcile(&mut rows, &blocked, state, manifest.partitions.len().try_into()?)?;
            rows.put_restore(&RestoreRow { restored_ms, backup_ms: entry.time_ms })?;
            Ok(rows.commit()?)
        };
        adopt().map_err(BackupError::restore)?;
        let durable = database.checkpoint().map_err(BackupError::restore)?;
        durable.map(|_| restored_ms).ok_or_else(|| BackupError::restore("another program reads the directory"))
    }

    fn passed(&mut self, bytes: u64) {
        self.progress.bytes += bytes;
        (self.report)(&self.progress);
    }
}
