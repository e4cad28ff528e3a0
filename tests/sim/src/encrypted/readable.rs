//! *Readable*: every post that is sent while a device is a member is stored on it with its text,
//! once and in order. Every queued post enters its log, or is refused for a right reason.
//!
//! No post causes a warning about the history. The [ledger](super::ledger) applies the exceptions,
//! which `docs/internals/simulator.md` lists.

use rove_client_core::outbox::{self, Item, LocalId};
use rove_client_core::storage::store::{Change, OutboxRow};
use rove_core::conversation::read;
use rove_core::directory::DirectoryRead as _;
use rove_protocol::ids::{ConversationId, PostTag, Seq};
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, ErrorCode, PostExtension};

use super::ledger::Entry;
use super::truth::partition_of;
use super::world::World;
use super::{Broken, Case, Checked};

/// The extension of a stored edit or reaction that has the tag of its message.
const TARGET: u32 = u32::MAX - 3;

fn broken<T>(what: String) -> Checked<T> {
    Err(Broken("readable", what))
}

impl World {
    /// Checks a post that enters a log against the earlier ones.
    pub(super) fn check_order(&self, id: ConversationId, event: &Event) -> Checked {
        let Some(post) = self.ledger.post_of(event) else { return Ok(()) };
        for earlier in self.ledger.log(id).iter().filter_map(|entry| self.ledger.post_of(&entry.event)) {
            if earlier.number == post.number {
                return broken(format!("post {} is twice in {}", post.number, self.ledger.name(id)));
            }
            let is_late = earlier.device == post.device && earlier.order > post.order;
            if is_late && !post.is_in_copy && !earlier.may_overtake {
                return broken(format!("post {} of d{} comes after {}", post.number, post.device, earlier.number));
            }
        }
        Ok(())
    }

    pub(super) fn post_stored(&mut self, at: usize, item: &Item) -> Checked {
        if let Some(code) = item.void.filter(|code| *code != ErrorCode::Cancelled) {
            return self.post_refused(at, item.tag, code);
        }
        if let Some(post) = item.tag.and_then(|tag| self.ledger.posts.get_mut(&tag)) {
            post.is_waiting = !post.was_logged && item.void.is_none();
            if post.order == 0 {
                self.ledger.queued += 1;
                post.order = self.ledger.queued;
            }
        }
        Ok(())
    }

    /// Handles a post that the core takes back, because its first write has failed, or because the
    /// message that it changes is gone.
    pub(super) fn post_cancelled(&mut self, at: usize, local: LocalId, changes: &[Change]) {
        let rows = &self.devices[at].handset.disk.written;
        if let Some(OutboxRow { conversation, item, .. }) = rows.post(local)
            && item.draft.kind.adds_text()
            && rows.event(conversation, item.draft.refers_to).is_some_and(|one| one.content_type == ContentType::Erased)
            && let Some(post) = item.tag.and_then(|tag| self.ledger.posts.get_mut(&tag))
        {
            post.is_waiting = false;
        }
        for change in changes {
            if let Change::Outbox { change: outbox::Change::Put(item), .. } = change
                && let Some(post) = item.tag.and_then(|tag| self.ledger.posts.get_mut(&tag))
                && item.local == local
            {
                post.is_waiting = false;
            }
        }
    }

    pub(super) fn post_refused(&mut self, at: usize, tag: Option<PostTag>, code: ErrorCode) -> Checked {
        let Some(post) = tag.and_then(|tag| self.ledger.posts.get(&tag)) else { return Ok(()) };
        let device = &self.devices[at];
        let number = post.number;
        if device.is_honest() && !device.is_lost && !self.ledger.may_refuse(post, device.actor.account, code) {
            return broken(format!("d{at} has refused post {number} with {code:?}, without a reason"));
        }
        self.note(format_args!("d{at} refuses post {number}: {code:?}"));
        self.count(Case::Refused);
        if let Some(post) = tag.and_then(|tag| self.ledger.posts.get_mut(&tag)) {
            post.is_waiting = false;
        }
        Ok(())
    }

