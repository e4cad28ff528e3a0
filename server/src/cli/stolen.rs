//! `rove-server cluster remove --stolen`: takes a cluster to keys that a stolen disk lacks.
//!
//! The key of the old CA can pose as any node, so the new CA does not travel over the links. The
//! operator carries it to each node in a token, which also names the stolen CA.

use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::Method;
use rove_core::directory::Digest;
use rove_server_api::admin::client::ask;
use rove_server_api::rotation::{KeysStatus, replace_authority};
use rove_server_node::interconnect::NewAuthority;
use rove_server_services::config::Config;

use super::cluster::ClusterCliError;
use super::{ConfigArgs, print, say};
use crate::user::{become_owner, owner};

const PREFIX: &str = "rove-ca-";

/// Revokes the join tokens. `cluster status` warns from now on, until the keys are replaced.
pub(super) async fn report_theft(config: &ConfigArgs) -> Result<KeysStatus, ClusterCliError> {
    Ok(ask(&config.data_dir()?, Method::POST, "/v1/cluster/theft", None::<&()>).await?)
}

/// Prints the token with a new CA, and the steps that only the operator can take.
pub(super) fn print_steps(config: &ConfigArgs, keys: &KeysStatus) -> Result<(), ClusterCliError> {
    let config = config.source().read()?;
    let signer = config.cluster.as_ref().and_then(|cluster| cluster.signer(config.node()));
    let mut steps = Vec::new();
    steps.push(if signer.is_some() {
        "Give each remaining node the new CA, this one too. Messages wait until a majority has it:\n     \
         rove-server cluster rotate ca --token TOKEN"
    } else {
        "The certificate of that node is still valid. See \"Replace your own CA\" in docs/operating/keys.md."
    });
    steps.push(if keys.spare_pin.is_some() {
        "On one node, change to the spare TLS key, and then create the next one:\n     \
         rove-server cluster rotate tls --key spare.key\n     \
         rove-server cluster rotate spare --out new-spare.key"
    } else {
        "The cluster has no spare TLS key, so announce a new one, and continue when devices know it:\n     \
         rove-server cluster rotate tls"
    });
    let others = format!("Replace these secrets, as docs/operating/keys.md describes:{}", secrets(&config));
    steps.extend([
        others.as_str(),
        "Read `rove-server admin audit` and `admin key list` for what the thief may have done.",
    ]);
    say("The thief has the messages on that disk, and all keys of the node. All join tokens are revoked.");
    for (number, step) in (1..).zip(steps) {
        say(&format!("{number}. {step}"));
    }
    if let Some(signer) = signer {
        let new = NewAuthority::generate(&signer.cluster).map_err(|error| ClusterCliError::Keys(error.to_string()))?;
        let stolen = signer.authority().map_err(|error| ClusterCliError::Keys(error.to_string()))?;
        let token = [&Digest::of(&stolen.certificate).0, new.to_pem().as_bytes()].concat();
        say("This is the token. Keep it secret:");
        print(&format!("{PREFIX}{}", URL_SAFE_NO_PAD.encode(token)));
    }
    Ok(())
}

/// Lists the secrets that a node with this configuration has, one a line.
fn secrets(config: &Config) -> String {
    let push = config.push.as_ref();
    let all = [
        (true, "the token in metrics_token_file"),
        (config.admin.as_ref().is_some_and(|admin| admin.token_file.is_some()), "the token in admin.token_file"),
        (push.is_some(), "push.key_file, and the secrets of all webhooks"),
        (push.is_some_and(|push| push.apns.is_some()), "the key for APNs"),
        (push.is_some_and(|push| push.fcm.is_some()), "the service account for FCM"),
        (config.media.bucket.is_some() || config.media.old_bucket.is_some(), "the credentials of the media bucket"),
        (config.oidc.as_ref().is_some_and(|oidc| oidc.web_secret_file.is_some()), "the client secret for SSO"),
        (config.proxy.is_some(), "the password of the proxy"),
        (true, "backup.key and the credentials of the backups, if that node ever wrote them"),
    ];
    all.iter().filter(|(has, _)| *has).flat_map(|(_, secret)| ["\n   - ", secret]).collect()
}

/// Gives this node the CA of a token. The node may run, wait or be stopped.
pub(super) fn enter_token(typed: &str, config: &ConfigArgs) -> Result<(), ClusterCliError> {
    let typed = if typed == "-" { &super::rotate::read_key(Path::new("-"))? } else { typed };
    let typed: String = typed.split_whitespace().collect();
    let bytes = rove_input::unquote(&typed).strip_prefix(PREFIX).and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
    let config = config.source().read()?;
    let cluster = config.cluster.as_ref().map_or("", |cluster| &cluster.name);
    let parts = bytes.as_deref().and_then(<[u8]>::split_first_chunk).and_then(|(stolen, pem)| {
        Some((Digest(*stolen), NewAuthority::from_pem(std::str::from_utf8(pem).ok()?, cluster).ok()?))
    });
    let (stolen, new) = parts.ok_or_else(|| {
        let why = "the token is damaged, or of another cluster; copy the last line of `cluster remove --stolen`";
        ClusterCliError::Keys(why.to_owned())
    })?;
    become_owner(owner(&config.data_dir));
    replace_authority(&config, stolen, &new).map_err(ClusterCliError::Keys)?;
    print("this node trusts only the new CA, and connects to the nodes that have the same token");
    Ok(())
}
