//! `rove-server join`: prepares a node of an existing cluster, with a token.
//!
//! The command can be killed at any step and repeated. It first creates the id of the data
//! directory, to which the cluster gives the token. It writes `rove.toml` last, so that no node
//! starts from half of the files.

mod settings;

use std::fs::{self, File, TryLockError};
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use clap::Args;
use rove_core::cluster::formation::StoreId;
use rove_server_node::interconnect::pki;
use rove_server_node::storage::formation::{self, FormationFile, FormationFileError};
use rove_server_node::storage::private::write_atomically;
use rove_server_node::tls::{self, Identity, TlsError};
use rove_server_services::address::reachable;
use rove_server_services::config::prepared::AUTHORITY;
use rove_server_services::config::{Config, ConfigError, Source, portable};
use rove_server_services::invitations::{self, AskError, Token, TokenError, Welcome};

use super::site::{CONFIG, Site};
use super::{installed, say};

/// Limit of a file with a token. Nine long addresses need 3 kB.
const TOKEN_BYTES: usize = 64 * 1_024;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server join rove-join-… --dir /etc/rove --host chat2.example
  rove-server join token.txt --dir /etc/rove --host chat2.example
  ssh chat1.example rove-server cluster invite | rove-server join - --dir /etc/rove --host chat2.example

