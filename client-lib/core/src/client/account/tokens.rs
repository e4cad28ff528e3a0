//! Requests tokens for the HTTP API in the session, if the refresh token is missing or refused.
//!
//! The secret of a device outlives its tokens: a restored cluster does not know the newer tokens,
//! an unused refresh token expires, and the client deletes its tokens when the account is
//! suspended.

use rove_protocol::message::{Body as _, Tokens};
use rove_protocol::registry::ErrorCode;

use super::{Account, Call, Progress, Purpose};
use crate::client::io::{AccountEvent, Io, Output};
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::requests::http::invalid_answer;
use crate::storage::store::AccountRow;

fn signed_out() -> Error {
    Error::refused(ErrorCode::Unauthenticated, "").of_device()
}

/// Returns whether a session has ended because the server rejects the device.
fn rejects_device(code: ErrorCode) -> bool {
    [ErrorCode::Unauthenticated, ErrorCode::Revoked].contains(&code)
}

impl Account {
    pub(crate) fn was_logged_out(&self) -> bool {
        self.closed.is_some_and(rejects_device) || self.row.is_revoked()
    }

    /// Handles a session that has begun. A device without tokens gets new ones: the server accepts
    /// it again, for example after a suspension.
    pub(crate) fn accepted(&mut self, io: &mut Io) {
        self.check.session_began(io);
        if self.row.is_revoked() {
            self.request_tokens(io);
        }
    }

    pub(crate) fn closed(&mut self, io: &mut Io, code: ErrorCode) {
        self.closed = Some(code);
        if rejects_device(code) {
            // Without tokens, the account counts as revoked, and another login may use the store.
            let access_token = String::new();
            let refresh_token = String::new();
            io.write_account(AccountRow { access_token, refresh_token, ..self.row.clone() });
        }
    }

    pub(super) fn request_tokens(&mut self, io: &mut Io) {
        if let Some(code) = self.closed {
            return self.tokens_answered(io, Err(Error::Closed(code)));
        }
        if !std::mem::replace(&mut self.is_requesting_tokens, true) {
            io.emit(Output::Account(AccountEvent::NeedsTokens));
        }
    }

    pub(crate) fn tokens_answered(&mut self, io: &mut Io, answer: Result<Answer, Error>) {
        self.is_requesting_tokens = false;
        let tokens = match (answer, self.closed) {
            // The store of a revoked device must stay without tokens.
            (_, Some(code)) => Err(Error::Closed(code)),
            (Ok(Answer::Body(body)), _) => Tokens::decode_body(body).map_err(|_| invalid_answer("tokens")),
            (Ok(_), _) => Err(invalid_answer("tokens")),
            (Err(error), _) => Err(error),
        };
        match tokens {
            Ok(Tokens { access_token, refresh_token, .. }) => {
                self.set_account(io, AccountRow { access_token, refresh_token, ..self.row.clone() });
                io.wake_at(io.now_ms());
            }
            Err(error @ Error::Closed(ErrorCode::None)) if !self.is_leaving() => self.no_tokens(io, &error),
            Err(Error::Closed(_)) => self.no_tokens(io, &signed_out()),
            Err(error) => self.no_tokens(io, &error.of_device()),
        }
    }

    pub(super) fn set_account(&mut self, io: &mut Io, account: AccountRow) {
        self.row = account.clone();
        io.write_account(account);
    }

    pub(crate) fn no_tokens(&mut self, io: &mut Io, error: &Error) {
        let waits = |call: &Call| call.progress == Progress::WaitsForTokens;
        let waiting: Vec<CallId> = self.calls.iter().filter(|(_, call)| waits(call)).map(|(id, _)| *id).collect();
        for id in waiting {
            self.calls.remove(&id);
            io.done(id, Err(error.clone()));
        }
        self.report_leaving(io);
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_logging_out || self.calls.values().any(|call| call.purpose == Purpose::DeleteAccount)
    }

    pub(super) fn report_leaving(&self, io: &mut Io) {
        io.emit(Output::Account(AccountEvent::Leaving(self.is_leaving())));
    }
}
