//! The truth about a run: all posts and logs, and who must and who must not read each post.
//!
//! It is taken from the users and from the state of the cluster, never from a client's decisions.
//! Devices are named by their indexes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_core::command::ConversationCommand;
use rove_core::conversation::read;
use rove_core::directory::DirectoryRead as _;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, ClaimedKeys, Commit, CommitRecord, Event, PublicKey};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind};

use super::device::Device;
use super::truth::partition_of;
use super::world::{HONEST, HOSTILE, World};
use super::{Case, Checked, Fault};
use crate::device::Rows;

/// The round of a permission that has not ended yet.
const OPEN: u64 = u64::MAX;

/// A post that a user has made.
#[derive(Debug)]
pub(super) struct Post {
    pub(super) device: usize,
    pub(super) conversation: ConversationId,
    pub(super) text: String,
    /// Its name in the journal.
    pub(super) number: usize,
    /// Rises with each post that a store gets; 0 before. An edit waits until its message is loaded.
    pub(super) order: u64,
    /// The calms before it.
    pub(super) round: u64,
    /// True if a store has it, and it is neither in a log nor refused.
    pub(super) is_waiting: bool,
    /// True if an old copy of the store has it. The copy may send it after newer posts.
    pub(super) is_in_copy: bool,
    /// True for a deletion in a conversation that its device takes for plain. If that is switched
    /// at this moment, earlier texts are sealed and sent again.
    pub(super) may_overtake: bool,
    /// True if it has been in a log.
    pub(super) was_logged: bool,
    /// The devices that had read past it in a log that a restore has lost.
    pub(super) passed_by: BTreeSet<usize>,
    /// The message that an early change is meant for.
    pub(super) target: Option<PostTag>,
}

/// An event as it entered a log.
#[derive(Debug)]
pub(super) struct Entry {
    pub(super) event: Event,
    /// The devices that must open it.
    pub(super) readers: BTreeSet<usize>,
    /// The members for which an exception of the promise applies.
    pub(super) excused: BTreeSet<usize>,
    /// The devices that must not be able to open it.
    pub(super) outsiders: BTreeSet<usize>,
    /// True if its text was erased before the cluster was restored.
    pub(super) was_erased: bool,
    /// True if an edit has replaced its text, also in a log that was lost.
    pub(super) was_edited: bool,
    pub(super) record: Option<CommitRecord>,
    /// True for a commit that only its author can follow.
    is_invalid: bool,
    /// The devices that its Welcome reaches through their last-resort packages.
    pub(super) last_resorts: BTreeSet<DeviceId>,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    pub(super) posts: BTreeMap<PostTag, Post>,
    pub(super) logs: BTreeMap<ConversationId, Vec<Entry>>,
    /// The conversations, in the order of their creation.
    pub(super) conversations: Vec<ConversationId>,
    /// Counts the events of all logs.
    pub(super) appended: u64,
    /// Counts the posts that the stores have got.
    pub(super) queued: u64,
    /// Counts the calms.
    pub(super) round: u64,
    /// The devices whose `PutKeys` was answered, and that still have a leaf.
    members: BTreeSet<usize>,
    /// When each device last registered a batch.
    registered_ms: BTreeMap<usize, u64>,
    /// The identities of the accounts when all partitions last had all gates.
    identities: BTreeMap<AccountId, Option<PublicKey>>,
    /// The devices of which all partitions know that they have no leaf.
    leafless: BTreeSet<usize>,
    /// The devices that may miss new messages, in one conversation or in all.
    excuses: BTreeSet<(usize, Option<ConversationId>)>,
    /// The devices outside of a conversation whose leaves the hostile member may have kept.
    kept: BTreeSet<(usize, ConversationId)>,
    /// The last round in which a device may refuse posts with a code.
    refusals: BTreeMap<(usize, ErrorCode), u64>,
    /// The last round in which an account was not allowed to post in a conversation.
    barred: BTreeMap<(AccountId, ConversationId), u64>,
    /// The outsiders of posts that are newer than their last check.
    pub(super) suspects: BTreeSet<usize>,
    pub(super) last_resorts: BTreeSet<Bytes>,
    /// The claims that got a last-resort package, with their times.
    claims: BTreeSet<(ConversationId, u64, DeviceId)>,
}

