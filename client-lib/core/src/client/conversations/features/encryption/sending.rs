//! Seals the posts of a conversation, and makes the commit that they need first.
//!
//! The steps are: read the roster, claim the packages of new leaves, store the commit, send it, and
//! wait for its event. A commit of another device ends the work, and it begins again. Like posts,
//! commits wait for `Confirmed`, so a restored store makes none with its old leaf.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    Body as _, ChangeSettings, ClaimKeys, ClaimedKey, ClaimedKeys, CommitPart, ConversationInfo, DeviceRef, Event,
    GetConversation, GetRoster, Post, Response, Roster,
};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, Setting};

use super::asking::{Goal, ask_for};
use super::streams::{keyring_for, may_commit_unasked};
use super::{Encryption, REFUSED_MS};
use crate::client::Query;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Job, is_overload, overload_ms};
use crate::client::conversations::features::feeds::Feeds;
use crate::client::conversations::features::loader::{Handle, Load, Loader};
use crate::client::conversations::table::{timer, view};
use crate::client::io::Io;
use crate::encryption::{Draw, EncryptionStatus, IS_BUILT, Plan, Protection, needs_target};
use crate::outbox::{Effects, LocalId, Outcome};
use crate::risk::Risk;

const NEW_READER: &str = "This group has a new reader, whom you have not verified like the others.";
/// Limit of the leaves of a roster.
const LEAVES: usize = limits::ENCRYPTED_MEMBERS as usize * limits::LEAVES;

#[derive(Debug)]
pub(super) struct Work {
    number: u64,
    step: Step,
}

#[derive(Debug)]
enum Step {
    /// The pages so far.
    Roster(Option<Roster>),
    /// The device asks for the members, because the roster lacks some.
    Members(Roster),
    /// The log has a newer epoch. The device reads up to this seq first.
    Reading(Seq),
    Claiming {
        draw: Draw,
        unanswered: usize,
        claimed_ms: u64,
        keys: Vec<ClaimedKey>,
    },
    Storing,
    /// This many parts have no answer.
    Sending(usize),
    /// The server has lost the switch of a direct conversation, and is asked for it again.
    Switching,
    /// Nothing happens until this time, or until the next epoch.
    Resting(u64),
}

/// The message that the next edit or reaction refers to. One is read from the store at a time.
#[derive(Debug, Default)]
pub(super) struct Target {
    read: Handle<(ConversationId, Seq, Meant)>,
    known: Option<(ConversationId, Seq, Meant)>,
}

/// The tag and the expiry of the message that a post changes.
#[derive(Debug, Clone, Copy, Default)]
struct Meant {
    tag: Option<PostTag>,
    expires_s: Option<u64>,
}

impl Meant {
    fn of(message: &Event) -> Self {
        Self { tag: message.extensions.tag(), expires_s: message.extensions.expires_s() }
    }
}

impl Target {
    pub(super) fn forget(&mut self) {
        self.known = None;
        self.read.take();
    }
}

async fn read_target(mut load: Load, id: ConversationId, seq: Seq) -> (ConversationId, Seq, Meant) {
    let rows = load.read(id, Query::After(Seq(seq.0 - 1), 1)).await.unwrap_or_default();
    let events = view::stored_events(&load.base.table, id, rows).unwrap_or_default();
    let meant = events.iter().find(|stored| stored.seq == seq).map(|stored| Meant::of(&stored.event));
    load.base.exchange.subscriptions.touch_all();
    (id, seq, meant.unwrap_or_default())
}

impl Encryption {
    /// Seals the posts that get the next numbers, or prepares that.
    pub(crate) fn commit_and_seal(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        feeds: &Feeds,
        loader: &mut Loader,
        id: ConversationId,
    ) {
        match base.table.encryption_status() {
            _ if !base.table.get_or_add(id).is_encrypted() => {}
            EncryptionStatus::On => {
                self.seal_posts(io, base, feeds, loader, id);
                self.advance_work(io, base, id);
            }
            status if status.obstacle().is_none() || self.keys.has_calls() => {}
            _ => refuse_unsealed(io, base, id, ErrorCode::NoKeys),
        }
    }

