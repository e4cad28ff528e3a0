//! The standard metrics of a process. A value that the system does not provide is left out.

use std::fmt;
use std::fs;
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit};
use nix::time::{ClockId, clock_gettime};
use nix::unistd::{SysconfVar, sysconf};
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric as _};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;

#[derive(Debug)]
pub struct Process {
    /// Read once, so that a change of the clock does not look like a restart.
    started: Option<u64>,
}

impl Default for Process {
    fn default() -> Self {
        Self { started: start_time() }
    }
}

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        if let Ok(time) = clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID) {
            let help = "Processor time of the process, in user and system mode";
            let metric = encoder.encode_descriptor("process_cpu_seconds", help, None, MetricType::Counter)?;
            ConstCounter::new(Duration::from(time).as_secs_f64()).encode(metric)?;
        }
        let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
        let bytes = |key| number(&status, key).map(|kib| kib << 10);
        let max_files = getrlimit(Resource::RLIMIT_NOFILE).ok().map(|(files, _)| files);
        for (name, help, value) in [
            ("process_resident_memory_bytes", "Memory of the process that is in RAM", bytes("VmRSS:")),
            ("process_virtual_memory_bytes", "Address space of the process", bytes("VmSize:")),
            ("process_threads", "Threads of the process", number(&status, "Threads:")),
            ("process_open_fds", "Open files and sockets", open_files()),
            ("process_max_fds", "Limit of open files and sockets", max_files),
            ("process_start_time_seconds", "Start of the process, in seconds of the Unix epoch", self.started),
        ] {
            if let Some(value) = value.and_then(|value| i64::try_from(value).ok()) {
                ConstGauge::new(value).encode(encoder.encode_descriptor(name, help, None, MetricType::Gauge)?)?;
            }
        }
        Ok(())
    }
}

/// Returns the number after `key` at the beginning of a line.
fn number(text: &str, key: &str) -> Option<u64> {
    text.lines().find_map(|line| line.strip_prefix(key))?.split_whitespace().next()?.parse().ok()
}

fn open_files() -> Option<u64> {
    const FILES: &str = "/proc/self/fd";
    // Since Linux 6.2, the size is the number of entries. Listing 100,000 of them is slow.
    match fs::metadata(FILES).ok()?.len() {
        0 => Some(fs::read_dir(FILES).ok()?.count() as u64),
        files => Some(files),
    }
}

fn start_time() -> Option<u64> {
    let boot = number(&fs::read_to_string("/proc/stat").ok()?, "btime")?;
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // Field 22 is the start in ticks since the boot. Field 2, the name, may contain anything.
    let ticks: u64 = stat.rsplit_once(')')?.1.split_whitespace().nth(19)?.parse().ok()?;
    Some(boot + ticks.checked_div(u64::try_from(sysconf(SysconfVar::CLK_TCK).ok()??).ok()?)?)
}
