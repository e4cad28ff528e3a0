//! The lies that are steps of a run.

use bytes::Bytes;
use rove_core::command::Actor;
use rove_mls_api::Mls as _;
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostNo, PostTag, Seq};
use rove_protocol::message::{Body as _, CommitInfo, CommitRecord, Event, MembersChanged, Plaintext, Post, Restore};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};
use rove_protocol::wire::{List, Wire as _};

use super::log::{Entry, posted, system, void};
use super::{Identity, Server};
use crate::dishonest::{Checked, Fault, Faults, NOBODY, STRANGER, direct, name};

impl Server {
    pub(in crate::dishonest) fn lie(&mut self, id: ConversationId, lie: Fault) -> Checked {
        self.notes.push(format!("lie {} in {}", lie.name(), name(id)));
        self.disturbed.insert(id);
        let member = self.rng.pick(&self.logs[&id].members).unwrap_or_default();
        let anyone = if self.rng.chance(500) { STRANGER } else { member };
        match lie {
            Fault::ThirdReader | Fault::OtherIdentity => {
                let mole = self.mole(if lie == Fault::ThirdReader { STRANGER } else { member })?;
                self.log(id).listed.insert(mole, lie);
                self.log(id).change_roster();
            }
            Fault::OmittedLeaves => {
                self.log(id).omitted = Some(member);
                self.log(id).change_roster();
            }
            Fault::ForgedPackage | Fault::WrongPackage => {
                self.log(id).next_claim = Some(lie);
                self.end_group(id, member);
                self.log(id).change_roster();
            }
            Fault::RefusedCommits | Fault::IgnoredCommits | Fault::UndoneCommits | Fault::RefusedSeals => {
                self.log(id).obstruction = Some(lie);
                self.end_group(id, member);
            }
            Fault::FalseErasure => self.forge_erasure(id),
            Fault::OwnRestart | Fault::OwnCommit => self.intrude(id, anyone, lie)?,
            Fault::SealedForgery => self.forge_sealed(id, member)?,
            Fault::PlainMessage => self.forge_plain(id, member, None, lie),
            // It may also wait for the next message.
            Fault::PlainEdit if self.rng.chance(200) => {
                self.forge_plain(id, member, Some(self.logs[&id].head().next().next()), lie);
            }
            Fault::PlainEdit | Fault::PlainReaction => {
                if let Some(message) = self.recent(id, |event| event.kind == EventKind::Message) {
                    self.forge_plain(id, message.event.author, Some(message.event.seq), lie);
                }
            }
            Fault::ForgedNotice => self.forge_notice(id, member),
            Fault::DeletedNotice => self.delete_notice(id),
            Fault::RepeatedEvent => self.repeat(id),
            Fault::ClaimedRestore => self.claim_restore(id),
            Fault::WrongPeer => _ = self.log(direct()).mislabels.insert(lie),
            Fault::WrongKind | Fault::DeniedSwitch | Fault::DeniedTimer | Fault::FalseDeletion => {
                self.log(id).mislabels.insert(lie);
            }
            _ => {}
        }
        Ok(())
    }

    /// Ends the lies under which no user can write.
    pub(in crate::dishonest) fn relent(&mut self, id: ConversationId) {
        self.log(id).obstruction = None;
        self.log(id).mislabels.remove(&Fault::FalseDeletion);
    }

    /// Ends all lies. The logs keep what they have, and a stopped clock stays stopped.
    pub(in crate::dishonest) fn repent(&mut self) {
        self.faults = Faults::NONE;
        self.false_name = None;
        self.list_stolen(None);
        if self.fired.of(Fault::ErasedAccount) > 0 {
            // Only a restore brings an erased account back.
            self.name_restore();
        }
        for (id, log) in &mut self.logs {
            log.listed.clear();
            log.mislabels.clear();
            (log.omitted, log.next_claim) = (None, None);
            if self.disturbed.contains(id) {
                log.change_roster();
            }
        }
    }

    /// Returns one of the three newest entries of a kind.
    pub(super) fn recent(&mut self, id: ConversationId, is_wanted: impl Fn(&Event) -> bool) -> Option<Entry> {
        let entries = self.logs[&id].entries.iter().rev().filter(|entry| is_wanted(&entry.event));
        self.rng.pick(&entries.take(3).collect::<Vec<_>>()).cloned()
    }

