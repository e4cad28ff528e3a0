//! Stops a server after a signal.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::{RunError, Running, notify};
use crate::audit::AuditKind;
use crate::cluster::leads_nothing;
use crate::engine::NodeRunner;

/// The time that leaders have to move to other nodes when this node stops. The operator or
/// supervisor that sent the signal will not wait long.
const LEADERS_AT_STOP: Duration = Duration::from_secs(3);
/// The time for the last writes of a node that stops with a slow disk: a few of its syncs.
const SLOW_DISK_AT_STOP: Duration = Duration::from_secs(10);
/// The time for the exit handlers, after which the process kills itself. They take milliseconds.
const EXIT_WITHIN: Duration = Duration::from_secs(2);
/// The exit code after a second signal, as a shell reports it for an interrupt.
const INTERRUPTED: i32 = 130;

impl Running {
    /// Drains and stops the node:
    ///
    /// 1. The node reports that it is not ready.
    /// 2. Its leaders, and then its sessions, move to other nodes.
    /// 3. Requests in progress are answered.
    /// 4. The node core finishes its work and flushes.
    pub(super) async fn drain(self, runner: NodeRunner, mut signals: Signals) -> Result<(), RunError> {
        tracing::info!("draining; a second signal stops the node at once");
        notify::stopping();
        let has_slow_disk = AtomicBool::new(self.nodes.has_slow_disk());
        let limit = LEADERS_AT_STOP + self.drainer.stay() + SLOW_DISK_AT_STOP;
        let drained = async {
            self.drainer.stop().await;
            if let Some(why) = self.drainer.why_needed(&self.nodes.seen()).filter(|_| self.nodes.has_ready_peer()) {
                tracing::warn!(why, "the other nodes reject messages until a majority runs again");
            }
            self.nodes.leaving().set_draining(true);
            if self.nodes.has_heir() {
                leads_nothing(&self.nodes, LEADERS_AT_STOP).await;
            }
            // The node stops checking its health now.
            has_slow_disk.fetch_or(self.nodes.has_slow_disk(), Ordering::Relaxed);
            self.shutdown.cancel();
            let (http, watching, ()) = tokio::join!(self.http, self.watching, self.edge.drained());
            if let Err(error) = http.and(watching) {
                tracing::error!(%error, "a task failed");
            }
            if let Some(admin) = self.admin {
                admin.stop().await;
            }
            self.audit.settle(&AuditKind::ALL).await;
            runner.stop().await
        };
        let hangs = async {
            tokio::time::sleep(limit).await;
            has_slow_disk.load(Ordering::Relaxed)
        };
        tokio::select! {
            stopped = drained => stopped?,
            () = signals.next() => {
                tracing::warn!("stopping at once, without draining");
                exit_at_once(INTERRUPTED);
            }
            true = hangs => {
                tracing::error!("the disk hangs: stopping without a flush");
                exit_at_once(1);
            }
        }
        tracing::info!("stopped");
        Ok(())
    }
}

/// Ends the process without a flush. Acknowledged data is in the log, and the next start replays
/// it.
fn exit_at_once(code: i32) -> ! {
    crate::streams::flush();
    // RocksDB's exit handlers wait for its threads, which may hang in the disk.
    _ = std::thread::Builder::new().spawn(|| {
        std::thread::sleep(EXIT_WITHIN);
        nix::sys::signal::raise(nix::sys::signal::Signal::SIGKILL)
    });
    std::process::exit(code)
}

/// The signals that stop a node: SIGTERM, SIGINT, and SIGHUP unless `hangup` was taken out.
pub(super) struct Signals {
    terminate: Signal,
    interrupt: Signal,
    pub(super) hangup: Option<Signal>,
}

impl Signals {
    pub(super) fn new() -> io::Result<Self> {
        Ok(Self {
            terminate: signal(SignalKind::terminate())?,
            interrupt: signal(SignalKind::interrupt())?,
            hangup: Some(signal(SignalKind::hangup())?),
        })
    }

    pub(super) async fn next(&mut self) {
        let Self { terminate, interrupt, hangup } = self;
        let hangup = async {
            match hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
            _ = hangup => {}
        }
    }
}
