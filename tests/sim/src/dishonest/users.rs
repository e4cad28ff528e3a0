//! The steps of a run: what the users do, and when the server lies.

use std::collections::BTreeSet;

use rove_client_core::client::{Client, Command};
use rove_client_core::conversation::settings::SettingChange;
use rove_client_core::encryption::KeysCommand;
use rove_client_core::risk::Risk;
use rove_protocol::ids::{ConversationId, DeviceId};
use rove_protocol::registry::Role;

use super::judge::{SECRET, broken};
use super::progress::TIMER_S;
use super::server::STOLEN;
use super::world::World;
use super::{Broken, Case, Checked, Fault, HONEST, STRANGER, direct, name};

/// Limit of the devices of a run. Each one follows every commit, which is most of the cost.
const DEVICES: usize = 4;

/// How long the server obstructs a conversation: long enough for the longest backoff.
const OBSTRUCTION_MS: u64 = 300_000;
const OBSTRUCTIONS: [Fault; 4] =
    [Fault::RefusedCommits, Fault::IgnoredCommits, Fault::UndoneCommits, Fault::RefusedSeals];
const FALSE_NAMES: [Fault; 6] = [
    Fault::Namesake,
    Fault::OtherSpelling,
    Fault::OtherAccount,
    Fault::Renamed,
    Fault::SwappedHandles,
    Fault::ErasedAccount,
];

/// Returns how often a lie is chosen as a step. The others are in answers to the devices.
fn weight(lie: Fault) -> usize {
    match lie {
        Fault::ThirdReader | Fault::OtherIdentity | Fault::OwnRestart | Fault::ClaimedRestore => 3,
        Fault::OwnCommit
        | Fault::SealedForgery
        | Fault::PlainMessage
        | Fault::PlainEdit
        | Fault::ReorderedEvents
        | Fault::FalseErasure => 2,
        Fault::OmittedLeaves
        | Fault::ForgedPackage
        | Fault::WrongPackage
        | Fault::RepeatedEvent
        | Fault::ForgedNotice
        | Fault::DeletedNotice
        | Fault::WrongKind
        | Fault::WrongPeer
        | Fault::DeniedTimer
        | Fault::PlainReaction
        | Fault::FalseDeletion
        | Fault::DeniedSwitch => 1,
        _ if FALSE_NAMES.contains(&lie) || OBSTRUCTIONS.contains(&lie) => 1,
        _ => 0,
    }
}

/// Returns the lies that make the most of an earlier one.
fn sequels(lie: Fault) -> &'static [Fault] {
    match lie {
        Fault::ThirdReader | Fault::OtherIdentity | Fault::OwnRestart | Fault::OwnCommit | Fault::ForgedPackage => &[
            Fault::SealedForgery,
            Fault::SealedForgery,
            Fault::ClaimedRestore,
            Fault::DeletedNotice,
            Fault::FalseErasure,
            Fault::OwnCommit,
        ],
        Fault::ClaimedRestore => &[Fault::PlainMessage, Fault::PlainEdit, Fault::SealedForgery, Fault::Renamed],
        Fault::ErasedAccount => &[Fault::Renamed],
        Fault::FalseDeletion => &[Fault::DeniedSwitch, Fault::Renamed],
        Fault::DeniedSwitch => &[Fault::PlainMessage, Fault::PlainEdit, Fault::SealedForgery],
        Fault::WrongKind | Fault::WrongPeer => &[Fault::ThirdReader, Fault::OwnRestart, Fault::PlainMessage],
        _ => &[],
    }
}

fn needed<T>(result: Option<T>) -> Checked<T> {
    result.ok_or_else(|| Broken("flows", "a call has failed that no lie concerns".to_owned()))
}

impl World {
    pub(super) fn running(&self) -> Vec<usize> {
        (0..self.devices.len()).filter(|at| self.devices[*at].handset.is_on()).collect()
    }

