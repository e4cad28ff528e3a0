//! Measures what servers use while a load runs.

use std::io;
use std::time::{Duration, Instant};

use crate::machine::{Others, Watch};
use crate::process::{cpu_of, resident_of};

/// Measures the elapsed time, the usage of some processes, and the load by all others.
///
/// ```no_run
/// # fn run(server: u32) -> std::io::Result<()> {
/// let meter = rove_benches::Meter::start(&[server])?;
/// // … the load, for example 50,000 posts …
/// let usage = meter.stop()?;
/// println!("{:.2} s of CPU per 100k", usage.cpu_per_100k(50_000));
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
pub struct Meter {
    pids: Vec<u32>,
    cpu: Duration,
    load: Duration,
    watch: Watch,
}

#[derive(Debug, Clone, Copy)]
pub struct Usage {
    pub elapsed: Duration,
    /// CPU time of the measured processes.
    pub cpu: Duration,
    /// CPU time of this process.
    pub load: Duration,
    /// Resident memory of the measured processes at the end, in bytes.
    pub resident: u64,
    pub others: Others,
}

impl Meter {
    /// Starts to measure the processes `pids`, the servers. The calling process is the client, and
    /// is counted separately.
    ///
    /// # Errors
    /// Fails if one of the processes does not exist.
    pub fn start(pids: &[u32]) -> io::Result<Self> {
        Ok(Self {
            pids: pids.to_vec(),
            cpu: cpu_of(pids)?,
            load: cpu_of(&[std::process::id()])?,
            watch: Watch::start(),
        })
    }

    pub fn elapsed(&self) -> Duration {
        self.watch.elapsed()
    }

    pub fn started(&self) -> Instant {
        self.watch.started()
    }

    /// Ends the measurement.
    ///
    /// # Errors
    /// Fails if one of the processes has ended.
    pub fn stop(self) -> io::Result<Usage> {
        let elapsed = self.elapsed();
        let cpu = cpu_of(&self.pids)?.saturating_sub(self.cpu);
        let load = cpu_of(&[std::process::id()])?.saturating_sub(self.load);
        Ok(Usage { elapsed, cpu, load, resident: resident_of(&self.pids)?, others: self.watch.stop(cpu) })
    }
}

impl Usage {
    /// Returns the CPU seconds per 100,000 counted items, or 0 if `count` is 0.
    pub fn cpu_per_100k(&self, count: u64) -> f64 {
        if count == 0 { 0.0 } else { self.cpu.as_secs_f64() / count as f64 * 100_000.0 }
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;
    use crate::process::cpu;

    #[test]
    fn a_meter_counts_cpu_time_from_start_to_stop() {
        let pid = std::process::id();
        let outside = Instant::now();
        let meter = Meter::start(&[pid]).unwrap();
        let inside = Instant::now();
        // Uses some CPU time, for as long as this takes on a busy machine.
        let before = cpu(pid).unwrap();
        while cpu(pid).unwrap().saturating_sub(before) < Duration::from_millis(30) {
            std::hint::spin_loop();
        }
        // CPU time says nothing about elapsed time: it counts all threads, in whole ticks.
        let inside = inside.elapsed();
        let usage = meter.stop().unwrap();
        assert!(usage.cpu >= Duration::from_millis(30), "{usage:?}");
        assert!((inside..=outside.elapsed()).contains(&usage.elapsed), "{usage:?}");
        assert!(usage.resident > 0);
        assert!((usage.cpu_per_100k(100_000) - usage.cpu.as_secs_f64()).abs() < 1e-9);
        assert!(usage.cpu_per_100k(0).abs() < f64::EPSILON);
    }

    #[test]
    fn metering_a_missing_process_fails() {
        assert!(Meter::start(&[u32::MAX]).is_err());
    }
}
