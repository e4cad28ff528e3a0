//! Counts refusals, for the metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use super::{Full, TooOften};

macro_rules! limits {
    ($($name:ident = $label:literal,)*) => {
        /// A limit at which clients are refused, in the order of `docs/reference/limits.md`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Limit {
            $($name,)*
        }

        impl Limit {
            /// All limits, with their labels in the metrics.
            pub const ALL: &[(Self, &str)] = &[$((Self::$name, $label),)*];
        }
    };
}

limits! {
    QuicConnectionsOfNetwork = "quic_connections_per_network",
    QuicConnections = "quic_connections",
    AnonymousOfNetwork = "anonymous_connections_per_network",
    WebSocketsOfNetwork = "websockets_per_network",
    WebSockets = "websockets",
    TcpConnectionsOfNetwork = "tcp_connections_per_network",
    TcpConnections = "tcp_connections",
    RequestsOfNetwork = "http_requests_per_network",
    Requests = "http_requests",
    PasswordsOfNetwork = "passwords_per_network",
    Passwords = "passwords",
    SignUps = "sign_ups",
    SignUpsOfPrefix = "sign_ups_per_prefix",
    LogIns = "log_ins",
    Refreshes = "refreshes",
    FailedLogInsOfNetwork = "failed_log_ins_per_network",
    FailedLogInsOfPair = "failed_log_ins_per_network_and_account",
    FailedLogInsOfPrefix = "failed_log_ins_per_prefix",
    FailedLogInsToAccount = "failed_log_ins_per_account",
    Posts = "posts",
    PostsInConversation = "posts_per_conversation",
    PostedData = "posted_data",
    PostedInDay = "posted_in_a_day",
    Calls = "calls",
    AppRequests = "app_requests",
    StreamedPieces = "streamed_pieces",
    Reads = "reads",
    Searches = "searches",
    SearchTime = "search_time",
    Changes = "changes",
    UnknownAccounts = "unknown_accounts",
    PeopleSearches = "people_searches",
    Strangers = "strangers",
    Reports = "reports",
    Profiles = "profiles",
    KeyUploads = "key_uploads",
    KeyClaims = "key_claims",
    ArchiveParts = "archive_parts",
    TransfersOfAccount = "transfers_per_account",
    TransfersOfNetwork = "transfers_per_network",
    Transfers = "transfers",
    SlowUploads = "slow_uploads",
    FileRequests = "file_requests",
    NewUploads = "new_uploads",
    TransferTokens = "transfer_tokens",
    FileSize = "file_size",
    StoredFiles = "stored_files",
    UnpostedFiles = "unposted_files",
    MediaDisk = "media_disk",
}

/// The number of refusals at each limit since the start of the node.
#[derive(Debug)]
pub struct Refusals([AtomicU64; Limit::ALL.len()]);

impl Default for Refusals {
    fn default() -> Self {
        Self(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

impl Refusals {
    pub fn count(&self, limit: Limit) {
        self.0[limit as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Counts a refusal unless the wait is 0, and returns it.
    pub fn unless_free(&self, limit: Limit, wait_ms: u64) -> Result<(), TooOften> {
        if wait_ms == 0 {
            return Ok(());
        }
        self.count(limit);
        Err(TooOften(wait_ms))
    }

    /// Counts a refusal because no place is free, by `network` or by `total`.
    pub fn count_full(&self, full: Full, network: Limit, total: Limit) {
        self.count(match full {
            Full::Network => network,
            Full::Total => total,
        });
    }

    /// Returns the label and the number of refusals of each limit.
    pub fn all(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        Limit::ALL.iter().zip(&self.0).map(|((_, label), count)| (*label, count.load(Ordering::Relaxed)))
    }
}
