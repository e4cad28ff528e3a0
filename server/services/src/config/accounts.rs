//! The section `[accounts]`.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_core::directory::Digest;
use rove_server_node::engine::layout::available_cores;
use serde::{Deserialize, Serialize};

use super::{ConfigError, LONGEST_DAYS, edit, wrong};

/// Who can create an account.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SignUps {
    Open,
    /// Everybody with an invitation.
    #[default]
    Invitation,
    Closed,
}

/// Whether accounts must agree before strangers can talk to them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Consents {
    /// Strangers send requests and invitations.
    #[default]
    Ask,
    /// Everybody can talk to everybody.
    Open,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HashLimits {
    /// Hashes that run at once. Each needs a core and 19 MiB.
    pub concurrent: usize,
    pub queued: usize,
}

impl Default for HashLimits {
    fn default() -> Self {
        Self {
            // Half of the cores, so that logins never take all of them from messages.
            concurrent: (available_cores() / 2).max(1),
            // About 10 s of work for one core. No login waits longer than that.
            queued: 256,
        }
    }
}

#[derive(Debug, Clone, Copy)]
pub struct Lifetimes {
    pub access_ms: u64,
    pub refresh_ms: u64,
}

impl Default for Lifetimes {
    fn default() -> Self {
        Self {
            // 15 minutes: a stolen token is of little use, and refreshes cost nothing.
            access_ms: 15 * 60 * 1_000,
            // A user who returns after a month still needs no password.
            refresh_ms: 60 * 24 * 60 * 60 * 1_000,
        }
    }
}

/// Limits for accounts and their tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Accounts {
    pub sign_up: SignUps,
    pub consent: Consents,
    /// The digest of the signup link for the first admin, in base64url. Empty for none.
    pub first_admin_hash: String,
    pub rate_limits: bool,
    /// Limit of password hashes in progress. Each uses one core and 19 MiB. 0 means half of the
    /// cores.
    pub hash_concurrency: usize,
    pub hash_queue: usize,
    /// Limit of searches that scan at once. Each uses one core. 0 means a quarter of the cores.
    pub search_concurrency: usize,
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
            first_admin_hash: String::new(),
            rate_limits: true,
            hash_concurrency: 0,
            hash_queue: HashLimits::default().queued,
            search_concurrency: 0,
            access_token_minutes: lifetimes.access_ms / 60_000,
            refresh_token_days: lifetimes.refresh_ms / 86_400_000,
            // Time to return from a holiday and find that a thief has deleted the account.
            erase_after_days: 14,
        }
    }
}

impl Accounts {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if !self.first_admin_hash.is_empty() && self.first_admin_link().is_none() {
            let advice = "use the value that `init --team` has written, or remove the key";
            return Err(wrong("accounts.first_admin_hash", &self.first_admin_hash, advice));
        }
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
        if self.search_concurrency > 256 {
            let advice = "use 0 for a quarter of the cores, or a number of cores up to 256";
            return Err(wrong("accounts.search_concurrency", &self.search_concurrency, advice));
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

    pub fn first_admin_link(&self) -> Option<Digest> {
        URL_SAFE_NO_PAD.decode(&self.first_admin_hash).ok()?.try_into().ok().map(Digest)
    }

    pub fn hashes(&self) -> HashLimits {
        let defaults = HashLimits::default();
        let concurrent = if self.hash_concurrency == 0 { defaults.concurrent } else { self.hash_concurrency };
        HashLimits { concurrent, queued: self.hash_queue }
    }

    /// Returns how many searches may scan at once.
    pub fn searches(&self) -> usize {
        match self.search_concurrency {
            0 => (available_cores() / 4).max(1),
            set => set,
        }
    }

    pub fn lifetimes(&self) -> Lifetimes {
        Lifetimes { access_ms: self.access_token_minutes * 60_000, refresh_ms: self.refresh_token_days * 86_400_000 }
    }
}

/// Turns the commented configuration of a new node into that of `init --team`.
pub fn for_team(commented: &str, first_admin_link: Digest) -> Result<String, Box<dyn std::error::Error>> {
    let values: [(&str, toml::Value); 4] = [
        ("accounts.sign_up", "invitation".into()),
        ("accounts.consent", "open".into()),
        ("accounts.first_admin_hash", URL_SAFE_NO_PAD.encode(first_admin_link.0).into()),
        ("policy.browse", true.into()),
    ];
    values.iter().try_fold(commented.to_owned(), |text, (key, value)| edit::with_value(&text, key, value))
}
