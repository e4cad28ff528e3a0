//! The order in which the exchange and the features do the work that is due.

use rove_protocol::message::LineDetails;

use super::Conversations;
use super::exchange::RequestTicket;
use super::features::pulls;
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
        while let Some(line) = self.healing.advance(io, &mut self.base, &mut self.loader) {
            let details = LineDetails::of(&line.extensions);
            self.take_line(io, line, details);
        }
        self.react(io);
        self.encryption.advance(io, &mut self.base);
        // A load whose wait is over may release a post.
        self.resume_loads(io, true);
        self.resolving.advance();
        self.react(io);
        for id in self.base.exchange.due_streams(io, &mut self.base.table, |id| self.encryption.holds_stream(id)) {
            self.base.exchange.prepare_stream(io, &mut self.base.table, id);
            self.resolving.look_up(io, &mut self.base, &mut self.loader, id);
            self.encryption.commit_and_seal(io, &mut self.base, &self.feeds, &mut self.loader, id);
            if let Some(fetch) = self.base.exchange.send_posts(io, &mut self.base.table, id) {
                self.loader.start(move |load| pulls::pull(load, fetch));
            }
        }
        self.react(io);
        self.files.advance(io, &mut self.base, nodes, token);
        self.react(io);
        // The rest queues no changes.
        super::features::undone_blocks::advance(io, &mut self.base);
        self.preferences.advance(io, &mut self.base);
        self.streamed.advance(io, &self.base);
        self.start_loads(io);
        // The end of a load may make the next one due.
        while self.resume_loads(io, true) {
            self.start_loads(io);
        }
        if let Some(connection) = self.base.exchange.session_id() {
            self.base.exchange.fetches.send(io, connection);
        }
        self.base.exchange.requests.time_out_calls(io);
    }

    fn start_loads(&mut self, io: &mut Io) {
        let Self { base, loader, .. } = self;
        self.deliveries.advance(io, base, loader, !self.settling.is_empty());
        self.erasures.advance(io, base, loader);
        self.last_messages.advance(io, base, loader);
        self.earlier_messages.advance(base, loader);
        self.watches.advance(io, base, loader);
        self.fills.advance(base, &mut self.feeds, loader);
        self.counting.advance(io, base, loader);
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
