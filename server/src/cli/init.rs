//! `rove-server init`: writes a commented configuration, a self-signed certificate, and the
//! authority of a cluster of one.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use rove_core::directory::team::link_digest;
use rove_protocol::message::SignUpSecret;
use rove_server_node::interconnect::pki::{self, PkiError};
use rove_server_node::storage::private::write_atomically;
use rove_server_node::tls::{self, Identity, TlsError};
use rove_server_services::config::{METRICS_TOKEN, WEB_PUSH_KEY, commented, for_app, for_team, prepared};

use super::acme::AcmeArgs;
use super::installed;
use super::site::{CONFIG, Site};

/// The file beside the configuration that the operator moves away.
pub(super) const SPARE_KEY: &str = "spare.key";
/// The first command after the start of a server for an app.
pub(super) const CREATE_KEY: &str = "rove-server admin bot key create backend --scopes all";

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server init                                     ./rove.toml, ./cert.pem, ./key.pem
  rove-server init --dir /etc/rove --host chat.example
  rove-server init --team --host chat.example          for a company or a club
  rove-server init --app                               for the chat in your own app
  rove-server init --dir here --listen 127.0.0.1:0     any free port, for tests

Signup needs a code of `rove-server admin invite`, and /metrics the token in ./metrics-token.

The certificate is self-signed and valid for localhost, the name of this machine and --host.
Clients pin its key. For a public server, --acme gets a certificate for it from Let's Encrypt.

The node is a cluster of one. `rove-server cluster invite` opens its cluster port and adds others.")]
pub(super) struct InitArgs {
    #[command(flatten)]
    pub(super) site: Site,
    #[command(flatten)]
    acme: AcmeArgs,
    /// Let the backend of an app control the chat: restrict users, close signup, enable webhooks
    /// and signals
    #[arg(long)]
    app: bool,
    /// Set up a team: signup needs a link, colleagues need no consent, and everybody can browse
    /// people and open groups. Prints the link for the first admin
    #[arg(long, conflicts_with = "app")]
    team: bool,
}

/// Whom a new server is for.
#[derive(Debug, Clone, Copy)]
pub(super) enum Audience {
    Invited,
    App,
    Team { first_admin: SignUpSecret },
}

