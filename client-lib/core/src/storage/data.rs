//! Keeps the custom data of the messages that the app has loaded outside of a feed.
//!
//! `TimelineItem` is released and cannot get a field, so the app asks the client for an item's
//! data. Feeds, the outbox and the list still have their events then. A read of the store does not.

use std::collections::VecDeque;

use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::message::{CustomData, Event};
use rove_protocol::registry::{EventKind, PostExtension};

use crate::messages::erasure::Erasure;
use crate::messages::timeline::last_edit;
use crate::storage::store::Change;

/// Limit of the messages of earlier reads: as many as a timeline has. The last read stays whole.
const EARLIER: usize = 1_000;

/// The seq of each message, with the event that has its data: itself or its last edit.
#[derive(Debug, Default)]
pub(crate) struct LoadedData(VecDeque<(ConversationId, Seq, Event)>);

fn has_data(event: &Event) -> bool {
    event.extensions.has(PostExtension::Data)
}

impl LoadedData {
    /// Takes a read, whose events ascend. Returns the authors of the messages with data.
    pub(crate) fn note(&mut self, id: ConversationId, events: &[Event], references: &[Event]) -> Vec<AccountId> {
        self.0.retain(|(of, seq, _)| *of != id || events.binary_search_by_key(seq, |event| event.seq).is_err());
        while self.0.len() > EARLIER {
            self.0.pop_front();
        }
        let (all, mut authors) = (events.iter().chain(references), Vec::new());
        if !all.clone().any(has_data) {
            return authors;
        }
        let edits: Vec<&Event> = all.filter(|event| event.kind == EventKind::Edit && !event.body.is_empty()).collect();
        for message in events.iter().filter(|event| event.kind == EventKind::Message) {
            let source = last_edit(message, edits.iter().copied()).unwrap_or(message);
            if has_data(source) {
                self.0.push_back((id, message.seq, source.clone()));
                authors.push(message.author);
            }
        }
        authors
    }

    pub(crate) fn get(&self, id: ConversationId, seq: Seq) -> Option<CustomData> {
        self.0.iter().find(|(of, at, _)| (*at, *of) == (seq, id))?.2.extensions.data()
    }

    /// Removes or replaces the data that a change of the store erases.
    pub(crate) fn follow(&mut self, change: &Change) {
        if !matches!(change, Change::Erase { .. } | Change::Remove { .. } | Change::Forget(_)) {
            return;
        }
        self.0.retain_mut(|(id, _, source)| match change {
            Change::Erase { conversation, erasure } if conversation == id => {
                if let Some(rest) = erasure.apply(source) {
                    *source = if let Erasure::Edit(edit) = erasure { Event::clone(edit) } else { rest };
                }
                has_data(source)
            }
            Change::Remove { conversation, from, to } => conversation != id || !(*from..=*to).contains(&source.seq),
            Change::Forget(conversation) => conversation != id,
            _ => true,
        });
    }
}
