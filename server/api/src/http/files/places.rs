//! Limits the transfers in one direction: of an account, of a network, and of the node.
//!
//! Further downloads of an account wait in a queue, because a page asks for all its previews at
//! once. An upload waits only for the place of a request that it replaces: its unread body would
//! fill the window of its connection, and stop the other uploads.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use rove_protocol::file::FileHash;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::table::{TRANSFER_NETWORKS, TRANSFER_WAIT};
use rove_server_node::limits::{Limit, Place, Places, Refusals, Share};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::http::error::ApiError;

/// Names an upload among those of its account.
pub(super) type UploadName = (ConversationId, FileHash);

pub(super) struct Transfers {
    places: Arc<Places>,
    per_account: usize,
    /// How many more transfers of an account may wait.
    waiting: usize,
    accounts: Mutex<HashMap<AccountId, Queue>>,
    refusals: Arc<Refusals>,
}

/// The transfers of one account that run or wait.
struct Queue {
    free: Arc<Semaphore>,
    entries: Vec<(Option<UploadName>, Arc<Notify>)>,
}

/// An entry of a [`Queue`]. Its drop removes the entry.
struct Ticket {
    transfers: Arc<Transfers>,
    account: AccountId,
    replaced: Arc<Notify>,
}

/// The place of a transfer. Its drop frees the place.
pub(in crate::http) struct Transfer {
    _held: (Place, OwnedSemaphorePermit),
    ticket: Ticket,
}

impl Transfers {
    pub(super) fn new(total: usize, per_account: usize, waiting: usize, refusals: Arc<Refusals>) -> Arc<Self> {
        let places = Places::new(Share { total, per_network: total.div_ceil(TRANSFER_NETWORKS), local: 0 });
        Arc::new(Self { places, per_account: per_account.min(total), waiting, accounts: Mutex::default(), refusals })
    }

    /// Waits for a place. Older requests for the same `upload` are told to give up theirs: after a
    /// change of network they would hang until their time limit.
    pub(super) async fn enter(
        self: &Arc<Self>,
        account: AccountId,
        from: IpAddr,
        upload: Option<UploadName>,
    ) -> Result<Transfer, ApiError> {
        let busy = || {
            self.refusals.count(Limit::TransfersOfAccount);
            let most = self.per_account;
            ApiError::new(ErrorCode::Busy, format!("the account has {most} such transfers; wait until one has ended"))
        };
        let (ticket, free) = self.queue(account, upload).ok_or_else(busy)?;
        let permit = tokio::time::timeout(TRANSFER_WAIT, free.acquire_owned()).await;
        let permit = permit.ok().and_then(Result::ok).ok_or_else(busy)?;
        let place = self.places.enter(from).map_err(|full| {
            self.refusals.count_full(full, Limit::TransfersOfNetwork, Limit::Transfers);
            ApiError::new(ErrorCode::Busy, "too many transfers are in progress; try again, or use another node")
        })?;
        Ok(Transfer { _held: (place, permit), ticket })
    }

    /// Adds an entry to the queue of an account. Returns `None` if the queue is full.
    fn queue(self: &Arc<Self>, account: AccountId, upload: Option<UploadName>) -> Option<(Ticket, Arc<Semaphore>)> {
        let mut accounts = self.accounts.lock();
        let new = || Queue { free: Arc::new(Semaphore::new(self.per_account)), entries: Vec::new() };
        let queue = accounts.entry(account).or_insert_with(new);
        let older = queue.entries.iter().filter(|(name, _)| name.is_some() && *name == upload);
        let replaces = older.clone().next().is_some();
        older.for_each(|(_, replaced)| replaced.notify_one());
        if queue.entries.len() >= self.per_account + if replaces { self.per_account } else { self.waiting } {
            return None;
        }
        let replaced = Arc::new(Notify::new());
        queue.entries.push((upload, replaced.clone()));
        Some((Ticket { transfers: self.clone(), account, replaced }, queue.free.clone()))
    }
}

impl Transfer {
    /// Returns when a newer request for the same upload has arrived.
    pub(super) async fn replaced(&self) {
        self.ticket.replaced.notified().await;
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut accounts = self.transfers.accounts.lock();
        let Some(queue) = accounts.get_mut(&self.account) else { return };
        queue.entries.retain(|(_, replaced)| !Arc::ptr_eq(replaced, &self.replaced));
        if queue.entries.is_empty() {
            accounts.remove(&self.account);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    const ALICE: AccountId = AccountId(1);

    fn from(host: u8) -> IpAddr {
        [10, host, 0, 1].into()
    }

    fn refused(transfers: &Transfers) -> Vec<(&'static str, u64)> {
        transfers.refusals.all().filter(|(_, count)| *count > 0).collect()
    }

    #[tokio::test]
    async fn further_transfers_of_an_account_wait_and_too_many_are_refused() {
        let transfers = Transfers::new(100, 1, 3, Arc::default());
        let first = transfers.enter(ALICE, from(1), None).await.unwrap();
        let mut waiting: Vec<_> = (0..3).map(|_| Box::pin(transfers.enter(ALICE, from(1), None))).collect();
        assert!(waiting.iter_mut().all(|transfer| transfer.now_or_never().is_none()));
        assert!(transfers.enter(ALICE, from(1), None).await.is_err());
        assert_eq!(refused(&transfers), [("transfers_per_account", 1)]);
        assert!(transfers.enter(AccountId(2), from(1), None).await.is_ok());
        drop(first);
        for transfer in waiting {
            transfer.await.unwrap();
        }
        assert!(transfers.accounts.lock().is_empty());
    }

    #[tokio::test]
    async fn one_network_cannot_take_all_transfers_of_a_node() {
        let transfers = Transfers::new(TRANSFER_NETWORKS, 1, 0, Arc::default());
        let mut held = Vec::new();
        for (account, host) in (1..).zip([1, 1, 2, 3, 4, 5]) {
            held.extend(transfers.enter(AccountId(account), from(host), None).await);
        }
        assert_eq!(refused(&transfers), [("transfers_per_network", 1), ("transfers", 1)]);
    }

    #[tokio::test]
    async fn only_a_request_for_the_same_upload_replaces_an_older_one() {
        let transfers = Transfers::new(100, 2, 0, Arc::default());
        let name = |byte| Some((ConversationId([1; 16]), FileHash([byte; 32])));
        let older = transfers.enter(ALICE, from(1), name(1)).await.unwrap();
        transfers.enter(ALICE, from(1), name(2)).await.unwrap();
        transfers.enter(AccountId(2), from(1), name(1)).await.unwrap();
        assert!(older.replaced().now_or_never().is_none());
        let newer = transfers.enter(ALICE, from(2), name(1)).await.unwrap();
        assert!(older.replaced().now_or_never().is_some() && newer.replaced().now_or_never().is_none());
    }
}