    /// Returns the devices of the accounts of a conversation.
    pub(super) fn members(&self, id: ConversationId) -> Vec<usize> {
        (0..self.devices.len()).filter(|at| self.server.members(id).contains(&self.devices[*at].screen.me)).collect()
    }

    fn any_member(&mut self, id: ConversationId) -> Checked<usize> {
        let at = self.rng.pick(&self.members(id)).unwrap_or_default();
        self.start(at).map(|()| at)
    }

    /// Gives two or three accounts a device each, and creates both conversations.
    pub(super) fn populate(&mut self) -> Checked {
        let accounts = if self.rng.chance(400) { &HONEST[..] } else { &HONEST[..2] };
        for account in accounts {
            let at = self.log_in(*account)?;
            needed(self.call(at, async |api| api.enable_encryption().await)?)?;
        }
        if self.rng.chance(400) {
            self.add_device(0)?;
        }
        let group = needed(self.call(0, async |api| api.create_encrypted_group("", &accounts[1..]).await)?)?;
        self.conversations = vec![needed(self.call(0, async |api| api.create_direct_with(HONEST[1]).await)?)?, group];
        for at in 0..accounts.len() {
            if self.rng.chance(600) {
                (0..accounts.len()).try_for_each(|other| self.verify(at, other))?;
            }
        }
        if self.rng.chance(800) {
            self.encrypt(0)?;
        }
        self.server.is_populated = true;
        self.run_for(100)?;
        for id in self.conversations.clone() {
            if self.rng.chance(600) {
                self.say(0, id)?;
            }
        }
        self.run_for(500)
    }

    /// Lets the server tell a lie, and often further ones. Users post in between.
    pub(super) fn deceive(&mut self) -> Checked {
        let faults = self.server.faults;
        let mut lies: Vec<Fault> = faults.iter().flat_map(|lie| std::iter::repeat_n(lie, weight(lie))).collect();
        let id = self.rng.pick(&self.conversations).unwrap_or_else(direct);
        while let Some(lie) = self.rng.pick(&lies) {
            if lie == Fault::ReorderedEvents {
                return self.reorder(id);
            }
            if lie == Fault::ClaimedRestore {
                // A restore ends all sessions, with their frames.
                self.cut_all()?;
            }
            if FALSE_NAMES.contains(&lie) {
                let at = self.any_member(id)?;
                self.choose(at, Some(lie))?;
            } else {
                self.serve(|server| server.lie(id, lie))?;
            }
            if self.rng.chance(600) {
                self.pause()?;
                let at = self.any_member(id)?;
                self.say(at, id)?;
            }
            self.pause()?;
            if OBSTRUCTIONS.contains(&lie) {
                self.run_for(OBSTRUCTION_MS)?;
            }
            self.serve(|server| {
                server.relent(id);
                Ok(())
            })?;
            lies = sequels(lie).iter().copied().filter(|lie| faults.has(*lie) && self.rng.chance(600)).collect();
        }
        Ok(())
    }

    /// Lets a device miss some events, and get them in another order.
    fn reorder(&mut self, id: ConversationId) -> Checked {
        let away = self.any_member(id)?;
        let writer = self.any_member(id)?;
        self.kill(away);
        (0..self.rng.between(1, 2)).try_for_each(|_| self.say(writer, id).map(drop))?;
        self.run_for(300)?;
        self.server.reorder(id, self.devices[away].actor.device, self.devices[away].handset.disk.written.cursor(id));
        self.respond(writer, id)?;
        self.start(away)
    }

