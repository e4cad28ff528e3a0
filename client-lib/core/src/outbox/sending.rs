//! Numbers the posts, and decides which one is sent next.

use std::collections::VecDeque;

use rove_protocol::ids::{PostNo, WriterId};
use rove_protocol::limits;
use rove_protocol::message::Post;

use super::yielding::make_way;
use super::{Change, Effects, Entry, InFlight, Item, Outbox, Privacy, Stream};

impl Outbox {
    /// Returns the writer for which to open the stream: that of the oldest unanswered post.
    pub fn open_writer(&self) -> WriterId {
        self.entries.front().map_or(self.writer, |entry| entry.item.writer)
    }

    /// Starts a stream for the writer [`Outbox::open_writer`]. `window` is the server's limit of
    /// unanswered posts.
    pub fn stream_opening(&mut self, window: usize) {
        self.window = window.clamp(1, limits::UNANSWERED_POSTS);
        self.stream = Some(Box::new(Stream {
            writer: self.open_writer(),
            is_opened: false,
            confirming: false,
            confirmed: None,
            seen_all: false,
            retracts: false,
            next: PostNo(0),
            in_flight: VecDeque::new(),
            rewinding: false,
            retry_at_ms: 0,
            quota_until_ms: None,
            refusals: 0,
        }));
    }

    /// Returns whether to send `Confirm` now. It counts as sent.
    pub fn needs_confirmation(&mut self) -> bool {
        let Some(stream) = self.stream.as_mut().filter(|stream| !stream.confirming) else { return false };
        let is_uncertain = |entry: &Entry| entry.unchecked || entry.disputed || entry.item.writer != self.writer;
        stream.confirming = !self.verified || self.entries.iter().chain(&self.waiting).any(is_uncertain);
        stream.confirming
    }

    /// Returns whether posts are queued that an earlier run may have sent.
    pub fn has_old_posts(&self) -> bool {
        self.is_unchecked()
    }

    /// Ends the stream. Unanswered posts are sent again on the next one.
    pub fn stream_lost(&mut self) {
        let Some(stream) = self.stream.take() else { return };
        for entry in self.entries.iter_mut().filter(|entry| entry.item.writer == stream.writer) {
            entry.may_arrive |= stream.in_flight.iter().any(|sent| Some(sent.number) == entry.item.number);
        }
    }

    /// Returns whether the stream has to be closed, and opened again: for another writer, or
    /// because it was only for retractions.
    pub fn wants_reopen(&self) -> bool {
        let is_outdated =
            |stream: &Stream| stream.writer != self.open_writer() || (stream.retracts && !self.only_retracts());
        self.stream.as_ref().is_some_and(|stream| stream.in_flight.is_empty() && is_outdated(stream))
    }

