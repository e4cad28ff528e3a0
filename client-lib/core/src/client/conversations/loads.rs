//! Gives rows and pages to the loads, runs them, and takes the pages that they deliver.

use super::Conversations;
use super::exchange::Fetched;
use super::features::loader::{Delivery, Destination, Reply, Stop};
use super::table::Changed;
use crate::client::io::Io;
use crate::client::{CallId, Rows};
use crate::error::Error;

impl Conversations {
    /// Handles a page, or the code with which the server has refused it.
    pub(crate) fn fetched(&mut self, io: &mut Io, fetched: Fetched) {
        self.loader.reply(fetched.call, Reply::Page(fetched.page));
        self.resume_loads(io, true);
    }

    /// Handles the end of a read from the store.
    pub(crate) fn read(&mut self, io: &mut Io, call: CallId, rows: Result<Rows, Error>) {
        self.loader.reply(call, Reply::Rows(rows));
        self.resume_loads(io, false);
    }

    /// Runs the loads that can go on. Returns whether one has ended. `checks_conditions` must be
    /// false if the client may be paused, because no command times out during a pause.
    pub(crate) fn resume_loads(&mut self, io: &mut Io, checks_conditions: bool) -> bool {
        let mut has_ended = false;
        while !self.loader.is_idle()
            && let Some(stop) = self.loader.resume_next(io, &mut self.base, &mut self.feeds, checks_conditions)
        {
            match stop {
                Stop::Waits => {}
                Stop::Delivers(call, delivery) => {
                    let reply = self.take_page(io, delivery);
                    self.loader.reply(call, reply);
                }
                Stop::Ended => {
                    has_ended = true;
                    // These results have texts, so no deletion may pass them.
                    self.posts.continue_edits(io, &mut self.base, self.encryption.expects_keys());
                    self.watches.take_loaded(io, &mut self.base);
                }
            }
            self.react(io);
        }
        has_ended
    }

    fn take_page(&mut self, io: &mut Io, delivery: Delivery) -> Reply {
        let Delivery { conversation: id, page, destination } = delivery;
        match destination {
            Destination::Log => Reply::Appended(self.append(io, id, page)),
            Destination::List => {
                for event in page.events {
                    self.listed_event(io, id, event);
                }
                self.base.table.caught_up(io, id);
                self.base.table.record(id, Changed::LastMessage);
                Reply::None
            }
            Destination::App => {
                self.last_messages.take_from(io, &mut self.base, id, &page.events);
                Reply::Page(Ok(page))
            }
        }
    }
}
