//! The node's side of the admin socket.

use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ::http::StatusCode;
use axum::extract::{self, State};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use rove_protocol::ids::{DeviceId, NodeId, PartitionId};
use rove_server_node::engine::Node;
use rove_server_services::acme::Acme;
use rove_server_services::backup::Backups;
use rove_server_services::cluster::MapKeeper;
use rove_server_services::cluster::change::{Change, ChangeRefused, What};
use rove_server_services::cluster::opening::why_closed;
use rove_server_services::cluster::spread::Spread;
use rove_server_services::cluster::{DrainProgress, Drainer};
use rove_server_services::cluster::{Nodes, TransferError};
use rove_server_services::invitations::Inviter;
use rove_server_services::media::{Media, MediaStatus};
use rove_server_services::push::{Push, Tested};
use tokio::net::UnixListener;
use tokio::task::{AbortHandle, JoinHandle};
use tokio_util::sync::CancellationToken;

use super::access::{KnownKeys, authorize};
use super::accounts;
use super::backup;
use super::bots;
use super::hooks;
use super::import;
use super::log::RISE;
use super::purge;
use super::push::{PushStatus, PushTested, TestPush};
use super::reports;
use super::status::Status;
use super::{Drain, Failure, Reload, Reloaded, Remote, SOCKET, SettingRefused, Settings, TransferLeader};
use crate::http::{self, Api};
use crate::rotation::Rotator;
use crate::routing::{get, post, put};

/// The beginnings of the routes that work beside a hanging disk.
const WITHOUT_DISK: [&str; 8] = [
    "/metrics",
    "/v1/alive",
    "/v1/drain",
    "/v1/push",
    "/v1/reload",
    "/v1/settings",
    "/v1/status",
    "/v1/transfer-leader",
];
/// The beginnings of the routes that work while the node is closed for clients. With them, the
/// operator finds and ends what holds up the raise, or saves the data.
const WHILE_CLOSED: [&str; 14] = [
    "/metrics",
    "/v1/accept-time",
    "/v1/acme",
    "/v1/alive",
    "/v1/audit",
    "/v1/backup",
    "/v1/cluster",
    "/v1/drain",
    "/v1/media",
    "/v1/members",
    "/v1/reload",
    "/v1/settings",
    "/v1/status",
    "/v1/transfer-leader",
];
/// How long an operation of the disk may take before the other requests fail. An import outlasts
/// shorter stalls, and a command waits twice as long.
const HANGS_AFTER: Duration = Duration::from_secs(10);

/// The parts of the node that the handlers use.
#[derive(Clone)]
pub struct Admin {
    pub nodes: Arc<Nodes>,
    pub drainer: Arc<Drainer>,
    pub keeper: Option<Arc<MapKeeper>>,
    pub inviter: Option<Arc<Inviter>>,
    pub push: Option<Arc<Push>>,
    pub media: Media,
    pub backups: Arc<Backups>,
    pub acme: Option<Arc<Acme>>,
    pub reload: Arc<dyn Reload>,
    pub rotator: Arc<Rotator>,
    pub api: Api,
}

impl Admin {
    /// Returns the keeper, unless this node is alone with a closed cluster port.
    fn cluster(&self) -> Option<&MapKeeper> {
        self.keeper.as_deref().filter(|keeper| keeper.is_open())
    }
}

/// The admin socket, and the tasks that serve the interface.
#[derive(Debug)]
pub struct AdminServer {
    path: PathBuf,
    tasks: Vec<JoinHandle<()>>,
    stop: CancellationToken,
}

/// Serves the admin socket in `data_dir`, and `remote` if it is given.
///
/// # Errors
/// The socket cannot be created, for example because its path is too long.
pub(super) fn start(
    data_dir: &Path,
    router: Router,
    remote: Option<Remote>,
    keys: Arc<KnownKeys>,
) -> io::Result<AdminServer> {
    let stop = CancellationToken::new();
    let path = data_dir.join(SOCKET);
    let listener = bind(&path)?;
    let remote = remote.map(|remote| remote.serve(router.clone(), keys, stop.clone()));
    let stopped = stop.clone().cancelled_owned();
    let local = tokio::spawn(async move {
        if let Err(error) = axum::serve(listener, router).with_graceful_shutdown(stopped).await {
            tracing::error!(%error, "the admin socket failed");
        }
    });
    Ok(AdminServer { path, tasks: remote.into_iter().chain([local]).collect(), stop })
}

