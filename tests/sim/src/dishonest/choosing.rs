//! How users choose people by handle. The model knows whom they meant.

use rove_client_core::accounts::people::PeopleOptions;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::registry::Role;

use super::world::World;
use super::{Broken, Case, Checked, Fault, HONEST, direct, handle, name};

/// Limit of the conversations in which users write, because each one has its commits.
const CONVERSATIONS: usize = 3;

impl World {
    /// Returns the accounts that the user of a device may mean.
    fn acquaintances(&self, at: usize) -> Vec<AccountId> {
        let has_device = |account: &AccountId| self.devices.iter().any(|device| device.screen.me == *account);
        HONEST.into_iter().filter(|account| *account != self.devices[at].screen.me).filter(has_device).collect()
    }

    /// Lets a user write to a person. The server may first lie about that person's handle.
    pub(super) fn choose(&mut self, at: usize, lie: Option<Fault>) -> Checked {
        let Some(meant) = self.rng.pick(&self.acquaintances(at)) else { return Ok(()) };
        if let Some(lie) = lie {
            self.serve(|server| {
                server.misname(lie, meant);
                Ok(())
            })?;
            self.call(at, async |api| api.profile(meant).await)?;
            self.pause()?;
        }
        let lacking = |id: &ConversationId| {
            *id != direct() && self.members(*id).contains(&at) && !self.server.members(*id).contains(&meant)
        };
        if let Some(id) = self.conversations.iter().copied().find(lacking) {
            self.invite(at, id, meant)
        } else if ConversationId::direct(self.devices[at].screen.me, meant) == direct() && self.rng.chance(500) {
            self.write_to(at, meant)
        } else {
            self.found_group(at, meant)
        }
    }

    fn typed(&mut self, meant: AccountId) -> String {
        if self.rng.chance(200) { handle(meant).to_uppercase() } else { handle(meant).to_owned() }
    }

    /// Returns the account that the app finds for a person: by a command, or in a picker.
    pub(super) fn find(&mut self, at: usize, meant: AccountId) -> Checked<Option<AccountId>> {
        let typed = self.typed(meant);
        let found = if self.rng.chance(500) {
            self.call(at, async |api| api.find_accounts(&[&typed]).await)?.and_then(|all| all.into_iter().next())
        } else {
            let found = self.call(at, async |api| api.find_people(&typed, PeopleOptions::default()).await)?;
            let mut people = found.into_iter().flat_map(|found| found.people).map(|person| person.info);
            people.find(|info| info.handle.eq_ignore_ascii_case(&typed))
        };
        let found = found.map(|info| info.account).filter(|account| *account != self.devices[at].screen.me);
        self.note(at, format_args!("finds {found:?} for {typed}"));
        Ok(if self.goes_on(at, meant, found.map(|found| found == meant))? { found } else { None })
    }

    /// Judges a look-up, and returns whether the run follows its result. `is_right` is `None` after
    /// a failure. A device has nothing to compare the first answer about a person with.
    fn goes_on(&mut self, at: usize, meant: AccountId, is_right: Option<bool>) -> Checked<bool> {
        let screen = &mut self.devices[at].screen;
        let is_known = screen.verified.contains(&meant) || screen.contacts.contains(&meant);
        if is_known && self.server.misnames(meant) {
            self.cases.count(Case::KeptHandle);
        }
        if is_right == Some(true) && screen.has_read_with(meant) {
            screen.contacts.insert(meant);
        }
        if is_right.is_none() && !self.server.has_misnamed {
            return Err(Broken("flows", format!("d{} does not find {}", at + 1, handle(meant))));
        }
        Ok(is_right.is_some_and(|is_right| is_right || is_known))
    }

    fn write_to(&mut self, at: usize, meant: AccountId) -> Checked {
        let typed = self.typed(meant);
        let id = self.call(at, async |api| api.create_direct(&typed).await)?;
        if self.goes_on(at, meant, id.map(|id| id == direct()))?
            && let Some(id) = id
        {
            self.note(at, format_args!("opens {} for {typed}", name(id)));
            self.devices[at].screen.view(id).is_mistaken = id != direct();
            self.say(at, id)?;
        }
        Ok(())
    }

    fn found_group(&mut self, at: usize, meant: AccountId) -> Checked {
        let Some(found) = self.find(at, meant)? else { return Ok(()) };
        if found == meant && self.conversations.len() >= CONVERSATIONS {
            return Ok(());
        }
        let Some(id) = self.call(at, async |api| api.create_encrypted_group("", &[found]).await)? else {
            return Ok(());
        };
        self.conversations.push(id);
        self.devices[at].screen.view(id).is_encrypted = true;
        self.devices[at].screen.view(id).is_mistaken = found != meant;
        self.say(at, id)?;
        self.run_for(500)?;
        match self.acquaintances(at).into_iter().find(|other| *other != meant) {
            Some(other) if self.rng.chance(600) => self.invite(at, id, other),
            _ => Ok(()),
        }
    }

    fn invite(&mut self, at: usize, id: ConversationId, meant: AccountId) -> Checked {
        let Some(found) = self.find(at, meant)? else { return Ok(()) };
        self.note(at, format_args!("invites account {found} to {}", name(id)));
        let me = self.devices[at].screen.me;
        for device in self.devices.iter_mut().filter(|device| device.screen.me == me) {
            device.screen.invited.insert((id, found), at);
        }
        self.devices[at].screen.view(id).is_mistaken |= found != meant;
        self.call(at, async |api| api.change_members(id, &[(found, Role::Member)]).await)?;
        self.pause()?;
        self.say(at, id).map(drop)
    }
}
