//! Limits how many of something exist at once: in total, for one network, and for one prefix.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

use parking_lot::Mutex;

use super::Network;
use super::table::PLACES_OF_PREFIX;

/// How many of something may exist at once.
#[derive(Debug, Clone, Copy, Default)]
pub struct Share {
    pub total: usize,
    pub per_network: usize,
    /// More places, which only the machine itself gets. So health checks work on a full node.
    pub local: usize,
}

#[derive(Debug, Default)]
struct Counts {
    share: Share,
    total: usize,
    networks: HashMap<Network, usize>,
    prefixes: HashMap<Network, usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Full {
    Total,
    Network,
}

#[derive(Debug)]
pub struct Places(Mutex<Counts>);

impl Places {
    pub fn new(share: Share) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Counts { share, ..Counts::default() })))
    }

    /// Changes the limits. Places that are taken stay taken, even above the new limits.
    pub fn set_share(&self, share: Share) {
        self.0.lock().share = share;
    }

    /// Takes a place until the guard is dropped. The machine itself has no limit of its own.
    pub fn enter(self: &Arc<Self>, address: IpAddr) -> Result<Place, Full> {
        let network = Network::of(address);
        let counts = &mut *self.0.lock();
        let reserve = if network.is_local() { counts.share.local } else { 0 };
        if counts.total >= counts.share.total.saturating_add(reserve) {
            return Err(Full::Total);
        }
        let here = counts.networks.get(&network);
        let near = counts.prefixes.get(&network.prefix());
        let share = counts.share.per_network;
        let is_full = *here.unwrap_or(&0) >= share || *near.unwrap_or(&0) >= share.saturating_mul(PLACES_OF_PREFIX);
        if is_full && !network.is_local() {
            return Err(Full::Network);
        }
        *counts.networks.entry(network).or_default() += 1;
        *counts.prefixes.entry(network.prefix()).or_default() += 1;
        counts.total += 1;
        Ok(Place { places: self.clone(), network: Some(network) })
    }

    /// Takes a place that counts only towards the total.
    pub fn enter_for_many(self: &Arc<Self>) -> Result<Place, Full> {
        let counts = &mut *self.0.lock();
        if counts.total >= counts.share.total {
            return Err(Full::Total);
        }
        counts.total += 1;
        Ok(Place { places: self.clone(), network: None })
    }
}

#[derive(Debug)]
pub struct Place {
    places: Arc<Places>,
    network: Option<Network>,
}

impl Drop for Place {
    fn drop(&mut self) {
        let counts = &mut *self.places.0.lock();
        counts.total -= 1;
        let Some(network) = self.network else { return };
        for (table, key) in [(&mut counts.networks, network), (&mut counts.prefixes, network.prefix())] {
            match table.get_mut(&key) {
                Some(count) if *count > 1 => *count -= 1,
                _ => _ = table.remove(&key),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn each_address_has_a_limit_and_drop_frees_slots() {
        let places = Places::new(Share { total: 10, per_network: 2, local: 0 });
        let first = places.enter(address("192.0.2.1")).unwrap();
        let _second = places.enter(address("192.0.2.1")).unwrap();
        assert_eq!(places.enter(address("192.0.2.1")).unwrap_err(), Full::Network);
        assert_eq!(places.enter(address("::ffff:192.0.2.1")).unwrap_err(), Full::Network, "the same host");
        assert!(places.enter(address("192.0.2.2")).is_ok());
        drop(first);
        assert!(places.enter(address("192.0.2.1")).is_ok());
        places.set_share(Share { total: 10, per_network: 1, local: 0 });
        assert_eq!(places.enter(address("192.0.2.1")).unwrap_err(), Full::Network);
        places.set_share(Share { total: 1, per_network: 9, local: 0 });
        assert_eq!(places.enter(address("192.0.2.3")).unwrap_err(), Full::Total);
    }

    #[test]
    fn the_total_is_limited_but_the_machine_itself_gets_in() {
        let places = Places::new(Share { total: 3, per_network: 9, local: 2 });
        let taken: Vec<_> = (1..=3).map(|n| places.enter(address(&format!("192.0.2.{n}"))).unwrap()).collect();
        assert_eq!(places.enter(address("192.0.2.9")).unwrap_err(), Full::Total);
        let local: Vec<_> = (0..9).map_while(|_| places.enter(address("127.0.0.1")).ok()).collect();
        assert_eq!(local.len(), 2);
        drop((taken, local));
        let counts = places.0.lock();
        assert!(counts.total == 0 && counts.networks.is_empty() && counts.prefixes.is_empty());
    }

    #[test]
    fn the_networks_of_one_prefix_leave_places_for_others() {
        let places = Places::new(Share { total: 10, per_network: 2, local: 0 });
        let taken: Vec<_> = (0..99).map_while(|n| places.enter(address(&format!("2001:db8:1:{n}::1"))).ok()).collect();
        assert_eq!(taken.len(), 2 * PLACES_OF_PREFIX);
        assert!(places.enter(address("2001:db8:2::1")).is_ok());
    }
}
