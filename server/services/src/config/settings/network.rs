//! The settings of the proxy, of ACME, of the admin interface and of the cluster.

use super::columns::OmissionRisk::{Change, Harmless};
use super::columns::SettingScope::{Assigned, Authority, Copied, Packed, Shared};
use super::columns::TakesEffect::{Reload, ReloadOrSet, Restart};
use super::columns::ValueKind::{HostAndPort, Mib, Plain, PublicFile, SecretFile};
use super::columns::{InitTable, SettingTable, row, topic};

const PROXY_EXAMPLE: &str = r#"
A proxy for the calls of the node: push, webhooks, OpenID, ACME and buckets.
  [proxy]
  url = "http://rove@proxy.example:3128"
  password_file = "proxy-password"
  except = ["corp.example"]
"#;

pub(super) const PROXY: SettingTable = SettingTable {
    name: "proxy",
    purpose: "Sends the calls of the node through a [proxy](../operating/outgoing-proxy.md).",
    init: InitTable::Example(PROXY_EXAMPLE),
    is_presence_shared: false,
    topics: &[
        topic(
            "The proxy, as `http://HOST:PORT` or `http://USER@HOST:PORT`. If empty, the table is off.",
            &[row("proxy.url", Plain, Copied, Reload, Change)],
        ),
        topic(
            "A file with the password of that user. The variable `ROVE_PROXY_PASSWORD` overrides it.",
            &[row("proxy.password_file", SecretFile, Packed("proxy-password"), Reload, Harmless)],
        ),
        topic(
            "Domains, addresses and networks that the node reaches directly.",
            &[row("proxy.except", Plain, Copied, Reload, Harmless)],
        ),
        topic(
            "Domains of webhooks and push endpoints whose names the proxy resolves. The node does not check
             their addresses.",
            &[row("proxy.by_name", Plain, Copied, Reload, Harmless)],
        ),
    ],
};

const ACME_EXAMPLE: &str = r#"
A certificate from Let's Encrypt or another ACME CA, for the key in tls_key and the name in
advertise of every node. It renews itself. See docs/operating/certificates.md.
  [acme]
  email = "admin@chat.example"
  listen = "[::]:80"
"#;

pub(super) const ACME: SettingTable = SettingTable {
    name: "acme",
    purpose: "Enables a [certificate that renews itself](../operating/certificates.md). Use the same table on
              every node.",
    init: InitTable::Example(ACME_EXAMPLE),
    is_presence_shared: false,
    topics: &[
        topic(
            "The contact of the account at the CA. The node accepts the CA's terms of service for
             you.",
            &[row("acme.email", Plain, Copied, Reload, Harmless)],
        ),
        topic("The URL of the CA's directory.", &[row("acme.directory", Plain, Shared, Reload, Change)]),
        topic(
            "For a private CA: the roots, in PEM, with which the node checks the directory's server.
             They replace those of the system.",
            &[row("acme.ca_file", PublicFile, Packed("acme-ca.pem"), Reload, Change)],
        ),
        topic(
            "The TCP address at which the node answers challenges. The CA connects to port 80.",
            &[row("acme.listen", Plain, Copied, Restart, Change)],
        ),
        topic(
            "Further names for the certificate. It always has the name in `advertise` of each node.",
            &[row("acme.names", Plain, Copied, Reload, Harmless)],
        ),
    ],
};

const ADMIN_EXAMPLE: &str = r#"
The admin API for other machines, over HTTPS. Each request must name a key of
`rove-server admin key create`. /metrics is here too.
  [admin]
  listen = "127.0.0.1:7685"
"#;

