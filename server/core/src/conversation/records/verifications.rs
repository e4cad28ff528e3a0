//! The opaque record in which the devices of an account share their verifications. It is a row in
//! the partition of the account's vaults.

use bytes::Bytes;
use rove_protocol::ids::{AccountId, PartitionId};
use rove_protocol::message::Verifications;
use rove_protocol::registry::ErrorCode;

use super::Records;
use crate::command::ConversationOutcome;
use crate::conversation::state::failed;
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;
use crate::versioned;

const ROW_VERSION: u8 = 1;

fn decode(row: Option<Bytes>) -> Result<Verifications, ReadError> {
    let record = row.map(|row| versioned::decode(ROW_VERSION, &row)).transpose();
    let (version, sealed): (u64, Bytes) =
        record.map_err(|error| ReadError::Corrupt { table: "verifications", error })?.unwrap_or_default();
    Ok(Verifications::new(version, sealed))
}

impl<S: StateRead> Records<'_, '_, S> {
    pub(super) fn put_verifications(
        &mut self,
        account: AccountId,
        replaces: u64,
        sealed: &Bytes,
    ) -> Result<ConversationOutcome, ReadError> {
        let key = keys::verifications(self.tx.partition(), account);
        if decode(self.tx.appended_row(&key)?)?.version != replaces {
            return Ok(failed(ErrorCode::KeysChanged));
        }
        self.tx.append_row(key, versioned::encode(ROW_VERSION, &(replaces + 1, sealed)));
        Ok(ConversationOutcome::Done)
    }

    pub(super) fn erase_verifications(&mut self, account: AccountId) -> Result<(), ReadError> {
        let key = keys::verifications(self.tx.partition(), account);
        // A deletion changes the state hash, which must not happen in versions without the record.
        if self.tx.appended_row(&key)?.is_some() {
            self.tx.delete_row(key);
        }
        Ok(())
    }
}

/// Returns the record of an account, with the version 0 if it has none.
pub fn verifications(
    store: &impl StateRead,
    partition: PartitionId,
    account: AccountId,
) -> Result<Verifications, ReadError> {
    decode(store.get(&keys::verifications(partition, account))?)
}
