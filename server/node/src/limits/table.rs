//! All limits of what clients can use. `docs/reference/limits.md` is generated from this file.

use std::time::Duration;

use super::{Rate, Share};

/// An amount of data, and the time in which it must be transferred.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    pub bytes: usize,
    pub within: Duration,
}

/// WebSockets get one part in this many of the open files. Notification streams get half, and the
/// stores and other connections need the rest.
pub const WEBSOCKET_FILES: usize = 4;
/// The number of networks that can take all WebSockets. Half as many prefixes can.
pub const WEBSOCKET_NETWORKS: usize = 4;
/// HTTP/3 connections and WebSockets of one network that have no session. One of them can make the
/// server buffer some megabytes, and needs no account. Honest ones end or log in within a second.
pub const ANONYMOUS_PER_NETWORK: usize = 256;
/// TCP connections without notification streams and WebSockets. Each costs about 50 KiB with TLS.
/// They serve single requests, and are short.
pub const TCP_CONNECTIONS: Share = Share { total: 1_024, per_network: 128, local: 16 };
/// HTTP requests in progress. Each may hold a body of 16 KiB and wait for a password hash.
pub const REQUESTS: Share = Share { total: 1_024, per_network: 256, local: 16 };
/// The number of networks that can take all places for transfers (`media.transfers`).
pub const TRANSFER_NETWORKS: usize = 4;
/// How long a further transfer of an account waits for a place. Previews and avatars take much
/// less, so a page can ask for many at once.
pub const TRANSFER_WAIT: Duration = Duration::from_secs(10);
/// Downloads of one account that wait for a place: the requests of two HTTP/2 connections.
pub const WAITING_DOWNLOADS: usize = 64;
/// Uploads of one account that are not posted. A directory of 1,000 is quick to list.
pub const UNPOSTED_UPLOADS: usize = 1_000;
/// The slowest transfer that keeps its place: 4 kbit/s, a fifth of a bad mobile link.
pub const SLOWEST: Pace = Pace { bytes: 16 * 1_024, within: Duration::from_secs(30) };
/// Handshakes and requests that may exceed their time limit at once. A browser opens 6 connections.
pub(crate) const OVERTIME: Share = Share { total: 512, per_network: 32, local: 0 };
/// Their further time, as a multiple of the limit. At a round trip of 3 s and 16 kbit/s, one lost
/// packet behind a full queue costs about 20 s.
pub(crate) const OVERTIME_FACTOR: u32 = 8;
/// With this overtime, each limit stays below the 60 s that proxies wait.
pub(crate) const LONGEST_OVERTIME: Duration = Duration::from_secs(40);
/// The least time between two encodings of the metrics. 20 ms: a flood of requests gets a small
/// part of one core, and Prometheus does not notice the wait.
pub const METRICS_PAUSE: Duration = Duration::from_millis(20);
/// Password hashes of one network that wait. With one core, the last one waits about 3 s.
pub const HASHES_PER_NETWORK: usize = 64;

/// The networks of one prefix together get as many places as two networks: at most half of a node.
pub(crate) const PLACES_OF_PREFIX: usize = 2;
/// Reads of one account that wait. A device has at most 70 streams and requests, and few devices
/// start at the same moment.
pub(crate) const READS_PER_ACCOUNT: usize = 256;
/// Reads of all accounts that wait. A cached read takes tens of microseconds, so this is some tens
/// of milliseconds of work. Authentication and the operator have a queue of their own of this size.
pub(crate) const READS: usize = 4_096;
/// Searches of one account that run or wait. A person who types makes a few at once.
pub const SEARCHES_PER_ACCOUNT: usize = 4;
/// Accounts with searches that run or wait. With one core, the last one waits some seconds.
pub const SEARCHING_ACCOUNTS: usize = 128;
/// Milliseconds that the searches of an account scan: a quarter of a core. The burst is dozens of
/// searches through a million messages.
pub(crate) const SEARCH_MS: Rate = Rate { burst: 60_000, every_ms: 4 };

