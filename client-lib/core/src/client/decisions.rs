//! Connects the stored [decisions](crate::storage::decisions) with the keys and the calls.

use rove_protocol::ids::{AccountId, DeviceId};

use super::conversations::Table;
use super::io::Io;
use super::{Answer, CallId, Client};
use crate::encryption::{PublicKey, Siblings};
use crate::storage::store::Fact;

pub(crate) fn is_checking_devices(client: &Client) -> bool {
    client.account.is_checking_devices()
}

pub(super) fn begin_log_out(io: &mut Io, call: CallId) {
    io.decisions.is_logging_out = true;
    io.write_fact(Fact::LoggingOut(true));
    io.done_when_stored(call, Answer::Done);
}

pub(crate) fn is_logging_out(client: &Client) -> bool {
    client.io.decisions.is_logging_out
}

pub(crate) fn undone_blocks(client: &Client) -> &[AccountId] {
    &client.io.decisions.blocks.undone.0
}

pub(super) fn sibling_leaves(table: &mut Table) -> Vec<(DeviceId, PublicKey)> {
    table.keyring_mut().map(|keyring| Siblings::of(keyring).leaves()).unwrap_or_default()
}

pub(super) fn exclude_removed_devices(io: &Io, table: &mut Table) {
    if let Some(keyring) = table.keyring_mut() {
        Siblings::of(keyring).set_removed(io.decisions.devices.removed_leaves());
    }
}
