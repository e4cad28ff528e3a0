//! The search in the whole history. It has steps, and the client keeps nothing between them.
//!
//! 1. The first step reads only the store, and returns its matches as a preview.
//! 2. Each later step makes one request. The server's hits replace the preview up to the position
//!    that the server has reached, so a message that was edited or deleted meanwhile disappears.
//!    The device adds its matches in encrypted conversations up to the same position.
//! 3. If the server cannot search, the store answers the remaining steps.

mod encrypted;

use std::cmp::Reverse;

use rove_protocol::ids::{AccountId, ConversationId, MessageId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Search, SearchPage};
use rove_protocol::registry::ErrorCode;
use rove_text::{bare_handle, fold, handle_key};

use super::opened::if_built;
use super::waits::Wait;
use super::{Api, Shell};
use crate::accounts::people::PeopleOptions;
use crate::client::{BackendView, Client, Conversation};
use crate::encryption::IS_BUILT;
use crate::error::Error;
use crate::messages::search::steps::{Cursor, Position, Source, found, position};
use crate::messages::search::{Filters, Found, Partial, Query, SearchQuery, SearchResults, Wanted};
use crate::risk::Risk;
use crate::types::AccountInfo;

const DISCLOSED: &str = "The server would get these words, which may be those of encrypted messages. A search of \
                         this device or of one conversation does not disclose them.";
/// How long a step waits for a connection: an app that has just started, or has lost its node, has
/// one by then.
const CONNECT_MS: u64 = 3_000;
/// How often a step looks at the connection.
const POLL_MS: u64 = 50;

/// All matches of one source between the position of a step and `end`.
#[derive(Default)]
struct Part {
    found: Vec<Found>,
    /// `None` if no older message matches.
    end: Option<Position>,
}

/// Returns the account whose name is this word or has it, unless there are several.
fn only_one_named<'a>(word: &str, accounts: impl Iterator<Item = &'a AccountInfo>) -> Option<AccountId> {
    let word = fold(word);
    let mut named = accounts.filter(|info| fold(&info.name).split_whitespace().any(|part| part == word));
    let first = named.next()?;
    named.next().is_none().then_some(first.account)
}

impl<S: Shell> Api<S> {
    /// Takes one step of a search. `stored` returns the matches in the store that the app may see
    /// and that pass the filters, by descending id.
    pub async fn search_history<F: Future<Output = Result<Vec<Found>, Error>>>(
        &self,
        query: &SearchQuery,
        accept: Option<Risk>,
        stored: impl Fn(Wanted, Filters) -> F,
    ) -> Result<SearchResults, Error> {
        let start = (query.until_ms.unwrap_or(u64::MAX), MessageId(0));
        let mut cursor = match &query.after {
            Some(after) => after.parse()?,
            None => Cursor { before: start, percent: 0, source: Source::Server { has_local: true } },
        };
        let mut search = query.request(cursor.before);
        search.check().map_err(|_| Error::TooLong { what: "the search", limit: limits::SEARCH_TEXT })?;
        let mut is_local = query.local;
        if !is_local && !search.text.is_empty() && accept != Some(Risk::Disclosure) {
            // Another device may have begun an encrypted conversation while this one was off.
            let asks_server = query.after.is_some() && matches!(cursor.source, Source::Server { .. });
            let knows_enough = if asks_server { Client::is_up_to_date } else { Client::has_loaded_list };
            is_local = (asks_server || query.conversation.is_none()) && !self.while_connected(knows_enough).await;
            if !is_local && self.search_discloses(query.conversation) {
                Risk::Disclosure.check(accept, DISCLOSED)?;
            }
        }
        let limit = search.limit as usize;
        let mut wanted = Wanted { conversation: query.conversation, limit, ..Wanted::new(&search.text) };
        let mut results = SearchResults::default();
        let newest = wanted.before;
        match cursor.source {
            Source::Server { .. } if is_local => cursor.source = Source::Device(Partial::Offline, newest),
            Source::Server { .. } if query.after.is_some() => {
                match self.search_step(&search, cursor.before == start).await? {
                    Err(partial) => cursor.source = Source::Device(partial, newest),
                    Ok(page) => {
                        let end = (!page.done).then_some((page.before_ms, page.before_id));
                        if end >= Some(cursor.before) {
                            let message = "the server does not advance the search".to_owned();
                            return Err(Error::refused(ErrorCode::Internal, message));
                        }
                        let mut part = Part { found: self.hits(&page, &wanted).await, end };
                        if IS_BUILT {
                            let own = if_built(|| self.search_encrypted(&search, &wanted, end, &stored)).await?;
                            part = part.merge(own, limit);
                        }
                        results.messages = part.found;
                        let Some(end) = part.end else { return Ok(SearchResults { percent: 100, ..results }) };
                        let percent = page.searched.saturating_mul(100) / page.total.max(1);
                        cursor.percent = cursor.percent.max(u32::try_from(percent.min(99)).unwrap_or(99));
                        cursor.before = end;
                        (search.before_ms, search.before_id) = cursor.before;
                    }
                }
            }
            _ => {}
        }
        if let Source::Device(_, below) = cursor.source {
            wanted.before = below;
        }
        let needs_store = cursor.source != Source::Server { has_local: false };
        let mut local = if needs_store { stored(wanted, Filters::of(&search)).await? } else { Vec::new() };
        let lowest = if local.len() == limit { local.last().map(|last| last.item.message_id) } else { None };
        local.sort_by_key(|found| Reverse(position(found)));
        let source = if let Source::Device(partial, _) = cursor.source {
            (results.messages, results.partial) = (local, Some(partial));
            lowest.map(|lowest| Source::Device(partial, lowest))
        } else {
            results.preview = local;
            Some(Source::Server { has_local: !results.preview.is_empty() })
        };
        let next = source.map(|source| Cursor { source, ..cursor }.to_string());
        Ok(SearchResults { percent: cursor.percent, next, ..results })
    }

