//! *Closed*: nobody else reads the posts of an encrypted conversation.
//!
//! - No byte that a node gets or stores contains such a text.
//! - A copy of a device's keys opens no post that the device has read, except through a
//!   last-resort package.
//! - The keys of a removed member or of a device without a leaf open no newer post.
//!
//! The thief has the device's stored keys, the real MLS, and every ciphertext that a log has had.

use rove_mls::OpenMls;
use rove_mls_api::{FIRST_CORE_KEY, Mls as _};
use rove_protocol::ids::ConversationId;
use rove_protocol::registry::ContentType;

use super::device::Device;
use super::ledger::Entry;
use super::world::World;
use super::{Broken, Case, Checked};

/// The beginning of each text of a user who knows that the conversation is encrypted.
pub(super) const SECRET: &str = "top-secret-";

pub(super) fn check_bytes(bytes: &[u8], holder: impl FnOnce() -> String) -> Checked {
    if bytes.windows(SECRET.len()).any(|window| window[0] == b't' && window == SECRET.as_bytes()) {
        return Err(Broken("closed", format!("{} a text of an encrypted conversation", holder())));
    }
    Ok(())
}

impl World {
    pub(super) fn check_nodes(&self) -> Checked {
        self.truth.store.rows().iter().try_for_each(|(_, value)| check_bytes(value, || "a node stores".to_owned()))
    }

    /// Tries the keys of a random device, and of all that must not open a new post.
    pub(super) fn check_closed(&mut self) -> Checked {
        let mut victims = std::mem::take(&mut self.ledger.suspects);
        victims.extend(self.any_device(Device::is_running));
        victims.into_iter().try_for_each(|at| self.steal_keys(at))
    }

    pub(super) fn steal_keys(&self, at: usize) -> Checked {
        let mut rows = self.devices[at].handset.disk.written.key_rows();
        rows.retain(|(key, _)| key.first() < Some(&FIRST_CORE_KEY));
        // A Welcome replaces the stolen group, so the first pass takes none.
        for joins in [false, true] {
            let mut thief = OpenMls::new();
            thief.load(rows.clone());
            for (id, log) in &self.ledger.logs {
                self.replay(at, &mut thief, (*id, log), joins)?;
            }
        }
        Ok(())
    }

    fn replay(&self, at: usize, thief: &mut OpenMls, (id, log): (ConversationId, &[Entry]), joins: bool) -> Checked {
        let device = &self.devices[at];
        let has_read = |entry: &Entry| {
            let stored = device.handset.disk.written.event(id, entry.event.seq);
            stored.is_some_and(|own| own.message_id == entry.event.message_id && own.content_type == ContentType::Text)
        };
        let mut has_group = !joins;
        let mut is_last_resort = false;
        for entry in log {
            let event = &entry.event;
            let me = device.actor.device;
            if let Some(record) = &entry.record {
                let info = &record.info;
                if joins && info.welcomed.iter().any(|one| one.device == me) {
                    if thief.join(id, event.author, info.restarts.then_some(info.previous), &record.welcome).is_ok() {
                        (has_group, is_last_resort) = (true, entry.last_resorts.contains(&me));
                    }
                } else if has_group && !info.restarts {
                    _ = thief.follow(id, event.author, &info.commit);
                }
            }
            if !has_group || event.content_type != ContentType::Mls {
                continue;
            }
            let (case, what) = if entry.outsiders.contains(&at) {
                (Case::RemovedKeys, "is newer than its removal")
            } else if !is_last_resort && event.device != me && has_read(entry) {
                (Case::StolenKeys, "it has read")
            } else {
                continue;
            };
            if thief.open(id, event.author, &event.body).is_ok() {
                let name = self.ledger.name(id);
                return Err(Broken(
                    "closed",
                    format!("the keys of d{at} open event {} of {name}, which {what}", event.seq),
                ));
            }
            self.count(case);
        }
        Ok(())
    }
}
