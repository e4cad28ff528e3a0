//! Feeds: lists that an app receives as changes.
//!
//! If one of 10,000 items is new, the app receives one item. [`Feed`] remembers which items the app
//! has, and where. Code that changes an item marks it as changed. When the app requests the
//! changes, the feed looks up each marked item once. So an item that has changed many times is sent
//! once, and a slow app never has more changes to read than the list has items.

pub mod list;
pub mod timeline;
pub(crate) mod total;
pub mod watch;

use std::collections::{BTreeMap, BTreeSet};

use crate::messages::timeline::ItemId;

/// What an app knows of a feed besides its items. A new state always comes with a [`Change`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct FeedState {
    /// True if the list contains the newest item.
    pub is_newest: bool,
    /// True if a timeline does not reach the beginning of its conversation or thread.
    pub has_older: bool,
    /// The message at which a timeline of unread messages has opened. It stays when it is read.
    pub first_unread: Option<ItemId>,
}

impl Default for FeedState {
    fn default() -> Self {
        Self { is_newest: true, has_older: false, first_unread: None }
    }
}

/// A change of a list. Changes have to be applied in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change<T> {
    /// The list now consists of these items.
    Reset(Vec<T>),
    /// Some items are replaced.
    Splice {
        /// The index of the first one.
        at: usize,
        /// How many items to remove there.
        remove: usize,
        /// The items to insert there.
        insert: Vec<T>,
    },
}

impl<T> Change<T> {
    /// Applies this change to `list`, which must have all earlier changes.
    pub fn apply(self, list: &mut Vec<T>) {
        match self {
            Self::Reset(items) => *list = items,
            Self::Splice { at, remove, insert } => {
                let at = at.min(list.len());
                let end = at.saturating_add(remove).min(list.len());
                list.splice(at..end, insert);
            }
        }
    }

    /// Returns the items that this change brings.
    pub(crate) fn items_mut(&mut self) -> &mut [T] {
        let (Self::Reset(items) | Self::Splice { insert: items, .. }) = self;
        items
    }

    pub fn map<U>(self, map: impl FnMut(T) -> U) -> Change<U> {
        match self {
            Self::Reset(items) => Change::Reset(items.into_iter().map(map).collect()),
            Self::Splice { at, remove, insert } => {
                Change::Splice { at, remove, insert: insert.into_iter().map(map).collect() }
            }
        }
    }
}

/// The list as the app has it. `I` is the permanent id of an item. `P` is its rank, by which the
/// list is sorted.
#[derive(Debug, Clone)]
pub struct Feed<I, P> {
    order: Vec<(P, I)>,
    /// The rank of each item in `order`.
    ranks: BTreeMap<I, P>,
    marked: BTreeSet<I>,
    is_new: bool,
}

impl<I, P> Default for Feed<I, P> {
    fn default() -> Self {
        Self { order: Vec::new(), ranks: BTreeMap::new(), marked: BTreeSet::new(), is_new: true }
    }
}

impl<I: Ord + Clone, P: Ord + Clone> Feed<I, P> {
    /// Marks an item that is new, or has changed, moved or left the list.
    pub fn mark(&mut self, item: I) {
        self.marked.insert(item);
    }

    /// Marks an item that has left the list. If the app never had it, its mark is removed, so that
    /// the marks of a list that the app does not read stay few.
    pub fn remove(&mut self, item: I) {
        if self.ranks.contains_key(&item) {
            self.marked.insert(item);
        } else {
            self.marked.remove(&item);
        }
    }

    /// Makes the next change a [`Change::Reset`].
    pub fn reset(&mut self) {
        *self = Self::default();
    }

    pub fn has_changes(&self) -> bool {
        self.is_new || !self.marked.is_empty()
    }

    /// Returns the changes since the last call. `find` returns an item and its rank, or `None` if
    /// the item is not in the list.
    pub fn changes<T>(&mut self, mut find: impl FnMut(&I) -> Option<(P, T)>) -> Vec<Change<T>> {
        if self.is_new || self.marked.len() > 1 {
            return self.all_changes(find);
        }
        // Usually one item has changed, which needs no sorting.
        let Some(item) = self.marked.pop_first() else { return Vec::new() };
        let (rank, value) = find(&item).unzip();
        let (from, to) = self.move_one(item, rank);
        let removal = |at| Change::Splice { at, remove: 1, insert: Vec::new() };
        let Some((at, value)) = to.zip(value) else { return from.map(removal).into_iter().collect() };
        let insertion = Change::Splice { at, remove: usize::from(from == to), insert: vec![value] };
        match from {
            Some(from) if from < at => vec![removal(from), insertion],
            Some(from) if from > at => vec![insertion, removal(from + 1)],
            _ => vec![insertion],
        }
    }

