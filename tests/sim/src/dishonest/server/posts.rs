//! How a post enters a log, and the lies in the fields that the server can read.

use std::ops::Range;

use rove_core::command::Actor;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, DeviceId, Seq, WriterId};
use rove_protocol::message::{Event, Post, Posted};
use rove_protocol::registry::{ContentType, EventKind};

use super::Server;
use super::log::{Entry, posted, void};
use crate::dishonest::{DAY_MS, Fault};

impl Server {
    /// Appends a post, unless it gets `WrongEpoch`. The moles try it in both cases.
    pub(super) fn decide(&mut self, id: ConversationId, actor: Actor, writer: WriterId, post: Post) -> Option<Posted> {
        let mut event = Event { writer, ..posted(post, actor.account, actor.device) };
        let is_sealed = event.content_type == ContentType::Mls;
        if is_sealed {
            self.eavesdrop(id, &event);
        }
        let log = self.log(id);
        let fits = if is_sealed {
            event.crypto_epoch == log.epoch && log.is_current && !self.obstructs(id, Fault::RefusedSeals)
        } else {
            !log.is_called_encrypted() || !event.kind.is_encrypted()
        };
        if !fits {
            return None;
        }
        let expiry = self.expiry_s(id, &event);
        event.extensions = event.extensions.with_expiry(expiry);
        let target = event.refers_to;
        let lie = if is_sealed { self.falsify(id, &mut event) } else { None };
        let entry = self.append(id, event, lie);
        entry.edits = entry.edits.and(Some(target));
        let event = entry.event.clone();
        if lie == Some(Fault::Misdirected) || (expiry == Some(1) && self.misdated.contains(&id)) {
            // The edit is erased with the other message, or expires by the false date of its own.
            self.log(id).take_back_edits(|edit| edit == event.seq);
        }
        self.apply_change(id, &event);
        if is_sealed && self.tells(Fault::RefusedPost, 100) {
            self.hide_last(id, Fault::RefusedPost, &[actor.device]);
            return None;
        }
        if is_sealed && self.dares(Fault::HiddenMessage, 100) {
            let devices = self.some_devices(id);
            self.hide_last(id, Fault::HiddenMessage, &devices);
        } else if is_sealed && self.dares(Fault::CutMessage, 100) {
            self.disturbed.insert(id);
            for device in self.some_devices(id).into_iter().filter(|device| *device != actor.device) {
                self.log(id).entries.last_mut()?.replace(device, Fault::CutMessage, void(actor.account));
            }
        }
        let Event { post_no, seq, message_id, time_ms, .. } = event;
        Some(Posted { post_no, seq, message_id, time_ms })
    }

    /// Returns the seq of a post of `sender` that `reader` does not get.
    pub(in crate::dishonest) fn cut_message(
        &self,
        id: ConversationId,
        sender: DeviceId,
        reader: DeviceId,
        seqs: Range<Seq>,
    ) -> Option<Seq> {
        let log = self.logs.get(&id)?;
        let is_cut = |entry: &Entry| matches!(entry.lie_to(reader), Some(Fault::HiddenMessage | Fault::CutMessage));
        let is_missing = |post: &Event| {
            log.entries.iter().filter(|copy| copy.event.extensions.tag() == post.extensions.tag()).all(is_cut)
        };
        let mut posts = log.after(seqs.start).iter().map(|entry| &entry.event).take_while(|post| post.seq < seqs.end);
        posts.find(|post| post.device == sender && is_missing(post)).map(|post| post.seq)
    }

    /// Returns the lifetime of a message. An edit ends with its message.
    fn expiry_s(&self, id: ConversationId, event: &Event) -> Option<u64> {
        let log = &self.logs[&id];
        match event.kind {
            EventKind::Message => event.extensions.expires_s().into_iter().chain(log.settings.keep_s()).min(),
            EventKind::Edit => {
                let message = log.entries.iter().find(|entry| entry.event.seq == event.refers_to)?;
                Some(message.event.expires_ms()?.saturating_sub(self.time_ms()).div_ceil(1_000).max(1))
            }
            _ => None,
        }
    }

    /// May change a field outside of the sealed body. Returns that lie.
    fn falsify(&mut self, id: ConversationId, event: &mut Event) -> Option<Fault> {
        let expires = event.extensions.expires_s().is_some();
        let file = event.extensions.files().ok()?.pop();
        if let Some(file) = file
            && self.dares(Fault::SwappedFile, 500)
        {
            let other = FileRef { sha256: FileHash(self.rng.bytes()), ..file };
            event.extensions = event.extensions.clone().with_files(&[other]);
            Some(Fault::SwappedFile)
        } else if event.refers_to > Seq(0) && self.dares(Fault::Misdirected, 300) {
            let other = self.recent(id, |other| other.kind == EventKind::Message && other.seq != event.refers_to)?;
            event.refers_to = other.event.seq;
            self.disturbed.insert(id);
            Some(Fault::Misdirected)
        } else if expires && self.dares(Fault::DroppedExpiry, 400) {
            event.extensions = event.extensions.clone().with_expiry(None);
            Some(Fault::DroppedExpiry)
        } else if expires && self.dares(Fault::FutureTime, 400) {
            event.time_ms = 365 * DAY_MS;
            Some(Fault::FutureTime)
        } else if self.dares(Fault::FalseDate, 100) {
            event.time_ms = if self.rng.chance(500) { 300 * DAY_MS } else { (300 * DAY_MS).wrapping_neg() };
            Some(Fault::FalseDate)
        } else {
            None
        }
    }
}