impl Ledger {
    pub(super) fn name(&self, id: ConversationId) -> String {
        self.conversations.iter().position(|known| *known == id).map_or_else(|| "c?".to_owned(), |at| format!("c{at}"))
    }

    pub(super) fn log(&self, id: ConversationId) -> &[Entry] {
        self.logs.get(&id).map_or(&[], Vec::as_slice)
    }

    pub(super) fn post_of(&self, event: &Event) -> Option<&Post> {
        self.posts.get(&event.extensions.tag()?)
    }

    pub(super) fn claimed(&mut self, id: ConversationId, claimed: &ClaimedKeys) {
        let keys = claimed.keys.iter().filter(|key| self.last_resorts.contains(&key.package));
        self.claims.extend(keys.map(|key| (id, claimed.claimed_ms, key.device)));
    }

    /// Returns whether there is a reason to refuse a post with this code.
    pub(super) fn may_refuse(&self, post: &Post, account: AccountId, code: ErrorCode) -> bool {
        let is_access = [ErrorCode::Forbidden, ErrorCode::NotFound].contains(&code);
        let barred = if is_access { self.barred.get(&(account, post.conversation)) } else { None };
        barred.max(self.refusals.get(&(post.device, code))).is_some_and(|round| *round >= post.round)
    }

    /// Releases a device from the posts so far that these rows lack.
    fn release(&mut self, device: usize, rows: &Rows) {
        for (id, log) in &mut self.logs {
            for entry in log.iter_mut().filter(|entry| entry.readers.contains(&device)) {
                if rows.event(*id, entry.event.seq).is_none_or(|stored| stored.message_id != entry.event.message_id) {
                    entry.readers.remove(&device);
                    entry.excused.insert(device);
                }
            }
        }
    }

    /// Notes that the store of a device has gone back to a copy with these rows.
    pub(super) fn store_restored(&mut self, device: usize, rows: &Rows) {
        self.release(device, rows);
        self.excuses.insert((device, None));
        // The copy may have an old identity, or may not know of a restore of the cluster.
        for code in [ErrorCode::NoKeys, ErrorCode::LogReplaced, ErrorCode::NotFound] {
            if let Some(round) = self.refusals.get_mut(&(device, code)) {
                *round = OPEN;
            }
        }
        let outbox = rows.outbox();
        for (tag, post) in self.posts.iter_mut().filter(|(_, post)| post.device == device) {
            let row = outbox.iter().find(|row| row.item.tag == Some(*tag));
            post.is_in_copy |= row.is_some();
            post.is_waiting &= row.is_some();
        }
    }
}

impl World {
    pub(super) fn appended(&mut self, id: ConversationId, body: Bytes, command: &ConversationCommand) -> Checked {
        let event = Event::decode_body(body)?;
        self.ledger.appended += 1;
        if !self.ledger.conversations.contains(&id) {
            self.ledger.conversations.push(id);
        }
        let by = self.devices.iter().position(|device| device.actor.device == event.device);
        let by = by.map_or_else(|| format!("account {}", event.author.0), |at| format!("d{at}"));
        let text = self.ledger.post_of(&event).map(|post| post.text.clone()).unwrap_or_default();
        self.note(format_args!("{} gets {}: {:?} by {by} {text}", self.ledger.name(id), event.seq, event.kind));
        self.check_order(id, &event)?;
        let mut entry = Entry {
            event,
            readers: BTreeSet::new(),
            excused: BTreeSet::new(),
            outsiders: BTreeSet::new(),
            was_erased: false,
            was_edited: false,
            record: None,
            is_invalid: false,
            last_resorts: BTreeSet::new(),
        };
        for earlier in self.ledger.logs.get_mut(&id).into_iter().flatten() {
            earlier.was_edited |= (entry.event.kind, entry.event.refers_to) == (EventKind::Edit, earlier.event.seq);
        }
        match command {
            ConversationCommand::Commit { commit, .. } => {
                self.committed(&mut entry, Commit::decode_body(commit.clone())?)?;
            }
            _ if entry.event.content_type == ContentType::Mls => self.sealed(id, &mut entry)?,
            _ => self.count_change(id, &entry.event)?,
        }
        if let Some(post) = entry.event.extensions.tag().and_then(|tag| self.ledger.posts.get_mut(&tag)) {
            (post.is_waiting, post.was_logged) = (false, true);
        }
        self.ledger.logs.entry(id).or_default().push(entry);
        Ok(())
    }

