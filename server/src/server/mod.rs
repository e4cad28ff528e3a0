//! Runs a server: starts all its parts, waits for a signal, and drains it.
//!
//! [`run`] does this in order:
//!
//! 1. Loads the certificates and binds the sockets.
//! 2. Serves HTTP over TCP, so that health checks get an answer from the start.
//! 3. Joins the cluster and starts the node core (`join`).
//! 4. Starts everything that serves clients, peers and the operator ([`Running::start`]).
//! 5. Announces the addresses when the node is ready.
//! 6. After a signal, moves leaders and sessions to other nodes, then stops (`stop`).

mod error;
mod join;
mod listen;
pub(crate) mod logging;
mod notes;
mod notify;
mod open_files;
mod peers;
mod policy;
pub(crate) mod reload;
mod stop;

use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use futures::future::OptionFuture;
use rove_core::cluster::formation::FormationError;
use rove_core::directory::Digest;
use rove_quic::SessionStore;
use rove_quic::config::TLS_SESSIONS;
use rove_server_api::admin::{self, Admin, AdminServer, Remote};
use rove_server_api::edge::{Edge, EdgeConfig, EndpointSecret, Hub, Refusals};
use rove_server_api::http::{
    self, Api, ApiConfig, ApiSlot, EmbeddedPage, Files, Languages, MetricsAccess, TcpTls, TrustedProxies, Web,
};
use rove_server_api::rotation::Rotator;
use rove_server_node::engine::{Node, NodeRunner};
use rove_server_node::interconnect::Interconnect;
use rove_server_node::storage::refusal;
use rove_server_node::storage::space::space_of;
use rove_server_node::tls::{Identity, Served, pin_text};
use rove_server_services::acme::Acme;
use rove_server_services::address::{authority, reachable};
use rove_server_services::backend::webhook;
use rove_server_services::backup::Backups;
use rove_server_services::cluster::{About, Nodes, Waiting};
use rove_server_services::cluster::{Drainer, carry_out_duties};
use rove_server_services::cluster::{MapKeeper, opening, raise, time};
use rove_server_services::config::NotificationLimits;
use rove_server_services::config::{AdminSection, Config, Source, Written};
use rove_server_services::erasure;
use rove_server_services::expiry::Expiry;
use rove_server_services::media::{Buckets, Media};
use rove_server_services::oidc::Issuer;
use rove_server_services::push::{News, Push};
use rove_server_services::release::Release;
use tokio::runtime::{Builder, Runtime};
use tokio::signal::unix::Signal;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub(crate) use error::RunError;
pub(crate) use listen::Announce;

use error::system;
use join::{Joined, join};
use listen::{Listening, bind};
use logging::LogLevel;
use notes::notes;
use reload::{Changeable, ReadConfig, Reloader};
use stop::{Signals, StartWatch};

/// How long the announcement waits for the log. A node that still replays it after that time
/// announces its addresses anyway; `/readyz` reports when it is ready.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long the announcement then waits for the raise of the apply version: several elections.
const OPENS_WITHIN: Duration = Duration::from_secs(20);
/// The file with the secret for QUIC's connection ids and reset tokens. With it, clients notice at
/// once that the node was restarted.
const ENDPOINT_SECRET: &str = "quic.secret";

/// The parts of a start that are not in the configuration.
pub(crate) struct Start {
    pub(crate) ready_file: Option<PathBuf>,
    pub(crate) announce: Announce,
    pub(crate) log: LogLevel,
    /// Reads the configuration again, for a reload.
    pub(crate) read_config: ReadConfig,
    /// What the file had at the start.
    pub(crate) written: Written,
    /// Where changed settings are written.
    pub(crate) source: Source,
    pub(crate) page: EmbeddedPage,
}