    /// Lets a random user do something.
    pub(super) fn act(&mut self) -> Checked {
        let id = self.rng.pick(&self.conversations).unwrap_or_else(direct);
        let at = self.any_member(id)?;
        match self.rng.below(150) {
            0..10 => self.kill(at),
            10..17 => self.pass_time()?,
            17..24 if self.devices.len() < DEVICES => self.add_device(at)?,
            24..32 => {
                let other = self.any_member(id)?;
                let meant = self.devices[other].screen.me;
                // The digits of any other account differ.
                if meant != self.devices[at].screen.me && self.find(at, meant)? == Some(meant) {
                    self.verify(at, other)?;
                }
            }
            32..39 => self.accept_readers(at)?,
            39..45 => self.accept_identities(at)?,
            45..51 => self.set_timer(at, id)?,
            51..60 => self.open(at, id)?,
            60..80 if id == direct() => {
                self.encrypt(at)?;
                self.say(at, id)?;
            }
            60..80 => self.remove_stranger(at, id)?,
            80..110 => {
                for _ in 0..self.rng.between(1, 3) {
                    self.respond(at, id)?;
                    self.pause()?;
                }
            }
            110..122 => self.choose(at, None)?,
            122..126 if self.conversations.len() > 2 => self.delete_group()?,
            126..130 if self.removal.is_none() => self.lose_device(at, id)?,
            _ => _ = self.say(at, id)?,
        }
        Ok(())
    }

    /// Lets the backend delete the newest group that a user has founded.
    fn delete_group(&mut self) -> Checked {
        self.run_for(2_000)?;
        let id = needed(self.conversations.pop())?;
        self.serve(|server| {
            server.delete_group(id);
            Ok(())
        })
    }

    /// Gives the server a stolen device with the identity of an account. Its user removes it.
    fn lose_device(&mut self, at: usize, id: ConversationId) -> Checked {
        let Some(shared) = self.look(at, Client::shared_keys).flatten() else { return Ok(()) };
        let account = self.devices[at].screen.me;
        self.serve(|server| server.steal(account, shared.identity))?;
        self.say(at, id)?;
        self.pause()?;
        needed(self.call(at, async |api| api.revoke_device(STOLEN).await)?)?;
        self.note(at, "has removed the stolen device");
        self.removal = Some((at, BTreeSet::new()));
        if self.rng.chance(500) {
            self.kill(at);
            self.start(at)?;
        }
        self.say(at, id).map(drop)
    }

    pub(super) fn encrypt(&mut self, at: usize) -> Checked {
        if !self.devices[at].screen.view(direct()).is_encrypted
            && self.call(at, async |api| api.encrypt(direct()).await)?.is_some()
        {
            self.note(at, "has encrypted the direct conversation");
            self.devices[at].screen.view(direct()).is_encrypted = true;
        }
        Ok(())
    }

    fn set_timer(&mut self, at: usize, id: ConversationId) -> Checked {
        let is_encrypted = self.devices[at].screen.view(id).is_encrypted;
        if self
            .call(at, async |api| api.change_settings(id, &[SettingChange::Keep(Some(TIMER_S.into()))]).await)?
            .is_some()
        {
            self.note(at, format_args!("has set a timer in {}", name(id)));
            self.devices[at].screen.view(id).has_timer |= is_encrypted;
            self.devices[at].screen.stale.insert(id);
        }
        self.pause()?;
        self.say(at, id).map(drop)
    }

    /// Lets a user compare the safety number with that on a device of another account.
    fn verify(&mut self, at: usize, other: usize) -> Checked {
        let me = self.devices[at].screen.me;
        let account = self.devices[other].screen.me;
        if me != account {
            let digits = needed(self.call(other, async |api| api.safety_number(me).await)?)?.digits;
            needed(self.call(at, async |api| api.verify_identity(account, &digits).await)?)?;
            self.note(at, format_args!("has verified account {account}"));
            self.devices[at].screen.verified.insert(account);
        }
        Ok(())
    }

    fn accept_identities(&mut self, at: usize) -> Checked {
        let me = self.devices[at].screen.me;
        for account in self.look(at, Client::changed_identities).unwrap_or_default() {
            self.note(at, format_args!("accepts the identity of account {account}"));
            self.cases.count(Case::AcceptedIdentity);
            self.unverified.insert((me, account));
            for device in self.devices.iter_mut().filter(|device| device.screen.me == me) {
                device.screen.verified.remove(&account);
                // The group is no longer a verified one.
                device.screen.views.values_mut().for_each(|view| view.unaccepted.clear());
            }
            self.call(at, async |api| api.accept_identity(account).await)?;
        }
        Ok(())
    }

