//! Turns rows of the event tables into JSON, and removes the rows that have expired.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rove_core::cluster::placement::DIRECTORY;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::event_table::{Listed, trim_step};
use rove_core::conversation::{ReadError, ReportRow, blank, read};
use rove_core::directory::DirectoryError;
use rove_core::events::EventForm;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, PartitionId, Seq};
use rove_protocol::message::Event;
use rove_server_node::engine::{CallError, Node};
use serde_json::value::{RawValue, to_raw_value};

use super::event_types::{EventFilter, EventType};
use super::json::{AppEvent, People, accounts_in, accounts_in_report};

/// How often a leader looks for expired rows: two reads for each backend and partition.
const TRIM_EVERY: Duration = Duration::from_secs(2);

#[derive(Debug, thiserror::Error)]
pub enum EventsError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Directory(#[from] DirectoryError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

/// What a row of an event table points to.
enum Subject {
    Event(Event),
    Report(ReportRow),
}

struct LoadedRow {
    /// The position among the listed rows.
    index: usize,
    listed: Listed,
    key: Option<String>,
    kind: EventType,
    subject: Subject,
}

/// The wanted events among some listed rows.
#[derive(Default)]
pub struct Loaded {
    rows: Vec<LoadedRow>,
    /// How many of the listed rows were read.
    examined: usize,
}

/// The JSON of events.
pub struct Rendered {
    pub events: Vec<Box<RawValue>>,
    /// The row of each event.
    pub listed: Vec<Listed>,
    /// How many of the listed rows are among the events, or are not wanted.
    pub passed: usize,
}

impl Loaded {
    /// Reads the first of these events, until the wanted ones exceed `bytes` or reach `limit`.
    pub fn read(
        store: &impl StateRead,
        listed: &[Listed],
        filter: EventFilter,
        (bytes, limit): (usize, usize),
    ) -> Result<Self, ReadError> {
        let missing = || ReadError::Inconsistent("an event table points to a missing event");
        let mut loaded = Self::default();
        let mut conversations = BTreeMap::new();
        let mut size = 0;
        for (index, listed @ Listed { partition, conversation, seq, position }) in listed.iter().copied().enumerate() {
            let (key, is_deleted) = match conversations.entry(conversation) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(entry) => {
                    let row = read::conversation(store, partition, conversation)?.ok_or_else(missing)?;
                    entry.insert((row.app_key(), row.is_deleted()))
                }
            };
            let (kind, length, subject) = if seq == Seq(0) {
                let report = read::report(store, partition, position.id)?.ok_or_else(missing)?;
                (EventType::Report, report.events.iter().map(Vec::len).sum::<usize>() + 1, Subject::Report(report))
            } else {
                let stored = read::event(store, partition, conversation, seq)?.ok_or_else(missing)?;
                let event = stored.decode()?;
                let event = if *is_deleted { blank(&event) } else { event };
                (EventType::of(&event), stored.body.len(), Subject::Event(event))
            };
            loaded.examined += 1;
            if !filter.passes(kind) {
                continue;
            }
            loaded.rows.push(LoadedRow { index, listed, key: key.clone(), kind, subject });
            size += length;
            if size > bytes || loaded.rows.len() == limit {
                break;
            }
        }
        Ok(loaded)
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Returns the JSON of the first event, and of further ones while all fit into `bytes`.
    ///
    /// The directory must have caught up since the events were read. Otherwise it may lack a user.
    pub async fn json(
        self,
        node: &Node,
        backend: AccountId,
        bytes: usize,
        form: EventForm,
    ) -> Result<Rendered, EventsError> {
        let read = node.read_directory(move |directory| {
            let mut people = People::read(directory, backend, [])?;
            let mut rendered = Rendered { events: Vec::new(), listed: Vec::new(), passed: self.examined };
            let mut size = 0;
            for LoadedRow { index, listed, key, kind, subject } in self.rows {
                let event = match &subject {
                    Subject::Event(event) => {
                        people.add(directory, accounts_in(event))?;
                        AppEvent::new(listed.conversation, key, event, &people)
                    }
                    Subject::Report(report) => {
                        people.add(directory, accounts_in_report(report))?;
                        AppEvent::of_report(listed.position.id, key, report, &people)
                    }
                };
                let json = to_raw_value(&AppEvent { kind, ..event }.in_form(form))?;
                size += json.get().len() + 1;
                if size > bytes && !rendered.events.is_empty() {
                    rendered.passed = index;
                    break;
                }
                rendered.events.push(json);
                rendered.listed.push(listed);
            }
            Ok(rendered)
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
