//! Migrates the facts that stores up to release 0.1.2 keep under invented ids.
//!
//! They are inbox cursors of partitions that do not exist, settings of a conversation, and
//! extensions of a post. One more value has all decisions.

use bytes::Bytes;
use rove_protocol::ids::{MessageId, PartitionId};
use rove_protocol::registry::Setting;
use rove_protocol::wire::{Reader, Wire};

use super::key::Key;
use super::map::{Transaction, damaged};
use super::store::{Change, ConversationRow, Fact, Loaded};
use crate::clock::StoredClock;
use crate::error::Error;
use crate::outbox::{self, Draft};

const RESTORE: u16 = 0;
const AWAITS_LIST: u16 = 0xffff;
const FIXED_NAMES: u16 = 0xfffe;
/// The confirmed time, a boot, and its uptime then.
const CLOCK: [u16; 3] = [0xfff7, 0xfff6, 0xfff5];

/// The settings with the first fields of a [`DeviceRecord`](super::store::DeviceRecord), in their order.
const RECORD: [u32; 8] =
    [0xffff_ffd2, 0xffff_ffd4, 0xffff_ffd6, 0xffff_ffe0, 0xffff_fff0, 0xffff_fff2, 0xffff_fff4, 0xffff_fff6];

/// The extensions with the first fields of a [`PostState`](outbox::PostState), in their order.
const POST_STATE: [u32; 9] = [
    0xffff_ffec,
    0xffff_ffee,
    0xffff_fff0,
    0xffff_fff6,
    0xffff_fffa,
    0xffff_fffb,
    0xffff_fffd,
    0xffff_fffe,
    0xffff_ffff,
];

/// Writes the conversations, the outbox, the inbox cursors, the nodes, the networks and the
/// encoded `decisions` of a released store in their present form.
pub async fn migrate(map: &mut impl Transaction, old: Loaded, decisions: Bytes) -> Result<(), Error> {
    let (cursors, mut facts) = split_cursors(old.inbox);
    facts.extend([Fact::Nodes(old.nodes), Fact::NetworksWithoutUdp(old.networks_without_udp)]);
    facts.extend(split_decisions(decisions));
    let mut changes: Vec<Change> = facts.into_iter().map(Change::Fact).collect();
    changes.extend(cursors.into_iter().map(|(partition, id)| Change::Inbox(partition, id)));
    for mut row in old.conversations {
        split_settings(&mut row)?;
        changes.push(Change::Conversation(Box::new(row)));
    }
    for mut row in old.outbox {
        split_extensions(&mut row.item.draft)?;
        let refusal = row.refused.map(|code| outbox::Change::Refused(row.item.local, code));
        for change in [outbox::Change::Put(row.item)].into_iter().chain(refusal) {
            changes.push(Change::Outbox { conversation: row.conversation, change });
        }
    }
    map.delete(Key::inbox())?;
    for change in &changes {
        change.apply(map).await?;
    }
    Ok(())
}

fn split_cursors(mut cursors: Vec<(PartitionId, MessageId)>) -> (Vec<(PartitionId, MessageId)>, Vec<Fact>) {
    let mut take = |wanted: u16| {
        let at = cursors.iter().position(|(partition, _)| partition.0 == wanted)?;
        Some(cursors.remove(at).1.0)
    };
    let [confirmed_ms, boot, uptime_ms] = CLOCK.map(|partition| take(partition).unwrap_or(0));
    let mut facts = vec![Fact::Clock(StoredClock { confirmed_ms, boot, uptime_ms })];
    facts.extend(take(RESTORE).map(Fact::Restore));
    facts.extend(take(AWAITS_LIST).map(|value| Fact::AwaitsList(value == 1)));
    facts.extend(take(FIXED_NAMES).map(|value| Fact::FixedNames(value == 1)));
    (cursors, facts)
}

/// The value may end after any part, and is empty if there never was a decision.
fn split_decisions(decisions: Bytes) -> impl Iterator<Item = Fact> {
    let reader = &mut Reader::new(decisions);
    let parts = [
        Wire::take(reader).map(Fact::RemovedDevices),
        Wire::take(reader).map(Fact::DoubtedBlocks),
        Wire::take(reader).map(Fact::LoggingOut),
        Wire::take(reader).map(Fact::Pins),
    ];
    parts.into_iter().map_while(Result::ok)
}

/// Decodes a struct of optional fields from their separate values.
fn joined<T: Wire>(values: &[Option<&Bytes>]) -> Result<T, Error> {
    let mut out = Vec::new();
    for value in values {
        value.cloned().put(&mut out);
    }
    T::take(&mut Reader::new(out.into())).map_err(|_| damaged())
}

fn split_settings(row: &mut ConversationRow) -> Result<(), Error> {
    row.record = joined(&RECORD.map(|id| row.settings.get(Setting(id))))?;
    row.settings.fields = row.settings.fields.iter().filter(|field| !RECORD.contains(&field.id)).cloned().collect();
    Ok(())
}

fn split_extensions(draft: &mut Draft) -> Result<(), Error> {
    draft.state = joined(&POST_STATE.map(|id| draft.extensions.get(id)))?;
    draft.extensions.retain(&|id| !POST_STATE.contains(&id));
    Ok(())
}

#[cfg(test)]
pub(crate) mod tests;
