//! Remembers the devices that the user removes, and removes them again if they return.
//!
//! A *check* lists the account's devices, and revokes the removed ones among them. It runs in the
//! first session after a removal or a restore. A copy of the server's disk names no restore, so it
//! also runs daily, after a replaced log, and when a roster or the app's list has a removed device.

use bytes::Bytes;
use rove_protocol::ids::DeviceId;

use crate::client::io::{AccountEvent, Io, Output};
use crate::client::{Answer, CallId};
use crate::error::Error;
use crate::storage::decisions::{CheckedDevices, KnownDevices};
use crate::storage::store::Fact;
use crate::types::DeviceDetails;

/// A day: a script that connects every minute rarely pays for the request.
const CHECK_EVERY_MS: u64 = 86_400_000;
/// The wait after a failed check. It doubles up to about 20 minutes.
const RETRY_MS: u64 = 5_000;
const RETRY_DOUBLINGS: u32 = 8;

/// A command that logs devices out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Removal {
    Device(DeviceId),
    /// A change of the password, with the body of its request.
    Others(Option<Bytes>),
}

impl Removal {
    pub(super) fn remember(&self, io: &mut Io, known: &KnownDevices, own: DeviceId) {
        match self {
            Self::Device(device) => io.decisions.devices.remove(*device, known),
            Self::Others(_) => {
                known.ids().filter(|id| *id != own).for_each(|id| io.decisions.devices.remove(id, known));
            }
        }
        store(io);
    }
}

fn write_devices(io: &mut Io) {
    io.write_fact(Fact::RemovedDevices(io.decisions.devices.clone()));
}

fn store(io: &mut Io) {
    write_devices(io);
    io.emit(Output::Account(AccountEvent::RemovedDevicesChanged));
}

/// Takes a list of the server, and returns the removed devices in it.
pub(super) fn review(io: &mut Io, listed: &[DeviceDetails], own: DeviceId) -> Vec<DeviceId> {
    if io.decisions.devices.note_reused_ids(listed) {
        store(io);
    }
    io.decisions.devices.returned(listed, own)
}

/// The next step of a check of devices.
#[derive(Debug)]
pub(super) enum CheckStep {
    Revoke(DeviceId),
    /// The check is over. These commands have waited for the list of devices.
    End(Vec<CallId>),
}

#[derive(Debug, Default)]
pub(super) struct DeviceCheck {
    due_ms: Option<u64>,
    /// The record that the running check stores if it succeeds.
    running: Option<CheckedDevices>,
    returned: Vec<DeviceId>,
    failures: u32,
    waiting: Vec<CallId>,
}

impl DeviceCheck {
    pub(super) fn is_running(&self) -> bool {
        self.running.is_some() || self.due_ms == Some(0)
    }

    pub(super) fn request(&mut self, io: &mut Io) {
        if io.decisions.devices.has_removed_devices() {
            self.due_ms = Some(0);
            io.wake_at(io.now_ms());
        }
    }

    /// Lets a command wait for a check, so that the app does not show a removed device.
    pub(super) fn request_for(&mut self, io: &mut Io, call: CallId) {
        self.waiting.push(call);
        self.request(io);
    }

    pub(super) fn session_began(&mut self, io: &mut Io) {
        let is_recent = |last: CheckedDevices| {
            last.restored_ms == io.restored_ms && last.wall_ms.abs_diff(io.wall_ms()) < CHECK_EVERY_MS
        };
        if !io.decisions.devices.checked.is_some_and(is_recent) {
            self.request(io);
        }
    }

    /// Returns whether a check begins now, and needs the list.
    pub(super) fn begins(&mut self, io: &mut Io) -> bool {
        let Some(due_ms) = self.due_ms else { return false };
        let None = self.running else { return false };
        if io.now_ms() < due_ms {
            io.wake_at(due_ms);
            return false;
        }
        self.due_ms = None;
        self.running = Some(CheckedDevices { wall_ms: io.wall_ms(), restored_ms: io.restored_ms });
        // If the process ends before the check, the next one begins it again.
        if io.decisions.devices.checked.take().is_some() {
            write_devices(io);
        }
        true
    }

    pub(super) fn answered(&mut self, io: &mut Io, answer: &Result<Answer, Error>, own: DeviceId) -> CheckStep {
        if let Ok(Answer::Devices(listed)) = answer {
            self.returned = review(io, listed, own);
        }
        match answer {
            Ok(_) => {
                if let Some(device) = self.returned.pop() {
                    return CheckStep::Revoke(device);
                }
                self.failures = 0;
                io.decisions.devices.checked = self.running;
                write_devices(io);
            }
            Err(error) if error.is_signed_out() || matches!(error, Error::Closed(_)) => {}
            Err(_) => {
                self.due_ms.get_or_insert(io.now_ms() + (RETRY_MS << self.failures));
                self.failures = RETRY_DOUBLINGS.min(self.failures + 1);
            }
        }
        self.running = None;
        if !self.is_running() {
            io.emit(Output::Account(AccountEvent::DevicesChecked));
        }
        CheckStep::End(std::mem::take(&mut self.waiting))
    }
}
