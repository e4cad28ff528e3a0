//! Log lines for the app.
//!
//! The app's function runs on a separate thread, so a slow one does not block the library. If too
//! many lines wait, further lines are dropped and counted.

use std::fmt::{self, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::level_filters::LevelFilter;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use crate::error::RoveError;

/// Limit of waiting lines: a few seconds of a busy client at the finest level.
const WAITING: usize = 1_024;
/// Limit of lines in one call of the app's function.
const BATCH: usize = 100;
/// Timeout for the last lines when the process ends. Python aborts if the app's function still
/// runs then.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The importance of a log line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum LogLevel {
    /// An operation failed.
    Error,
    /// There is a problem, but the library continues.
    Warn,
    /// Important events, such as a new connection.
    Info,
    /// Details for finding errors.
    Debug,
    /// All details.
    Trace,
}

impl From<Level> for LogLevel {
    fn from(level: Level) -> Self {
        match level {
            Level::ERROR => Self::Error,
            Level::WARN => Self::Warn,
            Level::INFO => Self::Info,
            Level::DEBUG => Self::Debug,
            Level::TRACE => Self::Trace,
        }
    }
}

impl From<LogLevel> for LevelFilter {
    fn from(level: LogLevel) -> Self {
        match level {
            LogLevel::Error => Self::ERROR,
            LogLevel::Warn => Self::WARN,
            LogLevel::Info => Self::INFO,
            LogLevel::Debug => Self::DEBUG,
            LogLevel::Trace => Self::TRACE,
        }
    }
}

/// A line of the library's log.
#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct LogLine {
    /// The time when the line was written, in milliseconds of the Unix epoch.
    pub time_ms: i64,
    pub level: LogLevel,
    /// The part of the library that wrote the line.
    pub target: String,
    /// The text with its values. It never contains messages or secrets.
    pub text: String,
}

/// The error of an app's [`LogSink`].
#[derive(Debug, thiserror::Error, uniffi::Error)]
pub enum LogError {
    /// The app could not handle the lines. They are lost.
    #[error("{reason}")]
    Failed { reason: String },
}

impl From<uniffi::UnexpectedUniFFICallbackError> for LogError {
    fn from(error: uniffi::UnexpectedUniFFICallbackError) -> Self {
        Self::Failed { reason: error.reason }
    }
}

/// Receives the library's log lines, on a separate thread.
#[uniffi::export(with_foreign)]
pub trait LogSink: Send + Sync {
    /// Handles some lines, in their order.
    fn log(&self, lines: Vec<LogLine>) -> Result<(), LogError>;
}

struct Running {
    lines: SyncSender<LogLine>,
    /// Disconnected when the thread has ended.
    ended: Receiver<()>,
}

static RUNNING: Mutex<Option<Running>> = Mutex::new(None);
static LOST: AtomicU64 = AtomicU64::new(0);

pub(crate) fn start(sink: Arc<dyn LogSink>, level: LogLevel) -> Result<(), RoveError> {
    let (lines, waiting) = sync_channel(WAITING);
    let (alive, ended) = sync_channel(0);
    let thread = std::thread::Builder::new().name("rove-log".to_owned());
    let spawned = thread.spawn(move || {
        deliver(&*sink, &waiting);
        // Dropping the sink calls the app, too.
        drop(sink);
        drop(alive);
    });
    spawned.map_err(|error| RoveError::internal(format!("could not start the thread for the log: {error}")))?;
    *RUNNING.lock() = Some(Running { lines, ended });
    let set = tracing::subscriber::set_global_default(Lines { level: level.into() });
    set.map_err(|_| RoveError::invalid("the process already has another logger"))
}

pub(crate) fn stop() {
    let Some(Running { lines, ended }) = RUNNING.lock().take() else { return };
    drop(lines);
    // An error means that the thread has ended. A blocked sink must not delay the end of the
    // process.
    _ = ended.recv_timeout(STOP_TIMEOUT);
}

/// Drops the state in a forked process, which does not have the thread.
pub(crate) fn forget() {
    std::mem::forget(RUNNING.lock().take());
}

fn deliver(sink: &dyn LogSink, waiting: &Receiver<LogLine>) {
    while let Ok(line) = waiting.recv() {
        let mut lines = vec![line];
        lines.extend(waiting.try_iter().take(BATCH - 1));
        let lost = LOST.swap(0, Ordering::Relaxed);
        if lost > 0 {
            let text = format!("{lost} lines were dropped: the app is too slow");
            lines.push(LogLine { time_ms: now_ms(), level: LogLevel::Warn, target: "rove_ffi".to_owned(), text });
        }
        // An error cannot be logged, because this is the log.
        _ = sink.log(lines);
    }
}

#[allow(clippy::disallowed_methods, reason = "I/O code may read the clock")]
fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// Converts each event to a line.
struct Lines {
    level: LevelFilter,
}

impl Subscriber for Lines {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let level = if metadata.target().starts_with("rove") { self.level } else { self.level.min(LevelFilter::WARN) };
        metadata.is_event() && *metadata.level() <= level
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        Some(self.level)
    }

    fn event(&self, event: &Event<'_>) {
        let mut text = Text(String::new());
        event.record(&mut text);
        let level = (*event.metadata().level()).into();
        let target = event.metadata().target().to_owned();
        let line = LogLine { time_ms: now_ms(), level, target, text: text.0 };
        let is_taken = RUNNING.lock().as_ref().is_none_or(|running| running.lines.try_send(line).is_ok());
        if !is_taken {
            LOST.fetch_add(1, Ordering::Relaxed);
        }
    }

    // Spans are ignored.
    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }
    fn record(&self, _: &Id, _: &Record<'_>) {}
    fn record_follows_from(&self, _: &Id, _: &Id) {}
    fn enter(&self, _: &Id) {}
    fn exit(&self, _: &Id) {}
}

/// Collects the message, followed by the values with their names.
struct Text(String);

impl Visit for Text {
    fn record_str(&mut self, field: &Field, value: &str) {
        self.record_debug(field, &format_args!("{value}"));
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing to a string does not fail.
        if field.name() == "message" {
            self.0.insert_str(0, &format!("{value:?}"));
        } else {
            _ = write!(self.0, " {}={value:?}", field.name());
        }
    }
}
