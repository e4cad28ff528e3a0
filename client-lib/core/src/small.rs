//! Replacements for functions of `std` that need much code or time.
//!
//! Each sort of `std` adds 3 to 4 kB to the wasm, for each type and key. `collect` has such a sort
//! when it builds a `BTreeMap` or a `BTreeSet`.

use std::collections::BTreeSet;

/// Removes the items of a set, ascending. Unlike `mem::take`, this keeps a node for the next items,
/// and costs nothing for an empty set.
pub(crate) fn drain<T: Ord>(set: &mut BTreeSet<T>) -> impl Iterator<Item = T> {
    std::iter::from_fn(|| if set.is_empty() { None } else { set.pop_first() })
}

/// Collects into a `BTreeMap` or a `BTreeSet` by inserting one item at a time.
pub(crate) fn tree<C: Default + Extend<T>, T>(items: impl IntoIterator<Item = T>) -> C {
    let mut tree = C::default();
    tree.extend(items);
    tree
}

/// Sorts a list of a few hundred items at most. Equal items keep their order.
pub(crate) fn sort_short<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    for next in 1..items.len() {
        let mut at = next;
        while at > 0 && key(&items[at - 1]) > key(&items[at]) {
            items.swap(at - 1, at);
            at -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_short_list_is_sorted_as_std_sorts_it(mut items: Vec<(u8, u8)>) {
            let mut expected = items.clone();
            expected.sort_by_key(|item| item.0 % 8);
            super::sort_short(&mut items, |item| item.0 % 8);
            prop_assert_eq!(items, expected);
        }
    }
}
