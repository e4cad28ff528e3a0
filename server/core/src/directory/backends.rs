//! The rows and commands for backends.
//!
//! A *backend* is the server of an app. Its account is a bot, which has keys, users and hooks.

use std::fmt;
use std::str::FromStr;

use rove_protocol::file::FileRef;
use rove_protocol::ids::AccountId;
use serde::{Deserialize, Serialize};

use super::handle::Handle;
use super::rows::Digest;

/// Limit of the keys of one backend: a few services, each with a second key during a rotation.
pub const KEYS: usize = 32;
/// Limit of the hooks of all backends. Every node keeps them in memory.
pub const HOOKS: usize = 64;

/// A right of a key. The order is that of the bits on disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Users,
    Tokens,
    Read,
    Conversations,
    Post,
    Act,
    Events,
    Metrics,
    Moderate,
    Settings,
    Cluster,
}

impl Scope {
    /// The scopes of the admin API.
    pub const ADMIN: [Self; 4] = [Self::Metrics, Self::Moderate, Self::Settings, Self::Cluster];
    /// The scopes of backends.
    pub const ALL: [Self; 7] =
        [Self::Users, Self::Tokens, Self::Read, Self::Conversations, Self::Post, Self::Act, Self::Events];

    pub fn name(self) -> &'static str {
        match self {
            Self::Users => "users",
            Self::Tokens => "tokens",
            Self::Read => "read",
            Self::Conversations => "conversations",
            Self::Post => "post",
            Self::Act => "act",
            Self::Events => "events",
            Self::Metrics => "metrics",
            Self::Moderate => "moderate",
            Self::Settings => "settings",
            Self::Cluster => "cluster",
        }
    }
}

/// A set of scopes, as bits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scopes(pub u32);

impl Scopes {
    pub const ALL: Self = Self((1 << Scope::ALL.len()) - 1);

    pub fn has(self, scope: Scope) -> bool {
        self.0 & (1 << scope as u32) != 0
    }

    pub fn names(self) -> Vec<&'static str> {
        Scope::ALL.into_iter().chain(Scope::ADMIN).filter(|scope| self.has(*scope)).map(Scope::name).collect()
    }

    pub fn of(scopes: &[Scope]) -> Self {
        Self(scopes.iter().fold(0, |bits, scope| bits | 1 << *scope as u32))
    }

    /// Reads names of `known` between commas or spaces.
    pub fn parse(text: &str, known: &[Scope]) -> Result<Self, UnknownScope> {
        let all = Self::of(known);
        let mut bits = 0;
        for name in text.split(|c: char| c == ',' || c.is_whitespace()).filter(|name| !name.is_empty()) {
            bits |= match known.iter().find(|scope| scope.name().eq_ignore_ascii_case(name)) {
                Some(scope) => 1 << *scope as u32,
                None if name.eq_ignore_ascii_case("all") => all.0,
                None => return Err(UnknownScope(name.to_owned(), all)),
            };
        }
        if bits == 0 { Err(UnknownScope(text.to_owned(), all)) } else { Ok(Self(bits)) }
    }
}

impl fmt::Display for Scopes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names().join(","))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("there is no scope {0:?}; give `all`, or some of {1}")]
pub struct UnknownScope(String, Scopes);

impl FromStr for Scopes {
    type Err = UnknownScope;

    fn from_str(text: &str) -> Result<Self, UnknownScope> {
        Self::parse(text, &Scope::ALL)
    }
}

/// A key for the routes under `/v1/app/`, or for the admin API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppKeyRow {
    pub key: Digest,
    pub backend: AccountId,
    pub scopes: Scopes,
    /// The operator's note. May be empty.
    pub name: String,
    pub created_ms: u64,
    /// The row stays after this time, until an operator revokes the key.
    pub expires_ms: Option<u64>,
}

impl AppKeyRow {
    /// Returns the id of the key in lists and in the audit log. It is no secret.
    pub fn id(&self) -> String {
        Self::id_of(&self.key)
    }

    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|end_ms| end_ms <= now_ms)
    }

    pub fn id_of(key: &Digest) -> String {
        key.0[..6].iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat()
    }
}