/// Binds the socket so that no other user can connect at any moment: it gets its final name only
/// after its mode is set.
fn bind(path: &Path) -> io::Result<UnixListener> {
    // Sockets of an earlier process. The lock of the data directory guarantees that no other
    // process uses them.
    let new = path.with_extension("new");
    for old in [&new, path] {
        match std::fs::remove_file(old) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
    }
    let listener = UnixListener::bind(&new)?;
    std::fs::set_permissions(&new, std::fs::Permissions::from_mode(0o600))?;
    std::fs::rename(&new, path)?;
    Ok(listener)
}

impl AdminServer {
    /// Finishes the requests in progress, and removes the socket.
    pub async fn stop(self) {
        self.stop.cancel();
        // A request that does not end must not delay the shutdown.
        let aborts: Vec<_> = self.tasks.iter().map(JoinHandle::abort_handle).collect();
        let ended = futures::future::join_all(self.tasks);
        if tokio::time::timeout(Duration::from_secs(1), ended).await.is_err() {
            aborts.iter().for_each(AbortHandle::abort);
        }
        // If this fails, the next start removes the socket.
        let _ = std::fs::remove_file(&self.path);
    }
}

pub(super) fn router(admin: Admin) -> Router {
    let api = admin.api.clone();
    let nodes = admin.nodes.clone();
    let accounts = accounts::router(admin.api.clone());
    let reports = reports::router(admin.api.clone());
    let metrics = http::metrics_router(admin.api.clone());
    let import = import::router(admin.api.node().clone(), admin.media.clone(), admin.api.hub().clone());
    let purge = purge::router(admin.api.node().clone());
    Router::new()
        .route("/v1/status", get(status))
        .route("/v1/alive", get(alive))
        .route("/v1/transfer-leader", post(transfer_leader))
        .route("/v1/drain", get(progress).merge(post(drain)))
        .route("/v1/members", get(members).merge(post(change_members)))
        .route("/v1/spread", get(spread_status).merge(post(spread)))
        .route("/v1/reload", post(reload))
        .route("/v1/accept-time", post(accept_time))
        .route("/v1/acme/renew", get(renewal).merge(post(renewal)))
        .route("/v1/settings", get(settings))
        .route("/v1/settings/{key}", put(set))
        .route("/v1/media", get(media))
        .route("/v1/media/check", post(check_media))
        .route("/v1/push", get(push))
        .route("/v1/push/test", post(test_push))
        .merge(backup::router())
        .merge(super::invitations::router())
        .merge(super::rotation::router())
        .merge(super::holds::router())
        .merge(purge::plans::router())
        .merge(bots::router())
        .merge(super::lag::router())
        .merge(hooks::router())
        .merge(super::keys::router())
        .fallback(|| async {
            failure(StatusCode::NOT_FOUND, "unknown request; use the rove-server version that the node runs")
        })
        .with_state(admin)
        .merge(accounts)
        .merge(reports)
        .merge(metrics)
        .merge(import)
        .merge(purge)
        .merge(super::groups::router(api.clone()))
        .merge(super::exports::router(api.clone()))
        .merge(super::insight::router(api.clone()))
        .merge(super::audit::router(api.clone()))
        .layer(middleware::from_fn_with_state(api.node().clone(), unless_closed))
        .layer(middleware::from_fn_with_state(nodes, unless_hanging))
        .layer(middleware::from_fn(authorize))
        .layer(middleware::from_fn_with_state(api.audit().clone(), super::recorder::record))
        .layer(middleware::from_fn(log_change))
}

/// Holds a request until the node is open, and refuses it if that takes long.
async fn unless_closed(State(node): State<Node>, request: extract::Request, next: Next) -> Response {
    let must_wait = !WHILE_CLOSED.iter().any(|path| request.uri().path().starts_with(path));
    if must_wait && tokio::time::timeout(RISE, node.opened()).await.is_err() {
        return failure(StatusCode::SERVICE_UNAVAILABLE, format!("this node is not ready: {}", why_closed(&node)));
    }
    next.run(request).await
}

