//! Lets root act as the user of a node, so that the node can read the files that a command writes.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::unistd::{self, Gid, Uid};

/// Returns the user and the group that own a file.
pub(crate) fn owner(path: &Path) -> Option<(u32, u32)> {
    path.metadata().ok().map(|found| (found.uid(), found.gid()))
}

/// Continues as this user and group, if the process is root and has the right to do so.
pub(crate) fn become_owner(owner: Option<(u32, u32)>) {
    if let Some((user, group)) = owner.filter(|(user, _)| *user != 0 && Uid::effective().is_root()) {
        let user = Uid::from_raw(user);
        let group = Gid::from_raw(group);
        let account = unistd::User::from_uid(user).ok().flatten();
        _ = set_groups(account, group).and_then(|()| unistd::setgid(group)).and_then(|()| unistd::setuid(user));
    }
}

/// Gives this process the supplementary groups of a user.
#[cfg(not(target_vendor = "apple"))]
fn set_groups(user: Option<unistd::User>, group: Gid) -> nix::Result<()> {
    let groups = user.and_then(|it| unistd::getgrouplist(&std::ffi::CString::new(it.name).ok()?, group).ok());
    unistd::setgroups(&groups.unwrap_or_default())
}

/// Keeps the supplementary groups. On macOS a service manages them, and nix has no call for it.
#[cfg(target_vendor = "apple")]
#[allow(clippy::unnecessary_wraps, reason = "the same signature on all systems")]
fn set_groups(_: Option<unistd::User>, _: Gid) -> nix::Result<()> {
    Ok(())
}
