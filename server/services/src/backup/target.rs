//! The directories that a restore fills: for the configuration, the data and the files.
//!
//! The restore first creates `rove.toml.restoring`, and renames it to `rove.toml` at the end. So no
//! node starts from half a restore. The first line of the file names the directories and the
//! backup, so a later restore recognises the work of an interrupted one, and continues it.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use rove_core::cluster::membership::SPREAD_MEMBERS;

use super::repository::LOST_AND_FOUND;
use super::{BackupError, kill};
use crate::config::portable::packed_files;
use crate::config::{Config, Source, Written};

const CONFIG: &str = "rove.toml";
pub const UNFINISHED: &str = "rove.toml.restoring";
/// Marks the data directory too, which another configuration may name.
pub const HALF_DATA: &str = "restoring";
/// The entries that each attempt writes again, besides the packed files and the node's certificate.
const QUICK: [&str; 8] =
    ["ca", "ca.pem", "backup.key", "directory", "cluster.json", "time.json", super::memory::FILE, Written::FILE];
/// The entries that take long: the conversations, and the files.
const STATE: &str = "state";
const MEDIA: [&str; 2] = ["files", "avatars"];

/// Dropping it deletes everything that the restore has created.
pub(super) struct Target {
    dir: PathBuf,
    /// `dir`, and the directories for the data and the files. Each may be a disk of its own.
    folders: [PathBuf; 3],
    /// The directories that did not exist, the innermost last.
    created: Vec<PathBuf>,
    /// The locked file [`UNFINISHED`]. `None` while dropping deletes nothing.
    unfinished: Option<File>,
    first_line: String,
    /// Whether the files of an interrupted restore are here.
    pub(super) continues: bool,
}

fn quick_names() -> impl Iterator<Item = String> {
    let nodes = (1..=SPREAD_MEMBERS).flat_map(|node| ["pem", "key"].map(|end| format!("node-{node}.{end}")));
    let names = QUICK.into_iter().chain(packed_files().map(|(_, name)| name)).map(str::to_owned).chain(nodes);
    names.flat_map(|name| [format!("{name}.new"), name])
}

fn own_names() -> impl Iterator<Item = String> {
    quick_names().chain(MEDIA.into_iter().chain([STATE, HALF_DATA]).map(str::to_owned))
}

