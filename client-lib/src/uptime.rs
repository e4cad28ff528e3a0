//! Reads the system's uptime, by which messages expire while the program does not run.

use rove_client_core::clock::Uptime;

pub(crate) fn read() -> Option<Uptime> {
    Some(Uptime::new(boot().unwrap_or(0), uptime_ms()?))
}

/// Returns 48 random bits of the boot's id. Only Linux and Android have it.
fn boot() -> Option<u64> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    u64::from_str_radix(id.trim().rsplit('-').next()?, 16).ok()
}

/// The file has seconds with two decimals.
#[cfg(target_os = "linux")]
fn uptime_ms() -> Option<u64> {
    let text = std::fs::read_to_string("/proc/uptime").ok()?;
    let (seconds, rest) = text.split_once('.')?;
    Some(seconds.parse::<u64>().ok()? * 1_000 + rest.get(..2)?.parse::<u64>().ok()? * 10)
}

#[cfg(any(target_os = "android", target_vendor = "apple"))]
fn uptime_ms() -> Option<u64> {
    use rustix::time::{ClockId, clock_gettime};
    #[cfg(target_os = "android")]
    let time = clock_gettime(ClockId::Boottime);
    // Unlike the clock of `Instant`, this one counts sleep.
    #[cfg(target_vendor = "apple")]
    let time = clock_gettime(ClockId::Monotonic);
    Some(u64::try_from(time.tv_sec).ok()? * 1_000 + u64::try_from(time.tv_nsec).ok()? / 1_000_000)
}

#[cfg(not(any(target_os = "linux", target_os = "android", target_vendor = "apple")))]
fn uptime_ms() -> Option<u64> {
    None
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    #[test]
    fn linux_tells_its_uptime() {
        assert!(super::uptime_ms() > Some(0));
    }
}
