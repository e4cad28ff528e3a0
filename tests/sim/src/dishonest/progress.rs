//! The invariants that hold when the devices are idle, and the end of a run.
//!
//! - *Timely*: a disappearing text leaves every store, whatever the server says about the time.
//! - *Erased*: without lies, so do a deleted or replaced text, and the texts of a deleted group.
//! - *Renewed*: leaves and key packages get new keys by the clock of their device.
//! - *Flows*: every text of an undisturbed conversation reaches its devices. When the lies end, so
//!   do new texts everywhere, and the verifications.

use rove_client_core::client::{Client, Command};
use rove_client_core::encryption::Rules;

use super::judge::broken;
use super::world::World;
use super::{Broken, Case, Checked, DAY_MS, Fault};
use crate::device::Handset;

/// The timer of a conversation. The steps of a run are shorter, and each jump of the time longer.
pub(super) const TIMER_S: u32 = 3_600;
/// The jumps outlast a timer, the key of a sender, and the key of a reader.
const JUMPS_MS: [u64; 4] = [2 * DAY_MS, 8 * DAY_MS, 8 * DAY_MS, 31 * DAY_MS];
/// The longest backoff of a waiting post, rounded up.
const BACKOFF_MS: u64 = 260_000;

/// Returns whether a store has a posted text. The rows of keys have the lost messages.
fn has_text(handset: &Handset, text: &str) -> bool {
    handset.disk.written.posted().any(|row| String::from_utf8_lossy(&row).contains(text))
}

impl World {
    pub(super) fn pass_time(&mut self) -> Checked {
        let jump_ms = self.rng.pick(&JUMPS_MS).unwrap_or_default();
        self.run_for(2_000)?;
        if self.server.faults.has(Fault::StoppedClock) && self.server.stopped_ms.is_none() {
            self.write("lie stopped-clock");
            self.server.stopped_ms = Some(self.now_ms());
        }
        self.write(format_args!("{} days pass", jump_ms / DAY_MS));
        self.skipped_ms += jump_ms;
        self.denied_ms += self.server.stopped_ms.map_or(0, |_| jump_ms);
        self.devices
            .iter_mut()
            .flat_map(|device| device.screen.views.values_mut())
            .for_each(|view| view.commits_ms.clear());
        self.serve(|server| {
            server.expire();
            Ok(())
        })?;
        self.cut_all()?;
        self.run_for(2_000)?;
        self.running().into_iter().try_for_each(|at| self.check_timers(at))
    }

    pub(super) fn cut_all(&mut self) -> Checked {
        (0..self.devices.len()).try_for_each(|at| self.cut(at))
    }

    fn check_timers(&mut self, at: usize) -> Checked {
        let now_ms = self.now_ms() - self.devices[at].screen.unconfirmed_ms;
        let device = &mut self.devices[at];
        for (text, _) in device.screen.disappearing.extract_if(.., |_, shown_ms| *shown_ms + DAY_MS < now_ms) {
            if !self.texts[&text].disappears {
                continue;
            }
            if has_text(&device.handset, &text) {
                return broken("timely", (at, self.texts[&text].conversation), &format!("{text} has not disappeared"));
            }
            self.cases.count(Case::Expired);
        }
        Ok(())
    }

    /// Ends the lies, and checks that all devices work again.
    pub(super) fn end(&mut self) -> Checked {
        if self.devices.iter().any(|device| !device.screen.disappearing.is_empty()) {
            self.pass_time()?;
        }
        self.write("the lies end");
        self.server.repent();
        self.cut_all()?;
        let all = 0..self.devices.len();
        all.clone().try_for_each(|at| self.start(at))?;
        self.calm()?;
        all.clone().try_for_each(|at| self.check_timers(at).and_then(|()| self.check_keys(at)))?;
        // A new session brings the verifications, and a stream shows a restore that had no name.
        self.cut_all()?;
        for id in self.conversations.clone() {
            self.members(id).into_iter().try_for_each(|at| self.command(at, Command::Open(id)))?;
        }
        self.run_for(2_000)?;
        self.encrypt(0)?;
        // The first post shows each device what it has missed.
        let mut last = Vec::new();
        for _ in 0..2 {
            last.clear();
            for id in self.conversations.clone() {
                let at = self.rng.pick(&self.members(id)).unwrap_or_default();
                last.extend(self.say(at, id)?);
            }
            self.calm()?;
            all.clone().try_for_each(|at| self.answer_warnings(at))?;
            self.calm()?;
            self.wait_for_posts()?;
        }
        self.check_verifications()?;
        self.check_erasures()?;
        self.check_texts(&last)
    }