    fn seal_posts(&mut self, io: &mut Io, base: &mut Base, feeds: &Feeds, loader: &mut Loader, id: ConversationId) {
        let now_ms = base.exchange.time_ms(io);
        let mut effects = Effects::default();
        // A wrong clock of the device must not pass for the server's.
        let server_ms = if base.exchange.session().is_some() { now_ms } else { io.clock.confirmed_ms() };
        base.table.outbox(id).number(&mut effects);
        while let Some((local, post)) = base.table.outbox(id).next_to_seal() {
            let epoch = base.table.keyring().map(|keyring| keyring.epoch(id));
            if epoch.is_some_and(|epoch| base.table.outbox(id).has_other_epoch(epoch)) {
                break;
            }
            let conv = base.table.get_or_add(id);
            let timer_s = if post.kind == EventKind::Message { timer::seconds(conv) } else { None };
            // An event that the device has not read may end the timer.
            if (timer_s.is_some() && !conv.row.held.is_up_to_date()) || self.sharing.holds_posts(base) {
                break;
            }
            let Some(keyring) = keyring_for(io, base, id) else { break };
            if !keyring.may_seal(id, now_ms) {
                // An identity may have changed.
                if !keyring.must_compare(id, now_ms) {
                    if keyring.hold_post(id) {
                        base.table.report_held(io, id, local, &Risk::NewReader.error(NEW_READER));
                    }
                    base.table.show_list_again();
                    self.sharing.ask_soon(io);
                }
                break;
            }
            let Ok(meant) = self.target_of(base, feeds, loader, id, &post) else { break };
            let post = base.table.outbox(id).limit_lifetime(post, timer_s.or(meant.expires_s));
            let Some((epoch, body)) =
                base.table.keyring_mut().and_then(|keyring| keyring.seal(id, local.0, &post, meant.tag, server_ms))
            else {
                break;
            };
            base.table.outbox(id).seal(epoch, &body, meant.tag, &mut effects);
            self.backoff.sealed(id, io.now_ms());
        }
        if effects != Effects::default() {
            base.table.outbox_effects(io, id, effects);
        }
    }

    /// Looks up the message that a post changes. Fails until its event has arrived, and until the
    /// store has answered.
    fn target_of(
        &mut self,
        base: &Base,
        feeds: &Feeds,
        loader: &mut Loader,
        id: ConversationId,
        post: &Post,
    ) -> Result<Meant, ()> {
        let seq = post.refers_to;
        if !needs_target(post.kind) || seq == Seq(0) {
            return Ok(Meant::default());
        }
        let last = base.table.get(id).and_then(|conv| conv.last.as_ref()).filter(|last| last.seq == seq);
        if let Some(message) = feeds.shown_event(id, seq).or(last) {
            return Ok(Meant::of(message));
        }
        if base.table.get(id).is_some_and(|conv| conv.awaits_event(seq)) {
            return Err(());
        }
        let target = &mut self.target;
        if let Some((.., meant)) = target.known.filter(|known| (known.0, known.1) == (id, seq)) {
            return Ok(meant);
        }
        if !target.read.is_running() {
            target.read = loader.start(move |load| read_target(load, id, seq));
        }
        Err(())
    }

    pub(super) fn epoch_changed(&mut self, io: &Io, base: &mut Base, id: ConversationId) {
        if !self.works.get(&id).is_some_and(|work| matches!(work.step, Step::Reading(_))) {
            self.works.remove(&id);
        }
        if base.table.get(id).is_some_and(|conv| self.needs_care(base, conv)) {
            self.check_keys_soon(io);
        }
        base.exchange.subscriptions.touch(id);
    }

    /// Ends the backoff if the event is a sealed post of this device.
    pub(super) fn end_backoff(&mut self, base: &Base, id: ConversationId, event: &Event) {
        let me = base.table.me();
        if IS_BUILT
            && event.author == me.account
            && event.device == me.device
            && Protection::of(event) == Protection::Encrypted
        {
            self.backoff.posted(id);
        }
    }

