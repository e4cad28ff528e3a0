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
//! - before it sends key packages or a commit: their secrets must be stored
//! - before it sends a `Mark`, which confirms that this device has the events
//!
//! A shell with expensive transactions lets the client merge them. Data that the server would send
//! again then waits a moment for further changes. Any other change, a command that waits for the
//! store, and a read begin the transaction at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use rove_protocol::ids::ConversationId;

use super::{Io, Output, StoreEvent};
use crate::client::{Action, Answer, CallId};
use crate::error::Error;
use crate::messages::timeline::{ItemId, LocalId};
use crate::outbox;
use crate::small;
use crate::storage::store::{AccountRow, Change, ConversationRow, Fact};

/// Limit of event bytes that wait for the disk: some seconds of a slow disk. Above it, streams are
/// no longer read.
const MAX_WAITING: usize = 1 << 20;
/// Pause before a failed transaction is repeated. A full disk does not recover faster.
const RETRY_MS: u64 = 1_000;
/// How long merged events wait. 30 ms: the app shows a message first, and its read position then
/// joins the same transaction.
const EVENTS_WAIT_MS: u64 = 30;
/// How long merged cursors and rows wait. 250 ms: the inbox entry of a message, its `Mark` and the
/// answer to that follow within a few round trips.
const CURSORS_WAIT_MS: u64 = 250;
/// From this number of changes, a transaction does not wait: its own cost no longer matters.
const MAX_MERGED: usize = 64;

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
    merges: bool,
    /// The end of the wait for further changes.
    merged_until_ms: Option<u64>,
    /// Whether the disk is too slow, so that streams are not read.
    pub(super) is_behind: bool,
}

#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) call: CallId,
    pub(crate) answer: Answer,
    /// True if the command waits for the account's row, and not for other changes.
    needs_account: bool,
    /// A post that is cancelled if it cannot be stored.
    pub(crate) post: Option<(ConversationId, LocalId)>,
}

impl Writes {
    pub(super) fn pending(&self) -> &[Change] {
        &self.pending
    }

    /// Returns when the transaction with the pending changes begins.
    fn due_ms(&mut self, now_ms: u64) -> u64 {
        if !self.merges || !self.waiting.is_empty() || self.pending.len() >= MAX_MERGED {
            return self.retry_at_ms;
        }
        let latest_ms = now_ms + self.pending.iter().map(wait_ms).min().unwrap_or(CURSORS_WAIT_MS);
        let until_ms = self.merged_until_ms.map_or(latest_ms, |until_ms| until_ms.min(latest_ms));
        self.merged_until_ms = Some(until_ms);
        until_ms.max(self.retry_at_ms)
    }

    /// Returns the commands that wait for a transaction of this kind.
    fn take_waiting(&mut self, is_account: bool) -> Vec<Waiting> {
        self.waiting.extract_if(.., |waiting| waiting.needs_account == is_account).collect()
    }
}

