//! The node of the package: its configuration is in /etc/rove, its data in /var/lib/rove, and both
//! belong to the user `rove`. Operators manage it as root, from any directory.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

use nix::unistd::{Uid, User, setgid, setuid};
use rove_server_services::config::Source;

const DIR: &str = "/etc/rove";
const CONFIG: &str = "/etc/rove/rove.toml";
pub(super) const DATA: &str = "/var/lib/rove";
const USER: &str = "rove";
/// The default of `data_dir`.
pub(super) const OWN_DATA: &str = "data";
/// Each of these makes the working directory that of a node.
const OF_A_NODE: [&str; 3] = ["rove.toml", OWN_DATA, "cert.pem"];
/// Each of these describes a node that needs no file.
const VARIABLES: [&str; 2] = ["ROVE_DATA_DIR", "ROVE_TLS_CERT"];

#[derive(Debug, thiserror::Error)]
pub(super) enum InstalledError {
    #[error("the files cannot be given to the user rove: {0}; run: chown -R rove: /etc/rove /var/lib/rove")]
    Owner(String),
    #[error("cannot continue as the user rove, who owns /etc/rove: {0}")]
    User(#[from] nix::Error),
}

/// Returns the configuration of the package, unless the working directory or the environment
/// describes another node.
pub(super) fn config() -> Option<PathBuf> {
    // `/data` is often a mount point that has nothing to do with Rove.
    let is_of_node = |name: &&str| match *name {
        OWN_DATA => Path::new(OWN_DATA).join("lock").exists(),
        name => Path::new(name).exists(),
    };
    let is_other = OF_A_NODE.iter().any(is_of_node) && !is_same(Path::new("."), DIR);
    let is_other = is_other || VARIABLES.iter().any(|name| std::env::var_os(name).is_some());
    // A user who may not look into the directory gets an error that says so.
    (!is_other && Path::new(CONFIG).try_exists().unwrap_or(true)).then(|| CONFIG.into())
}

fn is_same(path: &Path, other: &str) -> bool {
    let id = |path: &Path| fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
    id(path).is_some_and(|found| Some(found) == id(Path::new(other)))
}

/// Returns the user `rove` if `dir` is /etc/rove, and that user owns it or /var/lib/rove.
fn user_of(dir: &Path) -> Option<User> {
    let user = is_same(dir, DIR).then(|| User::from_name(USER))?.ok()??;
    let owns = |path: &&str| fs::metadata(path).is_ok_and(|found| found.uid() == user.uid.as_raw());
    [DIR, DATA].iter().any(owns).then_some(user)
}

/// Returns `data_dir` for a new configuration in `dir`.
pub(super) fn data_dir(dir: &Path) -> &'static str {
    if user_of(dir).is_some() && Path::new(DATA).is_dir() { DATA } else { OWN_DATA }
}

/// Gives the files that root has written to the user `rove`, if `dir` is that of the package.
/// `others` are further directories with such files.
pub(super) fn hand_over(dir: &Path, others: &[PathBuf]) -> Result<(), InstalledError> {
    if user_of(dir).is_none() || !Uid::effective().is_root() {
        return Ok(());
    }
    // The user can write to these directories. chown follows no link there, also if one appears
    // while it runs.
    let dirs = [DIR, DATA]
        .into_iter()
        .map(PathBuf::from)
        .chain(others.iter().filter(|other| !other.starts_with(dir)).cloned());
    let dirs = dirs.filter_map(|dir| fs::canonicalize(dir).ok());
    let chown = Command::new("chown").args(["-R", "-P", "-h", "rove:"]).args(dirs).status();
    match chown.map_err(|error| InstalledError::Owner(format!("chown: {error}")))? {
        status if status.success() => Ok(()),
        status => Err(InstalledError::Owner(format!("chown ended with {status}"))),
    }
}

/// Returns the command that starts the node in `dir`.
pub(super) fn start_command(dir: &Path) -> String {
    if user_of(dir).is_some() {
        return "systemctl enable --now rove".to_owned();
    }
    format!("rove-server serve --config {}", rove_server_node::output::word(dir.join("rove.toml").display()))
}

/// Continues as the user `rove`, if root runs a command with the configuration of the package. The
/// node can then read the files that the command writes.
pub(super) fn become_user(source: &Source) -> Result<(), InstalledError> {
    let is_installed = Uid::effective().is_root() && source.file.as_deref().is_some_and(|file| is_same(file, CONFIG));
    let owns = |user: &User| fs::metadata(CONFIG).is_ok_and(|found| found.uid() == user.uid.as_raw());
    let Some(user) = is_installed.then(|| user_of(Path::new(DIR))).flatten().filter(owns) else { return Ok(()) };
    #[cfg(target_os = "linux")]
    nix::unistd::initgroups(c"rove", user.gid)?;
    setgid(user.gid)?;
    Ok(setuid(user.uid)?)
}