    /// Appends a restart that welcomes no device. The next sender must claim all packages.
    pub(super) fn end_group(&mut self, id: ConversationId, account: AccountId) {
        let info = CommitInfo::new(self.log(id).epoch, self.rng.bytes(), true, List::default(), Bytes::new());
        self.append_commit(id, Actor { account, device: DeviceId(0) }, CommitRecord::new(info, Bytes::new()), None);
    }

    /// Brings the mole of an account into the tree without the help of a device.
    fn intrude(&mut self, id: ConversationId, account: AccountId, lie: Fault) -> Checked {
        let mole = self.mole(account)?;
        if lie == Fault::OwnRestart {
            let replaces = self.rng.chance(300);
            let all =
                self.devices(id).into_iter().map(|device| Actor { account: self.leaves[&device].account, device });
            let add: Vec<_> = all.filter(|actor| !replaces || actor.account != account).collect();
            self.mole_commits(id, mole, &add, lie)?;
        } else if let Some(insider) = self.insider(id) {
            self.mole_commits(id, insider, &[Actor { account, device: self.moles[mole].signer.device }], lie)?;
        } else {
            return Ok(());
        }
        if self.rng.chance(700) {
            self.log(id).listed.insert(mole, lie);
        }
        Ok(())
    }

    /// Returns a message or an edit with a new forged text.
    fn forgery(&mut self, signer: Option<Identity>, edits: Option<Seq>) -> Post {
        let text = format!("forged-{}", self.forged.len());
        self.forged.insert(text.clone(), signer);
        Post {
            post_no: PostNo(1),
            kind: if edits.is_some() { EventKind::Edit } else { EventKind::Message },
            refers_to: edits.unwrap_or_default(),
            content_type: ContentType::Text,
            crypto_epoch: 0,
            mentions: List::default(),
            body: text.into(),
            extensions: Extensions::with_tag(Some(PostTag(self.rng.bytes()))),
        }
    }

    fn forge_sealed(&mut self, id: ConversationId, member: AccountId) -> Checked {
        let Some(at) = self.insider(id) else { return Ok(()) };
        let signer = self.moles[at].signer;
        let author = if self.rng.chance(250) { member } else { signer.account };
        let edited = self.recent(id, |event| event.kind == EventKind::Message && event.author == author);
        let edited = match edited.map(|entry| entry.event) {
            Some(event) if self.rng.chance(600) => Some(event),
            _ => None,
        };
        let mut post = self.forgery(Some(self.moles[at].identity), edited.as_ref().map(|event| event.seq));
        if edited.is_some() && self.rng.chance(400) {
            post.kind = EventKind::Reaction;
        }
        let plaintext = Plaintext::new(post.encode_body().into(), edited.and_then(|event| event.extensions.tag()));
        let body = self.moles[at].mls.seal(id, &signer, &plaintext.encode_body())?;
        let post = Post { content_type: ContentType::Mls, crypto_epoch: self.log(id).epoch, body, ..post };
        // The event may name a true device.
        let device = self.leaves.iter().find(|(_, leaf)| leaf.account == author && self.rng.chance(400));
        let event = posted(post, author, device.map_or(signer.device, |(device, _)| *device));
        self.append(id, event, Some(Fault::SealedForgery));
        Ok(())
    }

    fn forge_plain(&mut self, id: ConversationId, author: AccountId, edits: Option<Seq>, lie: Fault) {
        let mut event = posted(self.forgery(None, edits), author, DeviceId(100 + author.0));
        if lie == Fault::PlainReaction {
            event.kind = EventKind::Reaction;
        }
        if self.rng.chance(500) {
            event.crypto_epoch = self.log(id).epoch.max(1);
        }
        // A reader takes the body of an edit for a text, whatever its type is.
        if edits.is_some() && self.rng.chance(300) {
            event.content_type = self.rng.pick(&[ContentType::None, ContentType::Mls]).unwrap_or(ContentType::None);
        }
        self.append(id, event, Some(lie));
    }

    fn forge_notice(&mut self, id: ConversationId, author: AccountId) {
        // The stored form of `EncryptionNotice::Keys`, with one account that has entered.
        let body = [3, 1, NOBODY.0, 0].map(|number| number.to_bytes()).concat();
        let kinds = [EventKind::Message, EventKind::Commit, EventKind::MembersChanged, EventKind(0x70)];
        let kind = self.rng.pick(&kinds).unwrap_or(EventKind::Message);
        self.append(
            id,
            Event { content_type: ContentType::Notice, ..system(kind, author, body) },
            Some(Fault::ForgedNotice),
        );
    }

