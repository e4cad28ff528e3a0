//! Finds the node's user, and looks at the files that the node needs.

use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::unistd::{self, AccessFlags, Uid};
use rove_server_node::storage::private::NODE_FILES;
use rove_server_services::config::settings::{self, ValueKind};
use rove_server_services::config::{Config, METRICS_TOKEN, keys};

use super::facts::{FileFacts, FileKind, User};
use crate::user::{become_owner, owner};

/// Returns the node's user. If this process is root, it becomes that user, because root may open
/// every file. `running` is the user and the group of a running node.
///
/// A stopped node is expected to run as the owner of its data directory, or else of its
/// configuration.
pub(super) fn become_user(running: Option<(u32, u32)>, config: &Config, file: Option<&Path>) -> User {
    become_owner(running.or_else(|| owner(&config.data_dir)).or_else(|| owner(file?)));
    let id = Uid::effective();
    User {
        id: id.as_raw(),
        name: unistd::User::from_uid(id).ok().flatten().map_or_else(|| id.to_string(), |it| it.name),
    }
}

/// Looks at the configuration file, the files that it names, and the data.
pub(super) fn all(config: &Config, file: Option<&Path>) -> Vec<FileFacts> {
    let mut files: Vec<_> = file.map(|file| look("--config", file, FileKind::Public)).into_iter().collect();
    for (key, value) in keys(config) {
        let is_used = !key.starts_with("backup.") || config.own_backup().is_ok();
        let kind = match settings::kind(&key) {
            ValueKind::PublicFile => FileKind::Public,
            ValueKind::SecretFile => FileKind::Secret,
            _ => continue,
        };
        if is_used && let Some(path) = value.as_str().filter(|path| !path.is_empty()) {
            let found = look(&key, Path::new(path), kind);
            // The checks of the certificates know whether these files must exist.
            let is_certificate = key.starts_with("tls_") || key.starts_with("cluster.");
            let is_optional = key == "metrics_token_file" && Path::new(path).ends_with(METRICS_TOKEN);
            if found.error != Some(ErrorKind::NotFound) || !(is_certificate || is_optional) {
                files.push(found);
            }
        }
    }
    files.push(look("data_dir", &nearest(&config.data_dir), FileKind::Directory));
    let media = config.media.directory(&config.data_dir);
    if media.exists() || !config.media.dir.as_os_str().is_empty() {
        files.push(look("media.dir", &nearest(&media), FileKind::Directory));
    }
    for path in NODE_FILES.map(|name| config.data_dir.join(name)).iter().filter(|path| path.exists()) {
        let top = look("data_dir", path, FileKind::Data);
        // One finding for each store is enough. A run as root leaves files deep inside.
        let inside = top.inode.and_then(|(owner, _)| of_another_owner(path, owner));
        files.push(top);
        files.extend(inside.map(|path| look("data_dir", &path, FileKind::Data)));
    }
    files
}

/// Returns `path`, or the directory in which the node would create it.
pub(super) fn nearest(path: &Path) -> PathBuf {
    let is_there = |path: &&Path| !matches!(fs::metadata(path), Err(error) if error.kind() == ErrorKind::NotFound);
    path.ancestors().find(is_there).unwrap_or(Path::new(".")).to_owned()
}

fn look(key: &str, path: &Path, kind: FileKind) -> FileFacts {
    let found = fs::metadata(path);
    let usable = match kind {
        FileKind::Public | FileKind::Secret => File::open(path).map(drop),
        FileKind::Directory if found.as_ref().is_ok_and(|found| !found.is_dir()) => {
            Err(ErrorKind::NotADirectory.into())
        }
        FileKind::Directory | FileKind::Data => {
            unistd::access(path, AccessFlags::R_OK | AccessFlags::W_OK).map_err(Into::into)
        }
    };
    let inode = found.ok().map(|found| (found.uid(), found.mode() & 0o7777));
    FileFacts { key: key.to_owned(), path: path.to_owned(), kind, inode, error: usable.err().map(|error| error.kind()) }
}

/// Returns the first file below `dir` that does not belong to `owner`.
fn of_another_owner(dir: &Path, owner: u32) -> Option<PathBuf> {
    fs::read_dir(dir).ok()?.flatten().filter(|entry| entry.file_name() != "lost+found").find_map(|entry| {
        let found = entry.metadata().ok().filter(|found| !found.is_symlink())?;
        if found.uid() == owner { of_another_owner(&entry.path(), owner) } else { Some(entry.path()) }
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use rove_server_services::config::samples::{every_key, with_paths};

    #[test]
    fn every_configured_file_is_examined_and_only_certificates_are_public() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let config = with_paths(&path).unwrap();
        let missing = all(&config, None);
        fs::write(&path, "secret").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        let readable = all(&config, None);
        for key in every_key() {
            let ends = |ends: &[&str]| ends.iter().any(|end| key.ends_with(end));
            let kind = if ends(&["_cert", ".certificate", ".ca", ".ca_file"]) {
                FileKind::Public
            } else if ends(&["_file", "key"]) {
                FileKind::Secret
            } else {
                continue;
            };
            let found = readable.iter().find(|file| file.key == key).expect(&key);
            assert_eq!(found.kind, kind, "{key}");
            assert_eq!(found.inode.map(|(_, mode)| mode), Some(0o644), "{key}");
            let is_missed = missing.iter().any(|file| file.key == key && file.error == Some(ErrorKind::NotFound));
            let has_own_check = key.starts_with("tls_") || key.starts_with("cluster.");
            assert_eq!(is_missed, !has_own_check, "{key}");
        }
    }
}
