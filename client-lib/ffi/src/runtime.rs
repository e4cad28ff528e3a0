//! The threads of the library.
//!
//! Apps call the library from threads without a Rust runtime. So the work runs in tasks of the
//! library's own runtime, and the caller's future only waits for the result.

use std::any::Any;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

use crate::error::RoveError;
use crate::log::{self, LogLevel, LogSink};

/// Timeout for work in progress when the process ends, such as a commit to a slow disk or a
/// function of the app. Python aborts if a function of the app still runs then.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

enum State {
    /// No call was made yet.
    New,
    Running(Runtime),
    Stopped,
    /// This process is a fork of one that used the library, so it does not have the threads.
    Forked,
}

static STATE: Mutex<State> = Mutex::new(State::New);

/// The type of process that uses the library.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum ProcessKind {
    /// An app.
    App,
    /// An extension that the system starts for a notification, with little memory. The library uses
    /// one thread.
    Extension,
}

fn start(kind: ProcessKind) -> Result<Runtime, RoveError> {
    let threads = match kind {
        ProcessKind::App => 2,
        ProcessKind::Extension => 1,
    };
    let runtime = Builder::new_multi_thread().worker_threads(threads).thread_name("rove").enable_all().build();
    runtime.map_err(|error| RoveError::internal(format!("could not start threads: {error}")))
}

/// Configures the library. The call is optional, and must come before all others. Without it, the
/// library runs as in an app and logs nothing.
#[uniffi::export(default(logs = None, level = None))]
pub fn configure(kind: ProcessKind, logs: Option<Arc<dyn LogSink>>, level: Option<LogLevel>) -> Result<(), RoveError> {
    let mut state = STATE.lock();
    if !matches!(*state, State::New) {
        return Err(RoveError::invalid("configure the library only once, before all other calls"));
    }
    *state = State::Running(start(kind)?);
    match logs {
        Some(sink) => log::start(sink, level.unwrap_or(LogLevel::Info)),
        None => Ok(()),
    }
}

/// Stops the library's threads at the end of the process. Calls in progress and later calls fail.
/// Close all clients first.
#[uniffi::export]
pub fn stop_library() {
    // The lock is released first, because tasks that end may call the library.
    let state = std::mem::replace(&mut *STATE.lock(), State::Stopped);
    if let State::Running(runtime) = state {
        runtime.shutdown_timeout(STOP_TIMEOUT);
    }
    log::stop();
}

/// Reports that this process is a fork. Later calls then fail instead of waiting for threads that
/// do not exist.
#[uniffi::export]
pub fn library_was_forked() {
    log::forget();
    let mut state = STATE.lock();
    if let State::Running(runtime) = std::mem::replace(&mut *state, State::Forked) {
        // Dropping the runtime would wait for the threads.
        std::mem::forget(runtime);
    }
}

pub(crate) fn handle() -> Result<Handle, RoveError> {
    let mut state = STATE.lock();
    if matches!(*state, State::New) {
        *state = State::Running(start(ProcessKind::App)?);
    }
    match &*state {
        State::Running(runtime) => Ok(runtime.handle().clone()),
        State::Forked => Err(RoveError::invalid(
            "the library does not work in a fork of a process that used it: start a new process",
        )),
        State::New | State::Stopped => Err(RoveError::stopped()),
    }
}

/// The result of a call, without its type. Tokio has several kilobytes of code for each type of
/// task, so all calls share one.
type Erased = Result<Box<dyn Any + Send>, RoveError>;
type Work = BoxFuture<'static, Erased>;

fn erase<T: Send + 'static, E>(result: Result<T, E>) -> Erased
where
    RoveError: From<E>,
{
    Ok(Box::new(result?))
}

fn restore<T: 'static>(result: Erased) -> Result<T, RoveError> {
    result?.downcast().map(|value| *value).map_err(|_| bug())
}

fn bug() -> RoveError {
    RoveError::internal("a bug of the library: see its log".to_owned())
}

async fn result(task: &mut JoinHandle<Erased>) -> Erased {
    match task.await {
        Ok(result) => result,
        Err(error) if error.is_panic() => Err(RoveError::internal(format!("a bug of the library: {error}"))),
        Err(_) => Err(RoveError::stopped()),
    }
}

/// Runs a future to its end, even if the app cancels the call. The first poll happens on the
/// caller's thread, so that concurrent calls keep their order.
pub(crate) fn run<T, E>(
    work: impl Future<Output = Result<T, E>> + Send + 'static,
) -> impl Future<Output = Result<T, RoveError>>
where
    T: Send + 'static,
    E: Send + 'static,
    RoveError: From<E>,
{
    // The inner box leaves one copy of the conversions for each type of result, not for each call.
    run_erased(work.boxed().map(erase).boxed()).map(restore)
}

#[inline(never)]
fn run_erased(work: Work) -> Work {
    Box::pin(async move {
        let handle = handle()?;
        let mut work = AssertUnwindSafe(work).catch_unwind().map(|done| done.map_err(|_| bug())?);
        let begun = {
            let _runtime = handle.enter();
            (&mut work).now_or_never()
        };
        match begun {
            Some(done) => done,
            None => result(&mut handle.spawn(work)).await,
        }
    })
}

/// Runs a future that is cancelled when the app cancels the call.
pub(crate) fn wait<T: Send + 'static>(
    work: impl Future<Output = Result<T, RoveError>> + Send + 'static,
) -> impl Future<Output = Result<T, RoveError>> {
    wait_erased(work.boxed().map(erase::<T, RoveError>).boxed()).map(restore)
}

#[inline(never)]
fn wait_erased(work: Work) -> Work {
    Box::pin(async move { result(&mut Waiting(handle()?.spawn(work)).0).await })
}

struct Waiting(JoinHandle<Erased>);

impl Drop for Waiting {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_an_error() {
        let runtime = Builder::new_current_thread().build().unwrap();
        let call = run::<(), RoveError>(async { std::panic::panic_any("on purpose") });
        assert!(matches!(runtime.block_on(call), Err(RoveError::Internal { .. })));
    }
}