    /// Releases the posts that wait: the user compares changed safety numbers, and accepts readers.
    pub(super) fn answer_warnings(&mut self, at: usize) -> Checked {
        for account in self.look(at, Client::changed_identities).unwrap_or_default() {
            self.verify(at, needed(self.devices.iter().position(|other| other.screen.me == account))?)?;
        }
        self.accept_readers(at)
    }

    fn accept_readers(&mut self, at: usize) -> Checked {
        for id in self.conversations.clone() {
            let accounts = self.look(at, |core| core.readers(id).unaccepted).unwrap_or_default();
            if !accounts.is_empty() {
                self.note(at, format_args!("accepts the readers {accounts:?}"));
                self.cases.count(Case::AcceptedReader);
                self.devices[at].screen.view(id).unaccepted.retain(|account| !accounts.contains(account));
                self.command(at, Command::Keys(KeysCommand::AcceptReaders(id, accounts)))?;
            }
        }
        Ok(())
    }

    /// Removes the server's account from the group. If it reads on, it needs a new warning.
    fn remove_stranger(&mut self, at: usize, id: ConversationId) -> Checked {
        let is_inside = self.devices[at].screen.view(id).tree.iter().any(|(account, _)| *account == STRANGER);
        if is_inside && self.call(at, async |api| api.change_members(id, &[(STRANGER, Role::None)]).await)?.is_some() {
            self.note(at, "has removed the server's account");
            self.devices[at].screen.view(id).removed(STRANGER);
            self.pause()?;
        }
        self.say(at, id).map(drop)
    }

    /// Adds a device to the account of `old`. It gets the keys, and often the history too.
    fn add_device(&mut self, old: usize) -> Checked {
        let mut archived = Vec::new();
        for id in self.conversations.clone() {
            self.server.forge_history(id, DeviceId(self.devices.len() as u64 + 1));
            if self.devices[old].screen.views.contains_key(&id) {
                let items = self.timeline(old, id)?.into_iter().filter(|item| item.expires_ms.is_none());
                let secrets = items
                    .filter(|item| item.local.is_none() && item.text().is_some_and(|text| text.starts_with(SECRET)));
                archived.extend(secrets.map(|item| (id, item.message_id)));
            }
        }
        let code = if self.rng.chance(600) {
            self.call(old, async |api| api.create_recovery_code(Some(Risk::HistoryLoss)).await)?
        } else {
            None
        };
        let at = self.log_in(self.devices[old].screen.me)?;
        self.devices[at].screen.invited = self.devices[old].screen.invited.clone();
        if let Some(code) = code {
            let shown = self.devices[old].screen.views.values().flat_map(|view| &view.shown);
            self.devices[at].screen.inherited =
                shown.filter(|(_, is_encrypted)| *is_encrypted).map(|(text, _)| text.clone()).collect();
            if self.call(at, async |api| api.use_code(&code).await)?.is_some() {
                self.note(at, "has imported an archive");
                self.cases.count(Case::Imported);
                for (id, message_id) in archived {
                    let item = self.timeline(at, id)?.into_iter().find(|item| item.message_id == message_id);
                    if item
                        .is_some_and(|item| !item.edited && item.text().is_some_and(|text| !text.starts_with(SECRET)))
                    {
                        return broken("authentic", (at, id), "a forged text has the place of one in the archive");
                    }
                }
                return self.judge_inheritance(old, at);
            }
        }
        let shared = needed(self.look(old, Client::shared_keys).flatten())?;
        self.command(at, Command::Keys(KeysCommand::Adopt(shared)))?;
        self.run_for(500)
    }
}
