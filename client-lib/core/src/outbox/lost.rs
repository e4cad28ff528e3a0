//! Posts after the cluster was restored from a backup.
//!
//! A post that the server has acknowledged and then lost becomes a refused post with the code
//! `LogReplaced`. It is never sent again unasked, because its readers may have seen it. A queued
//! post that refers to a lost event is refused too: that seq now belongs to another event.

use rove_protocol::ids::{PostTag, Seq};
use rove_protocol::message::{Event, KnownEvent};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension};

use super::{Change, Delivery, Draft, Effects, Item, Kept, LocalId, Outbox, Outcome, PostState};
use crate::event_facts::{is_disappearing, without_facts};

const LOST: Outcome = Outcome::Refused(ErrorCode::LogReplaced);

impl Draft {
    pub(crate) fn of(event: Event) -> Self {
        Self {
            state: PostState::default(),
            kind: event.kind,
            refers_to: event.refers_to,
            content_type: event.content_type,
            // An opened event still names its epoch.
            crypto_epoch: if event.content_type == ContentType::Mls { event.crypto_epoch } else { 0 },
            mentions: event.mentions.iter().map(|mention| mention.account).collect(),
            body: event.body,
            forwarded: event.extensions.is_forwarded(),
            extensions: without_facts(event.extensions)
                .with_flag(PostExtension::Tag, false)
                .with_flag(PostExtension::Replaced, false)
                .with_flag(PostExtension::Forwarded, false),
        }
    }

    fn refers_after(&self, seq: Seq) -> bool {
        self.refers_to.max(self.extensions.thread().unwrap_or_default()) > seq
    }

    /// Removes the references to events after `seq`.
    fn detach(&mut self, seq: Seq) {
        let thread = self.extensions.thread().filter(|root| *root <= seq);
        self.extensions = self.extensions.clone().with_thread(thread);
        if self.refers_to > seq {
            self.refers_to = thread.unwrap_or_default();
        }
    }
}

impl Kept {
    fn event(&self) -> Option<KnownEvent> {
        match self.outcome {
            Outcome::Posted { seq, message_id, .. } => Some(KnownEvent { seq, message_id }),
            Outcome::Refused(_) => None,
        }
    }
}

impl Outbox {
    /// Returns the events of acknowledged posts that have not arrived yet.
    pub fn acknowledged(&self) -> impl Iterator<Item = KnownEvent> {
        self.kept.values().filter_map(Kept::event)
    }

    /// Stores which posts are acknowledged and still wait for their events. Otherwise the next run
    /// takes them for unanswered, and would send them to a cluster that has lost them.
    pub fn store_acknowledged(&mut self, effects: &mut Effects) {
        for kept in
            self.kept.values_mut().filter(|kept| kept.event().is_some() && !kept.item.draft.state.is_acknowledged)
        {
            kept.item.draft.state.is_acknowledged = true;
            effects.changes.push(Change::Put(kept.item.clone()));
        }
    }

    /// Returns whether a post is queued that the server has never answered.
    pub fn has_unanswered(&self) -> bool {
        self.all().any(|entry| !entry.reported && !entry.item.draft.state.is_acknowledged)
    }

    /// Returns whether a queued post refers to an event after `seq`.
    pub fn refers_after(&self, seq: Seq) -> bool {
        self.all().any(|entry| entry.item.draft.refers_after(seq))
    }

    /// Returns the number of refused messages that wait for a retry or a dismissal.
    pub fn refused_messages(&self) -> usize {
        self.kept
            .values()
            .filter(|kept| kept.is_shown(self.hidden_ms))
            .filter(|kept| kept.event().is_none() && kept.item.draft.kind == EventKind::Message)
            .count()
    }

    /// Keeps a stored message that the server has lost, as a refused post. `tag` is used if the
    /// message has none.
    pub fn keep_lost(&mut self, (local, tag): (LocalId, PostTag), message: Event, effects: &mut Effects) {
        let tag = message.extensions.tag().or(Some(tag));
        let created_ms = message.time_ms;
        let expires_ms = message.expires_ms();
        let has_timer = is_disappearing(&message);
        let seq = message.seq;
        let mut draft = Draft::of(message);
        if !has_timer {
            // A retry would seal the server's retention as the user's timer.
            draft.extensions = draft.extensions.with_expiry(None);
        }
        draft.set_lifetime(expires_ms, None);
        // A retry must not post what the user has replaced or deleted since.
        for post in self.pending().iter().filter(|post| post.draft.refers_to == seq) {
            match post.draft.kind {
                _ if matches!(post.delivery, Delivery::Refused(_)) => {}
                EventKind::Deletion => return,
                EventKind::Edit => {
                    (draft.content_type, draft.body) = (post.draft.content_type, post.draft.body.clone());
                    draft.extensions = draft
                        .extensions
                        .with_files(&post.draft.files())
                        .with_data(post.draft.extensions.data().as_ref());
                    draft.mentions.clone_from(&post.draft.mentions);
                }
                _ => {}
            }
        }
        let item = Item { local, tag, writer: self.writer, number: None, draft, created_ms, void: None };
        effects.changes.extend([Change::Put(item.clone()), Change::Refused(local, ErrorCode::LogReplaced)]);
        self.keep(Kept { item, outcome: LOST }, effects);
    }

    /// Handles the loss of the events after `common`. `lost` has those of
    /// [`Outbox::acknowledged`] that are lost.
    pub fn log_replaced(&mut self, common: Seq, lost: &[KnownEvent], effects: &mut Effects) {
        self.kept.retain(|local, kept| {
            if kept.event().is_none_or(|event| !lost.contains(&event)) {
                return true;
            }
            kept.outcome = LOST;
            // No timeline shows other refused posts, so no user could dismiss them.
            let stays = kept.item.draft.kind == EventKind::Message;
            effects.changes.push(if stays {
                Change::Refused(*local, ErrorCode::LogReplaced)
            } else {
                Change::Remove(*local)
            });
            stays
        });
        self.entries.extend(self.waiting.extract_if(.., |entry| entry.item.draft.refers_after(common)));
        let mut index = 0;
        while let Some(item) = self.entries.get(index).map(|entry| &entry.item) {
            if item.void.is_some() || !item.draft.refers_after(common) {
                index += 1;
            } else if item.number.is_some() {
                self.give_up(index, ErrorCode::LogReplaced, effects);
            } else {
                self.resolve(index, LOST, effects);
            }
        }
        self.detach_refused(common, effects);
    }

    /// Prepares refused posts for a retry, which must not refer to events after `common`.
    pub(super) fn detach_refused(&mut self, common: Seq, effects: &mut Effects) {
        for (local, Kept { item, outcome }) in &mut self.kept {
            let Outcome::Refused(code) = *outcome else { continue };
            if !item.draft.refers_after(common) {
                continue;
            }
            item.draft.detach(common);
            effects.changes.push(Change::Put(item.clone()));
            match self.entries.iter_mut().find(|entry| entry.item.local == *local) {
                // Its number still has to be used up.
                Some(entry) => entry.item.draft = item.draft.clone(),
                None => effects.changes.push(Change::Refused(*local, code)),
            }
        }
    }
}