    /// Gives an item a rank, or removes it. Returns its index before and afterwards.
    fn move_one(&mut self, item: I, rank: Option<P>) -> (Option<usize>, Option<usize>) {
        let before = match &rank {
            Some(rank) => self.ranks.insert(item.clone(), rank.clone()),
            None => self.ranks.remove(&item),
        };
        let from = before.map(|before| self.index(&(before, item.clone())));
        let entry = rank.map(|rank| (rank, item));
        let to = entry.as_ref().map(|entry| self.index(entry));
        let to = to.map(|to| to - usize::from(from.is_some_and(|from| from < to)));
        match to.zip(entry) {
            Some((at, entry)) if from == to => self.order[at] = entry,
            moved => {
                if let Some(from) = from {
                    self.order.remove(from);
                }
                if let Some((at, entry)) = moved {
                    self.order.insert(at, entry);
                }
            }
        }
        (from, to)
    }

    fn all_changes<T>(&mut self, mut find: impl FnMut(&I) -> Option<(P, T)>) -> Vec<Change<T>> {
        // The items are large, so the map has only their indices.
        let mut values = Vec::with_capacity(self.marked.len());
        // By index in the old list. An inserted item comes before the old item at its index.
        let mut removed = BTreeSet::new();
        let mut inserted = BTreeMap::new();
        for item in std::mem::take(&mut self.marked) {
            if let Some(rank) = self.ranks.remove(&item) {
                removed.insert(self.index(&(rank, item.clone())));
            }
            if let Some((rank, value)) = find(&item) {
                self.ranks.insert(item.clone(), rank.clone());
                inserted.insert((rank, item), values.len());
                values.push(Some(value));
            }
        }
        let inserted = inserted.into_iter().filter_map(|(rank, at)| Some((rank, values[at].take()?)));
        if std::mem::take(&mut self.is_new) {
            let (order, items) = inserted.unzip();
            self.order = order;
            return vec![Change::Reset(items)];
        }
        let mut splices: Vec<Splice<(P, I), T>> = Vec::new();
        let mut inserted = inserted.map(|(rank, item)| (self.index(&rank), rank, item)).peekable();
        let mut removed = removed.into_iter().peekable();
        loop {
            let next_removed = removed.peek().copied();
            if let Some((at, rank, item)) = inserted.next_if(|(at, ..)| next_removed.is_none_or(|next| *at <= next)) {
                let splice = Splice::at(&mut splices, at);
                splice.ranks.push(rank);
                splice.items.push(item);
            } else if let Some(at) = removed.next() {
                Splice::at(&mut splices, at).end = at + 1;
            } else {
                break;
            }
        }
        self.splice(splices)
    }

    /// Returns the index where a rank is or would be.
    fn index(&self, rank: &(P, I)) -> usize {
        self.order.partition_point(|other| other < rank)
    }

    /// Changes `order`, and returns the changes for the app.
    fn splice<T>(&mut self, splices: Vec<Splice<(P, I), T>>) -> Vec<Change<T>> {
        // `start` and `end` are indices of the old list. Earlier splices have shifted them.
        let mut added = 0;
        let mut gone = 0;
        let change = |splice: Splice<(P, I), T>| {
            let at = splice.start + added - gone;
            let remove = splice.end - splice.start;
            added += splice.items.len();
            gone += remove;
            self.order.splice(at..at + remove, splice.ranks);
            Change::Splice { at, remove, insert: splice.items }
        };
        splices.into_iter().map(change).collect()
    }
}

struct Splice<P, T> {
    start: usize,
    end: usize,
    ranks: Vec<P>,
    items: Vec<T>,
}

