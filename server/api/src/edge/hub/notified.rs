//! The registry of notification streams on this node.
//!
//! A notification stream is a [`Subscriber`], so it has a dirty set like the inbox of a session.
//! But it is not in the [`Registry`](super::Registry): it does not replace the session of its
//! device, does not count as active, and does not make its account online.

use std::collections::BTreeMap;
use std::sync::Arc;

use rove_protocol::ids::{AccountId, DeviceId, SessionId};
use rove_protocol::registry::ErrorCode;

use super::{Hub, Subscriber};

/// Limit of streams of one account at one node: enough for some browser tabs, a badge and a few
/// bots. It bounds the work that one account causes with each event.
pub(super) const PER_ACCOUNT: usize = 16;

#[derive(Default)]
pub(super) struct Notified {
    /// The streams of each account, the oldest first.
    pub(super) accounts: BTreeMap<AccountId, Vec<Arc<Subscriber>>>,
    devices: BTreeMap<(DeviceId, SessionId), Arc<Subscriber>>,
}

impl Notified {
    /// Returns the account's oldest stream if the new one replaces it.
    fn add(&mut self, stream: &Arc<Subscriber>, room: usize) -> Result<Option<Arc<Subscriber>>, Full> {
        let streams = self.of(stream.account);
        let oldest = if streams.len() >= PER_ACCOUNT { streams.first().cloned() } else { None };
        match &oldest {
            Some(oldest) => self.remove(oldest),
            None if self.devices.len() >= room => return Err(Full),
            None => {}
        }
        self.devices.insert((stream.device, stream.session), stream.clone());
        self.accounts.entry(stream.account).or_default().push(stream.clone());
        Ok(oldest)
    }

    fn remove(&mut self, stream: &Subscriber) {
        if self.devices.remove(&(stream.device, stream.session)).is_none() {
            return;
        }
        if let Some(streams) = self.accounts.get_mut(&stream.account) {
            streams.retain(|other| other.session != stream.session);
            if streams.is_empty() {
                self.accounts.remove(&stream.account);
            }
        }
    }

    pub(super) fn of(&self, account: AccountId) -> &[Arc<Subscriber>] {
        self.accounts.get(&account).map_or(&[], Vec::as_slice)
    }

    pub(super) fn of_device(&self, device: DeviceId) -> impl Iterator<Item = &Arc<Subscriber>> {
        self.devices.range((device, SessionId(0))..=(device, SessionId(u64::MAX))).map(|(_, stream)| stream)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Subscriber>> {
        self.devices.values()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.devices.is_empty()
    }
}

/// The node has reached its limit of notification streams.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Full;

impl Hub {
    /// Adds a notification stream if there are fewer than `room`. An account at its own limit loses
    /// its oldest stream instead, whose client may be gone.
    pub(crate) fn add_notified(&self, stream: &Arc<Subscriber>, room: usize) -> Result<(), Full> {
        let oldest = self.notified.write().add(stream, room)?;
        if let Some(oldest) = oldest {
            oldest.link.close(ErrorCode::Replaced, "the account has opened newer streams");
        }
        Ok(())
    }

    pub(crate) fn remove_notified(&self, stream: &Subscriber) {
        self.notified.write().remove(stream);
    }
}

#[cfg(test)]
mod tests {
    use super::super::subscriber::tests::subscriber;
    use super::*;

    #[test]
    fn an_account_with_too_many_streams_loses_its_oldest_one() {
        let mut notified = Notified::default();
        let (other, _) = subscriber(1_000, 2, 9);
        assert!(notified.add(&other, 100).unwrap().is_none());
        let streams: Vec<_> = (1..=PER_ACCOUNT as u64 + 1).map(|id| subscriber(id, 1, 7).0).collect();
        let removed: Vec<_> = streams.iter().filter_map(|stream| notified.add(stream, 100).unwrap()).collect();
        assert_eq!(removed.iter().map(|stream| stream.session.0).collect::<Vec<_>>(), [1]);
        assert_eq!((notified.of(AccountId(1)).len(), notified.of(AccountId(2)).len()), (PER_ACCOUNT, 1));
        assert_eq!(notified.of_device(DeviceId(7)).count(), PER_ACCOUNT);
        streams.iter().chain([&other]).for_each(|stream| notified.remove(stream));
        assert!(notified.is_empty() && notified.accounts.is_empty());
    }

    #[test]
    fn a_full_node_only_accepts_streams_that_replace_others() {
        let mut notified = Notified::default();
        for id in 1..=PER_ACCOUNT as u64 {
            notified.add(&subscriber(id, 1, 7).0, PER_ACCOUNT).unwrap();
        }
        assert!(matches!(notified.add(&subscriber(100, 2, 8).0, PER_ACCOUNT), Err(Full)));
        assert!(matches!(notified.add(&subscriber(101, 1, 7).0, PER_ACCOUNT), Ok(Some(_))));
    }
}
