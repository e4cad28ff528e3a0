//! Handles the server's answers: `Opened`, `Posted` and `Refused`.

use std::collections::VecDeque;

use rove_protocol::backoff::Backoff;
use rove_protocol::ids::{PostNo, Seq, WriterId};
use rove_protocol::message::{Posted, Refused};
use rove_protocol::registry::ErrorCode;

use super::{Change, Effects, Entry, InFlight, Outbox, Outcome};

/// The shortest wait after a temporary refusal, in addition to the server's advice. It doubles with
/// each refusal, up to the cap.
const RETRY_BASE_MS: u64 = 100;
/// 10 s: a server that cannot work gets only a few retries a minute, and a user waits for seconds,
/// not for minutes.
const RETRY_CAP_MS: u64 = 10_000;
/// The cap after `Busy`. 1 s: the time that a full queue of the server lasts. With longer waits, the
/// server would have room while the posts stay on their devices.
const BUSY_CAP_MS: u64 = 1_000;
/// The refusals in a row to which that cap applies: half a minute.
const BUSY_REFUSALS: u32 = 32;

/// Returns the wait after the last of these temporary refusals in a row, in addition to the server's
/// advice. `random` is any uniformly distributed number.
pub fn backoff_ms(code: ErrorCode, refusals: u32, random: u64) -> u64 {
    let cap_ms = if code == ErrorCode::Busy && refusals <= BUSY_REFUSALS { BUSY_CAP_MS } else { RETRY_CAP_MS };
    let half = Backoff::new(RETRY_BASE_MS, cap_ms).delay(refusals) / 2;
    half + random % half
}

fn is_permanent(code: ErrorCode) -> bool {
    [
        ErrorCode::Malformed,
        ErrorCode::CriticalExtension,
        ErrorCode::Unsupported,
        ErrorCode::InvalidArgument,
        ErrorCode::NotFound,
        ErrorCode::Forbidden,
        ErrorCode::BodyTooLarge,
    ]
    .contains(&code)
}

fn dispute_all(entries: &mut VecDeque<Entry>, writer: Option<WriterId>) {
    for entry in entries {
        if Some(entry.item.writer) == writer && entry.item.number.is_some() {
            entry.disputed = true;
        }
    }
}

impl Outbox {
    /// Handles `Opened`. Its numbers prove nothing, because the server's replica may lag.
    pub fn stream_opened(&mut self) {
        if let Some(stream) = &mut self.stream {
            stream.is_opened = true;
        }
    }

    /// Handles `Confirmed`. `last` is the writer's last number at the server, and `head` the last
    /// seq of the log, both from a linearizable read.
    pub fn confirmed(&mut self, last: PostNo, head: Seq, effects: &mut Effects) {
        let Some(stream) = &mut self.stream else { return };
        stream.confirmed = Some((last, head));
        if stream.writer != self.writer {
            return;
        }
        self.verified = last <= self.last_numbers.get(&self.writer).copied().unwrap_or_default();
        effects.needs_writer |= !self.verified;
    }

    pub fn posted(&mut self, posted: &Posted, effects: &mut Effects) {
        self.take_in_flight(posted.post_no);
        // Also if the event has come first, and the post has left the outbox.
        if let Some(stream) = &mut self.stream {
            stream.refusals = 0;
        }
        if let Some(index) = self.index_of(posted.post_no) {
            self.accept(index, posted, effects);
        }
        self.settle(effects);
    }

    fn accept(&mut self, index: usize, posted: &Posted, effects: &mut Effects) {
        let outcome = Outcome::Posted { seq: posted.seq, message_id: posted.message_id, time_ms: posted.time_ms };
        self.resolve(index, outcome, effects);
    }

    /// Stores the reason of the backend's moderation with its post. [`Outbox::refused`] follows.
    pub(crate) fn note_moderation(&mut self, refused: &Refused, reason: String, effects: &mut Effects) {
        if let Some(entry) = self.index_of(refused.post_no).and_then(|index| self.entries.get_mut(index))
            && refused.code == ErrorCode::Forbidden
            && entry.item.void.is_none()
        {
            entry.item.draft.state.moderation = Some(reason.into());
            effects.changes.push(Change::Put(entry.item.clone()));
        }
    }

