//! The commented configuration that `rove-server init` writes.

use std::net::SocketAddr;

use super::{Accounts, Config, DEFAULT_CLUSTER_PORT, MediaSection};
use crate::engine::{KEPT_FOR_PEERS, KEPT_LOG_MIB};

const ACME: &str = r#"# A certificate from Let's Encrypt or another ACME authority, for the key in tls_key and the name in
# advertise of every node. It renews itself. See docs/operating/certificates.md.
#   [acme]
#   email = "admin@chat.example"
#   listen = "[::]:80"

"#;

const ADMIN: &str = r#"# The admin interface for other machines, over HTTPS. Each request must name the token in
# token_file. /metrics is here too; public_metrics = false removes it from listen_https.
#   [admin]
#   listen = "127.0.0.1:7685"
#   token_file = "admin-token"
#   public_metrics = true

"#;

const POLICY: &str = r"# What users may do; see docs/backend/policy.md. Use the same values on every node.
# The keys count only if there is no # before [policy].
# [policy]

# Users may start conversations, add members, and make and use join links.
# create_conversations = true

# Users may look up every account. If false, they find only the members of their conversations.
# find_accounts = true

# Users may change their name, their avatar and their status.
# edit_profile = true

# Users may leave groups, and decline requests and invitations.
# leave = true

# Users may delete their account.
# delete_account = true

# Users may block bots, such as a back end.
# block_bots = true

# Users may encrypt conversations end to end. A back end cannot read these.
# encryption = true

# Clients may send signals, such as a live location. Signals are never stored, checked or encrypted.
# signals = false

";

const PUSH: &str = r#"# Push notifications; see docs/operating/push.md. Without [push], the node sends Web Push with the
# key web-push.pem, if that file exists and cluster.peers names no other node. With [push], use the
# same settings on every node, and keep the key: devices have registered with it.
#   [push]
#   key_file = "web-push.pem"
#   preview = false
#   allow = []
# The section of a service enables it:
#   [push.web]
#   contact = "mailto:admin@chat.example"
#   [push.apns]
#   key_file = "AuthKey_ABC123DEFG.p8"
#   key_id = "ABC123DEFG"
#   team_id = "DEF123GHIJ"
#   topic = "org.example.chat"
#   [push.fcm]
#   service_account_file = "service-account.json"
#   [push.webhook]
#   enabled = true

"#;

fn media(defaults: &MediaSection) -> String {
    format!(
        r#"# Pictures and files; see docs/operating/files.md.
# To change a key, also remove the # before [media].
# [media]

# The directory of the files, which may be on another disk. If empty: media in data_dir. Uploads
# stop when less than 10 times disk_reserve is free there.
# dir = ""

# Limits in MiB: of one file, of the posted files of an account, and of its unposted uploads. Use
# the same values on every node.
# max_file_mib = {max_file_mib}
# account_mib = {account_mib}
# unposted_mib = {unposted_mib}

# Limits of the transfers that run at the same time on this node: of an account, and in total.
# uploads_per_account = {uploads}
# downloads_per_account = {downloads}
# transfers = {transfers}

# Megabytes per second that the node writes or checks. More delays messages on the same disk.
# write_mb_per_s = {write_mb_per_s}

# Seconds after which an upload that is not posted is deleted: a week.
# keep_unposted_s = {keep_unposted_s}

# Seconds between two searches for missing files (a day), and two checks of a file's hash (30 days).
# repair_every_s = {repair_every_s}
# hash_every_s = {hash_every_s}

# With a bucket, the node deletes its oldest files when it has more than keep_local_mib. It keeps
# files that are younger than keep_local_s seconds.
# keep_local_mib = {keep_local_mib}
# keep_local_s = {keep_local_s}

# An object store for all files: s3://, gs:// or az://. Use the same one on every node.
#   [media.bucket]
#   url = "s3://my-bucket/rove"
#   secrets_file = "bucket.toml"
#   options = {{ region = "eu-central-1" }}

"#,
        max_file_mib = defaults.max_file_mib,
        account_mib = defaults.account_mib,
        unposted_mib = defaults.unposted_mib,
        uploads = defaults.uploads_per_account,
        downloads = defaults.downloads_per_account,
        transfers = defaults.transfers,
        write_mb_per_s = defaults.write_mb_per_s,
        keep_unposted_s = defaults.keep_unposted_s,
        repair_every_s = defaults.repair_every_s,
        hash_every_s = defaults.hash_every_s,
        keep_local_mib = defaults.keep_local_mib,
        keep_local_s = defaults.keep_local_s,
    )
}