impl<P, T> Splice<P, T> {
    fn at(splices: &mut Vec<Self>, at: usize) -> &mut Self {
        if splices.last().is_none_or(|last| last.end < at) {
            splices.push(Self { start: at, end: at, ranks: Vec::new(), items: Vec::new() });
        }
        let last = splices.len() - 1;
        &mut splices[last]
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A list of numbered items, and the app's copy of it.
    #[derive(Default)]
    struct World {
        items: BTreeMap<u8, (u16, char)>,
        feed: Feed<u8, u16>,
        app: Vec<(u8, char)>,
    }

    impl World {
        fn set(&mut self, item: u8, state: Option<(u16, char)>) {
            match state {
                Some(state) => _ = self.items.insert(item, state),
                None => _ = self.items.remove(&item),
            }
            self.feed.mark(item);
        }

        fn look(&mut self) -> Vec<Change<(u8, char)>> {
            let find = |item: &u8| self.items.get(item).map(|(rank, text)| (*rank, (*item, *text)));
            let changes = self.feed.changes(find);
            for change in changes.clone() {
                change.apply(&mut self.app);
            }
            changes
        }

        fn expected(&self) -> Vec<(u8, char)> {
            let mut items: Vec<_> = self.items.iter().map(|(item, (rank, text))| (*rank, *item, *text)).collect();
            items.sort_unstable();
            items.into_iter().map(|(_, item, text)| (item, text)).collect()
        }
    }

    #[test]
    fn a_new_or_changed_item_is_sent_alone() {
        let mut world = World::default();
        for item in 0..100 {
            world.set(item, Some((u16::from(item), 'a')));
        }
        assert!(matches!(&world.look()[..], [Change::Reset(items)] if items.len() == 100));
        assert_eq!((world.look(), world.feed.has_changes()), (vec![], false));
        world.set(100, Some((100, 'b')));
        assert_eq!(world.look(), [Change::Splice { at: 100, remove: 0, insert: vec![(100, 'b')] }]);
        world.set(7, Some((7, 'c')));
        assert_eq!(world.look(), [Change::Splice { at: 7, remove: 1, insert: vec![(7, 'c')] }]);
        world.set(50, None);
        assert_eq!(world.look(), [Change::Splice { at: 50, remove: 1, insert: vec![] }]);
    }

    #[test]
    fn a_moved_item_is_inserted_and_removed_in_one_set_of_changes() {
        let mut world = World::default();
        for item in 0..5 {
            world.set(item, Some((10 + u16::from(item), 'a')));
        }
        world.look();
        world.set(3, Some((0, 'b')));
        let up = Change::Splice { at: 0, remove: 0, insert: vec![(3, 'b')] };
        let down = Change::Splice { at: 4, remove: 1, insert: vec![] };
        assert_eq!(world.look(), [up, down]);
    }

    #[test]
    fn an_item_that_changes_often_is_sent_once() {
        let mut world = World::default();
        world.look();
        for round in 0..1_000u16 {
            world.set(1, Some((round, 'x')));
        }
        assert_eq!(world.look(), [Change::Splice { at: 0, remove: 0, insert: vec![(1, 'x')] }]);
    }

    proptest! {
        #[test]
        fn one_item_has_the_same_changes_on_the_short_path(
            items in prop::collection::btree_map(0u8..8, 0u16..6, 0..8),
            item in 0u8..8,
            rank in prop::option::of(0u16..6),
        ) {
            let mut short = Feed::default();
            for item in items.keys() {
                short.mark(*item);
            }
            short.changes(|item| Some((items[item], ())));
            short.mark(item);
            let mut long = short.clone();
            let find = |item: &u8| Some((rank?, *item));
            prop_assert_eq!(short.changes(find), long.all_changes(find));
            prop_assert_eq!((short.order, short.ranks, short.marked), (long.order, long.ranks, long.marked));
        }

        #[test]
        fn the_app_has_the_list_after_any_changes(
            rounds in prop::collection::vec(
                prop::collection::vec((0u8..24, prop::option::of((0u16..12, any::<char>()))), 0..12),
                1..20,
            ),
            resets in prop::collection::vec(any::<prop::sample::Index>(), 0..2),
        ) {
            let mut world = World::default();
            let resets: BTreeSet<usize> = resets.iter().map(|index| index.index(rounds.len())).collect();
            for (number, round) in rounds.into_iter().enumerate() {
                if resets.contains(&number) {
                    world.feed.reset();
                    for item in world.items.keys() {
                        world.feed.mark(*item);
                    }
                }
                for (item, state) in round {
                    world.set(item, state);
                }
                world.look();
                prop_assert_eq!(&world.app, &world.expected());
            }
        }
    }
}
