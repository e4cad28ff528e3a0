//! Makes the configuration of a joining node from that of the node that has answered.

use std::net::{Ipv4Addr, SocketAddr};

use toml::{Table, Value};

use super::super::site::Site;
use crate::config::prepared::AUTHORITY;
use crate::config::{ClusterSection, Config, PeerEntry};
use crate::interconnect::pki;
use crate::invitations::Welcome;
use crate::sockets::bind_tcp;

/// The keys that belong to one node. All other keys are copied.
const OWN: [&str; 11] = [
    "node_id",
    "data_dir",
    "listen_quic",
    "listen_https",
    "advertise",
    "region",
    "quic_server_id",
    "web_dir",
    "web_languages_dir",
    "media.dir",
    "backup",
];

/// The values that only the new node knows.
pub(super) struct Own<'a> {
    pub(super) site: &'a Site,
    pub(super) data_dir: &'a str,
    pub(super) cluster_listen: SocketAddr,
    pub(super) address: String,
}

/// Returns the configuration, and notes about the settings that differ from the other node's.
pub(super) fn joined(welcome: &Welcome, own: Own<'_>) -> Result<(Config, Vec<String>), toml::de::Error> {
    let mut table: Table = welcome.settings.parse()?;
    let mut notes = Vec::new();
    for key in OWN {
        let removed = match key.split_once('.') {
            Some((outer, key)) => {
                table.get_mut(outer).and_then(Value::as_table_mut).and_then(|inner| inner.remove(key))
            }
            None => table.remove(key),
        };
        let was_set = removed.as_ref().and_then(Value::as_str).is_some_and(|value| !value.is_empty());
        if was_set && ["region", "quic_server_id", "web_dir", "web_languages_dir", "media.dir"].contains(&key) {
            notes.push(format!("the other node has {key}, which is not copied; set it here if this node needs it"));
        }
    }
    if let Some(listen) = table.get_mut("acme").and_then(|acme| acme.get_mut("listen"))
        && let Some(theirs) = listen.as_str().and_then(|text| text.parse::<SocketAddr>().ok())
        && !theirs.ip().is_unspecified()
    {
        *listen = SocketAddr::new(own.site.listen.ip(), theirs.port()).to_string().into();
    }
    let mut config: Config = table.try_into()?;
    (config.node_id, config.data_dir) = (welcome.node.0, own.data_dir.into());
    (config.listen_quic, config.listen_https) = (own.site.listen, own.site.listen);
    config.advertise = own.site.advertise().unwrap_or_default();
    // The table stays even if its address cannot, because it may hide /metrics from clients.
    if let Some(admin) = config.admin.as_mut().filter(|admin| bind_tcp(admin.listen).is_err()) {
        let local = SocketAddr::from((Ipv4Addr::LOCALHOST, admin.listen.port()));
        let free = if bind_tcp(local).is_ok() { local } else { SocketAddr::new(local.ip(), 0) };
        notes.push(format!("admin.listen is {free}, because this machine cannot use {}", admin.listen));
        admin.listen = free;
    }
    let mut peers = welcome.peers.clone();
    peers.insert(welcome.node, own.address);
    config.cluster = config.cluster.map(|theirs| ClusterSection {
        listen: own.cluster_listen,
        ca_key: Some([AUTHORITY, pki::CA_KEY].iter().collect()),
        may_found: false,
        keep_log: theirs.keep_log,
        keep_log_mib: theirs.keep_log_mib,
        peers: peers.into_iter().map(|(node, address)| PeerEntry { node: node.0, address }).collect(),
        ..ClusterSection::new(theirs.name, [AUTHORITY, pki::CA_CERTIFICATE].iter().collect())
    });
    Ok((config, notes))
}
