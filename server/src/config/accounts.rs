//! The section `[accounts]`.

use serde::{Deserialize, Serialize};

use super::{ConfigError, LONGEST_DAYS, wrong};
use crate::edge::Consents;
use crate::http::{ApiConfig, HashLimits, Lifetimes, SignUps};

/// Limits for accounts and their tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Accounts {
    pub sign_up: SignUps,
    pub consent: Consents,
    pub rate_limits: bool,
    /// Limit of password hashes in progress. Each uses one core and 19 MiB. 0 means half of the
    /// cores.
    pub hash_concurrency: usize,
    pub hash_queue: usize,
    pub access_token_minutes: u64,
    pub refresh_token_days: u64,
    pub erase_after_days: u64,
}

impl Default for Accounts {
    fn default() -> Self {
        let lifetimes = Lifetimes::default();
        Self {
            sign_up: SignUps::default(),
            consent: Consents::default(),
            rate_limits: true,
            hash_concurrency: 0,
            hash_queue: HashLimits::default().queued,
            access_token_minutes: lifetimes.access_ms / 60_000,
            refresh_token_days: lifetimes.refresh_ms / 86_400_000,
            erase_after_days: ApiConfig::default().erase_after_days,
        }
    }
}

impl Accounts {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if self.erase_after_days > 365 {
            return Err(wrong("accounts.erase_after_days", &self.erase_after_days, "use 0 to 365"));
        }
        if self.hash_concurrency > 1_024 {
            return Err(wrong(
                "accounts.hash_concurrency",
                &self.hash_concurrency,
                "use 0 for half of the cores, or a number of cores",
            ));
        }
        if self.hash_queue > 65_536 {
            return Err(wrong(
                "accounts.hash_queue",
                &self.hash_queue,
                "use at most 65536: clients do not wait for the end of a longer queue",
            ));
        }
        if !(1..=24 * 60).contains(&self.access_token_minutes) {
            return Err(wrong("accounts.access_token_minutes", &self.access_token_minutes, "use 1 to 1440"));
        }
        if !(1..=LONGEST_DAYS).contains(&self.refresh_token_days) {
            return Err(wrong(
                "accounts.refresh_token_days",
                &self.refresh_token_days,
                format!("use 1 to {LONGEST_DAYS}"),
            ));
        }
        Ok(())
    }

    pub fn hashes(&self) -> HashLimits {
        let defaults = HashLimits::default();
        let concurrent = if self.hash_concurrency == 0 { defaults.concurrent } else { self.hash_concurrency };
        HashLimits { concurrent, queued: self.hash_queue }
    }

    pub fn lifetimes(&self) -> Lifetimes {
        Lifetimes { access_ms: self.access_token_minutes * 60_000, refresh_ms: self.refresh_token_days * 86_400_000 }
    }
}
