//! Checks the key of a request, records the request, and provides its backend to the handler.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use axum::extract::{FromRequestParts, Request, State};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use http::request::Parts;
use rove_core::command::Actor;
use rove_core::directory::backends::{AppKeyRow, Scope};
use rove_core::directory::{Digest, DirectoryError, DirectoryRead};
use rove_protocol::ids::AccountId;
use rove_protocol::registry::ErrorCode;
use rove_server_node::engine::Node;
use rove_server_node::limits::AccountLimits;
use rove_server_node::metrics::causes::Cause;
use rove_server_services::audit::{AuditKind, Trace};
use rove_server_services::secrets::{KEY_PREFIX, digest_of};

use super::keys::KeyOwner;
use crate::http::api::{Api, Peer};
use crate::http::error::ApiError;
use crate::http::extract::{active, bearer};
use crate::http::files::plain;
use crate::http::{admitted, admitted_within, request};

/// Limit of a body, in bytes. It holds an avatar, or a message with every character escaped.
const BODY: usize = 256 * 1_024;
/// Limit of a file, in bytes. It is in memory twice while it is encrypted.
pub(super) const FILE: usize = 25 << 20;
/// Limit of a batch of imported messages, in bytes.
const BATCH: usize = 1 << 20;
/// Time limit for a handler: the longest wait for events, and 15 s. Proxies usually wait 60 s.
const DEADLINE: Duration = Duration::from_secs(45);

/// What the requests of a route carry, which decides their limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Load {
    Json,
    Piece,
    Batch,
    File,
}

/// The backend that sends a request.
#[derive(Clone)]
pub(super) struct Backend {
    pub(super) api: Api,
    /// The bot with its only device, which all of its keys share.
    pub(super) actor: Actor,
    pub(super) key: AppKeyRow,
    handle: String,
    /// `None` if the audit log leaves the request out.
    trace: Option<Arc<Trace>>,
    /// True once this request has made a linearizable read of the directory. One is enough.
    has_caught_up: Arc<AtomicBool>,
    /// True if this backend reads the local replicas, which may lag. See [`Backend::with_stale_reads`].
    pub(super) allows_stale_reads: bool,
}

pub(super) async fn guard(
    State((api, scope, load)): State<(Api, Scope, Load)>,
    Peer(from): Peer,
    request: Request,
    next: Next,
) -> Response {
    let (mut head, body) = request.into_parts();
    let mut backend = match admitted(&api, from, Backend::of(&api, &head)).await {
        Ok(backend) => backend,
        Err(error) => {
            if error.status().is_client_error() {
                let key = key_of(&head).as_ref().map(AppKeyRow::id_of);
                api.audit().trace(AuditKind::FailedLogIn, &head).by(None, key).answered(error.status());
            }
            return request::refuse(head, body, error).await;
        }
    };
    api.node().stats().load.count(Cause { key: Some((backend.key.key, backend.account())), ..Cause::default() });
    let limits = api.hub().limits();
    let count = if load == Load::Piece { AccountLimits::streamed_piece } else { AccountLimits::app_request };
    if let Err(error) = count(limits, backend.account(), api.node().now_ms()) {
        return request::refuse(head, body, error.into()).await;
    }
    if !head.method.is_safe() || matches!(scope, Scope::Read | Scope::Events) || !backend.key.scopes.has(scope) {
        let trace = api.audit().trace(AuditKind::Key, &head).by(Some(backend.handle.clone()), Some(backend.key.id()));
        // The id of a file has its key.
        trace.note_path(&mut head, &["file"]).await;
        backend.trace = Some(Arc::new(trace));
    }
    let trace = backend.trace.clone();
    let place = async {
        backend.needs(scope)?;
        if load == Load::File { plain::upload_place(&api, backend.account(), from).await.map(Some) } else { Ok(None) }
    };
    let response = match place.await {
        Err(error) => request::refuse(head, body, error).await,
        Ok(_place) => {
            head.extensions.insert(backend);
            let limit = match load {
                Load::Json | Load::Piece => BODY,
                Load::Batch => BATCH,
                Load::File => FILE,
            };
            match request::whole(head, body, limit).await {
                Ok(request) => {
                    admitted_within(&api, from, DEADLINE, async { Ok(next.run(request).await) }).await.into_response()
                }
                Err(response) => response,
            }
        }
    };
    if let Some(trace) = trace {
        trace.answered(response.status());
    }
    response
}