/// Failed logins from one network. An office behind one address does not reach the limit.
pub const FAILED_LOG_INS: Rate = Rate { burst: 30, every_ms: 4_000 };
/// Failed logins from one network to one account: enough to remember the right password.
pub const FAILED_LOG_INS_OF_PAIR: Rate = Rate { burst: 8, every_ms: 60_000 };
/// Failed logins from unknown networks to one account: 2,900 a day guess no good password.
pub const FAILED_LOG_INS_TO_ACCOUNT: Rate = Rate { burst: 60, every_ms: 30_000 };
/// Successful logins to one account from one prefix. Each adds a device, whose row stays for ever.
/// Devices stay logged in, so even a test of an app needs fewer than 288 a day.
pub const LOG_INS: Rate = Rate { burst: 30, every_ms: 300_000 };
pub const SIGN_UPS: Rate = Rate { burst: 10, every_ms: 60_000 };
/// Failed logins and sign-ups from one prefix: four times those of a network. A single customer
/// can have a /48 with 65,536 networks.
pub const FAILED_LOG_INS_OF_PREFIX: Rate = Rate { burst: 120, every_ms: 1_000 };
pub const SIGN_UPS_OF_PREFIX: Rate = Rate { burst: 40, every_ms: 15_000 };
/// Refreshes from one network. They are cheap, but each writes to the log.
pub const REFRESHES: Rate = Rate { burst: 120, every_ms: 500 };

/// Posts of an account. Nobody types faster than the rate, and the burst is the queue of a phone
/// that was offline for a day.
pub(crate) const POSTS: Rate = Rate { burst: 500, every_ms: 20 };
/// Posted KiB of an account: 200 KiB a second.
pub(crate) const POSTED_KIB: Rate = Rate { burst: 4_096, every_ms: 5 };
/// Posts in one conversation, each of which goes to up to 10,000 members. Nobody reads this fast.
pub(crate) const POSTS_IN_CONVERSATION: Rate = Rate { burst: 2_000, every_ms: 10 };
/// Posts of an account in conversations that are over their limit. It is enough for a person, so
/// a flood cannot silence the other members.
pub(crate) const POSTS_DURING_FLOOD: Rate = Rate { burst: 10, every_ms: 1_000 };
/// What an account may post in a day, on all nodes together. 256 MiB are a million short messages,
/// which no person writes. A program that needs more gets a quota of its own.
pub const POSTED_A_DAY: u64 = 256 * 1_024 * 1_024;
/// Deletions, removed reactions and cancellations of an account over its quota. The burst is years
/// of a person's messages. The rate adds at most 21 MiB a day, less than [`REPORTED_BYTES`] allows.
pub(crate) const RETRACTIONS_OVER_QUOTA: Rate = Rate { burst: 100_000, every_ms: 1_000 };
/// KiB of its encrypted reactions and commits, by which it removes reactions: 8 MiB a day.
pub(crate) const SEALED_KIB_OVER_QUOTA: Rate = Rate { burst: 4_096, every_ms: 10_000 };
/// Accounts that post less than this in a minute are not counted: 70 short messages. In a day,
/// these are 23 MiB for each node, a tenth of the quota.
pub(crate) const REPORTED_BYTES: u64 = 16 * 1_024;
/// Requests of an account on control streams. An app that starts sends a few dozen.
pub const CALLS: Rate = Rate { burst: 300, every_ms: 50 };
/// Requests of a backend, in place of the limits of an account. With five requests for each
/// conversation, one node admits 17 million conversations a day.
pub(crate) const APP_REQUESTS: Rate = Rate { burst: 10_000, every_ms: 1 };
/// Pieces of streamed messages for each token of [`APP_REQUESTS`], in a bucket of their own: 20,000
/// a second, which are 1,000 messages of a fast model.
pub(crate) const PIECES_PER_REQUEST: u64 = 20;
/// How many requests a page of an export counts as. It reads up to 96 KiB, and asks the leader of
/// each partition for its newest entry. So an account gets two pages a second, which is the rate at
/// which it can post.
pub const EXPORT_CALLS: u64 = 10;
/// A request counts once more for each part of its body of this size, which can name 30 accounts.
/// Most of the work of large requests is to look up accounts.
pub const CALL_BYTES: usize = 256;

