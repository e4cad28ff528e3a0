//! Makes the configuration of a restored node from that in the backup.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::PathBuf;

use rove_server_node::engine::{KEPT_FOR_PEERS, KEPT_LOG_MIB};
use rove_server_node::sockets::bind_udp;

use super::founding::FIRST;
use super::{BackupError, Founding};
use crate::address::{authority, reachable};
use crate::config::{ClusterSection, Config, DEFAULT_CLUSTER_PORT, PeerEntry};

/// `cluster.ca_key` of a restored node.
pub const RESTORED_CA_KEY: &str = "ca/ca.key";

/// Where the restored node runs.
#[derive(Debug, Clone, Default)]
pub struct Placement {
    pub dir: PathBuf,
    /// The values of `data_dir` and `media.dir`.
    pub data_dir: PathBuf,
    pub media_dir: PathBuf,
    pub rehearsal: bool,
    pub host: Option<String>,
    pub listen: Option<SocketAddr>,
    pub cluster_listen: Option<SocketAddr>,
    /// Whether the node continues with the bucket of the files.
    pub take_bucket: bool,
    pub founding: Founding,
}

/// Returns the configuration of the restored node, and notes about the settings that it has lost.
///
/// The old cluster may still run. So the node shares no directory, bucket or repository with it.
pub(super) fn restored(settings: &str, placement: &Placement) -> Result<(Config, Vec<String>), BackupError> {
    let mut config: Config = toml::from_str(settings)
        .map_err(|error| BackupError::Restore(format!("a newer release may have written its settings: {error}")))?;
    let mut notes = Vec::new();
    let node = placement.founding.node.0;
    (config.node_id, config.data_dir, config.media.dir) =
        (node, placement.data_dir.clone(), placement.media_dir.clone());
    for (key, dir) in [("web_dir", &mut config.web_dir), ("web_languages_dir", &mut config.web_languages_dir)] {
        let dir = std::mem::take(dir);
        if !dir.as_os_str().is_empty() {
            notes.push(format!("{key} ({}) is not in backups: set it again", dir.display()));
        }
    }
    if !placement.take_bucket {
        config.media.old_bucket = None;
        if let Some(bucket) = config.media.bucket.take() {
            notes.push(format!("the files are on the disk, and the node does not use the bucket {}", bucket.url));
        }
    }

    if placement.rehearsal {
        config.cut_off();
        (config.rehearsal, config.admin, config.next_pins, config.trusted_proxies) =
            (true, None, Vec::new(), Vec::new());
        config.forwarding_proxies.clear();
        config.spare_pin.clear();
    } else if placement.listen.is_some() {
        notes.push(calls(&config));
    }

    if let Some(proxy) = &config.proxy {
        let password = if proxy.has_user() { "; its password is not in backups: set proxy.password_file" } else { "" };
        notes.push(format!("the node uses the proxy {:?}{password}", proxy.url));
    }

    let advertised = config.advertise.rsplit_once(':').and_then(|(_, port)| port.parse().ok());
    let mut on_this_machine = |key: &str, address: SocketAddr, otherwise: IpAddr| {
        if address.ip().is_unspecified() || UdpSocket::bind((address.ip(), 0)).is_ok() {
            return address;
        }
        let new = SocketAddr::new(otherwise, address.port());
        notes.push(format!("{key} is {new}, because this machine cannot use {address}"));
        new
    };
    let any = IpAddr::V6(Ipv6Addr::UNSPECIFIED);
    config.listen_quic = placement.listen.unwrap_or_else(|| on_this_machine("listen_quic", config.listen_quic, any));
    config.listen_https = placement.listen.unwrap_or_else(|| on_this_machine("listen_https", config.listen_https, any));
    if let Some(acme) = &mut config.acme {
        acme.listen = on_this_machine("acme.listen", acme.listen, any);
    }
    if let Some(admin) = &mut config.admin {
        admin.listen = on_this_machine("admin.listen", admin.listen, Ipv4Addr::LOCALHOST.into());
    }
    let listen = config.listen_quic;
    let host = placement.host.clone().unwrap_or_else(|| reachable(listen));
    let port = match advertised {
        Some(port) if placement.listen.is_none() => port,
        _ => listen.port(),
    };
    config.advertise = if port == 0 { String::new() } else { authority(&host, port) };

    let old = config.cluster.take();
    let old_listen = if placement.listen.is_none() && placement.cluster_listen.is_none() { old.as_ref() } else { None };
    let old_listen = old_listen.map(|old| on_this_machine("cluster.listen", old.listen, any));
    let next_port = if listen.port() == 0 { 0 } else { listen.port().checked_add(1).unwrap_or(DEFAULT_CLUSTER_PORT) };
    let mut peers = placement.cluster_listen.or(old_listen).unwrap_or(SocketAddr::new(listen.ip(), next_port));
    if peers.port() == 0 {
        // The other nodes need a port that stays the same.
        let free = bind_udp(peers).and_then(|socket| socket.local_addr());
        peers = free.map_err(|error| BackupError::Restore(format!("{peers}: {error}")))?;
    }
    let address = if peers.ip().is_unspecified() { authority(&host, peers.port()) } else { peers.to_string() };
    let first =
        placement.founding.first.iter().map(|first| PeerEntry { node: FIRST.0, address: first.address.clone() });
    config.cluster = Some(ClusterSection {
        listen: peers,
        ca_key: Some(RESTORED_CA_KEY.into()),
        certificate: Some(format!("node-{node}.pem").into()),
        key: Some(format!("node-{node}.key").into()),
        may_found: false,
        keep_log: old.as_ref().map_or(KEPT_FOR_PEERS, |old| old.keep_log),
        keep_log_mib: old.as_ref().map_or(KEPT_LOG_MIB, |old| old.keep_log_mib),
        peers: first.chain([PeerEntry { node, address }]).collect(),
        ..ClusterSection::new(old.map_or_else(|| "chat".to_owned(), |old| old.name), "ca.pem".into())
    });
    Ok((config, notes))
}

