//! The conversations, their indexes, and which of them the app has to read again.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{AccountId, ConversationId, WriterId};

use super::concern::Concern;
use super::conversation::Conversation;
use crate::outbox::Outbox;
use crate::small;
use crate::storage::store::ConversationRow;

#[derive(Debug, Default)]
pub(super) struct Tracked {
    /// Boxed, because a node of the map would move its large values, and is a third empty.
    all: BTreeMap<ConversationId, Box<Conversation>>,
    updated: BTreeSet<ConversationId>,
    /// For each [`Concern`], its conversations at the last [`Self::index`].
    concerned: [BTreeSet<ConversationId>; Concern::ALL.len()],
    /// The conversations that may have changed since then.
    unindexed: BTreeSet<ConversationId>,
    visits: Cell<u64>,
    pub(super) writer: WriterId,
    pub(super) outbox_posts: usize,
}

impl Tracked {
    pub(super) fn new(writer: WriterId, outbox_posts: usize) -> Self {
        Self { writer, outbox_posts, ..Self::default() }
    }

    pub(super) fn load(&mut self, row: ConversationRow) {
        self.unindexed.insert(row.id);
        self.all.insert(row.id, Box::new(Conversation::new(row, Outbox::new(self.writer, self.outbox_posts))));
        self.index();
    }

    fn visit(&self, conversations: usize) {
        self.visits.set(self.visits.get() + conversations as u64);
    }

    pub(super) fn visits(&self) -> u64 {
        self.visits.get()
    }

    pub(super) fn index(&mut self) {
        for id in small::drain(&mut self.unindexed) {
            let Some(conv) = self.all.get_mut(&id) else { continue };
            for concern in Concern::ALL {
                let applies = concern.applies(conv);
                if std::mem::replace(&mut conv.concerns[concern as usize], applies) != applies {
                    let ids = &mut self.concerned[concern as usize];
                    _ = if applies { ids.insert(id) } else { ids.remove(&id) };
                }
            }
        }
    }

    /// Returns the conversations to which a concern applies now, ascending by id.
    pub(super) fn with(&self, concern: Concern) -> Vec<&Conversation> {
        let ids = self.concerned[concern as usize].union(&self.unindexed);
        ids.filter_map(|id| self.get(*id)).filter(|conv| concern.applies(conv)).collect()
    }

    /// Counts all unread messages again after a change of the blocks.
    pub(super) fn hide(&mut self, blocked: &BTreeSet<AccountId>) {
        self.visit(self.all.len());
        for conv in self.all.values_mut() {
            let before = conv.unread.count(conv.row.read);
            conv.unread.hide(&|author| blocked.contains(&author));
            if conv.unread.count(conv.row.read) != before {
                self.updated.insert(conv.row.id);
            }
        }
    }

    pub(super) fn get(&self, id: ConversationId) -> Option<&Conversation> {
        self.visit(1);
        self.all.get(&id).map(Box::as_ref)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Conversation> {
        self.all.values().map(Box::as_ref).inspect(|_| self.visit(1))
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
        self.unindexed.insert(id);
        self.get_or_add(id)
    }

    /// Adds an unknown conversation. A caller that changes it must mark it as unindexed.
    fn get_or_add(&mut self, id: ConversationId) -> &mut Conversation {
        self.visit(1);
        self.all.entry(id).or_insert_with(|| {
            self.unindexed.insert(id);
            Box::new(Conversation::new(ConversationRow::new(id), Outbox::new(self.writer, self.outbox_posts)))
        })
    }

    /// Returns a conversation. Adds an unknown one.
    pub(super) fn read(&mut self, id: ConversationId) -> &Conversation {
        self.get_or_add(id)
    }

    pub(super) fn show_again(&mut self, id: ConversationId) {
        self.updated.insert(id);
    }

    pub(super) fn updated(&self) -> impl Iterator<Item = &Conversation> {
        self.updated.iter().filter_map(|id| self.get(*id))
    }

    pub(super) fn take_updated(&mut self) -> impl Iterator<Item = ConversationId> {
        small::drain(&mut self.updated)
    }
}
