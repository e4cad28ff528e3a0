//! What a node remembers for `admin explain` and `admin top`: bounded, and without texts.

use std::net::{IpAddr, Ipv6Addr};
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;
use rove_core::delays::{Asked, Delay, DelayLog, NodeDelays, Slow};
use rove_core::directory::Digest;
use rove_core::sketch::Heaviest;
use rove_protocol::ids::{AccountId, ConversationId};
use serde::{Deserialize, Serialize};

/// The counts cover the present period and the one before.
const PERIOD: Duration = Duration::from_secs(60);

fn now_ms() -> u64 {
    millis(SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default())
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

#[derive(Debug)]
pub struct Delays(Mutex<DelayLog>);

impl Default for Delays {
    fn default() -> Self {
        let mut log = DelayLog::default();
        log.forgotten_ms = now_ms();
        Self(log.into())
    }
}

impl Delays {
    /// Notes something that has just ended, if it was slow.
    pub fn note(&self, what: Slow, took: Duration) {
        if what.counts(millis(took)) {
            let to_ms = now_ms();
            self.0.lock().add(Delay { what, from_ms: to_ms.saturating_sub(millis(took)), to_ms });
        }
    }

    pub fn around(&self, asked: Asked) -> NodeDelays {
        self.0.lock().around(asked)
    }
}

/// The senders of one post or request. A caller sets those that it knows.
#[derive(Debug, Clone, Copy, Default)]
pub struct Cause {
    pub account: Option<AccountId>,
    pub conversation: Option<ConversationId>,
    /// The digest of an API key, and its backend.
    pub key: Option<(Digest, AccountId)>,
    pub address: Option<IpAddr>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct LoadCounts {
    pub accounts: Heaviest<AccountId>,
    pub conversations: Heaviest<ConversationId>,
    pub keys: Heaviest<(Digest, AccountId)>,
    /// An IPv4 address, or the first 64 bits of an IPv6 address.
    pub networks: Heaviest<IpAddr>,
}

impl LoadCounts {
    pub fn merge(&mut self, other: &Self) {
        self.accounts.merge(&other.accounts);
        self.conversations.merge(&other.conversations);
        self.keys.merge(&other.keys);
        self.networks.merge(&other.networks);
    }
}

#[derive(Debug)]
struct Periods {
    began: Instant,
    present: LoadCounts,
    last: LoadCounts,
}

#[derive(Debug)]
pub struct Load(Mutex<Periods>);

impl Default for Load {
    fn default() -> Self {
        Self(Periods { began: Instant::now(), present: LoadCounts::default(), last: LoadCounts::default() }.into())
    }
}

impl Periods {
    fn advance(&mut self) {
        let age = self.began.elapsed();
        if age >= PERIOD {
            let ended = std::mem::take(&mut self.present);
            self.last = if age < 2 * PERIOD { ended } else { LoadCounts::default() };
            self.began = if age < 2 * PERIOD { self.began + PERIOD } else { Instant::now() };
        }
    }
}

impl Load {
    /// Counts a post or a request, also a refused one.
    pub fn count(&self, Cause { account, conversation, key, address }: Cause) {
        let network = address.map(|address| match address.to_canonical() {
            IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
            address @ IpAddr::V4(_) => address,
        });
        let mut periods = self.0.lock();
        periods.advance();
        let counts = &mut periods.present;
        if let Some(account) = account {
            counts.accounts.add(account, 1);
        }
        if let Some(conversation) = conversation {
            counts.conversations.add(conversation, 1);
        }
        if let Some(key) = key {
            counts.keys.add(key, 1);
        }
        if let Some(network) = network {
            counts.networks.add(network, 1);
        }
    }

    /// Returns the counts of the last one to two minutes.
    pub fn recent(&self) -> LoadCounts {
        let mut periods = self.0.lock();
        periods.advance();
        let mut counts = periods.last.clone();
        counts.merge(&periods.present);
        counts
    }
}
