//! `rove-server serve --init` and `pki shared`: prepare nodes in containers, where no operator runs
//! `init` or `join`.
//!
//! A cluster of containers has fixed peers, and no tokens: a first node with a lost disk must not
//! found a second cluster.

use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use rove_server_node::interconnect::pki::{self, CA_CERTIFICATE, CA_CLUSTER, CA_KEY, PkiError};
use rove_server_node::storage::formation::FormationFile;
use rove_server_node::storage::private::write_atomically;
use rove_server_node::tls::Identity;
use rove_server_services::backup::{BackupError, Key, RESTORED_CA_KEY, Repository};
use rove_server_services::config::{Config, ConfigError, METRICS_TOKEN, Source, WEB_PUSH_KEY, change_file};

use super::acme::AcmeArgs;
use super::backup::{BackupCliError, BucketArgs, long_retries};
use super::init::{self, InitError};
use super::say;
use super::site::{self, CONFIG, Site};

const SHARED_FILES: [&str; 6] = [CA_CERTIFICATE, CA_KEY, CA_CLUSTER, "cert.pem", "key.pem", WEB_PUSH_KEY];

#[derive(Debug, Args)]
pub(super) struct FirstStartArgs {
    /// If the configuration does not exist, first write it and its certificates, as `init` does
    #[arg(long, requires = "config")]
    init: bool,
    /// With --init, make a node of the cluster in ROVE_CLUSTER_PEERS, with the files of `pki
    /// shared` in this directory. Its node_id is ROVE_NODE_ID, or the end of a host name such as
    /// rove-2
    #[arg(long, value_name = "DIR", requires = "init", value_parser = rove_input::path_parser())]
    shared: Option<PathBuf>,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server pki shared --out shared --host rove-1.chat.example --host rove-2.chat.example

Every node reads these files, with `serve --init --shared DIR`. Keep them secret: with them, anyone
can add a node to the cluster.")]
pub(super) struct SharedArgs {
    /// Directory to write to; created if it does not exist. Existing files stay as they are
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    out: PathBuf,
    /// Name or address at which clients reach a node; repeat it for each
    #[arg(long = "host", value_name = "NAME", value_parser = site::host)]
    hosts: Vec<String>,
    /// Take the keys for clients and for Web Push from the newest of these backups
    #[arg(long, value_name = "URL", requires = "key", value_parser = rove_input::trimmed)]
    from_backup: Option<String>,
    /// The file backup.key, with --from-backup
    #[arg(long, value_name = "FILE", requires = "from_backup", value_parser = rove_input::path_parser())]
    key: Option<PathBuf>,
    #[command(flatten)]
    bucket: BucketArgs,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ContainerError {
    #[error(transparent)]
    Init(#[from] InitError),
    #[error(transparent)]
    Pki(#[from] PkiError),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("--init writes a file named rove.toml, not {0}")]
    Name(PathBuf),
    #[error("{path}: {source}; --shared needs the files of `rove-server pki shared`, readable for this user")]
    Shared { path: PathBuf, source: std::io::Error },
    #[error("the host name {0:?} does not end in the id of the node, as rove-2 does; change it, or set ROVE_NODE_ID")]
    HostName(String),
    #[error("--shared needs all nodes in ROVE_CLUSTER_PEERS, such as [{{ node = 1, address = \"rove-1:7684\" }}, …]")]
    NoPeers,
    #[error("ROVE_ADVERTISE = {0}: give host:port as clients reach this node, such as chat.example:7683")]
    Advertise(String),
    #[error(transparent)]
    Backup(#[from] BackupCliError),
    #[error("the restored node cannot use the files of --shared: {0}")]
    Restored(String),
}

impl ContainerError {
    /// Returns whether the arguments or the environment are wrong.
    pub(super) fn is_usage(&self) -> bool {
        !matches!(self, Self::Init(_) | Self::Pki(_) | Self::Backup(_))
    }
}

/// Creates the files that all nodes share, unless they exist.
pub(super) fn make_shared(args: &SharedArgs) -> Result<(), ContainerError> {
    let SharedArgs { out, hosts, .. } = args;
    if let (Some(url), Some(key)) = (&args.from_backup, &args.key) {
        copy_from_backup(url, key, args)?;
    }
    if !out.join(CA_CERTIFICATE).exists() {
        pki::make_authority(out, "rove")?;
    }
    let identity = init::certificate(out, hosts).map_err(InitError::from)?;
    init::push_key(out)?;
    init::metrics_token(out)?;
    say(&format!("{} has the files for all nodes; the pin for clients is {}", out.display(), identity.pin()));
    Ok(())
}

fn copy_from_backup(url: &str, key: &Path, SharedArgs { out, bucket, .. }: &SharedArgs) -> Result<(), BackupCliError> {
    let files = Repository::open(&bucket.destination(url)?, Key::read(key)?, long_retries())?.settings_files()?;
    fs::create_dir_all(out).map_err(BackupError::file(out))?;
    let same_names = ["key.pem", "cert.pem", METRICS_TOKEN].map(|name| (name, name));
    for (packed, name) in same_names.into_iter().chain([("push.pem", WEB_PUSH_KEY)]) {
        let Some((_, content)) = files.iter().find(|(file, _)| *file == packed) else { continue };
        let path = out.join(name);
        match fs::read(&path) {
            Ok(found) if found != *content && name != "cert.pem" => {
                return Err(BackupCliError::Failed(format!(
                    "{} has another key; use an empty directory",
                    path.display()
                )));
            }
            Ok(_) => {}
            Err(_) => write_atomically(&path, content).map_err(BackupError::file(&path))?,
        }
    }
    Ok(())
}

/// Lets a restored node use the files in `shared`, so that the other containers can join it. A node
/// that has peers with its own authority keeps that one.
fn share_with_restored(shared: &Path, source: &Source) -> Result<(), Box<dyn std::error::Error>> {
    let Ok(config) = source.read() else { return Ok(()) };
    let Some(file) = &source.file else { return Ok(()) };
    let ca_key = config.cluster.as_ref().and_then(|cluster| cluster.ca_key.as_ref());
    if config.rehearsal
        || ca_key != Some(&file.with_file_name(RESTORED_CA_KEY))
        || !FormationFile::exists(&config.data_dir)
    {
        return Ok(());
    }
    if FormationFile::open(&config.data_dir)?.1.map.is_none_or(|map| map.nodes.len() > 1) {
        return Ok(());
    }
    let new: toml_edit::DocumentMut = member(shared, &config.advertise)?.parse()?;
    if new["node_id"].as_integer() != Some(1) {
        return Err("a restore makes node 1; restore into the volume of that node".into());
    }
    let theirs = Identity::load(&shared.join("cert.pem"), &shared.join("key.pem"))?;
    if theirs.pin() != Identity::load(&config.tls_cert, &config.tls_key)?.pin() {
        return Err(
            "their key for clients is not that of the backup; make them with `rove-server pki shared --from-backup`"
                .into(),
        );
    }
    change_file(source, |old| {
        for key in ["tls_cert", "tls_key"] {
            old[key] = new[key].clone();
        }
        for key in ["name", "ca", "ca_key"] {
            old["cluster"][key] = new["cluster"][key].clone();
        }
        for key in ["certificate", "key"] {
            old["cluster"][key] = toml_edit::Item::None;
        }
    })?;
    say("the restored node uses the shared files; add the other nodes with `rove-server cluster add`");
    Ok(())
}

/// Writes the configuration of `source`, if `--init` is given and it does not exist.
pub(super) fn prepare(args: &FirstStartArgs, source: &Source) -> Result<(), ContainerError> {
    if let Some(shared) = &args.shared {
        share_with_restored(shared, source).map_err(|error| ContainerError::Restored(error.to_string()))?;
    }
    let Some(file) = source.file.as_deref().filter(|file| args.init && !file.exists()) else { return Ok(()) };
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    if !file.ends_with(CONFIG) {
        return Err(ContainerError::Name(file.to_owned()));
    }
    let advertise = variable("ROVE_ADVERTISE").unwrap_or_default();
    let advertise = rove_server_services::config::bare_authority(&advertise);
    let Some(shared) = &args.shared else { return init_alone(dir, advertise) };
    init::check_no_restore(dir)?;
    let text = member(shared, advertise)?;
    // A file with a wrong node_id would stay when the environment is corrected.
    let config = source.parse(&text)?;
    if config.cluster.is_none_or(|cluster| cluster.peers.is_empty()) {
        return Err(ContainerError::NoPeers);
    }
    let written = fs::create_dir_all(dir).and_then(|()| write_atomically(file, text.as_bytes()));
    written.map_err(|source| InitError::Write { path: file.to_owned(), source })?;
    say(&format!("wrote {} for node {}", file.display(), config.node_id));
    Ok(())
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().map(|value| rove_input::unquote(&value).to_owned()).filter(|value| !value.is_empty())
}

/// Writes the files of `init`, for the host of `advertise`.
fn init_alone(dir: &Path, advertise: &str) -> Result<(), ContainerError> {
    let host = site::host(advertise.rsplit_once(':').map_or("", |(host, _)| host)).ok();
    if host.is_none() && !advertise.is_empty() {
        return Err(ContainerError::Advertise(advertise.to_owned()));
    }
    let listen = Config::default().listen_quic;
    let site = Site { dir: dir.to_owned(), listen, cluster_listen: None, hosts: host.into_iter().collect() };
    let identity = init::write(&site, &AcmeArgs::default(), init::Audience::Invited)?;
    let address = if advertise.is_empty() { &format!("localhost:{}", listen.port()) } else { advertise };
    say(&format!("wrote {}; clients connect to rove://{address}?pin={}", dir.join(CONFIG).display(), identity.pin()));
    Ok(())
}

/// Returns the configuration of a node that uses the files in `shared`.
fn member(shared: &Path, advertise: &str) -> Result<String, ContainerError> {
    let failed = |path: PathBuf| move |source| ContainerError::Shared { path, source };
    let shared = std::path::absolute(shared).map_err(failed(shared.to_owned()))?;
    for path in SHARED_FILES.map(|name| shared.join(name)) {
        fs::read(&path).map_err(failed(path.clone()))?;
    }
    let name_file = shared.join(CA_CLUSTER);
    let name = toml::Value::from(pki::read_cluster_name(&name_file).map_err(failed(name_file.clone()))?);
    let [ca, ca_key, _, cert, key, push] =
        SHARED_FILES.map(|name| toml::Value::from(shared.join(name).display().to_string()));
    let metrics_token = toml::Value::from(shared.join(METRICS_TOKEN).display().to_string());
    // Docker and Kubernetes set the variable.
    let host = variable("HOSTNAME").or_else(rove_server_node::tls::host_name).unwrap_or_default();
    let node = variable("ROVE_NODE_ID").map(|id| id.parse().unwrap_or(0)).or_else(|| node_of(&host));
    let node = node.ok_or(ContainerError::HostName(host))?;
    let contact = toml::Value::from(rove_push::Web::default_contact(advertise));
    Ok(format!(
        "# Written by `rove-server serve --init`. The environment has the peers, and overrides this file.
node_id = {node}
tls_cert = {cert}
tls_key = {key}
metrics_token_file = {metrics_token}

[cluster]
name = {name}
ca = {ca}
ca_key = {ca_key}

[push]
key_file = {push}

[push.web]
contact = {contact}
"
    ))
}

/// Returns the number after the last hyphen of the first label.
fn node_of(host: &str) -> Option<u64> {
    host.split('.').next()?.rsplit_once('-')?.1.parse().ok().filter(|node| *node > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_of_a_node_is_the_number_at_the_end_of_its_host_name() {
        assert_eq!(["rove-2", "my-chat-12.peers-1.svc"].map(node_of), [Some(2), Some(12)]);
        // The last is a name that Docker chooses.
        assert_eq!(["rove-0", "rove", "rove-a", "", "3f4e5d6c7b81"].map(node_of), [None; 5]);
    }
}
