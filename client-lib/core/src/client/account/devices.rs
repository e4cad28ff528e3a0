//! The calls that list and remove devices. A removal lists them first, to tell the removed device
//! from a later one with its id.

use rove_protocol::ids::DeviceId;
use serde::Serialize;

use super::removals::{CheckStep, Removal, review};
use super::{Account, PasswordChange, Purpose, json};
use crate::client::io::{DEVICE_CHECK, Io};
use crate::client::{Answer, CallId};
use crate::encryption::PublicKey;
use crate::error::Error;
use crate::storage::decisions::KnownDevices;

const PASSWORD_PATH: &str = "/v1/password";

#[derive(Serialize)]
struct ChangePasswordJson<'a> {
    password: &'a str,
    new_password: &'a str,
    log_out_others: bool,
}

/// The step that follows the answer to a call about devices.
#[derive(Debug)]
pub(super) enum Sequel {
    /// The app gets the list, unless that has a removed device.
    Review,
    Remove(Removal, Vec<(DeviceId, PublicKey)>),
    Remember(Removal, KnownDevices),
}

impl Account {
    fn list(&mut self, io: &mut Io, call: CallId) {
        self.http(io, call, Purpose::Devices, "GET", "/v1/devices".to_owned(), None);
    }

    fn send_removal(&mut self, io: &mut Io, call: CallId, removal: Removal) {
        match removal {
            Removal::Device(id) => self.http(io, call, Purpose::Plain, "DELETE", format!("/v1/devices/{id}"), None),
            Removal::Others(body) => self.http(io, call, Purpose::Plain, "PUT", PASSWORD_PATH.to_owned(), body),
        }
    }

    fn set_sequel(&mut self, call: CallId, sequel: Sequel) {
        if let Some(call) = self.calls.get_mut(&call) {
            call.sequel = Some(sequel);
        }
    }

    pub(crate) fn devices(&mut self, io: &mut Io, call: CallId) {
        self.list(io, call);
        self.set_sequel(call, Sequel::Review);
    }

    /// `leaves` are those of the account's other devices.
    pub(crate) fn revoke(&mut self, io: &mut Io, call: CallId, device: DeviceId, leaves: Vec<(DeviceId, PublicKey)>) {
        if device == self.row.device {
            return self.send_removal(io, call, Removal::Device(device));
        }
        self.list(io, call);
        self.set_sequel(call, Sequel::Remove(Removal::Device(device), leaves));
    }

    pub(crate) fn change_password(
        &mut self,
        io: &mut Io,
        call: CallId,
        change: &PasswordChange,
        leaves: Vec<(DeviceId, PublicKey)>,
    ) {
        let PasswordChange { password, new_password, log_out_others } = change;
        let body = json(&ChangePasswordJson { password, new_password, log_out_others: *log_out_others });
        if !log_out_others {
            return self.http(io, call, Purpose::Plain, "PUT", PASSWORD_PATH.to_owned(), body);
        }
        self.list(io, call);
        self.set_sequel(call, Sequel::Remove(Removal::Others(body), leaves));
    }

    /// Continues a command after a call, or answers it.
    pub(crate) fn continue_with(&mut self, io: &mut Io, ended: EndedCall) {
        let EndedCall { id, sequel, result } = ended;
        let own = self.row.device;
        match (sequel, result) {
            (Sequel::Review, Ok(Answer::Devices(listed))) => {
                if review(io, &listed, own).is_empty() {
                    io.done_when_stored(id, Answer::Devices(listed));
                } else {
                    self.check.request_for(io, id);
                }
            }
            (_, Err(error)) if error.is_signed_out() => io.done(id, Err(error)),
            // A thief who uses up a limit of the list must not prevent the removal.
            (Sequel::Remove(removal, leaves), result @ (Ok(_) | Err(Error::Server { .. }))) => {
                let listed = if let Ok(Answer::Devices(listed)) = result { listed } else { Vec::new() };
                let known = KnownDevices { listed, leaves };
                // The answer may get lost. But a password may be wrong, and so may an unknown id.
                if matches!(removal, Removal::Device(device) if known.ids().any(|id| id == device)) {
                    removal.remember(io, &known, own);
                }
                self.send_removal(io, id, removal.clone());
                self.set_sequel(id, Sequel::Remember(removal, known));
            }
            (Sequel::Remember(removal, known), Ok(answer)) => {
                removal.remember(io, &known, own);
                io.done_when_stored(id, answer);
            }
            (_, result) => io.done(id, result),
        }
    }

    pub(crate) fn is_checking_devices(&self) -> bool {
        self.check.is_running()
    }

    pub(crate) fn doubt_devices(&mut self, io: &mut Io) {
        self.check.request(io);
    }

    pub(crate) fn advance_check(&mut self, io: &mut Io) {
        if self.check.begins(io) {
            self.list(io, DEVICE_CHECK);
        }
    }

    pub(crate) fn check_answered(&mut self, io: &mut Io, answer: &Result<Answer, Error>) {
        match self.check.answered(io, answer, self.row.device) {
            CheckStep::Revoke(device) => self.send_removal(io, DEVICE_CHECK, Removal::Device(device)),
            CheckStep::End(waiting) => waiting.into_iter().for_each(|call| self.list(io, call)),
        }
        io.wake_at(io.now_ms());
    }
}

/// A call with a sequel, and its result.
#[derive(Debug)]
pub(crate) struct EndedCall {
    pub(super) id: CallId,
    pub(super) sequel: Sequel,
    pub(super) result: Result<Answer, Error>,
}