/// An account that belongs to a backend. The row goes when the account is erased.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppUserRow {
    pub account: AccountId,
    pub backend: AccountId,
    /// The app's own id, which is unique within the backend.
    pub id: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum HookKind {
    /// Gets all events after their commit.
    Events,
    /// Decides about each post before its commit.
    Check,
}

/// An address at which the cluster calls a backend.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HookRow {
    pub backend: AccountId,
    pub kind: HookKind,
    /// The URL and the secret of the signatures, encrypted like the address of a push target. A
    /// filter may precede them: see [`HookRow::filtered`].
    pub address: Vec<u8>,
    /// Whether a post is delivered if its check gets no answer.
    pub allows_on_failure: bool,
    /// When the hook was switched on. Apply sets it, and a new address keeps it.
    pub since_ms: u64,
}

impl HookRow {
    /// The first byte of an address with a filter. That of an encrypted target is a small version.
    const FILTERED: u8 = 0xff;

    /// Returns the [`HookRow::address`] for an encrypted target, and the wanted types of events as
    /// bits. Without them, the hook gets all events.
    pub fn filtered(target: Vec<u8>, types: Option<u32>) -> Vec<u8> {
        match types {
            Some(types) => [&[Self::FILTERED][..], &types.to_be_bytes(), &target].concat(),
            None => target,
        }
    }

    /// Returns the arguments of [`HookRow::filtered`].
    pub fn target_and_types(&self) -> (&[u8], Option<u32>) {
        match self.address.strip_prefix(&[Self::FILTERED]).and_then(<[u8]>::split_first_chunk) {
            Some((types, target)) => (target, Some(u32::from_be_bytes(*types))),
            None => (&self.address, None),
        }
    }
}

/// A change of a backend. The outcome is `Done` or `Gated`, or `NotFound` if the account is no bot
/// or the object is not its own.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackendChange {
    /// Fails with `LimitExceeded` beyond [`KEYS`].
    AddKey {
        key: Digest,
        scopes: Scopes,
        name: String,
        expires_ms: Option<u64>,
    },
    RevokeKey {
        key: Digest,
    },
    /// Creates a user unless it exists, and sets its name. The outcome for a new one is `Created`.
    /// Fails with `Revoked` while the user waits for its erasure.
    PutUser {
        id: String,
        /// For a new account.
        handle: Handle,
        name: Option<String>,
        /// The link of the same id at the server's OpenID provider. If its account belongs to no
        /// backend, that account becomes the user.
        identity: Option<Digest>,
    },
    /// The proposer has stored the file on a majority.
    SetAvatar {
        user: AccountId,
        avatar: Option<FileRef>,
    },
    /// Revokes the devices and the unused tokens of a user.
    LogOut {
        user: AccountId,
    },
    /// Fails with `LimitExceeded` beyond [`HOOKS`].
    SetHook {
        kind: HookKind,
        address: Vec<u8>,
        allows_on_failure: bool,
    },
    RemoveHook {
        kind: HookKind,
    },
}

impl BackendChange {
    /// Returns whether the change only takes access away.
    pub(super) fn revokes(&self) -> bool {
        matches!(self, Self::RevokeKey { .. } | Self::LogOut { .. } | Self::RemoveHook { .. })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scopes_are_read_as_people_type_them() {
        let read = |text: &str| text.parse::<Scopes>().map(|scopes| (scopes.0, scopes.to_string()));
        assert_eq!(read(" Events, users,"), Ok((0b100_0001, "users,events".to_owned())));
        assert_eq!(read("all"), Ok((0b111_1111, "users,tokens,read,conversations,post,act,events".to_owned())));
        assert_eq!(read("post user"), Err(UnknownScope("user".to_owned(), Scopes::ALL)));
        assert!(read("cluster").is_err() && Scopes::parse("read", &Scope::ADMIN).is_err());
        assert!(read(",").is_err());
    }
}
