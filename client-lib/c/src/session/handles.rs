//! The feeds, conversations, demands and copies of files that a client keeps open.
//!
//! The program numbers its handles itself, so it can release one whose first call still runs.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use rove_client::ids::ConversationId;
use rove_client::{Conversation, Error};
use rove_client_core::feed::timeline::End;
use tokio::sync::OnceCell;
use tokio_util::sync::CancellationToken;

use super::files::FileCopy;
use super::{Session, until};
use crate::device::{Demand, DemandGuard};
use crate::failure::{Failure, Result};
use crate::feeds::{
    Changes, Feed, conversations, encryption, list, messages, presence, signals, state, summary, timeline,
};
use crate::types::LocalFuture;
use crate::types::app::feeds;
use crate::value::Value;

include!(concat!(env!("OUT_DIR"), "/feeds.rs"));

/// Limit of the handles of one client. A screen has about ten, so more point to a leak.
const MAX_HANDLES: usize = 1_024;

type Opening<'a> = LocalFuture<'a, Result<Feed>>;

pub(super) enum Kind {
    Demand { _guard: DemandGuard },
    Conversation(OnceCell<Conversation>),
    Feed(OnceCell<Feed>),
    Copy(FileCopy),
}

pub(super) struct Handle {
    pub(super) kind: Kind,
    pub(super) released: CancellationToken,
}

pub(super) type Handles = RefCell<HashMap<u64, Rc<Handle>>>;

/// Returns the paths of the arguments of a feed. Without a known name, those of all feeds.
pub(super) fn fields_of_feed(shows: Option<&str>) -> Vec<&'static str> {
    match shows.and_then(|name| crate::fields::of_call(feeds_calls::FIELDS, name)) {
        Some(fields) => fields.to_vec(),
        None => feeds_calls::FIELDS.iter().flat_map(|(_, fields)| *fields).copied().collect(),
    }
}

pub(super) fn other_kind() -> Failure {
    Error::InvalidArgument("`handle` is in use for something else".to_owned()).into()
}

impl Session {
    /// Returns the handle with this number. If there is none, it gets the kind `new`.
    pub(super) fn handle(&self, number: u64, new: impl FnOnce() -> Kind) -> Result<Rc<Handle>> {
        let mut handles = self.handles.borrow_mut();
        if handles.len() >= MAX_HANDLES && !handles.contains_key(&number) {
            let advice = "too many feeds, conversations and files are open; close some";
            return Err(Error::InvalidArgument(advice.to_owned()).into());
        }
        let create = || Rc::new(Handle { kind: new(), released: self.ended.child_token() });
        Ok(handles.entry(number).or_insert_with(create).clone())
    }

    pub(super) fn release(&self, number: u64) {
        let handle = self.handles.borrow_mut().remove(&number);
        if let Some(handle) = handle {
            handle.released.cancel();
        }
    }

    pub(super) fn demand(&self, number: u64, demand: Demand) -> Result<()> {
        match self.handle(number, || Kind::Demand { _guard: self.device.demand(demand) })?.kind {
            Kind::Demand { .. } => Ok(()),
            _ => Err(other_kind()),
        }
    }

    pub(super) async fn hold(&self, number: u64, id: ConversationId) -> Result<()> {
        let handle = self.handle(number, || Kind::Conversation(OnceCell::new()))?;
        let Kind::Conversation(held) = &handle.kind else { return Err(other_kind()) };
        until(&handle.released, held.get_or_try_init(|| self.conversation(id))).await.map(drop)
    }

    /// Returns a conversation. It opens only for this call, unless a handle holds it.
    pub(super) async fn conversation(&self, id: ConversationId) -> Result<Conversation> {
        let held = self.handles.borrow().values().find_map(|handle| match &handle.kind {
            Kind::Conversation(held) => held.get().filter(|held| held.id() == id).cloned(),
            _ => None,
        });
        match held {
            Some(held) => Ok(held),
            None => Ok(self.client().open_conversation(id).await?),
        }
    }

    pub(super) async fn next(&self, number: u64, given: &Value) -> Result<Changes> {
        self.with_feed(number, given, async |feed| feed.next().await).await
    }

    pub(super) async fn more(&self, number: u64, given: &Value, end: End, count: usize) -> Result<bool> {
        self.with_feed(number, given, async |feed| feed.more(end, count).await).await
    }

    /// Opens the feed that the arguments describe, unless it is open.
    async fn with_feed<T>(&self, number: u64, given: &Value, work: impl AsyncFnOnce(&Feed) -> Result<T>) -> Result<T> {
        let handle = self.handle(number, || Kind::Feed(OnceCell::new()))?;
        let Kind::Feed(feed) = &handle.kind else { return Err(other_kind()) };
        let open = async || {
            let shows = given.get("shows")?;
            if shows != "state" {
                self.check_open().await?;
            }
            feeds_calls::start(self, shows, given)?.ok_or_else(|| Failure::argument("shows"))?.await
        };
        until(&handle.released, async { work(feed.get_or_try_init(open).await?).await }).await
    }
}
