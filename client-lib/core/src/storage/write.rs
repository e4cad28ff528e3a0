//! The puts and deletes that each [`Change`] means.

use std::ops::RangeInclusive;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, PostNo, Seq};
use rove_protocol::message::{Body as _, Event};
use rove_protocol::wire::Wire as _;

use super::key::{Key, WHOLE_LOG};
use super::map::{EventPages, Order, Transaction, references};
use super::store::Change;
use crate::error::Error;
use crate::messages::erasure::Erasure;
use crate::messages::timeline::target;
use crate::outbox::{self, LocalId};

impl Change {
    /// Adds this change to a transaction. Only erasures and removals read from it.
    pub async fn apply(&self, map: &mut impl Transaction) -> Result<(), Error> {
        match self {
            Self::Account(row) => map.put(Key::Account, &row.to_bytes()),
            Self::Writer(writer) => map.put(Key::Writer, &writer.to_bytes()),
            Self::Fact(fact) => map.put(fact.key(), &fact.encode()),
            Self::Conversation(row) => map.put(Key::Conversation(row.id), &row.to_bytes()),
            Self::Event { conversation, seq, refers_to, encoded } => {
                put_event(map, *conversation, *seq, *refers_to, encoded)
            }
            Self::Unavailable { conversation, range } => {
                map.put(Key::Unavailable(*conversation, range.from), &range.to_bytes())
            }
            Self::Erase { conversation, erasure } => erase(map, *conversation, erasure).await,
            Self::Expires { conversation, seq, at_ms } => {
                map.put(Key::Expiring(*conversation, *seq), &at_ms.to_bytes())
            }
            Self::Expired { conversation, seq } => map.delete(Key::Expiring(*conversation, *seq).alone()),
            Self::Forget(id) => {
                map.delete(Key::referring(*id, &WHOLE_LOG))?;
                delete_run(map, *id, &WHOLE_LOG)
            }
            Self::Remove { conversation, from, to } => remove(map, *conversation, *from..=*to).await,
            Self::Keys { rows, .. } => rows.iter().try_for_each(|(name, value)| match value {
                Some(value) => map.put(Key::Encryption(name.clone()), value),
                None => map.delete(Key::Encryption(name.clone()).alone()),
            }),
            Self::Outbox { conversation, change } => change_outbox(map, *conversation, change),
            Self::Inbox(partition, id) => {
                let mut value = Vec::new();
                partition.put(&mut value);
                id.put(&mut value);
                map.put(Key::Inbox(*partition), &value.into())
            }
            Self::Name(row) => map.put(Key::Name(row.info.account), &row.to_bytes()),
            Self::ForgetNames => map.delete(Key::Name(AccountId(0))..=Key::Name(AccountId(u64::MAX))),
        }
    }
}

fn put_event(
    map: &mut impl Transaction,
    id: ConversationId,
    seq: Seq,
    target: Seq,
    encoded: &Bytes,
) -> Result<(), Error> {
    map.put(Key::Event(id, seq), encoded)?;
    if target > Seq(0) { map.put(Key::Reference(id, target, seq), encoded) } else { Ok(()) }
}

fn change_outbox(map: &mut impl Transaction, id: ConversationId, change: &outbox::Change) -> Result<(), Error> {
    match change {
        outbox::Change::Put(item) => {
            let mut value = Vec::new();
            id.put(&mut value);
            item.put(&mut value);
            map.put(Key::Outbox(item.local), &value.into())?;
            map.delete(Key::Refused(item.local).alone())?;
            raise(map, Key::LastLocal(LocalId(0)), Key::LastLocal(item.local))?;
            let Some(number) = item.number else { return Ok(()) };
            raise(map, Key::LastNumber(id, item.writer, PostNo(0)), Key::LastNumber(id, item.writer, number))
        }
        outbox::Change::Refused(local, code) => {
            let mut value = Vec::new();
            local.0.put(&mut value);
            code.put(&mut value);
            map.put(Key::Refused(*local), &value.into())
        }
        outbox::Change::Cancel(local) | outbox::Change::Remove(local) => {
            map.delete(Key::Outbox(*local).alone())?;
            map.delete(Key::Refused(*local).alone())
        }
    }
}

/// Raises a counter. A lower number leaves a row that loading ignores, until the next rise.
fn raise(map: &mut impl Transaction, zero: Key, new: Key) -> Result<(), Error> {
    map.delete(zero..=new.clone())?;
    map.put(new, &Bytes::new())
}

fn delete_run(map: &mut impl Transaction, id: ConversationId, seqs: &RangeInclusive<Seq>) -> Result<(), Error> {
    map.delete(Key::of_log(Key::Event, id, seqs))?;
    map.delete(Key::of_log(Key::Unavailable, id, seqs))?;
    map.delete(Key::of_log(Key::Expiring, id, seqs))
}

async fn remove(map: &mut impl Transaction, id: ConversationId, seqs: RangeInclusive<Seq>) -> Result<(), Error> {
    if seqs.is_empty() {
        return Ok(());
    }
    // The copy of an event is under its target, which may be outside of the run.
    let mut pages = EventPages::new(id, seqs.clone(), Order::Ascending);
    while let Some(events) = pages.next(map).await? {
        for event in events.iter().filter(|event| target(event) > Seq(0)) {
            map.delete(Key::Reference(id, target(event), event.seq).alone())?;
        }
    }
    delete_run(map, id, &seqs)
}

async fn erase(map: &mut impl Transaction, id: ConversationId, erasure: &Erasure) -> Result<(), Error> {
    let message = erasure.message();
    let mut pages = EventPages::new(id, message.map_or(WHOLE_LOG, |seq| seq..=seq), Order::Ascending);
    while let Some(events) = pages.next(map).await? {
        erase_among(map, id, erasure, &events)?;
    }
    let Some(seq) = message else { return Ok(()) };
    let events = references(map, id, seq).await?;
    erase_among(map, id, erasure, &events)
}

fn erase_among(
    map: &mut impl Transaction,
    id: ConversationId,
    erasure: &Erasure,
    events: &[Event],
) -> Result<(), Error> {
    for event in events {
        if let Some(rest) = erasure.apply(event) {
            put_event(map, id, event.seq, target(event), &rest.encode_body().into())?;
        }
    }
    Ok(())
}
