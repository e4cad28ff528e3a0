//! Loads the people for the menu of mentions. A small conversation loads all its members once. In a
//! large one, the server searches for the typed letters, unless it is encrypted.

use rove_client::ids::ConversationId;
use rove_client::registry::Role;
use rove_client::{AccountInfo, Error, FoundPeople, PeopleOptions};

use super::{App, Done};

/// Up to this size, two requests load all members.
const SMALL_GROUP: u32 = 200;
/// Matches of one search. Typing another letter is quicker than moving through more.
const MATCHES: usize = 20;

/// The searches in the open conversation.
#[derive(Debug, Default)]
pub(super) struct Searches {
    /// The letters of the last search.
    typed: Option<String>,
    /// One search runs at a time, so fast typing skips letters.
    is_running: bool,
}

impl App {
    /// Loads the people for the mention that the user types.
    pub(super) fn load_handles(&mut self) {
        let Some(open) = &mut self.open else { return };
        let Some(pane) = &self.state.pane else { return };
        let id = open.conversation.id();
        let searches = &mut open.searches;
        if pane.member_count <= SMALL_GROUP || pane.settings.is_encrypted() {
            if !open.has_handles && self.state.input.text().contains(rove_text::AT) {
                open.has_handles = true;
                let client = self.client.clone();
                self.jobs.spawn(async move { Done::Handles(id, client.members(id).await) });
            }
        } else if let Some(typed) = self.state.typed_mention()
            && !searches.is_running
            && searches.typed.as_deref() != Some(typed)
        {
            let client = self.client.clone();
            let typed = typed.to_owned();
            (searches.typed, searches.is_running) = (Some(typed.clone()), true);
            let options = PeopleOptions::new(Some(id), 0, MATCHES);
            self.jobs.spawn(async move { Done::People(id, client.find_people(&typed, options).await) });
        }
    }

    /// Keeps all members. After an error there are none, and the next key retries.
    pub(super) fn handles_loaded(&mut self, id: ConversationId, members: Vec<(AccountInfo, Role)>) {
        if let Some(open) = self.open.as_mut().filter(|open| open.conversation.id() == id) {
            open.has_handles &= !members.is_empty();
            self.keep_people(members.into_iter().map(|(info, _)| info));
            self.state.people.sort();
            self.state.members = self.state.people.iter().map(|(handle, _)| handle.clone()).collect();
        }
    }

    /// Keeps the matches, and searches for the letters that were typed meanwhile.
    pub(super) fn people_found(&mut self, id: ConversationId, found: Result<FoundPeople, Error>) {
        let Some(open) = self.open.as_mut().filter(|open| open.conversation.id() == id) else { return };
        open.searches.is_running = false;
        match found {
            Ok(found) => self.keep_people(found.people.into_iter().map(|person| person.info)),
            // The next key retries.
            Err(_) => return open.searches.typed = None,
        }
        self.load_handles();
    }

    fn keep_people(&mut self, people: impl Iterator<Item = AccountInfo>) {
        let me = self.state.me;
        let others = people.filter(|info| !info.handle.is_empty() && info.account != me);
        self.state.people =
            others.map(|info| (rove_text::bare_handle(&self.client.mention_of(&info)).to_owned(), info.name)).collect();
    }
}
