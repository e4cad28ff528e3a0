//! Carries out the steps of the calls about the [history](crate::archive).

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::EventKind;
use rove_protocol::wire::Wire as _;

use super::super::{Conversations, FeedId, Query};
use crate::archive::{HistoryCommand, HistoryProgress, Merged};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::encryption::EncryptionStatus;
use crate::feed::timeline::End;
use crate::store::Change;
use crate::timeline::is_in_timeline;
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
        self.keyring().and(self.encryption.transfer.progress)
    }

    /// Returns the time by which the server dates a vault. The clock of `Welcome` may be behind it.
    pub(crate) fn server_time_ms(&self, io: &Io) -> u64 {
        let times = self.all.values().filter_map(|conv| conv.last.as_ref()).map(|last| last.time_ms);
        times.fold(self.expiry_time_ms(io), u64::max)
    }

    pub(crate) fn timelines(&self, id: ConversationId) -> Vec<FeedId> {
        self.feeds.timelines.iter().filter(|(_, (of, _))| *of == id).map(|(feed, _)| *feed).collect()
    }

    /// Notes an event that may erase a text which an import is about to write.
    pub(in super::super) fn note_erasure(&mut self, id: ConversationId, event: &Event) {
        if self.history_progress().is_some() && (event.kind == EventKind::Deletion || erases_author(event)) {
            self.encryption.transfer.erased_at.insert(id, event.seq);
        }
    }

    pub(crate) fn history_command(&mut self, io: &mut Io, call: CallId, command: HistoryCommand) {
        let Some(keyring) = self.encryption.keyring_mut() else {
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
                if self.set_encrypted(id, true) {
                    self.reopen(io, id);
                }
                self.row_changed(io, id);
                self.wake(io, id);
                io.done(call, Ok(Answer::Done));
            }
            HistoryCommand::Ranges(id, from, to) => self.read_rows(io, call, id, Query::Unavailable(from, to)),
            HistoryCommand::Fetch(id, last, limit) => self.fetch_page(io, call, id, last, limit),
            HistoryCommand::Write(merged) => {
                let is_written = self.import(io, &merged);
                io.done_when_stored(call, Answer::End(is_written));
            }
            HistoryCommand::Reload(feed) => {
                if let Some((_, timeline)) = self.feeds.timelines.get_mut(&feed) {
                    timeline.restart();
                }
                self.more(io, call, feed, End::Older, RELOADED_ITEMS);
            }
        }
    }

    /// Writes a part of an import, unless the log has changed since the store was read for it.
    fn import(&mut self, io: &mut Io, merged: &Merged) -> bool {
        let conversation = merged.conversation;
        let has_erased = self.encryption.transfer.erased_at.get(&conversation).is_some_and(|seq| *seq > merged.checked);
        let Some(held) = self.all.get_mut(&conversation).map(|conv| &mut conv.row.held) else { return false };
        if has_erased || held.epoch != merged.epoch || merged.to < held.floor || merged.to > held.cursor {
            return false;
        }
        held.floor = held.floor.min(Seq(merged.from.0 - 1));
        for seq in &merged.dropped {
            io.write(Change::Remove { conversation, from: *seq, to: *seq });
        }
        for run in merged.events.chunk_by(|event, next| event.seq.next() == next.seq) {
            let (from, to) = (run[0].seq, run[run.len() - 1].seq);
            self.expiring.retain(|(_, of, seq)| *of != conversation || !(from..=to).contains(seq));
            io.write(Change::Remove { conversation, from, to });
        }
        for range in &merged.unavailable {
            io.write(Change::Unavailable { conversation, range: *range });
        }
        let conv = self.conv(conversation);
        let is_replaced = |last: &mut Event| merged.events.iter().any(|event| event.seq == last.seq);
        if conv.last.take_if(is_replaced).is_some() {
            conv.row.last_event = Bytes::new();
        }
        let before = conv.unread.count(conv.row.read);
        for event in &merged.events {
            self.import_event(io, conversation, event);
        }
        if let Some(conv) = self.all.get_mut(&conversation) {
            conv.unread.hide(&|author| self.blocked.contains(&author));
            conv.row.server_count.received(before, conv.unread.count(conv.row.read));
        }
        self.request_last_author(io, conversation);
        self.row_changed(io, conversation);
        self.updated.insert(conversation);
        true
    }

    fn import_event(&mut self, io: &mut Io, id: ConversationId, event: &Event) {
        let (encoded, me) = (self.store_event(io, id, event), self.me.account);
        let conv = self.conv(id);
        if event.seq > conv.row.read {
            conv.unread.replace(event, me);
        }
        if !is_in_timeline(event) {
            conv.change_last(event);
        } else if conv.last.as_ref().is_none_or(|last| last.seq < event.seq) {
            (conv.row.last_event, conv.last) = (encoded, Some(event.clone()));
        }
    }
}
