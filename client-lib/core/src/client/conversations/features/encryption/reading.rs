//! Opens the events of a log on their way to the store, and fetches what they lack.
//!
//! An event that needs a Welcome or a large commit is not taken, and neither is an unavailable
//! range, which may hide commits. The conversation drops its stream and fetches the commit. A new
//! stream then brings the event again. So no event waits in memory.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{Body as _, CommitRecord, Event, FoundCommit, FoundWelcome, Response, Unavailable};
use rove_protocol::registry::{
    ContentType, ConversationKind, ErrorCode, EventKind, Method, Setting, UnavailableReason,
};

use super::Encryption;
use super::asking::{Fetch, Goal};
use super::streams::keyring_for;
use super::verifications::take_record;
use crate::client::conversations::base::Base;
use crate::client::conversations::table::{Conversation, timer, witness};
use crate::client::io::Io;
use crate::clock::AGREE_MS;
use crate::conversation::consent::Standing;
use crate::encryption::{Committed, EncryptionNotice, Keyring, Protection, Reading, is_plain_text, unreadable};
use crate::event_facts::received;
use crate::messages::timeline;

impl Encryption {
    /// Returns the event that the store gets for the one after the cursor. `None` if that has to
    /// wait for a fetch.
    pub(crate) fn open_event(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        event: Event,
    ) -> Option<Event> {
        if event.kind == EventKind::Commit {
            let was_encrypted = base.table.get_or_add(id).is_encrypted();
            base.table.edit(id).row.settings.set(Setting::Encrypted.to(&true));
            base.table.set_encrypted(id, true);
            if !was_encrypted {
                witness::switched(&mut base.table, id);
            }
        }
        if !base.table.opens(id) {
            return Some(witness::without_keys(&mut base.table, id, event));
        }
        let may_be_invitation = base.table.keyring()?.audiences.get(&id).is_some_and(|it| it.awaits_invitation);
        if event.kind == EventKind::Commit && may_be_invitation && self.awaits_actions(io, base, id) {
            return None;
        }
        let event = received(event);
        if is_plain_text(&event) && witness::forbids_plain(&base.table, id, event.seq) {
            return Some(unreadable(&event, None));
        }
        base.exchange.correct_time(io, event.time_ms);
        let me = base.table.me().account;
        let now_ms = base.exchange.time_ms(io);
        let is_own = event.author == me && event.content_type == ContentType::Mls;
        let own = if is_own { base.table.get(id).and_then(|conv| conv.outbox.plain_post_of(&event)) } else { None };
        let is_sender = own.is_some();
        let timer_s = base.table.get(id).and_then(timer::seconds);
        let keyring = keyring_for(io, base, id)?;
        let epoch = keyring.epoch(id);
        let reading = keyring.read(id, &event, own, now_ms, timer_s);
        if keyring.epoch(id) != epoch {
            self.epoch_changed(io, base, id);
        }
        match reading {
            Reading::Unchanged => Some(event),
            Reading::Stores(mut opened) => {
                if is_sender && opened.kind == EventKind::Message && opened.time_ms.abs_diff(now_ms) > AGREE_MS {
                    let written_ms = queued_ms(base, id, &opened);
                    base.table.keyring_mut()?.group(id).notes.check_own(&mut opened, written_ms, io.wall_ms(), now_ms);
                }
                if opened.expires_ms().is_some() {
                    let start_ms = if is_sender { own_timer_start_ms(io, base, id, &opened) } else { opened.time_ms };
                    // A later start would show the message for longer than its timer.
                    opened.time_ms = start_ms.min(io.clock.hidden_ms().max(now_ms).max(event.time_ms));
                }
                request_noted_names(io, base, &opened);
                if Protection::of(&opened) == Protection::Unverified {
                    self.sharing.ask_soon(io);
                }
                Some(opened)
            }
            Reading::Fetches => {
                self.begin_fetch(io, base, id, Goal::Commits(event.seq));
                None
            }
        }
    }

    /// Asks once for the user's actions on other devices, which may explain the next event.
    /// Returns whether the log has to wait for the answer.
    fn awaits_actions(&mut self, io: &mut Io, base: &mut Base, id: ConversationId) -> bool {
        let awaits = base.exchange.session().is_some()
            && base.table.keyring().is_some_and(Keyring::has_keys)
            && self.actions_asked.get(&id) != base.table.get(id).map(|conv| &conv.row.held.cursor);
        if awaits {
            self.begin_fetch(io, base, id, Goal::Actions);
        }
        awaits
    }