/// Ends a request that waits for a hanging disk, and names the disk.
async fn unless_hanging(State(nodes): State<Arc<Nodes>>, request: extract::Request, next: Next) -> Response {
    if WITHOUT_DISK.iter().any(|path| request.uri().path().starts_with(path)) {
        return next.run(request).await;
    }
    if let Some(why) = nodes.why_hanging(HANGS_AFTER) {
        return failure(StatusCode::SERVICE_UNAVAILABLE, format!("{why}; try another node"));
    }
    let why = tokio::select! {
        why = nodes.until_hanging(HANGS_AFTER) => why,
        response = next.run(request) => match nodes.why_hanging(Duration::ZERO) {
            // The handler would blame the leader, whose entries this node cannot apply.
            Some(why) if response.status() == StatusCode::SERVICE_UNAVAILABLE => why,
            _ => return response,
        },
    };
    let advice = "a change may have taken effect all the same: check that at another node";
    failure(StatusCode::SERVICE_UNAVAILABLE, format!("{why}; {advice}"))
}

/// Logs what operators change. Bodies are left out, because responses contain codes.
async fn log_change(request: extract::Request, next: Next) -> Response {
    let method = request.method().clone();
    let path = request.uri().path().to_owned();
    let response = next.run(request).await;
    if !method.is_safe() {
        tracing::info!(path, status = response.status().as_u16(), "request of an operator");
    }
    response
}

pub(super) fn failure(status: StatusCode, error: impl Into<String>) -> Response {
    (status, Json(Failure { error: error.into() })).into_response()
}

/// Returns the answer to a request without a result.
pub(super) fn done(result: Result<(), String>) -> Response {
    result.map_or_else(|error| failure(StatusCode::CONFLICT, error), |()| StatusCode::NO_CONTENT.into_response())
}

async fn accept_time(State(admin): State<Admin>) -> Response {
    let node = admin.nodes.node().clone();
    if !node.clock().accept() {
        let why = "the node does not follow this machine's clock: it differs from the other nodes, or has just been \
                   set. Check the clock, and try again in a minute";
        return failure(StatusCode::CONFLICT, why);
    }
    let saved = tokio::task::spawn_blocking(move || node.clock().save()).await;
    done(saved.unwrap_or_else(|error| Err(error.into())).map_err(|error| error.to_string()))
}

async fn renewal(State(admin): State<Admin>, method: ::http::Method) -> Response {
    let Some(acme) = &admin.acme else {
        return failure(
            StatusCode::CONFLICT,
            "this node has no [acme]; replace tls_cert, and run `rove-server reload`",
        );
    };
    if !method.is_safe() {
        acme.renew_now();
    }
    Json(acme.renewal()).into_response()
}

async fn media(State(admin): State<Admin>) -> Json<MediaStatus> {
    Json(admin.media.status())
}

async fn check_media(State(admin): State<Admin>) -> Json<MediaStatus> {
    admin.media.begin_check();
    Json(admin.media.status())
}

async fn settings(State(admin): State<Admin>) -> Json<Settings> {
    Json(admin.reload.settings())
}

async fn set(
    State(admin): State<Admin>,
    extract::Path(key): extract::Path<String>,
    extract::RawQuery(query): extract::RawQuery,
    Json(value): Json<toml::Value>,
) -> Response {
    reloaded(admin.reload.set(key, value, has_pair(query, "erase=true")).await)
}

fn has_pair(query: Option<String>, wanted: &str) -> bool {
    query.is_some_and(|query| query.split('&').any(|pair| pair == wanted))
}

/// With `?fresh=true`, the node asks all other nodes first.
async fn status(State(admin): State<Admin>, extract::RawQuery(query): extract::RawQuery) -> Json<Status> {
    let is_fresh = has_pair(query, "fresh=true");
    let seen = if is_fresh { admin.nodes.seen_afresh().await } else { admin.nodes.seen() };
    let members = admin.cluster().map(|keeper| keeper.status(admin.nodes.node()));
    let mut status = Status::new(
        &admin.nodes,
        &seen,
        admin.drainer.progress(),
        members,
        admin.cluster().and_then(MapKeeper::map).as_ref(),
    );
    status.warnings.extend(admin.backups.stopped());
    status.warnings.extend(super::rotation::warnings(&admin.nodes.node().policy().keys));
    let is_up = |node| seen.iter().any(|seen| seen.node == node && seen.state() != "unreachable");
    status.warnings.extend(admin.backups.without_journal(is_up));
    let backup_node = admin.backups.writer().filter(|node| is_up(*node)).map(|node| node.0);
    Json(Status { backup: admin.backups.status().ok(), backup_node, ..status })
}