/// Strangers that an account asks for a direct conversation, or invites to a group. Nobody meets
/// that many new people in a day, and a spammer reaches few.
pub(crate) const STRANGERS: Rate = Rate { burst: 50, every_ms: 1_800_000 };
/// Reports of an account. Operators read each of them.
pub(crate) const REPORTS: Rate = Rate { burst: 20, every_ms: 3_600_000 };
/// Changes of an account's name or status. Every node applies them, and every watcher loads them. A
/// calendar that sets the status for each meeting stays below the rate.
pub(crate) const PROFILES: Rate = Rate { burst: 20, every_ms: 60_000 };
/// New groups, changes of members, and blocks of an account. Each stays on the disks for ever. A
/// request counts once more for each [`CHANGED_MEMBERS`] members.
pub(crate) const CHANGES: Rate = Rate { burst: 1_000, every_ms: 10_000 };
pub(crate) const CHANGED_MEMBERS: usize = 25;
/// Searches of an account for handles and ids that do not exist. The burst is an address book. Only
/// a few ids of 8 million a day belong to accounts, so trying them finds few.
pub(crate) const UNKNOWN_ACCOUNTS: Rate = Rate { burst: 2_000, every_ms: 10_000 };
/// Searches of an account for people. A search counts once more for each [`SEARCHED_PEOPLE`]
/// members that it reads. So the largest group can be searched 29 times at once, and then once a
/// second.
pub(crate) const PEOPLE_SEARCHES: Rate = Rate { burst: 600, every_ms: 50 };
pub(crate) const SEARCHED_PEOPLE: usize = 500;

/// Sets of key packages that the devices of an account register. Each is 20 kB in the log, and may
/// cause a gate. A device that is welcomed to 1,000 conversations at once needs a few dozen.
pub(crate) const KEY_UPLOADS: Rate = Rate { burst: 200, every_ms: 30_000 };
/// Key packages that an account claims. The burst starts the largest group 25 times, or adds a new
/// device of each member to 200 groups of 100.
pub(crate) const KEY_CLAIMS: Rate = Rate { burst: 20_000, every_ms: 50 };
/// Vaults and parts of archives that an account writes, each up to 30 kB in the log. The burst is
/// three full archives, and the rate is 260 MB a day.
pub(crate) const ARCHIVE_PARTS: Rate = Rate { burst: 6_000, every_ms: 10_000 };