    /// Returns whether a search gives the server words that may be those of encrypted messages. A
    /// search in one conversation never does. Until a new device has the list of conversations,
    /// every other search may.
    pub fn search_discloses(&self, conversation: Option<ConversationId>) -> bool {
        let may_have_encrypted =
            |core: &Client| !core.has_loaded_list() || core.conversations().any(Conversation::is_encrypted);
        conversation.is_none() && self.0.look(may_have_encrypted)
    }

    /// Waits for a state of the client. Returns false if it stays without a connection.
    async fn while_connected(&self, is_so: fn(&Client) -> bool) -> bool {
        while !self.until(CONNECT_MS, is_so).await {
            if self.0.look(|core| core.session_id().is_none() || core.is_closed()) {
                return false;
            }
        }
        true
    }

    /// Returns the account with this handle, or else the only one with this word in its name.
    /// Otherwise `me` is this account.
    pub async fn find_author(&self, name: &str, local: bool) -> Result<Option<AccountId>, Error> {
        let name = bare_handle(name);
        let key = handle_key(name);
        if key.is_empty() {
            return Ok(None);
        }
        self.0.look(|core| BackendView::of(core).check_unambiguous(name))?;
        let by_handle = |core: &Client| {
            let known = core.names().values().map(|info| (info.account, &info.handle));
            let mut all = [(core.account().account, &core.account().handle)].into_iter().chain(known);
            let found = all.find(|(_, handle)| handle_key(handle) == key).map(|(account, _)| account);
            BackendView::of(core).user(name).map(|info| info.account).or(found)
        };
        if !local
            && self.0.look(by_handle).is_none()
            && self.until(CONNECT_MS, |core| core.session_id().is_some()).await
        {
            if let Some(user) = self.find_typed_user(name).await? {
                return Ok(Some(user.account));
            }
            if let Some(info) = self.find_accounts(&[name]).await?.pop() {
                return Ok(Some(info.account));
            }
            // The client keeps the names of the answer.
            self.find_people(name, PeopleOptions::new(None, 0, limits::FOUND_PEOPLE as usize)).await?;
        }
        Ok(self.0.look(|core| {
            let named = by_handle(core).or_else(|| only_one_named(name, core.names().values()));
            named.or((key == handle_key("me")).then_some(core.account().account))
        }))
    }

    /// Returns the server's share of a step. It gets no words that are meant for an encrypted
    /// conversation.
    async fn search_step(&self, search: &Search, is_first: bool) -> Result<Result<SearchPage, Partial>, Error> {
        let may_ask = match search.conversation {
            Some(id) if !search.text.is_empty() => self.is_plain(id, CONNECT_MS).await,
            _ => true,
        };
        if may_ask {
            let page = self.search_server(search).await?;
            if IS_BUILT && is_first && page.is_ok() {
                self.catch_up(search).await?;
            }
            return Ok(page);
        }
        if IS_BUILT && is_first {
            self.catch_up(search).await?;
        }
        let mut page = SearchPage::default();
        page.done = true;
        Ok(self.0.look(Client::session_id).map(|_| page).ok_or(Partial::Offline))
    }

    /// Returns the response, or why the server cannot search.
    async fn search_server(&self, search: &Search) -> Result<Result<SearchPage, Partial>, Error> {
        let mut reply = None;
        let mut offline = Wait::new(CONNECT_MS);
        let answer: Result<SearchPage, Error> = loop {
            if self.0.look(|core| core.session_id().is_some() || core.is_closed()) {
                offline = Wait::new(CONNECT_MS);
                // The client repeats the request by itself if the session is lost.
                if reply.is_none() {
                    reply = Some(self.request(search));
                }
            } else if !self.goes_on(&mut offline, POLL_MS) {
                return Ok(Err(Partial::Offline));
            }
            let Some(reply) = &mut reply else {
                self.0.sleep(POLL_MS).await;
                continue;
            };
            if let Some(answer) = self.within(POLL_MS, reply).await {
                break answer;
            }
        };
        answer.map(Ok)
    }

    /// Prepares the hits for the app, with the names of their authors and of mentioned accounts.
    async fn hits(&self, page: &SearchPage, wanted: &Wanted) -> Vec<Found> {
        let me = self.0.look(|core| core.account().account);
        let query = Query::new(&wanted.text);
        let mut all: Vec<Found> = page.hits.iter().filter_map(|hit| found(hit, me, &query)).collect();
        let mut unknown = Vec::new();
        self.0.look(|core| {
            all.retain(|hit| !core.is_forged(hit.conversation, &hit.item));
            let authors = all.iter().map(|found| &found.item.author);
            for account in authors.chain(all.iter().flat_map(|found| &found.item.mentions)) {
                if !core.names().contains_key(account) && !core.is_left_out(*account) && !unknown.contains(account) {
                    unknown.push(*account);
                }
            }
        });
        // As many of the longest names fit into a response. A hit is useful without a name too.
        for accounts in unknown.chunks(limits::PROFILES_PER_REQUEST).take(4) {
            if self.load_accounts(accounts).await.is_err() {
                break;
            }
        }
        self.0.look(|core| all.into_iter().filter_map(|found| core.found(wanted, found)).collect())
    }
}
