//! The store of an app, in memory. The loads only post plain messages, so it needs only events.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included};

use bytes::Bytes;
use rove_client_core::client::{Query, Rows};
use rove_client_core::storage::store::Change;
use rove_protocol::ids::{ConversationId, Seq};

#[derive(Debug, Default)]
pub(super) struct Store(BTreeMap<(ConversationId, Seq), Bytes>);

impl Store {
    pub(super) fn write(&mut self, changes: &[Change]) {
        for change in changes {
            if let Change::Event { conversation, seq, encoded, .. } = change {
                // A copy, because a slice would keep the whole buffer of its packet.
                self.0.insert((*conversation, *seq), Bytes::copy_from_slice(encoded));
            }
        }
    }

    pub(super) fn read(&self, id: ConversationId, query: Query) -> Rows {
        match query {
            Query::After(seq, limit) => Rows::Events(self.all_after(id, seq).take(limit).collect()),
            Query::Before(seq, limit) => {
                let mut events: Vec<_> = self.0.range((id, Seq(0))..(id, seq)).rev().take(limit).map(row).collect();
                events.reverse();
                Rows::Events(events)
            }
            Query::Referring(..) => Rows::Events(Vec::new()),
            Query::Unavailable(..) => Rows::Unavailable(Vec::new()),
        }
    }

    pub(super) fn forget_before(&mut self, id: ConversationId, first: Seq) {
        self.0.retain(|(of, seq), _| *of != id || *seq >= first);
    }

    /// Returns the first event after `seq`.
    pub(super) fn after(&self, id: ConversationId, seq: Seq) -> Option<(Seq, Bytes)> {
        self.all_after(id, seq).next()
    }

    fn all_after(&self, id: ConversationId, seq: Seq) -> impl Iterator<Item = (Seq, Bytes)> {
        self.0.range((Excluded((id, seq)), Included((id, Seq(u64::MAX))))).map(row)
    }
}

fn row(((_, seq), event): (&(ConversationId, Seq), &Bytes)) -> (Seq, Bytes) {
    (*seq, event.clone())
}