/// Requests of an account for files. The burst is a long gallery, and the rate is 100 previews a
/// second or 400 MiB in pieces.
pub(crate) const FILE_REQUESTS: Rate = Rate { burst: 2_000, every_ms: 10 };
/// New uploads of an account. Each takes an inode on three nodes for as long as its message exists,
/// however small it is. The burst is the pictures of a holiday.
pub(crate) const NEW_UPLOADS: Rate = Rate { burst: 1_000, every_ms: 20_000 };
/// Transfer tokens of an account. Each is a row for a week, and a device needs one a week.
pub(crate) const TRANSFER_TOKENS: Rate = Rate { burst: 30, every_ms: 600_000 };

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Limit;

    const NO_CONNECTION: &str = "refused";
    const BUSY: &str = "`Busy`";
    const LIMITED: &str = "`RateLimited`";
    const TOO_MUCH: &str = "`LimitExceeded`, `413`";

    fn rate_in(unit: &str, rate: Rate) -> String {
        let often = match rate.every_ms {
            ms if ms <= 1_000 => format!("{}{unit}/s", 1_000 / ms),
            ms => format!("1 every {} s", ms / 1_000),
        };
        format!("{}{unit}, then {often}", rate.burst)
    }

    /// Returns what is limited, for whom, how much is allowed, and the answer.
    #[rustfmt::skip]
    fn row(limit: Limit) -> (&'static str, &'static str, String, &'static str) {
        let rate = |rate| rate_in("", rate);
        let places = |count: &dyn std::fmt::Display| format!("{count} (prefix: ×{PLACES_OF_PREFIX})");
        let calls = format!("{}; each {CALL_BYTES} bytes count as one more, a page of an export as {EXPORT_CALLS}", rate(CALLS));
        let flood = format!("{}; beyond that for each account {}", rate(POSTS_IN_CONVERSATION), rate(POSTS_DURING_FLOOD));
        let day = format!("{} MiB a day (UTC), or its own quota. Beyond it, deletions: {}; KiB of encrypted reactions and commits: {}", POSTED_A_DAY >> 20, rate(RETRACTIONS_OVER_QUOTA), rate(SEALED_KIB_OVER_QUOTA));
        let changes = format!("{}; each {CHANGED_MEMBERS} members count as one more", rate(CHANGES));
        let transfers = format!("`uploads_per_account` and `downloads_per_account`; {WAITING_DOWNLOADS} more downloads wait up to {} s", TRANSFER_WAIT.as_secs());
        let slowest = format!("at least {} KiB in {} s", SLOWEST.bytes >> 10, SLOWEST.within.as_secs());
        match limit {
            Limit::QuicConnectionsOfNetwork => ("QUIC connections and WebSockets", "network", places(&"`max_connections_per_address`"), NO_CONNECTION),
            Limit::QuicConnections => ("QUIC connections and WebSockets", "node", "`max_connections`".to_owned(), NO_CONNECTION),
            Limit::AnonymousOfNetwork => ("HTTP/3 connections and WebSockets without a session", "network", places(&ANONYMOUS_PER_NETWORK), NO_CONNECTION),
            Limit::WebSocketsOfNetwork => ("WebSockets", "network", places(&format!("1/{WEBSOCKET_NETWORKS} of the node's")), BUSY),
            Limit::WebSockets => ("WebSockets", "node", format!("1/{WEBSOCKET_FILES} of the limit of open files"), BUSY),
            Limit::TcpConnectionsOfNetwork => ("other TCP connections", "network", places(&TCP_CONNECTIONS.per_network), NO_CONNECTION),
            Limit::TcpConnections => ("other TCP connections", "node", TCP_CONNECTIONS.total.to_string(), NO_CONNECTION),
            Limit::RequestsOfNetwork => ("concurrent HTTP requests", "network", places(&REQUESTS.per_network), BUSY),
            Limit::Requests => ("concurrent HTTP requests", "node", REQUESTS.total.to_string(), BUSY),
            Limit::PasswordsOfNetwork => ("queued password checks", "network", places(&HASHES_PER_NETWORK), BUSY),
            Limit::Passwords => ("queued password checks", "node", "`hash_queue`".to_owned(), BUSY),
            Limit::SignUps => ("signups", "network", rate(SIGN_UPS), LIMITED),
            Limit::SignUpsOfPrefix => ("signups", "prefix", rate(SIGN_UPS_OF_PREFIX), LIMITED),
            Limit::LogIns => ("successful logins, also with ID tokens", "prefix and account", rate(LOG_INS), LIMITED),
            Limit::Refreshes => ("refreshes of tokens, ID tokens, revocations", "network", rate(REFRESHES), LIMITED),
            Limit::FailedLogInsOfNetwork => ("failed logins, and wrong one-time codes", "network", rate(FAILED_LOG_INS), LIMITED),
            Limit::FailedLogInsOfPair => ("failed logins", "network and account", rate(FAILED_LOG_INS_OF_PAIR), LIMITED),
            Limit::FailedLogInsOfPrefix => ("failed logins from unknown networks", "prefix", rate(FAILED_LOG_INS_OF_PREFIX), LIMITED),
            Limit::FailedLogInsToAccount => ("failed logins from unknown networks", "account", rate(FAILED_LOG_INS_TO_ACCOUNT), LIMITED),
            Limit::Posts => ("posts, mentions, MLS commits", "account", rate(POSTS), LIMITED),
            Limit::PostsInConversation => ("posts", "conversation", flood, LIMITED),
            Limit::PostedData => ("posted data, with commits", "account", rate_in(" KiB", POSTED_KIB), LIMITED),
            Limit::PostedInDay => ("posted data, with commits", "account, cluster-wide", day, LIMITED),
            Limit::Calls => ("requests in a session", "account", calls, LIMITED),
            Limit::AppRequests => ("requests under `/v1/app/`", "backend", rate(APP_REQUESTS), "`429`"),
            Limit::StreamedPieces => {
                let per_second = PIECES_PER_REQUEST * 1_000 / APP_REQUESTS.every_ms;
                ("pieces of streamed messages", "backend", format!("{per_second} a second"), "`429`")
            }
            Limit::Reads => ("queued reads", "account", format!("{READS_PER_ACCOUNT}, of {READS} in all"), BUSY),
            Limit::Searches => ("pending message searches", "account", format!("{SEARCHES_PER_ACCOUNT}, for {SEARCHING_ACCOUNTS} accounts; `search_concurrency` run at once"), BUSY),
            Limit::SearchTime => ("search time", "account", rate_in(" ms", SEARCH_MS), LIMITED),
            Limit::Changes => ("new groups, changes of members and settings, uses of links, blocks", "account", changes, LIMITED),
            Limit::UnknownAccounts => ("lookups of nonexistent accounts", "account", rate(UNKNOWN_ACCOUNTS), LIMITED),
            Limit::PeopleSearches => ("searches for people by name", "account", format!("{}; each {SEARCHED_PEOPLE} members count as one more", rate(PEOPLE_SEARCHES)), LIMITED),
            Limit::Strangers => ("requests and invitations to strangers", "account", rate(STRANGERS), "`RateLimited`; `LimitExceeded` for more in one request"),
            Limit::Reports => ("abuse reports", "account", rate(REPORTS), LIMITED),
            Limit::Profiles => ("profile changes", "account", rate(PROFILES), LIMITED),
            Limit::KeyUploads => ("new sets of key packages", "account", rate(KEY_UPLOADS), LIMITED),
            Limit::KeyClaims => ("claimed key packages", "account", rate(KEY_CLAIMS), LIMITED),
            Limit::ArchiveParts => ("vaults, verifications, and parts of archives", "account", rate(ARCHIVE_PARTS), LIMITED),
            Limit::TransfersOfAccount => ("concurrent transfers", "account", transfers, BUSY),
            Limit::TransfersOfNetwork => ("concurrent transfers, per direction", "network", places(&format!("1/{TRANSFER_NETWORKS} of the node's")), BUSY),
            Limit::Transfers => ("concurrent transfers, per direction", "node", "`transfers`".to_owned(), BUSY),
            Limit::SlowUploads => ("slow uploads and downloads; only uploads are counted", "request", slowest, "`Timeout`, `408`; a download is cut off"),
            Limit::FileRequests => ("requests for files and avatars", "account", rate(FILE_REQUESTS), LIMITED),
            Limit::NewUploads => ("new uploads, also forwarded files", "account", rate(NEW_UPLOADS), LIMITED),
            Limit::TransferTokens => ("transfer tokens", "account", rate(TRANSFER_TOKENS), LIMITED),
            Limit::FileSize => ("file size", "file", "`max_file_mib`".to_owned(), "`BodyTooLarge`, `413`"),
            Limit::StoredFiles => ("stored files", "account, cluster-wide", "`account_mib`".to_owned(), TOO_MUCH),
            Limit::UnpostedFiles => {
                ("unposted uploads", "account", format!("{UNPOSTED_UPLOADS}; `unposted_mib`"), TOO_MUCH)
            }
            Limit::MediaDisk => ("free space that uploads leave", "node", "10 × `disk_reserve`".to_owned(), BUSY),
        }
    }

    fn markdown() -> String {
        let line = |(limit, label): &(Limit, &str)| {
            let (what, whom, amount, answer) = row(*limit);
            format!("| {what} | {whom} | {amount} | {answer} | `{label}` |\n")
        };
        let lines: String = Limit::ALL.iter().map(line).collect();
        format!("| what | for each | limit | answer | label |\n|---|---|---|---|---|\n{lines}")
    }

    /// `ROVE_WRITE_LIMITS=1` writes the table instead.
    #[test]
    fn the_documented_limits_are_those_of_the_code() {
        let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/limits.md");
        let text = std::fs::read_to_string(&path).unwrap();
        let (before, rest) = text.split_once("| what |").expect("the table");
        let after = rest.split_once("\n\n").map_or("", |(_, after)| after);
        let wanted = format!("{before}{}\n{after}", markdown());
        if std::env::var_os("ROVE_WRITE_LIMITS").is_some() {
            std::fs::write(&path, wanted).unwrap();
        } else {
            assert_eq!(text, wanted, "run this test with ROVE_WRITE_LIMITS=1");
        }
    }
}
