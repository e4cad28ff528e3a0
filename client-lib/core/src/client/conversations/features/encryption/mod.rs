//! Connects the [keyring](crate::encryption) with the session, the streams and the store.
//!
//! | module | contents |
//! |---|---|
//! | `streams`, `asking` | the streams and the requests that the others need |
//! | `keys` | the requests for the own keys, and the commands that wait for them |
//! | `reading` | events on their way to the store, and the fetch of commits and Welcomes |
//! | `sending` | the requests before a commit, and the sealing of posts |
//! | `backoff` | the limit of commits that bring no post into the log |
//! | `removed` | the wait of a commit whose roster has a removed device |
//! | `choices` | the switch, the timer and the members, as the user has chosen or seen them |
//! | `verifications` | the exchange of verifications with the account's other devices |
//!
//! The end of a session drops all this work. The next one begins it again from the stored state.

mod asking;
mod backoff;
mod choices;
mod keys;
mod reading;
mod removed;
mod sending;
mod streams;
mod verifications;

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::Response;
use rove_protocol::registry::Method;

use super::Feature;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::Job;
use crate::client::conversations::table::{Changed, handles};
use crate::client::io::{Io, LinkEvent};
use crate::encryption::{IS_BUILT, Keyring};
use crate::error::Error;
use crate::storage::store::Change;
pub(crate) use choices::{request_accepted, request_made};
pub(crate) use reading::show_hidden_commits;
pub(crate) use sending::wrong_epoch;

/// The wait after a refusal that a quick repeat would get again.
pub(super) const REFUSED_MS: u64 = 15_000;

#[derive(Debug, Default)]
pub(crate) struct Encryption {
    keys: keys::Keys,
    /// The conversations whose next event waits for an answer of the server.
    fetches: BTreeMap<ConversationId, asking::Fetch>,
    /// The conversations for which the server has said where the device begins to read.
    started: BTreeSet<ConversationId>,
    /// The cursor of each conversation at which the device has last asked for the user's actions.
    actions_asked: BTreeMap<ConversationId, Seq>,
    /// The conversations that prepare a commit. Each has a stream, which limits their number.
    works: BTreeMap<ConversationId, sending::Work>,
    backoff: backoff::CommitBackoff,
    target: sending::Target,
    pub(crate) returned: removed::ReturnedDevices,
    sharing: verifications::Sharing,
}

impl Encryption {
    /// Returns whether a command may soon give the device keys.
    pub(crate) fn expects_keys(&self) -> bool {
        self.keys.has_calls()
    }

    /// Returns whether an action of the user is on its way to the account's other devices.
    pub(crate) fn is_sharing(&self) -> bool {
        IS_BUILT && self.sharing.has_action
    }

    pub(crate) fn set_keyring(&mut self, base: &mut Base, keyring: Keyring) {
        base.table.set_keyring(keyring);
        self.want_encrypted_streams(base);
    }

    pub(crate) fn advance(&mut self, io: &mut Io, base: &mut Base) {
        if let Some(keyring) = base.table.keyring_mut() {
            keyring.wall_ms = io.wall_ms();
            handles::pin_known(&mut base.table, io);
            self.advance_keys(io, base);
            self.sharing.advance(io, base, self.keys.is_checked);
            self.advance_works(io, base);
        }
    }

    pub(crate) fn keys_stored(&mut self, base: &mut Base) {
        if let Some(keyring) = base.table.keyring_mut() {
            keyring.change_stored();
            for id in self.works.keys() {
                base.exchange.subscriptions.touch(*id);
            }
        }
    }

    pub(crate) fn answered(&mut self, io: &mut Io, base: &mut Base, job: Job, method: Method, response: &Response) {
        let Some(keyring) = base.table.keyring_mut() else { return };
        keyring.wall_ms = io.wall_ms();
        match job {
            Job::Verifications(number) => {
                self.sharing.answered(io, base, number, response);
                self.keys_changed(base);
            }
            Job::Keys(number) => self.keys_answered(io, base, number, method, response),
            Job::Reading(id, number) => self.fetch_answered(io, base, id, number, response),
            Job::Sending(id, number) => self.work_answered(io, base, id, number, response),
        }
    }
}

/// Adds the changed keys to the transaction that begins next.
pub(crate) fn store_keys(io: &mut Io, base: &mut Base) {
    if !io.is_in_transaction()
        && let Some((rows, is_durable)) = base.table.keyring_mut().and_then(Keyring::take_change)
    {
        io.write(Change::Keys { rows, is_durable });
    }
}

impl Feature for Encryption {
    fn changed(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, changed: &Changed) {
        match *changed {
            Changed::Row => self.want_stream(base, id),
            Changed::Unavailable(range) => _ = reading::range_passed(base, id, range),
            Changed::Outbox(ref outcomes) => {
                sending::posts_answered(base, id, outcomes);
                streams::note_queue(base, id);
                self.want_stream(base, id);
            }
            Changed::Event(ref event) => {
                self.end_backoff(base, id, event);
                choices::event_shown(io, base, id, event);
            }
            Changed::Queued => _ = choices::post_queued(base, id),
            Changed::Block => _ = choices::block_changed(io, base, id),
            Changed::Healed { common, was_refused } => {
                if was_refused {
                    self.doubt_packages(base);
                }
                if base.table.opens(id) {
                    self.keys_outlived_log(base, id, common);
                }
            }
            _ => {}
        }
    }

    fn link_event(&mut self, io: &mut Io, base: &mut Base, event: &LinkEvent) {
        match *event {
            LinkEvent::Ended if IS_BUILT => {
                self.keys.session_over();
                self.sharing.begin_again();
                self.fetches.clear();
                self.returned = removed::ReturnedDevices::default();
                self.works.clear();
                if let Some(keyring) = base.table.keyring_mut() {
                    keyring.doubt_rosters();
                }
            }
            LinkEvent::Closed(code) if IS_BUILT => self.end_keys_calls(io, &Err(Error::Closed(code))),
            _ => {}
        }
    }
}
