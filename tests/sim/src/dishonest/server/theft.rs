//! A stolen device that works for the server. It has the true identity of its account.

use bytes::Bytes;
use rove_mls_api::{Secret, Signer};
use rove_protocol::ids::{AccountId, DeviceId};

use super::Server;
use crate::dishonest::{Checked, Fault};

pub(in crate::dishonest) const STOLEN: DeviceId = DeviceId(50);

impl Server {
    pub(in crate::dishonest) fn steal(&mut self, account: AccountId, identity: Secret) -> Checked {
        self.notes.push(format!("a device of account {account} is stolen"));
        let leaf = Secret(self.rng.bytes());
        let mole = self.add_mole(Signer { account, device: STOLEN, identity, leaf })?;
        self.list_stolen(Some(mole));
        Ok(())
    }

    pub(super) fn list_stolen(&mut self, mole: Option<usize>) {
        if std::mem::replace(&mut self.stolen, mole) != mole {
            self.logs.values_mut().for_each(super::Log::change_roster);
        }
    }

    pub(super) fn bring_back_stolen(&mut self) {
        let mole = self.moles.iter().position(|mole| mole.signer.device == STOLEN);
        if mole.is_some() && self.tells(Fault::KeptDevice, 800) {
            self.list_stolen(mole);
        }
    }

    /// Answers the HTTP calls that list the devices, and that remove the stolen one.
    pub(in crate::dishonest) fn devices_call(&mut self, method: &str) -> Bytes {
        if method == "DELETE" {
            if !self.tells(Fault::KeptDevice, 900) {
                self.list_stolen(None);
            }
            return Bytes::new();
        }
        let is_listed = self.stolen.is_some() && !self.dares(Fault::KeptDevice, 500);
        let device = if is_listed { format!(r#"{{"device":{STOLEN}}}"#) } else { String::new() };
        format!(r#"{{"devices":[{device}]}}"#).into()
    }
}
