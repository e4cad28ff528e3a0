//! Decides which texts leave the device. The stores, the feeds and the list all ask this module.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::{self, Body as _, Event};
use rove_protocol::registry::{ContentType, ErasureKind, EventKind};

use crate::encryption::{Protection, is_meant_for};
use crate::event_facts::sealed_target;
use crate::messages::timeline::{edited_text, is_understood};
use crate::messages::unread::erases_author;

/// The expiry of a purged message, which hides it.
const EXPIRED_S: u64 = 1;

/// A reason why events of one conversation lose their texts.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Erasure {
    /// This event was deleted or has expired. Its edits and reactions go too, and replies stay.
    Deleted(Seq),
    /// This edit replaces the earlier texts of its message.
    Edit(Box<Event>),
    /// The server tells of an edit at `before`. If it `is_visible`, the device will get it.
    Edited { message: Seq, before: Seq, is_visible: bool },
    /// An account has removed its earlier reactions to a message.
    Unreacted { message: Seq, before: Seq, author: AccountId },
    /// This account was erased.
    Author(AccountId),
    /// The messages up to a seq were purged. Unless it `hides` them, they show as deleted.
    Purged { until: Seq, hides: bool },
}

impl Erasure {
    /// Returns what an event of the log erases.
    pub(crate) fn of(event: &Event) -> Option<Self> {
        let message = event.refers_to;
        let counts = event.content_type != ContentType::Erased && is_understood(event);
        match event.kind.relation() {
            EventRelation::Erases => Some(Self::Deleted(message)),
            EventRelation::Replaces if counts => Some(Self::Edit(Box::new(event.clone()))),
            EventRelation::Annotates
                if counts && event.body.is_empty() && Protection::of(event) != Protection::Unverified =>
            {
                Some(Self::Unreacted { message, before: event.seq, author: event.author })
            }
            EventRelation::Replaces | EventRelation::Annotates => None,
            EventRelation::Item => erases_author(event).then_some(Self::Author(event.author)),
        }
    }

    /// Returns what an entry of the server's journal erases. In an encrypted conversation, the
    /// server can remove no line, and only the opened edit replaces a text (ROVE-6.14-5).
    pub(crate) fn of_journal(entry: message::Erasure, is_encrypted: bool) -> Option<Self> {
        let message::Erasure { kind, seq, before, .. } = entry;
        match kind {
            ErasureKind::Deleted => Some(Self::Deleted(seq)),
            ErasureKind::Edited if !is_encrypted => Some(Self::Edited { message: seq, before, is_visible: true }),
            ErasureKind::EditedUnseen => Some(Self::Edited { message: seq, before, is_visible: false }),
            ErasureKind::Purged => Some(Self::Purged { until: seq, hides: !is_encrypted }),
            _ => None,
        }
    }

    /// Returns the seq that all affected events have or refer to. `None` if they may be anywhere.
    pub fn message(&self) -> Option<Seq> {
        match self {
            Self::Deleted(message) | Self::Edited { message, .. } | Self::Unreacted { message, .. } => Some(*message),
            Self::Edit(edit) => Some(edit.refers_to),
            Self::Author(_) | Self::Purged { .. } => None,
        }
    }

    /// Returns whether the event at `seq` is gone with all that belongs to it.
    pub(crate) fn removes(&self, seq: Seq) -> bool {
        match *self {
            Self::Deleted(deleted) => seq == deleted,
            Self::Purged { until, .. } => Seq(0) < seq && seq <= until,
            _ => false,
        }
    }

    /// Returns whether the annotation at `seq`, by an account and to a message, loses its text.
    pub(crate) fn removes_annotation(&self, seq: Seq, by: AccountId, to: Seq) -> bool {
        match *self {
            Self::Deleted(_) | Self::Purged { .. } => self.removes(to) || self.removes(seq),
            Self::Author(author) => author == by,
            Self::Unreacted { message, before, author } => message == to && author == by && seq < before,
            Self::Edit(_) | Self::Edited { .. } => false,
        }
    }

