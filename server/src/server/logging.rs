//! Writes the log to standard error. The level can change while the node runs.

use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering};

use rove_server_node::{panics, streams};
use rove_server_services::config::{ConfigError, LogFormat};
use tracing_subscriber::filter::LevelFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime as _, SystemTime};
use tracing_subscriber::{EnvFilter, reload};

use super::error::{RunError, system};

/// Directives that apply unless `log_level` overrides them. The HTTP/2 library warns about clients
/// that break the protocol, for example with a flood of resets. These are no faults of this server,
/// which logs the end of such a connection at `debug`. reqwest would log the end of a proxy's
/// password that has an `@`.
const DEFAULTS: &str = "h2=error,reqwest::connect=off";

/// The queue starts before the configuration is read, so it learns the format later.
static IS_JSON: AtomicBool = AtomicBool::new(false);

/// Sends all output of the process through [queues](streams), also that of a panic.
pub(crate) fn detach() -> Result<(), RunError> {
    streams::start(notice).map_err(system("the thread of the log cannot start"))?;
    panics::report_to_queue();
    Ok(())
}

/// Returns the line that reports dropped lines. It is no event, so that `log_level` cannot hide it.
fn notice(lines: u64) -> String {
    const MESSAGE: &str = "log lines were dropped, because standard error was blocked or has failed";
    let target = module_path!();
    let mut time = String::new();
    _ = SystemTime.format_time(&mut Writer::new(&mut time));
    if IS_JSON.load(Ordering::Relaxed) {
        let line = serde_json::json!({
            "timestamp": time, "level": "WARN", "message": MESSAGE, "lines": lines, "target": target,
        });
        format!("{line}\n")
    } else {
        format!("{time}  WARN {target}: {MESSAGE} lines={lines}\n")
    }
}

/// Queues the lines of the log. The library writes each with one call.
struct Queued;

impl Write for Queued {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        if let Some(queue) = streams::error() {
            queue.push(line);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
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

/// Starts logging, after [`detach`].
pub(crate) fn start(format: LogFormat, level: &str) -> Result<LogLevel, ConfigError> {
    IS_JSON.store(format == LogFormat::Json, Ordering::Relaxed);
    let builder = tracing_subscriber::fmt().with_env_filter(filter(level)?).with_writer(|| Queued);
    // The library would report its own errors with `eprintln!`, which can block or panic.
    let builder = builder.log_internal_errors(false);
    // `try_init` fails only in tests, where logging was started before.
    Ok(match format {
        LogFormat::Text => {
            let colour = io::IsTerminal::is_terminal(&io::stderr()) && std::env::var_os("NO_COLOR").is_none();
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
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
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
