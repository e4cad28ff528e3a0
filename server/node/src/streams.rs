//! The standard streams of a running node. No caller waits for their readers.
//!
//! A journal or a container runtime can stop reading, and a write to its pipe then blocks. So each
//! stream has a queue, and a thread that writes it. A full queue drops its oldest lines: the newest
//! ones say why a node has stopped.

use std::collections::VecDeque;
use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use parking_lot::{Condvar, Mutex, MutexGuard};

use crate::metrics::Counter;

/// Limit of a queue. 4 MiB are about 25,000 lines: several seconds of a busy node at `debug`.
const QUEUE_BYTES: usize = 4 << 20;
/// Limit of one write. Linux does not mix a write of 4 KiB with those of others to the same pipe.
const BATCH_BYTES: usize = 4_096;
/// How long an exit waits for a reader that takes nothing. A busy reader needs less than 2 s.
const STALLED: Duration = Duration::from_secs(2);
/// How long an exit waits for a slow reader before it skips to the last lines. With the rest, this
/// fits into the 10 s that Docker gives a process by default.
const SKIP_AFTER: Duration = Duration::from_secs(5);
/// The pause before the next write to a full pipe that its owner has made non-blocking.
const RETRY_EVERY: Duration = Duration::from_millis(10);

/// The lines that standard error has not got.
pub static DROPPED: LazyLock<Counter> = LazyLock::new(Counter::default);

static ERROR: OnceLock<Arc<Queue>> = OnceLock::new();
static OUTPUT: OnceLock<Arc<Queue>> = OnceLock::new();

/// Returns the line that takes the place of so many dropped ones.
pub type Notice = fn(u64) -> String;

/// Starts the queues. From now on, the process must call [`flush`] before it ends.
pub fn start(notice: Notice) -> io::Result<()> {
    let error = Queue::start("stderr", DROPPED.clone(), notice, |bytes| write_all(io::stderr(), bytes))?;
    _ = ERROR.set(error);
    let write = |bytes: &[u8]| {
        write_all(io::stdout(), bytes)
            .inspect_err(|error| tracing::warn!(%error, "the addresses could not be written to standard output"))
    };
    // Programs parse this stream, so it gets no notice.
    _ = OUTPUT.set(Queue::start("stdout", Counter::default(), |_| String::new(), write)?);
    Ok(())
}

/// Returns the queue of standard error, in a process that runs a node.
pub fn error() -> Option<&'static Queue> {
    ERROR.get().map(Arc::as_ref)
}

/// Returns the queue of standard output, in a process that runs a node.
pub fn output() -> Option<&'static Queue> {
    OUTPUT.get().map(Arc::as_ref)
}

/// Waits until the queued lines are written, unless a reader is stuck.
pub fn flush() {
    for queue in [output(), error()].into_iter().flatten() {
        queue.flush(STALLED, SKIP_AFTER);
    }
}