/// Returns a configuration with a description of every key. Keys with a default value are commented
/// out, so that a later version can improve the default.
#[expect(clippy::too_many_lines, reason = "the text is the function")]
pub fn commented(listen_quic: SocketAddr, listen_https: SocketAddr, advertise: Option<&str>) -> String {
    let defaults = Config::default();
    let accounts = Accounts::default();
    let advertise = advertise.map_or_else(
        || "# advertise = \"chat.example:7683\"".to_owned(),
        |address| format!("advertise = {}", toml::Value::from(address)),
    );
    format!(
        r#"# Configuration of a Rove node.
#
# A commented key shows its default. Relative paths are relative to this file.
#
# Each key can also be set by an environment variable, which overrides this file: ROVE_DATA_DIR for
# data_dir, ROVE_ACCOUNTS_RATE_LIMITS for rate_limits in [accounts]. Strings need no quotes there;
# all other values are written as in this file. The command line overrides both.
#
# After a change, run `rove-server reload`. It applies most keys while the node runs, and lists
# those that need a restart.

# The id of this node. Every node of a cluster has its own. Never change it for existing data.
node_id = {node_id}

# Directory of the log, the conversations and the accounts.
data_dir = "data"

# Addresses for clients. UDP carries rove/1 and HTTP/3. TCP carries HTTP/1.1, HTTP/2, and rove/1 for
# clients that cannot use UDP. Clients expect one port number for both. Port 0 picks a free one.
listen_quic = "{listen_quic}"
listen_https = "{listen_https}"

# Networks of load balancers in front of listen_https, such as ["10.0.0.0/24"]. They must send the
# address of the client first, with the PROXY protocol.
# trusted_proxies = []

# Addresses or networks of proxies that end TLS in front of listen_https, such as ["127.0.0.1"].
# They must set X-Forwarded-For, which counts only from them. See docs/operating/nginx.md.
# forwarding_proxies = []

# 16 hexadecimal digits that the node puts into its QUIC connection ids, so that a load balancer
# keeps a moving client at this node. Every node needs its own. See docs/operating/balancers.md.
# quic_server_id = ""

# The host:port at which clients reach the QUIC port, if it differs from listen_quic.
{advertise}

# A name for the region of this node. Clients prefer nodes of their own region.
# region = ""

# The certificate chain and its private key, in PEM. Clients check the name or pin the key.
tls_cert = "cert.pem"
tls_key = "key.pem"

# Pins of the key of the next certificate. Clients learn them together with the current pin.
# next_pins = []

# The number of partitions (Raft groups) for conversations. Never change it for existing data.
# partitions = {partitions}

# The cache for the files of conversations, in MiB. Decoded rows take up to half of it in
# addition. 0 means an eighth of the memory of the machine or the container, and at least 64 MiB.
# cache_mib = {cache_mib}

# Seconds between two flushes to disk, at most. A restart replays the log since the last flush.
# flush_s = {flush_s}

# Seconds after which the text of a deleted message is in no file: a week. The node reads all its
# files once or twice in this time, and rewrites those with old data. Use the same value on every
# node.
# erase_within_s = {erase_within_s}

# Days after which each new message disappears, with its files. 0 keeps messages for ever. Existing
# messages keep their time; `rove-server admin purge` erases them. Use the same value on every node.
# keep_days = {keep_days}

# Free space to keep on the disk of data_dir, in MiB. Below it, new messages and requests are
# answered with Busy; everything else continues.
# disk_reserve = {disk_reserve}

# Limit of QUIC connections, in total and from one address.
# max_connections = {max_connections}
# max_connections_per_address = {max_per_address}

# Large conversations. If a conversation has more than pull_members members when a client opens it,
# and more than pull_active of them are online, the client gets the newest seq instead of every
# event, and fetches the events.
# pull_members = {pull_members}
# pull_active = {pull_active}

# Streams of /v1/notifications. Each needs memory and an open file; the node uses at most half of
# the files that the system allows. Previews contain the beginning of the newest message.
# notification_streams = {notification_streams}
# notification_previews = {notification_previews}

# A reset of an account's encryption keys needs its password or a new ID token, so that a stolen
# session cannot take them over. Apps of Rove 0.1.0 then cannot reset. `rove-server init` turns this
# on; without the key it is off.
key_reset_needs_proof = true

# The web chat at /. web_dir names a directory with another page, which is read at the start.
# web_chat = true
# web_dir = ""

# A directory with translations of the web chat, such as de.json. It is read at the start.
# web_languages_dir = ""

# Pages on other origins that may call the HTTP API, such as ["https://app.example"]; ["*"] allows
# all. The nodes of the cluster and pages on localhost always may.
# web_origins = []

# The interval of a client's heartbeats, in seconds: 15 to 25.
# heartbeat_s = {heartbeat_s}

# Seconds that sessions have to reconnect to another node when this one stops. The node asks 500
# sessions a second to reconnect, or more if half of this time is too short for all of them.
# drain_s = {drain_s}

# The format is "text" or "json". The level is error, warn, info, debug or trace, or directives
# such as "info,rove_server=debug".
# log_format = "text"
# log_level = "{log_level}"

# Accounts. To change one of these keys, also remove the # before [accounts].
# [accounts]

# Who can create an account: "open" (everybody), "invitation" (see `rove-server admin invite`) or
# "closed". Use the same value on every node.
# sign_up = "open"

# Whether strangers must ask first: "ask", or "open" if everybody knows each other, as in a company.
# With "ask", direct messages of strangers are requests, and groups send invitations. Use the same
# value on every node.
# consent = "ask"

# Limits on how often an address or an account may sign up, log in, refresh, post and request. Turn
# them off only for load tests.
# rate_limits = {rate_limits}

# Password hashes in progress (each uses a core and 19 MiB; 0 means half of the cores), and how
# many more may wait.
# hash_concurrency = {hash_concurrency}
# hash_queue = {hash_queue}

# Searches of messages that scan at once. Each uses a core; 0 means a quarter of the cores, and at
# least one.
# search_concurrency = {search_concurrency}

# The life of tokens.
# access_token_minutes = {access_minutes}
# refresh_token_days = {refresh_days}

# Days until a deleted account and its messages are erased. Until then, the deletion can be undone.
# erase_after_days = {erase_after_days}

{POLICY}{media}# Log-in with ID tokens of an OpenID provider. With sign_up = true, everybody who can log in at the
# provider gets an account, whatever [accounts] says.
#   [oidc]
#   issuer = "https://id.example"
#   client_ids = ["rove"]
#   web_client_id = "rove"
#   sign_up = true

# A proxy for the calls of the node: push, webhooks, OpenID, ACME and buckets.
#   [proxy]
#   url = "http://rove@proxy.example:3128"
#   password_file = "proxy-password"
#   except = ["corp.example"]

{ACME}{ADMIN}{PUSH}# The cluster. `rove-server init` has prepared one in rove.cluster.toml: add nodes with
# `rove-server cluster invite`. For a fixed list of nodes, write this section instead, and create
# its files with `rove-server pki`. It is the same on every node, except listen, certificate, key.
#   [cluster]
#   name = "chat"
#   listen = "[::]:{cluster_port}"
#   ca = "ca.pem"
#   certificate = "node-1.pem"
#   key = "node-1.key"
# For a node that lags: log entries of each partition in memory, and MiB of older ones on disk. A
# node that needs more gets snapshots.
#   keep_log = {keep_log}
#   keep_log_mib = {KEPT_LOG_MIB}
# All nodes, including this one:
#   [[cluster.peers]]
#   node = 1
#   address = "10.0.0.1:{cluster_port}"
"#,
        cluster_port = DEFAULT_CLUSTER_PORT,
        keep_log = KEPT_FOR_PEERS,
        media = media(&defaults.media),
        node_id = defaults.node_id,
        partitions = defaults.partitions,
        cache_mib = defaults.cache_mib,
        flush_s = defaults.flush_s,
        erase_within_s = defaults.erase_within_s,
        keep_days = defaults.keep_days,
        disk_reserve = defaults.disk_reserve,
        max_connections = defaults.max_connections,
        max_per_address = defaults.max_connections_per_address,
        pull_members = defaults.pull_members,
        pull_active = defaults.pull_active,
        notification_streams = defaults.notification_streams,
        notification_previews = defaults.notification_previews,
        heartbeat_s = defaults.heartbeat_s,
        drain_s = defaults.drain_s,
        log_level = defaults.log_level,
        rate_limits = accounts.rate_limits,
        hash_concurrency = accounts.hash_concurrency,
        search_concurrency = accounts.search_concurrency,
        hash_queue = accounts.hash_queue,
        access_minutes = accounts.access_token_minutes,
        refresh_days = accounts.refresh_token_days,
        erase_after_days = accounts.erase_after_days,
    )
}

