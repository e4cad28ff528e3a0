//! A device that is logged in, and the demands of all clients that use it.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::FutureExt as _;
use parking_lot::Mutex;
use rove_client::ids::AccountId;
use rove_client::{Client, ConnectionState};
use rove_protocol::limits;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

/// A demand that counts while any handle has it.
pub(crate) enum Demand {
    Foreground,
    Listening,
    Presence(Vec<AccountId>),
}

pub(crate) struct Device {
    pub(crate) client: Client,
    /// True if the adapter of a phone reports the screen, so that `Demand::Foreground` has no
    /// effect.
    follows_screen: bool,
    demands: Mutex<Vec<Arc<Demand>>>,
    /// The folder of its decrypted files.
    copies: PathBuf,
    _ends_task: DropGuard,
}

/// Withdraws a demand on drop.
pub(crate) struct DemandGuard {
    device: Arc<Device>,
    demand: Arc<Demand>,
}

impl Device {
    /// `all_copies` is the folder of the decrypted files of the whole store.
    pub(crate) fn new(client: Client, follows_screen: bool, all_copies: PathBuf) -> Arc<Self> {
        let copies = new_folder_in(all_copies);
        let dropped = CancellationToken::new();
        let closed = wait_until_closed(client.state());
        let folder = copies.clone();
        // The app may keep its handles after a logout, or after the login of another user.
        tokio::spawn(dropped.clone().run_until_cancelled_owned(closed).then(|_| tokio::fs::remove_dir_all(folder)));
        let device =
            Self { client, follows_screen, demands: Mutex::default(), copies, _ends_task: dropped.drop_guard() };
        device.apply(&Demand::Foreground, &[]);
        Arc::new(device)
    }

    /// Returns the name of a new folder for a decrypted file.
    pub(crate) fn folder_for_copy(&self) -> PathBuf {
        new_folder_in(self.copies.clone())
    }

    pub(crate) fn is_closed(&self) -> bool {
        is_closed(&self.client.state().borrow())
    }

    pub(crate) fn demand(self: &Arc<Self>, demand: Demand) -> DemandGuard {
        let demand = Arc::new(demand);
        let mut all = self.demands.lock();
        all.push(demand.clone());
        self.apply(&demand, &all);
        DemandGuard { device: self.clone(), demand }
    }

    /// Tells the client the sum of all demands that are of the same sort as `changed`.
    fn apply(&self, changed: &Demand, all: &[Arc<Demand>]) {
        let is_demanded = all.iter().any(|demand| std::mem::discriminant(&**demand) == std::mem::discriminant(changed));
        match changed {
            Demand::Foreground if self.follows_screen => {}
            Demand::Foreground => self.client.set_foreground(is_demanded),
            Demand::Listening => self.client.set_listening(is_demanded),
            // The call fails only above the limit.
            Demand::Presence(_) => _ = self.client.watch_presence(&watched(all)),
        }
    }
}

fn is_closed(state: &ConnectionState) -> bool {
    matches!(state, ConnectionState::Closed { .. })
}

async fn wait_until_closed(mut state: watch::Receiver<ConnectionState>) {
    _ = state.wait_for(is_closed).await;
}

fn new_folder_in(mut folder: PathBuf) -> PathBuf {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    folder.push(NEXT.fetch_add(1, Ordering::Relaxed).to_string());
    folder
}

/// Returns the accounts to watch. Those of newer feeds come first.
fn watched(all: &[Arc<Demand>]) -> Vec<AccountId> {
    let mut watched = Vec::new();
    for demand in all.iter().rev() {
        let Demand::Presence(accounts) = &**demand else { continue };
        for account in accounts {
            if watched.len() < limits::WATCHED_ACCOUNTS && !watched.contains(account) {
                watched.push(*account);
            }
        }
    }
    watched
}

impl Drop for DemandGuard {
    fn drop(&mut self) {
        let mut all = self.device.demands.lock();
        all.retain(|demand| !Arc::ptr_eq(demand, &self.demand));
        self.device.apply(&self.demand, &all);
    }
}