impl Target {
    /// Checks that the directories are new, empty, or left by an interrupted restore. Changes
    /// nothing.
    pub(super) fn check(dir: &Path, config: &Config) -> Result<Self, BackupError> {
        let absolute: PathBuf = std::path::absolute(dir).map_err(BackupError::file(dir))?.components().collect();
        let folders = [Path::new(""), &config.data_dir, &config.media.directory(&config.data_dir)];
        let id = xxhash_rust::xxh3::xxh3_64(&folders.map(|folder| folder.as_os_str().as_bytes()).join(&0));
        let folders = folders.map(|folder| absolute.join(folder).components().collect::<PathBuf>());
        let first_line = format!("# Written by `rove-server restore` ({id:016x}) from ");
        let earlier = fs::read_to_string(dir.join(UNFINISHED)).ok();
        for folder in &folders {
            let is_ours =
                earlier.as_ref().is_some_and(|text| folder.starts_with(&absolute) || text.starts_with(&first_line));
            let entries = match fs::read_dir(folder) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                entries => entries.map_err(BackupError::file(folder))?,
            };
            for entry in entries {
                let path = entry.map_err(BackupError::file(folder))?.path();
                let is_left_over =
                    is_ours && (path.ends_with(UNFINISHED) || own_names().any(|own| path.ends_with(own)));
                if !is_left_over
                    && !path.ends_with(LOST_AND_FOUND)
                    && !folders.iter().any(|other| other.starts_with(&path))
                {
                    return Err(BackupError::TargetNotEmpty(
                        if folder.starts_with(&absolute) { dir } else { folder }.to_owned(),
                    ));
                }
            }
        }
        Ok(Self { dir: dir.to_owned(), folders, created: Vec::new(), unfinished: None, first_line, continues: false })
    }

    /// Locks the directories for a backup of a repository. Keeps the work of an interrupted restore
    /// of this backup, and the files of an earlier backup.
    pub(super) fn begin(&mut self, repository: &str, backup: &str) -> Result<(), BackupError> {
        for folder in &self.folders {
            let new: Vec<_> = folder.ancestors().take_while(|dir| !dir.exists()).map(Path::to_owned).collect();
            self.created.extend(new.into_iter().rev());
            fs::create_dir_all(folder).map_err(BackupError::file(folder))?;
        }
        let dir = self.dir.clone();
        let path = self.dir.join(UNFINISHED);
        let failed = BackupError::file(&dir);
        let file = File::options().create(true).truncate(false).write(true).open(&path).map_err(&failed)?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(BackupError::TargetInUse(dir.clone())),
            Err(TryLockError::Error(error)) => return Err(failed(error)),
        }
        // Another restore may have ended since the check.
        if dir.join(CONFIG).exists() {
            _ = fs::remove_file(path);
            return Err(BackupError::TargetNotEmpty(dir.clone()));
        }
        self.unfinished = Some(file);
        let text = fs::read_to_string(&path).unwrap_or_default();
        let start = format!("{}{repository}/", self.first_line);
        let earlier = text.lines().next().and_then(|line| line.strip_prefix(&start));
        self.continues = earlier.is_some_and(|earlier| earlier <= backup);
        let is_kept =
            |name: &str| if name == STATE { earlier == Some(backup) } else { self.continues && MEDIA.contains(&name) };
        self.clear(own_names().filter(|name| name != HALF_DATA && !is_kept(name))).map_err(&failed)?;
        self.first_line = format!("{start}{backup}\n");
        self.write_unfinished("").and_then(|()| sync(&dir)).map_err(&failed)?;
        let data = &self.folders[1];
        fs::write(data.join(HALF_DATA), "").and_then(|()| sync(data)).map_err(BackupError::file(data))
    }

    /// Never empties the file, so that a kill leaves its first line.
    fn write_unfinished(&self, config: &str) -> io::Result<()> {
        let text = format!("{}{config}", self.first_line);
        self.unfinished.iter().try_for_each(|file| {
            file.write_all_at(text.as_bytes(), 0)?;
            file.set_len(text.len() as u64)?;
            file.sync_all()
        })
    }

    /// Writes a file in the directory, durably.
    pub(super) fn write(&self, name: &str, content: &[u8]) -> Result<(), BackupError> {
        kill::step();
        let path = self.dir.join(name);
        let written =
            File::create_new(&path).and_then(|mut file| file.write_all(content).and_then(|()| file.sync_all()));
        written.map_err(BackupError::file(&path))
    }

    /// Checks the configuration, and makes the directory that of a node.
    pub(super) fn finish(mut self, config: &str) -> Result<(), BackupError> {
        let path = self.dir.join(UNFINISHED);
        let dir = self.dir.clone();
        self.write_unfinished(config).map_err(BackupError::file(&path))?;
        Source { file: Some(path.clone()), ..Source::default() }.load().map_err(BackupError::restore)?;
        kill::step();
        fs::remove_file(self.folders[1].join(HALF_DATA)).map_err(BackupError::file(&self.folders[1]))?;
        let parents = self.created.iter().map(|created| created.join(".."));
        let mut dirs = self.folders.iter().cloned().chain([dir.join("ca")]).chain(parents);
        let renamed = dirs.try_for_each(|dir| sync(&dir)).and_then(|()| fs::rename(&path, dir.join(CONFIG)));
        renamed.map_err(BackupError::file(&dir))?;
        self.keep();
        sync(&dir).map_err(BackupError::file(&dir))
    }

    /// Leaves everything in the directories.
    pub(super) fn keep(&mut self) {
        (self.unfinished, self.created) = (None, Vec::new());
    }

    fn clear(&self, names: impl Iterator<Item = String>) -> io::Result<()> {
        let paths = names.flat_map(|name| self.folders.each_ref().map(|folder| folder.join(&name)));
        for path in paths.filter(|path| !self.folders.iter().any(|folder| folder.starts_with(path))) {
            match fs::symlink_metadata(&path) {
                Ok(found) if found.is_dir() => fs::remove_dir_all(path)?,
                Ok(_) => fs::remove_file(path)?,
                Err(_) => {}
            }
        }
        Ok(())
    }
}

impl Drop for Target {
    fn drop(&mut self) {
        // If this fails, the next restore deletes the rest.
        if self.unfinished.is_some() && self.clear(own_names()).is_ok() {
            _ = fs::remove_file(self.dir.join(UNFINISHED));
        }
        for dir in self.created.iter().rev() {
            _ = fs::remove_dir(dir);
        }
    }
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}
