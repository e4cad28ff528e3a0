//! Writes the log to standard error. The level can change while the node runs.

use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};

use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::fmt::writer::OptionalWriter;
use tracing_subscriber::{EnvFilter, reload};

use crate::config::{ConfigError, LogFormat};

/// Directives that apply unless `log_level` overrides them. The HTTP/2 library warns about clients
/// that break the protocol, for example with a flood of resets. These are no faults of this server,
/// which logs the end of such a connection at `debug`. reqwest would log the end of a proxy's
/// password that has an `@`.
const DEFAULTS: &str = "h2=error,reqwest::connect=off";

static HAS_ENDED: AtomicBool = AtomicBool::new(false);

/// Drops all further lines. Tasks may run until the process exits, and the reason of a failure must
/// stay the last line.
pub(crate) fn end() {
    HAS_ENDED.store(true, Ordering::SeqCst);
}

/// Takes a `locked` output, so that no line can pass the check before the end and be written after
/// the reason.
fn unless_ended<W: Write>(has_ended: &AtomicBool, locked: W) -> OptionalWriter<W> {
    (!has_ended.load(Ordering::SeqCst)).then_some(locked).into()
}

/// Changes the log level.
pub(crate) struct LogLevel(Box<dyn Fn(EnvFilter) -> Result<(), reload::Error> + Send + Sync>);

impl LogLevel {
    fn new<S: 'static>(handle: reload::Handle<EnvFilter, S>) -> Self {
        Self(Box::new(move |filter| handle.reload(filter)))
    }

    /// Logs only what `filter` accepts from now on.
    pub(super) fn set(&self, filter: EnvFilter) {
        if let Err(error) = (self.0)(filter) {
            tracing::error!(%error, "log_level cannot be changed");
        }
    }
}

/// Parses `log_level`.
pub(super) fn filter(level: &str) -> Result<EnvFilter, ConfigError> {
    let wrong = |what: String| ConfigError::Value {
        key: "log_level",
        value: level.to_owned(),
        advice: format!("{what}; use error, warn, info, debug or trace, or directives such as info,rove_server=debug"),
    };
    let words: Vec<_> = if level.is_empty() { vec!["error"] } else { level.split(',').map(str::trim).collect() };
    // The library would accept a misspelt level as the name of a module, and log nothing else.
    let is_known = |word: &&str| word.contains(['=', '[']) || word.parse::<LevelFilter>().is_ok();
    if let Some(word) = words.iter().find(|word| !is_known(word)) {
        return Err(wrong(format!("{word:?} is not a level")));
    }
    // If two directives have the same target, the later one wins.
    EnvFilter::builder().parse(format!("{DEFAULTS},{}", words.join(","))).map_err(|error| wrong(error.to_string()))
}

/// Starts logging.
pub(crate) fn start(format: LogFormat, level: &str) -> Result<LogLevel, ConfigError> {
    let writer = || unless_ended(&HAS_ENDED, std::io::stderr().lock());
    let builder = tracing_subscriber::fmt().with_env_filter(filter(level)?).with_writer(writer);
    // The library would report a failed write with `eprintln!`, which then panics.
    let builder = builder.log_internal_errors(false);
    // `try_init` fails only in tests, where logging was started before.
    Ok(match format {
        LogFormat::Text => {
            let colour = std::io::IsTerminal::is_terminal(&std::io::stderr()) && std::env::var_os("NO_COLOR").is_none();
            let builder = builder.with_ansi(colour).with_filter_reloading();
            let handle = builder.reload_handle();
            let _ = builder.try_init();
            LogLevel::new(handle)
        }
        LogFormat::Json => {
            let builder = builder.json().flatten_event(true).with_filter_reloading();
            let handle = builder.reload_handle();
            let _ = builder.try_init();
            LogLevel::new(handle)
        }
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    /// Logs some lines at `level`. Returns those that were written.
    fn logged(level: &str) -> String {
        let lines = Lines::default();
        let writer = lines.clone();
        let subscriber = tracing_subscriber::fmt()
            .with_env_filter(filter(level).unwrap())
            .with_writer(move || writer.clone())
            .with_ansi(false)
            .with_target(false)
            .without_time()
            .finish();
        tracing::subscriber::with_default(subscriber, || {
            tracing::warn!(target: "h2::proto::streams::streams", "reset flood");
            tracing::warn!(target: "rove_server::http", "ours");
            tracing::error!(target: "rove_server::http", "failed");
        });
        let written = String::from_utf8(lines.0.lock().clone()).unwrap();
        written.lines().map(str::trim).collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn faults_of_http_2_clients_are_logged_only_on_request() {
        assert_eq!(logged("info"), "WARN ours; ERROR failed");
        assert_eq!(logged("debug"), "WARN ours; ERROR failed");
        assert_eq!(logged("info,h2=debug"), "WARN reset flood; WARN ours; ERROR failed");
        assert_eq!(logged(""), "ERROR failed");
    }

    #[test]
    fn no_line_follows_the_end_of_the_log() {
        let (has_ended, mut written) = (AtomicBool::new(false), Vec::new());
        unless_ended(&has_ended, &mut written).write_all(b"before").unwrap();
        has_ended.store(true, Ordering::SeqCst);
        unless_ended(&has_ended, &mut written).write_all(b"after").unwrap();
        assert_eq!(written, b"before");
    }

    #[test]
    fn the_error_for_a_wrong_level_names_the_key() {
        for level in ["rove=loud", "warning", "info,loud"] {
            let message = filter(level).unwrap_err().to_string();
            assert!(message.starts_with(&format!("log_level = {level}")), "{message}");
        }
        for level in ["", "off", "WARN", "info, rove_server=debug"] {
            assert!(filter(level).is_ok(), "{level}");
        }
    }
}
