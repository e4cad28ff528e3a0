//! Moves between the parts of a conversation: threads, old messages and the newest ones.

use rove_client::ids::Seq;

use super::{Action, Focus, MoreItems, Pane, State};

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

    /// Returns the root of the open thread.
    pub fn root(&self) -> Option<Seq> {
        self.thread().map(|thread| thread.root)
    }

    /// Shows a thread, still without items. The timeline and its draft wait behind it.
    pub fn enter_thread(&mut self, root: Seq, read_before: Option<Seq>) {
        self.leave_thread();
        self.park_draft();
        let Some(pane) = &mut self.pane else { return };
        let thread = Pane {
            thread: Some(Thread { root, following: None }),
            items: Vec::new(),
            older: MoreItems::Loading,
            newer: MoreItems::Nothing,
            read_before,
            unseen_after: read_before,
            has_skipped: false,
            scroll: 0,
            ..pane.clone()
        };
        self.behind = Some(std::mem::replace(pane, thread));
        self.resume_draft();
        self.focus = Focus::Input;
    }

    /// Returns to the timeline if a thread is open. A reply or an edit stays with its draft.
    pub fn leave_thread(&mut self) {
        self.leave_menu();
        self.target = None;
        let Some(mut pane) = self.behind.take() else { return };
        self.park_draft();
        // A load may have ended while the thread was open.
        for more in [&mut pane.older, &mut pane.newer] {
            if *more == MoreItems::Loading {
                *more = MoreItems::More;
            }
        }
        self.pane = Some(pane);
        self.resume_draft();
    }

    /// Closes the conversation, and moves the focus to the list.
    pub fn close(&mut self) {
        self.leave_thread();
        self.clear_input();
        self.parked.clear();
        self.members.clear();
        self.people.clear();
        (self.pane, self.focus, self.finding) = (None, Focus::List, None);
    }

    /// Empties the pane for another part of the timeline. `target` is selected when items arrive.
    pub fn restart(&mut self, target: Option<Seq>) {
        self.leave_menu();
        self.target = target;
        if let Some(pane) = &mut self.pane {
            pane.items.clear();
            pane.unseen_after = None;
            (pane.scroll, pane.older, pane.newer) = (0, MoreItems::More, MoreItems::Nothing);
        }
    }

    pub(super) fn back_to_the_end(&mut self) -> Option<Action> {
        self.leave_menu();
        self.skip_to_the_end();
        (self.pane.as_ref()?.newer != MoreItems::Nothing).then_some(Action::Newest)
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
}
