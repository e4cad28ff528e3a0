//! Tells systemd (`Type=notify`) when the start has succeeded, what the node does, and that it is
//! alive.
//!
//! The start has succeeded when the ports are bound, the data is open and commands get an answer.
//! It does not wait for other nodes: that would block the first of three starts.

use std::convert::Infallible;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use std::{io, thread};

use rove_server_services::cluster::{Nodes, Waiting};
use sd_notify::NotifyState;
use tokio::time::{Instant, sleep};

/// The time between two looks at the state. People read it.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// The time after which a node that waits for others counts as started. If the others run, it
/// reaches them sooner, and the next command finds a node that serves.
const OTHERS_ANSWER: Duration = Duration::from_secs(3);

/// Does nothing without systemd.
fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, "systemd cannot be notified at NOTIFY_SOCKET");
    }
}

/// Feeds the watchdog of systemd (`WatchdogSec`) while the node is alive.
///
/// It has a thread of its own, and trusts a node that does not serve yet. So the recovery of a
/// large data directory may take any time.
pub(super) struct Watchdog(Arc<OnceLock<Weak<Nodes>>>);

impl Watchdog {
    /// Starts the thread if systemd asks for it. The thread ends after this is dropped.
    pub(super) fn start() -> io::Result<Self> {
        let watched = Arc::<OnceLock<Weak<Nodes>>>::default();
        if let Some(timeout) = sd_notify::watchdog_enabled() {
            let watched = Arc::downgrade(&watched);
            thread::Builder::new().name("rove-watchdog".to_owned()).spawn(move || feed(&watched, timeout))?;
        }
        Ok(Self(watched))
    }

    pub(super) fn watch(&self, nodes: &Arc<Nodes>) {
        // Called once.
        _ = self.0.set(Arc::downgrade(nodes));
    }
}

fn feed(watched: &Weak<OnceLock<Weak<Nodes>>>, timeout: Duration) {
    while let Some(nodes) = watched.upgrade().map(|watched| watched.get().and_then(Weak::upgrade)) {
        match nodes.and_then(|nodes| nodes.why_not_alive()) {
            None => notify(&[NotifyState::Watchdog]),
            Some(why) => tracing::error!("{why}; if this lasts, the watchdog of systemd restarts it"),
        }
        // Three notifications in a row may be late.
        thread::sleep(timeout / 4);
    }
}

/// Sends the status, unless it equals `last`.
fn report(last: &mut String, status: &str) {
    // A line break would begin another assignment.
    let status = status.split_whitespace().collect::<Vec<_>>().join(" ");
    if status != *last {
        notify(&[NotifyState::Status(&status)]);
        *last = status;
    }
}

/// Reports what the node waits for until it has joined its cluster.
pub(super) async fn while_joining(waiting: &Waiting) -> Infallible {
    let mut last = String::new();
    let mut since = None;
    let mut has_started = false;
    loop {
        let what = waiting.waits_for();
        report(&mut last, &what.as_ref().map_or_else(|| "starting".to_owned(), |what| format!("waits {what}")));
        since = what.and(since.or_else(|| Some(Instant::now())));
        if !has_started && since.is_some_and(|since| since.elapsed() >= OTHERS_ANSWER) {
            has_started = true;
            notify(&[NotifyState::Ready]);
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Reports the end of the start, and then each change of the state.
pub(super) async fn while_serving(nodes: &Nodes) -> Infallible {
    let mut last = String::new();
    report(&mut last, &state(nodes));
    notify(&[NotifyState::Ready]);
    loop {
        sleep(LOOK_EVERY).await;
        report(&mut last, &state(nodes));
    }
}

pub(super) fn stopping() {
    notify(&[NotifyState::Stopping, NotifyState::Status("draining")]);
}

fn state(nodes: &Nodes) -> String {
    match nodes.why_not_ready() {
        _ if nodes.leaving().is_draining() => "draining".to_owned(),
        Some(why) => format!("not ready: {why}"),
        None => "ready".to_owned(),
    }
}
