//! The search in the whole history. It has steps, and the client keeps nothing between them.
//!
//! 1. The first step reads only the store, and returns its matches as a preview.
//! 2. Each later step makes one request. The server's hits replace the preview up to the position
//!    that the server has reached, so a message that was edited or deleted meanwhile disappears.
//! 3. If the server cannot search, the store answers the remaining steps.

use std::cmp::Reverse;

use rove_protocol::ids::MessageId;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Search, SearchPage};
use rove_protocol::registry::{ErrorCode, Method};

use super::reply::response;
use super::{Api, Shell, request};
use crate::error::Error;
use crate::search::history::{Cursor, Source, found, position};
use crate::search::{Filters, Found, Partial, Query, SearchQuery, SearchResults, Wanted};

/// How long a step waits for a connection: an app that has just started, or has lost its node, has
/// one by then.
const CONNECT_MS: u64 = 3_000;
/// How often a step looks at the connection.
const POLL_MS: u64 = 50;

impl<S: Shell> Api<S> {
    /// Takes one step of a search. `stored` returns the matches in the store that the app may see
    /// and that pass the filters, by descending id.
    pub async fn search_history<F: Future<Output = Result<Vec<Found>, Error>>>(
        &self,
        query: &SearchQuery,
        stored: impl FnOnce(Wanted, Filters) -> F,
    ) -> Result<SearchResults, Error> {
        let start = (query.until_ms.unwrap_or(u64::MAX), MessageId(0));
        let mut cursor = match &query.after {
            Some(after) => after.parse()?,
            None => Cursor { before: start, percent: 0, source: Source::Server { has_preview: true } },
        };
        let mut search = query.request(cursor.before);
        search.check().map_err(|_| Error::TooLong { what: "the search", limit: limits::SEARCH_TEXT })?;
        let limit = search.limit as usize;
        let mut wanted = Wanted { conversation: query.conversation, limit, ..Wanted::new(&search.text) };
        let (mut results, newest) = (SearchResults::default(), wanted.before);
        match cursor.source {
            Source::Server { .. } if query.local => cursor.source = Source::Device(Partial::Offline, newest),
            Source::Server { .. } if query.after.is_some() => match self.search_server(&search).await? {
                Err(partial) => cursor.source = Source::Device(partial, newest),
                Ok(page) => {
                    results.messages = self.hits(&page, &wanted).await;
                    if page.done {
                        return Ok(SearchResults { percent: 100, ..results });
                    }
                    if (page.before_ms, page.before_id) >= cursor.before {
                        let message = "the server does not advance the search".to_owned();
                        return Err(Error::Server { code: ErrorCode::Internal, message, retry_after_ms: 0 });
                    }
                    let percent = page.searched.saturating_mul(100) / page.total.max(1);
                    cursor.percent = cursor.percent.max(u32::try_from(percent.min(99)).unwrap_or(99));
                    cursor.before = (page.before_ms, page.before_id);
                    (search.before_ms, search.before_id) = cursor.before;
                }
            },
            _ => {}
        }
        if let Source::Device(_, below) = cursor.source {
            wanted.before = below;
        }
        let needs_store = cursor.source != Source::Server { has_preview: false };
        let mut local = if needs_store { stored(wanted, Filters::of(&search)).await? } else { Vec::new() };
        let lowest = local.last().filter(|_| local.len() == limit).map(|last| last.item.message_id);
        local.sort_by_key(|found| Reverse(position(found)));
        let source = if let Source::Device(partial, _) = cursor.source {
            (results.messages, results.partial) = (local, Some(partial));
            lowest.map(|lowest| Source::Device(partial, lowest))
        } else {
            results.preview = local;
            Some(Source::Server { has_preview: !results.preview.is_empty() })
        };
        let next = source.map(|source| Cursor { source, ..cursor }.to_string());
        Ok(SearchResults { percent: cursor.percent, next, ..results })
    }

    /// Returns the response, or why the server cannot search.
    async fn search_server(&self, search: &Search) -> Result<Result<SearchPage, Partial>, Error> {
        let (mut reply, mut offline_ms) = (None, 0);
        let answer: Result<SearchPage, Error> = loop {
            if self.0.look(|core| core.session_id().is_some() || core.is_closed()) {
                offline_ms = 0;
                // The client repeats the request by itself if the session is lost.
                if reply.is_none() {
                    reply = Some(self.ask(Ok(request(Method::Search, search)), response::<SearchPage>));
                }
            } else if offline_ms >= CONNECT_MS {
                return Ok(Err(Partial::Offline));
            }
            offline_ms += POLL_MS;
            let Some(reply) = &mut reply else {
                self.0.sleep(POLL_MS).await;
                continue;
            };
            if let Some(answer) = self.within(POLL_MS, reply).await {
                break answer;
            }
        };
        match answer {
            Err(Error::Server { code: ErrorCode::Unsupported, .. }) => Ok(Err(Partial::OldServer)),
            other => other.map(Ok),
        }
    }

    /// Prepares the hits for the app, with the names of their authors and of mentioned accounts.
    async fn hits(&self, page: &SearchPage, wanted: &Wanted) -> Vec<Found> {
        let (me, query) = (self.0.look(|core| core.account().account), Query::new(&wanted.text));
        let all: Vec<Found> = page.hits.iter().filter_map(|hit| found(hit, me, &query)).collect();
        let mut unknown = Vec::new();
        self.0.look(|core| {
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