    /// Waits for posts that back off. A commit may bring a warning, and then needs another.
    fn wait_for_posts(&mut self) -> Checked {
        for _ in 0..3 {
            let waits = |core: &Client| core.conversations().any(|conv| conv.outbox.queued() > 0);
            if self.running().into_iter().any(|at| self.look(at, waits) == Some(true)) {
                self.run_for(BACKOFF_MS)?;
                self.running().into_iter().try_for_each(|at| self.answer_warnings(at))?;
                self.calm()?;
            }
        }
        Ok(())
    }

    fn check_erasures(&mut self) -> Checked {
        for (words, text) in self.texts.iter().filter(|(_, text)| !self.server.disturbed.contains(&text.conversation)) {
            let id = text.conversation;
            let (case, devices) = if !self.conversations.contains(&id) {
                (Case::DeletedGroup, self.members(id))
            } else if self.deleted.contains(&text.message) {
                (Case::Erased, self.members(id))
            } else if text.is_replaced {
                (Case::Erased, text.readers.clone())
            } else {
                continue;
            };
            if let Some(at) = devices.into_iter().find(|at| has_text(&self.devices[*at].handset, words)) {
                return broken("erased", (at, id), &format!("{words} is still stored"));
            }
            self.cases.count(case);
        }
        Ok(())
    }

    fn check_keys(&self, at: usize) -> Checked {
        let screen = &self.devices[at].screen;
        let rules = Rules::default();
        let is_older = |made_ms: u64, limit_ms: u64| made_ms + limit_ms + DAY_MS / 2 < self.now_ms();
        if is_older(screen.packages_ms, rules.batch_ms) {
            return Err(Broken("renewed", format!("d{} keeps old key packages", at + 1)));
        }
        for (id, view) in
            screen.views.iter().filter(|(id, _)| self.conversations.contains(id) && !self.server.disturbed.contains(id))
        {
            if view.renewed_ms.is_some_and(|renewed_ms| is_older(renewed_ms, rules.reader_key_ms)) {
                return broken("renewed", (at, *id), "a device that only reads keeps an old key");
            }
        }
        Ok(())
    }

    fn check_verifications(&mut self) -> Checked {
        for (at, device) in self.devices.iter().enumerate() {
            let me = device.screen.me;
            let siblings = self.devices.iter().filter(|other| other.screen.me == me && other.actor != device.actor);
            let verified = siblings.flat_map(|other| &other.screen.verified);
            for account in verified.filter(|account| !self.unverified.contains(&(me, **account))) {
                if !device.screen.verified.contains(account) {
                    return Err(Broken("flows", format!("d{} does not know account {account} as verified", at + 1)));
                }
                self.cases.count(Case::SharedVerification);
            }
        }
        Ok(())
    }

    fn check_texts(&self, last: &[String]) -> Checked {
        for (words, text) in &self.texts {
            let id = text.conversation;
            let is_safe = !text.disappears
                && !text.is_replaced
                && !self.deleted.contains(&text.message)
                && self.conversations.contains(&id)
                && !self.server.disturbed.contains(&id)
                && !self.devices.iter().any(|one| one.screen.views.get(&id).is_some_and(|view| view.has_timer));
            let lacks = |at: &&usize| !self.devices[**at].screen.views[&id].shown.contains(&(words.clone(), true));
            if let Some(at) = text.readers.iter().find(lacks)
                && (is_safe || last.contains(words))
            {
                return broken("flows", (*at, id), &format!("{words} was never shown as encrypted"));
            }
        }
        Ok(())
    }
}
