//! Shows the encrypted messages that the server has lost: in the timeline, and on pages.

use rove_client::ids::Seq;
use rove_client::{Conversation, ItemId, TimelineItem};

use super::{App, UiError};
use crate::lost::{MARK, all, explain, marked_author};
use crate::ui::state::{Action, Body, Item, LostAction, Mark, NOT_OPEN, Overlay, Picker};
use crate::ui::{layout, view};

const TITLE: &str = "Lost messages";
/// The lost messages in the timeline and in the list: as many as a timeline has of others.
const SHOWN: usize = 1_000;

impl App {
    pub(super) async fn act_on_lost(&mut self, action: LostAction) -> Result<(), UiError> {
        let page = match (action, &self.open) {
            (LostAction::List, None) => Picker::new(TITLE, NOT_OPEN),
            (LostAction::List, Some(open)) => self.lost_list(&open.conversation),
            (LostAction::Show(id, item), _) => removal(&self.client.open_conversation(id).await?, item),
            (LostAction::Remove(id, item), _) => {
                self.client.open_conversation(id).await?.remove_lost(item).await?;
                self.state.notice = Some("deleted from this device".to_owned());
                self.follow_lost();
                return Ok(());
            }
        };
        self.state.overlay = Some(Overlay::Picker(page));
        Ok(())
    }

    /// Writes the list of lost messages again, if it is open.
    pub(super) fn refresh_lost_list(&mut self) {
        if let (Some(at), Some(open)) = (self.choice_in(TITLE), &self.open) {
            let page = self.lost_list(&open.conversation);
            let at = at.min(page.choices.len().saturating_sub(1));
            self.state.overlay = Some(Overlay::Picker(Picker { at, ..page }));
        }
    }

    fn lost_list(&self, conversation: &Conversation) -> Picker {
        let id = conversation.id();
        let count = self.client.lost_count(conversation.id());
        if count == 0 {
            return Picker::new(TITLE, "This device has no messages of this chat that the server has lost.");
        }
        let mut page = Picker::new(TITLE, format!("{} `rove history --lost` prints all.", explain(count)));
        page.add("Delete all from this device", Action::Lost(LostAction::Show(id, None)));
        for item in conversation.lost_messages(0, SHOWN).iter().filter(|item| item.text().is_some()) {
            let label = format!(
                "{:<12}{}: {}",
                layout::when(&self.state, item.time_ms),
                marked_author(item),
                view::words(item)
            );
            page.add(label, Action::Lost(LostAction::Show(id, Some(item.id))));
        }
        page
    }

    /// Draws the timeline again if the lost messages have changed. Its feed does not report that.
    pub(super) fn follow_lost(&mut self) {
        let is_current =
            self.open.as_ref().is_none_or(|open| open.lost == self.client.lost_count(open.conversation.id()));
        if !is_current {
            self.refresh_pane();
        }
    }

    /// Adds the lost messages from the time of these items, as notices.
    pub(super) fn with_lost(&mut self, mut items: Vec<Item>) -> Vec<Item> {
        let Some(open) = &mut self.open else { return items };
        open.lost = self.client.lost_count(open.conversation.id());
        if self.state.thread().is_some() {
            return items;
        }
        let from_ms = items.first().filter(|first| first.seq > Some(Seq(1))).map_or(0, |first| first.time_ms);
        let until_ms = match items.last() {
            Some(last) if !open.shown.is_newest() => last.time_ms,
            _ => u64::MAX,
        };
        // The timeline already offers an own message for a retry.
        let is_offered = |lost: &TimelineItem| open.shown.items.iter().any(|it| it.local.is_some() && it.id == lost.id);
        let mut lost = open.conversation.lost_messages(0, SHOWN);
        lost.retain(|one| one.text().is_some() && (from_ms..=until_ms).contains(&one.time_ms) && !is_offered(one));
        for (index, one) in lost.iter().enumerate().rev() {
            let has_older = index + 1 == lost.len() && open.lost > SHOWN;
            let more = if has_older { "; `rove history --lost` prints older ones" } else { "" };
            let text = format!("{} ({MARK}{more}): {}", marked_author(one), view::words(one));
            let at = items.iter().position(|item| item.local.is_some() || item.time_ms > one.time_ms);
            let shown = view::items(std::slice::from_ref(one), self.state.me, &mut self.names, "", &|_| None).pop();
            if let Some(item) = shown {
                let item = Item { body: Body::Notice(text), mark: Mark::None, files: Vec::new(), ..item };
                items.insert(at.unwrap_or(items.len()), item);
            }
        }
        items
    }
}

/// Returns the page that shows one lost message or describes all, and offers the removal.
fn removal(conversation: &Conversation, item: Option<ItemId>) -> Picker {
    let text = match all(conversation).iter().find(|one| Some(one.id) == item) {
        Some(one) => {
            format!("{}: {}\n\nThis device may have the only copy.", marked_author(one), view::words(one))
        }
        None => explain(conversation.client().lost_count(conversation.id())),
    };
    let mut page = Picker::new("Lost by the server", text);
    page.offer_to_close("Keep");
    page.add("Delete from this device", Action::Lost(LostAction::Remove(conversation.id(), item)));
    page
}
