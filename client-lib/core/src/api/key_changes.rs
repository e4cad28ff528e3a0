//! A reset of the account's keys, and the warnings about changes by other devices.

use rove_protocol::message::GetKeys;

use super::opened::if_built;
use super::{Api, Reply, Shell};
use crate::archive::LinkingCommand;
use crate::client::{Client, Command, Proof};
use crate::encryption::{KeyWarning, KeysCommand, RecoveryNews};
use crate::error::Error;

impl<S: Shell> Api<S> {
    /// Gives the account a new identity. Its other devices must be linked again, and its contacts
    /// see that its safety number has changed. Fails with `Forbidden` if the server
    /// demands a proof.
    pub async fn reset_encryption(&self) -> Result<(), Error> {
        if_built(|| reset(self, None)).await
    }

    /// Like [`Api::reset_encryption`], with the password or an ID token.
    pub async fn reset_encryption_with(&self, proof: Proof) -> Result<(), Error> {
        if_built(|| reset(self, Some(proof))).await
    }

    /// Returns a change of the account's keys or its history code by another device.
    pub fn key_warning(&self) -> Option<KeyWarning> {
        self.0.look(Client::key_warning)
    }

    /// Ends a warning about the history code.
    pub fn dismiss_key_warning(&self) -> Reply<S::Pending, ()> {
        note(self, RecoveryNews::Dismissed)
    }
}

/// The permit comes first, because a refusal must leave the device its keys.
async fn reset<S: Shell>(api: &Api<S>, proof: Option<Proof>) -> Result<(), Error> {
    api.run(Command::PermitKeyReset(proof)).await?;
    api.run(Command::Keys(KeysCommand::Reset)).await
}

pub(super) fn note<S: Shell>(api: &Api<S>, news: RecoveryNews) -> Reply<S::Pending, ()> {
    api.run(Command::Linking(LinkingCommand::Note(news)))
}

/// Fails if another device has reset the keys. The status and the warning then say so.
pub(super) async fn check_identity<S: Shell>(api: &Api<S>) -> Result<(), Error> {
    let get = GetKeys::new(api.0.look(|core| core.account().account));
    let listed = api.request(&get).await?.identity;
    let own = api.0.look(|core| Some(core.mls()?.public_key(&core.shared_keys()?.identity)));
    // With keys, this command only compares them with the directory.
    if own.is_some() && own != listed { api.run(Command::Keys(KeysCommand::Enable)).await } else { Ok(()) }
}
