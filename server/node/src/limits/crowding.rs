//! Notices when almost all accounts come from one network, as they do behind an unnamed proxy.

use std::collections::VecDeque;
use std::net::IpAddr;

use rove_protocol::ids::AccountId;

use super::Network;

/// The accounts that are compared. With 20, a repaired proxy is soon forgotten.
const RECENT: usize = 20;
/// The part that counts as almost all, in percent. Bots may connect beside the proxy.
const ALMOST_ALL: usize = 80;

/// The ways to a node. A proxy may hide the addresses on only one of them.
#[derive(Debug, Clone, Copy)]
pub enum Arrival {
    LogIn,
    TcpSession,
    UdpSession,
}

/// The newest accounts of each [`Arrival`], with their networks.
#[derive(Debug, Default)]
pub struct Crowding([VecDeque<(AccountId, Network)>; 3]);

impl Crowding {
    pub fn note(&mut self, arrival: Arrival, account: AccountId, from: IpAddr) {
        let recent = &mut self.0[arrival as usize];
        recent.retain(|(known, _)| *known != account);
        recent.truncate(RECENT - 1);
        recent.push_front((account, Network::of(from)));
    }

    /// Returns the number of accounts in a network that has almost all of them, or 0.
    pub fn at_one_address(&self) -> usize {
        let crowds = self.0.iter().filter_map(|recent| {
            let needed = (recent.len() * ALMOST_ALL).div_ceil(100);
            let candidates = recent.iter().take(recent.len() - needed + 1);
            candidates.map(|one| recent.iter().filter(|other| other.1 == one.1).count()).find(|count| *count >= needed)
        });
        crowds.max().unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_crowd_on_one_carrier_is_noticed_until_the_addresses_differ() {
        let mut crowding = Crowding::default();
        for account in (1..=30_u8).chain([30; 30]) {
            crowding.note(Arrival::UdpSession, AccountId(account.into()), [192, 0, 2, account].into());
        }
        assert_eq!(crowding.at_one_address(), 0);
        for account in 1..=30 {
            crowding.note(Arrival::TcpSession, AccountId(account), [10, 0, 0, 9].into());
        }
        for (account, expected) in (1..=5_u8).zip([19, 18, 17, 16, 0]) {
            crowding.note(Arrival::TcpSession, AccountId(account.into()), [192, 0, 2, account].into());
            assert_eq!(crowding.at_one_address(), expected);
        }
    }
}