    /// Takes the target that was read, and ends the rests that are over.
    pub(super) fn advance_works(&mut self, io: &mut Io, base: &mut Base) {
        if let Some(known) = self.target.read.take() {
            self.target.known = Some(known);
        }
        for id in self.backoff.advance(io.now_ms()) {
            self.want_stream(base, id);
            base.exchange.subscriptions.touch(id);
        }
        if let Some(at_ms) = self.backoff.next_wake_ms() {
            io.wake_at(at_ms);
        }
        self.works.retain(|id, work| match work.step {
            Step::Resting(until_ms) if until_ms <= io.now_ms() => {
                base.exchange.subscriptions.touch(*id);
                false
            }
            Step::Resting(until_ms) => {
                io.wake_at(until_ms);
                true
            }
            _ => true,
        });
    }

    fn set_step(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, step: Step) -> Job {
        let number = io.next_id();
        self.works.insert(id, Work { number, step });
        base.exchange.subscriptions.touch(id);
        Job::Sending(id, number)
    }

    /// Ends the work. The next one begins after `wait_ms`, or after a short random time.
    pub(super) fn rest(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, wait_ms: u32) {
        let until_ms = io.now_ms() + overload_ms(io, wait_ms);
        self.set_step(io, base, id, Step::Resting(until_ms));
        io.wake_at(until_ms);
    }

    fn give_up_work(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, code: ErrorCode) {
        refuse_unsealed(io, base, id, code);
        self.set_step(io, base, id, Step::Resting(io.now_ms() + REFUSED_MS));
    }

    fn advance_work(&mut self, io: &mut Io, base: &mut Base, id: ConversationId) {
        let now_ms = base.exchange.time_ms(io);
        let Some(conv) = base.table.get(id) else { return };
        match self.works.get(&id).map(|work| &work.step) {
            Some(Step::Storing) => return self.send_commit(io, base, id),
            Some(Step::Reading(head)) if *head <= conv.row.held.cursor => _ = self.works.remove(&id),
            Some(_) => return,
            None => {}
        }
        let is_free = self.keys.is_checked
            && conv.outbox.is_verified()
            && !conv.outbox.has_numbered()
            && !base.exchange.is_healing(id)
            && !self.holds_stream(id);
        let cares = conv.row.held.is_up_to_date() && self.needs_care(base, conv);
        let posts = conv.outbox.next_to_seal().is_some();
        if !self.backoff.allows(id, posts) {
            return;
        }
        if is_free && (cares || (posts && base.table.keyring_mut().is_some_and(|keys| keys.must_compare(id, now_ms)))) {
            let job = self.set_step(io, base, id, Step::Roster(None));
            ask_for(base, job, &GetRoster::new(id, AccountId(0)));
        }
    }

    pub(super) fn work_answered(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        number: u64,
        response: &Response,
    ) {
        if self.works.get(&id).is_none_or(|work| work.number != number) {
            return;
        }
        let Some(Work { step, .. }) = self.works.remove(&id) else { return };
        base.exchange.subscriptions.touch(id);
        let body = response.body.clone();
        match step {
            Step::Members(roster) => {
                let info = ConversationInfo::decode_body(body).ok();
                let members = info.iter().flat_map(|info| info.members.iter()).map(|member| member.account).collect();
                self.plan(io, base, id, &roster, members);
            }
            step if response.code != ErrorCode::None => self.work_refused(io, base, id, &step, response),
            Step::Roster(pages) => match Roster::decode_body(body) {
                Ok(page) => self.roster_page(io, base, id, pages, page),
                Err(_) => self.give_up_work(io, base, id, ErrorCode::Malformed),
            },
            Step::Claiming { draw, unanswered, claimed_ms, mut keys } => {
                let Ok(claimed) = ClaimedKeys::decode_body(body) else {
                    return self.give_up_work(io, base, id, ErrorCode::Malformed);
                };
                let claimed_ms = claimed_ms.min(claimed.claimed_ms);
                keys.extend(claimed.keys.into_vec());
                if unanswered == 1 {
                    return self.propose(io, base, id, &draw, (claimed_ms, &keys));
                }
                let step = Step::Claiming { draw, unanswered: unanswered - 1, claimed_ms, keys };
                self.works.insert(id, Work { number, step });
            }
            // The event of the commit ends this rest.
            Step::Sending(1) => _ = self.set_step(io, base, id, Step::Resting(io.now_ms() + REFUSED_MS)),
            Step::Sending(parts) => {
                self.works.insert(id, Work { number, step: Step::Sending(parts - 1) });
            }
            // The server may answer without an effect.
            Step::Switching => self.rest(io, base, id, 0),
            Step::Reading(_) | Step::Storing | Step::Resting(_) => {}
        }
        self.want_stream(base, id);
    }

