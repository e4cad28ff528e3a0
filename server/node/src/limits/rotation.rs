//! A queue in which owners take turns.

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;

/// A queue that returns one item of each owner in turn. So an owner with many items delays another
/// one by a single item.
#[derive(Debug)]
pub(crate) struct Rotation<K, T> {
    items: HashMap<K, VecDeque<T>>,
    /// The owners that have items.
    order: VecDeque<K>,
}

impl<K, T> Default for Rotation<K, T> {
    fn default() -> Self {
        Self { items: HashMap::new(), order: VecDeque::new() }
    }
}

impl<K: Copy + Eq + Hash, T> Rotation<K, T> {
    pub(crate) fn count_of(&self, owner: K) -> usize {
        self.items.get(&owner).map_or(0, VecDeque::len)
    }

    /// Returns the number of items of all such owners.
    pub(crate) fn count_where(&self, such: impl Fn(K) -> bool) -> usize {
        self.items.iter().filter(|(owner, _)| such(**owner)).map(|(_, items)| items.len()).sum()
    }

    pub(crate) fn push(&mut self, owner: K, item: T) {
        let items = self.items.entry(owner).or_default();
        if items.is_empty() {
            self.order.push_back(owner);
        }
        items.push_back(item);
    }

    pub(crate) fn pop(&mut self) -> Option<T> {
        let owner = self.order.pop_front()?;
        let items = self.items.get_mut(&owner)?;
        let item = items.pop_front();
        if items.is_empty() {
            self.items.remove(&owner);
        } else {
            self.order.push_back(owner);
        }
        item
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_owner_with_many_items_delays_another_one_by_one_item() {
        let mut queue = Rotation::default();
        for (owner, item) in [('a', 1), ('a', 2), ('a', 3), ('b', 4)] {
            queue.push(owner, item);
        }
        assert_eq!(['a', 'c'].map(|owner| queue.count_of(owner)), [3, 0]);
        assert_eq!(std::iter::from_fn(|| queue.pop()).collect::<Vec<_>>(), [1, 4, 2, 3]);
        assert!(queue.items.is_empty());
    }
}
