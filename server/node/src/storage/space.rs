//! Measures the free space on a disk, and the space that a directory takes.

use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use nix::sys::statvfs::{FsFlags, statvfs};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Bytes that this process may still write.
    pub free: u64,
    /// The size of the file system in bytes.
    pub total: u64,
    pub read_only: bool,
}

pub fn space_of(path: &Path) -> io::Result<Space> {
    let found = statvfs(path)?;
    #[allow(clippy::useless_conversion, reason = "counts of blocks have 32 bits on macOS")]
    let bytes = |blocks| u64::from(blocks).saturating_mul(found.fragment_size());
    Ok(Space {
        free: bytes(found.blocks_available()),
        total: bytes(found.blocks()),
        read_only: found.flags().contains(FsFlags::ST_RDONLY),
    })
}

/// Returns the bytes that the files below `dir` take on the disk, like `du`. Files that vanish
/// meanwhile, or cannot be read, are not counted.
pub fn used_by(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let sizes = entries.filter_map(|entry| {
        let found = entry.metadata().ok()?;
        Some(if found.is_dir() { used_by(&entry.path()) } else { found.blocks() * 512 })
    });
    sizes.sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_existing_directory_has_space() {
        let dir = tempfile::tempdir().unwrap();
        let space = space_of(dir.path()).unwrap();
        assert!(space.free > 0 && space.free <= space.total && !space.read_only, "{space:?}");
        assert!(space_of(&dir.path().join("nothing")).is_err());
    }
}
