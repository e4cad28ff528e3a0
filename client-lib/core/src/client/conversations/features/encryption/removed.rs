//! Lets the account check its devices when a roster lists a removed one.
//!
//! The commit waits a moment for that check: the id may belong to a new device, which would miss
//! the post.

use rove_protocol::ids::DeviceId;
use rove_protocol::message::Roster;

use crate::client::io::{ConversationsEvent, Io, Output};
use crate::encryption::{Keyring, Siblings};

/// The longest wait for a check: a few requests on a mobile link.
const CHECK_MS: u64 = 3_000;

/// The state of one session.
#[derive(Debug, Default)]
pub(crate) struct ReturnedDevices {
    /// Each causes one check, so a server that keeps listing it delays nothing more.
    seen: Vec<DeviceId>,
    waits_until_ms: u64,
}

impl ReturnedDevices {
    pub(super) fn holds_commit(&mut self, io: &mut Io, keyring: &mut Keyring, roster: &Roster) -> bool {
        let siblings = Siblings::of(keyring);
        for leaf in roster.leaves.iter().filter(|leaf| siblings.is_removed(leaf)) {
            if self.seen.len() < rove_protocol::limits::LEAVES && !self.seen.contains(&leaf.device) {
                self.seen.push(leaf.device);
                self.waits_until_ms = io.now_ms() + CHECK_MS;
                io.emit(Output::Conversations(ConversationsEvent::DoubtsDevices));
            }
        }
        io.now_ms() < self.waits_until_ms
    }

    pub(crate) fn checked(&mut self) {
        self.waits_until_ms = 0;
    }
}
