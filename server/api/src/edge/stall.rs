//! Limits how long QUIC's probe timeout holds back events after an outage of the client.
//!
//! The timeout doubles with each unanswered probe. After a tunnel of 15 s, the next probe may be
//! 10 s away, and a client that only listens sends nothing either. So while written data stays
//! unacknowledged, the session sends a tiny datagram every second. Its acknowledgement makes QUIC
//! repeat the lost data at once.
//!
//! One task watches all sessions. A timer in each session would wake its task twice for a delivery.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use rove_protocol::transport::Connection as _;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::Shared;
use super::session::Session;

const EVERY: Duration = Duration::from_secs(1);
/// The pause between two looks at the watches that are due.
const STEP: Duration = Duration::from_millis(50);
/// One frame of the grease type 126 without a body. Every client skips it (ROVE-2.6-1).
const NUDGE: &[u8] = &[1, 126];

/// The values of [`Writes::state`]: no watch, a watch, and a watch with later writes.
const IDLE: u8 = 0;
const WATCHED: u8 = 1;
const WRITTEN: u8 = 2;

/// Records whether the writes of a session are watched.
#[derive(Debug, Default)]
pub(super) struct Writes {
    state: AtomicU8,
    /// A client in the background must not be woken.
    is_foreground: AtomicBool,
}

impl Writes {
    pub(super) fn set_foreground(&self, is_foreground: bool) {
        self.is_foreground.store(is_foreground, Ordering::Relaxed);
    }
}

/// The watches of a node, in the order in which they are due. A session has at most one.
#[derive(Default)]
pub(super) struct Stalls {
    watches: Mutex<VecDeque<Watch>>,
    added: Notify,
}

struct Watch {
    session: Weak<Session>,
    due: Instant,
    before: Counts,
    is_late: bool,
}

impl Stalls {
    fn add(&self, session: &Arc<Session>, before: Counts, is_late: bool) {
        let watch = Watch { session: Arc::downgrade(session), due: Instant::now() + EVERY, before, is_late };
        let mut watches = self.watches.lock();
        watches.push_back(watch);
        if watches.len() == 1 {
            self.added.notify_one();
        }
    }

    fn take_due(&self, now: Instant) -> Option<Watch> {
        let mut watches = self.watches.lock();
        if watches.front()?.due <= now { watches.pop_front() } else { None }
    }
}

/// Notes that a stream of the session has written something.
pub(super) fn written(session: &Arc<Session>) {
    // TCP has its own timers, which a datagram would not pass.
    let Some(quic) = session.connection.quinn() else { return };
    if session.writes.state.swap(WRITTEN, Ordering::Relaxed) == IDLE {
        session.writes.state.store(WATCHED, Ordering::Relaxed);
        session.edge.stalls.add(session, Counts::of(quic), false);
    }
}

/// Sends the datagrams: when a write has had no acknowledgement for two seconds, and then every
/// second until a packet arrives. Ends with the last connection of the edge.
pub(super) async fn watch(shared: Arc<Shared>) {
    let stalls = &shared.stalls;
    let watching = async {
        loop {
            let due = stalls.watches.lock().front().map(|watch| watch.due);
            match due {
                Some(due) => tokio::time::sleep_until(due.max(Instant::now() + STEP)).await,
                None => stalls.added.notified().await,
            }
            let now = Instant::now();
            while let Some(watch) = stalls.take_due(now) {
                look(watch);
                tokio::task::coop::consume_budget().await;
            }
        }
    };
    tokio::select! {
        () = watching => {}
        () = shared.connections.wait() => {}
    }
}

fn look(Watch { session, before, is_late, .. }: Watch) {
    let Some(session) = session.upgrade() else { return };
    let Some(now) = session.connection.quinn().map(Counts::of) else { return };
    // Without repeats, everything was acknowledged before the watch began.
    if now.received == before.received && now.sent != before.sent {
        if is_late && session.writes.is_foreground.load(Ordering::Relaxed) {
            session.connection.send_datagram(Bytes::from_static(NUDGE));
        }
        session.edge.stalls.add(&session, before, true);
    } else if session.writes.state.swap(IDLE, Ordering::Relaxed) == WRITTEN {
        written(&session);
    }
}

/// Counts the probes for unacknowledged data, and the challenges of new addresses. While the count
/// stays the same, the probe timeout has not grown. A WebSocket has no count.
pub(super) fn activity(session: &Session) -> Option<u64> {
    let frames = session.connection.quinn()?.stats().frame_tx;
    Some(frames.ping + frames.immediate_ack + frames.path_challenge)
}

#[derive(Debug)]
struct Counts {
    received: u64,
    /// The frames that the client must acknowledge: data, and the probes for it.
    sent: u64,
}

impl Counts {
    fn of(quic: &quinn::Connection) -> Self {
        let stats = quic.stats();
        let frames = stats.frame_tx;
        Self { received: stats.udp_rx.datagrams, sent: frames.stream + frames.ping + frames.immediate_ack }
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::frame::datagram_frames;
    use rove_protocol::message::DatagramDown;
    use rove_protocol::registry::is_grease;

    use super::*;

    #[test]
    fn a_client_skips_the_nudge() {
        let frame = datagram_frames(Bytes::from_static(NUDGE)).unwrap().pop().unwrap();
        assert!(is_grease(frame.frame_type.0.into()));
        assert_eq!(DatagramDown::decode(frame), Ok(None));
    }
}
