//! The order in which the exchange and the features do the work that is due.

use rove_protocol::message::LineDetails;

use super::Conversations;
use super::exchange::RequestTicket;
use super::table::{Concern, Conversation};
use crate::client::io::{Io, Session};
use crate::client::{Answer, CallId};
use crate::connection::nodes::Nodes;

impl Conversations {
    /// Does the work that is due, except for the control stream. Uploads go to `nodes` with the
    /// access token. They stop without `nodes`.
    pub(crate) fn advance(&mut self, io: &mut Io, nodes: Option<&Nodes>, token: &str) {
        self.base.exchange.advance_inbox(io);
        self.base.exchange.subscriptions.repeat_marks(io, &mut self.base.table);
        self.replacements.advance(io, &mut self.base);
        self.expiry.advance(io, &mut self.base, &mut self.feeds);
        self.react(io);
        while let Some(line) = self.healing.advance(io, &mut self.base) {
            let details = LineDetails::of(&line.extensions);
            self.take_line(io, line, details);
        }
        self.react(io);
        self.encryption.advance(io, &mut self.base);
        self.resolving.advance(io, &mut self.base);
        self.react(io);
        for id in self.base.exchange.due_streams(io, &mut self.base.table, |id| self.encryption.holds_stream(id)) {
            self.base.exchange.prepare_stream(io, &mut self.base.table, id);
            self.resolving.look_up(io, &mut self.base, id);
            self.encryption.commit_and_seal(io, &mut self.base, &self.feeds, id);
            self.base.exchange.send_posts(io, &mut self.base.table, id);
        }
        self.react(io);
        self.files.advance(io, &mut self.base, nodes, token);
        self.react(io);
        // The rest queues no changes.
        super::features::undone_blocks::advance(io, &mut self.base);
        self.preferences.advance(io, &mut self.base);
        self.deliveries.advance(io, &mut self.base, !self.settling.is_empty());
        self.erasures.advance(io, &mut self.base);
        self.last_messages.advance(io, &mut self.base);
        self.earlier_messages.advance(io, &mut self.base);
        self.watches.advance(io, &mut self.base, &mut self.pages);
        self.streamed.advance(io, &self.base);
        self.pages.advance(io, &mut self.base, &mut self.feeds);
        self.posts.advance(io, &self.pages);
        self.counting.advance(io, &mut self.base);
        if let Some(connection) = self.base.exchange.session_id() {
            self.base.exchange.fetches.send(io, connection);
        }
        self.base.exchange.requests.time_out_calls(io);
    }

    /// Sends the requests that are due, and answers commands whose effect has arrived.
    pub(crate) fn advance_control(&mut self, io: &mut Io) {
        if let Some(&Session { control, .. }) = self.base.exchange.session() {
            self.names.advance(&mut self.base);
            self.base.exchange.requests.send(io, control);
        }
        self.calls.advance(io, &mut self.base);
        self.base.table.profiles_mut().end_statuses(io);
    }

    pub(crate) fn settle(&mut self, call: CallId) {
        self.settling.push(call);
        self.base.exchange.subscriptions.set_closing(true);
    }

    /// Answers [`Command::Settle`](crate::client::Command::Settle) when the server has acknowledged
    /// everything, or if there is no session.
    pub(crate) fn advance_settling(&mut self, io: &mut Io) {
        let is_settled = || {
            !self.base.exchange.requests.has(RequestTicket::Delivered)
                && !self.encryption.is_sharing()
                && self.base.table.with(Concern::Sending).all(Conversation::is_settled)
        };
        if !self.settling.is_empty() && (self.base.exchange.session().is_none() || is_settled()) {
            self.base.exchange.subscriptions.set_closing(false);
            for call in std::mem::take(&mut self.settling) {
                io.done(call, Ok(Answer::Done));
            }
        }
    }

    /// Updates the feeds, and tells the app what it has to read again.
    pub(crate) fn report_updates(&mut self, io: &mut Io) {
        self.streamed.report_authors(io, &self.base);
        self.feeds.advance(io, &mut self.base);
        self.base.table.tell_app(io);
    }
}
