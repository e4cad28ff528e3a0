//! The keys before the first table.

use super::columns::OmissionRisk::{Change, Fall, Harmless, Rise};
use super::columns::SettingScope::{Assigned, Copied, Local, Packed, Shared};
use super::columns::TakesEffect::{Reload, ReloadOrSet, Restart};
use super::columns::ValueKind::{
    Choice, Days, Directory, HostAndPort, Mib, Network, Origin, Pin, Plain, PublicFile, Seconds, SecretFile,
};
use super::columns::{InitTable, SettingLine, SettingTable, row, topic};

pub(super) const NODE: SettingTable = SettingTable {
    name: "",
    purpose: "These keys stand before the first table.",
    init: InitTable::Keys(
        "Configuration of a Rove node.

         A commented key shows its default. Relative paths are relative to this file.

         Each key can also be set by an environment variable, which overrides this file: ROVE_DATA_DIR for
         data_dir, ROVE_ACCOUNTS_RATE_LIMITS for rate_limits in [accounts]. Strings need no quotes there;
         all other values are written as in this file. The command line overrides both.

         After a change, run `rove-server reload`. It applies most keys while the node runs, and lists
         those that need a restart.",
    ),
    is_presence_shared: false,
    topics: &[
        topic(
            "The id of this node. Every node of a cluster has its own. Never change it for existing data.",
            &[row("node_id", Plain, Assigned, Restart, Harmless).line(SettingLine::Always)],
        ),
        topic(
            "Directory of the log, the conversations and the accounts.",
            &[row("data_dir", Directory, Assigned, Restart, Harmless).line(SettingLine::Always)],
        ),
        topic(
            "Addresses for clients. UDP carries rove/1 and HTTP/3. TCP carries HTTP/1.1, HTTP/2, and rove/1 for
             clients that cannot use UDP. Clients expect one port number for both. Port 0 picks a free one.",
            &[
                row("listen_quic", Plain, Assigned, Restart, Change).line(SettingLine::Always),
                row("listen_https", Plain, Assigned, Restart, Change).line(SettingLine::Always),
            ],
        ),
        topic(
            r#"Networks of load balancers in front of listen_https, such as ["10.0.0.0/24"]. They must send the
               address of the client first, with the PROXY protocol."#,
            &[row("trusted_proxies", Network, Copied, Restart, Harmless)],
        ),
        topic(
            r#"Addresses or networks of reverse proxies that do TLS termination, such as ["127.0.0.1"].
               They must set X-Forwarded-For, which counts only from them. See docs/operating/reverse-proxy.md."#,
            &[row("forwarding_proxies", Network, Copied, Restart, Harmless)],
        ),
        topic(
            "16 hexadecimal digits that the node puts into its QUIC connection ids, so that a load balancer
             keeps a moving client at this node. Every node needs its own. See docs/operating/load-balancers.md.",
            &[row("quic_server_id", Plain, Local, Restart, Harmless)],
        ),
        topic(
            "The host:port at which clients reach the QUIC port, if it differs from listen_quic.",
            &[row("advertise", HostAndPort, Assigned, Reload, Harmless)
                .line(SettingLine::Example("chat.example:7683"))],
        ),
        topic(
            "A name for the region of this node. Clients prefer nodes of their own region.",
            &[row("region", Plain, Local, ReloadOrSet, Harmless)],
        ),
        topic(
            "The certificate chain and its private key, in PEM. Clients check the name or pin the key.",
            &[
                row("tls_cert", PublicFile, Packed("cert.pem"), Reload, Harmless).line(SettingLine::Always),
                row("tls_key", SecretFile, Packed("key.pem"), Reload, Harmless).line(SettingLine::Always),
            ],
        ),
        topic(
            "Pins of keys that you will put into tls_key yourself. Devices store up to four. `cluster rotate tls`
             needs none.",
            &[row("next_pins", Pin, Copied, Reload, Harmless)],
        ),
        topic(
            "The pin of spare.key, which replaces a stolen tls_key. `cluster rotate spare` overrides it.",
            &[row("spare_pin", Pin, Copied, Reload, Harmless)],
        ),
        topic(
            "The file with the bearer token for /metrics, which opens nothing else. It is read for each request.
             Without the file, only the admin interface has the metrics.",
            &[row("metrics_token_file", SecretFile, Packed("metrics-token"), Reload, Harmless)],
        ),
        topic(
            "The number of partitions (Raft groups) for conversations. Never change it for existing data.",
            &[row("partitions", Plain, Copied, Restart, Harmless).line(SettingLine::Carried)],
        ),
        topic(
            "The CPU cores for which the node starts threads. 0 means all that the machine or the container has.",
            &[row("cores", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "The cache for the files of conversations, in MiB. Decoded rows take up to half of it in
             addition. 0 means an eighth of the memory of the machine or the container, and at least 64 MiB.",
            &[row("cache_mib", Mib, Copied, Restart, Harmless)],
        ),
        topic(
            "Seconds between two flushes to disk, at most. A restart replays the log since the last flush.",
            &[row("flush_s", Seconds, Copied, Restart, Harmless)],
        ),
        topic(
            "Seconds after which the text of a deleted message is in no file: a week. The node reads all its
             files once or twice in this time, and rewrites those with old data. Use the same value on every
             node.",
            &[row("erase_within_s", Seconds, Shared, Restart, Rise)],
        ),
        topic(
            "Days after which a message is erased, with its files. 0 keeps messages forever. Once a server has
             started, only `rove-server admin set keep_days` shortens this, because it asks first.",
            &[row("keep_days", Days, Shared, ReloadOrSet, Change)],
        ),
        topic(
            "Free space to keep on the disk of data_dir, in MiB. Below it, new messages and requests are
             answered with Busy. Reading, deleting and revoking continue.",
            &[row("disk_reserve", Mib, Copied, ReloadOrSet, Fall)],
        ),
        topic(
            "Limit of QUIC connections, in total and from one address.",
            &[
                row("max_connections", Plain, Copied, ReloadOrSet, Rise),
                row("max_connections_per_address", Plain, Copied, ReloadOrSet, Rise),
            ],
        ),
        topic(
            "Large conversations. If a conversation has more than pull_members members when a client opens it,
             and more than pull_active of them are online, the client gets the newest seq instead of every
             event, and fetches the events.",
            &[
                row("pull_members", Plain, Copied, ReloadOrSet, Harmless),
                row("pull_active", Plain, Copied, ReloadOrSet, Harmless),
            ],
        ),
        topic(
            "Streams of /v1/notifications. Each needs memory and an open file; the node uses at most half of
             the files that the system allows. Previews contain the beginning of the newest message.",
            &[
                row("notification_streams", Plain, Copied, ReloadOrSet, Rise),
                row("notification_previews", Plain, Shared, ReloadOrSet, Harmless),
            ],
        ),
        topic(
            "A reset of an account's encryption keys needs its password or a new ID token, so that a stolen
             session cannot take them over. Apps of 0.1.0 then cannot reset.",
            &[row("key_reset_needs_proof", Plain, Shared, ReloadOrSet, Harmless)],
        ),
        topic(
            "The web chat at /. web_dir names a directory with another page, which is read at the start.",
            &[row("web_chat", Plain, Copied, Restart, Change), row("web_dir", Directory, Local, Restart, Harmless)],
        ),
        topic(
            "A directory with translations of the web chat, such as de.json. It is read at the start.",
            &[row("web_languages_dir", Directory, Local, Restart, Harmless)],
        ),
        topic(
            r#"Pages on other origins that may call the HTTP API, such as ["https://app.example"]; ["*"] allows
               all. The nodes of the cluster and pages on localhost always may."#,
            &[row("web_origins", Origin, Copied, Restart, Harmless)],
        ),
        topic(
            "The interval of a client's heartbeats, in seconds: 15 to 25.",
            &[row("heartbeat_s", Seconds, Copied, Restart, Harmless)],
        ),
        topic(
            "Seconds that sessions have to reconnect to another node when this one stops. The node asks 500
             sessions a second to reconnect, or more if half of this time is too short for all of them.",
            &[row("drain_s", Seconds, Copied, ReloadOrSet, Harmless)],
        ),
        topic(
            r#"The format is "text" or "json". The level is error, warn, info, debug or trace, or directives
               such as "info,rove_server=debug"."#,
            &[
                row("log_format", Choice, Copied, Restart, Harmless),
                row("log_level", Plain, Copied, ReloadOrSet, Harmless),
            ],
        ),
        topic(
            "Whether this is a test restore from `restore --rehearsal`. The node then ignores the environment,
             `[push]`, `[acme]`, `[oidc]`, `[backup]` and the buckets.",
            &[row("rehearsal", Plain, Copied, Restart, Change).line(SettingLine::Hidden)],
        ),
    ],
};
