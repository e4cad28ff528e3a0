//! Counters and gauges of the edge, as plain atomics. `http/metrics` adds names and units.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::Mutex;
use rove_protocol::registry::ErrorCode;
use rove_quic::{Carrier, SessionStore};

use crate::limits::Refusals;

#[derive(Debug, Default)]
pub struct EdgeStats {
    /// Open connections, authenticated or not.
    pub connections: AtomicUsize,
    pub handshakes: AtomicUsize,
    pub sessions: AtomicUsize,
    /// The same sessions, in the order of [`Carrier::ALL`].
    pub carrier_sessions: [AtomicUsize; Carrier::ALL.len()],
    pub accepted: AtomicU64,
    pub refusals: Arc<Refusals>,
    /// Connections that had to prove their address first (Retry).
    pub retried: AtomicU64,
    /// Sessions that started in accepted early data (0-RTT), before their handshake was complete.
    pub early_sessions: AtomicU64,
    /// Sessions that were asked to reconnect to another node (`GoAway`).
    pub asked_to_leave: AtomicU64,
    pub unauthenticated: AtomicU64,
    pub conversation_streams: AtomicUsize,
    pub inbox_streams: AtomicUsize,
    pub fetch_streams: AtomicUsize,
    pub posts: AtomicU64,
    pub requests: AtomicU64,
    pub events_sent: AtomicU64,
    /// Reads from the store because the ring no longer had the events.
    pub ring_misses: AtomicU64,
    pub lines_sent: AtomicU64,
    pub notification_streams: AtomicUsize,
    pub notification_streams_refused: AtomicU64,
    pub notices_sent: AtomicU64,
    pub pages: AtomicU64,
    pub datagrams: AtomicU64,
    /// Datagrams dropped because a session exceeded its rate limit.
    pub datagrams_dropped: AtomicU64,
    /// Reads of a conversation's members from the store because they were not cached.
    pub member_loads: AtomicU64,
    /// Sessions whose connection was lost without a close.
    pub lost: AtomicU64,
    closes: Mutex<BTreeMap<ErrorCode, u64>>,
    tls_sessions: OnceLock<Arc<SessionStore>>,
}

impl EdgeStats {
    pub(crate) fn new(refusals: Arc<Refusals>) -> Self {
        Self { refusals, ..Self::default() }
    }

    pub fn counts_sessions(self: &Arc<Self>) -> Arc<dyn Fn() -> usize + Send + Sync> {
        let stats = self.clone();
        Arc::new(move || stats.sessions.load(Ordering::Relaxed))
    }

    pub(crate) fn add(counter: &AtomicU64, by: u64) {
        counter.fetch_add(by, Ordering::Relaxed);
    }

    /// Sets the store of TLS sessions to count. Only the first call has an effect.
    pub(crate) fn count_sessions(&self, sessions: Arc<SessionStore>) {
        let _ = self.tls_sessions.set(sessions);
    }

    /// Returns how many times early data was rejected because its TLS session was unknown.
    pub fn early_rejected(&self) -> u64 {
        self.tls_sessions.get().map_or(0, |sessions| sessions.unknown())
    }

    pub fn tls_sessions(&self) -> usize {
        self.tls_sessions.get().map_or(0, |sessions| sessions.len())
    }

    /// Counts an ended session by its code. A client can send any code; unknown ones count as
    /// `Internal`, which limits the number of labels.
    pub(crate) fn closed(&self, code: ErrorCode) {
        let code = if code.name().is_some() { code } else { ErrorCode::Internal };
        *self.closes.lock().entry(code).or_default() += 1;
    }

    pub fn closes(&self) -> BTreeMap<ErrorCode, u64> {
        self.closes.lock().clone()
    }
}

/// Adds 1 to a gauge until it is dropped.
pub(crate) struct Counted {
    stats: Arc<EdgeStats>,
    gauge: Gauge,
}

pub(crate) type Gauge = fn(&EdgeStats) -> &AtomicUsize;

impl Counted {
    pub(crate) fn new(stats: &Arc<EdgeStats>, gauge: Gauge) -> Self {
        gauge(stats).fetch_add(1, Ordering::Relaxed);
        Self { stats: stats.clone(), gauge }
    }

    /// Counts a session among all sessions, and among those of its carrier.
    pub(crate) fn session(stats: &Arc<EdgeStats>, carrier: Carrier) -> [Self; 2] {
        let of_carrier: Gauge = match carrier {
            Carrier::Quic => |stats| &stats.carrier_sessions[0],
            Carrier::WebTransport => |stats| &stats.carrier_sessions[1],
            Carrier::WebSocket => |stats| &stats.carrier_sessions[2],
        };
        [Self::new(stats, |stats| &stats.sessions), Self::new(stats, of_carrier)]
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        (self.gauge)(&self.stats).fetch_sub(1, Ordering::Relaxed);
    }
}
