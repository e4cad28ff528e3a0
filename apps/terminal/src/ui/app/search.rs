//! Runs `/search`, and shows its results on a page while they arrive.

use rove_client::ids::{ConversationId, Seq};
use rove_client::{Error, Found, Risk, SearchQuery, SearchResults, TimelineItem};

use super::copies::MessageKey;
use super::{App, Done, UiError};
use crate::caution::Caution;
use crate::explain;
use crate::search::{TypedSearch, WHY_PARTIAL, author};
use crate::ui::layout;
use crate::ui::state::{Action, LostAction, Overlay, Picker};

/// The results that one search, or one request for more, adds: two screens.
const PAGE: usize = 50;
/// Limit of the results of a search. A filter finds a message sooner than scrolling does.
const MOST: usize = 1_000;
/// The characters before the first match that a result shows, so that the match fits into its row.
const LEAD: usize = 16;

/// The last search. `/search` without words shows it again.
#[derive(Default)]
pub(super) struct Search {
    /// Counts the searches, so that a late step of an earlier one is ignored.
    number: u64,
    title: String,
    query: Option<SearchQuery>,
    /// Present if the user has asked for the server.
    accept: Option<Risk>,
    found: Vec<Found>,
    last: SearchResults,
    wanted: usize,
    is_running: bool,
    failure: Option<String>,
    at: usize,
}

/// A step of a search: its number, and the query with its results.
pub(super) type Step = (u64, Result<(SearchQuery, SearchResults), Error>);

impl Search {
    pub(super) fn results(&self) -> impl Iterator<Item = &Found> {
        self.found.iter().chain(&self.last.preview)
    }
}

impl App {
    pub(super) fn start_search(&mut self, typed: TypedSearch) {
        let TypedSearch { line, mut query, author: handle, here } = typed;
        if line.is_empty() && self.search.query.is_some() {
            return self.continue_search(0);
        }
        query.conversation = if here { self.state.pane.as_ref().map(|pane| pane.id) } else { None };
        if line.is_empty() || (here && query.conversation.is_none()) {
            let usage = "/search WORDS from:HANDLE in:here since:DATE before:DATE has:file";
            self.state.notice = Some(if here { "in:here needs an open conversation" } else { usage }.to_owned());
            return;
        }
        query.local = !query.text.is_empty() && self.client.search_discloses(query.conversation);
        self.begin_search(format!("Search: {line}"), query, handle, None);
    }

    /// Repeats the last search, and gives its words to the server.
    pub(super) fn search_server(&mut self) {
        if let Some(mut query) = self.search.query.take() {
            (query.local, query.after) = (false, None);
            self.begin_search(self.search.title.clone(), query, None, Some(Risk::Disclosure));
        }
    }

    fn begin_search(&mut self, title: String, mut query: SearchQuery, handle: Option<String>, accept: Option<Risk>) {
        let number = self.search.number + 1;
        let client = self.client.accepting(accept);
        self.search = Search { number, title, accept, wanted: PAGE, is_running: true, ..Search::default() };
        let first = async move {
            if let Some(handle) = handle {
                query.author = Some(author(&client, &handle).await?);
            }
            client.search_history(&query).await.map(|results| (query, results))
        };
        self.jobs.spawn(async move { Done::Searched(Box::new((number, first.await))) });
        self.show_results();
    }

    /// Shows the page again, and loads `more` results.
    pub(super) fn continue_search(&mut self, more: usize) {
        if more > 0 {
            self.search.at = self.search.found.len();
        }
        (self.search.wanted, self.search.failure) = ((self.search.wanted + more).min(MOST), None);
        self.next_step();
        self.show_results();
    }

    pub(super) fn more_results(&mut self) {
        self.continue_search(PAGE);
    }

    fn next_step(&mut self) {
        let search = &mut self.search;
        let Some(mut query) = search.query.clone() else { return };
        let Some(next) = search.last.next.clone() else { return };
        if !search.is_running && search.found.len() < search.wanted {
            search.is_running = true;
            query.after = Some(next);
            let number = search.number;
            let client = self.client.accepting(search.accept);
            self.jobs.spawn(async move {
                let results = client.search_history(&query).await;
                Done::Searched(Box::new((number, results.map(|results| (query, results)))))
            });
        }
    }