#[derive(Debug, thiserror::Error)]
pub(super) enum InitError {
    #[error("cannot write {path}: {source}; check the directory and its permissions")]
    Write { path: PathBuf, source: std::io::Error },
    #[error("{0} exists already and is not overwritten; remove it first, or choose another --dir")]
    Exists(PathBuf),
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Pki(#[from] PkiError),
    #[error("a restore into {0} is not finished; run `rove-server restore` again, or empty the directory")]
    Restoring(PathBuf),
    #[error("--listen and --cluster-listen are the same; give each its own port")]
    SamePort,
    #[error(transparent)]
    Acme(rove_server_services::config::ConfigError),
}

pub(super) fn run(args: &InitArgs) -> Result<(), InitError> {
    let site = &args.site;
    let audience = match args {
        InitArgs { app: true, .. } => Audience::App,
        InitArgs { team: true, .. } => Audience::Team { first_admin: SignUpSecret::new(rand::random()) },
        _ => Audience::Invited,
    };
    let identity = write(site, &args.acme, audience)?;
    let config = site.dir.join(CONFIG);
    super::say(&format!("wrote {}; start it with: {}", config.display(), installed::start_command(&site.dir)));
    let config = rove_server_node::output::word(config.display());
    super::say(&match audience {
        Audience::Invited => {
            format!("then get a code for the first signup: rove-server admin invite --config {config}")
        }
        Audience::App => format!("then create an API key for your backend: {CREATE_KEY} --config {config}"),
        Audience::Team { first_admin } => format!(
            "then open this link in a browser, and sign up as the first admin. It works once:\n  {}",
            first_admin.link(&site.web_origin())
        ),
    });
    let spare = site.dir.join(SPARE_KEY);
    if spare.exists() {
        super::say(&format!("move {} to a safe place away from the server: it replaces a stolen key", spare.display()));
    }
    site.announce(&identity);
    Ok(())
}

/// Writes the files of a new node, and returns its certificate for clients.
pub(super) fn write(site: &Site, acme: &AcmeArgs, audience: Audience) -> Result<Identity, InitError> {
    let config = site.dir.join(CONFIG);
    let cluster_listen = site.cluster_listen();
    if cluster_listen == site.listen {
        return Err(InitError::SamePort);
    }
    if config.exists() {
        return Err(InitError::Exists(config));
    }
    check_no_restore(&site.dir)?;
    let acme = acme.table(site.host(), site.listen.port() != 0).map_err(InitError::Acme)?;
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |source| InitError::Write { path, source }
    };
    fs::create_dir_all(&site.dir).map_err(failed(&site.dir))?;
    let spare_pin = spare_key(&site.dir)?;
    let identity = certificate(&site.dir, &site.hosts)?;
    let address = if cluster_listen.ip().is_unspecified() {
        site.host().map(|_| site.cluster_address(cluster_listen))
    } else {
        None
    };
    let cluster = prepared::text(&authority(&site.dir.join(prepared::AUTHORITY))?, cluster_listen, address.as_deref());
    let path = prepared::path(&config);
    write_atomically(&path, cluster.as_bytes()).map_err(failed(&path))?;
    push_key(&site.dir)?;
    metrics_token(&site.dir)?;
    let advertise = site.advertise();
    let text = commented(site.listen, site.listen, advertise.as_deref()) + &acme;
    let text = match audience {
        Audience::Invited => Ok(text),
        Audience::App => for_app(&text, advertise.as_deref().unwrap_or_default()),
        Audience::Team { first_admin } => for_team(&text, link_digest(first_admin)),
    };
    let text = text.map_err(|error| failed(&config)(std::io::Error::other(error.to_string())))?;
    let text =
        text.replacen("\ndata_dir = \"data\"", &format!("\ndata_dir = \"{}\"", installed::data_dir(&site.dir)), 1);
    let text = match spare_pin {
        Some(pin) => text.replacen("\n# spare_pin = \"\"", &format!("\nspare_pin = \"{pin}\""), 1),
        None => text,
    };
    let mut file = OpenOptions::new().write(true).create_new(true).open(&config).map_err(failed(&config))?;
    file.write_all(text.as_bytes()).and_then(|()| file.sync_all()).map_err(failed(&config))?;
    Ok(identity)
}

/// Refuses a directory with half a restore, which a new node would take for its data.
pub(super) fn check_no_restore(dir: &Path) -> Result<(), InitError> {
    if dir.join(rove_server_services::backup::UNFINISHED).exists() {
        Err(InitError::Restoring(dir.to_owned()))
    } else {
        Ok(())
    }
}

/// Creates the key with which the node sends Web Push, unless `dir` has one.
pub(super) fn push_key(dir: &Path) -> Result<(), InitError> {
    create_secret(dir.join(WEB_PUSH_KEY), || rove_push::PushKey::generate().map_err(std::io::Error::other))
}

/// Creates the spare TLS key together with the first one, and returns its pin. A node that is given
/// the key of other nodes has their spare key too.
fn spare_key(dir: &Path) -> Result<Option<String>, InitError> {
    let path = dir.join(SPARE_KEY);
    if !dir.join("key.pem").exists() {
        create_secret(path.clone(), || Ok(tls::NewKey::generate().map_err(std::io::Error::other)?.to_pem()))?;
    }
    let key = fs::read_to_string(path).ok().and_then(|text| tls::NewKey::from_pem(&text).ok());
    Ok(key.map(|key| tls::pin_text(key.pin())))
}

/// Creates the token for `/metrics`, unless `dir` has one.
pub(super) fn metrics_token(dir: &Path) -> Result<(), InitError> {
    create_secret(dir.join(METRICS_TOKEN), || Ok(format!("{:032x}\n", rand::random::<u128>())))
}

