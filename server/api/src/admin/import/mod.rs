//! The node's side of `rove-server admin import`. The command reads the export and makes the plan.
//! Every request can be repeated, so the node repeats it by itself while a leader changes.

pub mod earlier;
mod parts;
pub mod recovery;

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::response::Response;
use axum::{Json, Router};
use http::StatusCode;
use rove_core::directory::{
    AccountRow, AccountState, Digest, DirectoryCommand, DirectoryError, Handle, LinkRow, NEVER_MS,
};
use rove_protocol::ids::AccountId;
use rove_protocol::limits;
use rove_server_node::engine::Node;
use rove_server_services::media::Media;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

pub use self::parts::{Added, FileLimit, Wanted};
use super::server::failure;
use crate::edge::Hub;
use crate::routing::{get, post, put};

/// How long a request is repeated: many elections, but less than the timeout of the command.
const RETRY_FOR: Duration = Duration::from_secs(10);
/// Less than the shortest election timeout.
const RETRY_AFTER: Duration = Duration::from_millis(200);

pub const PERSON: &str = "/v1/import/person";
pub const HISTORY: &str = "/v1/import/history";
pub const SHARED_HISTORY: &str = "/v1/import/shared-history";
pub const WANTED: &str = "/v1/import/wanted";
pub const FILES: &str = "/v1/import/files";

/// A person of the other system. `GET` looks for the account, and `POST` creates or links it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Person {
    pub source: String,
    pub id: String,
    pub handle: String,
    pub name: String,
    /// The account that the operator has identified as this person's.
    pub same: Option<AccountId>,
}

/// The answer to a [`Person`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Found {
    /// An import has given this account to the person.
    Linked(Account),
    /// Another account has the handle, or one that looks like it.
    Taken(AccountId),
    /// The handle was that of an erased account.
    Erased,
    Free,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    pub account: AccountId,
    pub handle: String,
}

pub(super) type Attempt<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

pub(super) fn router(node: Node, media: Media, hub: Arc<Hub>) -> Router {
    let lookups = Router::new()
        .route(PERSON, get(find_person).merge(post(add_person)))
        .route(recovery::LATER_CHANGES, post(recovery::later_changes))
        .merge(earlier::routes())
        .with_state(node.clone());
    Router::new()
        .route(HISTORY, post(parts::add))
        .route(SHARED_HISTORY, post(parts::add_shared))
        .route(WANTED, get(parts::is_wanted))
        .route(FILES, get(parts::file_limit))
        .route("/v1/import/files/{conversation}/{account}/{sha256}/{size}/{offset}", put(parts::add_chunk))
        .with_state(parts::Importer { node, media, hub })
        .merge(lookups)
}

impl Person {
    fn link(&self) -> Digest {
        Digest::of_parts(&[b"import", self.source.as_bytes(), self.id.as_bytes()])
    }

    /// Returns the handle, if it and the name are valid.
    fn checked(&self) -> Option<Handle> {
        let is_name = self.name.len() <= limits::TITLE && !self.name.contains(char::is_control);
        if is_name { Handle::parse(&self.handle).ok() } else { None }
    }
}

fn invalid() -> Response {
    failure(StatusCode::UNPROCESSABLE_ENTITY, "invalid import; use the rove-server version that the node runs")
}

async fn find_person(State(node): State<Node>, Json(person): Json<Person>) -> Result<Json<Found>, Response> {
    let handle = person.checked().ok_or_else(invalid)?;
    retried(|| find(&node, person.link(), handle.clone())).await.map(Json)
}

/// Returns the key of a link that belongs to no account. It outlasts the erasure of the person's
/// account, so that a repeated import cannot bring the texts back.
fn trace_of(link: Digest) -> Digest {
    Digest::of_parts(&[b"imported", &link.0])
}

async fn find(node: &Node, link: Digest, handle: Handle) -> Attempt<Found> {
    node.catch_up_directory().await?;
    let read = node.read_directory(move |rows| -> Result<Found, DirectoryError> {
        if let Some(link) = rows.link(&link)?
            && let Some(AccountRow { id, handle, .. }) = rows.account(link.account)?
        {
            return Ok(Found::Linked(Account { account: id, handle }));
        }
        if rows.link(&trace_of(link))?.is_some() {
            return Ok(Found::Erased);
        }
        Ok(match handle.owner(rows)? {
            Some(owner) if owner.state == AccountState::Erased => Found::Erased,
            Some(owner) => Found::Taken(owner.id),
            None => Found::Free,
        })
    });
    Ok(read.await??)
}

async fn add_person(State(node): State<Node>, Json(person): Json<Person>) -> Result<Json<Found>, Response> {
    let link = person.link();
    let handle = person.checked().ok_or_else(invalid)?;
    let command = match person.same {
        Some(account) => DirectoryCommand::Link(LinkRow { key: link, account, expires_ms: NEVER_MS }),
        None => DirectoryCommand::ImportAccount { link, handle: handle.clone(), name: person.name },
    };
    let add = || async {
        node.run(&command).await?;
        let found = find(&node, link, handle.clone()).await?;
        if matches!(found, Found::Linked(_)) {
            let trace = LinkRow { key: trace_of(link), account: AccountId(0), expires_ms: NEVER_MS };
            node.run(&DirectoryCommand::Link(trace)).await?;
        }
        Ok(found)
    };
    retried(add).await.map(Json)
}

pub(super) async fn retried<T, F: Future<Output = Attempt<T>>>(attempt: impl Fn() -> F) -> Result<T, Response> {
    let deadline = Instant::now() + RETRY_FOR;
    loop {
        match attempt().await {
            Ok(answer) => return Ok(answer),
            Err(_) if Instant::now() < deadline => tokio::time::sleep(RETRY_AFTER).await,
            Err(error) => return Err(failure(StatusCode::SERVICE_UNAVAILABLE, error.to_string())),
        }
    }
}
