//! Finds out how much memory the node may use, and sizes its cache by that.

use std::path::Path;

/// The cache of a small machine, and of one whose memory is unknown.
pub const SMALLEST_CACHE: usize = 64 << 20;
/// The cache takes an eighth of the memory. The rest is for sessions, and for the system's cache of
/// the files, which are compressed.
const SHARE: u64 = 8;

/// Returns the bytes of the cache for the setting `cache_mib`. 0 means by the machine's memory.
pub fn cache_bytes(cache_mib: u64) -> usize {
    cache_below(Path::new("/"), cache_mib)
}

fn cache_below(root: &Path, cache_mib: u64) -> usize {
    let bytes = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
    match cache_mib {
        0 => bytes(usable(root).unwrap_or(0) / SHARE).max(SMALLEST_CACHE),
        mib => bytes(mib.saturating_mul(1 << 20)),
    }
}

/// Returns the memory of the machine, or the lowest limit of a control group of this process.
fn usable(root: &Path) -> Option<u64> {
    let read = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
    let machine = read(&root.join("proc/meminfo"));
    let kib = machine.lines().find_map(|line| line.strip_prefix("MemTotal:")?.strip_suffix("kB"))?;
    let mut usable = kib.trim().parse::<u64>().ok()?.saturating_mul(1 << 10);
    for line in read(&root.join("proc/self/cgroup")).lines() {
        let (mount, files, group): (_, &[&str], _) = match line.splitn(3, ':').collect::<Vec<_>>()[..] {
            [_, "", group] => ("sys/fs/cgroup", &["memory.max", "memory.high"], group),
            [_, "memory", group] => ("sys/fs/cgroup/memory", &["memory.limit_in_bytes"], group),
            _ => continue,
        };
        // The limit of a parent counts too. In a container, the own group is the mounted one.
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let limit = |file: &&str| read(&root.join(mount).join(group).join(file)).trim().parse::<u64>().ok();
            usable = files.iter().filter_map(limit).fold(usable, u64::min);
        }
    }
    Some(usable)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MACHINE: (&str, &str) = ("proc/meminfo", "MemTotal:       16777216 kB\nMemFree:  1 kB\n");

    fn mib(files: &[(&str, &str)], setting: u64) -> usize {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        cache_below(root.path(), setting) >> 20
    }

    #[test]
    fn the_cache_follows_the_machine_unless_it_is_set() {
        assert_eq!([mib(&[MACHINE], 0), mib(&[MACHINE], 16), mib(&[], 0)], [2_048, 16, 64]);
    }

    #[test]
    fn the_cache_follows_the_lowest_limit_of_a_control_group() {
        let service = ("proc/self/cgroup", "0::/system.slice/rove.service\n");
        let own = ("sys/fs/cgroup/system.slice/rove.service/memory.max", "max\n");
        assert_eq!(mib(&[MACHINE, service, own], 0), 2_048);
        assert_eq!(mib(&[MACHINE, service, own, ("sys/fs/cgroup/system.slice/memory.high", "2147483648\n")], 0), 256);
        let container = ("proc/self/cgroup", "0::/\n");
        assert_eq!(mib(&[MACHINE, container, ("sys/fs/cgroup/memory.max", "1073741824\n")], 0), 128);
        assert_eq!(mib(&[MACHINE, container, ("sys/fs/cgroup/memory.max", "268435456\n")], 0), 64);
        let first_version = ("proc/self/cgroup", "5:cpu:/docker/a\n4:memory:/docker/a\n");
        let limit = |bytes| ("sys/fs/cgroup/memory/memory.limit_in_bytes", bytes);
        assert_eq!(mib(&[MACHINE, first_version, limit("4294967296\n")], 0), 512);
        assert_eq!(mib(&[MACHINE, first_version, limit("9223372036854771712\n")], 0), 2_048);
    }
}
