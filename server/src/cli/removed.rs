//! Deletes the cluster's keys on a node that was removed from it.
//!
//! With these keys, the next owner of the machine could pose as any node, or as the server. Files
//! that other programs or other nodes may use are only named.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use rove_core::cluster::formation::FormationError;
use rove_server_services::config::settings::{self, ValueKind};
use rove_server_services::config::{Config, Source, secret_keys};

use super::init::SPARE_KEY;
use super::say;
use crate::server::RunError;

/// The file in the data directory that records the removal. Without its keys, the node cannot ask
/// the cluster again.
const REMOVED: &str = "removed";
/// The setting whose file stays: it may be the only copy, and no backup opens without it.
const BACKUP_KEY: &str = "backup.key_file";

/// Returns the error of a node that has learned of its removal in an earlier run, and completes
/// the deletion of its keys.
pub(super) fn check(source: &Source) -> Result<(), RunError> {
    match source.read() {
        Ok(config) if config.data_dir.join(REMOVED).exists() => {
            delete_keys(&config, source);
            Err(RunError::NotAdmitted(FormationError::Removed { node: config.node() }))
        }
        _ => Ok(()),
    }
}

/// Deletes the node's own copies of the keys, and names the keys that stay.
pub(super) fn delete_keys(config: &Config, source: &Source) {
    let mark = config.data_dir.join(REMOVED);
    if let Err(error) = fs::write(&mark, "This node was removed from its cluster.\n").and_then(|()| sync_folder(&mark))
    {
        say(&format!("warning: {}: {error}", mark.display()));
    }
    // A configuration with another name may share its directory with those of other nodes.
    let home = source.file.as_deref().filter(|file| file.ends_with("rove.toml")).and_then(|file| folder_of(file).ok());
    // A reload may have added keys since the start.
    let mut files = key_files(config);
    files.extend(source.read().iter().flat_map(key_files));
    files.extend(home.iter().map(|home| (SPARE_KEY, home.join(SPARE_KEY))));
    files.sort();
    files.dedup();
    for (setting, path) in files.into_iter().filter(|(_, path)| path.exists()) {
        let deleted = if setting == BACKUP_KEY {
            Err("it may be the only key of the backups".to_owned())
        } else if setting == SPARE_KEY {
            Err("it may be the only copy of the spare TLS key".to_owned())
        } else if is_own(&path, home.as_deref(), &config.data_dir) {
            fs::remove_file(&path).and_then(|()| sync_folder(&path)).map_err(|error| error.to_string())
        } else {
            Err("other nodes or programs may use it".to_owned())
        };
        let path = path.display();
        say(&match deleted {
            Ok(()) => format!("deleted {path}"),
            Err(why) => format!("warning: the key {path} stays ({why}); remove it before you give the machine away"),
        });
    }
}

/// Returns the files with secrets, each with its setting.
fn key_files(config: &Config) -> Vec<(&'static str, PathBuf)> {
    let values = secret_keys(config);
    let secret = settings::all().filter(|setting| setting.kind == ValueKind::SecretFile);
    let mut files: Vec<_> =
        secret.filter_map(|setting| Some((setting.key, values.get(setting.key)?.as_str()?.into()))).collect();
    let is_unnamed = |cluster: &&rove_server_services::config::ClusterSection| cluster.key.is_none();
    files.extend(config.cluster.iter().filter(is_unnamed).map(|cluster| ("cluster.key", cluster.files().key)));
    files.push(("rotation", rove_server_api::rotation::staged_path(config)));
    files.push(("acme", config.data_dir.join(rove_server_services::acme::ACCOUNT)));
    files
}

/// Returns whether a file is in one of the places where `init`, `join` and `restore` put keys.
/// `home` is the directory of the configuration.
fn is_own(path: &Path, home: Option<&Path>, data_dir: &Path) -> bool {
    let Ok(folder) = folder_of(path) else { return false };
    let beside = home
        .into_iter()
        .flat_map(|home| ["", rove_server_services::config::prepared::AUTHORITY, "ca"].map(|name| home.join(name)));
    let is_in_data = data_dir.canonicalize().is_ok_and(|data_dir| folder.starts_with(data_dir));
    !path.is_symlink() && (is_in_data || beside.into_iter().any(|own| own == folder))
}

fn folder_of(file: &Path) -> io::Result<PathBuf> {
    std::path::absolute(file)?.with_file_name("").canonicalize()
}

fn sync_folder(file: &Path) -> io::Result<()> {
    fs::File::open(folder_of(file)?)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_that_others_may_use_are_not_the_nodes_own() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().canonicalize().unwrap();
        let home = root.join("node");
        let data_dir = root.join("data");
        for folder in ["node/cluster-ca", "node/letsencrypt", "data/acme", "shared"] {
            fs::create_dir_all(root.join(folder)).unwrap();
        }
        std::os::unix::fs::symlink("../shared/key.pem", home.join("link.pem")).unwrap();
        std::os::unix::fs::symlink("../shared", home.join("ca")).unwrap();
        for path in ["node/key.pem", "node/cluster-ca/ca.key", "data/node.key", "data/acme/account.json"] {
            assert!(is_own(&root.join(path), Some(&home), &data_dir), "{path}");
        }
        for path in ["node/link.pem", "node/ca/ca.key", "node/../shared/key.pem", "node/letsencrypt/key.pem"] {
            assert!(!is_own(&root.join(path), Some(&home), &data_dir), "{path}");
        }
        assert!(!is_own(&home.join("key.pem"), None, &data_dir));
    }
}
