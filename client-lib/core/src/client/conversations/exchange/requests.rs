//! Requests on the control stream, from the app and from the features. Every method may be
//! repeated.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::ids::RequestId;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Message as _, NewTokens, Request, RequestBody, Response};
use rove_protocol::registry::{ErrorCode, Method};

use super::refusals::timed_out;
use super::tickets::RequestTicket;
use crate::client::io::{ConversationsEvent, Io, Kind, NEW_TOKENS, Output, Question};
use crate::client::{CallId, StreamId};
use crate::error::Error;

/// The timeout of a command, including the wait for a connection: as long as a user watches a
/// spinner. A slow link extends it.
pub(crate) const TIMEOUT_MS: u64 = 20_000;
/// The shortest wait before a retry at an overloaded server. A replica that lags by a few entries
/// has caught up by then.
const OVERLOAD_MS: u64 = 100;

/// Returns whether the server is overloaded or lags. Both are temporary.
pub(crate) fn is_overload(code: ErrorCode) -> bool {
    [ErrorCode::Busy, ErrorCode::Unavailable, ErrorCode::Behind, ErrorCode::RateLimited].contains(&code)
}

/// Returns the wait before a retry at a server that is overloaded or lags. `advice_ms` is the
/// server's advice, or 0. The wait is random, so that refused clients do not all return at once.
pub(crate) fn overload_ms(io: &mut Io, advice_ms: u32) -> u64 {
    u64::from(advice_ms).max(OVERLOAD_MS) + io.random() % (2 * OVERLOAD_MS)
}

#[derive(Debug)]
pub(crate) struct Asked {
    pub(crate) ticket: RequestTicket,
    pub(crate) method: Method,
    pub(crate) body: Bytes,
    not_before_ms: u64,
    /// Whether it was sent in this session.
    is_sent: bool,
}

/// Unanswered requests, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    all: BTreeMap<u64, Asked>,
    last_id: u64,
}

impl Requests {
    fn push(&mut self, asked: Asked) {
        self.last_id += 1;
        self.all.insert(self.last_id, Asked { is_sent: false, ..asked });
    }

    pub(crate) fn ask<R: RequestBody>(&mut self, ticket: RequestTicket, body: &R) {
        self.ask_encoded(ticket, R::METHOD, body.encode_body().into());
    }

    pub(crate) fn ask_encoded(&mut self, ticket: RequestTicket, method: Method, body: Bytes) {
        self.push(Asked { ticket, method, body, not_before_ms: 0, is_sent: false });
    }

    /// Asks at a given time, instead of the unsent requests with the same ticket.
    pub(crate) fn replace<R: RequestBody>(&mut self, ticket: RequestTicket, body: &R, not_before_ms: u64) {
        self.all.retain(|_, asked| asked.is_sent || asked.ticket != ticket);
        self.push(Asked { ticket, method: R::METHOD, body: body.encode_body().into(), not_before_ms, is_sent: false });
    }

    /// Makes the request of a command.
    pub(crate) fn call(&mut self, io: &Io, call: CallId, method: Method, body: Bytes) {
        self.ask_encoded(RequestTicket::Call(call, io.now_ms() + TIMEOUT_MS), method, body);
    }

    pub(crate) fn request_tokens(&mut self, io: &mut Io) {
        self.call(io, NEW_TOKENS, Method::NewTokens, NewTokens::default().encode_body().into());
        io.wake_at(io.now_ms());
    }

    pub(crate) fn has(&self, ticket: RequestTicket) -> bool {
        self.all.values().any(|asked| asked.ticket == ticket)
    }

    /// Sends the requests that are due.
    pub(crate) fn send(&mut self, io: &mut Io, control: StreamId) {
        let now_ms = io.now_ms();
        let mut wake_ms = u64::MAX;
        let mut sent = Vec::new();
        let Some(stream) = io.stream(control) else { return };
        let Kind::Control(machine) = &mut stream.kind else { return };
        for (id, asked) in self.all.iter_mut().filter(|(_, asked)| !asked.is_sent) {
            if asked.not_before_ms > now_ms {
                wake_ms = wake_ms.min(asked.not_before_ms);
                continue;
            }
            // Each answer allows another request.
            if machine.unanswered() >= limits::REQUESTS_IN_FLIGHT / 2 || machine.sent(RequestId(*id)).is_err() {
                break;
            }
            let request = Request { id: RequestId(*id), method: asked.method, body: asked.body.clone() };
            request.put_frame(&mut stream.out);
            asked.is_sent = true;
            sent.push(Question::Request(asked.method, *id));
        }
        io.wake_at(wake_ms);
        if !sent.is_empty() {
            io.emit(Output::Conversations(ConversationsEvent::Awaits));
        }
        for question in sent {
            io.progress.asked(question, now_ms);
        }
        io.transmit(control);
    }

    pub(crate) fn time_out_calls(&mut self, io: &mut Io) {
        if self.all.is_empty() {
            return;
        }
        let mut late = Vec::new();
        for (id, asked) in &self.all {
            if let RequestTicket::Call(call, deadline_ms) = asked.ticket
                && io.is_overdue(deadline_ms)
            {
                late.push((*id, call, asked.method));
            }
        }
        for (id, call, method) in late {
            self.all.remove(&id);
            io.progress.withdraw(Question::Request(method, id));
            io.done(call, Err(timed_out(method)));
        }
    }

    /// Returns the request that a response answers. `None` if it has timed out, or is sent again.
    pub(crate) fn answered(&mut self, io: &mut Io, response: &Response) -> Option<Asked> {
        let asked = self.all.remove(&response.id.0)?;
        io.progress.answered(Question::Request(asked.method, response.id.0), response.code, io.now_ms());
        // If a rate limit outlasts the command, the app gets the wait instead of a timeout.
        let retry_at_ms = io.now_ms() + u64::from(response.retry_after_ms) + 3 * OVERLOAD_MS;
        let outlasts = response.code == ErrorCode::RateLimited
            && matches!(asked.ticket, RequestTicket::Call(_, deadline_ms) if retry_at_ms >= deadline_ms);
        if outlasts || !is_overload(response.code) || !asked.ticket.outlives_overload(asked.method) {
            return Some(asked);
        }
        let not_before_ms = io.now_ms() + overload_ms(io, response.retry_after_ms);
        self.push(Asked { not_before_ms, ..asked });
        None
    }

    pub(super) fn session_over(&mut self) {
        for asked in std::mem::take(&mut self.all).into_values().filter(|asked| asked.ticket.outlives_session()) {
            self.push(asked);
        }
    }

    pub(super) fn renew(&mut self, renewed_ms: u64) {
        for asked in self.all.values_mut() {
            if let RequestTicket::Call(_, deadline_ms) = &mut asked.ticket {
                *deadline_ms = renewed_ms;
            }
        }
    }

    pub(super) fn close(&mut self, io: &mut Io, code: ErrorCode) {
        for asked in std::mem::take(&mut self.all).into_values() {
            if let RequestTicket::Call(call, _) = asked.ticket {
                io.done(call, Err(Error::Closed(code)));
            }
        }
    }
}