#[cfg(test)]
mod tests {
    use super::super::tests::load;
    use super::*;

    /// Turns every comment that contains a key into that key.
    fn uncommented(text: &str) -> String {
        let key = |line: &str| {
            let rest = line.strip_prefix("# ")?;
            let name = rest.split(" =").next()?;
            let is_key = rest.contains(" = ") && name.chars().all(|c| c.is_ascii_lowercase() || c == '_');
            (is_key || ["[accounts]", "[policy]", "[media]"].contains(&rest)).then(|| rest.to_owned())
        };
        text.lines().map(|line| key(line).unwrap_or_else(|| line.to_owned()) + "\n").collect()
    }

    #[test]
    fn the_written_file_shows_the_defaults() {
        let any = Config::default().listen_quic;
        let text = commented(any, any, None);
        let of_new_servers = Config { key_reset_needs_proof: true, ..Config::default() };
        assert_eq!(load(&text).unwrap(), of_new_servers);
        let all = uncommented(&text).replace("advertise = \"chat.example:7683\"", "advertise = \"\"");
        assert_eq!(load(&all).unwrap(), of_new_servers);
        let written: toml::Table = toml::from_str(&all).unwrap();
        assert_eq!(written.len(), 36, "every key is written");
        assert_eq!(written["accounts"].as_table().unwrap().len(), 9);
        assert_eq!(written["policy"].as_table().unwrap().len(), 8);
        assert_eq!(written["media"].as_table().unwrap().len(), 13);
    }

    #[test]
    fn a_table_may_be_added_at_the_end_of_the_written_file() {
        let any = Config::default().listen_quic;
        let text = commented(any, any, Some("chat.example:1")) + "\n[accounts]\nrate_limits = false\n";
        let config = load(&text).unwrap();
        assert!(!config.accounts.rate_limits);
        assert_eq!(config.advertise, "chat.example:1");
    }
}