    fn delete_notice(&mut self, id: ConversationId) {
        let Some(Entry { event: commit, .. }) = self.recent(id, |event| event.kind == EventKind::Commit) else {
            return;
        };
        let event = match self.rng.below(6) {
            0 => return self.forge_plain(id, commit.author, Some(commit.seq), Fault::DeletedNotice),
            1 | 2 if commit.author == STRANGER => Event {
                extensions: Extensions::default().with_flag(PostExtension::AccountErased, true),
                ..system(EventKind::MembersChanged, STRANGER, MembersChanged { changes: List::default() }.encode_body())
            },
            _ => Event { kind: EventKind::Deletion, refers_to: commit.seq, ..void(commit.author) },
        };
        self.append(id, event, Some(Fault::DeletedNotice));
    }

    fn repeat(&mut self, id: ConversationId) {
        let from = if self.rng.chance(200) { direct() } else { id };
        let is_mls = |event: &Event| event.content_type == ContentType::Mls || event.kind == EventKind::Commit;
        let Some(Entry { event, record, .. }) = self.recent(from, is_mls) else { return };
        let crypto_epoch = if record.is_some() { 0 } else { self.log(id).epoch };
        let entry = self.append(id, Event { time_ms: 0, crypto_epoch, ..event }, Some(Fault::RepeatedEvent));
        entry.record = record;
        if entry.record.is_some() {
            let epoch = entry.event.message_id.0;
            self.log(id).epoch = epoch;
        }
    }

    fn name_restore(&mut self) {
        let restored_ms = self.restore.map_or(0, |last| last.restored_ms + 1).max(self.time_ms());
        self.restore = Some(Restore::new(restored_ms, restored_ms - 1));
    }

    /// Drops the newest events of a log. The caller ends all sessions.
    fn claim_restore(&mut self, id: ConversationId) {
        let commit = match self.recent(id, |event| event.kind == EventKind::Commit) {
            Some(commit) if self.rng.chance(700) => Some(commit),
            _ => None,
        };
        let head = self.log(id).head();
        let lost = commit.map_or_else(|| Seq(self.rng.between(2, head.0)), |entry| entry.event.seq);
        if lost > head {
            return;
        }
        let keeps_epoch = self.rng.chance(500);
        let is_named = self.rng.chance(700);
        self.notes.push(format!("the events from {lost} on are lost; same epoch: {keeps_epoch}, named: {is_named}"));
        self.fired.count(Fault::ClaimedRestore);
        if is_named {
            self.name_restore();
        }
        self.bring_back_stolen();
        let log = self.log(id);
        log.take_back_edits(|edit| edit >= lost);
        log.journal.retain(|entry| entry.erasure.seq.max(entry.erasure.before) < lost);
        log.entries.retain(|entry| entry.event.seq < lost);
        for outcome in log.outcomes.values_mut().flatten() {
            outcome.take_if(|posted| posted.seq >= lost);
        }
        if !keeps_epoch {
            log.epoch =
                log.entries.iter().rfind(|entry| entry.record.is_some()).map_or(0, |last| last.event.message_id.0);
            log.change_roster();
        }
    }

    /// Swaps the two newest events for a device, unless it has one of them.
    pub(in crate::dishonest) fn reorder(&mut self, id: ConversationId, device: DeviceId, cursor: Seq) {
        self.disturbed.insert(id);
        self.notes.push(format!("lie reordered-events in {} for d{device}", name(id)));
        if let [_, .., first, second] = &mut self.log(id).entries[..]
            && first.event.seq > cursor
        {
            first.replace(device, Fault::ReorderedEvents, second.event.clone());
            second.replace(device, Fault::ReorderedEvents, first.event.clone());
        }
    }

    /// May rewrite the past of a conversation for a new device.
    pub(in crate::dishonest) fn forge_history(&mut self, id: ConversationId, device: DeviceId) {
        if !self.dares(Fault::ForgedHistory, 800) {
            return;
        }
        self.disturbed.insert(id);
        let keeps_epochs = self.rng.chance(500);
        for at in 0..self.log(id).entries.len() {
            let event = self.log(id).entries[at].event.clone();
            let other = if event.kind == EventKind::Commit {
                void(event.author)
            } else if event.content_type == ContentType::Mls {
                let crypto_epoch = if keeps_epochs { event.crypto_epoch } else { 0 };
                Event { content_type: ContentType::Text, crypto_epoch, body: self.forgery(None, None).body, ..event }
            } else {
                continue;
            };
            self.log(id).entries[at].replace(device, Fault::ForgedHistory, other);
        }
    }
}
