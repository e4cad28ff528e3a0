//! The state of the directory on a node. It does the work of the server's directory writer.

use std::collections::BTreeSet;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::directory::{
    AccountRow, AccountState, DirectoryEffect, DirectoryError, DirectoryMachine, DirectoryRead, DirectoryTx,
    MemoryDirectory,
};
use rove_core::node::{Applied, Event};
use rove_core::raft::Committed;
use rove_protocol::ids::AccountId;

use super::engine::{Outcome, Served};
use super::machine::Machine;
use super::{Action, Context, Node, Running};
use crate::options::BACKEND;

/// The number of outbox entries that the core gets at once. Small, so that it needs several rounds.
pub(super) const GATES: usize = 3;

/// Returns the directory before its first entry. All accounts exist already.
pub fn founded(accounts: &BTreeSet<AccountId>) -> Result<MemoryDirectory, DirectoryError> {
    let mut directory = MemoryDirectory::default();
    for id in accounts {
        let handle = crate::wire::handle(*id);
        let row = AccountRow {
            id: *id,
            handle: handle.clone(),
            handle_key: handle,
            name: String::new(),
            password_hash: if *id == BACKEND { AccountRow::BOT.to_owned() } else { String::new() },
            state: AccountState::Active,
            created_ms: 0,
        };
        directory.put_account(&row)?;
    }
    Ok(directory)
}

impl Running {
    /// Applies entries of the directory, and passes its outbox to the core. Returns the new
    /// position of the state.
    pub(super) fn apply_directory(&mut self, entries: Vec<Committed>, context: &mut Context<'_>) -> Served<Applied> {
        let Some(Machine::Directory(machine)) = self.machines.get_mut(&DIRECTORY) else {
            return Err("there is no directory".into());
        };
        let mut effects = Vec::new();
        let mut term = 0;
        for entry in entries {
            let result = machine.apply(&mut self.directory, entry.index, &entry.data, &mut effects);
            result?;
            super::apply::applied(self.id, &self.core, DIRECTORY, &entry, machine.state_hash(), context)?;
            term = entry.term;
        }
        let mut applied =
            Applied { index: machine.applied(), term, state_hash: machine.state_hash(), ..Applied::default() };
        for effect in effects {
            match effect {
                DirectoryEffect::Answer { origin, outcome } if origin.node == self.id => {
                    applied.answered.push(origin.ticket);
                    self.answered(origin.ticket, Outcome::Directory(outcome), context)?;
                }
                DirectoryEffect::Members(map) => context.actions.push(Action::Members(map)),
                DirectoryEffect::OutboxGrew => {
                    let rows = self.directory.outbox(usize::MAX)?;
                    context.actions.push(Action::Gates(rows.iter().map(|row| (row.number, row.gate)).collect()));
                    self.report_outbox(context)?;
                }
                DirectoryEffect::GatesDone(number) => {
                    context.actions.push(Action::GatesDone(number));
                    self.report_outbox(context)?;
                }
                DirectoryEffect::Answer { .. }
                | DirectoryEffect::DeviceRevoked(_)
                | DirectoryEffect::PushDisplaced(_)
                | DirectoryEffect::ManyDevices(_)
                | DirectoryEffect::ProfileChanged(_)
                | DirectoryEffect::HooksChanged
                | DirectoryEffect::PolicyChanged
                | DirectoryEffect::AvatarChanged { .. }
                | DirectoryEffect::ApplyVersion(_) => {}
            }
        }
        self.answer_gated(self.directory.outbox(1)?.first().map_or(u64::MAX, |row| row.number), context)?;
        Ok(applied)
    }

    fn report_outbox(&mut self, context: &Context<'_>) -> Served {
        let most = if context.now_us < self.gates_held_until_us { 0 } else { GATES };
        let rows = self.directory.outbox(most)?;
        self.notify_core(Event::Outbox(rows));
        Ok(())
    }

    /// Delivers no gates for some time.
    pub(super) fn hold_gates(&mut self, for_us: u64, context: &mut Context<'_>) {
        self.gates_held_until_us = context.now_us + for_us;
        self.later(for_us, context, |node, (), context| node.report_outbox(context));
    }
}

impl Node {
    /// Replaces the directory of this node with that of a snapshot.
    pub(super) fn install_directory(&mut self, directory: &MemoryDirectory, context: &mut Context<'_>) -> Served {
        self.data.checkpoint = directory.clone();
        let Some(running) = &mut self.running else { return Ok(()) };
        running.directory = directory.clone();
        let machine = DirectoryMachine::load(&running.directory)?;
        running.machines.insert(DIRECTORY, Machine::Directory(machine));
        running.report_outbox(context)?;
        if let Some(map) = directory.members()? {
            context.actions.push(Action::Members(map));
        }
        Ok(())
    }
}
