//! Lets a test kill the process at any step of a command. Only debug builds support this.

/// Marks the moment before a change of files. If `variable` is 7, the process gets SIGKILL before
/// its seventh step.
pub fn step(variable: &str) {
    use std::sync::atomic::{AtomicU64, Ordering};

    static STEPS: AtomicU64 = AtomicU64::new(0);
    if cfg!(debug_assertions) {
        let step = STEPS.fetch_add(1, Ordering::Relaxed) + 1;
        if std::env::var(variable).is_ok_and(|at| at.parse() == Ok(step)) {
            _ = nix::sys::signal::raise(nix::sys::signal::Signal::SIGKILL);
        }
    }
}