pub(super) const ADMIN: SettingTable = SettingTable {
    name: "admin",
    purpose: "The admin API over HTTPS. Without this table, only `admin.sock` in the data directory has
              it.",
    init: InitTable::Example(ADMIN_EXAMPLE),
    is_presence_shared: false,
    topics: &[
        topic(
            "The TCP address of the interface, such as `127.0.0.1:7685`.",
            &[row("admin.listen", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "A file with a token that opens every route, for tools that provision a node by its files. It is read for
             each request. Prefer the keys of `admin key create`, which have scopes and work on all nodes.",
            &[row("admin.token_file", SecretFile, Packed("admin-token"), Restart, Harmless)],
        ),
        topic(
            "Serve `/metrics` at `listen_https` to everybody, without the token of `metrics_token_file`.",
            &[row("admin.public_metrics", Plain, Copied, ReloadOrSet, Harmless)],
        ),
    ],
};

const CLUSTER_EXAMPLE: &str = r#"
The cluster. `rove-server init` has prepared one in rove.cluster.toml: add nodes with
`rove-server cluster invite`. For a fixed list of nodes, write this section instead, and create
its files with `rove-server pki`. It is the same on every node, except listen, certificate, key.
  [cluster]
  name = "chat"
  listen = {cluster.listen}
  ca = "ca.pem"
  certificate = "node-1.pem"
  key = "node-1.key"
For a node that lags: log entries of each partition in memory, and MiB of older ones on disk. A
node that needs more gets snapshots.
  keep_log = {cluster.keep_log}
  keep_log_mib = {cluster.keep_log_mib}
All nodes, including this one:
  [[cluster.peers]]
  node = 1
  address = "10.0.0.1:7684"
"#;

pub(super) const CLUSTER: SettingTable = SettingTable {
    name: "cluster",
    purpose: "Makes the node part of a [cluster](../operating/cluster.md). `rove-server join` writes this table.
              `rove-server init` writes it to `rove.cluster.toml`, which the node reads unless its configuration
              has `cluster.name`.",
    init: InitTable::Example(CLUSTER_EXAMPLE),
    is_presence_shared: false,
    topics: &[
        topic(
            "The name of the cluster, as given to `rove-server pki ca --cluster`.",
            &[row("cluster.name", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "The address on which this node listens for the other nodes.",
            &[row("cluster.listen", Plain, Assigned, Restart, Change)],
        ),
        topic(
            "The `host:port` at which the other nodes reach `listen`, if `peers` does not list this node.
             Without it, the node takes the host from `listen` or `advertise`.",
            &[row("cluster.address", HostAndPort, Assigned, Restart, Harmless)],
        ),
        topic(
            "The certificate of the cluster's CA, in PEM.",
            &[row("cluster.ca", PublicFile, Authority, Reload, Harmless)],
        ),
        topic(
            "The private key of the CA, in PEM. With it, the node signs and renews its own certificate,
             and can invite other nodes. The node only reads this file.",
            &[row("cluster.ca_key", SecretFile, Authority, Restart, Harmless)],
        ),
        topic(
            "The certificate that this node shows to the other nodes, in PEM. Required without `ca_key`;
             otherwise `node.pem` in `data_dir`.",
            &[row("cluster.certificate", PublicFile, Assigned, Reload, Harmless)],
        ),
        topic(
            "The private key of that certificate, in PEM. Required without `ca_key`; otherwise `node.key` in
             `data_dir`.",
            &[row("cluster.key", SecretFile, Assigned, Reload, Harmless)],
        ),
        topic(
            "Whether a node without other `peers` begins a new server in an empty data directory. `join`,
             `restore` and the first invitation set it to false. With other peers, only `cluster init` does.",
            &[row("cluster.may_found", Plain, Assigned, Reload, Harmless)],
        ),
        topic(
            "Entries of each log that are kept in memory for a node that lags, and at most 16 MiB of each.",
            &[row("cluster.keep_log", Plain, Copied, Restart, Harmless)],
        ),
        topic(
            "MiB of older entries, of all logs together, that stay on disk while an absent node needs them. A
             node that needs more gets snapshots.",
            &[row("cluster.keep_log_mib", Mib, Copied, Restart, Harmless)],
        ),
        topic(
            "The nodes that form the cluster, or that a new node dials, including this one. Each entry has
             `node`, the node's id, and `address`, the `host:port` at which the others reach it. The cluster
             itself knows the addresses of nodes that were added later or have moved. A node dials both
             addresses if they differ.",
            &[row("cluster.peers", HostAndPort, Assigned, Restart, Harmless)],
        ),
    ],
};
