//! Gives each answer of the server and of the store to the feature that its ticket names.

use rove_protocol::error::Violation;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, ConversationInfo, Response};
use rove_protocol::registry::ErrorCode;

use super::Conversations;
use super::exchange::{FetchTicket, Fetched, FetchedPage, RequestTicket, refusal_by_policy, refusal_by_preservation};
use super::features::pages::LoadedMessage;
use super::features::{erasures, healing, last_messages, shortcut};
use super::table::{Changed, deleted, expiring, handles, view, witness};
use crate::client::io::{Io, Read, ReadTicket, Waiting};
use crate::client::{Answer, CallId, Rows};
use crate::error::Error;
use crate::storage::lost;
use crate::storage::store::Change;

impl Conversations {
    pub(crate) fn answered(&mut self, io: &mut Io, mut response: Response) -> Result<(), Violation> {
        let Some(asked) = self.base.exchange.requests.answered(io, &response) else { return Ok(()) };
        response.body = handles::checked_answer(&mut self.base.table, io, asked.method, response.body);
        let info = || ConversationInfo::decode_body(response.body.clone()).ok();
        match asked.ticket {
            RequestTicket::Call(call, _) => {
                let (policy, me) =
                    (io.policy.filter(|_| response.code == ErrorCode::Forbidden), self.base.table.me().account);
                let explain = |policy| {
                    refusal_by_policy(policy, me, asked.method, &asked.body)
                        .or_else(|| refusal_by_preservation(&self.base.table, asked.method, &asked.body))
                };
                match policy.and_then(explain) {
                    Some(error) => io.done(call, Err(error)),
                    None => self.calls.answered(io, &mut self.base, call, asked, response),
                }
            }
            RequestTicket::Names | RequestTicket::Profiles | RequestTicket::Watch => {
                self.names.answered(io, &mut self.base, &asked, response)?;
            }
            RequestTicket::Delivered => {}
            RequestTicket::Erasures => {
                self.erasures.answered(io, &mut self.base, &response);
                self.react(io);
            }
            RequestTicket::Mentions(id) => self.resolving.answered(io, &mut self.base, id, asked.method, response),
            RequestTicket::Preference(id) => self.preferences.answered(io, &mut self.base, id, response.code),
            RequestTicket::Size(id) => self.flags.size_answered(io, &mut self.base, id, info()),
            RequestTicket::Create(id) => healing::created_again(io, &mut self.base, id, info()),
            RequestTicket::Encryption(job) => {
                self.encryption.answered(io, &mut self.base, job, asked.method, &response);
            }
        }
        Ok(())
    }

    /// Handles a page, or the code with which the server has refused it.
    pub(crate) fn fetched(&mut self, io: &mut Io, fetched: Fetched) {
        let Fetched { ticket, conversation: id, mut page } = fetched;
        // The deletion may have overtaken a page with texts.
        if deleted::is(&self.base.table, id) && !matches!(ticket, FetchTicket::Compare) {
            page = Err(ErrorCode::Forbidden);
        }
        match (ticket, &mut page) {
            (FetchTicket::Older(_) | FetchTicket::Jump(_), Ok(page)) => {
                let events = std::mem::take(&mut page.events).into_iter();
                page.events = events.map(|event| witness::without_keys(&mut self.base.table, id, event)).collect();
                self.last_messages.take_from(io, &mut self.base, id, &page.events);
            }
            (
                FetchTicket::Count | FetchTicket::Deliver | FetchTicket::Edits | FetchTicket::LastMessage(_),
                Err(code),
            ) => {
                self.base.exchange.doubts.refused(&self.base.table, id, *code);
            }
            _ => {}
        }
        match ticket {
            FetchTicket::Older(call) => self.pages.older_fetched(io, &mut self.base, &mut self.feeds, call, page),
            FetchTicket::OlderEdits(call) => {
                let helps = page.map(|page| {
                    self.base.exchange.doubts.has(id)
                        || self.base.exchange.is_streamed(&self.base.table, id)
                        || (page.end.last > Seq(0) && self.append(io, id, page))
                });
                self.pages.older_edits_fetched(io, call, helps);
            }
            FetchTicket::Jump(call) => {
                if let Some(message) = self.pages.jump_fetched(io, &mut self.base, &mut self.feeds, call, page) {
                    self.message_loaded(io, call, message);
                }
            }
            FetchTicket::Target => self.resolving.fetched(io, &mut self.base, id, page),
            FetchTicket::Compare => self.healing.fetched(io, &mut self.base, page),
            FetchTicket::Pull => {
                let failure = match page {
                    // The replica lags: it knows the head and not the events.
                    Ok(page) if page.events.is_empty() && page.unavailable.is_empty() => Some(ErrorCode::Behind),
                    Ok(page) => (!self.append(io, id, page)).then_some(ErrorCode::Internal),
                    Err(code) => Some(code),
                };
                self.base.exchange.pulled(io, &mut self.base.table, id, failure);
            }
            FetchTicket::Shortcut => {
                // The stream reports errors itself.
                if let Ok(mut page) = page
                    && shortcut::is_live(&self.base, id)
                {
                    // Later events come on the stream, and no inbox entry has counted them.
                    page.end.head = page.end.last;
                    if !self.append(io, id, page) {
                        self.base.exchange.subscriptions.reopen(io, &mut self.base.table, id);
                    }
                    self.base.exchange.subscriptions.touch(id);
                }
            }
            FetchTicket::Count => {
                let is_taken = page.is_ok_and(|page| self.append_missing(io, id, page));
                self.counting.fetched(&mut self.base, is_taken);
            }
            FetchTicket::Deliver => {
                self.deliveries.fetched();
                if let Ok(page) = page
                    && !self.base.exchange.doubts.has(id)
                {
                    self.append_missing(io, id, page);
                }
            }
            FetchTicket::Edits => {
                self.erasures.fetched();
                if let Ok(page) = page
                    && !self.base.exchange.doubts.has(id)
                    && !self.base.exchange.is_streamed(&self.base.table, id)
                {
                    self.append(io, id, page);
                }
            }
            FetchTicket::LastMessage(seq) => {
                self.last_messages.fetched(io, id, seq, page.as_ref().err().copied());
                if let Ok(page) = page
                    && !self.base.exchange.doubts.has(id)
                {
                    for event in page.events {
                        self.listed_event(io, id, event);
                    }
                    self.base.table.caught_up(io, id);
                    self.base.table.record(id, Changed::LastMessage);
                }
            }
        }
    }