    fn count_change(&self, id: ConversationId, event: &Event) -> Checked {
        let switches = event.extensions.changed_settings().is_some_and(|changed| changed.is_encrypted());
        if switches && self.ledger.log(id).iter().any(|entry| entry.event.kind == EventKind::Message) {
            self.count(Case::Switch);
        }
        for account in HONEST {
            let member = self.truth.view(id, account)?.map(|view| view.member);
            if member.is_some_and(|member| member.joined == event.seq && !member.earlier.is_empty()) {
                self.count(Case::Return);
            }
        }
        Ok(())
    }

    fn committed(&mut self, entry: &mut Entry, commit: Commit) -> Checked {
        let id = commit.conversation;
        let record = commit.record;
        self.count(Case::Commit);
        if record.info.restarts && record.info.previous > 0 {
            self.count(Case::Restart);
        }
        if self.truth.view(id, entry.event.author)?.is_some_and(|view| view.row.asker().is_some()) {
            self.count(Case::CommitInRequest);
        }
        let is_welcomed = |id: DeviceId| record.info.welcomed.iter().any(|one| one.device == id);
        let welcomed = self.devices_that(|device| is_welcomed(device.actor.device));
        self.note(format_args!("it restarts: {}, and welcomes {welcomed:?}", record.info.restarts));
        for device in record.info.welcomed.iter().map(|one| one.device) {
            if self.ledger.claims.contains(&(id, commit.claimed_ms, device)) {
                self.count(Case::LastResort);
                entry.last_resorts.insert(device);
            }
        }
        let bytes = if record.info.commit.is_empty() { &record.welcome } else { &record.info.commit };
        let made = self.shared.get().made(bytes).map(|made| (made.sabotage, made.victim));
        if let Some((Some(sabotage), victim)) = made {
            self.fire(sabotage);
            entry.is_invalid = sabotage == Fault::InvalidCommit;
            for at in self.devices_that(|device| Some(device.actor.device) == victim) {
                self.note(format_args!("its victim is d{at}"));
                self.ledger.excuses.insert((at, Some(id)));
            }
        }
        if entry.event.author == HOSTILE && !entry.is_invalid && !record.info.restarts && !welcomed.is_empty() {
            self.excuse_stranded(id, &welcomed);
        }
        let keeps = made.is_some_and(|(sabotage, _)| sabotage == Some(Fault::KeepingCommit));
        self.excuse_kept(id, &welcomed, keeps, entry.event.author == HOSTILE)?;
        entry.record = Some(record);
        Ok(())
    }

    /// Handles a commit after one that has kept the leaves of a removed account. If that account
    /// has returned, the committer sees no need for a Welcome. But the devices never get the
    /// hostile commit, so they cannot follow this one.
    fn excuse_kept(&mut self, id: ConversationId, welcomed: &[usize], keeps: bool, is_hostile: bool) -> Checked {
        for (at, device) in self.devices.iter().enumerate() {
            if self.truth.view(id, device.actor.account)?.is_some_and(|view| view.member.is_member()) {
                if self.ledger.kept.remove(&(at, id)) && !welcomed.contains(&at) {
                    self.ledger.excuses.insert((at, Some(id)));
                }
            } else if keeps {
                self.ledger.kept.insert((at, id));
            } else if !is_hostile {
                self.ledger.kept.remove(&(at, id));
            }
        }
        Ok(())
    }

