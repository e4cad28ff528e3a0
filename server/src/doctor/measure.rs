//! Measures the node and its machine. Changes nothing, except for one temporary file.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant, SystemTime};

use http::Method;
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::statfs::statfs;
use rove_core::cluster::time_gap::TimeGap;
use rove_quic::config::UDP_BUFFER;
use rove_server_api::admin::SOCKET;
use rove_server_api::admin::client::{AdminError, ask, ask_for_bytes};
use rove_server_api::http::Languages;
use rove_server_node::output::say;
use rove_server_node::storage::notes::{has_data, last_time};
use rove_server_node::storage::quarantine::Quarantine;
use rove_server_node::storage::refusal;
use rove_server_node::storage::space::space_of;
use rove_server_node::tls::{Identity, Validity};
use rove_server_services::address::reachable;
use rove_server_services::backup::{BackupError, Claimant, HALF_DATA, Remembered, Repository, RetryPolicy, now_ms};
use rove_server_services::config::{BackupSection, Config, Source, read_token};
use rove_server_services::media::connect_to_bucket;
use rove_server_services::oidc::Issuer;
use rustls::server::ParsedCertificate;
use rustls_pki_types::ServerName;
use socket2::{Domain, Socket, Type};
use tokio_util::sync::CancellationToken;
use x509_parser::extensions::GeneralName;

use super::facts::{Backups, Certificate, Facts, NodeState};
use super::{files, peers};

/// The number of synced writes. Their median ignores a single slow one.
const SYNCS: usize = 21;
/// A slow disk gets fewer writes: no more after this time, but at least three.
const SYNCS_FOR: Duration = Duration::from_secs(1);
/// The time after which a disk or a bucket counts as hanging.
const HANGS_AFTER: Duration = Duration::from_secs(20);
/// The time after which the operator learns what the doctor waits for.
const SAY_AFTER: Duration = Duration::from_secs(2);

/// Returns the facts, or the reason why the configuration cannot be read.
pub(super) fn all(source: &Source) -> io::Result<Result<Facts, String>> {
    let config = match source.read() {
        Ok(config) => config,
        Err(error) => return Ok(Err(error.to_string())),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let (node, metrics, owner) = runtime.block_on(ask_node(&config.data_dir));
    let is_joined = matches!(node, NodeState::Running(_));
    let key_reset_needs_proof = if is_joined { runtime.block_on(ask_about_key_resets(&config.data_dir)) } else { None };
    let file = source.file.as_deref();
    let user = files::become_user(owner, &config, file);
    let peers = if is_joined { Vec::new() } else { runtime.block_on(peers::probe(&config)) };
    let proxy = runtime.block_on(super::proxy::probe(&config));
    // The client secret must not go around a proxy that cannot be installed.
    let issuer = match &config.oidc {
        Some(oidc) if config.use_proxy().is_ok() => Issuer::new(oidc.clone()).ok(),
        _ => None,
    };
    let provider = issuer.map(|issuer| runtime.block_on(issuer.report()));
    // A look-up of a name may still run.
    runtime.shutdown_background();
    let data = files::nearest(&config.data_dir);
    let media = files::nearest(&config.media.directory(&config.data_dir));
    let space = |dir: &Path| space_of(dir).map_err(|error| format!("{}: {error}", dir.display()));
    let probed = data.clone();
    let backups = config.own_backup().ok().cloned();
    let data_dir = config.data_dir.clone();
    Ok(Ok(Facts {
        file: source.file.clone(),
        has_file_nearby: std::path::Path::new("rove.toml").exists(),
        config_errors: config_errors(&config),
        config_warnings: config.push.iter().flat_map(rove_push::Config::warnings).map(|it| it.to_string()).collect(),
        unknown_variables: source.environment.unknown().into_iter().map(str::to_owned).collect(),
        files: files::all(&config, file),
        quarantine: Quarantine::of(&config.data_dir).reason().ok().flatten(),
        refusal: refusal::reason(&config.data_dir, config.node()),
        is_half_restored: config.data_dir.join(HALF_DATA).exists(),
        last_write: last_write(&config.data_dir),
        gap: TimeGap::new(last_time(&config.data_dir), now_ms()).doubt(0),
        lost_data: if has_data(&config.data_dir) { None } else { source.founded() },
        // A stopped node does not hear of the backups of the others.
        stopped_backups: if is_joined || peers.is_empty() {
            Remembered::read(&config.data_dir).stopped(now_ms())
        } else {
            Vec::new()
        },
        clients_certificate: clients_certificate(&config),
        cluster_certificates: cluster_certificates(&config),
        sync: unless_hanging("the disk", move || sync_time(&probed)),
        data_in_memory: is_in_memory(&data),
        data_space: space(&data),
        media_space: space(&media),
        own_max_files: getrlimit(Resource::RLIMIT_NOFILE).map_or(u64::MAX, |(_, highest)| highest),
        udp_buffer: udp_buffer().map_err(|error| error.to_string()),
        backups: backups
            .map(|section| unless_hanging("the place of the backups", move || list_backups(&section, &data_dir))),
        now: SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_secs()),
        config,
        key_reset_needs_proof,
        node,
        metrics,
        user,
        peers,
        proxy,
        provider,
    }))
}

