//! The conversations, and which of them the app has to read again.

use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, WriterId};

use super::conversation::Conversation;
use crate::outbox::Outbox;
use crate::store::ConversationRow;

#[derive(Debug, Default)]
pub(super) struct Tracked {
    /// Boxed, because a node of the map would move its large values, and is a third empty.
    all: BTreeMap<ConversationId, Box<Conversation>>,
    updated: BTreeSet<ConversationId>,
    pub(super) writer: WriterId,
    pub(super) outbox_posts: usize,
}

impl Tracked {
    pub(super) fn new(writer: WriterId, outbox_posts: usize) -> Self {
        Self { writer, outbox_posts, ..Self::default() }
    }

    pub(super) fn load(&mut self, row: ConversationRow) {
        self.all.insert(row.id, Box::new(Conversation::new(row, Outbox::new(self.writer, self.outbox_posts))));
    }

    pub(super) fn get(&self, id: ConversationId) -> Option<&Conversation> {
        self.all.get(&id).map(Box::as_ref)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Conversation> {
        self.all.values().map(Box::as_ref)
    }

    /// Returns a conversation for a change, and records this for the app. Adds an unknown one.
    pub(super) fn edit(&mut self, id: ConversationId) -> &mut Conversation {
        self.show_again(id);
        self.untracked(id)
    }

    /// As [`Self::edit`], but adds no conversation.
    pub(super) fn edit_known(&mut self, id: ConversationId) -> Option<&mut Conversation> {
        self.all.contains_key(&id).then(|| self.edit(id))
    }

    /// Returns a conversation for a change that the app cannot see, or that the table records after
    /// it has succeeded. Adds an unknown one.
    pub(super) fn untracked(&mut self, id: ConversationId) -> &mut Conversation {
        let outbox = || Outbox::new(self.writer, self.outbox_posts);
        self.all.entry(id).or_insert_with(|| Box::new(Conversation::new(ConversationRow::new(id), outbox())))
    }

    pub(super) fn all_untracked(&mut self) -> impl Iterator<Item = &mut Conversation> {
        self.all.values_mut().map(Box::as_mut)
    }

    pub(super) fn show_again(&mut self, id: ConversationId) {
        self.updated.insert(id);
    }

    pub(super) fn updated(&self) -> impl Iterator<Item = &Conversation> {
        self.updated.iter().filter_map(|id| self.get(*id))
    }

    pub(super) fn take_updated(&mut self) -> BTreeSet<ConversationId> {
        std::mem::take(&mut self.updated)
    }
}