/// Warns of everything that the node shares with the old cluster, in case it is meant as a trial.
fn calls(config: &Config) -> String {
    let calls = [
        Some("has the certificate that your clients trust".to_owned()),
        config
            .push
            .as_ref()
            .map(|_| "sends push notifications to your users, and calls the webhooks of bots".to_owned()),
        config.acme.as_ref().map(|acme| format!("orders certificates by ACME from {}", acme.directory)),
        config.oidc.as_ref().map(|oidc| format!("calls the OpenID provider {}", oidc.issuer)),
        config.admin.as_ref().map(|admin| format!("listens on {} for operators", admin.listen)),
    ];
    let calls = calls.into_iter().flatten().collect::<Vec<_>>().join("; it ");
    format!("this is a real restore. The node {calls}. For a trial, restore with --rehearsal instead")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::portable::text;
    use crate::config::tests::complete;

    fn placement() -> Placement {
        let host = Some("new.example".to_owned());
        Placement { data_dir: "data".into(), host, ..Placement::default() }
    }

    #[test]
    fn a_restored_node_keeps_its_settings_and_shares_no_storage() {
        let mut old = Config { node_id: 3, advertise: "old.example:443".to_owned(), backup: None, ..complete() };
        (old.media.dir, old.media.max_file_mib) = ("/srv/files".into(), 7);
        // An address for documentation, which no machine has.
        old.listen_https = "192.0.2.1:8443".parse().unwrap();
        let settings = toml::to_string(&old).unwrap();
        let (new, notes) = restored(&settings, &placement()).unwrap();
        assert_eq!(toml::from_str::<Config>(&text(&new).unwrap()).unwrap(), new);
        assert_eq!((new.node_id, new.advertise.as_str(), new.media.max_file_mib), (1, "new.example:443", 7));
        assert_eq!((new.listen_https.to_string(), &new.push), ("[::]:8443".to_owned(), &old.push));
        assert_eq!(new.cluster.unwrap().peers, [PeerEntry { node: 1, address: "new.example:7684".to_owned() }]);
        assert_eq!((new.media.dir, new.media.bucket, notes.len()), (PathBuf::new(), None, 3));
        assert!(notes.iter().any(|note| note.contains("192.0.2.1:8443")), "{notes:?}");
        let (taking, _) = restored(&settings, &Placement { take_bucket: true, ..placement() }).unwrap();
        assert_eq!(taking.media.bucket, old.media.bucket);
    }

    #[test]
    fn a_rehearsal_keeps_no_table_that_leads_elsewhere() {
        let settings = toml::to_string(&complete()).unwrap();
        let (trial, _) = restored(&settings, &Placement { rehearsal: true, ..placement() }).unwrap();
        let keys = crate::config::keys(&trial).into_keys();
        let tables: std::collections::BTreeSet<_> =
            keys.filter_map(|key| Some(key.rsplit_once('.')?.0.to_owned())).collect();
        assert_eq!(Vec::from_iter(tables), ["accounts", "cluster", "media", "policy"]);
    }
}
