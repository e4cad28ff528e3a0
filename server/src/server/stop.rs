//! Stops a server after a signal, also if its disk hangs.

use std::convert::Infallible;
use std::io;
use std::pin::pin;
use std::time::Duration;

use rove_server_node::engine::NodeRunner;
use rove_server_services::audit::AuditKind;
use rove_server_services::cluster::leads_nothing;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::{RunError, Running, notify};

/// The time that leaders have to move to other nodes when this node stops. The operator or
/// supervisor that sent the signal will not wait long.
const LEADERS_AT_STOP: Duration = Duration::from_secs(3);
/// The time for the last writes of a node that stops with a slow disk: a few of its syncs.
const SLOW_DISK_AT_STOP: Duration = Duration::from_secs(10);
/// The time for the exit handlers, after which the process kills itself. They take milliseconds.
const EXIT_WITHIN: Duration = Duration::from_secs(2);
/// The time between two log lines of a start that is busy with its data.
const START_LOGS_EVERY: Duration = Duration::from_secs(10);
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
        let nodes = self.nodes.clone();
        let limit = LEADERS_AT_STOP + self.drainer.stay() + SLOW_DISK_AT_STOP;
        let drained = async {
            self.drainer.stop().await;
            if self.nodes.has_ready_peer()
                && let Some(why) = self.drainer.why_needed(&self.nodes.seen())
            {
                tracing::warn!(why, "the other nodes reject messages until a majority runs again");
            }
            self.nodes.leaving().set_draining(true);
            if self.nodes.has_heir() {
                leads_nothing(&self.nodes, LEADERS_AT_STOP).await;
            }
            self.shutdown.cancel();
            let (http, watching, ()) = tokio::join!(self.http, self.watching, self.edge.drained());
            if let Err(error) = http.and(watching) {
                tracing::error!(%error, "a task failed");
            }
            if let Some(admin) = self.admin {
                admin.stop().await;
            }
            self.api.audit().settle(&AuditKind::ALL).await;
            runner.stop().await
        };
        let hangs = async {
            sleep(limit).await;
            nodes.has_slow_disk()
        };
        // `select!` would drop the future first, and its drop waits for threads that may hang.
        let drained = pin!(drained);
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

/// Watches the thread that opens the data directory, which handles no signal meanwhile. The watch
/// ends when this is dropped.
pub(super) struct StartWatch {
    pulse: watch::Sender<()>,
    _tasks: JoinSet<()>,
}

impl StartWatch {
    pub(super) fn begin() -> io::Result<Self> {
        let (pulse, pulses) = watch::channel(());
        let mut tasks = JoinSet::new();
        tasks.spawn(log_long_start(pulses));
        tasks.spawn(end_stuck_start(Signals { hangup: None, ..Signals::new()? }));
        Ok(Self { pulse, _tasks: tasks })
    }

    /// Shows that the calling thread runs.
    pub(super) async fn pulse(&self) -> Infallible {
        loop {
            self.pulse.send_replace(());
            sleep(START_LOGS_EVERY / 10).await;
        }
    }
}

async fn log_long_start(mut pulses: watch::Receiver<()>) {
    let began = Instant::now();
    loop {
        match timeout(START_LOGS_EVERY, pulses.changed()).await {
            Ok(Ok(())) => {}
            Ok(Err(_)) => return,
            Err(_) => tracing::warn!(
                seconds = began.elapsed().as_secs(),
                "still opening data_dir: it is large, or its disk is slow or hangs"
            ),
        }
    }
}

async fn end_stuck_start(mut signals: Signals) {
    signals.next().await;
    let is_repeated = timeout(SLOW_DISK_AT_STOP, signals.next()).await.is_ok();
    tracing::error!("stopping at once, while data_dir is being opened");
    exit_at_once(if is_repeated { INTERRUPTED } else { 1 });
}

/// Ends the process without a flush. Acknowledged data is in the log, and the next start replays
/// it.
fn exit_at_once(code: i32) -> ! {
    rove_server_node::streams::flush();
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
