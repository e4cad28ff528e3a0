//! Which encrypted conversations need a stream, although the app may not show them.

use rove_protocol::ids::ConversationId;
use rove_protocol::registry::Role;

use super::Encryption;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Concern, Conversation};
use crate::client::io::Io;
use crate::conversation::consent::Standing;
use crate::encryption::{EncryptionStatus, Keyring};

/// Returns whether the device may commit without a post. Otherwise the other account would learn of
/// a block, or that its request was seen.
pub(super) fn may_commit_unasked(conv: &Conversation) -> bool {
    conv.row.role != Role::None && conv.row.standing == Standing::Normal
}

impl Encryption {
    /// Requests a stream for a conversation that the app may not show: to read it to its end, or to
    /// commit.
    pub(super) fn want_stream(&mut self, base: &mut Base, id: ConversationId) {
        let Some(keyring) = base.table.keyring() else { return };
        let Some(conv) = base.table.get(id).filter(|conv| conv.is_encrypted()) else { return };
        let may_work = self.works.contains_key(&id) || self.backoff.allows(id, false);
        let follows =
            keyring.has_keys() && (!conv.row.held.is_up_to_date() || (may_work && self.needs_care(base, conv)));
        base.exchange.subscriptions.set_follows_keys(conv, follows);
    }

    pub(super) fn needs_care(&self, base: &Base, conv: &Conversation) -> bool {
        base.table.keyring().is_some_and(|keyring| {
            keyring.status() == EncryptionStatus::On
                && may_commit_unasked(conv)
                && keyring.needs_care(conv.row.id, self.keys.checked_ms)
        })
    }

    pub(super) fn want_encrypted_streams(&mut self, base: &mut Base) {
        for id in base.table.ids_with(Concern::Encrypted) {
            self.want_stream(base, id);
            base.exchange.subscriptions.touch(id);
        }
    }
}

pub(super) fn encrypted(base: &Base) -> impl Iterator<Item = &Conversation> {
    base.table.with(Concern::Encrypted)
}

/// Returns the keys for work on a conversation. They know the time and its other account.
pub(super) fn keyring_for<'a>(io: &Io, base: &'a mut Base, id: ConversationId) -> Option<&'a mut Keyring> {
    let peer = base.table.get(id).map(|conv| conv.row.peer);
    let keyring = base.table.keyring_mut()?;
    keyring.wall_ms = io.wall_ms();
    keyring.find_peer(id, peer.into_iter());
    Some(keyring)
}

/// Tells the keys whether a conversation has queued posts.
pub(super) fn note_queue(base: &mut Base, id: ConversationId) {
    let has_posts = if base.table.opens(id) { base.table.get(id).map(|conv| conv.outbox.queued() > 0) } else { None };
    if let Some((has_posts, keyring)) = has_posts.zip(base.table.keyring_mut()) {
        keyring.note_queue(id, has_posts);
    }
}
