//! Carries the configuration of a node, with the files that it names, to another machine: in a
//! backup, or to a node that joins.
//!
//! Without the certificate, the pins of all clients would break. Without the key for push
//! notifications, all push addresses would be unreadable.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use toml::{Table, Value};

use super::{Config, PolicySection};
use crate::engine::KEPT_LOG_MIB;

/// The keys that name files, and the names of these files in the new directory.
pub(crate) const FILES: [(&str, &str); 16] = [
    ("tls_cert", "cert.pem"),
    ("tls_key", "key.pem"),
    ("acme.ca_file", "acme-ca.pem"),
    ("admin.token_file", "admin-token"),
    ("oidc.ca", "oidc-ca.pem"),
    ("oidc.web_secret_file", "oidc-web-secret"),
    ("media.bucket.secrets_file", "bucket-secrets.toml"),
    ("media.old_bucket.secrets_file", "old-bucket-secrets.toml"),
    ("proxy.password_file", "proxy-password"),
    ("push.key_file", "push.pem"),
    ("push.web.ca_file", "push-web-ca.pem"),
    ("push.apns.key_file", "push-apns.p8"),
    ("push.apns.ca_file", "push-apns-ca.pem"),
    ("push.fcm.service_account_file", "push-fcm.json"),
    ("push.fcm.ca_file", "push-fcm-ca.pem"),
    ("push.webhook.ca_file", "push-webhook-ca.pem"),
];
/// Keys that a written configuration has even with their default values: operators change them
/// for each further node.
const ALWAYS: [&str; 8] =
    ["node_id", "data_dir", "listen_quic", "listen_https", "advertise", "tls_cert", "tls_key", "partitions"];
const INTRODUCTION: &str = "# docs/reference/configuration.md describes all keys and their defaults.\n\n";

/// Returns the configuration in TOML, and the contents of its files.
pub(crate) fn pack(config: &Config) -> Result<(String, BTreeMap<String, String>), String> {
    let mut table = Value::try_from(Config { backup: None, ..config.clone() }).map_err(|error| error.to_string())?;
    if let Value::Table(keys) = &mut table {
        // An earlier release refuses a key that it does not know.
        keys.retain(|key, value| key != "web_languages_dir" || value.as_str() != Some(""));
        keys.retain(|key, _| key != "rehearsal" || config.rehearsal);
        keys.retain(|key, _| key != "key_reset_needs_proof" || config.key_reset_needs_proof);
        keys.retain(|key, _| key != "forwarding_proxies" || !config.forwarding_proxies.is_empty());
        drop_new_defaults(keys);
    }
    let mut files = BTreeMap::new();
    for (key, name) in FILES {
        let Some(Value::String(path)) = key.split('.').try_fold(&mut table, |table, part| table.get_mut(part)) else {
            continue;
        };
        if !path.is_empty() {
            let content = std::fs::read(&path).map_err(|error| format!("{key} = {path}: {error}"))?;
            files.insert(name.to_owned(), STANDARD.encode(content));
            name.clone_into(path);
        }
    }
    Ok((toml::to_string(&table).map_err(|error| error.to_string())?, files))
}

/// Leaves out the defaults of tables and their keys that release 0.1.0 would refuse.
fn drop_new_defaults(table: &mut Table) {
    table.retain(|key, value| key != "policy" || value.as_table() != Some(&PolicySection::default().table()));
    if let Some(Value::Table(cluster)) = table.get_mut("cluster") {
        cluster.retain(|key, value| key != "keep_log_mib" || value.as_integer() != KEPT_LOG_MIB.try_into().ok());
    }
    if let Some(Value::Table(oidc)) = table.get_mut("oidc") {
        oidc.retain(|key, value| key != "handle" || value.as_str() != Some("app"));
    }
    if let Some(Value::Table(apns)) = table.get_mut("push").and_then(|push| push.get_mut("apns")) {
        apns.retain(|key, value| key != "more_topics" || !value.as_array().is_some_and(Vec::is_empty));
    }
}

/// Returns the contents of the packed files, by their names.
pub(crate) fn unpack(files: &BTreeMap<String, String>) -> Result<Vec<(&'static str, Vec<u8>)>, String> {
    let packed = FILES.iter().filter_map(|(_, name)| Some((*name, files.get(*name)?)));
    packed.map(|(name, content)| Ok((name, STANDARD.decode(content).map_err(|error| error.to_string())?))).collect()
}

/// Returns the text of a configuration file, without most keys that have their default values.
pub(crate) fn text(config: &Config) -> Result<String, String> {
    fn drop_defaults(table: &mut Table, defaults: &Table) {
        table.retain(|key, value| ALWAYS.contains(&key) || defaults.get(key) != Some(value));
        for (key, value) in table {
            if let (Value::Table(inner), Some(Value::Table(defaults))) = (value, defaults.get(key)) {
                drop_defaults(inner, defaults);
            }
        }
    }
    let mut table = Table::try_from(config).map_err(|error| error.to_string())?;
    drop_defaults(&mut table, &Table::try_from(Config::default()).map_err(|error| error.to_string())?);
    drop_new_defaults(&mut table);
    Ok(format!("{INTRODUCTION}{}", toml::to_string(&table).map_err(|error| error.to_string())?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::every_key;

    #[test]
    fn a_policy_is_carried_unless_it_is_the_default() {
        let plain = Config { tls_cert: "".into(), tls_key: "".into(), ..Config::default() };
        assert!(!pack(&plain).unwrap().0.contains("policy"), "release 0.1.0 refuses the table");
        let packed = pack(&Config { policy: PolicySection::APP, ..plain }).unwrap().0;
        let written = text(&toml::from_str(&packed).unwrap()).unwrap();
        assert_eq!(toml::from_str::<Config>(&written).unwrap().policy, PolicySection::APP);
    }

    #[test]
    fn every_file_of_the_configuration_is_packed_or_replaced() {
        let is_file =
            |key: &String| ["_file", "_cert", "key", ".ca", "certificate"].iter().any(|end| key.ends_with(end));
        let is_replaced = |key: &String| key.starts_with("cluster.") || key.starts_with("backup.");
        let mut packed = FILES.map(|(key, _)| key.to_owned());
        packed.sort();
        assert_eq!(every_key().into_iter().filter(|key| is_file(key) && !is_replaced(key)).collect::<Vec<_>>(), packed);
    }
}