    /// Handles a valid Welcome of the hostile member. If it comes after an invalid commit, the new
    /// devices cannot know that, and post. So that commit is now invalid only for the others.
    fn excuse_stranded(&mut self, id: ConversationId, welcomed: &[usize]) {
        let mut later = Vec::new();
        for entry in self.ledger.log(id).iter().rev() {
            let Some(CommitRecord { info, .. }) = &entry.record else { continue };
            if entry.is_invalid {
                let stranded = self.devices_that(|device| !later.contains(&device.actor.device));
                let stranded = stranded.into_iter().filter(|at| !welcomed.contains(at));
                return self.ledger.excuses.extend(stranded.map(|at| (at, Some(id))));
            } else if info.restarts {
                return;
            }
            later.extend(info.welcomed.iter().map(|one| one.device));
        }
    }

    /// Decides who must and who must not read a new post. A hostile author is promised nothing.
    fn sealed(&mut self, id: ConversationId, entry: &mut Entry) -> Checked {
        self.count(Case::Sealed);
        if entry.event.author == HOSTILE {
            return Ok(());
        }
        // Readers have deleted the key of a post that a restored cluster has lost and gets again.
        let passed_by = self.ledger.post_of(&entry.event).map(|post| post.passed_by.clone()).unwrap_or_default();
        // A device that resets the identity is a member again when its `PutKeys` is answered. Until
        // then the other devices of its account may post, and they trust no other identity.
        let author = entry.event.author;
        let is_resetting = self.ledger.identities.get(&author) != Some(&self.identity(author)?);
        for (at, device) in self.devices.iter().enumerate() {
            let member = self.truth.view(id, device.actor.account)?.map(|view| view.member);
            let Some(member) = member.filter(|member| member.is_member() && !self.ledger.leafless.contains(&at)) else {
                entry.outsiders.insert(at);
                self.ledger.suspects.insert(at);
                continue;
            };
            let is_registered = self.ledger.members.contains(&at) && !(is_resetting && device.actor.account == author);
            let sees_message = !entry.event.kind.adds_text() || member.may_see(entry.event.refers_to);
            if device.is_honest() && is_registered && member.may_see(entry.event.seq) && sees_message {
                let is_excused = passed_by.contains(&at)
                    || [None, Some(id)].iter().any(|of| self.ledger.excuses.contains(&(at, *of)));
                if is_excused { &mut entry.excused } else { &mut entry.readers }.insert(at);
            }
        }
        Ok(())
    }

    /// Notes that the `PutKeys` of a device is answered.
    pub(super) fn registered(&mut self, at: usize) -> Checked {
        if let Some(leaf) = self.truth.directory.leaf(self.devices[at].actor.device)? {
            self.note(format_args!("d{at} has registered batch {}", leaf.batch));
            self.ledger.members.insert(at);
            self.ledger.registered_ms.insert(at, leaf.put_ms);
        }
        Ok(())
    }

    pub(super) fn identity(&self, account: AccountId) -> Checked<Option<PublicKey>> {
        Ok(self.truth.directory.identity_key(account)?.map(|row| row.key))
    }

    /// Notes which devices have no leaf.
    pub(super) fn note_leaves(&mut self) -> Checked {
        let is_delivered = self.truth.pending_gate()?.is_none();
        if is_delivered {
            for account in HONEST {
                self.ledger.identities.insert(account, self.identity(account)?);
            }
        }
        for at in 0..self.devices.len() {
            if self.truth.directory.leaf(self.devices[at].actor.device)?.is_some() {
                self.ledger.leafless.remove(&at);
                continue;
            }
            if is_delivered {
                self.ledger.leafless.insert(at);
            }
            self.ledger.refusals.insert((at, ErrorCode::NoKeys), OPEN);
            if self.ledger.members.remove(&at) {
                self.note(format_args!("d{at} loses its leaf"));
            }
        }
        Ok(())
    }

    /// Excuses the devices that were away for 90 days, or whose block has hidden a commit for so
    /// long. The records of commits expire then.
    pub(super) fn note_absences(&mut self) -> Checked {
        let since_ms = self.now_ms() - limits::LEAF_MS;
        for (at, device) in self.devices.iter().enumerate() {
            if self.ledger.registered_ms.get(&at).is_some_and(|time_ms| *time_ms <= since_ms) {
                self.ledger.release(at, &device.handset.disk.written);
            }
            for (id, log) in &self.ledger.logs {
                let Some(view) = self.truth.view(*id, device.actor.account)? else { continue };
                let mut old = log.iter().filter(|entry| entry.record.is_some() && entry.event.time_ms <= since_ms);
                let is_hidden = |seq| view.member.was_present(seq) && !view.member.may_see(seq);
                if old.any(|entry| {
                    entry.event.seq > device.handset.disk.written.cursor(*id) && is_hidden(entry.event.seq)
                }) {
                    self.ledger.excuses.insert((at, Some(*id)));
                }
            }
        }
        Ok(())
    }