/// Writes without the lock of the standard library, which a blocked write would hold for ever.
fn write_all(stream: impl AsFd, mut bytes: &[u8]) -> io::Result<()> {
    while !bytes.is_empty() {
        match nix::unistd::write(&stream, bytes) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => bytes = &bytes[written..],
            Err(Errno::EINTR) => {}
            Err(Errno::EAGAIN) => std::thread::sleep(RETRY_EVERY),
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

/// The lines that wait for one stream.
#[derive(Default)]
pub struct Queue {
    state: Mutex<State>,
    pushed: Condvar,
    written: Condvar,
    dropped: Counter,
}

#[derive(Default)]
struct State {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// The dropped lines that no notice has reported. They were before the first of `lines`.
    gap: u64,
    is_writing: bool,
    is_closed: bool,
}

impl State {
    fn pop(&mut self) -> Option<Vec<u8>> {
        self.lines.pop_front().inspect(|line| self.bytes -= line.len())
    }
}

impl Queue {
    /// Starts the thread of a queue. It is never joined, because its write may never return.
    fn start(
        name: &str,
        dropped: Counter,
        notice: Notice,
        write: impl FnMut(&[u8]) -> io::Result<()> + Send + 'static,
    ) -> io::Result<Arc<Self>> {
        let queue = Arc::new(Self { dropped, ..Self::default() });
        let own = queue.clone();
        std::thread::Builder::new().name(name.to_owned()).spawn(move || own.work(notice, write))?;
        Ok(queue)
    }

    /// Queues a line, which must have its line feed.
    pub fn push(&self, line: impl Into<Vec<u8>>) {
        let line = line.into();
        self.add(&mut self.state.lock(), line);
    }

    /// Queues the last line, and ignores all later ones.
    pub(crate) fn close_with(&self, line: impl Into<Vec<u8>>) {
        let mut state = self.state.lock();
        self.add(&mut state, line.into());
        state.is_closed = true;
    }

    fn add(&self, state: &mut State, line: Vec<u8>) {
        if !state.is_closed {
            state.bytes += line.len();
            state.lines.push_back(line);
            self.shrink(state, QUEUE_BYTES);
            self.pushed.notify_one();
        }
    }

    /// Drops the oldest lines above `bytes`, but never the newest one.
    fn shrink(&self, state: &mut State, bytes: usize) {
        while state.bytes > bytes && state.lines.len() > 1 {
            state.pop();
            state.gap += 1;
            self.dropped.inc();
        }
    }

    fn work(&self, notice: Notice, mut write: impl FnMut(&[u8]) -> io::Result<()>) {
        let mut state = self.state.lock();
        loop {
            self.pushed.wait_while(&mut state, |state| state.lines.is_empty());
            let gap = std::mem::take(&mut state.gap);
            let mut batch = if gap > 0 { notice(gap).into_bytes() } else { Vec::new() };
            let mut lines = 0;
            while state.lines.front().is_some_and(|line| lines == 0 || batch.len() + line.len() <= BATCH_BYTES) {
                batch.extend(state.pop().unwrap_or_default());
                lines += 1;
            }
            state.is_writing = true;
            if MutexGuard::unlocked(&mut state, || write(&batch)).is_err() {
                // A full disk may get room again. The next line then brings the notice.
                state.gap += gap + lines;
                self.dropped.inc_by(lines);
            }
            state.is_writing = false;
            self.written.notify_all();
        }
    }

    /// Waits until the queue is empty, or until one write has taken `stalled`. After `skip_after`,
    /// it waits only for the last lines.
    fn flush(&self, stalled: Duration, skip_after: Duration) {
        let began = Instant::now();
        let mut state = self.state.lock();
        // The write in progress, and two for the last lines with their notice.
        let mut last_writes = 3;
        while (state.is_writing || !state.lines.is_empty()) && last_writes > 0 {
            if began.elapsed() >= skip_after {
                self.shrink(&mut state, BATCH_BYTES);
                last_writes -= 1;
            }
            if self.written.wait_for(&mut state, stalled).timed_out() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, PipeReader};

    use nix::fcntl::{FcntlArg, OFlag, fcntl};

    use super::*;

    const NEVER: Duration = Duration::from_secs(3_600);
    /// Twice as many lines as a queue holds.
    const LINES: usize = 2 * QUEUE_BYTES / 1_024;

    fn notice(lines: u64) -> String {
        format!("dropped {lines}\n")
    }

    /// Returns a queue that has got [`LINES`] numbered lines and "end", and its unread pipe.
    fn overflowed(flags: OFlag) -> (Arc<Queue>, PipeReader) {
        let (reader, writer) = io::pipe().unwrap();
        fcntl(&writer, FcntlArg::F_SETFL(flags)).unwrap();
        let queue = Queue::start("test", Counter::default(), notice, move |bytes| write_all(&writer, bytes)).unwrap();
        for number in 0..LINES {
            queue.push(format!("{number:01023}\n"));
        }
        queue.close_with("end\n");
        (queue, reader)
    }

    /// Checks that each line arrives in order or is reported in its place. Returns the dropped
    /// ones.
    fn read_to_the_end(reader: PipeReader) -> u64 {
        let mut next = 0;
        let mut dropped = 0;
        for line in BufReader::new(reader).lines().map(Result::unwrap).take_while(|line| line != "end") {
            if let Some(gap) = line.strip_prefix("dropped ") {
                next += gap.parse::<u64>().unwrap();
                dropped += gap.parse::<u64>().unwrap();
            } else {
                assert_eq!(line.parse(), Ok(next));
                next += 1;
            }
        }
        assert_eq!(next, LINES as u64);
        dropped
    }

    #[test]
    fn a_blocked_pipe_stops_nothing_and_each_dropped_line_is_reported() {
        for flags in [OFlag::empty(), OFlag::O_NONBLOCK] {
            let (queue, reader) = overflowed(flags);
            queue.flush(Duration::from_millis(10), NEVER);
            assert!(queue.state.lock().bytes <= QUEUE_BYTES);
            let dropped = read_to_the_end(reader);
            assert!(dropped > 0);
            assert_eq!(queue.dropped.get(), dropped);
        }
    }

    #[test]
    fn an_exit_skips_to_the_last_lines_for_a_slow_reader() {
        let (queue, reader) = overflowed(OFlag::empty());
        queue.flush(Duration::from_millis(10), Duration::ZERO);
        assert!(read_to_the_end(reader) > LINES as u64 * 3 / 4);
    }

    #[test]
    fn an_exit_waits_for_all_lines_and_none_follows_the_last() {
        let written = Arc::new(Mutex::new(Vec::<u8>::new()));
        let sink = written.clone();
        let write = move |bytes: &[u8]| {
            std::thread::sleep(Duration::from_millis(1));
            sink.lock().extend(bytes);
            Ok(())
        };
        let queue = Queue::start("test", Counter::default(), notice, write).unwrap();
        for _ in 0..10_000 {
            queue.push("line\n");
        }
        queue.close_with("reason\n");
        queue.push("late\n");
        queue.flush(NEVER, NEVER);
        assert_eq!(*written.lock(), ("line\n".repeat(10_000) + "reason\n").into_bytes());
    }

    #[test]
    fn lines_that_a_full_disk_has_refused_are_reported_later() {
        let written = Arc::new(Mutex::new(Vec::<u8>::new()));
        let sink = written.clone();
        let write = move |bytes: &[u8]| {
            if bytes.ends_with(b"lost\n") {
                return Err(io::ErrorKind::StorageFull.into());
            }
            sink.lock().extend(bytes);
            Ok(())
        };
        let queue = Queue::start("test", Counter::default(), notice, write).unwrap();
        for line in ["lost\n", "lost\n", "kept\n"] {
            queue.push(line);
            queue.flush(NEVER, NEVER);
        }
        assert_eq!((written.lock().as_slice(), queue.dropped.get()), (&b"dropped 2\nkept\n"[..], 2));
    }
}