    pub(super) fn searched(&mut self, (number, step): Step) {
        let search = &mut self.search;
        if number != search.number {
            return;
        }
        search.is_running = false;
        match step {
            Ok((query, mut results)) => {
                search.found.append(&mut results.messages);
                (search.query, search.last) = (Some(query), results);
            }
            Err(error) => search.failure = Some(explain::error(&error)),
        }
        // The search rests while its page is closed.
        if let Some(Overlay::Picker(page)) = &self.state.overlay
            && page.title == search.title
        {
            search.at = page.at.max(if page.at + 1 >= page.choices.len() { search.at } else { 0 });
            if search.failure.is_none() {
                self.next_step();
            }
            self.show_results();
        }
    }

    /// Removes a result if its message is gone, or has another text now.
    pub(super) fn change_result(&mut self, (id, seq): MessageKey, newest: Option<&TimelineItem>) {
        let text = newest.and_then(TimelineItem::searchable);
        let stays =
            |found: &Found| (found.conversation, found.item.seq) != (id, Some(seq)) || found.item.searchable() == text;
        if self.search.results().all(stays) {
            return;
        }
        self.search.found.retain(stays);
        self.search.last.preview.retain(stays);
        self.refresh_results();
    }

    /// Writes the page of results again, if it is open.
    pub(super) fn refresh_results(&mut self) {
        if let Some(at) = self.choice_in(&self.search.title) {
            self.search.at = at;
            self.show_results();
        }
    }

    fn show_results(&mut self) {
        let search = &self.search;
        let count = search.found.len() + search.last.preview.len();
        let is_local = search.query.as_ref().is_some_and(|query| query.local);
        let status = match (&search.failure, search.last.partial) {
            (Some(failure), _) => format!("The search has stopped: {failure}"),
            _ if search.is_running => format!("Searching: {}%", search.last.percent),
            _ if search.found.len() >= MOST && search.last.next.is_some() => {
                format!("These are the newest {count} results. Add words or a filter to find older ones.")
            }
            _ if is_local => format!("Found on this device: {count}. The server has not seen these words."),
            (_, Some(_)) => format!("Found: {count}; {WHY_PARTIAL}."),
            _ if count == 0 => "Nothing found.".to_owned(),
            _ => format!("Found: {count}. /search without words returns here."),
        };
        let mut page = Picker::new(&search.title, status);
        for found in search.results() {
            let lost = Action::Lost(LostAction::Show(found.conversation, Some(found.item.id)));
            page.add(
                self.describe(found),
                found.item.seq.map_or(lost, |seq| Action::ShowFound(found.conversation, seq)),
            );
        }
        if !search.is_running && search.last.next.is_some() && search.found.len() < MOST {
            page.add("Search older messages", Action::SearchMore);
        }
        if is_local && !search.is_running {
            page.offer_to_close("Close");
            page.add("Search the server too, which then sees these words", Action::SearchServer);
        }
        page.at = search.at.min(page.choices.len().saturating_sub(1));
        self.state.overlay = Some(Overlay::Picker(page));
    }

    fn describe(&self, found: &Found) -> String {
        let mut text = String::new();
        for (index, part) in found.excerpt.iter().enumerate() {
            let surplus = part.text.chars().count().saturating_sub(LEAD);
            if index == 0 && !part.is_match && found.excerpt.len() > 1 && surplus > 3 {
                text.extend("...".chars().chain(part.text.chars().skip(surplus)));
            } else {
                text += &part.text;
            }
        }
        let place = self.client.summary(found.conversation).map(|summary| match &summary.peer {
            Some(peer) => crate::consent::name_in(&self.client, peer),
            None => format!("#{}", summary.title),
        });
        let time = layout::when(&self.state, found.item.time_ms);
        let mark = if found.item.is_lost() { format!(" ({})", crate::lost::MARK) } else { String::new() };
        let caution = Caution::prefix(Caution::of(&self.client, found.conversation, &found.item));
        format!("{time:<12}{caution}{}  {}{mark}: {text}", place.unwrap_or_default(), found.item.author_name)
    }

    pub(super) async fn show_found(&mut self, id: ConversationId, seq: Seq) -> Result<(), UiError> {
        let at = self.search.results().position(|found| (found.conversation, found.item.seq) == (id, Some(seq)));
        self.search.at = at.unwrap_or(0);
        if !self.is_open(id) {
            self.switch_to(id).await?;
        }
        if self.is_open(id) {
            self.leave_thread();
            self.refresh_pane();
            self.jump(seq);
        }
        Ok(())
    }
}
