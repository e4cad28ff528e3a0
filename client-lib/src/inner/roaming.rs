//! Moves the client to another network. Notices a change or a sleep without a report of the app.
//!
//! Linux, macOS and Windows report changed routes at once. While the app is on screen, the client
//! also looks every second: phones do not let a library listen, and no system reports everything.
//! A look sends no packet.

use std::net::UdpSocket;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rove_client_core::client::{Command, Event, SLEPT_MS};
use rove_client_core::connection::probe::ProbeId;
use rove_client_core::types::{Carrier, ConnectionState};
use rove_protocol::backoff::Backoff;
use rove_protocol::transport::Connection as _;
use tokio::time::Instant;

use super::Inner;
use super::routes::RouteListener;
use crate::Error;
use crate::system::wall_ms;

/// The time between two looks. It is also the pause after an error of the system's reports.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The time from a report to the next look. It doubles up to [`LOOK_EVERY`]. Linux reports the
/// removal of an address before the routes through it are gone, and does not report those.
const LOOK_AGAIN: Backoff<Duration> = Backoff::new(Duration::from_millis(4), LOOK_EVERY);
/// The pause before the client asks again for reports. A sandbox may log each refusal.
const ASK_AGAIN: Duration = Duration::from_secs(60);
/// With the value `0`, this variable leaves all reports to the app.
const SWITCH: &str = "ROVE_WATCH_NETWORK";

impl Inner {
    /// Starts to watch. Clients with a shared socket do not: there are hundreds of them.
    pub(super) fn watch_network(self: &Arc<Self>) {
        if self.network.is_shared() || std::env::var_os(SWITCH).is_some_and(|value| value == "0") {
            return;
        }
        let inner = self.clone();
        self.spawn(async move { _ = inner.stop.run_until_cancelled(watch(&inner)).await });
    }

    /// Handles the app's report of another network.
    pub(crate) fn network_changed(self: &Arc<Self>, socket: Option<UdpSocket>) -> Result<(), Error> {
        let _moving = self.moving.lock();
        // After this call, the change is no news for `watch`.
        let is_news = self.network.routes.have_changed();
        let is_chosen = socket.is_some() || self.network.has_chosen_socket();
        if is_news || is_chosen || !self.client_now().has_noticed_change(self.now_ms()) {
            self.rebind(socket)?;
        }
        self.name_network();
        self.submit(Command::NetworkChanged);
        Ok(())
    }

    pub(super) fn probe(self: &Arc<Self>, id: ProbeId, node: String, carrier: Carrier) {
        let inner = self.clone();
        let mut connection = self.connection.subscribe();
        self.spawn(async move {
            let paused = async { _ = connection.wait_for(|state| matches!(state, ConnectionState::Paused)).await };
            tokio::select! {
                is_answered = inner.network.probe(&node, carrier) => if is_answered {
                    inner.handle(Event::ProbeAnswered { id, node: node.clone() });
                },
                () = paused => {}
                () = inner.stop.cancelled() => {}
            }
        });
    }

    fn rebind(&self, socket: Option<UdpSocket>) -> Result<(), Error> {
        if self.network.rebind(socket)? {
            let mut state = self.state.lock();
            state.rebinds += 1;
            if let Some(session) = state.session.as_ref().filter(|session| session.quinn().is_some()) {
                session.send_datagram(padding());
            }
        }
        Ok(())
    }

    fn look_at_routes(self: &Arc<Self>) {
        let _moving = self.moving.lock();
        // An app that has chosen a socket has chosen the network too.
        if !self.network.routes.have_changed() || self.network.has_chosen_socket() {
            return;
        }
        // Only a socket of the app can fail.
        _ = self.rebind(None);
        self.name_network();
        self.submit(Command::NetworkNoticed);
    }
}

/// Returns a datagram that a server skips: one grease frame of 1,000 bytes. Until a server has
/// checked a new address, it sends there at most three times the bytes that it has received. After
/// only a heartbeat, its answers would wait for a round trip.
fn padding() -> Bytes {
    // The length as a varint, and the type.
    let mut frame = vec![0xe8, 0x07, 126];
    frame.resize(2 + 1_000, 0);
    frame.into()
}

async fn watch(inner: &Arc<Inner>) {
    let mut on_screen = inner.on_screen.subscribe();
    let mut connection = inner.connection.subscribe();
    let mut reports = None;
    let mut pause = LOOK_EVERY;
    // Grows while the machine sleeps.
    let lead_ms = || wall_ms().saturating_sub(inner.now_ms());
    let mut last_lead_ms = lead_ms();
    loop {
        let is_idle =
            matches!(*connection.borrow_and_update(), ConnectionState::Paused | ConnectionState::Closed { .. });
        if is_idle {
            // A paused client has no sockets.
            reports = None;
            _ = connection.changed().await;
            continue;
        }
        let reports = reports.get_or_insert_with(Reports::new);
        if std::mem::replace(&mut last_lead_ms, lead_ms()) + SLEPT_MS <= last_lead_ms {
            inner.handle(Event::Woke);
        }
        inner.look_at_routes();
        let looks = *on_screen.borrow_and_update() || pause < LOOK_EVERY;
        tokio::select! {
            () = reports.next() => pause = LOOK_AGAIN.first,
            () = tokio::time::sleep(pause), if looks => pause = LOOK_AGAIN.after(pause),
            _ = on_screen.changed() => {}
            _ = connection.changed() => {}
        }
    }
}

/// The system's reports of changed routes. A sandbox may deny them.
enum Reports {
    Listening(RouteListener),
    MissingUntil(Instant),
}

impl Reports {
    fn new() -> Self {
        match RouteListener::new() {
            Ok(listener) => Self::Listening(listener),
            Err(error) => {
                tracing::debug!(%error, "the system reports no routes");
                Self::MissingUntil(Instant::now() + ASK_AGAIN)
            }
        }
    }

    /// Waits until the routes may have changed. Cancel-safe.
    async fn next(&mut self) {
        match self {
            Self::Listening(listener) => {
                // Usually, too many routes have changed at once. But the socket may be broken.
                if listener.listen().await.is_err() {
                    *self = Self::MissingUntil(Instant::now() + LOOK_EVERY);
                }
            }
            Self::MissingUntil(time) => {
                tokio::time::sleep_until(*time).await;
                *self = Self::new();
            }
        }
    }
}
