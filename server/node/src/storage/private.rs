//! Denies other users of the machine access to the node's data.
//!
//! The umask of the process protects new files. Files of earlier releases and copied files may be
//! readable by others; the node corrects their modes at its start. The data directory itself keeps
//! its mode, which the operator chooses.

use std::fs::{self, Metadata, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;

/// The files and directories that a node creates in its data directory. Nothing else is changed: a
/// misspelt path may name a directory with other data.
pub const NODE_FILES: [&str; 16] = [
    "acme",
    "node.key",
    "node.pem",
    "raft",
    "raft-synced",
    "state",
    "directory",
    "cluster.json",
    "addresses.json",
    "backups.json",
    "settings.json",
    "time.json",
    "quic.secret",
    "quarantined",
    super::refusal::NAME,
    "lock",
];
/// The mode bits of the group and of others.
const OTHERS: u32 = 0o077;

/// Removes the access of other users to the node's files in `data_dir`. Returns the number of files
/// and directories that were accessible.
///
/// # Errors
/// A mode cannot be changed, for example because the file belongs to another user.
pub fn make_private(data_dir: &Path) -> io::Result<usize> {
    let mut closed = 0;
    for name in NODE_FILES {
        let path = data_dir.join(name);
        // Follows links, because the directory may be on another disk.
        match fs::metadata(&path) {
            Ok(metadata) => closed += close(&path, &metadata)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    // There may be millions of files. A closed directory protects them without a walk.
    let media = data_dir.join("media");
    if let Some(metadata) = fs::metadata(&media).ok().filter(|found| found.permissions().mode() & OTHERS != 0) {
        closed += close(&media, &metadata)?;
    }
    Ok(closed)
}

/// Creates or replaces a file that only this user can read. After a crash, the file has its old
/// content or all of the new one.
pub fn write_atomically(path: &Path, content: &[u8]) -> io::Result<()> {
    let mut new = path.as_os_str().to_owned();
    new.push(".new");
    // A file that is left from a crash may have another mode or owner.
    _ = fs::remove_file(&new);
    let mut file = fs::File::options().write(true).create_new(true).mode(0o600).open(&new)?;
    file.write_all(content)?;
    file.sync_all()?;
    fs::rename(&new, path)?;
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    fs::File::open(dir.unwrap_or(Path::new(".")))?.sync_all()
}

fn close(path: &Path, metadata: &Metadata) -> io::Result<usize> {
    let mode = metadata.permissions().mode();
    let mut closed = 0;
    if mode & OTHERS != 0 {
        fs::set_permissions(path, Permissions::from_mode(mode & !OTHERS))?;
        closed += 1;
    }
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            // Does not follow links here: the target may not belong to the node.
            let metadata = entry.metadata()?;
            if !metadata.is_symlink() {
                closed += close(&entry.path(), &metadata)?;
            }
        }
    }
    Ok(closed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn only_files_of_the_node_become_private() {
        let dir = tempfile::tempdir().unwrap();
        let state = dir.path().join("state");
        let inner = dir.path().join("state/7");
        let foreign = dir.path().join("notes");
        fs::create_dir(&state).unwrap();
        for file in [&inner, &foreign] {
            fs::write(file, "text").unwrap();
        }
        for (path, open) in [(&state, 0o755), (&inner, 0o644), (&foreign, 0o644)] {
            fs::set_permissions(path, Permissions::from_mode(open)).unwrap();
        }
        std::os::unix::fs::symlink(&foreign, state.join("link")).unwrap();
        assert_eq!(make_private(dir.path()).unwrap(), 2);
        assert_eq!((mode(&state), mode(&inner), mode(&foreign)), (0o700, 0o600, 0o644));
        assert_eq!(make_private(dir.path()).unwrap(), 0);
    }
}