    /// Handles `Refused`. `random` is any uniformly distributed number.
    pub fn refused(&mut self, refused: &Refused, now_ms: u64, random: u64, effects: &mut Effects) {
        self.handle_refused(refused, now_ms, random, effects);
        self.settle(effects);
    }

    fn handle_refused(&mut self, refused: &Refused, now_ms: u64, random: u64, effects: &mut Effects) {
        // True if another post of the same flight was refused before: both count as one refusal.
        let follows = self.stream.as_ref().is_some_and(|stream| stream.rewinding);
        let answered = self.take_in_flight(refused.post_no);
        let index = self.index_of(refused.post_no);
        let code = refused.code;
        if code == ErrorCode::PostNoReused || code == ErrorCode::WriterTaken {
            let Some(entry) = index.and_then(|index| self.entries.get_mut(index)) else { return };
            if entry.sends_void() && code == ErrorCode::PostNoReused {
                // The void probably came too late, and the server has the post itself under this
                // number. To send the post again is a repeat, which appends nothing.
                entry.as_it_was = true;
                self.rewind(now_ms);
                return;
            }
            entry.disputed = true;
            self.request_writer(effects);
            return;
        }
        if refused.consumed {
            if let Some(index) = index {
                let item = &self.entries[index].item;
                let has_yielded = code == ErrorCode::Cancelled && item.void.is_none() && item.draft.state.is_yielding;
                let code = item.void.unwrap_or(code);
                if code == ErrorCode::WrongEpoch || has_yielded {
                    let entry = &mut self.entries[index];
                    (entry.is_stale, entry.unchecked) = (true, false);
                } else if !self.upload_again(index, code, effects) {
                    self.resolve(index, Outcome::Refused(code), effects);
                }
            }
            return;
        }
        if code == ErrorCode::Gap {
            if answered.is_some_and(|sent| refused.expected < sent.first) {
                // The client had the answer for the expected number when it sent this post, and the
                // server has lost that number since. So this post can never follow. An answer that
                // came later proves nothing: that post may have entered the log after this refusal,
                // through an earlier node or leader.
                dispute_all(&mut self.entries, self.stream.as_ref().map(|stream| stream.writer));
                self.request_writer(effects);
            } else {
                self.rewind(now_ms);
            }
            return;
        }
        if let Some(index) = index {
            // The node may have passed the post on before it gave up.
            self.entries[index].may_arrive = true;
        }
        if let Some((sent, stream)) = answered.zip(self.stream.as_mut())
            && stream.note_quota(sent, refused, now_ms, random)
        {
            self.rewind(now_ms);
            return;
        }
        let mut wait_ms = u64::from(refused.retry_after_ms);
        match index {
            Some(index) if is_permanent(code) && self.entries[index].item.void.is_none() => {
                self.give_up(index, code, effects);
            }
            _ => {
                let refusals = self.stream.as_mut().map_or(0, |stream| {
                    stream.refusals = stream.refusals.saturating_add(u32::from(!follows)).max(1);
                    stream.refusals
                });
                wait_ms = wait_ms.saturating_add(backoff_ms(code, refusals, random));
            }
        }
        self.rewind(now_ms.saturating_add(wait_ms));
    }

    /// Removes an answered post from the posts in flight, and returns how it was sent.
    fn take_in_flight(&mut self, number: PostNo) -> Option<InFlight> {
        let stream = self.stream.as_mut()?;
        let index = stream.in_flight.iter().position(|sent| sent.number == number)?;
        let sent = stream.in_flight.remove(index);
        if stream.rewinding && stream.in_flight.is_empty() {
            stream.rewinding = false;
            stream.next = PostNo(0);
        }
        sent
    }

    fn index_of(&self, number: PostNo) -> Option<usize> {
        let writer = self.stream.as_ref()?.writer;
        self.entries.iter().position(|entry| entry.item.writer == writer && entry.item.number == Some(number))
    }

    /// Sends all unanswered posts again, once those in flight are answered, but not before
    /// `not_before_ms`.
    fn rewind(&mut self, not_before_ms: u64) {
        let Some(stream) = &mut self.stream else { return };
        stream.retry_at_ms = stream.retry_at_ms.max(not_before_ms);
        stream.rewinding = !stream.in_flight.is_empty();
        stream.next = PostNo(0);
    }
}