fn refused(why: &str) -> ApiError {
    ApiError::new(ErrorCode::Unauthenticated, format!("{why}; `rove-server admin bot key create` makes one"))
}

fn key_of(head: &Parts) -> Option<Digest> {
    digest_of(bearer(&head.headers)?.strip_prefix(KEY_PREFIX)?)
}

impl Backend {
    /// Checks the key of a request. Only a linearizable read refuses a key
    /// (decision "Stale replicas never deny").
    async fn of(api: &Api, head: &Parts) -> Result<Self, ApiError> {
        if let Some(digest) = key_of(head)
            && let Some(owner) = KeyOwner::leased(api, digest).await?
            && let Ok(backend) = Self::with_key(api, &owner)
        {
            return Ok(backend);
        }
        Self::caught_up(api, head).await
    }

    /// Catches up with the directory, and then checks the key.
    pub(super) async fn caught_up(api: &Api, head: &Parts) -> Result<Self, ApiError> {
        let digest = key_of(head).ok_or_else(|| refused("send a key as `Authorization: Bearer rove_key_…`"))?;
        api.node().catch_up_directory().await?;
        let owner = KeyOwner::read(api, digest).await?.ok_or_else(|| refused("the key is unknown or revoked"))?;
        Ok(Self { has_caught_up: Arc::new(true.into()), ..Self::with_key(api, &owner)? })
    }

    fn with_key(api: &Api, owner: &KeyOwner) -> Result<Self, ApiError> {
        if owner.key.has_expired(api.node().now_ms()) {
            return Err(refused("the key has expired"));
        }
        active(owner.state)?;
        Ok(Self {
            api: api.clone(),
            actor: Actor { account: owner.key.backend, device: owner.device },
            key: owner.key.clone(),
            handle: owner.handle.clone(),
            trace: None,
            has_caught_up: Arc::default(),
            allows_stale_reads: false,
        })
    }

    /// Returns a backend that reads this node's replicas without catching up. It suits a command
    /// whose apply checks everything again. Its refusals may be wrong.
    pub(super) fn with_stale_reads(&self) -> Self {
        Self { allows_stale_reads: true, ..self.clone() }
    }

    pub(super) fn account(&self) -> AccountId {
        self.actor.account
    }

    /// Returns the node. Its reads take turns with those of other accounts.
    pub(super) fn node(&self) -> Node {
        self.api.node_for(self.account())
    }

    /// Adds a detail to the request's record in the audit log.
    pub(super) fn note(&self, name: &str, value: &str) {
        if let Some(trace) = &self.trace {
            trace.note(name, &value);
        }
    }

    /// Leaves the request out of the audit log.
    pub(super) fn skip_audit(&self) {
        if let Some(trace) = &self.trace {
            trace.discard();
        }
    }

    pub(super) fn needs(&self, scope: Scope) -> Result<(), ApiError> {
        if self.key.scopes.has(scope) {
            return Ok(());
        }
        self.note("missing_scope", scope.name());
        let message = format!("the key lacks the scope `{}`; it has {}", scope.name(), self.key.scopes);
        Err(ApiError::new(ErrorCode::Forbidden, message))
    }

    /// Catches up with the directory now.
    pub(super) async fn catch_up_directory(&self) -> Result<(), ApiError> {
        self.api.node().catch_up_directory().await?;
        self.has_caught_up.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Reads the directory, with all that any node has acknowledged before the request. `work` also
    /// gets the account of the backend.
    pub(super) async fn directory<T: Send + 'static>(
        &self,
        work: impl FnOnce(&dyn DirectoryRead, AccountId) -> Result<T, DirectoryError> + Send + 'static,
    ) -> Result<T, ApiError> {
        if !self.allows_stale_reads && !self.has_caught_up.load(Ordering::Relaxed) {
            self.catch_up_directory().await?;
        }
        let account = self.account();
        let found = self.node().read_directory(move |directory| work(directory, account)).await?;
        found.map_err(|error| ApiError::internal(&error))
    }
}

impl<S: Sync> FromRequestParts<S> for Backend {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        parts.extensions.remove().ok_or_else(|| ApiError::internal(&"a route for back ends has no guard"))
    }
}
