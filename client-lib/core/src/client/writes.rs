//! Writes changes to the store, and answers the commands that wait for them.
//!
//! There is one transaction at a time. Changes that are made in the meantime go into the next one.
//! So a transaction contains complete steps: a cursor, its events, and the removal of posts that
//! these events confirm.
//!
//! The account's row has its own transactions. The app may keep its secrets in a key chain that is
//! locked for hours, and no other change may wait for that.
//!
//! The client waits for the disk only in these cases, because the server would not send the data
//! again after a power failure:
//!
//! - before it sends a post: the post and its number must be stored
//! - before the app learns that a post is queued or cancelled
//! - before it sends a `Mark`, which confirms that this device has the events

use std::collections::BTreeSet;
use std::sync::Arc;

use rove_protocol::ids::ConversationId;

use super::{Action, Answer, CallId, Client};
use crate::error::Error;
use crate::outbox::{self, Effects};
use crate::store::{AccountRow, Change};
use crate::timeline::{ItemId, LocalId};

/// Limit of event bytes that wait for the disk: some seconds of a slow disk. Above it, streams are
/// no longer read.
const MAX_WAITING: usize = 1 << 20;
/// Pause before a failed transaction is repeated. A full disk does not recover faster.
const RETRY_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub(super) struct Writes {
    pending: Vec<Change>,
    account: Option<Box<AccountRow>>,
    retry_account_at_ms: u64,
    rows: BTreeSet<ConversationId>,
    /// Bytes of events that are not in the store yet.
    bytes: usize,
    under_way: Option<Arc<Vec<Change>>>,
    /// Commands that are answered when everything up to now is written.
    waiting: Vec<Waiting>,
    /// Commands that are answered after the current transaction.
    waiting_under_way: Vec<Waiting>,
    retry_at_ms: u64,
    /// Whether the disk is too slow, so that streams are not read.
    pub(super) is_behind: bool,
}

#[derive(Debug)]
struct Waiting {
    call: CallId,
    answer: Answer,
    /// True if the command waits for the account's row, and not for other changes.
    needs_account: bool,
    /// A post that is cancelled if it cannot be stored.
    post: Option<(ConversationId, LocalId)>,
}

impl Writes {
    pub(super) fn push(&mut self, change: Change) {
        self.bytes += event_bytes(&change);
        self.pending.push(change);
    }

    pub(super) fn account(&mut self, row: AccountRow) {
        self.account = Some(Box::new(row));
    }

    pub(super) fn has_account(&self) -> bool {
        self.account.is_some() || self.under_way.as_ref().is_some_and(|changes| is_account(changes))
    }

    /// Returns the commands that wait for a transaction of this kind.
    fn take_waiting(&mut self, is_account: bool) -> Vec<Waiting> {
        self.waiting.extract_if(.., |waiting| waiting.needs_account == is_account).collect()
    }

    /// Returns whether something has to be written, or a command waits for the disk.
    pub(super) fn is_busy(&self) -> bool {
        self.under_way.is_some()
            || self.account.is_some()
            || !self.pending.is_empty()
            || !self.rows.is_empty()
            || !self.waiting.is_empty()
    }

    pub(super) fn row(&mut self, id: ConversationId) {
        self.rows.insert(id);
    }
}

fn is_account(changes: &[Change]) -> bool {
    matches!(changes, [Change::Account(_)])
}

fn event_bytes(change: &Change) -> usize {
    match change {
        Change::Event { encoded, .. } => encoded.len(),
        _ => 0,
    }
}

impl Client {
    /// Answers a command when everything up to now is in the store.
    pub(super) fn done_when_stored(&mut self, call: CallId, answer: Answer) {
        self.begin_reading(call);
        self.writes.waiting.push(Waiting { call, answer, needs_account: false, post: None });
    }

    pub(super) fn done_with_account(&mut self, call: CallId, answer: Answer) {
        self.writes.waiting.push(Waiting { call, answer, needs_account: true, post: None });
    }

    /// Answers the command that has queued a post when the post is in the store.
    pub(super) fn queued_when_stored(
        &mut self,
        call: CallId,
        conversation: ConversationId,
        local: LocalId,
        item: ItemId,
    ) {
        let post = Some((conversation, local));
        self.writes.waiting.push(Waiting { call, answer: Answer::Queued(item, local), needs_account: false, post });
    }

