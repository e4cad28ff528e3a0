//! A *turn*: the time in which one node writes one backup, and deletes the expired ones.
//!
//! Stores have no locks, and a copy of a machine has all its secrets. So the writers do this:
//!
//! 1. A node remembers a random number, and writes it to the header. This ends any other turn.
//! 2. If the object `busy` exists, the node waits until it is gone, at most for two leases.
//! 3. It adds objects, which harms nobody.
//! 4. It writes `busy`. It then completes its backup and deletes, but only within a *lease* after
//!    it has last found its number in the header. In the end it deletes `busy`.
//!
//! So a node that loses its turn stops before the next one relies on any object. This needs no wall
//! clock, but a store that carries out a request within a lease, or never.

use std::collections::HashSet;
use std::time::Duration;

use rove_core::backup::Policy;
use rove_protocol::ids::NodeId;

use super::BackupError;
use super::key::ObjectId;
use super::manifest::Manifest;
use super::ownership::{Claimant, ask_owner};
use super::repository::{Catalog, Entry, Header, OBJECTS, Repository};
use super::rules::{Rule, holds};

const BUSY: &str = "busy";
const LEASE_BEATS: u32 = 5;
/// Leases without progress after which a deletion fails: five minutes for a bucket.
const IDLE_LEASES: u32 = 12;
/// Names that are in memory for a deletion.
const DELETED_AT_ONCE: usize = 1_024;

/// Dropping it ends the turn.
pub(super) struct Turn<'a> {
    pub(super) repository: &'a Repository,
    header: Header,
    /// With the backups of the listing.
    pub(super) catalog: Catalog,
    /// Whether only one listing says which backups exist.
    pub(super) is_guess: bool,
    /// The listing of the objects after the last write.
    pub(super) objects: Option<HashSet<ObjectId>>,
    /// `None` until `busy` is written.
    lease_until: Option<Duration>,
}

/// Lets a write fail in a full store. Deletions must still free it, and no other node can write.
pub(super) fn unless_full(written: Result<(), BackupError>) -> Result<bool, BackupError> {
    match written {
        Err(BackupError::Full(_)) => Ok(false),
        written => written.map(|()| true),
    }
}

impl<'a> Turn<'a> {
    pub(super) fn begin(repository: &'a Repository, node: &Claimant<'_>) -> Result<Self, BackupError> {
        let mut header = node.own_header(repository)?;
        if node.is_elsewhere(&header) {
            ask_owner(repository)?;
            header = node.own_header(repository)?;
        }
        let turn = rand::random();
        let id = NodeId(node.owner.node);
        let remembered = node.memory.change(|memory| memory.change(id, |own| own.add_turn(turn, header.turn)));
        remembered.map_err(BackupError::Memory)?;
        let next = Header { data: node.memory.get().data, site: Some(node.site), turn: Some(turn), ..header.clone() };
        if unless_full(repository.put_header(&next))? {
            header = next;
        }
        for _ in 0..2 * LEASE_BEATS {
            if !repository.store.has(BUSY)? || !holds(Rule::WaitForLease) {
                break;
            }
            repository.store.wait_a_beat()?;
        }
        let stored = repository.catalog()?;
        let listed = repository.listed()?;
        let mut is_guess = stored.is_none();
        let mut catalog = match stored {
            Some(catalog) => catalog,
            None => Catalog {
                began_blind: repository.store.top()?.iter().any(|name| name == OBJECTS),
                ..Catalog::default()
            },
        };
        if catalog.began_blind && !listed.is_subset(&catalog.backups) {
            (catalog.began_blind, is_guess) = (false, true);
        }
        catalog.backups.retain(|_| holds(Rule::Catalog));
        catalog.backups.extend(listed);
        Ok(Self { repository, header, catalog, is_guess, objects: None, lease_until: None })
    }

    /// Sets the policy. Returns the keys that are `unset`, and keep their earlier values.
    pub(super) fn set_policy(&mut self, mut policy: Policy, unset: &[&str]) -> Vec<(&'static str, u64)> {
        let earlier = if holds(Rule::KeepPolicy) { self.catalog.policy } else { None };
        let kept = policy.keep_as(earlier.unwrap_or_default(), unset);
        self.catalog.policy = Some(policy);
        kept
    }

    pub(super) fn newest(&self) -> Option<Entry> {
        self.catalog.backups.last().copied()
    }

    /// Makes a backup exist. Returns it, and the bytes of its manifest.
    pub(super) fn complete(&mut self, time_ms: u64, manifest: &Manifest) -> Result<(Entry, u64), BackupError> {
        let entry = Entry { number: self.newest().map_or(0, |newest| newest.number) + 1, time_ms };
        let checked = holds(Rule::CheckObjects).then(|| self.repository.check_whole(manifest));
        // Another writer is the better explanation for a missing object.
        self.lease()?;
        self.objects = checked.transpose()?;
        let bytes = self.repository.put_manifest(entry, manifest)?;
        self.catalog.backups.insert(entry);
        self.put_catalog()?;
        self.lease().map(|_| (entry, bytes))
    }

    pub(super) fn put_catalog(&mut self) -> Result<(), BackupError> {
        self.lease()?;
        self.repository.put_catalog(&self.catalog)
    }

    pub(super) fn delete(&mut self, mut names: impl Iterator<Item = String>) -> Result<(), BackupError> {
        let mut waiting = Vec::new();
        let mut idle = 0;
        while idle < IDLE_LEASES {
            waiting.extend(names.by_ref().take(DELETED_AT_ONCE - waiting.len()));
            if waiting.is_empty() {
                return Ok(());
            }
            let until = self.lease()?;
            let done = self.repository.store.delete(&waiting, until)?;
            waiting.drain(..done);
            idle = if done == 0 { idle + 1 } else { 0 };
        }
        Err(BackupError::silent(self.repository.url()))
    }

    /// Returns the time until which no other node relies on the repository.
    pub(super) fn lease(&mut self) -> Result<Duration, BackupError> {
        let store = &self.repository.store;
        if self.lease_until.is_none() {
            unless_full(store.put(BUSY, b"A node completes a backup, or deletes.\n".to_vec()))?;
            self.lease_until = Some(Duration::ZERO);
        }
        for _ in 0..IDLE_LEASES {
            if let Some(until) = self.lease_until.filter(|until| store.now() < *until) {
                return Ok(until);
            }
            let asked = store.now();
            if self.repository.header()? != self.header && holds(Rule::Lease) {
                return Err(BackupError::TurnLost(store.url()));
            }
            self.lease_until = Some(asked + store.beat() * LEASE_BEATS);
        }
        Err(BackupError::silent(store.url()))
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        // If this fails, the next turn waits a little.
        if let Some(Ok(until)) = self.lease_until.map(|_| self.lease()) {
            _ = self.repository.store.delete(&[BUSY.to_owned()], until);
        }
    }
}
