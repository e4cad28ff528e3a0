//! Starts, supervises and joins the threads of a node. If one of them fails or panics, the node
//! stops.

use std::convert::Infallible;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{Builder, JoinHandle};

use crossbeam_channel::{Receiver, Sender, bounded};
use futures::FutureExt as _;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::error::{FatalError, StartError};
use super::handle::{Phase, Shared};
use crate::panics::panic_text;

/// The size of the queue of failures. One failed thread makes the others fail as well, so only the
/// first failure matters.
const FAILURES: usize = 4;

/// The order in which threads are joined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Threads that finish accepted commands. They are joined first.
    Pipeline,
    /// Threads that may wait for an answer of the pipeline, or that serve reads until the end.
    Helper,
}

pub(super) struct Supervisor {
    shared: Arc<Shared>,
    running: Vec<(Stage, Running)>,
    report: mpsc::Sender<FatalError>,
    failures: mpsc::Receiver<FatalError>,
    /// Dropped to end the helpers.
    helpers: Option<Sender<()>>,
    end: Receiver<()>,
}

impl Supervisor {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        let (report, failures) = mpsc::channel(FAILURES);
        let (helpers, end) = bounded(0);
        Self { shared, running: Vec::new(), report, failures, helpers: Some(helpers), end }
    }

    /// Returns a channel that disconnects when the helpers must end.
    pub(super) fn end(&self) -> Receiver<()> {
        self.end.clone()
    }

    /// Starts a thread. If it fails or panics, the whole node stops at once.
    pub(super) fn spawn(
        &mut self,
        stage: Stage,
        name: &'static str,
        work: impl FnOnce() -> Result<(), FatalError> + Send + 'static,
    ) -> Result<(), StartError> {
        let end = self.end_of(name);
        let thread = Builder::new()
            .name(format!("rove-{name}"))
            .spawn(move || end.reached(catch_unwind(AssertUnwindSafe(work))))
            .map_err(|source| StartError::Thread { name, source })?;
        self.running.push((stage, Running::Thread(thread)));
        Ok(())
    }

    /// Starts a task on `runtime`, and supervises it like a thread. [`Supervisor::join`] must not
    /// run on the thread of that runtime.
    pub(super) fn spawn_on(
        &mut self,
        runtime: &Handle,
        stage: Stage,
        name: &'static str,
        work: impl Future<Output = Result<(), FatalError>> + Send + 'static,
    ) {
        let end = self.end_of(name);
        let (running, ended) = bounded(0);
        runtime.spawn(async move {
            end.reached(AssertUnwindSafe(work).catch_unwind().await);
            drop(running);
        });
        self.running.push((stage, Running::Task(ended)));
    }

    fn end_of(&self, name: &'static str) -> End {
        End { name, shared: Arc::clone(&self.shared), report: self.report.clone() }
    }

    /// Waits for the first failure and returns it.
    pub(super) async fn failed(&mut self) -> FatalError {
        match self.failures.recv().await {
            Some(error) => error,
            // Not reached: `self.report` keeps the channel open.
            None => std::future::pending().await,
        }
    }

    /// Waits until all threads have ended. Callers that still wait for an answer get an error after
    /// the pipeline has ended.
    pub(super) fn join(&mut self) -> Result<(), FatalError> {
        self.join_stage(Stage::Pipeline);
        self.shared.tickets.abandon_all();
        self.helpers = None;
        self.join_stage(Stage::Helper);
        match self.failures.try_recv() {
            Ok(error) => Err(error),
            Err(_) => Ok(()),
        }
    }

    fn join_stage(&mut self, stage: Stage) {
        for (_, running) in self.running.extract_if(.., |(of, _)| *of == stage) {
            match running {
                // The thread has caught and reported its own panic.
                Running::Thread(thread) => drop(thread.join()),
                // No value is ever sent. The channel disconnects when the task or its runtime has
                // ended.
                Running::Task(ended) => drop(ended.recv()),
            }
        }
    }
}

enum Running {
    Thread(JoinHandle<()>),
    /// Disconnects when the task has ended.
    Task(Receiver<Infallible>),
}

/// Handles the end of a thread.
struct End {
    name: &'static str,
    shared: Arc<Shared>,
    report: mpsc::Sender<FatalError>,
}

impl End {
    fn reached(&self, result: std::thread::Result<Result<(), FatalError>>) {
        let name = self.name;
        let error = match result {
            Ok(Ok(())) => return,
            Ok(Err(error)) => error,
            Err(panic) => FatalError::Panicked { name, message: panic_text(panic.as_ref()) },
        };
        // Damaged files are the cause of many errors.
        let error = self.shared.damaged_state().unwrap_or(error);
        tracing::error!(thread = name, %error, "the node must stop: {}", error.advice());
        self.mark_if_damaged(&error);
        self.shared.killed.store(true, Ordering::Release);
        self.shared.enter(Phase::Stopping);
        // Full only if other threads failed first.
        let _ = self.report.try_send(error);
        self.shared.tickets.abandon_all();
    }
}

impl End {
    /// Marks the data directory if the error shows that it lacks acknowledged data, or that its
    /// state is damaged. The next start might not detect this.
    fn mark_if_damaged(&self, error: &FatalError) {
        if let FatalError::StateDamaged(store, reason) = error {
            for (files, _) in self.shared.stores.iter().filter(|(files, _)| files.store() == *store) {
                if let Err(source) = files.mark(reason) {
                    tracing::error!(error = %source, "the {store} could not be marked as damaged");
                }
            }
        }
        let FatalError::Replica { reason, .. } = error else { return };
        if reason.is_disk_fault()
            && let Err(source) = self.shared.quarantine.mark(&error.to_string())
        {
            tracing::error!(
                error = %source,
                "the data directory could not be quarantined; do not use it again"
            );
        }
    }
}
