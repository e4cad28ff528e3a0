//! Carries out the steps of [linking and recovery](crate::archive).

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, Seq};

use super::Feature;
use super::feeds::Feeds;
use super::loader::Loader;
use super::pages::{self, RELOADED_ITEMS};
use crate::archive::{HistoryProgress, LinkingCommand};
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Changed, view};
use crate::client::io::{Io, ReadStart};
use crate::client::{Answer, CallId, Query};
use crate::encryption::EncryptionStatus;
use crate::feed::timeline::End;
use crate::messages::erasure::Erasure;

#[derive(Debug, Default)]
pub(crate) struct Linking {
    /// `None` unless a transfer runs. There is one at a time.
    progress: Option<HistoryProgress>,
    /// The newest deletion or erasure in each conversation since the transfer began.
    erased_at: BTreeMap<ConversationId, Seq>,
}

impl Linking {
    pub(crate) fn progress(&self, base: &Base) -> Option<HistoryProgress> {
        base.table.keyring().and(self.progress)
    }

    pub(crate) fn command(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &mut Feeds,
        loader: &mut Loader,
        call: CallId,
        command: LinkingCommand,
    ) {
        let Some(keyring) = base.table.keyring_mut() else {
            return io.done(call, EncryptionStatus::Unsupported.check().map(|()| Answer::Done));
        };
        match command {
            LinkingCommand::Keep(vaults) => {
                keyring.keep_vaults(&vaults.encode());
                io.done_when_stored(call, Answer::Done);
            }
            LinkingCommand::Note(news) => {
                keyring.note_recovery(news);
                base.table.show_list_again();
                io.done_when_stored(call, Answer::Done);
            }
            LinkingCommand::Begin(step) => {
                let progress = &mut self.progress;
                let is_free = progress.is_none();
                progress.get_or_insert(HistoryProgress { step, done: 0, total: 0 });
                io.done(call, Ok(Answer::End(is_free)));
            }
            LinkingCommand::Progress(progress) => {
                self.progress = progress;
                self.erased_at.retain(|_, _| progress.is_some());
                io.done(call, Ok(Answer::Done));
            }
            LinkingCommand::Follow(id) => {
                if base.table.set_encrypted(id, true) {
                    base.exchange.subscriptions.reopen(io, &mut base.table, id);
                }
                base.table.store_row(io, id);
                base.exchange.subscriptions.wake(io, id);
                io.done(call, Ok(Answer::Done));
            }
            // An archive also has the texts that a doubtful clock hides.
            LinkingCommand::Events(id, after, limit) => loader.answer(call, async move |mut load| {
                let rows = load.read(id, Query::After(after, limit)).await?;
                view::stored_events(&load.base.table, id, rows).map(Answer::Events)
            }),
            LinkingCommand::Ranges(id, from, to) => loader.answer(call, async move |mut load| {
                Ok(Answer::Log(Vec::new(), load.read_ranges(ReadStart::AfterWrites, id, from, to).await?))
            }),
            LinkingCommand::Fetch(id, last, limit) => pages::fetch_page(loader, call, id, last, limit),
            LinkingCommand::Write(merged) => {
                let erased_at = self.erased_at.get(&merged.conversation);
                let is_written = erased_at.is_none_or(|seq| *seq <= merged.checked) && base.table.import(io, &merged);
                io.done_when_stored(call, Answer::End(is_written));
            }
            LinkingCommand::Reload(feed) => {
                if let Some((_, timeline)) = feeds.timeline(feed) {
                    timeline.restart();
                }
                pages::more(loader, call, feed, End::Older, RELOADED_ITEMS);
            }
        }
    }
}

/// Returns the time by which the server dates a vault. The clock of `Welcome` may be behind it.
pub(crate) fn server_time_ms(io: &Io, base: &Base) -> u64 {
    let times = base.table.iter().filter_map(|conv| conv.last.as_ref()).map(|last| last.time_ms);
    times.fold(base.exchange.time_ms(io), u64::max)
}

impl Feature for Linking {
    fn changed(&mut self, _: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        // The event may erase a text which an import is about to write.
        if let Changed::Event(event) = changed
            && self.progress(base).is_some()
            && Erasure::of(event).is_some()
        {
            self.erased_at.insert(id, event.seq);
        }
    }
}