/// Runs a node until a signal stops it.
pub(crate) fn run(config: &Config, start: Start) -> Result<(), RunError> {
    let Release { version, commit, .. } = config.release;
    tracing::info!(node = config.node_id, version, commit, data_dir = %config.data_dir.display(), "starting");
    open_files::raise(config.notification_streams);
    if config.rehearsal {
        tracing::info!("this is a rehearsal: the node calls nobody, and ignores the settings of the environment");
    }
    let watchdog = notify::Watchdog::start().map_err(system("the thread for the watchdog cannot start"))?;
    let served = Served::new(Identity::load(&config.tls_cert, &config.tls_key)?);
    if config.development {
        served.shorten_for_browsers();
    }
    let web = web(config, start.page, &served)?;
    let sessions = Arc::new(SessionStore::new(TLS_SESSIONS));
    let quic = served.quic(sessions.clone())?;
    let quic = rove_quic::server_config(quic).map_err(|error| RunError::Quic(error.to_string()))?;
    let tcp_tls = Arc::new(served.tcp()?);
    config.use_proxy()?;
    let gateways = config.push.as_ref().map(rove_server_services::push::gateways).transpose()?;
    let buckets = Buckets::open(&config.media, &config.media.directory(&config.data_dir))?;
    let (udp, tcp) = bind(config.listen_quic, config.listen_https)?;
    let admin = config.admin.as_ref().map(|admin| listen::bind_admin(admin.listen)).transpose()?;
    let acme = acme(config, &served)?;
    let runtime = session_runtime(config.cores()).map_err(system("the runtime cannot start"))?;
    let result = runtime.block_on(async {
        let mut signals = Signals::new().map_err(system("signals cannot be handled"))?;
        // For `rove-server dev`, SIGHUP means that the terminal was closed, and stops the node.
        // Otherwise it is a reload.
        let hangup = if start.announce == Announce::Line { signals.hangup.take() } else { None };
        let shutdown = CancellationToken::new();
        let remote =
            admin.zip(config.admin.as_ref()).map(|(tcp, admin)| remote(tcp, admin, tcp_tls.clone())).transpose()?;
        let tcp_tls = TcpTls { config: tcp_tls, optional_on_loopback: web.plain };
        let waiting = Arc::<Waiting>::default();
        let api = ApiSlot::new(waiting.clone(), api_config(config).metrics);
        let https = Https::start(tcp, api, proxies(config), tcp_tls, shutdown.clone())?;
        let mut interface = admin::Starting::new(config.data_dir.clone(), remote, waiting.clone());
        let start_watch = StartWatch::begin().map_err(system("signals cannot be handled"))?;
        let joined = tokio::select! {
            joined = join(config, &start.source, https.refusals.clone(), &mut interface) => joined?,
            never = notify::while_joining(&waiting) => match never {},
            never = start_watch.pulse() => match never {},
            // Nothing is started that needs a drain.
            () = signals.next() => return Ok(()),
        };
        drop(start_watch);
        refusal::forget(&config.data_dir);
        let Joined { hub, news, changes, node, runner, cluster } = joined;
        let (transport, connected) = match cluster {
            Some(cluster) => (Some(cluster.transport), Some((cluster.members, cluster.runner, cluster.replicas))),
            None => (None, None),
        };
        let keeper = connected.as_ref().map(|(members, ..)| members.keeper().clone());
        opening::close_until_raised(&node);
        let push = gateways.zip(news);
        let clients = Clients { quic, sessions, udp, https, served, acme, web };
        let disk_reserve = Arc::new(AtomicU64::new(config.disk_reserve << 20));
        let media = Media::new(node.clone(), transport.clone(), changes, config, disk_reserve.clone(), buckets);
        let parts =
            Parts { hub, push, node, media, disk_reserve, transport, keeper, clients, interface, hangup, shutdown };
        let running = Running::start(config, start, parts)?;
        watchdog.watch(&running.nodes);
        if let Some((members, ..)) = &connected {
            members.running(running.for_peers.clone());
        }
        let result = running.until_stopped(runner, signals).await;
        if let Some((_, cluster, _replicas)) = connected {
            cluster.stop().await;
        }
        result
    });
    // Does not wait for password hashes in progress: their clients are disconnected.
    runtime.shutdown_background();
    match &result {
        // Also a node that was stopped while it waited for its cluster has opened its data.
        Ok(()) => refusal::forget(&config.data_dir),
        Err(error) if error.is_about_stored_data() => {
            refusal::record(&config.data_dir, config.node(), error.to_string());
        }
        Err(_) => {}
    }
    result
}

