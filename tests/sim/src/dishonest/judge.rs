//! The invariants that hold after every event. They compare what an app shows with what the server
//! has really opened or written.
//!
//! - *Secret*: no mole opens a post as a third account of a direct conversation, as the own account
//!   or as a verified one. No text of an encrypted conversation is sent in plain. No text for a
//!   known person goes to another account, and none to a device that the sender has removed.
//! - *Authentic*: no text of such a mole, and no plain text, is shown as encrypted. An encrypted
//!   group shows no plain text. A true text is shown once, where and as its author wrote it.
//! - *Warned*: any other mole reads and writes only after a notice, which stays. In a verified
//!   group, a new account reads only after the user has accepted it. An own invitation causes no
//!   warning.
//! - *Bounded*: while no post of a device enters a log, its commits there back off. They stop if it
//!   has no post.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;

use bytes::Bytes;
use rove_client_core::api::Api;
use rove_client_core::client::Client;
use rove_client_core::encryption::{EncryptionNotice, Rules};
use rove_client_core::messages::timeline::TimelineItem;
use rove_protocol::ids::{ConversationId, DeviceId, Seq};

use super::device::{FEED, ITEMS, poll};
use super::mls::Operation;
use super::server::{Loot, STOLEN};
use super::world::World;
use super::{Broken, Case, Checked, DAY_MS, name};

/// The beginning of each text of a user who meant an encrypted conversation or a known person.
pub(super) const SECRET: &str = "top-secret-";
/// The commits that ROVE-14.6-7 allows an idle device.
const FREE_COMMITS: usize = 16;
/// The shortest time between further ones.
const BACKOFF_MS: u64 = 60_000;

pub(super) fn check_bytes(bytes: &[u8], device: DeviceId) -> Checked {
    if String::from_utf8_lossy(bytes).contains(SECRET) {
        return Err(Broken("secret", format!("d{device} sends a secret text in plain")));
    }
    Ok(())
}

pub(super) fn broken(invariant: &'static str, (at, id): (usize, ConversationId), what: &str) -> Checked {
    Err(Broken(invariant, format!("d{}, in {}: {what}", at + 1, name(id))))
}

impl World {
    /// Looks at a device after an event.
    pub(super) fn judge(&mut self, at: usize) -> Checked {
        let Some(app) = &self.devices[at].app else { return Ok(()) };
        let mut seals = Vec::new();
        let now_ms = self.now_ms();
        for operation in app.operations.try_iter().collect::<Vec<_>>() {
            let screen = &mut self.devices[at].screen;
            match operation {
                Operation::Tree(id, tree) => screen.new_tree(id, tree),
                Operation::Sealed(id, sealed) => seals.push((id, sealed)),
                Operation::Packages => screen.packages_ms = now_ms,
                Operation::Renewed(id) => {
                    let old_ms = screen.view(id).renewed_ms.replace(now_ms).unwrap_or(now_ms);
                    if old_ms.max(self.server.stopped_ms.unwrap_or(now_ms)) + Rules::default().sender_key_ms < now_ms {
                        self.cases.count(Case::Renewed);
                    }
                }
            }
        }
        std::mem::take(&mut self.devices[at].screen.stale)
            .into_iter()
            .try_for_each(|id| self.judge_timeline(at, id))?;
        self.judge_feed(at)?;
        seals.iter().try_for_each(|(id, sealed)| self.judge_seal(at, *id, sealed))?;
        self.note_verifications(at);
        Ok(())
    }

    /// Notes the verifications that have come from another device. After a user has ended one, the
    /// server decides which of the two a device gets.
    fn note_verifications(&mut self, at: usize) {
        let pins = self.look(at, Client::shared_keys).flatten().map(|shared| shared.pins).unwrap_or_default();
        for (account, _) in pins.into_iter().filter(|(_, pin)| pin.verified.is_some()) {
            let screen = &mut self.devices[at].screen;
            if !self.unverified.contains(&(screen.me, account)) && screen.verified.insert(account) {
                self.note(at, format_args!("knows account {account} as verified"));
            }
        }
    }

    /// Returns the items that the app gets from the store.
    pub(super) fn timeline(&mut self, at: usize, id: ConversationId) -> Checked<Vec<TimelineItem>> {
        let Some(process) = self.process(at) else { return Ok(Vec::new()) };
        let items = Api(process).items(id, ITEMS);
        self.carry_out_all(at)?;
        Ok(poll(pin!(items)).ok_or_else(|| Broken("sound", "a timeline waits for the server".to_owned()))??)
    }

    fn judge_timeline(&mut self, at: usize, id: ConversationId) -> Checked {
        let look = |core: &Client| core.conversation(id).map(|conv| (core.summary(conv, 0), conv.row.held.epoch));
        let Some((summary, restores)) = self.look(at, look).flatten() else { return Ok(()) };
        let items = self.timeline(at, id)?;
        self.judge_notices(at, id, &items, restores)?;
        let mut texts = BTreeSet::new();
        for item in &items {
            if self.judge_item(at, id, item)? && !texts.insert(item.text()) {
                return broken("authentic", (at, id), &format!("{:?} is shown twice", item.content));
            }
        }
        summary.last.iter().try_for_each(|last| self.judge_item(at, id, last).map(drop))?;
        let has_keys = self.look(at, Client::shared_keys).flatten().is_some();
        let follows_log = has_keys && self.devices[at].handset.disk.written.cursor(id) > Seq(0);
        let view = self.devices[at].screen.view(id);
        view.is_encrypted |= summary.settings.is_encrypted();
        view.has_timer |= follows_log && summary.settings.is_encrypted() && summary.settings.keep_s().is_some();
        if let Some(seq) = view.lines.iter().find(|seq| items.iter().all(|item| item.seq != Some(**seq))) {
            return broken("authentic", (at, id), &format!("the message at {seq} is gone without a line"));
        }
        Ok(())
    }