/// Returns the state of the node, its metrics, and its user and group.
async fn ask_node(data_dir: &Path) -> (NodeState, BTreeMap<String, i64>, Option<(u32, u32)>) {
    let socket = tokio::net::UnixStream::connect(data_dir.join(SOCKET)).await;
    let owner = socket.and_then(|socket| socket.peer_cred()).ok().map(|it| (it.uid(), it.gid()));
    let status = ask(data_dir, Method::GET, "/v1/status?fresh=true", None::<&()>);
    let metrics = ask_for_bytes(data_dir, Method::GET, "/metrics", None::<&()>);
    let answers = futures::future::join(status, metrics);
    tokio::pin!(answers);
    let (status, metrics) = tokio::select! {
        answers = &mut answers => answers,
        () = tokio::time::sleep(SAY_AFTER) => {
            say("waiting for the node");
            answers.await
        }
    };
    let state = match status {
        Ok(status) => NodeState::Running(Box::new(status)),
        Err(AdminError::NotRunning { .. }) => NodeState::Stopped,
        Err(AdminError::Waiting(why)) => NodeState::Waiting(why),
        Err(error) => NodeState::Silent(error.to_string()),
    };
    let sample = |line: &str| line.split_once(' ').and_then(|(name, it)| Some((name.to_owned(), it.parse().ok()?)));
    (state, String::from_utf8_lossy(&metrics.unwrap_or_default()).lines().filter_map(sample).collect(), owner)
}

/// The running node may have another value than its file.
async fn ask_about_key_resets(data_dir: &Path) -> Option<bool> {
    let settings: serde_json::Value = ask(data_dir, Method::GET, "/v1/settings", None::<&()>).await.ok()?;
    settings.get("key_reset_needs_proof")?.as_bool()
}

/// Runs work that may block for ever on its own thread. The thread ends with the process.
fn unless_hanging<T: Send + 'static, E: ToString>(
    what: &str,
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, String> {
    let (done, result) = mpsc::channel();
    let thread = std::thread::Builder::new().spawn(move || _ = done.send(work().map_err(|error| error.to_string())));
    thread.map_err(|error| error.to_string())?;
    let mut found = result.recv_timeout(SAY_AFTER);
    if matches!(found, Err(RecvTimeoutError::Timeout)) {
        say(&format!("waiting for {what}"));
        found = result.recv_timeout(HANGS_AFTER.saturating_sub(SAY_AFTER));
    }
    found.map_err(|_| format!("{what} does not answer within {} s", HANGS_AFTER.as_secs()))?
}

fn config_errors(config: &Config) -> Vec<String> {
    let token = config.admin.as_ref().and_then(|admin| read_token(admin.token_file.as_ref()?).err());
    let push = config.push.as_ref().and_then(|push| push.check().err());
    let buckets = [("media.bucket", &config.media.bucket), ("media.old_bucket", &config.media.old_bucket)];
    let buckets = buckets.map(|(key, bucket)| Some(format!("{key}: {}", connect_to_bucket(bucket.as_ref()?).err()?)));
    let has_own_page = config.web_chat && !config.web_dir.as_os_str().is_empty();
    let web = has_own_page.then(|| fs::read_dir(&config.web_dir).err()).flatten();
    let errors = [
        token.map(|error| format!("admin.token_file: {error}")),
        push.map(|error| error.to_string()),
        config.oidc.clone().and_then(|oidc| Issuer::new(oidc).err()).map(|error| error.to_string()),
        config.acme.as_ref().and_then(|acme| acme.roots().err()).map(|error| error.to_string()),
        web.map(|error| format!("web_dir = {}: {error}", config.web_dir.display())),
        config.web_chat.then(|| Languages::read(&config.web_languages_dir).err()).flatten().map(|it| it.to_string()),
    ];
    errors.into_iter().chain(buckets).flatten().collect()
}

/// Returns the newest time of the two files that a node writes at its start and while it runs.
fn last_write(data_dir: &Path) -> Option<u64> {
    let written = |name| u64::try_from(fs::metadata(data_dir.join(name)).ok()?.mtime()).ok();
    ["lock", "raft-synced"].into_iter().filter_map(written).max()
}