    /// Returns whether the range after the cursor has to wait for the commits that it hides.
    pub(crate) fn hides_commits(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        range: &Unavailable,
    ) -> bool {
        if base.table.opens(id) && may_hide_block(base, id, range) && self.awaits_actions(io, base, id) {
            return true;
        }
        let is_unread = |keyring: &Keyring| keyring.has_keys() && keyring.followed(id) < range.to;
        let hides = base.table.opens(id)
            && range.reason != UnavailableReason::NotMember
            && base.table.keyring().is_some_and(is_unread);
        if hides {
            self.begin_fetch(io, base, id, Goal::Commits(range.to));
        }
        hides
    }

    /// Asks where to begin a long log. Returns whether the stream has to wait for the answer.
    pub(crate) fn seeks_welcome(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, head: Seq) -> bool {
        let seeks = base.table.keyring().is_some_and(|keyring| head.0 > keyring.rules.short_log)
            && base.table.get(id).is_some_and(Conversation::may_start_anywhere)
            && !self.started.contains(&id);
        if seeks {
            self.begin_fetch(io, base, id, Goal::Start);
        }
        seeks
    }

    pub(super) fn fetch_answered(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        number: u64,
        response: &Response,
    ) {
        if self.fetches.get(&id).is_none_or(|fetch| fetch.number != number) {
            return;
        }
        let Some(fetch) = self.fetches.remove(&id) else { return };
        let body = (response.code == ErrorCode::None).then(|| response.body.clone());
        if fetch.cursor != base.table.get_or_add(id).row.held.cursor || base.exchange.doubts.has(id) {
            return base.exchange.subscriptions.wake(io, id);
        }
        let is_taken = match fetch.goal {
            Goal::Actions => {
                take_record(io, base, response);
                self.actions_asked.insert(id, fetch.cursor);
                Some(())
            }
            Goal::Start => body
                .and_then(|body| FoundWelcome::decode_body(body).ok())
                .map(|found| self.begin_at(io, base, id, found)),
            _ => body
                .and_then(|body| FoundCommit::decode_body(body).ok())
                .and_then(|found| self.commit_found(io, base, id, fetch, &found)),
        };
        if is_taken.is_none() {
            // The next stream asks again, after its backoff.
            self.rest(io, base, id, 0);
        } else if !self.holds_stream(id) {
            base.exchange.subscriptions.open_now(id);
        }
        base.table.store_row(io, id);
    }

    /// Moves the empty range of a conversation to the Welcome of this device, or else to the head.
    fn begin_at(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, found: FoundWelcome) {
        self.started.insert(id);
        // Any commit may welcome a former device.
        let has_former = base.table.keyring().is_some_and(Keyring::has_former_devices);
        let welcome = if has_former { found.first } else { found.welcome };
        let last = if welcome > Seq(0) { Seq(welcome.0 - 1) } else { found.head };
        let skips = Seq(0) < found.first && found.first <= last;
        let start = Seq(if skips { found.first.0 - 1 } else { last.0.saturating_sub(base.table.initial_events()) });
        let conv = base.table.edit(id);
        conv.row.held.raise_head(found.head.max(start));
        if !conv.may_start_anywhere() {
            return;
        }
        (conv.row.held.floor, conv.row.held.cursor) = (start, start);
        if let Some(keyring) = base.table.keyring_mut()
            && skips
        {
            keyring.skip(id, found.first, last);
            base.table.append_unavailable(
                io,
                id,
                &Unavailable { from: found.first, to: last, reason: UnavailableReason::BeforeDevice },
            );
        }
    }

