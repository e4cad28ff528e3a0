//! Remembers on which networks UDP does not work, and decides when to try QUIC again.
//!
//! A WebSocket that wins a race proves nothing about UDP: one lost packet is enough for that. So
//! the first try of QUIC follows at once, and has a long timeout. Only if this try fails, or its
//! session answers no heartbeat, does the network count as one without UDP. Later tries follow at
//! intervals that double.
//!
//! A command or a bot may end before that try does. So if QUIC has had no answer at all, the store
//! lists the network at once. The next process then begins both carriers together.
//!
//! A session that works and soon falls silent has probably met another change of the network. But
//! some firewalls end each flow of UDP early, so many such sessions in a row delay the next try.

use rove_protocol::backoff::Backoff;

use crate::requests::reconnect::STABLE_MS;
use crate::types::Carrier;

/// The head start of QUIC: its handshake on a slow mobile network. A user hardly notices it.
pub const HEAD_START_MS: u64 = 500;
/// The default of the first interval between tries of QUIC. A try costs a few packets, but wakes
/// the radio of a phone.
pub const QUIC_RETRY_MS: u64 = 300_000;
/// The longest interval, as a multiple of the first: 80 minutes by default.
const MOST_GROWTH: u64 = 16;
/// The delay of a try after too many short sessions. Each doubles it twice, up to 43 minutes.
const AFTER_SHORT_MS: Backoff<u64> = Backoff::new(STABLE_MS, 256 * STABLE_MS);
/// How many short sessions on QUIC in a row delay no try: a device at the edge of its Wi-Fi.
const SHORT_SESSIONS: u32 = 3;
/// Limit of remembered networks: more than a person uses in a week.
pub const MAX_NETWORKS: usize = 16;
/// Limit of a network's name, in bytes: enough for an IPv6 address or a hash.
const MAX_NAME: usize = 64;

/// The carriers that a shell has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Carriers {
    /// QUIC, and a WebSocket where QUIC does not work.
    #[default]
    Both,
    Only(Carrier),
}

impl Carriers {
    /// Returns the carrier with which every attempt begins.
    pub(crate) fn first(self) -> Carrier {
        match self {
            Self::Both => Carrier::Quic,
            Self::Only(carrier) => carrier,
        }
    }
}

/// The client's knowledge of where UDP works. See the [module](self).
#[derive(Debug)]
pub(crate) struct Udp {
    network: String,
    /// The networks without UDP, newest first.
    blocked: Vec<String>,
    /// True if the store lists one more network than `blocked`.
    has_stored_suspect: bool,
    first_interval_ms: u64,
    /// The tries since QUIC last worked on this network.
    tries: u32,
    /// The tries that have worked since a session on QUIC last became stable.
    short: u32,
    next_try_ms: u64,
}

impl Udp {
    pub(crate) fn new(mut blocked: Vec<String>, first_interval_ms: u64) -> Self {
        blocked.truncate(MAX_NETWORKS);
        Self {
            network: String::new(),
            blocked,
            has_stored_suspect: false,
            first_interval_ms,
            tries: 0,
            short: 0,
            next_try_ms: 0,
        }
    }

    pub(crate) fn set_network(&mut self, mut name: String) {
        while name.len() > MAX_NAME {
            name.pop();
        }
        if std::mem::replace(&mut self.network, name) != self.network {
            self.reset_tries();
        }
    }

    /// Returns whether UDP did not work on this network last time.
    pub(crate) fn is_blocked(&self) -> bool {
        self.blocked.contains(&self.network)
    }

    /// Remembers whether UDP works on this network. Returns the networks to store, if they have
    /// changed.
    pub(crate) fn set_blocked(&mut self, is_blocked: bool) -> Option<Vec<String>> {
        if self.is_blocked() == is_blocked && (is_blocked || !self.has_stored_suspect) {
            return None;
        }
        self.has_stored_suspect = false;
        if is_blocked {
            self.blocked.insert(0, self.network.clone());
            self.blocked.truncate(MAX_NETWORKS);
        } else {
            self.blocked.retain(|network| *network != self.network);
        }
        Some(self.blocked.clone())
    }

    /// Notes that QUIC has had no answer so far. Returns the networks to store, if they differ.
    pub(crate) fn suspect(&mut self) -> Option<Vec<String>> {
        let known = self.blocked.clone();
        let stored = self.set_blocked(true)?;
        (self.blocked, self.has_stored_suspect) = (known, true);
        Some(stored)
    }

    pub(crate) fn next_try_ms(&self) -> u64 {
        self.next_try_ms
    }

    pub(crate) fn has_tried(&self) -> bool {
        self.tries > 0
    }

    /// Schedules the try after the one that has ended now.
    pub(crate) fn tried(&mut self, now_ms: u64) {
        let longest_ms = self.first_interval_ms.saturating_mul(MOST_GROWTH);
        let interval_ms = Backoff::new(self.first_interval_ms, longest_ms).delay(self.tries);
        self.next_try_ms = now_ms.saturating_add(interval_ms);
        self.tries = self.tries.saturating_add(1);
    }

    /// Notes that the session of the last try has answered a heartbeat.
    pub(crate) fn worked(&mut self, now_ms: u64) {
        if std::mem::take(&mut self.tries) > 0 {
            let excess = self.short.checked_sub(SHORT_SESSIONS);
            self.next_try_ms = excess.map_or(0, |excess| now_ms + AFTER_SHORT_MS.delay(excess.saturating_mul(2)));
            self.short = self.short.saturating_add(1);
        }
    }

    /// Makes the next try due at once: QUIC has worked for a while, or the network has changed.
    pub(crate) fn reset_tries(&mut self) {
        (self.tries, self.short, self.next_try_ms) = (0, 0, 0);
    }
}
