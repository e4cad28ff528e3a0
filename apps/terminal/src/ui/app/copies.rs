//! Keeps the copies of messages up to date that no feed has: search results, the pages of pins and
//! threads, the message of a reply, and files that were opened in another program.

use std::collections::BTreeMap;

use futures::StreamExt as _;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{FollowedThread, TimelineItem};

use super::{App, Done};
use crate::ui::state::{Overlay, Picker};

/// Messages that are loaded at the same time: few, because each may need a stream to the server.
const AT_ONCE: usize = 4;
/// The pause between two loads of a message that has expired only by this device's clock.
const EXPIRED_MS: u64 = 5_000;

pub(super) type MessageKey = (ConversationId, Seq);
/// Messages as they are now. `None` for one that is gone, or has changed and cannot be loaded.
pub(super) type Reloaded = Vec<(MessageKey, Option<TimelineItem>)>;

/// The messages behind a page.
pub(super) enum Listed {
    Pins(ConversationId, Vec<TimelineItem>),
    Threads(Vec<FollowedThread>),
}

#[derive(Default)]
pub(super) struct Copies {
    /// The title and the messages of the open page.
    page: Option<(String, Listed)>,
    /// The revision of each copy at the last look, and the periods since its expiry.
    seen: BTreeMap<MessageKey, (u64, u64)>,
    is_loading: bool,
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

    pub(super) fn selected_key(&self) -> Option<MessageKey> {
        Some((self.state.pane.as_ref()?.id, self.state.selection.as_ref()?.subject().seq?))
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

    /// Loads the messages again that may have changed.
    pub(super) fn check_copies(&mut self) {
        if self.copies.is_loading {
            return;
        }
        let (before, mut due) = (std::mem::take(&mut self.copies.seen), Vec::new());
        for (key @ (id, seq), expires_ms) in self.all_copies() {
            let overdue_ms = self.state.now_ms.saturating_sub(expires_ms.unwrap_or(u64::MAX));
            let now = (self.client.revisions(id, &[seq])[0], overdue_ms.div_ceil(EXPIRED_MS));
            due.extend((before.get(&key).copied().unwrap_or_default() != now).then_some(key));
            self.copies.seen.insert(key, now);
        }
        if due.is_empty() {
            return;
        }
        self.copies.is_loading = true;
        let client = self.client.clone();
        let loads = futures::stream::iter(due).map(move |(id, seq)| {
            let client = client.clone();
            async move {
                let load = async { client.open_conversation(id).await.ok()?.message(seq).await.ok()? };
                ((id, seq), load.await)
            }
        });
        self.jobs.spawn(async { Done::Reloaded(loads.buffered(AT_ONCE).collect().await) });
    }

    pub(super) fn reloaded(&mut self, messages: &Reloaded) {
        self.copies.is_loading = false;
        for (key, newest) in messages {
            self.change_result(*key, newest.as_ref());
            if self.selected_key() == Some(*key) {
                self.state.change_selected(newest.as_ref());
            }
            if newest.as_ref().is_none_or(|item| item.files.is_empty()) {
                self.transfers.opened.retain(|file| file.message != *key);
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