/// Returns how long a change may wait for others.
fn wait_ms(change: &Change) -> u64 {
    match change {
        Change::Inbox(..) => CURSORS_WAIT_MS,
        Change::Fact(fact) if !fact.is_durable() => CURSORS_WAIT_MS,
        Change::Event { .. } | Change::Expires { .. } | Change::Outbox { change: outbox::Change::Remove(_), .. } => {
            EVENTS_WAIT_MS
        }
        _ => 0,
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

impl Io {
    pub(crate) fn merge_writes(&mut self) {
        self.writes.merges = true;
    }

    pub(crate) fn write(&mut self, change: Change) {
        self.revisions.follow(&change);
        if let Change::Erase { conversation, .. } = change {
            // The row has the last message and the unread ones.
            self.write_row(conversation);
        }
        self.writes.bytes += event_bytes(&change);
        self.writes.pending.push(change);
    }

    /// Writes a fact, in place of a value of it that still waits.
    pub(crate) fn write_fact(&mut self, fact: Fact) {
        self.writes.pending.retain(|change| !matches!(change, Change::Fact(old) if old.key() == fact.key()));
        self.write(Change::Fact(fact));
    }

    pub(crate) fn write_account(&mut self, row: AccountRow) {
        self.writes.account = Some(Box::new(row));
    }

    pub(crate) fn is_writing_account(&self) -> bool {
        self.writes.account.is_some() || self.writes.under_way.as_ref().is_some_and(|changes| is_account(changes))
    }

    /// Returns whether something has to be written, or a command waits for the disk.
    pub(crate) fn is_writing(&self) -> bool {
        self.writes.under_way.is_some()
            || self.writes.account.is_some()
            || !self.writes.pending.is_empty()
            || !self.writes.rows.is_empty()
            || !self.writes.waiting.is_empty()
    }

    pub(crate) fn is_in_transaction(&self) -> bool {
        self.writes.under_way.is_some()
    }

    pub(crate) fn write_row(&mut self, id: ConversationId) {
        self.writes.rows.insert(id);
    }

    /// Answers a command when everything up to now is in the store.
    pub(crate) fn done_when_stored(&mut self, call: CallId, answer: Answer) {
        self.writes.waiting.push(Waiting { call, answer, needs_account: false, post: None });
    }

    pub(crate) fn done_with_account(&mut self, call: CallId, answer: Answer) {
        self.writes.waiting.push(Waiting { call, answer, needs_account: true, post: None });
    }

    /// Answers the command that has queued a post when the post is in the store.
    pub(crate) fn queued_when_stored(
        &mut self,
        call: CallId,
        conversation: ConversationId,
        local: LocalId,
        item: ItemId,
    ) {
        let post = Some((conversation, local));
        self.writes.waiting.push(Waiting { call, answer: Answer::Queued(item, local), needs_account: false, post });
    }

    /// Begins the next transaction. `row` returns the present row of a conversation.
    pub(crate) fn advance_writes(&mut self, row: impl Fn(ConversationId) -> Option<ConversationRow>) {
        if self.writes.under_way.is_none() {
            self.begin_write(row);
        }
        let is_behind = self.writes.bytes > MAX_WAITING;
        if std::mem::replace(&mut self.writes.is_behind, is_behind) != is_behind {
            self.listen(!is_behind);
        }
    }

    fn begin_write(&mut self, row: impl Fn(ConversationId) -> Option<ConversationRow>) {
        let now_ms = self.now.clock_ms;
        let is_due = now_ms >= self.writes.retry_account_at_ms;
        if let Some(row) = self.writes.account.take_if(|_| is_due) {
            let waiting = self.writes.take_waiting(true);
            return self.transact(vec![Change::Account(row)], waiting);
        }
        if self.writes.account.is_some() {
            self.wake_at(self.writes.retry_account_at_ms);
        }
        if self.writes.pending.is_empty() && self.writes.rows.is_empty() {
            if self.writes.waiting.is_empty() {
                return;
            }
            self.written(false);
            if self.writes.account.is_none() {
                self.written(true);
            }
            return;
        }
        let due_ms = self.writes.due_ms(now_ms);
        if now_ms < due_ms {
            self.wake_at(due_ms);
        } else {
            self.writes.merged_until_ms = None;
            let mut changes = std::mem::take(&mut self.writes.pending);
            for row in small::drain(&mut self.writes.rows).filter_map(row) {
                changes.push(Change::Conversation(Box::new(row)));
            }
            let waiting = self.writes.take_waiting(false);
            self.transact(changes, waiting);
        }
    }

    fn transact(&mut self, changes: Vec<Change>, waiting: Vec<Waiting>) {
        let changes = Arc::new(changes);
        self.writes.under_way = Some(changes.clone());
        self.writes.waiting_under_way = waiting;
        self.act(Action::Write(changes));
    }

    fn written(&mut self, is_account: bool) {
        for waiting in self.writes.take_waiting(is_account) {
            self.emit(Output::Store(StoreEvent::Written(waiting)));
        }
    }

    /// Handles the end of a transaction. If it has failed, its commands fail. With `retries`, its
    /// changes are then kept for the next attempt, before newer ones.
    pub(crate) fn stored(&mut self, result: Result<(), Error>, retries: bool) {
        let Some(changes) = self.writes.under_way.take() else { return };
        let waiting = std::mem::take(&mut self.writes.waiting_under_way);
        let Err(error) = result else {
            self.writes.bytes -= changes.iter().map(event_bytes).sum::<usize>();
            self.emit(Output::Store(StoreEvent::Stored(changes)));
            for waiting in waiting {
                self.emit(Output::Store(StoreEvent::Written(waiting)));
            }
            return;
        };
        let retry_at_ms = self.now.clock_ms + RETRY_MS;
        if let [Change::Account(row)] = &changes[..] {
            if retries {
                self.writes.account.get_or_insert_with(|| row.clone());
                self.writes.retry_account_at_ms = retry_at_ms;
            }
            self.emit(Output::Store(StoreEvent::AccountNotStored(error.clone())));
        } else if retries {
            let since = std::mem::replace(&mut self.writes.pending, changes.to_vec());
            self.writes.pending.extend(since);
            self.writes.retry_at_ms = retry_at_ms;
        }
        for waiting in waiting {
            let event = if retries && self.read_with_unstored(waiting.call) {
                StoreEvent::Written(waiting)
            } else {
                StoreEvent::NotWritten(waiting, error.clone())
            };
            self.emit(Output::Store(event));
        }
    }
}
