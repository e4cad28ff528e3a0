//! Legal holds, as operators place, list and release them.

use std::fmt;

use axum::extract::State;
use axum::response::Response;
use axum::{Json, Router};
use http::StatusCode;
use rove_core::command::hold::{HOLDS, Holds};
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_server_services::erasure::holds::bring_up_to_date;
use serde::{Deserialize, Serialize};

use super::import::retried;
use super::log::{edit_policy, failed};
use super::pages::invalid;
use super::server::{Admin, failure};
use super::{accounts, groups};
use crate::routing::{get, post};

/// The body of `POST /v1/holds` and `/v1/holds/release`. It has one of the two fields.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HoldSubject {
    pub handle: Option<String>,
    pub conversation: Option<String>,
}

/// The answer to all requests about holds.
#[derive(Serialize, Deserialize)]
pub struct HoldList {
    accounts: Vec<String>,
    conversations: Vec<String>,
}

enum Subject {
    Account(AccountId, String),
    Conversation(ConversationId),
}

impl fmt::Display for HoldList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let accounts = self.accounts.iter().map(|handle| format!("account       {handle}"));
        let lines: Vec<_> = accounts.chain(self.conversations.iter().map(|id| format!("conversation  {id}"))).collect();
        f.write_str(&if lines.is_empty() { "there are no legal holds".to_owned() } else { lines.join("\n") })
    }
}

pub(super) fn router() -> Router<Admin> {
    Router::new().route("/v1/holds", get(list).merge(post(place))).route("/v1/holds/release", post(release))
}

async fn list(State(admin): State<Admin>) -> Result<Json<HoldList>, Response> {
    admin.nodes.node().catch_up_directory().await.map_err(failed)?;
    let Holds { conversations, accounts } = admin.nodes.node().policy().holds.clone();
    let conversations = conversations.iter().map(ToString::to_string).collect();
    Ok(Json(HoldList { accounts: accounts.into_values().collect(), conversations }))
}

async fn find(admin: &Admin, subject: HoldSubject) -> Result<Subject, Response> {
    match subject {
        HoldSubject { handle: Some(handle), conversation: None } => {
            admin.nodes.node().catch_up_directory().await.map_err(failed)?;
            // The directory no longer has the handle of an erased account.
            let key = rove_text::handle_key(rove_text::bare_handle(&handle));
            let held = admin.nodes.node().policy().holds.accounts.clone();
            if let Some((id, handle)) = held.into_iter().find(|(_, held)| rove_text::handle_key(held) == key) {
                return Ok(Subject::Account(id, handle));
            }
            accounts::find(&admin.api, &handle).await.map(|row| Subject::Account(row.id, row.handle))
        }
        HoldSubject { handle: None, conversation: Some(id) } => {
            let (id, row) = groups::conversation(admin.nodes.node(), &id).await?;
            if row.is_encrypted() && !admin.nodes.node().policy().holds.conversations.contains(&id) {
                return Err(failure(
                    StatusCode::CONFLICT,
                    "the conversation is encrypted, so the server has no texts to keep",
                ));
            }
            Ok(Subject::Conversation(id))
        }
        _ => Err(invalid(&"give either handle or conversation")),
    }
}

/// Changes the holds, and returns when every partition follows them.
async fn change(admin: Admin, edit: impl Fn(&mut Holds) -> Result<(), String>) -> Result<Json<HoldList>, Response> {
    edit_policy(&admin.nodes, |policy| edit(&mut policy.holds)).await?;
    let node = admin.nodes.node();
    let update = |partition| retried(move || async move { Ok(bring_up_to_date(node, PartitionId(partition)).await?) });
    futures::future::try_join_all((1..=node.partitions()).map(update)).await?;
    list(State(admin)).await
}

async fn place(State(admin): State<Admin>, Json(subject): Json<HoldSubject>) -> Result<Json<HoldList>, Response> {
    let subject = find(&admin, subject).await?;
    change(admin, |holds| {
        match &subject {
            Subject::Account(id, handle) => _ = holds.accounts.insert(*id, handle.clone()),
            Subject::Conversation(id) => _ = holds.conversations.insert(*id),
        }
        if holds.count() > HOLDS {
            Err(format!("the cluster has {HOLDS} holds already; release one first"))
        } else {
            Ok(())
        }
    })
    .await
}

async fn release(State(admin): State<Admin>, Json(subject): Json<HoldSubject>) -> Result<Json<HoldList>, Response> {
    let subject = find(&admin, subject).await?;
    change(admin, |holds| {
        let was_held = match &subject {
            Subject::Account(id, _) => holds.accounts.remove(id).is_some(),
            Subject::Conversation(id) => holds.conversations.remove(id),
        };
        if was_held { Ok(()) } else { Err("there is no such hold; see `rove-server admin hold list`".to_owned()) }
    })
    .await
}
