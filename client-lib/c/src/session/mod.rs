//! The calls of an account that is logged in.
//!
//! | module | calls |
//! |---|---|
//! | `handles` | those that keep something open |
//! | `posts` | those that queue a post, or wait for one |
//! | `files` | those about files and avatars |

mod files;
mod handles;
mod posts;

use std::sync::Arc;

use rove_client::{Client, Conversation, Error};
use tokio_util::sync::CancellationToken;

use self::files::{location_warning, read};
use self::handles::Handles;
use self::posts::Posts;
use crate::device::{Demand, Device};
use crate::failure::{Failure, Result};
use crate::fields;
use crate::store::Store;
use crate::types::LocalFuture;
use crate::value::Value;

include!(concat!(env!("OUT_DIR"), "/client.rs"));
include!(concat!(env!("OUT_DIR"), "/conversation.rs"));
include!(concat!(env!("OUT_DIR"), "/sessions.rs"));

/// Limit of a client's unanswered calls, and of the posts that it remembers. As in the wasm.
pub(crate) const MAX_CALLS: usize = 8_192;

/// The calls that wake the client of an app in the background, because they store the user's words.
/// All others wait, so that no loop of the app keeps the phone awake.
const WRITES: [&str; 9] =
    ["send", "sendFiles", "forward", "edit", "delete", "react", "retry", "saveDraft", "updateDraft"];

/// A call whose arguments were valid.
pub(crate) type Started<'a> = LocalFuture<'a, Result<Value>>;

fn done(result: Value) -> Started<'static> {
    Box::pin(std::future::ready(Ok(result)))
}

/// Returns the paths of the arguments of a call, or `None` if there is no such call.
pub(crate) fn fields_of_call(name: &str, given: &Value) -> Option<Vec<&'static str>> {
    let tables = [sessions_calls::FIELDS, client_calls::FIELDS, conversation_calls::FIELDS];
    let mut known = tables.into_iter().find_map(|table| fields::of_call(table, name))?.to_vec();
    if matches!(name, "next" | "older" | "newer") {
        known.push("shows");
        known.extend(handles::fields_of_feed(given.field("shows").to()));
    }
    Some(known)
}

pub(crate) struct Session {
    store: Arc<Store>,
    device: Arc<Device>,
    handles: Handles,
    posts: Posts,
    /// Cancelled when the client closes, or logs in again.
    ended: CancellationToken,
}

impl Session {
    pub(crate) fn new(store: Arc<Store>, device: Arc<Device>, ended: CancellationToken) -> Self {
        Self { store, device, handles: Handles::default(), posts: Posts::default(), ended }
    }

    pub(crate) fn device(&self) -> &Arc<Device> {
        &self.device
    }

    pub(crate) fn client(&self) -> &Client {
        &self.device.client
    }

    /// Fails the calls that wait.
    pub(crate) fn end(&self) {
        self.ended.cancel();
    }

    pub(crate) async fn run(&self, name: &str, given: &Value) -> Result<Value> {
        if !matches!(name, "next" | "release" | "posted" | "prepareLogOut" | "isLoggedIn") {
            self.check_open().await?;
        }
        let call = self.dispatch(name, given);
        if WRITES.contains(&name) { self.store.phone.while_running(call).await } else { call.await }
    }

    async fn dispatch(&self, name: &str, given: &Value) -> Result<Value> {
        if let Some(started) = sessions_calls::start(self, name, given)? {
            return started.await;
        }
        if let Some(started) = client_calls::start(self.client(), name, given)? {
            return started.await;
        }
        if fields::of_call(conversation_calls::FIELDS, name).is_none() {
            return Err(Error::InvalidArgument(format!("there is no call `{name}`")).into());
        }
        let conversation = self.conversation(given.get("conversation")?).await?;
        conversation_calls::start(&conversation, name, given)?.ok_or_else(|| Failure::argument("name"))?.await
    }

    /// Fails with the reason if the client has closed. It still has its last data then, which may
    /// be that of the previous user.
    async fn check_open(&self) -> Result<()> {
        if self.device.is_closed() { Ok(self.client().connected().await?) } else { Ok(()) }
    }

    /// Waits for work without a time limit, until the session ends.
    async fn wait<T, E: Into<Failure>>(&self, work: impl Future<Output = std::result::Result<T, E>>) -> Result<T> {
        until(&self.ended, work).await
    }
}

async fn until<T, E: Into<Failure>>(
    end: &CancellationToken,
    work: impl Future<Output = std::result::Result<T, E>>,
) -> Result<T> {
    end.run_until_cancelled(work).await.ok_or_else(Failure::closed)?.map_err(E::into)
}