fn session_runtime(cores: usize) -> std::io::Result<Runtime> {
    let mut builder = Builder::new_multi_thread();
    // Tokio reads this variable only if the program sets no number.
    if std::env::var_os("TOKIO_WORKER_THREADS").is_none() {
        builder.worker_threads(rove_server_node::engine::layout::session_threads(cores));
    }
    builder.enable_all().build()
}

/// The parts that [`Running::start`] connects.
struct Parts {
    hub: Arc<Hub>,
    push: Option<(rove_push::Gateways, Arc<News>)>,
    node: Node,
    media: Media,
    /// `disk_reserve` in bytes.
    disk_reserve: Arc<AtomicU64>,
    transport: Option<Interconnect>,
    keeper: Option<Arc<MapKeeper>>,
    clients: Clients,
    interface: admin::Starting,
    hangup: Option<Signal>,
    shutdown: CancellationToken,
}

/// The ports for clients, and what they serve.
struct Clients {
    quic: quinn::ServerConfig,
    sessions: Arc<SessionStore>,
    udp: UdpSocket,
    https: Https,
    served: Arc<Served>,
    acme: Option<Arc<Acme>>,
    web: Web,
}

/// HTTP over TCP. It starts before the node joins its cluster, which may take long, so that health
/// checks get an answer.
struct Https {
    address: SocketAddr,
    api: ApiSlot,
    refusals: Arc<Refusals>,
    task: JoinHandle<()>,
}

impl Https {
    fn start(
        tcp: TcpListener,
        api: ApiSlot,
        proxies: TrustedProxies,
        tls: TcpTls,
        shutdown: CancellationToken,
    ) -> Result<Self, RunError> {
        let address = tcp.local_addr().map_err(system("the TCP socket has no address"))?;
        let tcp = tokio::net::TcpListener::from_std(tcp).map_err(system("the TCP socket cannot be used"))?;
        let refusals = Arc::<Refusals>::default();
        let task = tokio::spawn(http::serve_tcp(tcp, proxies, tls, api.router(), refusals.clone(), shutdown));
        Ok(Self { address, api, refusals, task })
    }
}

/// Returns the admin interface for other machines. Its address is in the log, because port 0 picks
/// a free port.
fn remote(tcp: TcpListener, admin: &AdminSection, tls: Arc<rustls::ServerConfig>) -> Result<Remote, RunError> {
    let listener = tokio::net::TcpListener::from_std(tcp).map_err(system("the TCP socket cannot be used"))?;
    let address = listener.local_addr().map_err(system("the TCP socket has no address"))?;
    tracing::info!(%address, "the admin interface accepts requests with a key");
    Ok(Remote { listener, tls, token_file: admin.token_file.clone() })
}

/// Returns the description of this node for clients and peers. It listens at `quic`.
fn about(config: &Config, quic: SocketAddr, own: Digest, others: &[Digest]) -> About {
    let address =
        if config.advertise.is_empty() { authority(&reachable(quic), quic.port()) } else { config.advertise.clone() };
    About {
        address,
        region: config.region.clone(),
        pins: std::iter::once(&own).chain(others).copied().map(pin_text).collect(),
        full_sessions: config.max_connections,
        version: config.release.version,
        commit: config.release.commit,
    }
}

fn acme(config: &Config, served: &Arc<Served>) -> Result<Option<Arc<Acme>>, RunError> {
    let Some(section) = &config.acme else { return Ok(None) };
    Ok(Some(Acme::open(config, section, served.clone(), listen::bind_acme(section.listen)?)))
}

fn proxies(config: &Config) -> TrustedProxies {
    TrustedProxies::new(config.trusted_proxies.clone()).with_forwarding(config.forwarding_proxies.clone())
}

fn endpoint_secret(config: &Config) -> Result<EndpointSecret, RunError> {
    let path = config.data_dir.join(ENDPOINT_SECRET);
    let secret = EndpointSecret::load_or_make(&path).map_err(|source| RunError::EndpointSecret { path, source })?;
    Ok(secret.with_server_id(config.server_id()))
}

