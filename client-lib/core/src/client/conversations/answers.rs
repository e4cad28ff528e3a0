//! Gives each response to the feature that its ticket names, and continues after each write.

use rove_protocol::error::Violation;
use rove_protocol::message::{Body as _, ConversationInfo, Response};
use rove_protocol::registry::ErrorCode;

use super::Conversations;
use super::exchange::{RequestTicket, refusal_by_policy, refusal_by_preservation};
use super::features::{erasures, healing};
use super::table::handles;
use crate::client::io::{Io, Waiting};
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
                let policy = if response.code == ErrorCode::Forbidden { io.policy } else { None };
                let me = self.base.table.me().account;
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
            Some(read) => self.read(io, read.call, Err(error)),
            None => io.done(waiting.call, Err(error)),
        }
    }
}
