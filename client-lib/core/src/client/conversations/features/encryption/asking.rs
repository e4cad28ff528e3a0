//! The requests of the encryption. A fetch of commits takes several.

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{FetchCommit, FetchWelcome, FindWelcome, GetVerifications, RequestBody};
use rove_protocol::registry::Method;

use super::Encryption;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Job, RequestTicket};
use crate::client::io::Io;
use crate::encryption::IS_BUILT;

#[derive(Debug)]
pub(super) struct Fetch {
    pub(super) number: u64,
    /// The cursor when the fetch began. A commit applies only there.
    pub(super) cursor: Seq,
    pub(super) goal: Goal,
    /// The parts of the record so far.
    pub(super) record: Vec<u8>,
    /// `FetchWelcome` if the next record is for a former device, and otherwise `FetchCommit`.
    pub(super) method: Method,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Goal {
    /// Where the device begins to read.
    Start,
    /// The commits up to this seq.
    Commits(Seq),
    /// The hidden commits that lead to this epoch of the server.
    Epoch(u64),
    /// The user's invitations and blocks on other devices.
    Actions,
}

impl Encryption {
    /// Returns whether a conversation gets no stream until an answer has arrived.
    pub(crate) fn holds_stream(&self, id: ConversationId) -> bool {
        IS_BUILT && self.fetches.contains_key(&id)
    }

    pub(super) fn begin_fetch(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, goal: Goal) {
        if !self.fetches.contains_key(&id) {
            let fetch = Fetch {
                number: io.next_id(),
                cursor: base.table.get_or_add(id).row.held.cursor,
                goal,
                record: Vec::new(),
                method: Method::FetchCommit,
            };
            self.continue_fetch(base, id, fetch);
        }
    }

    pub(super) fn continue_fetch(&mut self, base: &mut Base, id: ConversationId, fetch: Fetch) {
        let job = Job::Reading(id, fetch.number);
        let after = fetch.cursor.max(base.table.keyring().map_or(Seq(0), |keyring| keyring.followed(id)));
        let offset = u32::try_from(fetch.record.len()).unwrap_or(u32::MAX);
        let ask_for_commit = |base: &mut Base, until| {
            let body = FetchCommit::new(id, after, until, offset);
            if fetch.method == Method::FetchWelcome {
                ask_for(base, job, &FetchWelcome(body));
            } else {
                ask_for(base, job, &body);
            }
        };
        match fetch.goal {
            Goal::Start => ask_for(base, job, &FindWelcome::new(id)),
            Goal::Actions => ask_for(base, job, &GetVerifications::new()),
            Goal::Commits(until) => ask_for_commit(base, until),
            Goal::Epoch(_) => ask_for_commit(base, Seq(u64::MAX)),
        }
        self.fetches.insert(id, fetch);
    }
}

pub(super) fn ask_for(base: &mut Base, job: Job, body: &impl RequestBody) {
    base.exchange.requests.ask(RequestTicket::Encryption(job), body);
}
