//! A device that is logged in, and the wishes of all clients that use it.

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
    /// The folder of its decrypted files.
    copies: PathBuf,
    _ends_task: DropGuard,
}

/// Withdraws a wish on drop.
pub(crate) struct Wished {
    device: Arc<Device>,
    wish: Arc<Wish>,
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
            Self { client, follows_screen, wishes: Mutex::default(), copies, _ends_task: dropped.drop_guard() };
        device.apply(&Wish::Foreground, &[]);
        Arc::new(device)
    }

    /// Returns the name of a new folder for a decrypted file.
    pub(crate) fn folder_for_copy(&self) -> PathBuf {
        new_folder_in(self.copies.clone())
    }

    pub(crate) fn is_closed(&self) -> bool {
        is_closed(&self.client.state().borrow())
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