    /// Appends a page, unless a stream that was opened in the meantime brings the same events.
    fn append_missing(&mut self, io: &mut Io, id: ConversationId, page: FetchedPage) -> bool {
        self.base.exchange.missing(&self.base.table, id).is_some() && self.append(io, id, page)
    }

    /// Handles the end of a read from the store.
    pub(crate) fn read(&mut self, io: &mut Io, read: Read, rows: Result<Rows, Error>) {
        if let Ok(Rows::Events(rows)) = &rows {
            witness::read(&mut self.base.table, read.conversation, rows);
        }
        match read.ticket {
            ReadTicket::Rows(call) | ReadTicket::Archived(call) => {
                let answer = rows.and_then(|rows| match rows {
                    Rows::Events(rows) => {
                        let mut events = view::stored_events(&self.base.table, read.conversation, rows)?;
                        if read.ticket == ReadTicket::Rows(call) {
                            events = expiring::without_hidden(&self.base.table, io, read.conversation, events);
                        }
                        Ok(Answer::Events(events))
                    }
                    Rows::Unavailable(ranges) => Ok(Answer::Log(Vec::new(), ranges)),
                });
                io.done(call, answer);
            }
            ReadTicket::Lines(call) => {
                if let Some(message) = self.pages.read(io, &mut self.base, &mut self.feeds, call, read, rows) {
                    self.message_loaded(io, call, message);
                }
            }
            ReadTicket::EarlierMessage => self.earlier_messages.read(io, &mut self.base, rows),
            ReadTicket::Comparison => self.healing.read(io, &mut self.base, rows),
            ReadTicket::LastMessage => last_messages::read(io, &mut self.base, read.conversation, rows),
            ReadTicket::Edit => erasures::edit_read(io, read.conversation, rows),
            ReadTicket::Target => self.encryption.target_read(&mut self.base, rows),
        }
    }

    /// Continues the edit that has waited for a message, or else gives the message to the app.
    fn message_loaded(&mut self, io: &mut Io, call: CallId, message: LoadedMessage) {
        if !self.posts.continue_edit(io, &mut self.base, call, &message, self.encryption.expects_keys()) {
            message.answer(io, &mut self.base, &self.feeds, call);
        }
    }

    /// Continues the posts and marks that have waited for the disk.
    pub(crate) fn stored(&mut self, io: &mut Io, changes: &[Change]) {
        for change in changes {
            self.files.stored(io, change);
            erasures::stored(io, &mut self.base, change);
            if let Some(id) = self.base.table.stored(change) {
                self.base.exchange.subscriptions.touch(id);
            }
            if matches!(change, Change::Keys { .. }) && !lost::has_rows(change) {
                self.encryption.keys_stored(&mut self.base);
            }
        }
    }

    /// Handles the end of the write for which a command or a read has waited.
    pub(crate) fn written(&mut self, io: &mut Io, waiting: Waiting, result: Result<(), Error>) {
        self.base.table.post_written(io, &waiting, result.is_ok());
        let Err(error) = result else { return io.read_or_answer(waiting) };
        match io.end_read(waiting.call) {
            Some(read) => self.read(io, read, Err(error)),
            None => io.done(waiting.call, Err(error)),
        }
    }
}
