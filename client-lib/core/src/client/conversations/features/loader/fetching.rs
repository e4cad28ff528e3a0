//! Fetches pages for a load, and checks each one for the use that it is fetched for.
//!
//! If the session ends first, these functions never return: the load is dropped.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Fetch, FetchUp};
use rove_protocol::registry::ErrorCode;

use super::Load;
use super::desk::{Delivery, Destination, Reply, Wait};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::FetchedPage;
use crate::client::conversations::table::{deleted, witness};

fn conversation_of(request: &FetchUp) -> ConversationId {
    match request {
        FetchUp::Fetch(fetch) => fetch.conversation,
        FetchUp::FetchRelated(fetch) => fetch.conversation,
    }
}

fn page_of(reply: Reply) -> Result<FetchedPage, ErrorCode> {
    if let Reply::Page(page) = reply { page } else { Err(ErrorCode::Internal) }
}

impl Load {
    /// Fetches a page of which the device keeps and shows nothing.
    pub(crate) async fn fetch_unchecked(&mut self, request: FetchUp) -> Result<FetchedPage, ErrorCode> {
        self.base.exchange.fetches.ask(self.call, request);
        page_of(self.wait(Wait::Server).await)
    }

    /// Fetches a page. Fails if the group is deleted: that may have overtaken a page with texts.
    pub(crate) async fn fetch(&mut self, request: FetchUp) -> Result<FetchedPage, ErrorCode> {
        let id = conversation_of(&request);
        let page = self.fetch_unchecked(request).await;
        if deleted::is(&self.base.table, id) { Err(ErrorCode::Forbidden) } else { page }
    }

    /// Fetches a page that the device does not decrypt, with its events as the app may see them.
    pub(crate) async fn fetch_to_show(&mut self, request: FetchUp) -> Result<FetchedPage, ErrorCode> {
        let id = conversation_of(&request);
        let mut page = self.fetch(request).await?;
        let table = &mut self.base.table;
        page.events = page.events.into_iter().map(|event| witness::without_keys(table, id, event)).collect();
        page_of(self.deliver(id, page, Destination::App).await)
    }

    /// Fetches a page for the table. Returns `None` if the device doubts its own log, because events
    /// of two logs must not mix. A refusal may raise that doubt.
    async fn fetch_of_same_log(&mut self, fetch: Fetch) -> Result<Option<FetchedPage>, ErrorCode> {
        let id = fetch.conversation;
        let page = self.fetch(FetchUp::Fetch(fetch)).await;
        let Base { table, exchange } = &mut *self.base;
        let page = page.inspect_err(|code| exchange.doubts.refused(table, id, *code))?;
        Ok(if exchange.doubts.has(id) { None } else { Some(page) })
    }

    /// Fetches events that an inbox entry has named, and gives them to the list.
    pub(crate) async fn fetch_to_list(&mut self, fetch: Fetch) -> Result<(), ErrorCode> {
        let id = fetch.conversation;
        if let Some(page) = self.fetch_of_same_log(fetch).await? {
            self.deliver(id, page, Destination::List).await;
        }
        Ok(())
    }

    /// Fetches events after the cursor and appends them, unless a stream that was opened in the
    /// meantime brings the same events. Returns false if another fetch is useless.
    pub(crate) async fn catch_up(&mut self, fetch: Fetch) -> Result<bool, ErrorCode> {
        self.catch_up_if(fetch, |base, id| !base.exchange.is_streamed(&base.table, id)).await
    }

    /// Like [`Load::catch_up`], but only while unread messages may be missing.
    pub(crate) async fn catch_up_unread(&mut self, fetch: Fetch) -> Result<bool, ErrorCode> {
        self.catch_up_if(fetch, |base, id| base.exchange.missing(&base.table, id).is_some()).await
    }

    async fn catch_up_if(
        &mut self,
        fetch: Fetch,
        is_wanted: fn(&Base, ConversationId) -> bool,
    ) -> Result<bool, ErrorCode> {
        let id = fetch.conversation;
        match self.fetch_of_same_log(fetch).await? {
            Some(page) if is_wanted(&self.base, id) => {
                let has_seqs = page.end.last > Seq(0);
                Ok(self.append(id, page).await && has_seqs)
            }
            _ => Ok(true),
        }
    }

    /// Appends a page to the log. Returns false if it does not continue at the cursor.
    pub(crate) async fn append(&mut self, id: ConversationId, page: FetchedPage) -> bool {
        matches!(self.deliver(id, page, Destination::Log).await, Reply::Appended(true))
    }

    async fn deliver(&mut self, conversation: ConversationId, page: FetchedPage, destination: Destination) -> Reply {
        self.wait(Wait::Delivery(Delivery { conversation, page, destination })).await
    }
}
