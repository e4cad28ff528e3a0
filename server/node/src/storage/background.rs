//! Writes a small file on a thread of its own, so that a hanging disk does not stop the caller.

use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{fmt, io, thread};

use parking_lot::Mutex;

/// The wait on a thread that other nodes depend on: less than an election timeout.
pub const BRIEFLY: Duration = Duration::from_millis(100);

type Write<T> = Box<dyn Fn(&T) -> io::Result<()> + Send + Sync>;

/// Writes the newest value of a file. Older values that still wait are skipped.
pub struct BackgroundWriter<T> {
    write: Write<T>,
    /// Held during a write, so that an older value never replaces a newer one.
    writing: Mutex<()>,
    /// The newest value that waits. At most one thread writes, and one more waits for this value.
    pending: Mutex<Option<T>>,
}

impl<T> fmt::Debug for BackgroundWriter<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BackgroundWriter").finish_non_exhaustive()
    }
}

impl<T: Send + 'static> BackgroundWriter<T> {
    pub fn new(write: impl Fn(&T) -> io::Result<()> + Send + Sync + 'static) -> Arc<Self> {
        Arc::new(Self { write: Box::new(write), writing: Mutex::default(), pending: Mutex::default() })
    }

    /// Returns when the value is on the disk.
    pub fn write(&self, value: &T) -> io::Result<()> {
        let _writing = self.writing.lock();
        *self.pending.lock() = None;
        (self.write)(value)
    }

    /// Waits at most `wait` for the write, which then continues. A later error is logged.
    pub fn write_within(self: &Arc<Self>, value: T, wait: Duration) -> io::Result<()> {
        if self.pending.lock().replace(value).is_some() {
            return Ok(());
        }
        let (done, result) = mpsc::sync_channel(1);
        let this = Arc::clone(self);
        // The thread is not joined, because its write may never return.
        let thread = thread::Builder::new().name("rove-note".to_owned()).spawn(move || {
            if let Err(mpsc::SendError(Err(error))) = done.send(this.write_pending()) {
                tracing::error!(%error, "a file in data_dir cannot be written");
            }
        });
        if thread.is_err() { self.write_pending() } else { result.recv_timeout(wait).unwrap_or(Ok(())) }
    }

    fn write_pending(&self) -> io::Result<()> {
        let _writing = self.writing.lock();
        let value = self.pending.lock().take();
        value.map_or(Ok(()), |value| (self.write)(&value))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hanging_write_stops_no_caller_and_the_newest_value_follows_it() {
        let (began, writes) = mpsc::channel();
        let disk = Arc::new(Mutex::new(()));
        let hang = disk.lock();
        let shared = disk.clone();
        let writer = BackgroundWriter::new(move |value: &u32| {
            began.send(*value).unwrap();
            drop(shared.lock());
            Ok(())
        });
        writer.write_within(1, BRIEFLY).unwrap();
        assert_eq!(writes.recv(), Ok(1));
        for value in 2..=100 {
            writer.write_within(value, BRIEFLY).unwrap();
        }
        drop(hang);
        drop(writer);
        assert_eq!(Vec::from_iter(writes), [100]);
    }
}
