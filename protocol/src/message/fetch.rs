//! Pages of history. Several fetches may be in flight on one stream; pages arrive in the same
//! order.

use super::message;
use crate::ids::{ConversationId, Seq};
use crate::limits;
use crate::registry::Anchor;
use crate::wire::wire_struct;

wire_struct! {
    /// Requests one page. Its events and unavailable ranges follow in ascending order, then a
    /// `Page`.
    pub struct Fetch {
        pub conversation: ConversationId,
        pub anchor: Anchor,
        /// A seq, a message id or a time, depending on `anchor`; 0 for [`Anchor::Head`].
        pub at: u64,
        /// If true, the page ends just before the anchor. Otherwise it begins at the anchor.
        pub backward: bool,
        /// The number of seqs, from 1 to [`limits::PAGE_EVENTS`].
        pub limit: u32,
        /// As in `Open`.
        pub seen: Seq,
    }
}
message!(Fetch, |fetch| (1..=limits::PAGE_EVENTS).contains(&fetch.limit));

wire_struct! {
    /// Requests the events that belong to some messages: edits, deletions, reactions, replies in
    /// threads, and the events that belong to those. They follow in ascending order, with gaps.
    /// Then a `Page` names the seqs that the server has searched.
    pub struct FetchRelated {
        pub conversation: ConversationId,
        pub first: Seq,
        /// `first..=last` has at most [`limits::RELATED_TARGETS`] seqs.
        pub last: Seq,
        /// The search begins after this seq.
        pub after: Seq,
        /// The number of events, from 1 to [`limits::PAGE_EVENTS`].
        pub limit: u32,
        /// As in `Open`.
        pub seen: Seq,
    }
}
message!(FetchRelated, |fetch| {
    (1..=limits::PAGE_EVENTS).contains(&fetch.limit)
        && fetch.last.0.checked_sub(fetch.first.0).is_some_and(|more| more < limits::RELATED_TARGETS)
});

wire_struct! {
    /// Ends a page.
    pub struct Page {
        pub conversation: ConversationId,
        /// 0 if the page is empty.
        pub first: Seq,
        /// 0 if the page is empty.
        pub last: Seq,
        pub head: Seq,
    }
}
message!(Page);
