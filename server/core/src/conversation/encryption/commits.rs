//! Applies the commits of encrypted conversations.
//!
//! A commit is an event, and rows beside it with two records: one with the MLS commit, for the
//! devices that follow it, and one with the Welcome. Only their own expiry removes these rows.

use bytes::Bytes;
use rove_protocol::ids::{ConversationId, DeviceId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Commit, CommitInfo, CommitRecord, DeviceRef, Event};
use rove_protocol::registry::{ErrorCode, EventKind};

use super::rosters::{RosterNumbers, Rosters};
use crate::command::{Actor, ConversationOutcome, Expiry};
use crate::conversation::rows::{CommitPartRow, CommitRow, Encryption, Row as _, WelcomeRow};
use crate::conversation::state::{Transaction, advance, failed, system_event};
use crate::conversation::{ReadError, keys};
use crate::store::StateRead;

/// How long the records of a commit are kept. Two days longer than a leaf lasts without new key
/// packages, because the directory may remove a leaf late.
pub(crate) const KEPT_MS: u64 = limits::LEAF_MS + 2 * 86_400_000;
/// Limit of commits after which the asker of a request can make none, until the request is
/// accepted. Each of its posts may need one, and so may a few repairs.
pub(crate) const REQUEST_COMMITS: u64 = 3 * limits::REQUEST_EVENTS;
/// Limit of the devices in one Welcome: all leaves of the largest conversation.
const WELCOMED: usize = limits::ENCRYPTED_MEMBERS as usize * limits::LEAVES;

/// Owns the records of commits.
pub(crate) struct Commits<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
}

impl<'t, 'a, S: StateRead> Commits<'t, 'a, S> {
    pub(crate) fn new(tx: &'t mut Transaction<'a, S>) -> Self {
        Self { tx }
    }

    pub(crate) fn commit(
        &mut self,
        rosters: &mut RosterNumbers,
        actor: Actor,
        id: ConversationId,
        bytes: Bytes,
    ) -> Result<ConversationOutcome, ReadError> {
        if self.tx.is_actor_blocked(actor)? {
            return Ok(failed(ErrorCode::Revoked));
        }
        let end = match self.tx.end_for_member(id, actor.account)? {
            Ok(end) => end,
            Err(code) => return Ok(failed(code)),
        };
        let is_sound = |commit: &Commit| commit.conversation == id && commit.record.info.welcomed.len() <= WELCOMED;
        let commit = Some(bytes).filter(|bytes| bytes.len() <= limits::COMMIT);
        let commit = commit.and_then(|bytes| Commit::decode_body(bytes).ok()).filter(is_sound);
        let row = self.tx.conversation(id)?;
        let (Some(Commit { roster, claimed_ms, record, .. }), Some(before)) = (commit, row.encryption()) else {
            return Ok(failed(ErrorCode::InvalidArgument));
        };
        if row.is_blocked_by(actor.account) || (row.asker() == Some(actor.account) && before.commits >= REQUEST_COMMITS)
        {
            return Ok(failed(ErrorCode::Forbidden));
        }
        let CommitRecord { mut info, welcome, .. } = record;
        let is_stale = !info.welcomed.is_empty() && self.tx.entry_ms() > claimed_ms.saturating_add(limits::CLAIM_MS);
        if is_stale || info.previous != before.epoch || roster != Rosters::new(self.tx, rosters).roster_number(id)? {
            return Ok(failed(ErrorCode::WrongEpoch));
        }
        // The items of the list may have extensions of any size, and the event must fit a frame.
        let welcomed: Vec<DeviceId> = info.welcomed.iter().map(|one| one.device).collect();
        info.welcomed = welcomed.iter().copied().map(DeviceRef::new).collect();
        let (body, records) = encoded(info, welcome);
        let event = Event { device: actor.device, ..system_event(EventKind::Commit, actor.account, body) };
        let draft = self.tx.draft(id, end, event);
        let time_ms = self.tx.time_ms();
        self.tx.change_conversation(id, |row| {
            advance(row, &draft, time_ms, true);
            row.set_encryption(Encryption { epoch: row.last_message_id.0, roster, commits: before.commits + 1 });
        })?;
        self.tx.append(id, draft)?;
        self.put_records(id, actor, welcomed, &records)?;
        Ok(ConversationOutcome::Done)
    }

    /// Stores the rows of the commit that is the last event of the conversation.
    fn put_records(
        &mut self,
        id: ConversationId,
        Actor { account: author, device }: Actor,
        welcomed: Vec<DeviceId>,
        records: &[Vec<u8>; 2],
    ) -> Result<(), ReadError> {
        let partition = self.tx.partition();
        let apply = self.tx.version();
        let (seq, message_id) = self.tx.conversation(id).map(|row| (row.head, row.last_message_id))?;
        for (is_welcome, record) in [false, true].into_iter().zip(records) {
            for (part, bytes) in record.chunks(limits::COMMIT_PART).enumerate() {
                let row = CommitPartRow { bytes: Bytes::copy_from_slice(bytes) };
                self.tx.append_row(keys::commit_part(partition, id, seq, is_welcome, part), row.encode(apply));
            }
        }
        for device in &welcomed {
            self.tx.append_row(keys::welcome(partition, id, *device, seq), WelcomeRow.encode(apply));
        }
        let sizes = records.each_ref().map(|record| u32::try_from(record.len()).unwrap_or(u32::MAX));
        let row = CommitRow { message_id, author, device, welcomed, sizes };
        self.tx.append_row(keys::commit(partition, id, seq), row.encode(apply));
        self.tx.put_expiry(Expiry { time_ms: self.tx.time_ms().saturating_add(KEPT_MS), conversation: id, seq });
        Ok(())
    }

    /// Removes the rows of a commit that no leaf can need any more. Its event stays.
    pub(crate) fn prune_commit(&mut self, id: ConversationId, seq: Seq) -> Result<(), ReadError> {
        let partition = self.tx.partition();
        let Some(row) = self.tx.uncached::<CommitRow>(&keys::commit(partition, id, seq))? else { return Ok(()) };
        for (is_welcome, size) in [false, true].into_iter().zip(row.sizes) {
            for part in 0..(size as usize).div_ceil(limits::COMMIT_PART) {
                self.tx.delete_row(keys::commit_part(partition, id, seq, is_welcome, part));
            }
        }
        for device in row.welcomed {
            self.tx.delete_row(keys::welcome(partition, id, device, seq));
        }
        self.tx.delete_row(keys::commit(partition, id, seq));
        Ok(())
    }
}

/// Returns the body of a commit's event, and its two records. The second one is empty if the commit
/// welcomes no device.
fn encoded(info: CommitInfo, welcome: Bytes) -> (Vec<u8>, [Vec<u8>; 2]) {
    let mut bare = info.clone();
    bare.commit = Bytes::new();
    let body = Some(info.encode_body()).filter(|body| body.len() <= limits::BODY).unwrap_or_else(|| bare.encode_body());
    let welcome = if bare.welcomed.is_empty() { Vec::new() } else { CommitRecord::new(bare, welcome).encode_body() };
    (body, [CommitRecord::new(info, Bytes::new()).encode_body(), welcome])
}
