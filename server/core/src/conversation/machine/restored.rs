//! Applies the journal of the backups to a restored partition, before any node runs.

use std::collections::BTreeMap;

use rove_protocol::ids::{AccountId, ConversationId};

use super::PartitionMachine;
use crate::conversation::ReadError;
use crate::conversation::membership::Membership;
use crate::conversation::read::access::{ConversationAccess, MemberAccess};
use crate::conversation::records::Records;
use crate::conversation::state::{ChangeHash, Transaction};
use crate::store::{StateRead, WriteBatch};

impl PartitionMachine {
    /// Returns the changes that end all access which `records` no longer have. New events get the
    /// time `time_ms`. The applied index stays, and a repeat returns an empty batch.
    pub fn end_access(
        mut self,
        store: &impl StateRead,
        records: &[ConversationAccess],
        time_ms: u64,
    ) -> Result<WriteBatch, ReadError> {
        let mut hash = ChangeHash::new(self.row.state_hash, self.row.applied);
        let mut effects = Vec::new();
        let mut tx = Transaction::begin(store, &mut self.rows, &mut self.row, &mut hash, &mut effects, time_ms);
        let mut groups: BTreeMap<ConversationId, BTreeMap<AccountId, MemberAccess>> = BTreeMap::new();
        for record in records {
            match record {
                ConversationAccess::Group(id, access) => {
                    Membership::new(&mut tx, &mut self.rosters, None).restrict_group(*id, access)?;
                }
                ConversationAccess::Member(id, account, access) => {
                    groups.entry(*id).or_default().insert(*account, *access);
                }
                ConversationAccess::Block(blocker, blocked, true) => {
                    Membership::new(&mut tx, &mut self.rosters, None).set_block(*blocker, *blocked, true)?;
                }
                ConversationAccess::Timer(id, Some(seconds)) => {
                    Membership::new(&mut tx, &mut self.rosters, None).restore_timer(*id, *seconds)?;
                }
                // The end of a block or of a timer ends no access.
                ConversationAccess::Block(.., false) | ConversationAccess::Timer(_, None) => {}
                ConversationAccess::Privacy(account, privacy) => {
                    Records::new(&mut tx).replace_privacy(*account, *privacy)?;
                }
                ConversationAccess::Vaults(account, kept) => Records::new(&mut tx).end_vaults_except(*account, kept)?,
            }
        }
        for (id, members) in &groups {
            Membership::new(&mut tx, &mut self.rosters, None).restrict_members(*id, members)?;
        }
        self.row.state_hash = hash.finish();
        self.changed = self.pending_rows() > 0;
        Ok(self.take_batch())
    }
}
