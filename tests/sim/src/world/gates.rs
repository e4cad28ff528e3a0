//! Operators who upgrade the cluster, suspend and restore accounts, and switch the check. They
//! repeat a command until it is done.

use std::collections::BTreeSet;

use rove_core::apply_version::ApplyVersions;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::Gate;
use rove_core::directory::backends::{BackendChange, HookKind};
use rove_core::directory::{DirectoryCommand, MemoryDirectory};
use rove_protocol::ids::AccountId;

use super::World;
use crate::client::Client;
use crate::faults::Fault;
use crate::journal::Record;
use crate::node::{NodeEvent, founded};
use crate::options::BACKEND;

/// How long an operator waits before the next attempt, perhaps at another node.
const AGAIN_US: u64 = 700_000;

/// The state of the directory's outbox, as far as any node has seen it.
#[derive(Debug, Default)]
pub(super) struct Gates {
    /// The newest gate; `done` is the newest gate that all partitions have applied.
    seen: u64,
    done: u64,
    /// The gate that raises the apply version to the newest one.
    raised: Option<u64>,
    /// Accounts that are suspended in the directory.
    suspended: BTreeSet<AccountId>,
    /// Whether the check is on in the directory. `None` before its first switch.
    checks: Option<bool>,
}

impl Gates {
    pub(super) fn is_raised_everywhere(&self) -> bool {
        self.raised.is_some_and(|raised| raised <= self.done)
    }

    /// Returns whether no account is suspended, and no gate is pending.
    pub(super) fn are_open(&self) -> bool {
        self.suspended.is_empty() && self.done == self.seen
    }
}

/// Returns the directory before its first entry, with all accounts.
pub(super) fn directory(clients: &[Client]) -> MemoryDirectory {
    founded(&clients.iter().map(Client::account).chain([BACKEND]).collect()).unwrap_or_default()
}

impl World {
    pub(super) fn raise_apply_version(&mut self) {
        let version = ApplyVersions::THIS.highest;
        self.operate(&DirectoryCommand::RaiseApplyVersion { version, members: self.map.version });
    }

    /// Raises the apply version. Once this is done, suspends or restores an account.
    pub(super) fn turn_gate(&mut self) {
        if self.gates.raised.is_none() {
            return self.raise_apply_version();
        }
        let accounts: Vec<AccountId> = self.clients.iter().map(Client::account).collect();
        let Some(account) = self.rng.pick(&accounts) else { return };
        self.operate(&if self.gates.suspended.contains(&account) {
            DirectoryCommand::RestoreAccount { account }
        } else {
            DirectoryCommand::SuspendAccount { account }
        });
    }

    /// Raises the apply version. Once this is done, switches the check.
    pub(super) fn turn_check(&mut self) {
        if self.gates.raised.is_none() {
            return self.raise_apply_version();
        }
        let change = if self.gates.checks == Some(true) {
            BackendChange::RemoveHook { kind: HookKind::Check }
        } else {
            BackendChange::SetHook { kind: HookKind::Check, address: Vec::new(), allows_on_failure: false }
        };
        self.operate(&DirectoryCommand::Backend { backend: BACKEND, change });
    }

    /// Sends a command of an operator to a random node.
    pub(super) fn operate(&mut self, command: &DirectoryCommand) {
        self.again_us = self.queue.now_us() + AGAIN_US;
        let nodes = self.present();
        if let Some(node) = self.rng.pick(&nodes) {
            self.deliver_event(node, None, NodeEvent::Propose(DIRECTORY, command.encode()));
        }
    }

    /// Returns whether it is time for the next attempt.
    pub(super) fn asks_again(&self) -> bool {
        self.queue.now_us() >= self.again_us
    }

    /// Records the gates in the outbox of a node that no other node had before.
    pub(super) fn see_gates(&mut self, gates: &[(u64, Gate)]) {
        for (number, gate) in gates {
            if *number <= self.gates.seen {
                continue;
            }
            self.gates.seen = *number;
            let (account, suspended) = match gate {
                Gate::AccountSuspended(account) => (*account, true),
                Gate::AccountRestored(account) => (*account, false),
                Gate::ApplyVersion(_) => {
                    self.gates.raised = Some(*number);
                    continue;
                }
                Gate::Check { is_on, .. } => {
                    self.gates.checks = Some(*is_on);
                    self.record(Record::CheckGate { number: *number, is_on: *is_on });
                    continue;
                }
                Gate::DeviceRevoked(_) | Gate::Leaves { .. } => continue,
            };
            if suspended {
                self.gates.suspended.insert(account);
            } else {
                self.gates.suspended.remove(&account);
            }
            self.record(Record::Gate { number: *number, account, suspended });
        }
    }

    /// Records that all partitions have applied the gates up to `number`.
    pub(super) fn see_gates_done(&mut self, number: u64) {
        if number > self.gates.done {
            self.gates.done = number;
            self.fired.count(Fault::Gate);
            self.record(Record::GatesDone { number });
        }
    }

    /// Switches the check on at the start, and restores all accounts after the last fault.
    pub(super) fn look_after_gates(&mut self) {
        if self.plan.faults.has(Fault::Check) && self.gates.checks.is_none() && self.rng.chance(200) {
            self.turn_check();
        }
        if !self.healed || !self.asks_again() {
            return;
        }
        if let Some(account) = self.gates.suspended.first().copied() {
            self.operate(&DirectoryCommand::RestoreAccount { account });
        }
    }
}