    /// Handles a part of a commit's record. Returns `None` if the answer is useless.
    fn commit_found(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        mut fetch: Fetch,
        found: &FoundCommit,
    ) -> Option<()> {
        let now_ms = base.exchange.time_ms(io);
        let keyring = keyring_for(io, base, id)?;
        let epoch = keyring.epoch(id);
        match fetch.goal {
            Goal::Commits(until) if found.seq == Seq(0) => keyring.group(id).pass(until),
            Goal::Epoch(newest) if found.seq == Seq(0) => keyring.jump_to(id, newest),
            Goal::Commits(until) if found.seq > until => return None,
            _ if found.seq <= fetch.cursor.max(keyring.followed(id)) || found.bytes.is_empty() => return None,
            _ => {
                fetch.record.extend_from_slice(&found.bytes);
                if fetch.record.len() < found.size as usize {
                    self.continue_fetch(base, id, fetch);
                    return Some(());
                }
                let record = CommitRecord::decode_body(Bytes::from(std::mem::take(&mut fetch.record))).ok();
                let is_welcome = record.as_ref().is_some_and(|record| !record.welcome.is_empty());
                let is_for_former = record.as_ref().is_some_and(|record| keyring.welcomes_former(id, &record.info));
                if is_for_former && !is_welcome && fetch.method == Method::FetchCommit {
                    self.continue_fetch(base, id, Fetch { method: Method::FetchWelcome, ..fetch });
                    return Some(());
                }
                fetch.method = Method::FetchCommit;
                let FoundCommit { seq, message_id, author, device, .. } = *found;
                if message_id.0 == epoch {
                    keyring.group(id).pass(seq);
                } else {
                    keyring.apply(id, &Committed { seq, message_id, author, device, record }, now_ms);
                }
                if is_welcome {
                    self.check_keys_soon(io);
                }
                if matches!(fetch.goal, Goal::Commits(until) if seq < until) {
                    self.continue_fetch(base, id, fetch);
                }
            }
        }
        self.epoch_changed(io, base, id);
        Some(())
    }

    /// Handles the loss of a conversation's events after `common`.
    pub(super) fn keys_outlived_log(&mut self, base: &mut Base, id: ConversationId, common: Seq) {
        if let Some(keyring) = base.table.keyring_mut() {
            keyring.log_replaced(id, common);
            self.fetches.remove(&id);
            self.works.remove(&id);
            self.started.remove(&id);
            self.target.forget();
        }
    }
}

fn is_blocked(conv: &Conversation) -> bool {
    matches!(conv.row.standing, Standing::Blocked(_))
}

/// Returns whether a block that has ended may be the reason for a range.
fn may_hide_block(base: &Base, id: ConversationId, range: &Unavailable) -> bool {
    range.reason == UnavailableReason::Hidden
        && base.table.get(id).is_some_and(|conv| conv.row.kind == ConversationKind::Direct && !is_blocked(conv))
}

/// Handles a range that the log has got.
pub(super) fn range_passed(base: &mut Base, id: ConversationId, range: timeline::UnavailableRange) -> Option<()> {
    let conv = base.table.get(id).filter(|conv| conv.is_encrypted())?;
    let is_blocked = conv.row.kind == ConversationKind::Direct && is_blocked(conv);
    base.table.keyring_mut().filter(|keyring| keyring.has_keys())?.range_passed(
        id,
        range.from,
        range.reason,
        is_blocked,
    );
    Some(())
}

/// Returns when the post of an own event was queued, by the device's clock.
fn queued_ms(base: &Base, id: ConversationId, event: &Event) -> u64 {
    let pending = base.table.get(id).map(|conv| conv.outbox.pending()).unwrap_or_default();
    pending.iter().find(|post| post.tag == event.extensions.tag()).map_or(event.time_ms, |post| post.created_ms)
}

/// Returns when the timer of an own post starts. The server may have stopped its clock, or may date
/// the post before it was written.
fn own_timer_start_ms(io: &Io, base: &Base, id: ConversationId, event: &Event) -> u64 {
    let confirmed_ms = io.clock.confirmed_ms();
    if confirmed_ms > base.exchange.time_ms(io).saturating_add(AGREE_MS) {
        return io.clock.hidden_ms();
    }
    let written_ms = queued_ms(base, id, event);
    let later = event.time_ms.saturating_add(AGREE_MS)..confirmed_ms.saturating_add(AGREE_MS);
    if later.contains(&written_ms) { written_ms } else { event.time_ms }
}

/// Appends the range after the cursor up to the notice about the commits that it hides, if any.
pub(crate) fn show_hidden_commits(io: &mut Io, base: &mut Base, id: ConversationId, range: &Unavailable) {
    let now_ms = base.exchange.time_ms(io);
    let Some(notice) = base.table.keyring_mut().and_then(|keyring| keyring.notice_in(id, range, now_ms)) else {
        return;
    };
    if range.from < notice.seq {
        base.table.append_unavailable(io, id, &Unavailable { to: Seq(notice.seq.0 - 1), ..*range });
    }
    request_noted_names(io, base, &notice);
    base.table.append(io, id, notice, None);
}

fn request_noted_names(io: &Io, base: &mut Base, event: &Event) {
    if event.content_type == ContentType::Notice {
        let notice = timeline::line(event, base.table.me().account).notice();
        for account in notice.iter().flat_map(EncryptionNotice::accounts) {
            base.table.profiles_mut().request_name(io, account);
        }
    }
}