`rove-server cluster invite` on a running node prints the token. The new node gets its number, the
keys and the shared settings. Start it: the cluster then adds it by itself. If this command is
interrupted, run it again with the same token and directory.")]
pub(super) struct JoinArgs {
    /// The token, a file that contains it, or - for standard input. Other users of this machine can
    /// see arguments
    #[arg(value_name = "TOKEN", default_value = "-")]
    token: String,
    #[command(flatten)]
    pub(super) site: Site,
    /// Cluster port of a node to ask, in place of the addresses in the token
    #[arg(long, value_name = "HOST:PORT")]
    address: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum JoinError {
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The argument is not repeated, because it may be most of a token.
    #[error(
        "the token is damaged, or its file cannot be read ({0}); a token is one line that begins with {prefix}",
        prefix = Token::PREFIX
    )]
    NoToken(io::Error),
    #[error("no token was given; pass a line of `rove-server cluster invite`, as an argument or on standard input")]
    EmptyToken,
    #[error("this token is for a restore; pass it to `rove-server restore` with --token")]
    RestoreToken,
    #[error("{0} exists already and may belong to another node; choose another --dir")]
    Exists(PathBuf),
    #[error("{0} has the data of a node, and a node joins with none; move it away, or choose another --dir")]
    NotEmpty(PathBuf),
    #[error("another `rove-server join` is writing to {0}")]
    InUse(PathBuf),
    #[error("--listen and --cluster-listen are both {0}; give each its own port")]
    SamePort(std::net::SocketAddr),
    #[error("cannot write {path}: {source}; check the directory and its permissions, and run the command again")]
    Write { path: PathBuf, source: io::Error },
    #[error(transparent)]
    Store(#[from] FormationFileError),
    #[error("the runtime cannot start: {0}")]
    Runtime(io::Error),
    #[error(transparent)]
    Ask(#[from] AskError),
    #[error("the settings of the cluster cannot be read ({0}); run the command again with the version that it runs")]
    Settings(String),
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Tls(#[from] TlsError),
}

fn failed(path: &Path) -> impl Fn(io::Error) -> JoinError {
    move |source| JoinError::Write { path: path.to_owned(), source }
}

fn step() {
    rove_server_services::kill::step("ROVE_KILL_JOIN_AT");
}

pub(super) fn run(args: &JoinArgs) -> Result<(), JoinError> {
    let site = &args.site;
    let mut token = read_token(&args.token)?;
    if let Some(address) = &args.address {
        token.addresses = vec![address.trim().to_owned()];
    }
    let cluster_listen = site.cluster_listen();
    if cluster_listen == site.listen {
        return Err(JoinError::SamePort(cluster_listen));
    }
    let is_new = |dir: &&Path| !dir.as_os_str().is_empty() && !dir.exists();
    let mut created: Vec<_> = site.dir.ancestors().take_while(is_new).map(Path::to_owned).collect();
    let _lock = lock(&site.dir)?;
    let path = site.dir.join(CONFIG);
    let mark = format!("# Written by `rove-server join` with token {}.\n", token.id());
    let head = format!("{mark}# {}\n", site.flags());
    if path.exists() {
        let text = fs::read_to_string(&path).unwrap_or_default();
        if text.starts_with(&head) {
            return report(site);
        }
        // With the same token, other flags correct the first run.
        if !text.starts_with(&mark) {
            return Err(JoinError::Exists(path));
        }
    }
    let data_dir = installed::data_dir(&site.dir);
    let store = store(&site.dir.join(data_dir), &mut created)?;
    let address = site.cluster_address(cluster_listen);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(JoinError::Runtime)?;
    step();
    let welcome = runtime.block_on(invitations::ask(&token, store, &address)).inspect_err(|error| {
        if matches!(error, AskError::Failed { may_be_claimed: true, .. }) {
            say("if you try again, use the same --dir: the token may belong to it now");
        } else {
            // What cannot be deleted does no harm.
            for path in &created {
                _ = fs::remove_file(path).or_else(|_| fs::remove_dir(path));
            }
        }
    })?;
    let own = settings::Own { site, data_dir, cluster_listen, address };
    let (config, notes) = settings::joined(&welcome, own).map_err(|error| JoinError::Settings(error.to_string()))?;
    write_files(site, &welcome, &config)?;
    let text = portable::text(&config).map_err(JoinError::Settings)?;
    let unfinished = path.with_extension("toml.joining");
    step();
    write_atomically(&unfinished, format!("{head}{text}").as_bytes()).map_err(failed(&unfinished))?;
    Source { file: Some(unfinished.clone()), ..Source::default() }.load()?;
    step();
    if path.exists() {
        set_aside(&path)?;
    }
    fs::rename(&unfinished, &path).and_then(|()| File::open(&site.dir)?.sync_all()).map_err(failed(&path))?;
    step();
    for note in notes {
        say(&format!("note: {note}"));
    }
    report(site)
}

fn read_token(argument: &str) -> Result<Token, JoinError> {
    let read = if argument == "-" && io::stdin().is_terminal() {
        say("paste the token, and press Enter:");
        io::stdin().lines().next().unwrap_or_else(|| Ok(String::new()))
    } else if argument == "-" {
        rove_input::read_all(io::stdin(), TOKEN_BYTES)
    } else if argument.contains(rove_server_services::backup::RESTORE_TOKEN) && !Path::new(argument).is_file() {
        return Err(JoinError::RestoreToken);
    } else if argument.contains(Token::PREFIX) && !argument.contains('/') && !Path::new(argument).is_file() {
        return Ok(argument.parse()?);
    } else {
        rove_input::path(argument).map_err(io::Error::other).and_then(|path| rove_input::read_text(path, TOKEN_BYTES))
    };
    let text = read.map_err(JoinError::NoToken)?;
    if rove_input::trim(&text).is_empty() {
        return Err(JoinError::EmptyToken);
    }
    Ok(text.parse()?)
}

/// Creates the directory, and locks it until the file is dropped.
fn lock(dir: &Path) -> Result<File, JoinError> {
    let file = fs::create_dir_all(dir).and_then(|()| File::open(dir)).map_err(failed(dir))?;
    match file.try_lock() {
        Err(TryLockError::WouldBlock) => Err(JoinError::InUse(dir.to_owned())),
        // Some network file systems cannot lock a directory.
        Ok(()) | Err(TryLockError::Error(_)) => Ok(file),
    }
}

/// Returns the id of the empty data directory. Puts what it creates at the beginning of `created`.
fn store(data_dir: &Path, created: &mut Vec<PathBuf>) -> Result<StoreId, JoinError> {
    let is_own = |name: &str| name.starts_with(formation::NAME) || name == "lost+found";
    let has_data = |entry: fs::DirEntry| !is_own(&entry.file_name().to_string_lossy());
    if fs::read_dir(data_dir).is_ok_and(|entries| entries.flatten().any(has_data)) {
        return Err(JoinError::NotEmpty(data_dir.to_owned()));
    }
    let new = [data_dir.join(formation::NAME), data_dir.to_owned()].into_iter().filter(|path| !path.exists());
    created.splice(..0, new);
    step();
    let made = fs::create_dir_all(data_dir).and_then(|()| File::open(data_dir.join(".."))?.sync_all());
    made.map_err(failed(data_dir))?;
    step();
    match FormationFile::open(data_dir)? {
        (file, record) if record.map.is_none() => Ok(file.store()),
        _ => Err(JoinError::NotEmpty(data_dir.to_owned())),
    }
}

fn write_files(site: &Site, welcome: &Welcome, config: &Config) -> Result<(), JoinError> {
    let dir = &site.dir;
    let authority = site.dir.join(AUTHORITY);
    fs::create_dir_all(&authority).map_err(failed(&authority))?;
    let name = config.cluster.as_ref().map(|cluster| format!("{}\n", cluster.name)).unwrap_or_default();
    for (file, text) in [(pki::CA_KEY, &welcome.ca_key), (pki::CA_CLUSTER, &name), (pki::CA_CERTIFICATE, &welcome.ca)] {
        write(&authority.join(file), text.as_bytes())?;
    }
    let cert = dir.join(&config.tls_cert);
    let key = dir.join(&config.tls_key);
    let pin = Identity::load(&cert, &key).map(|identity| identity.pin()).ok();
    let files = portable::unpack(&welcome.files).map_err(JoinError::Settings)?;
    let has_key =
        files.iter().any(|(name, content)| dir.join(name) == key && fs::read(&key).is_ok_and(|own| own == *content));
    for (name, content) in &files {
        // A certificate for the cluster's key is of an earlier attempt, or the operator's choice.
        if !(has_key && pin.is_some() && dir.join(name) == cert) {
            write(&dir.join(name), content)?;
        }
    }
    step();
    let hosts = if site.hosts.is_empty() { vec![reachable(site.listen)] } else { site.hosts.clone() };
    tls::with_names(&cert, &key, &hosts)?;
    Ok(())
}

/// Writes a file. Another file with this name may be a key that somebody needs, so it is kept.
fn write(path: &Path, content: &[u8]) -> Result<(), JoinError> {
    step();
    if fs::read(path).is_ok_and(|old| old != content) {
        set_aside(path)?;
    }
    write_atomically(path, content).map_err(failed(path))
}

fn set_aside(path: &Path) -> Result<(), JoinError> {
    let mut names = (1..u32::MAX).map(|number| PathBuf::from(format!("{}.old-{number}", path.display())));
    let old = names.find(|old| !old.exists()).unwrap_or_default();
    fs::rename(path, &old).map_err(failed(&old))?;
    say(&format!("note: the former {} is now {}", path.display(), old.display()));
    Ok(())
}

fn report(site: &Site) -> Result<(), JoinError> {
    let path = site.dir.join(CONFIG);
    let config = Source { file: Some(path.clone()), ..Source::default() }.read()?;
    let peers = config.cluster.iter().flat_map(|cluster| &cluster.peers);
    let address =
        peers.filter(|peer| peer.node == config.node_id).map(|peer| peer.address.as_str()).collect::<String>();
    say(&format!(
        "wrote {} for node {}, which the other nodes reach at {address} (UDP)\n\
         the cluster adds the node when you start it with: {}",
        path.display(),
        config.node_id,
        installed::start_command(&site.dir)
    ));
    site.announce(&Identity::load(&config.tls_cert, &config.tls_key)?);
    Ok(())
}
