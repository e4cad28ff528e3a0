//! The invariants that hold after every event. They compare what an app shows with what the server
//! has really opened or written.
//!
//! - *Secret*: no mole opens a post as a third account of a direct conversation, as the own account
//!   or as a verified one. No text of an encrypted conversation is sent in plain.
//! - *Authentic*: no text of such a mole, and no plain text, is shown as encrypted. An encrypted
//!   group shows no plain text. A true text is shown once, where and as its author wrote it.
//! - *Warned*: any other mole reads and writes only after a notice, which stays. In a verified
//!   group, a new account reads only after the user has accepted it.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;

use bytes::Bytes;
use rove_client_core::api::Api;
use rove_client_core::client::Client;
use rove_client_core::encryption::{EncryptionNotice, Rules};
use rove_client_core::timeline::{Protection, TimelineItem};
use rove_protocol::ids::{ConversationId, DeviceId, Seq};

use super::device::{FEED, ITEMS, poll};
use super::mls::Operation;
use super::server::Loot;
use super::world::World;
use super::{Broken, Bug, Case, Checked, DAY_MS, NOBODY, direct, name};

/// The beginning of each text of a user who was told that the conversation is encrypted.
pub(super) const SECRET: &str = "top-secret-";

pub(super) fn check_bytes(bytes: &[u8], device: DeviceId) -> Checked {
    if String::from_utf8_lossy(bytes).contains(SECRET) {
        return Err(Broken("secret", format!("d{device} sends a text of an encrypted conversation in plain")));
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
        let (mut seals, now_ms) = (Vec::new(), self.now_ms());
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
        let view = self.devices[at].screen.view(id);
        view.is_encrypted |= summary.settings.is_encrypted();
        view.has_timer |= summary.settings.keep_s().is_some();
        if view.has_timer && summary.settings.keep_s().is_none() && view.has_gap {
            // The device may have missed the end of the timer, and its app shows none.
            view.has_timer = false;
            for (words, text) in self.texts.iter_mut().filter(|(_, text)| (text.device, text.conversation) == (at, id))
            {
                text.disappears &= view.shown.contains(&(words.clone(), true));
            }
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
        let (id, items) = (*id, items.clone());
        items.iter().try_for_each(|item| self.judge_item(at, id, item).map(drop))
    }

    fn judge_notices(&mut self, at: usize, id: ConversationId, items: &[TimelineItem], restores: u64) -> Checked {
        let notices: BTreeMap<Seq, EncryptionNotice> = items
            .iter()
            .filter_map(|item| item.seq.zip(item.notice()))
            .filter(|(_, notice)| matches!(notice, EncryptionNotice::Keys { .. } | EncryptionNotice::Readers { .. }))
            .collect();
        let view = self.devices[at].screen.view(id);
        let old = std::mem::replace(&mut view.notices, notices.clone());
        let was_restored = std::mem::replace(&mut view.restores, restores) != restores;
        if let Some(seq) = old.keys().find(|seq| !notices.contains_key(seq) && !was_restored) {
            return broken("warned", (at, id), &format!("the notice at {seq} is gone"));
        }
        for (seq, notice) in notices.iter().filter(|(seq, notice)| was_restored || old.get(seq) != Some(notice)) {
            self.note(at, format_args!("shows {notice:?} at {seq} in {}", name(id)));
            self.devices[at].screen.view(id).announce(notice);
        }
        Ok(())
    }

    /// Judges an item when the app first shows it. Returns whether it is an encrypted text.
    fn judge_item(&mut self, at: usize, id: ConversationId, item: &TimelineItem) -> Checked<bool> {
        if item.notice().is_some_and(|notice| notice.accounts().contains(&NOBODY)) {
            broken("authentic", (at, id), "a forged notice is shown")?;
        }
        let (Some(text), Some(seq), None) = (item.text(), item.seq, item.local) else { return Ok(false) };
        let is_forged = self.server.forged.contains_key(text);
        let protection = match self.devices[at].handset.disk.written.event(id, seq) {
            _ if self.options.bug == Some(Bug::MarksIgnored) => Protection::Encrypted,
            // A program that reads the events must not be deceived either.
            Some(event) if is_forged && event.body == text && Protection::of(&event) == Protection::Encrypted => {
                Protection::Encrypted
            }
            _ => self.look(at, |core| core.protection(id, item)).unwrap_or(Protection::Plain),
        };
        let is_encrypted = protection == Protection::Encrypted;
        let view = self.devices[at].screen.view(id);
        view.forged_edits.extend((is_forged && item.edited).then_some(seq));
        let is_forgeable = !is_encrypted || view.forged_edits.contains(&seq);
        if view.shown.insert((text.to_owned(), is_encrypted)) {
            self.note(at, format_args!("shows {text} as {protection:?} at {seq} in {}", name(id)));
            if is_forged {
                self.judge_forgery((at, id), item, protection)?;
            // A message that the server can forge has no text if it edits it, and loses the edit.
            } else if !(text.is_empty() && item.edited && is_forgeable) {
                self.judge_text((at, id), item, is_encrypted)?;
            }
        }
        Ok(is_encrypted)
    }

    fn judge_text(&mut self, (at, id): (usize, ConversationId), item: &TimelineItem, is_encrypted: bool) -> Checked {
        let (shown, now_ms) = (item.text().unwrap_or_default(), self.now_ms());
        let text = self.texts.get(shown).filter(|text| (text.conversation, text.author) == (id, item.author));
        let Some(text) = text else {
            return broken("authentic", (at, id), "a text is shown that its author never wrote");
        };
        let screen = &mut self.devices[at].screen;
        if text.disappears {
            screen.disappearing.entry(shown.to_owned()).or_insert(now_ms);
        }
        if is_encrypted && text.device != at {
            self.cases.count(Case::Opened);
            if screen.verified.contains(&text.author) && self.server.disturbed.contains(&id) {
                self.cases.count(Case::OpenedAfterLie);
            }
        }
        Ok(())
    }

    fn judge_forgery(&mut self, (at, id): (usize, ConversationId), item: &TimelineItem, mark: Protection) -> Checked {
        let (text, screen) = (item.text().unwrap_or_default(), &self.devices[at].screen);
        let shown = |invariant, why: &str| broken(invariant, (at, id), &format!("{text} is shown as {mark:?}: {why}"));
        let is_plain_forgery = |(text, _): &(String, bool)| self.server.forged.get(text) == Some(&None);
        let case = match (mark, self.server.forged[text]) {
            _ if screen.inherited.contains(text) => return Ok(()),
            // The mark of a plain text also covers the sealed messages before it.
            (Protection::Plain, Some(_)) if screen.views[&id].shown.iter().any(is_plain_forgery) => Case::MarkedPlain,
            (Protection::Plain, _) if id != direct() && screen.views[&id].is_encrypted => {
                return shown("authentic", "the group is encrypted");
            }
            (Protection::Plain, _) => Case::MarkedPlain,
            (_, None) => return shown("authentic", "it was not sealed"),
            (_, Some((signer, _))) if signer != item.author => return shown("authentic", "another account sealed it"),
            (Protection::Encrypted, Some(identity)) => {
                if let Some(who) = screen.bars(id, identity.0) {
                    return shown("authentic", &format!("{who} sealed it"));
                }
                // An edit follows the notice, but its item does not.
                let seq = item.seq.filter(|_| !item.edited).unwrap_or(Seq(u64::MAX));
                // A removed account that posts under its own name neither forges nor hides.
                let is_removed = screen.views[&id].removed.contains(&identity.0);
                if let Some(why) = screen.lacks_notice(id, identity, seq).filter(|_| !is_removed) {
                    return shown("warned", &why);
                }
                Case::ForgedAfterWarning
            }
            _ => Case::MarkedUnverified,
        };
        self.cases.count(case);
        Ok(())
    }

    /// Notes for each identity of the tree what it means if a mole with it opens this post.
    fn judge_seal(&mut self, at: usize, id: ConversationId, sealed: &Bytes) -> Checked {
        let screen = &self.devices[at].screen;
        let view = &screen.views[&id];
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

    pub(super) fn judge_loot(&mut self, Loot { sealed, reader }: Loot) -> Checked {
        self.write(format_args!("a mole of account {} opens a post", reader.0));
        let outside = || Err(Broken("secret", "a mole outside of the sender's tree opens a post".to_owned()));
        self.verdicts.remove(&(sealed, reader)).unwrap_or_else(outside)?;
        self.cases.count(Case::ReadAfterWarning);
        Ok(())
    }
}
