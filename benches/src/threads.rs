//! Reads the switches and the CPU time of threads from Linux's `/proc`.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ThreadUsage {
    /// How often the thread began to wait. Each wait ends with a wake-up.
    pub voluntary: u64,
    /// How often the thread lost its core to another one.
    pub forced: u64,
    pub cpu_ns: u64,
}

/// The names and the usage of the threads of some processes, at one moment.
#[derive(Debug)]
pub struct Threads(BTreeMap<PathBuf, (String, ThreadUsage)>);

impl Threads {
    /// # Errors
    /// Fails if one of the processes does not exist, or without `/proc`.
    pub fn read(pids: &[u32]) -> io::Result<Self> {
        let mut threads = BTreeMap::new();
        for pid in pids {
            for task in std::fs::read_dir(format!("/proc/{pid}/task"))? {
                let task = task?.path();
                threads.extend(read(&task).map(|thread| (task, thread)));
            }
        }
        Ok(Self(threads))
    }

    /// Returns the usage since `earlier`, summed by name. Threads that have ended are left out.
    pub fn since(&self, earlier: &Self) -> BTreeMap<&str, ThreadUsage> {
        let mut sums = BTreeMap::<&str, ThreadUsage>::new();
        for (task, (name, now)) in &self.0 {
            let before = earlier.0.get(task).map(|(_, usage)| *usage).unwrap_or_default();
            let sum = sums.entry(name.trim_end_matches(|c: char| c == '-' || c.is_ascii_digit())).or_default();
            sum.voluntary += now.voluntary.saturating_sub(before.voluntary);
            sum.forced += now.forced.saturating_sub(before.forced);
            sum.cpu_ns += now.cpu_ns.saturating_sub(before.cpu_ns);
        }
        sums
    }
}

/// Returns `None` if the thread has ended. Some kernels lack `schedstat`: the CPU time is then 0.
fn read(task: &Path) -> Option<(String, ThreadUsage)> {
    let status = std::fs::read_to_string(task.join("status")).ok()?;
    let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let times = std::fs::read_to_string(task.join("schedstat")).unwrap_or_default();
    let usage = ThreadUsage {
        voluntary: field("voluntary_ctxt_switches:")?.parse().ok()?,
        forced: field("nonvoluntary_ctxt_switches:")?.parse().ok()?,
        cpu_ns: times.split(' ').next().and_then(|time| time.parse().ok()).unwrap_or(0),
    };
    Some((field("Name:")?.to_owned(), usage))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pool_has_one_sum_although_its_threads_come_and_go() {
        let usage = |count: u64| ThreadUsage { voluntary: count, forced: 2 * count, cpu_ns: 3 * count };
        let thread = |(name, count): (&str, u64)| (PathBuf::from(name), (name.to_owned(), usage(count)));
        let earlier = Threads([("read-0", 100), ("read-1", 10), ("log", 1)].map(thread).into());
        let now = Threads([("read-1", 13), ("read-12", 4), ("log", 3)].map(thread).into());
        assert_eq!(now.since(&earlier), BTreeMap::from([("log", usage(2)), ("read", usage(7))]));
    }
}
