//! Full-text search, in the local store and on the server.

use rove_client_core::client::{ConversationQuery, Query, Rows};
use rove_client_core::messages::search::{Entry, Filters, Found, SearchQuery, SearchResults, Wanted, shown};
use rove_client_core::types::{ConnectionState, ConversationSummary};
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};

use super::{Client, Feed};
use crate::Error;
use crate::store::Store;

fn events(store: &Store, id: ConversationId, query: Query) -> Result<Vec<Event>, Error> {
    let Rows::Events(rows) = store.read(id, query)? else {
        return Err(Error::store("a query for events returned other rows"));
    };
    Ok(rows.into_iter().filter_map(|(_, encoded)| Event::decode_body(encoded).ok()).collect())
}

fn search(store: &Store, me: AccountId, wanted: &Wanted) -> Result<Vec<Found>, Error> {
    let mut all = Vec::new();
    for Entry { conversation, seq, excerpt } in store.search(wanted)? {
        let message = events(store, conversation, Query::After(Seq(seq.0.saturating_sub(1)), 1))?.pop();
        let references = events(store, conversation, Query::Referring(seq, seq))?;
        let item = message.and_then(|message| shown(me, &message, &references));
        all.extend(item.map(|item| Found { conversation, item, excerpt }));
    }
    Ok(all)
}

impl Client {
    /// Takes a step of the core's search, which reads the store through this client.
    pub(super) async fn search_step(&self, query: &SearchQuery) -> Result<SearchResults, Error> {
        self.inner.loaded().await?;
        let stored = |wanted: Wanted, filters: Filters| async move {
            match self.search_filtered(wanted.clone(), filters.clone()).await {
                // A store in memory has no index.
                Err(Error::InvalidArgument(_)) => Ok(self.inner.client().with_lost(&wanted, &filters, Vec::new())),
                found => found,
            }
        };
        self.api().search_history(query, self.accept, stored).await
    }

    /// Returns the matches among all conversations as a feed, in the order of
    /// [`Client::conversations`]. It works offline, and the server does not get the text. On a new
    /// device, the feed grows as the conversations arrive.
    pub fn find_conversations(&self, query: ConversationQuery) -> Feed<ConversationSummary> {
        Feed::matching(self, query)
    }

    pub(super) async fn search_filtered(&self, mut wanted: Wanted, filters: Filters) -> Result<Vec<Found>, Error> {
        self.inner.loaded().await?;
        // A read of nothing ends when all that the app has seen is in the store.
        _ = self.api().events_after(ConversationId::default(), Seq(0), 0).await;
        let mut all = Vec::new();
        let before = wanted.before;
        // An app takes a short page for the last one, so older matches replace hidden ones.
        loop {
            let page = self.search_store(&wanted).await?;
            let next = if page.len() == wanted.limit { page.last().map(|last| last.item.message_id) } else { None };
            let passing = page.into_iter().filter(|found| filters.pass(found));
            all.extend(passing.filter_map(|found| self.inner.client().found(&wanted, found)));
            match next {
                Some(before) if all.len() < wanted.limit => wanted.before = before,
                _ => break,
            }
        }
        all.truncate(wanted.limit);
        Ok(self.inner.client().with_lost(&Wanted { before, ..wanted }, &filters, all))
    }

    async fn search_store(&self, wanted: &Wanted) -> Result<Vec<Found>, Error> {
        let mut state = self.state();
        loop {
            // A paused client has closed the store, so the search waits until it resumes.
            _ = state.wait_for(|state| *state != ConnectionState::Paused).await;
            let store = self.inner.store.clone();
            let me = self.account();
            let wanted = wanted.clone();
            let searched = tokio::task::spawn_blocking(move || search(&store, me, &wanted)).await;
            let found = searched.map_err(Error::store)?;
            if found.is_ok() || *state.borrow() != ConnectionState::Paused {
                return found;
            }
        }
    }
}