async fn alive(State(admin): State<Admin>) -> Response {
    match admin.nodes.why_not_alive() {
        None => StatusCode::NO_CONTENT.into_response(),
        Some(why) => failure(StatusCode::SERVICE_UNAVAILABLE, why),
    }
}

async fn transfer_leader(State(admin): State<Admin>, Json(body): Json<TransferLeader>) -> Response {
    match admin.nodes.hand_over(PartitionId(body.partition), NodeId(body.node)).await {
        Ok(()) => StatusCode::NO_CONTENT.into_response(),
        Err(error) => {
            let status = match error {
                TransferError::UnknownPartition(_) | TransferError::UnknownNode { .. } => StatusCode::NOT_FOUND,
                TransferError::NoLeader(_) | TransferError::Refused(_) => StatusCode::CONFLICT,
            };
            failure(status, error.to_string())
        }
    }
}

async fn reload(State(admin): State<Admin>) -> Response {
    reloaded(admin.reload.reload().await)
}

fn reloaded(result: Result<Reloaded, SettingRefused>) -> Response {
    match result {
        Ok(reloaded) => Json(reloaded).into_response(),
        Err(error @ SettingRefused::Invalid(_)) => failure(StatusCode::UNPROCESSABLE_ENTITY, error.to_string()),
        Err(error @ SettingRefused::Unconfirmed) => failure(StatusCode::CONFLICT, error.to_string()),
        Err(error @ SettingRefused::Unavailable(_)) => failure(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
    }
}

async fn push(State(admin): State<Admin>) -> Json<PushStatus> {
    Json(PushStatus::of(admin.push.as_deref()))
}

async fn test_push(State(admin): State<Admin>, Json(body): Json<TestPush>) -> Response {
    let Some(push) = &admin.push else {
        let text = "push notifications are not configured: see [push] in docs/operating/push.md";
        return failure(StatusCode::CONFLICT, text);
    };
    match push.test(DeviceId(body.device)).await {
        Ok(Tested { service, delivered, answer }) => {
            Json(PushTested { service: service.name().to_owned(), delivered, answer }).into_response()
        }
        Err(error) => failure(StatusCode::CONFLICT, error),
    }
}

async fn progress(State(admin): State<Admin>) -> Json<DrainProgress> {
    Json(admin.drainer.progress())
}

async fn drain(State(admin): State<Admin>, Json(body): Json<Drain>) -> Response {
    if body.undo {
        admin.drainer.undo();
    } else if let Err(error) = admin.drainer.begin(body.force).await {
        return failure(StatusCode::CONFLICT, error.to_string());
    }
    Json(admin.drainer.progress()).into_response()
}

async fn members(State(admin): State<Admin>) -> Response {
    match admin.cluster() {
        Some(keeper) => Json(keeper.status(admin.nodes.node())).into_response(),
        None => failure(StatusCode::CONFLICT, ChangeRefused::Alone.to_string()),
    }
}

async fn change_members(State(admin): State<Admin>, Json(change): Json<Change>) -> Response {
    if change.what == What::Remove && !change.force && admin.backups.writer() == Some(NodeId(change.node)) {
        return changed(Err::<(), _>(ChangeRefused::WritesBackups(NodeId(change.node))));
    }
    changed(match admin.cluster() {
        Some(keeper) => keeper.change(&change, &admin.nodes).await,
        None => Err(ChangeRefused::Alone),
    })
}

async fn spread_status(State(admin): State<Admin>) -> Response {
    changed(admin.cluster().ok_or(ChangeRefused::Alone).and_then(|keeper| keeper.spread_status(&admin.nodes)))
}

async fn spread(State(admin): State<Admin>, Json(spread): Json<Spread>) -> Response {
    changed(match admin.cluster() {
        Some(keeper) => keeper.spread(spread, &admin.nodes).await,
        None => Err(ChangeRefused::Alone),
    })
}

fn changed(result: Result<impl serde::Serialize, ChangeRefused>) -> Response {
    match result {
        Ok(status) => Json(status).into_response(),
        Err(error) => {
            let status = match error {
                ChangeRefused::Directory(_) => StatusCode::SERVICE_UNAVAILABLE,
                _ => StatusCode::CONFLICT,
            };
            failure(status, error.to_string())
        }
    }
}