fn clients_certificate(config: &Config) -> Result<Certificate, String> {
    let identity = Identity::load(&config.tls_cert, &config.tls_key).map_err(|error| error.to_string())?;
    let ordered = config.acme.as_ref().and_then(|_| rove_server_services::acme::issued(&config.data_dir, &identity));
    let is_ordered = ordered.is_some();
    let identity = ordered.unwrap_or(identity);
    let own = identity.chain().first().ok_or("tls_cert has no certificate")?;
    let (_, parsed) = x509_parser::parse_x509_certificate(own).map_err(|error| format!("tls_cert: {error}"))?;
    let names = parsed.subject_alternative_name().ok().flatten();
    let names = names.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v6 = || <[u8; 16]>::try_from(*bytes).map(IpAddr::from);
            <[u8; 4]>::try_from(*bytes).map(IpAddr::from).or_else(|_| v6()).ok().map(|address| address.to_string())
        }
        _ => None,
    });
    let advertised = config.advertise.rsplit_once(':').map(|(host, _)| host.trim_matches(['[', ']']).to_owned());
    let host = advertised.unwrap_or_else(|| reachable(config.listen_quic));
    let is_for_host = ServerName::try_from(host.trim_end_matches('.')).is_ok_and(|name| {
        ParsedCertificate::try_from(own).and_then(|own| rustls::client::verify_server_name(&own, &name)).is_ok()
    });
    let is_self_signed = parsed.issuer().as_raw() == parsed.subject().as_raw();
    let validity = identity.validity();
    let names = names.collect();
    Ok(Certificate { validity, is_self_signed, is_ordered, names, host, is_for_host })
}

fn cluster_certificates(config: &Config) -> Result<Vec<(&'static str, Validity)>, String> {
    let Some(cluster) = &config.cluster else { return Ok(Vec::new()) };
    let periods = |key: &'static str, path: &Path| {
        let wrong = |error: &dyn std::fmt::Display| format!("{key} = {}: {error}", path.display());
        let all = rove_input::pem::certificates(path).map_err(|error| wrong(&error))?;
        let all: Vec<_> = all.iter().filter_map(Validity::of).collect();
        if all.is_empty() { Err(wrong(&"it contains no certificate")) } else { Ok(all) }
    };
    let files = cluster.files();
    // During a change of authority, the file also has the old one.
    let authority = periods("cluster.ca", &files.ca)?.into_iter().max_by_key(|validity| validity.until);
    let mut found: Vec<_> = authority.map(|validity| ("cluster.ca", validity)).into_iter().collect();
    // Such a node signs a new certificate whenever its own is missing, unusable or old.
    if let Some(signer) = cluster.signer(config.node()) {
        return signer.authority().map(|_| found).map_err(|error| error.to_string());
    }
    files.check(&cluster.name, config.node()).map_err(|error| error.to_string())?;
    found.extend(periods("cluster.certificate", &files.certificate)?.first().map(|it| ("cluster.certificate", *it)));
    Ok(found)
}

#[cfg(target_os = "linux")]
fn is_in_memory(dir: &Path) -> bool {
    statfs(dir).is_ok_and(|found| found.filesystem_type() == nix::sys::statfs::TMPFS_MAGIC)
}

#[cfg(not(target_os = "linux"))]
fn is_in_memory(dir: &Path) -> bool {
    statfs(dir).is_ok_and(|found| found.filesystem_type_name() == "tmpfs")
}

/// Appends to a file and syncs it, as the Raft log does.
fn sync_time(dir: &Path) -> io::Result<Duration> {
    let path = dir.join(format!(".doctor-{:016x}", rand::random::<u64>()));
    let mut file = File::create_new(&path)?;
    // The open file stays usable, and an interrupt leaves nothing behind.
    fs::remove_file(&path)?;
    let began = Instant::now();
    let mut times = Vec::new();
    while times.len() < 3 || (times.len() < SYNCS && began.elapsed() < SYNCS_FOR) {
        let write = Instant::now();
        file.write_all(&[1; 4_096])?;
        file.sync_data()?;
        times.push(write.elapsed());
    }
    times.sort_unstable();
    Ok(times[times.len() / 2])
}

/// Asks for the buffers that the node asks for.
fn udp_buffer() -> io::Result<usize> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, None)?;
    // Like the node, the doctor takes what it gets.
    let _ = (socket.set_recv_buffer_size(UDP_BUFFER), socket.set_send_buffer_size(UDP_BUFFER));
    // Linux reports twice the size, because it includes its own bookkeeping.
    let factor = if cfg!(target_os = "linux") { 2 } else { 1 };
    Ok(socket.recv_buffer_size()?.min(socket.send_buffer_size()?) / factor)
}

fn list_backups(section: &BackupSection, data_dir: &Path) -> Result<Backups, BackupError> {
    let repository = Repository::of(section, RetryPolicy::short(CancellationToken::new()))?;
    let check = || Claimant::new(section, data_dir, &Remembered::read(data_dir)).check(&repository);
    // The node may begin a backup between the two reads of a check.
    let since = check().or_else(|_| check())? / 1_000;
    Ok(Backups { since, newest: repository.listed()?.last().map(|newest| newest.time_ms / 1_000) })
}