    pub(super) fn advance_writes(&mut self) {
        if self.writes.under_way.is_none() {
            self.begin_write();
        }
        let is_behind = self.writes.bytes > MAX_WAITING;
        if std::mem::replace(&mut self.writes.is_behind, is_behind) != is_behind {
            self.listen(!is_behind);
        }
    }

    fn begin_write(&mut self) {
        let now_ms = self.now.clock_ms;
        let is_due = now_ms >= self.writes.retry_account_at_ms;
        if let Some(row) = self.writes.account.take_if(|_| is_due) {
            let waiting = self.writes.take_waiting(true);
            return self.write(vec![Change::Account(row)], waiting);
        }
        if self.writes.account.is_some() {
            self.wake_at(self.writes.retry_account_at_ms);
        }
        if self.writes.pending.is_empty() && self.writes.rows.is_empty() {
            let has_account = self.writes.account.is_some();
            for waiting in self.writes.take_waiting(false) {
                self.written(waiting.call, waiting.answer);
            }
            if !has_account {
                for waiting in self.writes.take_waiting(true) {
                    self.written(waiting.call, waiting.answer);
                }
            }
        } else if now_ms < self.writes.retry_at_ms {
            self.wake_at(self.writes.retry_at_ms);
        } else {
            let mut changes = std::mem::take(&mut self.writes.pending);
            for id in std::mem::take(&mut self.writes.rows) {
                if let Some(conv) = self.conversations.get(&id) {
                    changes.push(Change::Conversation(Box::new(conv.row.clone())));
                }
            }
            let waiting = self.writes.take_waiting(false);
            self.write(changes, waiting);
        }
    }

    fn write(&mut self, changes: Vec<Change>, waiting: Vec<Waiting>) {
        let changes = Arc::new(changes);
        self.writes.under_way = Some(changes.clone());
        self.writes.waiting_under_way = waiting;
        self.actions.push_back(Action::Write(changes));
    }

    pub(super) fn stored(&mut self, result: Result<(), Error>) {
        let Some(changes) = self.writes.under_way.take() else { return };
        let waiting = std::mem::take(&mut self.writes.waiting_under_way);
        if let Err(error) = result {
            self.not_stored(&changes, waiting, &error);
            return;
        }
        self.writes.bytes -= changes.iter().map(event_bytes).sum::<usize>();
        for change in changes.iter() {
            self.files_stored(change);
            match change {
                Change::Conversation(row) => {
                    let conv = self.conversations.get_mut(&row.id);
                    // A row of a log that was replaced does not apply to the new one.
                    if let Some(conv) = conv.filter(|conv| conv.row.held.epoch == row.held.epoch) {
                        conv.stored = row.held.cursor;
                        self.touched.insert(row.id);
                    }
                }
                Change::Outbox { conversation, change: outbox::Change::Put(item) } => {
                    if let Some(conv) = self.conversations.get_mut(conversation) {
                        conv.outbox.item_stored(item);
                        self.touched.insert(*conversation);
                    }
                }
                _ => {}
            }
        }
        for waiting in waiting {
            if let Some((conversation, local)) = waiting.post {
                self.retried(conversation, local, true);
            }
            self.written(waiting.call, waiting.answer);
        }
    }

    /// Keeps the changes for the next attempt, before newer ones. The commands that wait for them
    /// fail.
    fn not_stored(&mut self, changes: &[Change], waiting: Vec<Waiting>, error: &Error) {
        let retry_at_ms = self.now.clock_ms + RETRY_MS;
        if let [Change::Account(row)] = changes {
            if self.connections.closed.is_none() {
                self.writes.account.get_or_insert_with(|| row.clone());
                self.writes.retry_account_at_ms = retry_at_ms;
            }
            self.no_tokens(error);
        } else if self.connections.closed.is_none() {
            let since = std::mem::replace(&mut self.writes.pending, changes.to_vec());
            self.writes.pending.extend(since);
            self.writes.retry_at_ms = retry_at_ms;
        }
        for waiting in waiting {
            if let Some((conversation, local)) = waiting.post {
                let mut effects = Effects::default();
                self.retried(conversation, local, false);
                let conv = self.conv(conversation);
                // Other commands that wait for this post receive `Cancelled`.
                conv.calls.entry(local).or_default().retain(|call| *call != waiting.call);
                conv.outbox.cancel(local, &mut effects);
                self.outbox_effects(conversation, effects);
            }
            self.not_written(waiting.call, error);
        }
    }
}
