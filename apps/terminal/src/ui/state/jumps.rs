//! Moves between the parts of a conversation: threads, mentions, old messages and the newest ones.

use rove_client::UnreadMention;
use rove_client::ids::Seq;

use super::{Action, Focus, MoreItems, Pane, State};
use crate::ui::layout;

/// Threads whose unsent replies are kept: far more than a person begins and leaves in one session.
const THREAD_DRAFTS: usize = 256;
/// Mentions that wait to be seen: several times the 32 of an inbox entry.
const UNSEEN: usize = 128;

/// The thread that a pane shows instead of the timeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Thread {
    pub root: Seq,
    /// `None` until the server has answered.
    pub following: Option<bool>,
}

impl State {
    pub fn thread(&self) -> Option<Thread> {
        self.pane.as_ref()?.thread
    }

    /// Shows a thread, still without items. The timeline and its draft wait behind it.
    pub fn enter_thread(&mut self, root: Seq, read_before: Option<Seq>) {
        self.leave_thread();
        let Some(pane) = &mut self.pane else { return };
        let draft = self.thread_drafts.remove(&(pane.id, root)).unwrap_or_default();
        let thread = Pane {
            thread: Some(Thread { root, following: None }),
            items: Vec::new(),
            older: MoreItems::Loading,
            newer: MoreItems::Nothing,
            read_before,
            scroll: 0,
            ..pane.clone()
        };
        self.behind = Some((std::mem::replace(pane, thread), std::mem::replace(&mut self.input, draft)));
        self.focus = Focus::Input;
    }

    /// Ends the selection, and returns to the timeline if a thread is open.
    pub fn leave_thread(&mut self) {
        self.deselect();
        self.target = None;
        let (Some(thread), Some((mut pane, draft))) = (self.thread(), self.behind.take()) else { return };
        let reply = std::mem::replace(&mut self.input, draft);
        if !reply.is_empty() {
            if self.thread_drafts.len() >= THREAD_DRAFTS {
                self.thread_drafts.pop_first();
            }
            self.thread_drafts.insert((pane.id, thread.root), reply);
        }
        // A load may have ended while the thread was open.
        for more in [&mut pane.older, &mut pane.newer] {
            if *more == MoreItems::Loading {
                *more = MoreItems::More;
            }
        }
        self.pane = Some(pane);
    }

    /// Closes the conversation, and moves the focus to the list.
    pub fn close(&mut self) {
        self.leave_thread();
        self.input.take();
        self.members.clear();
        self.people.clear();
        self.unseen.clear();
        (self.pane, self.focus, self.newest_mention) = (None, Focus::List, Seq(0));
    }

    /// Empties the pane for another part of the timeline. `target` is selected when items arrive.
    pub fn restart(&mut self, target: Option<Seq>) {
        self.leave_menu();
        self.target = target;
        if let Some(pane) = &mut self.pane {
            pane.items.clear();
            (pane.scroll, pane.older, pane.newer) = (0, MoreItems::More, MoreItems::Nothing);
        }
    }

    pub(super) fn back_to_the_end(&mut self) -> Option<Action> {
        self.deselect();
        let pane = self.pane.as_mut()?;
        pane.scroll = 0;
        (pane.newer != MoreItems::Nothing).then_some(Action::Newest)
    }

    /// Handles Esc: goes back to the newest message, then out of a thread, and then to the list.
    pub(super) fn go_back(&mut self) -> Option<Action> {
        if self.pane.is_some() && !self.at_bottom() {
            return self.back_to_the_end();
        }
        if self.thread().is_some() {
            return Some(Action::LeaveThread);
        }
        self.focus = Focus::List;
        None
    }

    /// Takes over the unread mentions of the open conversation. Opening marks all messages as read,
    /// so a mention outside of threads stays here until it was on the screen.
    pub fn set_mentions(&mut self, unread: &[UnreadMention]) {
        self.unseen.retain(|mention| mention.thread == Seq(0));
        for mention in unread {
            if mention.thread > Seq(0) {
                self.unseen.push(mention.clone());
            } else if mention.seq > self.newest_mention {
                self.newest_mention = mention.seq;
                self.unseen.push(mention.clone());
            }
        }
        self.unseen.truncate(UNSEEN);
    }

    /// Forgets the mentions that are on the screen.
    pub fn see_mentions(&mut self) {
        let Some(pane) = self.pane.as_ref().filter(|_| !self.unseen.is_empty() && layout::shown(self).1) else {
            return;
        };
        let top = pane.scroll + layout::timeline_height(self);
        let spans = layout::spans(self, pane).take_while(|(_, rows)| rows.end <= top);
        let seen: Vec<Seq> =
            spans.filter(|(_, rows)| rows.end > pane.scroll).filter_map(|(item, _)| item.seq).collect();
        let root = pane.thread.map(|thread| thread.root);
        self.unseen.retain(|mention| !seen.contains(&mention.seq) && Some(mention.thread) != root);
    }

    /// Returns the number of unread mentions and threads in all conversations of the list.
    pub fn mention_count(&self) -> u64 {
        let open = self.pane.as_ref().map(|pane| pane.id);
        let others = self.rows.iter().filter(|row| Some(row.id) != open && row.first_mention.is_some());
        others.map(|row| row.mentions).sum::<u64>() + self.unseen.len() as u64
    }

    /// Goes to the next unread mention or thread. The open conversation comes first.
    pub(super) fn next_mention(&mut self) -> Option<Action> {
        let open = self.pane.as_ref().map(|pane| pane.id);
        let mut others = self.rows.iter().filter(|row| Some(row.id) != open);
        let next = match open {
            Some(id) if !self.unseen.is_empty() => Some(Action::Mention(id, self.unseen.remove(0))),
            _ => others.find_map(|row| Some(Action::Mention(row.id, row.first_mention.clone()?))),
        };
        if next.is_none() {
            self.notice = Some("there are no unread mentions or threads".to_owned());
        }
        next
    }
}
