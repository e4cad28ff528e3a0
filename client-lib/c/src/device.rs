//! A device that is logged in, and the wishes of all clients that use it.

use std::sync::Arc;

use parking_lot::Mutex;
use rove_client::ids::AccountId;
use rove_client::{Client, ConnectionState};
use rove_protocol::limits;

/// A wish that counts while any handle has it.
pub(crate) enum Wish {
    Foreground,
    Listening,
    Presence(Vec<AccountId>),
}

pub(crate) struct Device {
    pub(crate) client: Client,
    /// True if the adapter of a phone reports the screen, so that `Wish::Foreground` has no effect.
    follows_screen: bool,
    wishes: Mutex<Vec<Arc<Wish>>>,
}

/// Withdraws a wish on drop.
pub(crate) struct Wished {
    device: Arc<Device>,
    wish: Arc<Wish>,
}

impl Device {
    pub(crate) fn new(client: Client, follows_screen: bool) -> Arc<Self> {
        let device = Self { client, follows_screen, wishes: Mutex::default() };
        device.apply(&Wish::Foreground, &[]);
        Arc::new(device)
    }

    pub(crate) fn is_closed(&self) -> bool {
        matches!(*self.client.state().borrow(), ConnectionState::Closed { .. })
    }

    pub(crate) fn wish(self: &Arc<Self>, wish: Wish) -> Wished {
        let wish = Arc::new(wish);
        let mut all = self.wishes.lock();
        all.push(wish.clone());
        self.apply(&wish, &all);
        Wished { device: self.clone(), wish }
    }

    /// Tells the client the sum of all wishes that are of the same sort as `changed`.
    fn apply(&self, changed: &Wish, all: &[Arc<Wish>]) {
        let is_wished = all.iter().any(|wish| std::mem::discriminant(&**wish) == std::mem::discriminant(changed));
        match changed {
            Wish::Foreground if self.follows_screen => {}
            Wish::Foreground => self.client.set_foreground(is_wished),
            Wish::Listening => self.client.set_listening(is_wished),
            // The call fails only above the limit.
            Wish::Presence(_) => _ = self.client.watch_presence(&watched(all)),
        }
    }
}

/// Returns the accounts to watch. Those of newer feeds come first.
fn watched(all: &[Arc<Wish>]) -> Vec<AccountId> {
    let mut watched = Vec::new();
    for wish in all.iter().rev() {
        let Wish::Presence(accounts) = &**wish else { continue };
        for account in accounts {
            if watched.len() < limits::WATCHED_ACCOUNTS && !watched.contains(account) {
                watched.push(*account);
            }
        }
    }
    watched
}

impl Drop for Wished {
    fn drop(&mut self) {
        let mut all = self.device.wishes.lock();
        all.retain(|wish| !Arc::ptr_eq(wish, &self.wish));
        self.device.apply(&self.wish, &all);
    }
}
