//! A tokio runtime with threads of its own: for the replicas, or for the sessions of one core.
//!
//! The transport between nodes runs on that of the replicas. So a peer's message is read, handled
//! by its replica and answered on one thread. Each post needs several such messages. At low rates,
//! most of their cost is waking a thread, and this way only one wakes. A large machine has further
//! threads, which share the connections under load. Client sessions run on other runtimes, so they
//! cannot delay a heartbeat.

use std::io;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use tokio::runtime::{Builder, Handle};
use tokio::sync::oneshot;

use super::error::StartError;

/// How long the end waits for other threads to drop their tasks, which takes milliseconds.
const TASKS_END_WITHIN: Duration = Duration::from_secs(1);

/// A tokio runtime with its own threads. Dropping it ends them and all tasks, so no task of the
/// runtime may drop it.
#[derive(Debug)]
pub struct DedicatedRuntime {
    handle: Handle,
    /// Dropped to end the thread.
    running: Option<oneshot::Sender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl DedicatedRuntime {
    pub fn start(name: &'static str, threads: usize) -> Result<Self, StartError> {
        let failed = |source: io::Error| StartError::Thread { name, source };
        let name = format!("rove-{name}");
        let mut builder = if threads > 1 { Builder::new_multi_thread() } else { Builder::new_current_thread() };
        let runtime = builder.worker_threads(threads).thread_name(&name).enable_all().build().map_err(failed)?;
        let handle = runtime.handle().clone();
        let (running, end) = oneshot::channel::<()>();
        let thread = thread::Builder::new().name(name).spawn(move || {
            // No value is ever sent.
            let _ = runtime.block_on(end);
            // Waits for the tasks, which own sockets and stores, but not long for a name lookup.
            runtime.shutdown_timeout(if threads > 1 { TASKS_END_WITHIN } else { Duration::ZERO });
        });
        Ok(Self { handle, running: Some(running), thread: Some(thread.map_err(failed)?) })
    }

    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

impl Drop for DedicatedRuntime {
    fn drop(&mut self) {
        self.running = None;
        if let Some(thread) = self.thread.take() {
            // Tasks handle their own panics, and nothing else runs on this thread.
            let _ = thread.join();
        }
    }
}