    /// Assigns numbers to as many posts as may be in flight. A post may be sent after its
    /// [`Change::Put`] is durable and was reported.
    pub fn number(&mut self, effects: &mut Effects) {
        if self.stream.as_deref().is_some_and(Stream::is_over_quota) {
            make_way(&mut self.entries, effects);
        }
        while let Some(index) = self.next_to_number().filter(|index| !self.lacks_seal(&self.entries[*index].item)) {
            let last = self.last_numbers.entry(self.writer).or_default();
            *last = last.next();
            let entry = &mut self.entries[index];
            (entry.item.number, entry.stored) = (Some(*last), false);
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }

    /// Returns the index of the post that gets the next number, if it may get it now.
    pub(super) fn next_to_number(&self) -> Option<usize> {
        let is_open = self.stream.as_ref().is_some_and(|stream| stream.writer == self.writer);
        if !is_open || !self.verified || self.privacy == Privacy::Unknown {
            return None;
        }
        let is_in_order = |entry: &&Entry| {
            entry.item.writer == self.writer
                && !entry.disputed
                && !entry.is_stale
                && !entry.item.draft.state.is_yielding
        };
        let mut entries = self.entries.iter().take(self.window).take_while(is_in_order);
        let index = entries.position(|entry| entry.item.number.is_none())?;
        let entry = &self.entries[index];
        if index > 0 && self.stream.as_deref().is_some_and(Stream::is_over_quota) && entry.needs_quota() {
            return None;
        }
        let is_complete = entry.item.draft.state.unresolved.is_none() && entry.item.draft.state.deferred.is_none();
        (!entry.unchecked && is_complete && !self.could_overtake(index)).then_some(index)
    }

    /// Returns the last assigned number, for [`Outbox::stored`]. The caller reads it before it
    /// writes the changes.
    pub fn numbered(&self) -> (WriterId, PostNo) {
        (self.writer, self.last_numbers.get(&self.writer).copied().unwrap_or_default())
    }

    pub fn stored(&mut self, (writer, last): (WriterId, PostNo)) {
        for entry in self.entries.iter_mut().take(self.window) {
            if entry.item.writer == writer && entry.item.number.is_some_and(|number| number <= last) {
                (entry.stored, entry.void_stored) = (true, true);
            }
        }
    }

    /// Reports that the [`Change::Put`] of this item is durable.
    pub fn item_stored(&mut self, item: &Item) {
        let is_it = |entry: &&mut Entry| {
            let here = &entry.item;
            (here.local, here.writer, here.number) == (item.local, item.writer, item.number)
        };
        if let Some(entry) = self.entries.iter_mut().find(is_it) {
            entry.stored |= item.number.is_some();
            entry.void_stored |= item.void.is_some() || (item.draft.state.is_yielding && entry.item.void.is_none());
        } else if let Some(entry) = self.waiting.iter_mut().find(|entry| entry.item.local == item.local) {
            entry.stored = true;
        }
    }

    /// Returns the next post, if one may be sent now. It counts as sent.
    pub fn next_to_send(&mut self, now_ms: u64) -> Option<Post> {
        let stream = self.stream.as_mut()?;
        stream.quota_until_ms.take_if(|until_ms| *until_ms <= now_ms);
        if stream.rewinding || now_ms < stream.retry_at_ms || stream.in_flight.len() >= self.window {
            return None;
        }
        if stream.writer != self.writer && !stream.seen_all {
            return None;
        }
        let last = stream.confirmed.map_or(PostNo(0), |(last, _)| last);
        // Whether an earlier post does not know yet if its number is its own. Then only repeats are
        // sent.
        let mut undecided = false;
        let mut first = None;
        for entry in self.entries.iter().take_while(|entry| entry.item.writer == stream.writer) {
            if entry.unchecked && !stream.seen_all {
                return None;
            }
            if entry.is_stale {
                continue;
            }
            first = first.or(entry.item.number);
            if entry.disputed {
                undecided = true;
                continue;
            }
            if !entry.stored {
                return None;
            }
            let number = entry.item.number?;
            if (undecided && number > last) || (stream.is_over_quota() && entry.needs_quota()) {
                return None;
            }
            // Still unchecked after the log was read: the server knows the number, and its answer
            // decides.
            undecided |= entry.unchecked;
            let is_void = entry.sends_void();
            if is_void && !entry.void_stored {
                // After a power failure, the next run would send the post itself.
                return None;
            }
            if number >= stream.next {
                stream.next = number.next();
                stream.in_flight.push_back(InFlight {
                    number,
                    first: first.unwrap_or(number),
                    needs_quota: entry.needs_quota(),
                });
                return Some(if is_void { entry.item.void(number) } else { entry.item.post(number) });
            }
        }
        None
    }

    /// Returns when to call [`Outbox::next_to_send`] again if nothing else happens, in
    /// milliseconds.
    pub fn retry_at_ms(&self, now_ms: u64) -> Option<u64> {
        let stream = self.stream.as_ref()?;
        let at_ms = if stream.retry_at_ms > now_ms { stream.retry_at_ms } else { stream.quota_until_ms? };
        (!stream.rewinding && at_ms > now_ms && !self.entries.is_empty()).then_some(at_ms)
    }

    /// Returns whether a post has to be sealed before it gets a number.
    pub(super) fn lacks_seal(&self, item: &Item) -> bool {
        self.privacy == Privacy::Encrypted && item.draft.kind.is_encrypted() && item.draft.state.sealed.is_none()
    }

    /// Returns whether a post stays plain, like a deletion, and follows an unanswered text. The
    /// server would accept it after it has given `WrongEpoch` to the text.
    pub(super) fn could_overtake(&self, index: usize) -> bool {
        let is_text = |entry: &Entry| entry.item.draft.kind.is_encrypted();
        self.privacy == Privacy::Encrypted && !is_text(&self.entries[index]) && self.entries.range(..index).any(is_text)
    }

    /// Appends a post. If it can be sent at once, it gets its number here, so that one transaction
    /// stores both.
    pub(super) fn push(&mut self, entry: Entry, effects: &mut Effects) {
        let local = entry.item.local;
        self.entries.push_back(entry);
        self.number(effects);
        // `number` stores the posts that it numbers.
        if let Some(entry) = self.entries.iter().rfind(|entry| entry.item.local == local)
            && entry.item.number.is_none()
        {
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }
}
