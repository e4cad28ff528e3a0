//! Turns rows of the event tables into JSON, and removes the rows that have expired.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::event_table::{Listed, trim_step};
use rove_core::conversation::{ReadError, blank, read};
use rove_core::directory::DirectoryError;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::message::Event;
use serde_json::value::{RawValue, to_raw_value};

use super::json::{AppEvent, People, accounts_in};
use crate::engine::{CallError, Node};

/// How often a leader looks for expired rows: two reads for each back end and partition.
const TRIM_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub(crate) enum EventsError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// Events from the store, each with the id and the key of its conversation.
#[derive(Default)]
pub(crate) struct Loaded(Vec<(ConversationId, Option<String>, Event)>);

impl Loaded {
    /// Reads the first of these events, until they exceed `bytes`.
    pub(crate) fn read(store: &impl StateRead, listed: &[Listed], bytes: usize) -> Result<Self, ReadError> {
        let missing = || ReadError::Inconsistent("an event table points to a missing event");
        let (mut events, mut conversations, mut size) = (Vec::new(), BTreeMap::new(), 0);
        for Listed { partition, conversation, seq, .. } in listed.iter().copied() {
            let (key, is_deleted) = match conversations.entry(conversation) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(entry) => {
                    let row = read::conversation(store, partition, conversation)?.ok_or_else(missing)?;
                    entry.insert((row.app_key(), row.is_deleted()))
                }
            };
            let stored = read::event(store, partition, conversation, seq)?.ok_or_else(missing)?;
            let event = stored.decode()?;
            events.push((conversation, key.clone(), if *is_deleted { blank(&event) } else { event }));
            size += stored.body.len();
            if size > bytes {
                break;
            }
        }
        Ok(Self(events))
    }

    /// Returns the JSON of the first event, and of further ones while all fit into `bytes`.
    ///
    /// The directory must have caught up since the events were read. Otherwise it may lack a user.
    pub(crate) async fn json(
        self,
        node: &Node,
        backend: AccountId,
        bytes: usize,
        truncates: bool,
    ) -> Result<Vec<Box<RawValue>>, EventsError> {
        let read = node.read_directory(move |directory| {
            let (mut people, mut all, mut size) = (People::read(directory, backend, [])?, Vec::new(), 0);
            for (conversation, key, event) in self.0 {
                people.add(directory, accounts_in(&event))?;
                let event = AppEvent::new(conversation, key, &event, &people);
                let json = to_raw_value(&if truncates { event.truncate() } else { event })?;
                size += json.get().len() + 1;
                if size > bytes && !all.is_empty() {
                    break;
                }
                all.push(json);
            }
            Ok(all)
        });
        read.await?
    }
}

/// Returns the partitions with conversations that this node leads.
pub(super) fn led(node: &Node) -> impl Iterator<Item = PartitionId> + use<> {
    node.led().into_iter().filter(|partition| *partition != DIRECTORY)
}

pub(super) async fn propose(
    node: &Node,
    partition: PartitionId,
    command: &ConversationCommand,
) -> Result<(), CallError> {
    let outcome = node.run_in(partition, command).await?;
    if outcome == ConversationOutcome::Done { Ok(()) } else { Err(CallError::Unknown) }
}

pub(super) async fn trim(node: &Node) {
    loop {
        tokio::time::sleep(TRIM_EVERY).await;
        let mut partitions: VecDeque<_> = led(node).collect();
        while let Some(partition) = partitions.pop_front() {
            match trim_some(node, partition).await {
                Ok(has_trimmed) => partitions.extend(has_trimmed.then_some(partition)),
                Err(error) => tracing::info!(%partition, %error, "the event table is trimmed later"),
            }
        }
    }
}

async fn trim_some(node: &Node, partition: PartitionId) -> Result<bool, EventsError> {
    let now_ms = node.clock().earliest_ms();
    let Some(command) = node.read(move |state| trim_step(&state.snapshot(), partition, now_ms)).await?? else {
        return Ok(false);
    };
    propose(node, partition, &command).await?;
    Ok(true)
}
