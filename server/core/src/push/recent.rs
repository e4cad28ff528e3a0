//! Remembers on every replica which conversations have had events lately.
//!
//! A new leader must find the conversations with unsettled messages. With this record it reads only
//! those. If the record does not reach back far enough, the leader searches all conversations.

use std::collections::BTreeMap;

use rove_protocol::ids::{ConversationId, MessageId};

use super::CONVERSATIONS;

/// The conversations of one generation: about 1 MB. There are two generations.
const GENERATION: usize = CONVERSATIONS / 2;

/// The conversations of one partition, each with the id of its last event.
#[derive(Debug, Default)]
pub struct Recent {
    young: BTreeMap<ConversationId, MessageId>,
    old: BTreeMap<ConversationId, MessageId>,
    /// All events from this id on are recorded. `None` while nothing is known.
    complete_from: Option<MessageId>,
}

impl Recent {
    /// Returns a record that will get every event after `newest`.
    pub fn after(newest: MessageId) -> Self {
        Self { complete_from: Some(next(newest)), ..Self::default() }
    }

    /// Notes that `newest` is the partition's newest id, unless the record has begun already.
    pub fn begin(&mut self, newest: MessageId) {
        self.complete_from.get_or_insert(next(newest));
    }

    /// Records an event. After the first one, none may be left out.
    pub fn event(&mut self, conversation: ConversationId, id: MessageId) {
        let complete_from = self.complete_from.get_or_insert(id);
        self.young.insert(conversation, id);
        if self.young.len() >= GENERATION {
            let forgotten = std::mem::replace(&mut self.old, std::mem::take(&mut self.young));
            *complete_from = forgotten.into_values().map(next).fold(*complete_from, Ord::max);
        }
    }

    /// Returns the conversations with events after `settled`, ascending. `None` if some may be
    /// missing.
    pub fn since(&self, settled: MessageId) -> Option<Vec<ConversationId>> {
        self.complete_from.filter(|from| *from <= next(settled))?;
        let newer = self.old.iter().chain(&self.young).filter(|(_, last)| **last > settled);
        let mut found: Vec<_> = newer.map(|(conversation, _)| *conversation).collect();
        found.sort_unstable();
        found.dedup();
        Some(found)
    }
}

fn next(id: MessageId) -> MessageId {
    MessageId(id.0.saturating_add(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn conversation(number: u64) -> ConversationId {
        ConversationId(u128::from(number).to_be_bytes())
    }

    #[test]
    fn nothing_is_known_of_the_time_before_the_record() {
        let mut recent = Recent::default();
        assert_eq!(recent.since(MessageId(100)), None);
        recent.event(conversation(1), MessageId(50));
        recent.begin(MessageId(10));
        assert_eq!((recent.since(MessageId(48)), recent.since(MessageId(49))), (None, Some(vec![conversation(1)])));
        let idle = Recent::after(MessageId(70));
        assert_eq!((idle.since(MessageId(69)), idle.since(MessageId(70))), (None, Some(Vec::new())));
    }

    #[test]
    fn a_full_record_answers_completely_or_not_at_all() {
        let mut recent = Recent::after(MessageId(0));
        let generation = GENERATION as u64;
        let last = 2 * generation + 10;
        for number in 1..=last {
            recent.event(conversation(number), MessageId(number));
        }
        assert!(recent.young.len() + recent.old.len() <= CONVERSATIONS);
        assert_eq!(recent.since(MessageId(generation - 1)), None);
        assert_eq!(recent.since(MessageId(generation)), Some((generation + 1..=last).map(conversation).collect()));
    }
}
