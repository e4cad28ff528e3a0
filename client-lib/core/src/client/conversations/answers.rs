//! Gives each answer to the feature that its ticket names.

use rove_protocol::error::Violation;
use rove_protocol::ids::ConversationId;
use rove_protocol::message::{Body as _, ConversationInfo, Response};
use rove_protocol::registry::ErrorCode;

use super::Conversations;
use super::exchange::{FetchTicket, Fetched, FetchedPage, RequestTicket};
use super::table::Changed;
use crate::client::io::Io;

impl Conversations {
    pub(crate) fn answered(&mut self, io: &mut Io, response: Response) -> Result<(), Violation> {
        let Some(asked) = self.base.exchange.requests.answered(io, &response) else { return Ok(()) };
        let info = || ConversationInfo::decode_body(response.body.clone()).ok();
        match asked.ticket {
            RequestTicket::Call(call, _) => self.calls.answered(io, &mut self.base, call, asked, response),
            RequestTicket::Names | RequestTicket::Profiles | RequestTicket::Watch => {
                self.names.answered(io, &mut self.base, &asked, response)?;
            }
            RequestTicket::Delivered => {}
            RequestTicket::Preference(id) => self.preferences.answered(io, &mut self.base, id, response.code),
            RequestTicket::Size(id) => self.flags.size_answered(io, &mut self.base, id, info()),
            RequestTicket::Create(id) => self.created_again(io, id, info()),
            RequestTicket::Encryption(job) => self.encryption_answered(io, job, asked.method, &response),
        }
        Ok(())
    }

    /// Handles a page, or the code with which the server has refused it.
    pub(crate) fn fetched(&mut self, io: &mut Io, fetched: Fetched) {
        let Fetched { ticket, conversation: id, mut page } = fetched;
        match (ticket, &mut page) {
            (FetchTicket::Older(_) | FetchTicket::Jump(_), Ok(page)) => {
                let events = std::mem::take(&mut page.events).into_iter();
                page.events = events.map(|event| self.base.table.without_keys(id, event)).collect();
            }
            (FetchTicket::Count | FetchTicket::Deliver | FetchTicket::LastMessage(_), Err(code)) => {
                self.base.exchange.doubts.refused(&self.base.table, id, *code);
            }
            _ => {}
        }
        match ticket {
            FetchTicket::Older(call) => self.older_fetched(io, call, page),
            FetchTicket::Jump(call) => self.jump_fetched(io, call, page),
            FetchTicket::Compare => self.comparison_fetched(io, page),
            FetchTicket::Pull => {
                let failure = match page {
                    // The replica lags: it knows the head and not the events.
                    Ok(page) if page.events.is_empty() && page.unavailable.is_empty() => Some(ErrorCode::Behind),
                    Ok(page) => (!self.append(io, id, page)).then_some(ErrorCode::Internal),
                    Err(code) => Some(code),
                };
                self.base.exchange.pulled(io, &mut self.base.table, id, failure);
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
}
