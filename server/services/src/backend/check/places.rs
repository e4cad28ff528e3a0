//! Limits the open calls of checks on one node, so that no user or backend takes all of them.

use std::collections::HashMap;

use parking_lot::Mutex;
use rove_core::streams::OPEN_QUESTIONS;
use rove_protocol::ids::AccountId;

/// Two devices can each send a full outbox.
const OF_ACCOUNT: usize = 2 * OPEN_QUESTIONS;
/// 12,800 posts a second at a round trip of 20 ms.
const OF_BACKEND: usize = 256;
/// Each call may need a socket. Beyond this number, a backend gets only its [`RESERVE`].
const OF_NODE: usize = 1_024;
/// A backend can open these calls however many others hang.
const RESERVE: usize = 2 * OF_ACCOUNT;

#[derive(Default)]
pub(super) struct OpenCalls(Mutex<Counts>);

#[derive(Default)]
struct Counts {
    total: usize,
    /// By backend, and by author within a backend.
    open: HashMap<Holder, usize>,
}

type Holder = (AccountId, Option<AccountId>);

/// The place of one call, until it is dropped.
pub(super) struct Place<'a>(&'a OpenCalls, [Holder; 2]);

impl OpenCalls {
    /// Takes a place, or names the limit that is reached.
    pub(super) fn enter(&self, backend: AccountId, author: AccountId) -> Result<Place<'_>, &'static str> {
        let counts = &mut *self.0.lock();
        let holders = [(backend, None), (backend, Some(author))];
        let [of_backend, of_author] = holders.map(|holder| counts.open.get(&holder).copied().unwrap_or(0));
        if of_author >= OF_ACCOUNT {
            return Err("one account has too many open calls");
        }
        if of_backend >= if counts.total < OF_NODE { OF_BACKEND } else { RESERVE } {
            return Err("the back end has too many open calls; it must answer faster");
        }
        counts.total += 1;
        for holder in holders {
            *counts.open.entry(holder).or_default() += 1;
        }
        Ok(Place(self, holders))
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let counts = &mut *self.0.0.lock();
        counts.total -= 1;
        for holder in &self.1 {
            match counts.open.get_mut(holder) {
                Some(count) if *count > 1 => *count -= 1,
                _ => _ = counts.open.remove(holder),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_author_and_no_back_end_takes_the_calls_of_others() {
        let calls = OpenCalls::default();
        let fill = |backend, authors: u64| -> Vec<_> {
            (0..2_000).filter_map(|at| calls.enter(AccountId(backend), AccountId(at % authors)).ok()).collect()
        };
        assert_eq!(fill(1, 2).len(), 2 * OF_ACCOUNT);
        let taken = [1, 2, 3, 4, 5].map(|backend| fill(backend, 100));
        assert_eq!(taken.each_ref().map(Vec::len), [OF_BACKEND, OF_BACKEND, OF_BACKEND, OF_BACKEND, RESERVE]);
        drop(taken);
        let counts = calls.0.lock();
        assert!(counts.total == 0 && counts.open.is_empty());
    }
}