    fn work_refused(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, step: &Step, response: &Response) {
        let code = response.code;
        if is_overload(code) || [ErrorCode::Internal, ErrorCode::Gap].contains(&code) {
            return self.rest(io, base, id, response.retry_after_ms);
        }
        if matches!(step, Step::Sending(_))
            && let Some(keyring) = base.table.keyring_mut()
        {
            keyring.group(id).commit_refused();
        }
        let is_direct = base.table.get_or_add(id).row.kind == ConversationKind::Direct;
        match (step, code) {
            // The wait keeps senders that collide apart.
            (_, ErrorCode::WrongEpoch) => self.rest(io, base, id, 0),
            (Step::Roster(_), ErrorCode::InvalidArgument) if is_direct => {
                let job = self.set_step(io, base, id, Step::Switching);
                let changes = vec![Setting::Encrypted.to(&true)].into();
                ask_for(base, job, &ChangeSettings { conversation: id, changes });
            }
            _ => self.give_up_work(io, base, id, code),
        }
    }

    fn roster_page(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, pages: Option<Roster>, page: Roster) {
        let has_more = page.has_more;
        let is_empty = page.leaves.is_empty();
        let roster = match pages {
            // The numbers are those of the first page, so no leaf is older than they.
            Some(mut roster) => {
                roster.leaves = roster.leaves.iter().chain(page.leaves.iter()).copied().collect();
                roster
            }
            None => page,
        };
        if roster.leaves.len() > LEAVES || (has_more && is_empty) {
            self.give_up_work(io, base, id, ErrorCode::TooManyMembers);
        } else if has_more && let Some(after) = roster.leaves.iter().last().map(|leaf| leaf.account) {
            let job = self.set_step(io, base, id, Step::Roster(Some(roster)));
            ask_for(base, job, &GetRoster::new(id, after));
        } else {
            self.roster_read(io, base, id, roster);
        }
    }

    fn roster_read(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, roster: Roster) {
        let Some(keyring) = base.table.keyring() else { return };
        let Some(conv) = base.table.get(id) else { return };
        if keyring.epoch(id) != roster.epoch {
            let held = &mut base.table.edit(id).row.held;
            held.raise_head(roster.head);
            if held.cursor < roster.head {
                self.set_step(io, base, id, Step::Reading(roster.head));
            } else {
                self.begin_fetch(io, base, id, Goal::Epoch(roster.epoch));
            }
            return;
        }
        let mut listed: Vec<AccountId> = roster.leaves.iter().map(|leaf| leaf.account).collect();
        listed.dedup();
        if keyring.may_lack_members(id, &listed, conv.row.member_count) {
            let job = self.set_step(io, base, id, Step::Members(roster));
            ask_for(base, job, &GetConversation { conversation: id, after: AccountId(0) });
        } else {
            self.plan(io, base, id, &roster, listed);
        }
    }

