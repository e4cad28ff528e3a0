//! Makes the configuration of a joining node from that of the node that has answered.

use std::net::{Ipv4Addr, SocketAddr};

use rove_server_node::interconnect::pki;
use rove_server_node::sockets::bind_tcp;
use rove_server_services::config::prepared::AUTHORITY;
use rove_server_services::config::settings::{self, SettingScope, TABLES};
use rove_server_services::config::{ClusterSection, Config, PeerEntry, remove_key};
use rove_server_services::invitations::Welcome;
use toml::Table;

use super::super::site::Site;

/// The values that only the new node knows.
pub(super) struct Own<'a> {
    pub(super) site: &'a Site,
    pub(super) data_dir: &'a str,
    pub(super) cluster_listen: SocketAddr,
    pub(super) address: String,
}

/// Removes the settings that belong to the other node. Returns a note for each that the operator
/// may need here too.
fn remove_own(values: &mut Table) -> Vec<String> {
    for table in TABLES.iter().filter(|table| table.settings().all(|setting| setting.scope == SettingScope::Local)) {
        remove_key(values, table.name);
    }
    let mut notes = Vec::new();
    for setting in settings::all() {
        let key = setting.key;
        match setting.scope {
            SettingScope::Assigned => _ = remove_key(values, key),
            SettingScope::Local => {
                if remove_key(values, key).is_some_and(|value| value.as_str() != Some("")) {
                    notes.push(format!(
                        "the other node has {key}, which is not copied; set it here if this node needs it"
                    ));
                }
            }
            SettingScope::Copied | SettingScope::Shared | SettingScope::Packed(_) | SettingScope::Authority => {}
        }
    }
    notes
}

/// Returns the configuration, and notes about the settings that differ from the other node's.
pub(super) fn joined(welcome: &Welcome, own: Own<'_>) -> Result<(Config, Vec<String>), toml::de::Error> {
    let mut table: Table = welcome.settings.parse()?;
    let mut notes = remove_own(&mut table);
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
        ca: [AUTHORITY, pki::CA_CERTIFICATE].iter().collect(),
        ca_key: Some([AUTHORITY, pki::CA_KEY].iter().collect()),
        may_found: false,
        peers: peers.into_iter().map(|(node, address)| PeerEntry { node: node.0, address }).collect(),
        ..theirs
    });
    Ok((config, notes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_server_services::config::samples::complete;

    #[test]
    fn the_settings_of_the_other_node_alone_are_not_copied() {
        let theirs = Config { node_id: 7, region: "north".to_owned(), keep_days: 30, ..complete() };
        let mut values = Table::try_from(theirs).unwrap();
        let notes = remove_own(&mut values);
        assert_eq!(notes, ["the other node has region, which is not copied; set it here if this node needs it"]);
        let cluster = Some(ClusterSection {
            ca_key: Some("ca.key".into()),
            ..ClusterSection::new("chat".to_owned(), "ca.pem".into())
        });
        assert_eq!(values.try_into::<Config>().unwrap(), Config { keep_days: 30, backup: None, cluster, ..complete() });
    }
}
