//! Decides what the leader of a partition sends to the webhook of a backend, and when.
//!
//! The *main lane* sends the events of the table in order. If the receiver does not accept a single
//! event, its conversation gets a lane of its own, which retries while the main lane goes on. That
//! lane ends when it has caught up. The log stores only the position of the slowest lane, so a new
//! leader repeats what the others have sent since.

use rove_protocol::ids::{ConversationId, PartitionId, Seq};

use super::gap::{Gap, Reader};
use super::pace::{Answer, Pace};
use crate::command::ConversationCommand;
use crate::command::event_table::{EventTableChange, Position, Progress};
use crate::conversation::ReadError;
use crate::conversation::event_table::{EventTable, Listed};
use crate::store::StateRead;

/// Limit of the events of a call: more than fit into its bytes.
const EVENTS: usize = 256;
/// Limit of the characters of a stored error.
const ERROR: usize = 200;
/// Limit of the lanes of conversations. A receiver that is down gets a call from each every 30 s.
/// Beyond it, the main lane retries by itself.
const SIDE_LANES: usize = 16;
const MAIN: usize = 0;

/// The content of the next call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Due {
    Nothing,
    Gap(Gap),
    Events(Vec<Listed>),
    /// The rows up to here need no call from this lane.
    Skipped(Position),
}

/// The backlog of a webhook in one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lag {
    pub waiting: u64,
    /// The time of the oldest waiting event.
    pub oldest_ms: Option<u64>,
    /// Events that were lost, and whose gap the receiver has not accepted yet.
    pub expired: u64,
    pub error: Option<String>,
}

#[derive(Debug, Clone)]
struct Lane {
    /// `None` in the main lane.
    conversation: Option<ConversationId>,
    passed: Position,
    pace: Pace,
    /// The end of the pause, on the clock of the caller.
    ready_ms: u64,
    error: Option<String>,
}

/// A webhook in one partition. Each store that it reads must be a snapshot.
#[derive(Debug, Clone)]
pub struct Webhook {
    reader: Reader,
    partition: PartitionId,
    progress: Progress,
    stored: Option<Progress>,
    /// The main lane, and then the others, the oldest first.
    lanes: Vec<Lane>,
    /// The lane whose turn it is.
    turn: usize,
}

impl Webhook {
    /// Continues where the last leader has settled. A webhook that was never served begins with the
    /// oldest event that was kept when it was switched on, at `since_ms`.
    pub fn resume(
        store: &impl StateRead,
        partition: PartitionId,
        reader: Reader,
        since_ms: u64,
    ) -> Result<Self, ReadError> {
        let row = EventTable::open(store, partition, reader.backend)?.row;
        let progress = row.webhook.clone().unwrap_or_else(|| Progress {
            settled: Some(row.trimmed).filter(|trimmed| trimmed.id.millis() < since_ms).unwrap_or_default(),
            restored_ms: if reader.restored_ms() < reader.created_ms { reader.restored_ms() } else { 0 },
            error: None,
        });
        let error = progress.error.clone();
        let main = Lane { conversation: None, passed: progress.settled, pace: Pace::default(), ready_ms: 0, error };
        Ok(Self { reader, partition, progress, stored: row.webhook, lanes: vec![main], turn: MAIN })
    }

    /// Gives the turn to a lane. Returns false if all of them pause. The main lane has every second
    /// turn, so calls that hang cannot starve it.
    pub fn take_turn(&mut self, now_ms: u64) -> bool {
        let is_ready = |index: &usize| self.lanes[*index].ready_ms <= now_ms;
        let side = (1..self.lanes.len()).filter(is_ready).min_by_key(|index| self.lanes[*index].ready_ms);
        let main = Some(MAIN).filter(is_ready);
        let next = if self.turn == MAIN { side.or(main) } else { main.or(side) };
        self.turn = next.unwrap_or(MAIN);
        next.is_some()
    }

    /// Returns when a lane of a conversation is ready, or when the pause of the main lane ends.
    pub fn next_turn_ms(&self, now_ms: u64) -> Option<u64> {
        let waiting = self.lanes.iter().filter(|lane| lane.conversation.is_some() || lane.ready_ms > now_ms);
        waiting.map(|lane| lane.ready_ms).min()
    }

    /// Ends all pauses, because the receiver has a new address.
    pub fn end_pauses(&mut self) {
        for lane in &mut self.lanes {
            lane.ready_ms = 0;
        }
    }

    pub fn pace(&self) -> &Pace {
        &self.lanes[self.turn].pace
    }

    pub fn due(&self, store: &impl StateRead) -> Result<Due, ReadError> {
        let Progress { settled, restored_ms, .. } = self.progress;
        let table = EventTable::open(store, self.partition, self.reader.backend)?;
        if let Some(gap) =
            Gap::of_restore(self.reader.restore, restored_ms).or(Gap::of_trimming(settled, table.row.trimmed))
        {
            return Ok(Due::Gap(gap));
        }
        let lane = &self.lanes[self.turn];
        let mut rows = table.after(lane.passed.number, EVENTS)?;
        if self.turn != MAIN {
            rows.retain(|row| row.position.number <= self.lanes[MAIN].passed.number);
        }
        let Some(last) = rows.last().map(|row| row.position) else { return Ok(Due::Nothing) };
        rows.retain(|row| self.lane_of(row.conversation) == self.turn);
        Ok(if rows.is_empty() { Due::Skipped(last) } else { Due::Events(rows) })
    }

