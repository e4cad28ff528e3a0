//! A list of conversations for the app: those with the newest messages, up to a limit.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use rove_protocol::ids::{ConversationId, MessageId};

use super::{Change, Feed};

/// Sorts the newest message first.
type Rank = Reverse<(MessageId, ConversationId)>;

#[derive(Debug)]
pub struct List {
    limit: usize,
    /// All conversations that match the list, with those beyond the limit.
    order: BTreeSet<Rank>,
    ranks: BTreeMap<ConversationId, Rank>,
    feed: Feed<ConversationId, Rank>,
    /// The beginning of `order`. [`Self::changes`] brings it to the length of the limit.
    shown: BTreeSet<Rank>,
}

impl List {
    pub fn new(limit: usize) -> Self {
        Self { limit, order: BTreeSet::new(), ranks: BTreeMap::new(), feed: Feed::default(), shown: BTreeSet::new() }
    }

    /// Handles a change of a conversation. `newest` is its newest message, or `None` if the
    /// conversation does not match the list.
    pub fn update(&mut self, id: ConversationId, newest: Option<MessageId>) {
        let rank = newest.map(|newest| Reverse((newest, id)));
        if self.ranks.get(&id) == rank.as_ref() {
            if rank.is_some_and(|rank| self.shown.contains(&rank)) {
                self.feed.mark(id);
            }
            return;
        }
        let last = self.shown.last().copied();
        if let Some(before) = self.ranks.remove(&id) {
            self.order.remove(&before);
            if self.shown.remove(&before) {
                self.feed.mark(id);
            }
        }
        if let Some(rank) = rank {
            self.ranks.insert(id, rank);
            self.order.insert(rank);
            if Some(rank) <= last {
                self.shown.insert(rank);
                self.feed.mark(id);
            }
        }
    }

    /// Raises the limit. Returns whether the list then has all conversations.
    pub fn more(&mut self, conversations: usize) -> bool {
        self.limit = self.limit.saturating_add(conversations);
        self.order.len() <= self.limit
    }

    /// Returns the changes since the last call. `find` returns the item of a conversation.
    pub fn changes<T>(&mut self, mut find: impl FnMut(ConversationId) -> Option<T>) -> Vec<Change<T>> {
        // A conversation that moves to the top may push out the last one.
        while self.shown.len() > self.limit
            && let Some(Reverse((_, id))) = self.shown.pop_last()
        {
            self.feed.mark(id);
        }
        // A shell asks after every change of anything, so only a short list walks the order.
        if self.shown.len() < self.limit.min(self.order.len()) {
            for &Reverse((newest, id)) in self.order.iter().take(self.limit).skip(self.shown.len()) {
                self.shown.insert(Reverse((newest, id)));
                self.feed.mark(id);
            }
        }
        let shown = &self.shown;
        let ranks = &self.ranks;
        self.feed.changes(|id| {
            let rank = ranks.get(id).filter(|rank| shown.contains(rank))?;
            Some((*rank, find(*id)?))
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn id(number: u8) -> ConversationId {
        ConversationId([number; 16])
    }

    fn look(list: &mut List, app: &mut Vec<ConversationId>) -> usize {
        let mut crossed = 0;
        for change in list.changes(Some) {
            let (Change::Splice { insert, .. } | Change::Reset(insert)) = &change;
            crossed += insert.len();
            change.apply(app);
        }
        crossed
    }

    #[test]
    fn a_new_message_sends_only_its_conversation() {
        let mut list = List::new(1_000);
        let mut app = Vec::new();
        for number in 0..200 {
            list.update(id(number), Some(MessageId(u64::from(number) + 1)));
        }
        assert_eq!(look(&mut list, &mut app), 200);
        list.update(id(7), Some(MessageId(1_000)));
        assert_eq!((look(&mut list, &mut app), app[0], app.len()), (1, id(7), 200));
        assert_eq!(look(&mut list, &mut app), 0);
    }

    #[test]
    fn the_last_conversation_leaves_a_full_list() {
        let mut list = List::new(2);
        let mut app = Vec::new();
        for number in 1..=3 {
            list.update(id(number), Some(MessageId(u64::from(number))));
        }
        look(&mut list, &mut app);
        assert_eq!(app, [id(3), id(2)]);
        list.update(id(1), Some(MessageId(9)));
        look(&mut list, &mut app);
        assert_eq!(app, [id(1), id(3)]);
        assert!(list.more(1));
        look(&mut list, &mut app);
        assert_eq!(app, [id(1), id(3), id(2)]);
    }

    proptest! {
        #[test]
        fn the_app_has_the_newest_conversations(
            limit in 0usize..8,
            steps in prop::collection::vec((0u8..16, prop::option::of(0u64..50), any::<bool>()), 1..60),
        ) {
            let mut list = List::new(limit);
            let mut app = Vec::new();
            let mut all = BTreeMap::new();
            for (number, newest, looks) in steps {
                list.update(id(number), newest.map(MessageId));
                all.insert(id(number), newest);
                if looks {
                    look(&mut list, &mut app);
                    let mut expected: Vec<_> = all.iter().filter_map(|(id, newest)| Some((newest.as_ref()?, id))).collect();
                    expected.sort_unstable_by(|one, other| other.cmp(one));
                    let expected: Vec<ConversationId> = expected.into_iter().take(limit).map(|(_, id)| *id).collect();
                    prop_assert_eq!(&app, &expected);
                }
            }
        }
    }
}