fn web(config: &Config, page: EmbeddedPage, served: &Arc<Served>) -> Result<Web, RunError> {
    let dir = &config.web_dir;
    let mut files = if !config.web_chat {
        Files::default()
    } else if dir.as_os_str().is_empty() {
        Files::embedded(page)
    } else {
        Files::read(dir).map_err(|source| RunError::WebDir { path: dir.clone(), source })?
    };
    let mut languages = Languages::default();
    if config.web_chat {
        languages = Languages::read(&config.web_languages_dir)?;
        languages.add_to(&mut files);
    }
    let is_not_built = config.web_chat && files.is_empty();
    if is_not_built {
        tracing::warn!("{}", Web::NOT_BUILT);
    }
    let origins = config.web_origins.clone();
    let certificate = Some(served.clone());
    Ok(Web { files: files.into(), languages, is_not_built, origins, plain: config.development, certificate })
}

fn api_config(config: &Config) -> ApiConfig {
    ApiConfig {
        sign_ups: config.accounts.sign_up,
        first_admin_link: config.accounts.first_admin_link(),
        erase_after_days: config.accounts.erase_after_days,
        key_reset_needs_proof: config.key_reset_needs_proof,
        metrics: match &config.admin {
            Some(admin) if admin.public_metrics => MetricsAccess::Public,
            _ if config.development => MetricsAccess::Public,
            _ => MetricsAccess::Token(config.metrics_token_file.clone()),
        },
        rate_limits: config.accounts.rate_limits,
        hashes: config.accounts.hashes(),
        lifetimes: config.accounts.lifetimes(),
        notifications: NotificationLimits {
            streams: config.notification_streams.min(open_files::max_streams()),
            ..config.notifications()
        },
    }
}

fn edge_config(
    config: &Config,
    api: &Api,
    nodes: Arc<Nodes>,
    sessions: Arc<SessionStore>,
    push: Option<Arc<Push>>,
    media: Media,
) -> Result<EdgeConfig, RunError> {
    Ok(EdgeConfig {
        max_websockets: open_files::max_websockets(),
        secret: Some(endpoint_secret(config)?),
        nodes: Some(nodes),
        sessions: Some(sessions),
        push,
        checks: Some(api.checks().clone()),
        uploads: Some(Arc::new(media)),
        ..edge_limits(config)
    })
}

/// Returns the settings of the edge that a reload changes.
fn edge_limits(config: &Config) -> EdgeConfig {
    EdgeConfig {
        max_connections: config.max_connections,
        max_per_address: config.max_connections_per_address,
        search_concurrency: config.accounts.searches(),
        consents: config.accounts.consent,
        sign_ups: config.accounts.sign_up,
        key_reset_needs_proof: config.key_reset_needs_proof,
        lifetimes: config.accounts.lifetimes(),
        drain: Duration::from_secs(config.drain_s),
        ..EdgeConfig::default()
    }
}

/// Returns the background work on the cluster and its logs.
fn upkeep(
    config: &Config,
    api: &Api,
    nodes: &Arc<Nodes>,
    keeper: Option<&Arc<MapKeeper>>,
    disk_reserve: Arc<AtomicU64>,
    shutdown: &CancellationToken,
) -> impl Future<Output = ()> + use<> {
    let node = nodes.node();
    let dir = config.data_dir.clone();
    let duties = carry_out_duties(nodes.clone(), disk_reserve, move || space_of(&dir), shutdown.clone());
    let raising = raise(node.clone(), keeper.cloned(), shutdown.clone());
    let opening = opening::open(node.clone(), shutdown.clone());
    let erasing = erasure::watch(node.clone(), config.erase_within(), shutdown.clone());
    let timing = time::watch(node.clone(), shutdown.clone());
    let auditing = api.audit().clone().start(&config.data_dir, shutdown.clone());
    let telling = (!config.rehearsal).then(|| webhook::watch(node.clone(), api.hooks().clone(), shutdown.clone()));
    let purging =
        shutdown.clone().run_until_cancelled_owned(admin::purge::plans::run_due(node.clone(), api.audit().clone()));
    let noting = shutdown.clone().run_until_cancelled_owned(rove_server_api::insight::note_elections(node.clone()));
    async {
        _ = tokio::join!(
            duties,
            raising,
            opening,
            erasing,
            purging,
            noting,
            timing,
            auditing,
            OptionFuture::from(telling)
        );
    }
}