    /// Checks the stores. When the world `is_calm`, the running devices must have read everything.
    pub(super) fn check_readable(&mut self, is_calm: bool) -> Checked {
        self.expire()?;
        let restored_ms = self.truth.directory.restore()?.map_or(0, |row| row.restored_ms);
        for at in self.devices_that(|device| device.is_honest() && !device.is_lost) {
            let rows = &self.devices[at].handset.disk.written;
            let is_complete = is_calm && self.devices[at].is_running();
            // A store that does not know of a restore has other logs.
            if !is_complete && rows.restored_ms() != restored_ms {
                continue;
            }
            for (id, log) in &self.ledger.logs {
                let end = if is_complete { Seq(u64::MAX) } else { rows.cursor(*id) };
                for entry in log.iter().filter(|entry| entry.event.seq <= end) {
                    self.is_opened(at, *id, entry)?;
                }
            }
        }
        Ok(())
    }

    fn is_erased(&self, id: ConversationId, seq: Seq) -> Checked<bool> {
        let Some(stored) = read::event(&self.truth.store, partition_of(id), id, seq)? else { return Ok(false) };
        let was_erased = self.ledger.log(id).iter().any(|entry| entry.event.seq == seq && entry.was_erased);
        Ok(was_erased || stored.decode()?.content_type == ContentType::Erased)
    }

    /// Returns whether a device has a post with its text. Fails if it must and does not.
    fn is_opened(&self, at: usize, id: ConversationId, entry: &Entry) -> Checked<bool> {
        let event = &entry.event;
        let name = || format!("event {} of {}", entry.event.seq, self.ledger.name(id));
        let Some(post) = self.ledger.post_of(event).filter(|post| !post.text.is_empty()) else { return Ok(false) };
        let stored = self.devices[at].handset.disk.written.event(id, event.seq);
        if let Some(stored) = stored.as_ref().filter(|stored| stored.content_type == ContentType::Text) {
            let text = if entry.was_edited && stored.extensions.has(PostExtension::Replaced) { "" } else { &post.text };
            let sent = (event.message_id, event.kind, event.author, event.refers_to, text.as_bytes());
            if (stored.message_id, stored.kind, stored.author, stored.refers_to, &stored.body[..]) != sent {
                return broken(format!("d{at} has another post as {}", name()));
            }
            let target = if event.content_type == ContentType::Mls { post.target } else { None };
            if target.is_some_and(|tag| stored.extensions.get(TARGET).is_none_or(|named| named[..] != tag.0)) {
                return broken(format!("at d{at}, {} does not name the message that it changes", name()));
            }
            let note = self.devices[at].handset.look(|core| core.trust().history_note(id, event.seq)).flatten();
            if let Some(note) = note.filter(|note| note.is_warning() && entry.readers.contains(&at)) {
                return broken(format!("d{at} has a false alarm at {}: {note:?}", name()));
            }
            return Ok(true);
        }
        if !entry.readers.contains(&at) || (stored.is_some() && self.is_erased(id, event.seq)?) {
            return Ok(false);
        }
        let instead = stored.map(|stored| (stored.kind, stored.content_type));
        broken(format!("d{at} cannot read {}; its store has {instead:?}", name()))
    }

    /// Checks that no post is left behind, and counts the posts that were read.
    pub(super) fn check_end(&mut self) -> Checked {
        for at in self.devices_that(|device| device.is_honest() && !device.is_lost) {
            if !self.devices[at].has_keys() {
                return broken(format!("d{at} has not got its keys"));
            }
            if let Some(post) = self.ledger.posts.values().find(|post| post.device == at && post.is_waiting) {
                return broken(format!("post {} of d{at} is neither posted nor refused", post.number));
            }
            for (id, log) in &self.ledger.logs {
                for entry in log.iter().filter(|entry| entry.event.content_type == ContentType::Mls) {
                    if self.is_opened(at, *id, entry)? {
                        self.count(Case::Opened);
                    } else if entry.excused.contains(&at) && !self.is_erased(*id, entry.event.seq)? {
                        self.count(Case::Excused);
                    }
                }
            }
        }
        self.check_nodes()
    }
}