    /// Decides by the roster of the device's epoch.
    fn plan(&mut self, io: &mut Io, base: &mut Base, id: ConversationId, roster: &Roster, members: Vec<AccountId>) {
        let now_ms = base.exchange.time_ms(io);
        // The readers may change.
        let conv = base.table.edit(id);
        let posts = conv.outbox.next_to_seal().is_some();
        if !posts && !may_commit_unasked(conv) {
            return;
        }
        let Some(keyring) = keyring_for(io, base, id) else { return };
        if self.returned.holds_commit(io, keyring, roster) {
            return self.rest(io, base, id, 0);
        }
        keyring.audiences.entry(id).or_default().members = members;
        let plan = keyring.plan(id, roster, posts, now_ms);
        if let Some(at_ms) = self.backoff.planned(id, matches!(plan, Plan::Send | Plan::Claim(_)), io.now_ms()) {
            io.wake_at(at_ms);
        }
        match plan {
            Plan::Nothing => {}
            Plan::Unlisted => {
                self.check_keys_now();
                self.rest(io, base, id, 1_000);
            }
            Plan::Send => _ = self.set_step(io, base, id, Step::Storing),
            Plan::Claim(draw) if draw.add.is_empty() => self.propose(io, base, id, &draw, (0, &[])),
            Plan::Claim(draw) => {
                let devices: Vec<DeviceRef> = draw.add.iter().map(|leaf| DeviceRef::new(leaf.device)).collect();
                let unanswered = devices.len().div_ceil(limits::KEY_PACKAGES);
                let job = self.set_step(
                    io,
                    base,
                    id,
                    Step::Claiming { draw, unanswered, claimed_ms: u64::MAX, keys: Vec::new() },
                );
                for devices in devices.chunks(limits::KEY_PACKAGES) {
                    ask_for(base, job, &ClaimKeys::new(id, devices.iter().copied().collect()));
                }
            }
        }
    }

    fn propose(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        id: ConversationId,
        draw: &Draw,
        claimed: (u64, &[ClaimedKey]),
    ) {
        let Some(keyring) = base.table.keyring_mut() else { return };
        if keyring.propose(id, draw, claimed, io.random_bytes()).is_err() {
            self.give_up_work(io, base, id, ErrorCode::Internal);
        } else if keyring.pending(id).is_some() {
            self.set_step(io, base, id, Step::Storing);
        }
    }

    /// Sends the commit that waits, once it is on the disk.
    fn send_commit(&mut self, io: &mut Io, base: &mut Base, id: ConversationId) {
        let request: Bytes = match base.table.keyring().and_then(|keyring| keyring.pending(id)) {
            Some((request, true)) => request.clone(),
            Some((_, false)) => return,
            None => return drop(self.works.remove(&id)),
        };
        let job = self.set_step(io, base, id, Step::Sending(request.len().div_ceil(limits::COMMIT_PART)));
        let size = u32::try_from(request.len()).unwrap_or(u32::MAX);
        for (offset, part) in (0..size).step_by(limits::COMMIT_PART).zip(request.chunks(limits::COMMIT_PART)) {
            ask_for(base, job, &CommitPart::new(offset, size, request.slice_ref(part)));
        }
    }
}

fn refuse_unsealed(io: &mut Io, base: &mut Base, id: ConversationId, code: ErrorCode) {
    let mut effects = Effects::default();
    base.table.outbox(id).refuse_unsealed(code, &mut effects);
    if effects != Effects::default() {
        base.table.outbox_effects(io, id, effects);
    }
}

/// Counts the sealed posts that the server has accepted.
pub(super) fn posts_answered(base: &mut Base, id: ConversationId, outcomes: &[(LocalId, Outcome)]) {
    if let Some(keyring) = base.table.keyring_mut().filter(|keyring| keyring.groups.contains_key(&id)) {
        for &(local, outcome) in outcomes {
            let posted = if let Outcome::Posted { seq, time_ms, .. } = outcome { Some((seq, time_ms)) } else { None };
            keyring.group(id).own_posts.answered(local.0, posted);
        }
    }
}

/// Handles `WrongEpoch` for a post.
pub(crate) fn wrong_epoch(base: &mut Base, id: ConversationId) {
    base.table.set_encrypted(id, true);
    if let Some(keyring) = base.table.keyring_mut() {
        keyring.group(id).post_refused();
    }
}