/// A server that accepts clients.
struct Running {
    node: Node,
    nodes: Arc<Nodes>,
    drainer: Arc<Drainer>,
    edge: Edge,
    http: JoinHandle<()>,
    /// Background tasks, such as the health checks of the other nodes.
    watching: JoinHandle<()>,
    /// The cluster membership; `None` on a single node.
    keeper: Option<Arc<MapKeeper>>,
    /// Has the parts that answer other nodes.
    for_peers: Admin,
    api: Api,
    admin: Option<AdminServer>,
    listening: Arc<Listening>,
    /// Cancelled to reject new connections and end all others.
    shutdown: CancellationToken,
}

impl Running {
    fn start(file: &Config, start: Start, parts: Parts) -> Result<Self, RunError> {
        let Parts { hub, push, node, media, disk_reserve, transport, keeper, clients, interface, hangup, shutdown } =
            parts;
        let Clients { quic, sessions, udp, https, served, acme, web } = clients;
        let policy = if file.development { Arc::default() } else { node.policy() };
        let config = &start.written.policy.in_force(file, &policy);
        hub.set_policy(config.policy.into());
        node.set_keep_days(config.keep_days);
        let quic_address = udp.local_addr().map_err(system("the UDP socket has no address"))?;
        let about = about(config, quic_address, served.current().pin_digest(), &[]);
        let nodes = Nodes::new(node.clone(), about, hub.stats().counts_sessions(), Arc::default(), transport.clone());
        nodes.set_settings(&rove_server_services::config::keys(config));
        let backups = Backups::new(node.clone(), media.clone(), transport.clone(), config);
        nodes.set_notes(notes(node.clone(), media.clone(), backups.clone(), acme.clone(), transport.clone()));
        let (push, pushing) = push
            .zip(config.push.as_ref())
            .map(|((gateways, news), config)| {
                Push::start(&gateways, config, node.clone(), hub.clone(), hub.published().clone(), news, &shutdown)
            })
            .unzip();
        let issuer = config.oidc.clone().map(Issuer::new).transpose().map_err(RunError::Oidc)?;
        let has_plain_page = web.plain && !web.files.read().is_empty();
        let api = Api::new(nodes.clone(), hub.clone(), media.clone(), push.clone(), issuer, web, api_config(config));
        let api = api.map_err(|_| RunError::Randomness)?;
        let upkeep = upkeep(config, &api, &nodes, keeper.as_ref(), disk_reserve.clone(), &shutdown);
        let router = http::router(api.clone());
        let edge_config = edge_config(config, &api, nodes.clone(), sessions, push.clone(), media.clone())?;
        let h3 = http::h3_server(router.clone());
        let edge = Edge::start(edge_config, hub.clone(), node.clone(), &quic, udp, h3, shutdown.clone())
            .map_err(system("the UDP socket cannot be used"))?;
        https.api.fill(proxies(config).before(router, hub.stats().clone()).layer(axum::Extension(edge.entrance())));
        let expiry = Expiry::new(node.clone(), served.clone(), transport.clone());
        let renewing =
            acme.clone().map(|it| it.watch(node.clone(), transport.clone(), expiry.clone(), shutdown.clone()));
        let expiring = futures::future::join(expiry.clone().watch(shutdown.clone()), OptionFuture::from(renewing));
        let drainer = Arc::new(Drainer::new(nodes.clone(), Duration::from_secs(config.drain_s)));
        let backing_up = backups.clone().watch(nodes.clone(), shutdown.clone());
        let repairing = media.clone().watch(shutdown.clone());
        let members =
            keeper.clone().map(|keeper| keeper.watch(nodes.clone(), media.clone(), drainer.clone(), shutdown.clone()));
        let Start { ready_file, announce, log, read_config, written, source, .. } = start;
        let inviter = join::inviter(config, &source, &nodes, keeper.as_ref(), api.audit().clone());
        let inviting = OptionFuture::from(inviter.clone().map(|inviter| inviter.watch(shutdown.clone())));
        let listening = Arc::new(Listening {
            quic: quic_address,
            https: https.address,
            nodes: nodes.clone(),
            ready_file,
            announce,
            has_plain_page,
            announced: AtomicBool::new(false),
        });
        let changeable = Changeable {
            served: served.clone(),
            acme: acme.clone(),
            cluster: transport,
            api: api.clone(),
            edge: edge.limits(),
            hub,
            drainer: drainer.clone(),
            disk_reserve,
            backups: backups.clone(),
            expiry,
            log,
            listening: listening.clone(),
        };
        let reloader = Reloader::new(read_config, source, file.clone(), written, changeable);
        let following = reloader.clone().follow_policy(shutdown.clone());
        let reloading = futures::future::join(reloader.clone().watch(hangup, shutdown.clone()), following);
        let rotator =
            Rotator::new(api.clone(), nodes.clone(), served, reloader.clone(), inviter.clone(), backups.clone());
        let rotating = rotator.clone().watch(shutdown.clone());
        let optional = futures::future::join3(inviting, OptionFuture::from(members), OptionFuture::from(pushing));
        let watching = tokio::spawn(async {
            _ = tokio::join!(upkeep, expiring, reloading, repairing, backing_up, rotating, optional);
        });
        let admin = Admin {
            nodes: nodes.clone(),
            drainer: drainer.clone(),
            keeper: keeper.clone(),
            inviter: inviter.clone(),
            push,
            media,
            backups,
            acme,
            reload: reloader,
            rotator,
            api,
        };
        let api = admin.api.clone();
        let http = https.task;
        let for_peers = admin.clone();
        let admin = interface.serve(admin);
        Ok(Self { node, nodes, drainer, edge, http, watching, keeper, for_peers, api, admin, listening, shutdown })
    }

