//! Keeps the copies of messages up to date that no timeline has: search results, the pages of pins
//! and threads, the message of a reply, and files that were opened in another program.

use std::collections::BTreeMap;

use rove_client::ids::{ConversationId, Seq};
use rove_client::{Change, Error, Feed, FollowedThread, MessageWatch, TimelineItem, WatchedMessage};

use super::App;
use crate::ui::state::{Overlay, Picker};

pub(super) type MessageKey = (ConversationId, Seq);

/// The messages behind a page.
pub(super) enum Listed {
    Pins(ConversationId, Vec<TimelineItem>),
    Threads(Vec<FollowedThread>),
}

#[derive(Default)]
pub(super) struct Copies {
    /// The title and the messages of the open page.
    page: Option<(String, Listed)>,
    /// The messages of `feed`, in its order.
    watches: Vec<(MessageKey, MessageWatch)>,
    feed: Option<Feed<WatchedMessage>>,
}

impl Copies {
    /// Waits for new versions of the copies.
    pub(super) async fn changed(&mut self) -> Result<Vec<WatchedMessage>, Error> {
        let Some(feed) = &mut self.feed else { return std::future::pending().await };
        let changes = feed.next().await?.into_iter();
        Ok(changes.flat_map(|(Change::Reset(new) | Change::Splice { insert: new, .. })| new).collect())
    }
}

impl Listed {
    fn items(&mut self) -> Vec<(ConversationId, &mut TimelineItem)> {
        match self {
            Self::Pins(id, items) => items.iter_mut().map(|item| (*id, item)).collect(),
            Self::Threads(threads) => {
                let each = threads.iter_mut().flat_map(|thread| {
                    let id = thread.conversation;
                    thread.message.iter_mut().chain(&mut thread.last_reply).map(move |item| (id, item))
                });
                each.collect()
            }
        }
    }
}

impl App {
    /// Shows a page, with the choice `at` selected.
    pub(super) fn show_listed(&mut self, listed: Listed, at: usize) {
        let page = match &listed {
            Listed::Pins(id, items) => self.pins(*id, items),
            Listed::Threads(threads) => self.threads(threads),
        };
        self.copies.page = Some((page.title.clone(), listed));
        self.state.overlay = Some(Overlay::Picker(Picker { at: at.min(page.choices.len().saturating_sub(1)), ..page }));
    }

    /// Returns the selected choice if the page with this title is open.
    pub(super) fn choice_in(&self, title: &str) -> Option<usize> {
        match &self.state.overlay {
            Some(Overlay::Picker(page)) if page.title == title => Some(page.at),
            _ => None,
        }
    }

    /// Returns the selected message, unless the timeline keeps it up to date.
    fn selected_key(&self) -> Option<MessageKey> {
        let pane = self.state.pane.as_ref()?;
        let selection = self.state.selection.as_ref()?;
        if pane.items.iter().any(|item| selection.is(item)) {
            return None;
        }
        Some((pane.id, selection.subject().seq?))
    }

    /// Returns all copies, each with the time of its expiry.
    fn all_copies(&mut self) -> BTreeMap<MessageKey, Option<u64>> {
        self.copies.page = self.copies.page.take().filter(|(title, _)| self.choice_in(title).is_some());
        let mut all: BTreeMap<_, _> = self.selected_key().map(|key| (key, None)).into_iter().collect();
        let listed = self.copies.page.iter_mut().flat_map(|(_, listed)| listed.items()).map(|(id, item)| (id, &*item));
        let items = listed.chain(self.search.results().map(|found| (found.conversation, &found.item)));
        all.extend(items.filter_map(|(id, item)| Some(((id, item.seq?), item.expires_ms))));
        all.extend(self.transfers.opened.iter().map(|file| (file.message, file.expires_ms)));
        all
    }

    /// Opens another feed if the set of copies has changed.
    pub(super) fn watch_copies(&mut self) -> Result<(), Error> {
        // A stored reply or edit has only the seq of its message.
        let is_unloaded = self.state.selection.as_ref().is_some_and(|selection| !selection.is_loaded);
        let mut watches = Vec::new();
        for (key @ (id, seq), expires_ms) in self.all_copies().into_iter().take(MessageWatch::LIMIT) {
            if is_unloaded && self.selected_key() == Some(key) {
                watches.push((key, MessageWatch::new(id, seq)));
            } else {
                watches.push((key, MessageWatch::of_copy(id, seq, expires_ms)));
            }
        }
        if watches != self.copies.watches {
            self.copies.feed = Some(self.client.watch_messages(watches.iter().map(|(_, watch)| *watch).collect())?);
            self.copies.watches = watches;
        }
        Ok(())
    }

    pub(super) fn reloaded(&mut self, messages: Vec<WatchedMessage>) {
        for WatchedMessage { index, item: newest, .. } in messages {
            let (key, _) = self.copies.watches[index];
            self.change_result(key, newest.as_ref());
            if self.selected_key() == Some(key) {
                self.state.change_selected(newest.as_ref());
            }
            if newest.as_ref().is_none_or(|item| item.files.is_empty()) {
                self.transfers.opened.retain(|file| file.message != key);
            }
            let listed = self.copies.page.iter_mut().flat_map(|(_, listed)| listed.items());
            for (_, item) in listed.filter(|(id, item)| (*id, item.seq) == (key.0, Some(key.1))) {
                let gone = TimelineItem::new(item.id, None, item.author, rove_client::Content::Deleted);
                *item = newest.clone().unwrap_or(gone);
            }
        }
        self.refresh_listed();
    }

    /// Writes the page of pins or threads again, if it is open.
    pub(super) fn refresh_listed(&mut self) {
        if let Some((title, listed)) = self.copies.page.take()
            && let Some(at) = self.choice_in(&title)
        {
            self.show_listed(listed, at);
        }
    }
}
