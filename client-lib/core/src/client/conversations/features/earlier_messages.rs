//! Finds the message that the list shows after the last one has expired, or while it is hidden.

use std::collections::BTreeSet;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, Event};

use super::Feature;
use super::loader::{Handle, Load, Loader};
use crate::client::Query;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, Conversation, view};
use crate::client::io::Io;
use crate::event_facts::set_shown_edit;
use crate::messages::timeline::{self, has_expired, is_in_timeline};

/// The events of one read. Most are expired, and so are short.
const PAGE: usize = 256;
/// Without unread messages, the search ends after 4,096 events. Otherwise each expiry in an old
/// conversation with a timer would read its whole log.
const PAGES: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct EarlierMessages {
    /// A conversation that changes during its search is here again.
    waiting: BTreeSet<ConversationId>,
    /// The conversation of the last search.
    searched: ConversationId,
    search: Handle<Option<()>>,
    /// True once the searches of the start have ended.
    is_done_once: bool,
}

fn needs_search(conv: &Conversation) -> bool {
    conv.last.as_ref().map_or(conv.row.record.seeks_last, |last| conv.hides(last.seq))
}

impl EarlierMessages {
    pub(crate) fn advance(&mut self, base: &mut Base, loader: &mut Loader) {
        while !self.search.is_running()
            && let Some(id) = self.waiting.pop_first()
        {
            if base.table.get(id).is_some_and(|conv| needs_search(conv) && !conv.row.held.is_empty()) {
                self.searched = id;
                self.search = loader.start(move |load| search(load, id));
            }
        }
        if !self.search.is_running()
            && !std::mem::replace(&mut self.is_done_once, true)
            && base.exchange.session().is_some()
        {
            base.table.show_list_again();
        }
    }

    pub(crate) fn is_done_once(&self) -> bool {
        self.is_done_once
    }
}

/// Shows the newest stored message that has not expired. Returns `None` if it gives up.
async fn search(mut load: Load, id: ConversationId) -> Option<()> {
    let mut before = load.base.table.get(id)?.row.held.cursor.next();
    let mut pages = 0;
    let message = loop {
        let events = read(&mut load, id, Query::Before(before, PAGE)).await?;
        pages += 1;
        let now_ms = load.io.clock.hidden_ms();
        if let Some(message) = events.iter().rfind(|event| is_in_timeline(event) && !has_expired(event, now_ms)) {
            let references = read(&mut load, id, Query::Referring(message.seq, message.seq)).await?;
            break Some(with_edits(message, &references));
        }
        before = events.first().map_or(Seq(0), |event| event.seq);
        let conv = load.base.table.get(id)?;
        let has_unread = before > conv.row.read && conv.unread(load.base.table.me().account) > 0;
        if events.len() < PAGE || (pages >= PAGES && !has_unread) {
            break None;
        }
    };
    show(&mut load.io, &mut load.base, id, message);
    Some(())
}

/// Returns `None` if the store fails, or if the list has got its message in the meantime.
async fn read(load: &mut Load, id: ConversationId, query: Query) -> Option<Vec<Event>> {
    let rows = load.read(id, query).await.ok()?;
    needs_search(load.base.table.get(id)?).then(|| view::decode(&rows).unwrap_or_default())
}

fn with_edits(message: &Event, references: &[Event]) -> Event {
    let mut newest = message.clone();
    if let Some(edit) = timeline::last_edit(message, references.iter().filter(|event| timeline::is_understood(event))) {
        timeline::edit_event(&mut newest, edit);
        set_shown_edit(&mut newest, edit.seq);
    }
    newest
}

fn show(io: &mut Io, base: &mut Base, id: ConversationId, message: Option<Event>) {
    if let Some(message) = &message {
        base.table.profiles_mut().request_names(io, message);
    }
    let conv = base.table.edit(id);
    // A hidden message may come back, so the row must not name an older one.
    if conv.transit.hidden.last().copied() > message.as_ref().map(|message| message.seq) {
        conv.transit.earlier_last = message.map(Box::new);
    } else {
        conv.row.last_event = message.as_ref().map(|message| message.encode_body().into()).unwrap_or_default();
        conv.row.record.seeks_last = false;
        conv.last = message;
        base.table.store_row(io, id);
    }
    base.table.show_list_again();
}

impl Feature for EarlierMessages {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        let changes_log = matches!(
            changed,
            Changed::Expired
                | Changed::Revealed(_)
                | Changed::Event(_)
                | Changed::Erased(_)
                | Changed::Forgotten
                | Changed::Truncated(_)
        );
        if !changes_log {
            return;
        }
        let Some(conv) = base.table.get(id) else { return };
        if needs_search(conv) {
            self.waiting.insert(id);
            if self.searched == id {
                self.search.cancel();
            }
        }
        if conv.transit.earlier_last.is_some() {
            base.table.edit(id).transit.earlier_last = None;
        }
    }
}
