//! Decides whether a login keeps or empties the store of an earlier device.
//!
//! The store may have the only copy of encrypted messages. So a shell logs in with a client that
//! has no store, and changes the store only after the server has accepted the user:
//!
//! - The same account keeps everything. The store gets a new writer, and with it a new leaf.
//!   Queued posts move to that writer like those of a restored store.
//! - Another account gets an empty store. That needs consent if it deletes an only copy.
//!
//! Any server can name any account. So only TLS proves that the server is the same one: it has a
//! key that the store has pinned, or a public certificate for the same host.

use rove_protocol::ids::{DeviceId, WriterId};
use rove_protocol::registry::ErrorCode;

use crate::connection::address::{Address, canonical};
use crate::connection::pins::decode;
use crate::encryption::{IS_BUILT, with_former_device};
use crate::error::Error;
use crate::risk::Risk;
use crate::storage::store::{AccountRow, Change, Fact, Loaded, OutboxRow};

const ONLY_COPY: &str = "This device has encrypted or unsent messages of an account that was logged out, which \
    another account would delete. Log in as that account to keep them.";

/// A login with a store that has the account of an earlier device.
#[derive(Debug, Clone, Copy)]
pub struct Handover<'a> {
    loaded: &'a Loaded,
    earlier: &'a AccountRow,
    checks_pins: bool,
}

/// Whether a login may empty the store of another account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Emptying {
    Forbidden,
    /// With the risk that the call accepts.
    Allowed(Option<Risk>),
}

/// How a store passes to a new device of its account.
#[derive(Debug)]
#[non_exhaustive]
pub struct Kept {
    /// To be written before the new account's row. Without that row, they do no harm.
    pub changes: Vec<Change>,
    /// For [`Api::finish_log_in`](crate::api::Api::finish_log_in).
    pub revokes: Option<DeviceId>,
}

/// Returns the error of a login that must keep the store, but is that of another account.
pub fn other_account() -> Error {
    let message = "this store has the messages of another account or server; log in as that account, or use another \
                   store";
    Error::refused(ErrorCode::Forbidden, message)
}

fn pins(address: &str) -> impl Iterator<Item = &str> {
    address.split(['?', '&']).skip(1).filter(|pair| pair.starts_with("pin="))
}

fn host(address: &str) -> Option<String> {
    Some(Address::parse(&canonical(address).ok()?).ok()?.host.to_owned())
}

impl<'a> Handover<'a> {
    /// Returns `None` if the store has no account. `checks_pins` is false in a browser, which
    /// ignores the pins of an address.
    pub fn new(loaded: &'a Loaded, checks_pins: bool) -> Option<Self> {
        Some(Self { loaded, earlier: loaded.account.as_ref()?, checks_pins })
    }

    /// Decides whether another account may empty the store. A signup checks this before it creates
    /// the account.
    ///
    /// The loss of encrypted messages or unsent posts needs consent. If the earlier device is still
    /// logged in, its server can take the posts and keys, so no consent is enough.
    pub fn check_emptying(&self, emptying: Emptying) -> Result<(), Error> {
        let loaded = self.loaded;
        let Emptying::Allowed(accept) = emptying else { return Err(other_account()) };
        let has_posts_or_keys = !loaded.outbox.is_empty() || !loaded.keys.is_empty();
        if has_posts_or_keys && !self.earlier.is_revoked() {
            return Err(other_account());
        }
        let has_history = !loaded.keys.is_empty() && loaded.conversations.iter().any(|row| row.settings.is_encrypted());
        let is_unsent = |row: &OutboxRow| {
            row.refused.is_some()
                || (row.item.void != Some(ErrorCode::Cancelled) && !row.item.draft.state.is_acknowledged)
        };
        if has_history || loaded.outbox.iter().any(is_unsent) {
            return Risk::HistoryLoss.check(accept, ONLY_COPY);
        }
        Ok(())
    }

    fn has_pin(&self, pin: &str) -> bool {
        let is_announced = |pin| self.loaded.decisions.pins.contains(&pin);
        pins(&self.earlier.server).any(|known| known == pin)
            || pin.strip_prefix("pin=").and_then(decode).is_some_and(is_announced)
    }

    /// Returns the content of the client that logs in at `address` without a store. It has the pins
    /// that the same server has announced, because those of the address may be retired.
    pub fn for_log_in(&self, address: &str) -> Loaded {
        let mut loaded = Loaded::default();
        if self.is_same_server(address) {
            loaded.decisions.pins = self.loaded.decisions.pins.clone();
        }
        loaded
    }

    /// Returns the address at which to log in. If `server` has known and new pins, as before a
    /// change of the server's key, a store with keys trusts only the known ones for the login.
    pub fn address(&self, server: &str) -> String {
        let known: Vec<&str> = pins(server).filter(|pin| self.has_pin(pin)).collect();
        match server.split_once('?') {
            Some((nodes, _)) if !known.is_empty() && !self.loaded.keys.is_empty() => {
                [nodes, "?", &known.join("&")].concat()
            }
            _ => server.to_owned(),
        }
    }

    pub(super) fn is_same_server(&self, address: &str) -> bool {
        if self.checks_pins && pins(address).next().is_some() {
            return pins(address).all(|pin| self.has_pin(pin));
        }
        address == self.earlier.server || host(address).is_some_and(|new| Some(new) == host(&self.earlier.server))
    }

    /// Returns how the store passes to the device that has logged in at [`Self::address`]. `None`
    /// if it belongs to another account. `writer` is new.
    pub fn keep(&self, new: &AccountRow, writer: WriterId) -> Option<Kept> {
        let earlier = self.earlier;
        // An old server that was restored from a backup assigns numbers again.
        let name = |row: &AccountRow| (row.account, rove_text::handle_key(&row.handle));
        if name(new) != name(earlier) || !self.is_same_server(&self.address(&new.server)) {
            return None;
        }
        let mut changes = vec![Change::Writer(writer)];
        if new.server != earlier.server {
            changes.push(Change::Fact(Fact::Nodes(Vec::new())));
        }
        if IS_BUILT && !self.loaded.keys.is_empty() {
            let rows = vec![with_former_device(&self.loaded.keys, earlier.device)];
            changes.push(Change::Keys { rows, is_durable: true });
        }
        // The server still lists the device after a suspension. In the other cases, a copy of the
        // store may go on as that device.
        let was_rejected = earlier.is_revoked() && !earlier.secret.is_empty();
        Some(Kept { changes, revokes: Some(earlier.device).filter(|device| was_rejected && *device != new.device) })
    }
}
