//! Decides which messages the user can see, and keeps unseen ones from scrolling away.

use rove_client::UnreadMention;
use rove_client::ids::{ConversationId, Seq};

use super::{Action, State};
use crate::ui::layout;

impl State {
    /// Returns the seqs of the first and the last item that the user can see. An item counts when
    /// its last row is on the screen.
    pub fn in_sight(&self) -> Option<(Seq, Seq)> {
        let is_covered = self.overlay.is_some() || self.menu().is_some() || layout::is_too_small(self);
        if !self.has_focus || is_covered || !layout::shown(self).1 {
            return None;
        }
        let pane = self.pane.as_ref()?;
        let top = pane.scroll + layout::timeline_height(self);
        let spans = layout::spans(self, pane).take_while(|(_, rows)| rows.start < top);
        let mut seqs = spans.filter(|(_, rows)| rows.start >= pane.scroll).filter_map(|(item, _)| item.seq);
        let last = seqs.next()?;
        Some((seqs.last().unwrap_or(last), last))
    }

    /// Notes that the user has seen these items.
    pub fn see(&mut self, (first, last): (Seq, Seq)) {
        let Some(pane) = &mut self.pane else { return };
        pane.unseen_after = pane.unseen_after.max(Some(last));
        let root = pane.thread.map_or(Seq(0), |thread| thread.root);
        for (id, mention) in &self.mentions {
            if (*id, mention.thread) == (pane.id, root) && (first..=last).contains(&mention.seq) {
                self.visited.insert((*id, mention.seq));
            }
        }
    }

    /// Returns the first unseen item if it begins above the screen, and the scroll that shows it.
    pub(super) fn unseen_above(&self) -> Option<(Seq, usize)> {
        let pane = self.pane.as_ref()?;
        let after = pane.unseen_after?;
        let seq = pane.items.iter().find(|item| item.seq > Some(after) && !item.mine)?.seq?;
        let (_, rows) = layout::spans(self, pane).find(|(item, _)| item.seq == Some(seq))?;
        let scroll = rows.end.saturating_sub(layout::timeline_height(self));
        (scroll > pane.scroll).then_some((seq, scroll))
    }

    /// Scrolls back to the first unseen item after a change, unless the user had scrolled past its
    /// beginning. `before` is [`State::unseen_above`] before the change.
    pub(super) fn hold_unseen(&mut self, before: Option<(Seq, usize)>) {
        if let (Some((seq, scroll)), Some(pane)) = (self.unseen_above(), &mut self.pane)
            && before.is_none_or(|(passed, _)| seq < passed)
        {
            pane.scroll = scroll;
        }
    }

    /// Scrolls to the last loaded item, also past unseen ones.
    pub(super) fn skip_to_the_end(&mut self) {
        if !self.at_bottom()
            && let Some(pane) = &mut self.pane
        {
            (pane.scroll, pane.unseen_after) = (0, None);
        }
    }

    /// Takes over the unread mentions and threads of all conversations.
    pub fn set_mentions(&mut self, mentions: Vec<(ConversationId, UnreadMention)>) {
        let keys = mentions.iter().map(|(id, mention)| (*id, mention.seq));
        self.visited = keys.filter(|key| self.visited.contains(key)).collect();
        self.mentions = mentions;
    }

    /// Returns the unread mentions and threads that the user has not visited.
    pub fn waiting_mentions(&self) -> impl Iterator<Item = &(ConversationId, UnreadMention)> {
        self.mentions.iter().filter(|(id, mention)| !self.visited.contains(&(*id, mention.seq)))
    }

    /// Goes to the next unread mention or thread. The open conversation comes first.
    pub(super) fn next_mention(&mut self) -> Option<Action> {
        let open = self.pane.as_ref().map(|pane| pane.id);
        let Some((id, mention)) = self.waiting_mentions().min_by_key(|(id, _)| Some(*id) != open).cloned() else {
            self.notice = Some("there are no more unread mentions or threads".to_owned());
            return None;
        };
        self.visited.insert((id, mention.seq));
        Some(Action::Mention(id, mention))
    }
}
