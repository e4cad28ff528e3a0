//! Rate limits for sign-ups, logins and refreshes, in bounded memory.
//!
//! Failed logins are counted in four kinds of token buckets:
//!
//! - one for each address (an IPv6 /64 counts as one)
//! - a smaller one for each pair of an address and an account
//! - one for each account, for attempts from all addresses. It does not limit addresses from which
//!   the owner has signed in before, so an attacker cannot lock the owner out.
//! - one for each prefix, with the same exception
//!
//! Attempts are counted whether or not the account exists. Otherwise the limits would reveal which
//! accounts exist.

use std::hash::Hash;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use rove_protocol::ids::AccountId;
use rove_server_node::limits::table::{
    FAILED_LOG_INS, FAILED_LOG_INS_OF_PAIR, FAILED_LOG_INS_OF_PREFIX, FAILED_LOG_INS_TO_ACCOUNT, LOG_INS, REFRESHES,
    SIGN_UPS, SIGN_UPS_OF_PREFIX,
};
use rove_server_node::limits::{Buckets, Limit, Network, Refusals, TooOften};

#[derive(Debug)]
pub(in crate::http) struct RateLimits {
    enabled: AtomicBool,
    tables: Mutex<Tables>,
    refusals: Arc<Refusals>,
}

#[derive(Debug)]
struct Tables {
    address: Buckets<Network>,
    sign_ups: Buckets<Network>,
    sign_ups_of_prefix: Buckets<Network>,
    prefix: Buckets<Network>,
    refreshes: Buckets<Network>,
    log_ins: Buckets<(Network, AccountId)>,
    pair: Buckets<(Network, String)>,
    account: Buckets<String>,
    /// Addresses from which accounts have signed in. Used as a set of limited size.
    known: Buckets<(Network, String)>,
}

impl RateLimits {
    /// Enables all limits or none. They are disabled for load tests and development.
    pub(in crate::http) fn new(enabled: bool, refusals: Arc<Refusals>) -> Self {
        Self {
            enabled: AtomicBool::new(enabled),
            tables: Mutex::new(Tables {
                address: Buckets::new(FAILED_LOG_INS),
                sign_ups: Buckets::new(SIGN_UPS),
                sign_ups_of_prefix: Buckets::new(SIGN_UPS_OF_PREFIX),
                prefix: Buckets::new(FAILED_LOG_INS_OF_PREFIX),
                refreshes: Buckets::new(REFRESHES),
                log_ins: Buckets::new(LOG_INS),
                pair: Buckets::new(FAILED_LOG_INS_OF_PAIR),
                account: Buckets::new(FAILED_LOG_INS_TO_ACCOUNT),
                known: Buckets::new(FAILED_LOG_INS_OF_PAIR),
            }),
            refusals,
        }
    }

    pub(in crate::http) fn set_enabled(&self, enabled: bool) {
        self.enabled.store(enabled, Ordering::Relaxed);
    }

    pub(super) fn enabled(&self) -> bool {
        self.enabled.load(Ordering::Relaxed)
    }

    pub(in crate::http) fn sign_up(&self, from: IpAddr, now_ms: u64) -> Result<(), TooOften> {
        self.one(Limit::SignUps, Network::of(from), now_ms, |tables| &mut tables.sign_ups)?;
        self.sign_up_with_link(from, now_ms)
    }

    /// Has only the wider limit, because a whole office opens its link from one address.
    pub(in crate::http) fn sign_up_with_link(&self, from: IpAddr, now_ms: u64) -> Result<(), TooOften> {
        self.one(Limit::SignUpsOfPrefix, Network::of(from).prefix(), now_ms, |tables| &mut tables.sign_ups_of_prefix)
    }

    pub(in crate::http) fn refresh(&self, from: IpAddr, now_ms: u64) -> Result<(), TooOften> {
        self.one(Limit::Refreshes, Network::of(from), now_ms, |tables| &mut tables.refreshes)
    }

    /// Counts a new device, after the owner has proved who it is.
    pub(in crate::http) fn log_in(&self, from: IpAddr, account: AccountId, now_ms: u64) -> Result<(), TooOften> {
        self.one(Limit::LogIns, (Network::of(from).prefix(), account), now_ms, |tables| &mut tables.log_ins)
    }

