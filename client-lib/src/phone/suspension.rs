//! Tells an app when the system must not suspend it.
//!
//! iOS kills an app that is suspended with a lock in a shared container. Any call may open the
//! store in the background, so the answer depends on the lock as well as on the lifecycle.

use rove_client_core::connection::lifecycle::Lifecycle;

use super::Phone;
use crate::StoreLocation;
use crate::store::locked_stores;
use crate::store::users::named_store;

impl Phone {
    /// Waits until the phone is busy, or with `false` until it is not. Keep the system from
    /// suspending the app in between, and call [`Phone::time_is_up`] if that fails.
    ///
    /// The phone is busy while it works or has the store open, unless the app is on screen or
    /// [`Phone::run_job`] runs.
    pub async fn until_busy(&self, is_busy: bool) {
        let path = match &self.shared.options.store {
            StoreLocation::File(path) => std::path::absolute(path).ok(),
            StoreLocation::Memory => None,
        };
        let mut locked = locked_stores();
        loop {
            let is_open = path
                .as_ref()
                .is_some_and(|path| locked.borrow_and_update().iter().any(|store| named_store(store) == *path));
            let is_so = |phone: &Lifecycle, now_ms| {
                let has_time = phone.is_on_screen() || phone.runs_job();
                is_busy == (!has_time && (is_open || !phone.is_asleep(now_ms)))
            };
            tokio::select! {
                biased;
                _ = locked.changed() => {}
                () = self.shared.until(is_so) => return,
            }
        }
    }
}