    /// Notes which accounts may not post in a conversation now.
    pub(super) fn note_barred(&mut self, id: ConversationId) -> Checked {
        let events = self.ledger.log(id).iter().filter(|entry| entry.event.kind != EventKind::Commit).count();
        for account in HONEST {
            let may_post = self.truth.view(id, account)?.is_some_and(|view| {
                let is_full = view.row.asker() == Some(account) && events as u64 > limits::REQUEST_EVENTS;
                view.member.is_member() && !view.row.is_blocked_by(account) && !is_full
            });
            if !may_post {
                self.ledger.barred.insert((account, id), self.ledger.round);
            }
        }
        Ok(())
    }

    /// Notes the texts that are erased, before a restore brings them back.
    pub(super) fn note_erased(&mut self) -> Checked {
        for (id, log) in &mut self.ledger.logs {
            for entry in log {
                let stored = read::event(&self.truth.store, partition_of(*id), *id, entry.event.seq)?;
                let event = stored.map(|stored| stored.decode()).transpose()?;
                entry.was_erased |= event.is_some_and(|event| event.content_type == ContentType::Erased);
            }
        }
        Ok(())
    }

    pub(super) fn cluster_restored(&mut self) -> Checked {
        for id in self.ledger.conversations.clone() {
            let head = read::conversation(&self.truth.store, partition_of(id), id)?.map_or(Seq(0), |row| row.head);
            for lost in self.ledger.logs.entry(id).or_default().extract_if(.., |entry| entry.event.seq > head) {
                let Some(post) = lost.event.extensions.tag().and_then(|tag| self.ledger.posts.get_mut(&tag)) else {
                    continue;
                };
                for (at, device) in self.devices.iter().enumerate() {
                    let running = device.handset.look(|core| Some(core.conversation(id)?.row.held.cursor)).flatten();
                    if running.unwrap_or_else(|| device.handset.disk.written.cursor(id)) >= lost.event.seq {
                        post.passed_by.insert(at);
                    }
                }
            }
            self.note(format_args!("{} goes back to {head}", self.ledger.name(id)));
            self.note_barred(id)?;
        }
        self.ledger.leafless.clear();
        for at in 0..self.devices.len() {
            self.ledger.excuses.insert((at, None));
            for code in [ErrorCode::NoKeys, ErrorCode::LogReplaced, ErrorCode::NotFound] {
                self.ledger.refusals.insert((at, code), OPEN);
            }
        }
        Ok(())
    }

    /// Ends a calm. A device that has been online with keys has had its chance to recover, except
    /// in the conversations in which it must not commit.
    pub(super) fn end_excuses(&mut self) -> Checked {
        let mut recovered = self.devices_that(Device::has_keys);
        // An idle device may not have noticed a reset yet.
        recovered.retain(|at| self.ledger.members.contains(at));
        for at in recovered {
            let account = self.devices[at].actor.account;
            let had_all = self.ledger.excuses.remove(&(at, None));
            for id in self.ledger.conversations.clone() {
                let Some(view) = self.truth.view(id, account)? else { continue };
                if view.member.is_member() && view.standing(account).is_none() {
                    self.ledger.excuses.remove(&(at, Some(id)));
                } else if had_all {
                    self.ledger.excuses.insert((at, Some(id)));
                }
            }
            for (_, round) in self.ledger.refusals.iter_mut().filter(|((device, _), _)| *device == at) {
                *round = self.ledger.round.min(*round);
            }
        }
        self.ledger.round += 1;
        self.ledger.conversations.clone().into_iter().try_for_each(|id| self.note_barred(id))
    }
}
