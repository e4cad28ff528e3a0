//! Reads the CPU time and the memory of processes from Linux's `/proc`.

use std::io;
use std::time::Duration;

/// Clock ticks per second in `/proc`. The kernel's interface fixes this value on every architecture
/// that Rove runs on.
const TICKS: u64 = 100;

/// Returns the CPU time of a process so far, user and system.
///
/// # Errors
/// Fails if there is no such process, or no `/proc`.
pub fn cpu(pid: u32) -> io::Result<Duration> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name, in parentheses, may contain spaces, so count from its end. `utime` and `stime` are
    // fields 14 and 15.
    let after_name = stat.rsplit_once(')').map_or("", |(_, rest)| rest);
    let fields = after_name.split_whitespace().skip(11).take(2);
    Ok(from_ticks(fields.filter_map(|field| field.parse::<u64>().ok()).sum()))
}

pub(crate) fn from_ticks(ticks: u64) -> Duration {
    Duration::from_millis(ticks * 1_000 / TICKS)
}

/// Returns the resident memory of a process, in bytes.
///
/// # Errors
/// Fails if there is no such process, or no `/proc`.
pub fn resident(pid: u32) -> io::Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kib: Option<u64> = line.and_then(|line| line.trim().trim_end_matches("kB").trim().parse().ok());
    kib.map(|kib| kib * 1_024).ok_or_else(|| io::Error::other(format!("process {pid} has ended")))
}

/// Returns the bytes that all processes of this machine have sent over the loopback interface.
pub fn loopback() -> io::Result<u64> {
    let interfaces = std::fs::read_to_string("/proc/net/dev")?;
    let line = interfaces.lines().find_map(|line| line.trim().strip_prefix("lo:")).unwrap_or_default();
    // The first column counts received bytes. On this interface they are the same as the sent
    // bytes.
    Ok(line.split_whitespace().next().and_then(|bytes| bytes.parse().ok()).unwrap_or(0))
}

/// Returns the UDP datagrams that all processes of this network namespace have sent over IPv4. A
/// batch of one system call (GSO) counts once.
pub fn udp_sent() -> io::Result<u64> {
    let counters = std::fs::read_to_string("/proc/net/snmp")?;
    let mut lines = counters.lines().filter(|line| line.starts_with("Udp:")).map(str::split_whitespace);
    let column = lines.next().and_then(|mut names| names.position(|name| name == "OutDatagrams"));
    let count = column.and_then(|column| lines.next()?.nth(column)?.parse().ok());
    count.ok_or_else(|| io::Error::other("/proc/net/snmp has no count of UDP datagrams"))
}

pub fn cpu_of(pids: &[u32]) -> io::Result<Duration> {
    pids.iter().map(|pid| cpu(*pid)).sum()
}

pub fn resident_of(pids: &[u32]) -> io::Result<u64> {
    pids.iter().map(|pid| resident(*pid)).sum()
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    #[test]
    fn a_process_has_memory_and_rising_cpu_time() {
        let pid = std::process::id();
        assert!(resident(pid).unwrap() > 100 * 1_024);
        let before = cpu(pid).unwrap();
        assert!(cpu(pid).unwrap() >= before);
        assert!(cpu(u32::MAX).is_err() && resident(u32::MAX).is_err());
    }
}
