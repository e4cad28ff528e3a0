//! Chooses the conversations that have a stream of their own, up to the server's limit. Those with
//! unsent posts come first, then those that the app has open. Of these, conversations with missing
//! events come first, then the last used ones. Encrypted conversations that the app does not show
//! come last.

use std::collections::BTreeMap;

use rove_protocol::ids::ConversationId;

#[derive(Debug, Clone, Copy, Default)]
struct Want {
    handles: u32,
    unsent: bool,
    behind: bool,
    follows_keys: bool,
    used: u64,
}

#[derive(Debug, Clone, Default)]
pub struct Streams {
    wants: BTreeMap<ConversationId, Want>,
    clock: u64,
    /// How many conversations follow their keys.
    following: usize,
}

impl Streams {
    /// Notes that the app has opened a conversation. It may do so several times.
    pub fn opened(&mut self, id: ConversationId) {
        self.clock += 1;
        let want = self.wants.entry(id).or_default();
        want.handles += 1;
        want.used = self.clock;
    }

    /// Reverses one [`Streams::opened`].
    pub fn dropped(&mut self, id: ConversationId) {
        if let Some(want) = self.wants.get_mut(&id) {
            want.handles = want.handles.saturating_sub(1);
            self.forget_unwanted(id);
        }
    }

    pub fn used(&mut self, id: ConversationId) {
        self.clock += 1;
        if let Some(want) = self.wants.get_mut(&id) {
            want.used = self.clock;
        }
    }

    /// Sets whether a conversation has unsent posts. Returns whether this is new.
    pub fn set_unsent(&mut self, id: ConversationId, unsent: bool) -> bool {
        if self.wants.get(&id).is_some_and(|want| want.unsent) == unsent {
            return false;
        }
        self.wants.entry(id).or_default().unsent = unsent;
        self.forget_unwanted(id);
        true
    }

    /// Sets whether events of a conversation are missing. Returns whether the selection may change.
    pub fn set_behind(&mut self, id: ConversationId, behind: bool) -> bool {
        self.wants.get_mut(&id).is_some_and(|want| std::mem::replace(&mut want.behind, behind) != behind)
    }

    /// Sets whether an encrypted conversation has to be read or to commit. Returns whether this is
    /// new.
    pub fn set_follows_keys(&mut self, id: ConversationId, follows: bool) -> bool {
        if self.wants.get(&id).is_some_and(|want| want.follows_keys) == follows {
            return false;
        }
        self.wants.entry(id).or_default().follows_keys = follows;
        self.following = if follows { self.following + 1 } else { self.following - 1 };
        self.forget_unwanted(id);
        true
    }

    /// Returns whether any encrypted conversation has to be read or to commit.
    pub fn follows_keys(&self) -> bool {
        self.following > 0
    }

    fn forget_unwanted(&mut self, id: ConversationId) {
        if self.wants.get(&id).is_some_and(|want| want.handles == 0 && !want.unsent && !want.follows_keys) {
            self.wants.remove(&id);
        }
    }

    pub fn selection(&self, limit: usize) -> Vec<ConversationId> {
        let mut wanted: Vec<_> = self.wants.iter().collect();
        wanted.sort_by_key(|(_, want)| std::cmp::Reverse((want.unsent, want.handles > 0, want.behind, want.used)));
        wanted.into_iter().take(limit).map(|(id, _)| *id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: u8) -> ConversationId {
        ConversationId([number; 16])
    }

    #[test]
    fn of_forty_open_conversations_the_32_last_used_have_streams() {
        let mut streams = Streams::default();
        for number in 0..40 {
            streams.opened(id(number));
        }
        streams.used(id(0));
        let selection = streams.selection(32);
        assert_eq!(selection.len(), 32);
        assert!(selection.contains(&id(0)) && selection.contains(&id(39)));
        assert!(!selection.contains(&id(8)) && selection.contains(&id(9)));
    }

    #[test]
    fn conversations_with_unsent_posts_come_first() {
        let mut streams = Streams::default();
        streams.set_unsent(id(99), true);
        for number in 0..40 {
            streams.opened(id(number));
        }
        assert!(streams.selection(32).contains(&id(99)));
        streams.set_unsent(id(99), false);
        assert!(!streams.selection(32).contains(&id(99)));
    }

    #[test]
    fn an_open_conversation_has_a_stream_while_events_are_missing() {
        let mut streams = Streams::default();
        streams.opened(id(1));
        streams.opened(id(2));
        assert!(streams.set_behind(id(1), true) && !streams.set_behind(id(3), true));
        assert_eq!(streams.selection(1), [id(1)]);
        assert!(streams.set_behind(id(1), false));
        assert_eq!(streams.selection(1), [id(2)]);
    }

    #[test]
    fn a_stream_is_needed_until_the_last_handle_is_dropped() {
        let mut streams = Streams::default();
        streams.opened(id(1));
        streams.opened(id(1));
        streams.dropped(id(1));
        assert_eq!(streams.selection(32), [id(1)]);
        streams.dropped(id(1));
        assert_eq!(streams.selection(32), []);
    }
}