    /// Returns what remains of an event, or `None` if it stays as it is.
    pub fn apply(&self, event: &Event) -> Option<Event> {
        let is_message = event.kind == EventKind::Message;
        let of = match event.kind.relation() {
            EventRelation::Item => event.seq,
            EventRelation::Replaces => event.refers_to,
            EventRelation::Annotates if self.removes_annotation(event.seq, event.author, event.refers_to) => {
                return event.without_text();
            }
            EventRelation::Annotates | EventRelation::Erases => return None,
        };
        let rest = match *self {
            Self::Purged { hides: true, .. } if is_message && self.removes(of) => {
                let stub = event.erased().unwrap_or_else(|| event.clone());
                Some(Event { extensions: stub.extensions.with_expiry(Some(EXPIRED_S)), ..stub })
            }
            _ if self.removes(of) || self.removes(event.seq) => event.without_text(),
            Self::Author(author) if author == event.author => event.without_text(),
            _ if self.message() != Some(of) => None,
            Self::Edit(ref edit) => after_edit(edit, event),
            Self::Edited { is_visible, .. } if is_message => event.replaced(&|_| is_visible),
            Self::Edited { before, .. } if event.seq < before => event.erased(),
            _ => None,
        };
        rest.filter(|rest| rest != event)
    }

    /// Like [`Erasure::apply`], for a row of a store.
    pub fn apply_to_row(&self, event: &Bytes) -> Option<Bytes> {
        Some(self.apply(&Event::decode_body(event.clone()).ok()?)?.encode_body().into())
    }
}

/// Returns what remains of a message or one of its edits. An edit that no timeline would show
/// erases nothing, and neither does one under other keys than the verified ones.
fn after_edit(edit: &Event, event: &Event) -> Option<Event> {
    let is_doubtful = (Protection::of(edit), Protection::of(event)) == (Protection::Unverified, Protection::Encrypted);
    let is_live = !is_doubtful && event.author == edit.author && event.content_type != ContentType::Erased;
    let text = is_live.then(|| edited_text(edit.content_type, &edit.body)).flatten()?;
    let is_comparable = || {
        !Protection::of(event).is_encrypted()
            || (Protection::of(edit).is_encrypted() && sealed_target(edit) == sealed_target(event))
    };
    match event.kind.relation() {
        EventRelation::Item if event.kind.is_posted() && is_meant_for(edit, event) => {
            event.replaced(&|link| text.is_empty() || text.contains(link))
        }
        EventRelation::Replaces if event.seq == edit.seq => event.without_previews(),
        EventRelation::Replaces if event.seq < edit.seq && is_comparable() => event.erased(),
        EventRelation::Item | EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event_facts::unverified;
    use crate::messages::timeline::tests::event;

    #[test]
    fn rove_6_14_5_only_an_opened_edit_replaces_an_encrypted_text() {
        let sealed = |event| Event { crypto_epoch: 1, ..event };
        let by = |author, seq, kind| event(seq, AccountId(author), kind, u64::from(seq > 1), "text");
        let old = [sealed(by(2, 1, EventKind::Message)), sealed(by(2, 2, EventKind::Edit))];
        let changes = |edit| old.each_ref().map(|old| Erasure::of(&edit).unwrap().apply(old).is_some());
        assert_eq!(changes(sealed(by(2, 3, EventKind::Edit))), [true; 2]);
        assert_eq!(changes(by(2, 3, EventKind::Edit)), [false; 2]);
        assert_eq!(changes(sealed(by(3, 3, EventKind::Edit))), [false; 2]);
        assert_eq!(changes(unverified(sealed(by(2, 3, EventKind::Edit)))), [false; 2]);
        let told = |kind| Erasure::of_journal(message::Erasure::new(kind, Seq(1), Seq(3)), true);
        assert_eq!(told(ErasureKind::Edited), None);
        assert_eq!(told(ErasureKind::Purged).unwrap().apply(&old[0]), old[0].erased(), "a line stays");
    }
}
