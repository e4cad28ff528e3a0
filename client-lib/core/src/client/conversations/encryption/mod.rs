//! Connects the [keyring](crate::encryption) with the session, the streams and the store.
//!
//! | module | contents |
//! |---|---|
//! | `keys` | the requests for the own keys, and the commands that wait for them |
//! | `reading` | events on their way to the store, and the fetch of commits and Welcomes |
//! | `sending` | the requests before a commit, and the sealing of posts |
//!
//! The end of a session drops all this work. The next one begins it again from the stored state.

mod keys;
mod reading;
mod sending;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::ids::ConversationId;
use rove_protocol::message::{Body, Response};
use rove_protocol::registry::{ConversationKind, Method, Role};

use super::Conversations;
use super::exchange::{Job, RequestTicket};
use super::table::Conversation;
use crate::client::io::Io;
use crate::consent::Standing;
use crate::encryption::{EncryptionStatus, IS_BUILT, Keyring};
use crate::store::Change;

/// The first minor version of the protocol with encryption.
pub(super) const WITH_ENCRYPTION: u16 = 3;
/// The wait after a refusal that a quick repeat would get again.
pub(super) const REFUSED_MS: u64 = 15_000;

#[derive(Debug, Default)]
pub(crate) struct Encryption {
    keys: keys::Keys,
    /// The conversations whose next event waits for an answer of the server.
    fetches: BTreeMap<ConversationId, reading::Fetch>,
    /// The conversations for which the server has said where the device begins to read.
    placed: BTreeSet<ConversationId>,
    /// The conversations that prepare a commit. Each has a stream, which limits their number.
    works: BTreeMap<ConversationId, sending::Work>,
    target: sending::Target,
}

impl Encryption {
    /// Returns whether a conversation gets no stream until an answer has arrived.
    pub(super) fn holds_stream(&self, id: ConversationId) -> bool {
        IS_BUILT && self.fetches.contains_key(&id)
    }

    pub(super) fn session_over(&mut self) {
        if IS_BUILT {
            self.keys.session_over();
            self.fetches.clear();
            self.works.clear();
        }
    }

    /// Returns whether a command may soon give the device keys.
    pub(crate) fn expects_keys(&self) -> bool {
        self.keys.has_calls()
    }
}

impl Conversations {
    pub(crate) fn set_keyring(&mut self, keyring: Keyring) {
        self.base.table.set_keyring(keyring);
        self.want_encrypted_streams();
    }

    /// Requests a stream for a conversation that the app may not show: to read it to its end, or to
    /// commit.
    pub(super) fn want_stream(&mut self, id: ConversationId) {
        let Some(keyring) = self.base.table.keyring() else { return };
        let Some(conv) = self.base.table.get(id).filter(|conv| conv.is_encrypted()) else { return };
        let follows = keyring.has_keys() && (!conv.row.held.is_up_to_date() || self.needs_care(conv));
        self.base.exchange.subscriptions.set_follows_keys(conv, follows);
    }

    fn needs_care(&self, conv: &Conversation) -> bool {
        let is_group = conv.row.kind != ConversationKind::Direct;
        self.base.table.keyring().is_some_and(|keyring| {
            keyring.status() == EncryptionStatus::On
                && may_commit_unasked(conv)
                && keyring.needs_care(conv.row.id, is_group, self.encryption.keys.checked_ms)
        })
    }

    fn encrypted(&self) -> impl Iterator<Item = &Conversation> {
        self.base.table.iter().filter(|conv| conv.is_encrypted())
    }

    fn want_encrypted_streams(&mut self) {
        for id in self.encrypted().map(|conv| conv.row.id).collect::<Vec<_>>() {
            self.want_stream(id);
            self.base.exchange.subscriptions.touch(id);
        }
    }

    pub(super) fn advance_encryption(&mut self, io: &mut Io) {
        if self.base.table.keyring().is_some() {
            self.advance_keys(io);
            self.advance_works(io);
        }
    }

    /// Adds the changed keys to the transaction that begins next.
    pub(crate) fn store_keys(&mut self, io: &mut Io) {
        if !io.is_in_transaction()
            && let Some((rows, is_durable)) = self.base.table.keyring_mut().and_then(Keyring::take_change)
        {
            io.write(Change::Keys { rows, is_durable });
        }
    }

    pub(super) fn keys_stored(&mut self) {
        if let Some(keyring) = self.base.table.keyring_mut() {
            keyring.change_stored();
            for id in self.encryption.works.keys() {
                self.base.exchange.subscriptions.touch(*id);
            }
        }
    }

    fn ask_for(&mut self, job: Job, method: Method, body: &impl Body) {
        self.base.exchange.requests.ask(RequestTicket::Encryption(job), method, Bytes::from(body.encode_body()));
    }

    pub(super) fn encryption_answered(&mut self, io: &mut Io, job: Job, method: Method, response: &Response) {
        match job {
            _ if self.base.table.keyring().is_none() => {}
            Job::Keys(number) => self.keys_answered(io, number, method, response),
            Job::Reading(id, number) => self.fetch_answered(io, id, number, response),
            Job::Sending(id, number) => self.work_answered(io, id, number, response),
        }
    }
}

/// Returns whether the device may commit without a post. Otherwise the other account would learn of
/// a block, or that its request was seen.
pub(super) fn may_commit_unasked(conv: &Conversation) -> bool {
    conv.row.role != Role::None && conv.row.standing == Standing::Normal
}