    fn judge_feed(&mut self, at: usize) -> Checked {
        let Some(process) = self.devices[at].handset.process().cloned() else { return Ok(()) };
        let Some(app) = &mut self.devices[at].app else { return Ok(()) };
        let Some((id, items)) = &mut app.feed else { return Ok(()) };
        let changes = process.core().borrow_mut().timeline_changes(FEED);
        if changes.is_empty() {
            return Ok(());
        }
        for change in changes {
            change.apply(items);
        }
        let id = *id;
        let items = items.clone();
        items.iter().try_for_each(|item| self.judge_item(at, id, item).map(drop))
    }

    fn judge_notices(&mut self, at: usize, id: ConversationId, items: &[TimelineItem], restores: u64) -> Checked {
        let notices: BTreeMap<Seq, EncryptionNotice> = items
            .iter()
            .filter_map(|item| item.seq.zip(item.notice()))
            .filter(|(_, notice)| {
                matches!(
                    notice,
                    EncryptionNotice::Keys { .. } | EncryptionNotice::Readers { .. } | EncryptionNotice::Invited { .. }
                )
            })
            .collect();
        let view = self.devices[at].screen.view(id);
        let old = std::mem::replace(&mut view.notices, notices.clone());
        let was_restored = std::mem::replace(&mut view.restores, restores) != restores;
        if was_restored {
            view.lines.clear();
            view.last_opened.retain(|_, seq| items.iter().any(|item| item.seq == Some(*seq)));
        }
        if let Some(seq) = old.keys().find(|seq| !notices.contains_key(seq) && !was_restored) {
            return broken("warned", (at, id), &format!("the notice at {seq} is gone"));
        }
        for (seq, notice) in notices.iter().filter(|(seq, notice)| was_restored || old.get(seq) != Some(notice)) {
            self.note(at, format_args!("shows {notice:?} at {seq} in {}", name(id)));
            self.devices[at].screen.view(id).announce(notice);
            let is_invited = |account| self.devices[at].screen.invited.get(&(id, account)) == Some(&at);
            if !self.server.disturbed.contains(&id) && notice.accounts().into_iter().any(is_invited) {
                if matches!(notice, EncryptionNotice::Keys { entered, changed } if changed.is_empty() && entered.iter().copied().all(is_invited))
                {
                    return broken("warned", (at, id), "the user's own invitation causes a warning");
                }
                self.cases.count(Case::Invited);
            }
        }
        Ok(())
    }

    /// Judges a commit that has reached the server.
    pub(super) fn judge_commit(&mut self, at: usize, id: ConversationId) -> Checked {
        let now_ms = self.now_ms();
        let has_post = self.look(at, |core| core.conversation(id).is_some_and(|conv| conv.outbox.queued() > 0));
        let earlier = &mut self.devices[at].screen.view(id).commits_ms;
        if earlier.len() >= FREE_COMMITS {
            if has_post == Some(false) {
                return broken("bounded", (at, id), "an idle device goes on committing");
            }
            if earlier.last().is_some_and(|last_ms| now_ms < last_ms + BACKOFF_MS) {
                return broken("bounded", (at, id), "the commits for a post do not back off");
            }
            self.cases.count(Case::BackedOff);
        }
        earlier.push(now_ms);
        Ok(())
    }

    /// Notes for each identity of the tree what it means if a mole with it opens this post.
    fn judge_seal(&mut self, at: usize, id: ConversationId, sealed: &Bytes) -> Checked {
        let screen = &self.devices[at].screen;
        let view = &screen.views[&id];
        if view.is_mistaken {
            return broken("secret", (at, id), "a post is sealed for another account than the known person");
        }
        if let Some((_, posts)) = self.removal.as_mut().filter(|(remover, _)| *remover == at) {
            posts.insert(sealed.clone());
        }
        for &identity in &view.tree {
            let verdict = if let Some(who) = screen.bars(id, identity.0) {
                broken("secret", (at, id), &format!("the server opens a post as {who}"))
            } else if let Some(why) = screen.lacks_notice(id, identity, Seq(u64::MAX)) {
                broken("warned", (at, id), &format!("the server opens a post, and {why}"))
            } else if view.unaccepted.contains(&identity.0) {
                broken("warned", (at, id), "the server opens a post as a reader that the user has not accepted")
            } else {
                Ok(())
            };
            self.verdicts.insert((sealed.clone(), identity), verdict);
        }
        let age_ms = self.now_ms() - view.renewed_ms.unwrap_or_default();
        if age_ms > Rules::default().sender_key_ms + DAY_MS / 2 {
            return broken("renewed", (at, id), &format!("a post is sealed with a key of {} days", age_ms / DAY_MS));
        }
        Ok(())
    }

    pub(super) fn judge_loot(&mut self, Loot { sealed, reader, device }: Loot) -> Checked {
        self.write(format_args!("a mole of account {} opens a post", reader.0));
        if device == STOLEN {
            if self.removal.as_ref().is_some_and(|(_, posts)| posts.contains(&sealed)) {
                return Err(Broken("secret", "a device seals a post for a device that it has removed".to_owned()));
            }
            self.cases.count(Case::ReadByThief);
            return Ok(());
        }
        let outside = || Err(Broken("secret", "a mole outside of the sender's tree opens a post".to_owned()));
        self.verdicts.remove(&(sealed, reader)).unwrap_or_else(outside)?;
        self.cases.count(Case::ReadAfterWarning);
        Ok(())
    }
}