    fn one<K: Eq + Hash + Clone>(
        &self,
        limit: Limit,
        key: K,
        now_ms: u64,
        table: impl Fn(&mut Tables) -> &mut Buckets<K>,
    ) -> Result<(), TooOften> {
        if !self.enabled() {
            return Ok(());
        }
        let mut tables = self.tables.lock();
        let buckets = table(&mut tables);
        self.refusals.unless_free(limit, buckets.wait(&key, now_ms))?;
        buckets.take(key, now_ms);
        Ok(())
    }

    /// Counts a one-time code as a failed login until [`RateLimits::code_was_right`] is called.
    /// Nobody can guess codes, so there is no limit over all networks. With one, an attacker could
    /// keep owners from using theirs.
    pub(in crate::http) fn code(&self, from: IpAddr, now_ms: u64) -> Result<(), TooOften> {
        self.one(Limit::FailedLogInsOfNetwork, Network::of(from), now_ms, |tables| &mut tables.address)
    }

    pub(super) fn code_was_right(&self, from: IpAddr) {
        if self.enabled() {
            self.tables.lock().address.give_back(&Network::of(from));
        }
    }

    /// Counts an attempt to log in, before the password is verified. It counts as failed until
    /// [`RateLimits::password_was_right`] is called, so parallel attempts cannot exceed the limit.
    pub(in crate::http) fn attempt(&self, from: IpAddr, handle_key: &str, now_ms: u64) -> Result<(), TooOften> {
        if !self.enabled() {
            return Ok(());
        }
        let network = Network::of(from);
        let pair = (network, handle_key.to_owned());
        let tables = &mut *self.tables.lock();
        self.refusals.unless_free(Limit::FailedLogInsOfNetwork, tables.address.wait(&network, now_ms))?;
        self.refusals.unless_free(Limit::FailedLogInsOfPair, tables.pair.wait(&pair, now_ms))?;
        let stranger = tables.known.full_at(&pair) == 0;
        if stranger {
            self.refusals.unless_free(Limit::FailedLogInsOfPrefix, tables.prefix.wait(&network.prefix(), now_ms))?;
            self.refusals.unless_free(Limit::FailedLogInsToAccount, tables.account.wait(&pair.1, now_ms))?;
            tables.account.take(pair.1.clone(), now_ms);
            tables.prefix.take(network.prefix(), now_ms);
        }
        tables.address.take(network, now_ms);
        tables.pair.take(pair, now_ms);
        Ok(())
    }

    /// Returns whether only the attempts of other networks keep this one out.
    pub(super) fn admits_only_if_known(&self, from: IpAddr, handle_key: &str, now_ms: u64) -> bool {
        let pair = (Network::of(from), handle_key.to_owned());
        let tables = &mut *self.tables.lock();
        let own = tables.address.wait(&pair.0, now_ms) + tables.pair.wait(&pair, now_ms);
        let others = tables.account.wait(&pair.1, now_ms) + tables.prefix.wait(&pair.0.prefix(), now_ms);
        own == 0 && others > 0 && tables.known.full_at(&pair) == 0
    }

    /// Makes the address known for this handle.
    pub(super) fn know(&self, from: IpAddr, handle_key: &str, now_ms: u64) {
        self.tables.lock().known.take((Network::of(from), handle_key.to_owned()), now_ms);
    }

