//! The calls of TypeScript. The code that reads their arguments, starts them and shows their
//! results is generated from `client-lib/sdk`. Most calls are those of [`rove_client_core::api`].
//!
//! | module | calls |
//! |---|---|
//! | `files` | those about files and avatars |
//! | `posts` | those that queue a post, or wait for one |

mod files;
mod posts;

use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;

use rove_client_core::api::Api;
use rove_client_core::encryption::EncryptionStatus;
use rove_client_core::messages::search::{Filters, SearchQuery, SearchResults};
use rove_client_core::requests::http::refused;
use rove_client_core::risk::Risk;

use self::posts::Post;
use crate::client::{Client, Shell};
use crate::encryption::HAS_ENCRYPTION;
use crate::failure::{Failure, Result};
use crate::handles::Kind;
use crate::store;
use crate::types::{ConversationId, ConversationSummary, DeviceId, Error, Found, HasSource, Seq, Show, Source, Wanted};
use crate::value::Value;

include!(concat!(env!("OUT_DIR"), "/client.rs"));
include!(concat!(env!("OUT_DIR"), "/conversation.rs"));
include!(concat!(env!("OUT_DIR"), "/engine.rs"));

/// Limit of the results of one search: more than a page can show.
const MAX_FOUND: usize = 1_000;

/// A call whose arguments were valid.
pub(crate) type Started<'a> = Pin<Box<dyn Future<Output = Result<Value>> + 'a>>;

/// Calls with the same type of future share this code, which keeps the wasm small.
pub(crate) fn start<'a, T, S: Show<T>, E: Into<Failure>>(
    work: impl Future<Output = std::result::Result<S, E>> + 'a,
) -> Started<'a> {
    Box::pin(async move { work.await.map(|result| result.show()).map_err(E::into) })
}

fn done(result: Value) -> Started<'static> {
    Box::pin(std::future::ready(Ok(result)))
}

pub(crate) struct Tab {
    pub(crate) id: String,
    /// Marks the handles of the tab.
    pub(crate) number: u64,
    /// An error if the tab could not attach.
    pub(crate) client: Result<Rc<Client>>,
    pub(crate) is_gone: Cell<bool>,
}

pub(crate) struct Call<'a> {
    pub(crate) client: &'a Rc<Client>,
    pub(crate) api: Api<Shell>,
    pub(crate) tab: &'a Tab,
    pub(crate) args: &'a Value,
}

impl HasSource for Call<'_> {
    fn source(&self) -> &Source {
        &self.client.core
    }
}

impl Call<'_> {
    pub(crate) async fn run(&self, name: &str) -> Result<Value> {
        let with_known_item;
        let mut started = self.of_engine(name, self.args)?;
        if started.is_none() {
            started = self.of_client(name, self.args)?;
        }
        if started.is_none() {
            with_known_item = self.with_known_item().await?;
            started = self.of_conversation(name, &with_known_item)?;
        }
        started.ok_or_else(|| Error::InvalidArgument(format!("there is no call `{name}`")))?.await
    }

    /// Returns the arguments, with an `item` that the core knows.
    async fn with_known_item(&self) -> Result<Value> {
        let mut args = self.args.clone();
        if let (Some(item), Value::Record(fields)) = (self.args.get("item")?, &mut args) {
            let known = self.known(self.args.get("conversation")?, item).await?;
            // The first field with a name counts.
            fields.insert(0, known.into());
            fields.insert(0, "item".into());
        }
        Ok(args)
    }

    /// Waits without a time limit until `check` returns true, or the tab has gone.
    fn wait(&self, mut check: impl FnMut() -> bool) -> impl Future<Output = Result<()>> {
        let is_gone = &self.tab.is_gone;
        self.client.watch(move || if is_gone.get() { Some(Err(Failure::closed())) } else { check().then_some(Ok(())) })
    }

    fn device(&self) -> DeviceId {
        self.client.core().account().device
    }

    /// Returns the server in join links.
    fn summary(&self, id: ConversationId) -> Result<ConversationSummary> {
        self.client.summary(id).ok_or_else(|| Error::NotFound("this conversation".to_owned()).into())
    }

    async fn encryption_status(&self) -> std::result::Result<EncryptionStatus, Error> {
        if HAS_ENCRYPTION { self.api.encryption_status().await } else { self.api.status_without_keys().await }
    }

    async fn search(&self, wanted: Wanted) -> Result<Vec<Found>> {
        Ok(self.search_store(wanted, Filters::NONE).await?)
    }

    async fn search_history(&self, query: &SearchQuery, accept: Option<Risk>) -> Result<SearchResults> {
        Ok(self.api.search_history(query, accept, |wanted, filters| self.search_store(wanted, filters)).await?)
    }

    async fn search_store(&self, mut wanted: Wanted, filters: Filters) -> std::result::Result<Vec<Found>, Error> {
        let client = self.client;
        wanted.limit = wanted.limit.min(MAX_FOUND);
        // A read of nothing ends when all that the app has seen is in the store.
        self.api.events_after(ConversationId::default(), Seq(0), 0).await?;
        let me = client.core().account().account;
        let all = || client.core().conversations().map(|conv| conv.row.id).collect();
        let conversations = wanted.conversation.map_or_else(all, |id| vec![id]);
        let show = |found| client.core().found(&wanted, found).filter(|found| filters.pass(found));
        let stored = store::search(&client.io, me, &conversations, &wanted, &show).await?;
        Ok(client.core().with_lost(&wanted, &filters, stored))
    }
}