fn create_secret(path: PathBuf, draw: impl FnOnce() -> std::io::Result<String>) -> Result<(), InitError> {
    use std::os::unix::fs::OpenOptionsExt as _;

    // An `init` that was killed may have left an empty file.
    if path.metadata().is_ok_and(|file| file.len() > 0) {
        return Ok(());
    }
    let written = draw().and_then(|secret| {
        let mut file = fs::File::options().write(true).create(true).truncate(true).mode(0o600).open(&path)?;
        file.write_all(secret.as_bytes()).and_then(|()| file.sync_all())
    });
    written.map_err(|source| InitError::Write { path, source })
}

/// Creates the authority of a new cluster in `dir`, unless it has one. Returns the cluster's name.
fn authority(dir: &Path) -> Result<String, PkiError> {
    let has = |file| dir.join(file).metadata().is_ok_and(|file| file.len() > 0);
    if let Ok(name) = pki::read_cluster_name(&dir.join(pki::CA_CLUSTER))
        && has(pki::CA_CERTIFICATE)
        && has(pki::CA_KEY)
    {
        return Ok(name);
    }
    // An `init` that was killed may have left a part. The next step reports other errors.
    for file in [pki::CA_KEY, pki::CA_CLUSTER, pki::CA_CERTIFICATE] {
        _ = fs::remove_file(dir.join(file));
    }
    // The logs then show when a node dials one of another cluster.
    let name = format!("rove-{:08x}", rand::random::<u32>());
    pki::make_authority(dir, &name).map(|_| name)
}

/// Loads the certificate in `dir`, and creates one for `hosts` if there is none. An existing one
/// stays as it is, because other nodes or browsers may have it.
pub(super) fn certificate(dir: &Path, hosts: &[String]) -> Result<Identity, TlsError> {
    let cert = dir.join("cert.pem");
    let key = dir.join("key.pem");
    if !cert.exists() && !key.exists() {
        tls::make_development_certificate(&cert, &key, hosts.first().map(String::as_str))?;
        return tls::with_names(&cert, &key, hosts);
    }
    Identity::load(&cert, &key)
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_server_services::config::{PolicySection, SignUps, Source};

    fn args(dir: &Path) -> InitArgs {
        let listen = "127.0.0.1:0".parse().unwrap();
        InitArgs {
            site: Site { dir: dir.join("etc"), listen, cluster_listen: None, hosts: Vec::new() },
            acme: AcmeArgs::default(),
            app: false,
            team: false,
        }
    }

    #[test]
    fn serve_reads_the_files_that_init_writes() {
        let dir = tempfile::tempdir().unwrap();
        let args = args(dir.path());
        run(&args).unwrap();
        let config = Source { file: Some(args.site.dir.join(CONFIG)), ..Source::default() }.load().unwrap();
        assert_eq!(config.listen_quic, args.site.listen);
        Identity::load(&config.tls_cert, &config.tls_key).unwrap();
    }

    #[test]
    fn a_server_for_an_app_restricts_users_and_calls_back_ends() {
        let dir = tempfile::tempdir().unwrap();
        let args = InitArgs { app: true, ..args(dir.path()) };
        run(&args).unwrap();
        let config = Source { file: Some(args.site.dir.join(CONFIG)), ..Source::default() }.load().unwrap();
        assert_eq!((config.policy, config.accounts.sign_up), (PolicySection::APP, SignUps::Closed));
        let push = config.push.unwrap();
        assert!(push.key_file.exists() && push.web.is_some() && push.webhook.unwrap().enabled);
        assert_eq!(push.allow, [""; 0]);
    }

    #[test]
    fn init_never_overwrites_a_configuration() {
        let dir = tempfile::tempdir().unwrap();
        let args = args(dir.path());
        run(&args).unwrap();
        fs::write(args.site.dir.join(CONFIG), "mine").unwrap();
        assert!(matches!(run(&args), Err(InitError::Exists(_))));
        assert_eq!(fs::read_to_string(args.site.dir.join(CONFIG)).unwrap(), "mine");
    }
}