    fn lane_of(&self, conversation: ConversationId) -> usize {
        self.lanes.iter().position(|lane| lane.conversation == Some(conversation)).unwrap_or(MAIN)
    }

    /// Notes that the receiver has accepted a gap, or the first of the due events.
    pub fn accepted(&mut self, sent: &Due) {
        if matches!(sent, Due::Gap(_) | Due::Events(_)) {
            self.lanes.iter_mut().for_each(|lane| lane.pace.other_accepted());
            let lane = &mut self.lanes[self.turn];
            lane.pace.answered(Answer::Accepted, 0, 0);
            lane.error = None;
        }
        match sent {
            Due::Nothing => {}
            Due::Gap(Gap::Restored(restore)) => self.progress.restored_ms = restore.restored_ms,
            Due::Gap(Gap::Expired { up_to, .. }) => {
                for lane in self.lanes.iter_mut().filter(|lane| lane.passed.number < up_to.number) {
                    lane.passed = *up_to;
                    lane.pace.pass_event();
                }
            }
            Due::Events(events) => {
                let lane = &mut self.lanes[self.turn];
                lane.passed = events.last().map_or(lane.passed, |last| last.position);
            }
            Due::Skipped(last) => self.lanes[self.turn].passed = *last,
        }
        let front = self.lanes[MAIN].passed.number;
        let lanes = self.lanes.len();
        self.lanes.retain(|lane| lane.conversation.is_none() || lane.passed.number < front);
        if self.lanes.len() < lanes {
            self.turn = MAIN;
        }
        self.settle();
    }

    /// Notes a failed call with these events and bytes. Returns the error to log, unless the last
    /// call of the lane had the same.
    pub fn failed(
        &mut self,
        (answer, error): (Answer, &str),
        sent: &[Listed],
        bytes: usize,
        now_ms: u64,
    ) -> Option<String> {
        let mut error: String = error.chars().filter(|letter| !letter.is_control()).take(ERROR).collect();
        if let [event] = sent {
            error = format!("{error}, for {}", name_of(event));
        }
        let has_room = self.lanes.len() <= SIDE_LANES;
        let lane = &mut self.lanes[self.turn];
        let pause_ms = lane.pace.answered(answer, sent.len(), bytes);
        let ready_ms = now_ms + pause_ms;
        lane.ready_ms = ready_ms;
        if pause_ms == 0 {
            return None;
        }
        let is_new = lane.error.replace(error.clone()).as_ref() != Some(&error);
        if matches!(answer, Answer::Failed { retry_after_ms: 1.. }) {
            self.lanes.iter_mut().for_each(|lane| lane.ready_ms = lane.ready_ms.max(ready_ms));
        } else if let ([event], MAIN, true) = (sent, self.turn, has_room) {
            let side = Lane { conversation: Some(event.conversation), error: lane.error.take(), ..lane.clone() };
            lane.passed = event.position;
            lane.pace.pass_event();
            self.lanes.push(side);
        }
        self.settle();
        is_new.then_some(error)
    }

    /// Makes the progress that of the slowest lane, with the oldest error.
    fn settle(&mut self) {
        let slowest = self.lanes.iter().map(|lane| lane.passed).min_by_key(|passed| passed.number);
        self.progress.settled = slowest.unwrap_or(self.progress.settled);
        let failing = self.lanes.iter().filter(|lane| lane.error.is_some());
        self.progress.error = failing.min_by_key(|lane| lane.passed.number).and_then(|lane| lane.error.clone());
    }

    /// Returns the command that stores the progress, unless the log has it.
    pub fn unstored(&self) -> Option<ConversationCommand> {
        let change =
            (self.stored.as_ref() != Some(&self.progress)).then(|| EventTableChange::Settle(self.progress.clone()))?;
        Some(ConversationCommand::EventTable { backend: self.reader.backend, change })
    }

    /// Notes that the command of [`Webhook::unstored`] was applied.
    pub fn mark_stored(&mut self) {
        self.stored = Some(self.progress.clone());
    }

    pub fn lag(&self, store: &impl StateRead) -> Result<Lag, ReadError> {
        let table = EventTable::open(store, self.partition, self.reader.backend)?;
        let passed = self.progress.settled.number.max(table.row.trimmed.number);
        Ok(Lag {
            waiting: table.row.last.number.saturating_sub(passed),
            oldest_ms: table.after(passed, 1)?.first().map(|event| event.position.id.millis()),
            expired: passed - self.progress.settled.number,
            error: self.progress.error.clone(),
        })
    }
}

fn name_of(Listed { position, conversation, seq, .. }: &Listed) -> String {
    match seq {
        Seq(0) => format!("the report {} in the conversation {conversation}", position.id),
        _ => format!("the event {} at seq {seq} of the conversation {conversation}", position.id),
    }
}