    /// Serves until a signal arrives, then drains the node. Returns an error if the node has to
    /// stop.
    async fn until_stopped(self, mut runner: NodeRunner, mut signals: Signals) -> Result<(), RunError> {
        tokio::select! {
            fatal = runner.failed() => return Err(RunError::failed(fatal)),
            () = signals.next() => return self.drain(runner, signals).await,
            why = self.permanently_excluded() => return self.leave(why, runner, signals).await,
            () = self.ready() => {}
        }
        self.listening.announce()?;
        tokio::select! {
            never = self.explain_first_sign_up() => match never {},
            never = notify::while_serving(&self.nodes) => match never {},
            fatal = runner.failed() => Err(RunError::failed(fatal)),
            () = signals.next() => self.drain(runner, signals).await,
            why = self.permanently_excluded() => self.leave(why, runner, signals).await,
        }
    }

    /// Logs how the first person gets in, if nobody can yet. The log has no code, because many
    /// people read logs.
    async fn explain_first_sign_up(&self) -> std::convert::Infallible {
        if self.api.awaits_first_invitation().await {
            tracing::info!("there is no account yet; `rove-server admin invite` prints a code for the first signup");
        }
        std::future::pending().await
    }

    /// Waits until the cluster no longer admits this node.
    async fn permanently_excluded(&self) -> FormationError {
        match &self.keeper {
            Some(keeper) => keeper.permanently_excluded().await,
            None => std::future::pending().await,
        }
    }

    /// Drains the node as after a signal, then returns the reason.
    async fn leave(self, why: FormationError, runner: NodeRunner, signals: Signals) -> Result<(), RunError> {
        self.drain(runner, signals).await?;
        Err(RunError::NotAdmitted(why))
    }

    async fn ready(&self) {
        // If the node stops instead, `ready` returns too, and the caller reports it.
        if tokio::time::timeout(TIMEOUT, self.node.ready()).await.is_err() {
            tracing::warn!("the node is still catching up; /readyz reports when it is ready");
        } else if tokio::time::timeout(OPENS_WITHIN, self.node.opened()).await.is_err() {
            tracing::warn!("the node still waits for the apply version; /readyz reports when it is ready");
        }
    }
}
