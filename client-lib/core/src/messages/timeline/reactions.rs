//! The reactions to one message: a bounded set for each account (ROVE-6.8-18).
//!
//! The readers keep this bound, because a server cannot compare encrypted reactions. Only the
//! newest events of an account count, and an erased one keeps its place among them. So the result
//! depends neither on the order of arrival, nor on which texts a store has erased already.

use std::collections::BinaryHeap;

use rove_protocol::ids::{AccountId, Seq};
use rove_protocol::limits;
use rove_protocol::message::Event;
use rove_protocol::registry::{ContentType, EventKind};

use super::{TimelineItem, is_understood};
use crate::encryption::{Protection, is_meant_for};
use crate::outbox::{Delivery, Pending};

/// Limit of the accounts: the largest group, and as many former members. Later ones do not count.
pub(super) const ACCOUNTS: usize = 2 * limits::MEMBERS as usize;

#[derive(Debug, Clone)]
enum ReactionEffect {
    Adds(String),
    RemovesEarlier,
    /// The reaction is erased or invalid.
    Nothing,
}

impl ReactionEffect {
    fn of(body: &[u8]) -> Self {
        match std::str::from_utf8(body).map(rove_text::emoji) {
            Ok(text) if text.is_empty() => Self::RemovesEarlier,
            Ok(text) => Self::Adds(text),
            Err(_) => Self::Nothing,
        }
    }
}

/// The reactions of one account that count, ascending by seq.
#[derive(Debug, Clone, Default)]
struct AccountReactions(Vec<(Seq, ReactionEffect)>);

impl AccountReactions {
    /// Returns the seqs that no longer count. A repeat can only erase a text.
    fn insert(&mut self, seq: Seq, effect: ReactionEffect) -> Vec<Seq> {
        let at = self.0.partition_point(|(other, _)| *other < seq);
        if self.0.get(at).is_none_or(|(other, _)| *other != seq) {
            // Most accounts have one reaction.
            self.0.reserve_exact(1);
            self.0.insert(at, (seq, effect));
        } else if let (ReactionEffect::Adds(_), ReactionEffect::Nothing) = (&self.0[at].1, &effect) {
            self.0[at].1 = effect;
        }
        let removed = self.0.iter().rposition(|(_, effect)| matches!(effect, ReactionEffect::RemovesEarlier));
        let surplus = self.0.len().saturating_sub(limits::ACCOUNT_REACTIONS);
        self.0.drain(..surplus.max(removed.unwrap_or(0))).map(|(seq, _)| seq).collect()
    }

    /// Returns each text once, with its first seq.
    fn texts(&self) -> impl Iterator<Item = (Seq, &String)> {
        let all = self.0.iter().filter_map(|(seq, effect)| match effect {
            ReactionEffect::Adds(text) => Some((*seq, text)),
            ReactionEffect::RemovesEarlier | ReactionEffect::Nothing => None,
        });
        all.clone().filter(move |(seq, text)| !all.clone().any(|(earlier, other)| earlier < *seq && other == *text))
    }
}

/// Ascending by account. A map would add several kB to the wasm.
#[derive(Debug, Default)]
pub(crate) struct MessageReactions(Vec<(AccountId, AccountReactions)>);

impl MessageReactions {
    /// Adds an event that annotates `message`. Returns the seqs that are no longer kept.
    pub(crate) fn add(&mut self, event: &Event, message: &Event) -> Vec<Seq> {
        let has_room = self.0.len() < ACCOUNTS || self.has(event.author);
        if event.kind != EventKind::Reaction || event.refers_to != message.seq || !has_room {
            return vec![event.seq];
        }
        // Older servers accept larger ones.
        let fits = event.body.is_empty() || event.kind.row().fits(&event.body, &event.mentions, &event.extensions);
        let counts =
            fits && event.content_type != ContentType::Erased && is_understood(event) && is_meant_for(event, message);
        // A reaction has no place for the mark of other keys than the verified ones.
        let is_doubted = Protection::of(event) == Protection::Unverified;
        let effect = if counts && !is_doubted { ReactionEffect::of(&event.body) } else { ReactionEffect::Nothing };
        let at = self.index_of(event.author).unwrap_or_else(|at| {
            self.0.insert(at, (event.author, AccountReactions::default()));
            at
        });
        self.0[at].1.insert(event.seq, effect)
    }

    fn index_of(&self, account: AccountId) -> Result<usize, usize> {
        self.0.binary_search_by_key(&account, |(author, _)| *author)
    }

    /// Erases the texts for whose seq and author `is_gone` is true. Returns whether there were any.
    pub(crate) fn erase(&mut self, is_gone: &dyn Fn(Seq, AccountId) -> bool) -> bool {
        let mut has_changed = false;
        for (author, reactions) in &mut self.0 {
            for (seq, effect) in &mut reactions.0 {
                if matches!(effect, ReactionEffect::Adds(_)) && is_gone(*seq, *author) {
                    *effect = ReactionEffect::Nothing;
                    has_changed = true;
                }
            }
        }
        has_changed
    }

    /// Forgets the events after `last`, because the log has lost them.
    pub(crate) fn truncate(&mut self, last: Seq) {
        for (_, reactions) in &mut self.0 {
            reactions.0.truncate(reactions.0.partition_point(|(seq, _)| *seq <= last));
        }
    }

    pub(crate) fn has(&self, account: AccountId) -> bool {
        self.index_of(account).is_ok()
    }

    pub(crate) fn seqs(&self) -> impl Iterator<Item = Seq> {
        self.0.iter().flat_map(|(_, reactions)| &reactions.0).map(|(seq, _)| *seq)
    }

    /// Gives the item of the message its reactions, including those in the outbox.
    pub(crate) fn show(&self, item: &mut TimelineItem, me: AccountId, outbox: &[Pending<'_>]) {
        if item.is_final() || (self.0.is_empty() && outbox.is_empty()) {
            return;
        }
        let mut own = self.index_of(me).map(|at| self.0[at].1.clone()).unwrap_or_default();
        // Queued posts follow all events of the log.
        for (seq, post) in (u64::MAX / 2..).zip(outbox) {
            let is_reaction = post.draft.kind == EventKind::Reaction && Some(post.draft.refers_to) == item.seq;
            if is_reaction && !matches!(post.delivery, Delivery::Refused(_)) {
                own.insert(Seq(seq), ReactionEffect::of(&post.draft.body));
            }
        }
        let own = (me, own);
        let mut ordered = BinaryHeap::new();
        for (author, reactions) in self.0.iter().filter(|(author, _)| *author != me).chain([&own]) {
            for (seq, text) in reactions.texts() {
                ordered.push((seq, *author, text));
            }
        }
        item.reactions =
            ordered.into_sorted_vec().into_iter().map(|(_, author, text)| (author, text.clone())).collect();
    }
}
