//! Carries out the steps of the calls about the [history](crate::archive).

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;
use rove_protocol::wire::Wire as _;

use crate::archive::{HistoryCommand, HistoryProgress};
use crate::client::conversations::Conversations;
use crate::client::io::{Io, ReadTicket};
use crate::client::{Answer, CallId, Query};
use crate::encryption::EncryptionStatus;
use crate::feed::timeline::End;
use crate::unread::erases_author;

/// The items that an open timeline has after an import: several screens.
const RELOADED_ITEMS: usize = 200;

#[derive(Debug, Default)]
pub(super) struct Transfer {
    /// `None` unless a transfer runs. There is one at a time.
    progress: Option<HistoryProgress>,
    /// The newest deletion or erasure in each conversation since the transfer began.
    erased_at: BTreeMap<ConversationId, Seq>,
}

impl Conversations {
    pub(crate) fn history_progress(&self) -> Option<HistoryProgress> {
        self.base.table.keyring().and(self.encryption.transfer.progress)
    }

    /// Returns the time by which the server dates a vault. The clock of `Welcome` may be behind it.
    pub(crate) fn server_time_ms(&self, io: &Io) -> u64 {
        let times = self.base.table.iter().filter_map(|conv| conv.last.as_ref()).map(|last| last.time_ms);
        times.fold(self.base.exchange.time_ms(io), u64::max)
    }

    /// Notes an event that may erase a text which an import is about to write.
    pub(in super::super) fn note_erasure(&mut self, id: ConversationId, event: &Event) {
        if self.history_progress().is_some() && (event.kind == EventKind::Deletion || erases_author(event)) {
            self.encryption.transfer.erased_at.insert(id, event.seq);
        }
    }

    pub(crate) fn history_command(&mut self, io: &mut Io, call: CallId, command: HistoryCommand) {
        let Some(keyring) = self.base.table.keyring_mut() else {
            return io.done(call, EncryptionStatus::Unsupported.check().map(|()| Answer::Done));
        };
        match command {
            HistoryCommand::Keep(vaults) => {
                keyring.keep_vaults(&vaults.to_bytes());
                io.done_when_stored(call, Answer::Done);
            }
            HistoryCommand::Begin(step) => {
                let progress = &mut self.encryption.transfer.progress;
                let is_free = progress.is_none();
                progress.get_or_insert(HistoryProgress { step, done: 0, total: 0 });
                io.done(call, Ok(Answer::End(is_free)));
            }
            HistoryCommand::Progress(progress) => {
                self.encryption.transfer.progress = progress;
                self.encryption.transfer.erased_at.retain(|_, _| progress.is_some());
                io.done(call, Ok(Answer::Done));
            }
            HistoryCommand::Follow(id) => {
                if self.base.table.set_encrypted(id, true) {
                    self.base.exchange.subscriptions.reopen(io, &mut self.base.table, id);
                }
                self.base.table.store_row(io, id);
                self.base.exchange.subscriptions.wake(io, id);
                io.done(call, Ok(Answer::Done));
            }
            HistoryCommand::Ranges(id, from, to) => io.read(ReadTicket::Rows(call), id, Query::Unavailable(from, to)),
            HistoryCommand::Fetch(id, last, limit) => self.pages.fetch_page(io, &self.base, call, id, last, limit),
            HistoryCommand::Write(merged) => {
                let erased_at = self.encryption.transfer.erased_at.get(&merged.conversation);
                let is_written =
                    erased_at.is_none_or(|seq| *seq <= merged.checked) && self.base.table.import(io, &merged);
                io.done_when_stored(call, Answer::End(is_written));
            }
            HistoryCommand::Reload(feed) => {
                if let Some((_, timeline)) = self.feeds.timeline(feed) {
                    timeline.restart();
                }
                self.pages.more(io, &mut self.base, &mut self.feeds, call, feed, (End::Older, RELOADED_ITEMS));
            }
        }
    }
}