    /// Stops counting the last attempt as failed, and makes the address known for this handle.
    pub(super) fn password_was_right(&self, from: IpAddr, handle_key: &str, now_ms: u64) {
        if !self.enabled() {
            return;
        }
        let network = Network::of(from);
        let pair = (network, handle_key.to_owned());
        let tables = &mut *self.tables.lock();
        tables.address.give_back(&network);
        tables.pair.give_back(&pair);
        if tables.known.full_at(&pair) == 0 {
            tables.account.give_back(&pair.1);
            tables.prefix.give_back(&network.prefix());
        }
        tables.known.take(pair, now_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_000_000_000;

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    fn attempts(limits: &RateLimits, from: IpAddr, handle: &str, now_ms: u64) -> u32 {
        (0..1_000).take_while(|_| limits.attempt(from, handle, now_ms).is_ok()).count().try_into().unwrap()
    }

    #[test]
    fn a_bucket_empties_reports_the_wait_and_refills() {
        let limits = RateLimits::new(true, Arc::default());
        let from = ip("192.0.2.1");
        assert_eq!(attempts(&limits, from, "alice", NOW), FAILED_LOG_INS_OF_PAIR.burst);
        assert_eq!(limits.attempt(from, "alice", NOW), Err(TooOften(FAILED_LOG_INS_OF_PAIR.every_ms)));
        assert_eq!(attempts(&limits, from, "alice", NOW + FAILED_LOG_INS_OF_PAIR.every_ms), 1);
    }

    #[test]
    fn an_address_has_one_limit_over_all_accounts() {
        let limits = RateLimits::new(true, Arc::default());
        let from = ip("192.0.2.1");
        let tried = (0..100).take_while(|number| limits.attempt(from, &format!("a{number}"), NOW).is_ok()).count();
        assert_eq!(u32::try_from(tried).unwrap(), FAILED_LOG_INS.burst);
        assert_eq!(limits.attempt(ip("192.0.2.2"), "a0", NOW), Ok(()));
    }

    #[test]
    fn addresses_of_one_ipv6_64_share_their_limits() {
        let limits = RateLimits::new(true, Arc::default());
        assert_eq!(attempts(&limits, ip("2001:db8::1"), "alice", NOW), FAILED_LOG_INS_OF_PAIR.burst);
        assert!(limits.attempt(ip("2001:db8::ffff:1"), "alice", NOW).is_err());
        assert!(limits.attempt(ip("2001:db8:0:1::1"), "alice", NOW).is_ok());
        assert!(limits.attempt(ip("::ffff:192.0.2.1"), "bob", NOW).is_ok());
    }

    #[test]
    fn distributed_guessing_is_limited_and_does_not_lock_the_owner_out() {
        let limits = RateLimits::new(true, Arc::default());
        let home = ip("198.51.100.7");
        limits.attempt(home, "alice", NOW).unwrap();
        limits.password_was_right(home, "alice", NOW);
        let guesses =
            (0..250u8).take_while(|last| limits.attempt(IpAddr::from([203, 0, 113, *last]), "alice", NOW).is_ok());
        assert_eq!(u32::try_from(guesses.count()).unwrap(), FAILED_LOG_INS_TO_ACCOUNT.burst);
        assert_eq!(limits.attempt(home, "alice", NOW), Ok(()));
        assert_eq!(limits.attempt(ip("203.0.113.251"), "bob", NOW), Ok(()), "other accounts are not affected");
    }

    #[test]
    fn wrong_codes_from_many_networks_do_not_keep_owners_from_using_theirs() {
        let limits = RateLimits::new(true, Arc::default());
        for last in 0..=255 {
            let from = IpAddr::from([203, 0, 113, last]);
            let codes = (0..100).take_while(|_| limits.code(from, NOW).is_ok()).count();
            assert_eq!(u32::try_from(codes).unwrap(), FAILED_LOG_INS.burst);
        }
        let home = ip("198.51.100.7");
        for _ in 0..100 {
            limits.code(home, NOW).unwrap();
            limits.code_was_right(home);
        }
    }

    #[test]
    fn a_prefix_has_one_limit_that_does_not_lock_out_owners_in_it() {
        let limits = RateLimits::new(true, Arc::default());
        let network = |number: u32| ip(&format!("2001:db8:1:{number}::1"));
        limits.know(network(9_999), "alice", NOW);
        let refused = (0..999).find(|n| limits.attempt(network(*n), &format!("a{n}"), NOW).is_err());
        assert_eq!(refused, Some(FAILED_LOG_INS_OF_PREFIX.burst));
        assert_eq!(limits.attempt(network(9_999), "alice", NOW), Ok(()));
        assert_eq!((0..999).find(|n| limits.sign_up(network(*n), NOW).is_err()), Some(SIGN_UPS_OF_PREFIX.burst));
    }

    #[test]
    fn right_passwords_do_not_count_as_failed() {
        let limits = RateLimits::new(true, Arc::default());
        let office = ip("198.51.100.7");
        for number in 0..1_000 {
            let handle = format!("a{}", number % 50);
            limits.attempt(office, &handle, NOW).unwrap();
            limits.password_was_right(office, &handle, NOW);
        }
    }

    #[test]
    fn disabled_limits_allow_everything() {
        let limits = RateLimits::new(false, Arc::default());
        assert_eq!(attempts(&limits, ip("192.0.2.1"), "alice", NOW), 1_000);
        assert!((0..1_000).all(|_| limits.sign_up(ip("192.0.2.1"), NOW).is_ok()));
        limits.set_enabled(true);
        assert_eq!(attempts(&limits, ip("192.0.2.1"), "alice", NOW), FAILED_LOG_INS_OF_PAIR.burst);
    }
}
