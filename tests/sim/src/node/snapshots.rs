//! Sends, receives and installs snapshots.
//!
//! 1. The sender captures the state of a partition and splits it into pieces.
//! 2. The receiver requests one piece after the other. The network can lose them.
//! 3. When the state is complete, the receiver stages it. The core accepts or rejects it.
//! 4. A writer makes an accepted state current. Then the log is reset.
//!
//! A transfer can be interrupted at each piece, and a node can crash at each step of an
//! installation.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use rove_core::cluster::placement::DIRECTORY;
use rove_core::conversation::{PartitionMachine, history};
use rove_core::directory::{DirectoryRead, MemoryDirectory};
use rove_core::node::{Event, Verdict};
use rove_core::raft::{GroupMember, PeerMessage, node_of};
use rove_core::store::{MemoryStore, StateRead, StateStore, WriteBatch};
use rove_core::thin::thin_mark;
use rove_protocol::ids::{NodeId, PartitionId};

use super::engine::Served;
use super::machine::Machine;
use super::{Action, Context, Node, NodeEvent, Running};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::journal::Record;
use crate::sums::Sums;

/// The approximate number of pieces. A transfer can be interrupted between them.
const PIECES: usize = 6;

/// How long a sender waits for an answer before it repeats its offer: a round trip on the slowest
/// network.
const ANSWER_US: u64 = 1_200_000;

/// How often a sender repeats its offer. After that it gives up, and another snapshot is captured.
const TRIES: u32 = 3;

/// The longest time between a reset of the log and the planned crash: enough for some entries, but
/// not for the next flush.
const RESET_US: u64 = 200_000;

type Rows = Vec<(Bytes, Bytes)>;

/// The state of a partition, or a piece of it: rows, or the whole directory.
#[derive(Debug, Clone, Default)]
pub(super) struct State {
    rows: Rows,
    directory: Option<Box<MemoryDirectory>>,
}

impl State {
    fn cut(self) -> Vec<Self> {
        let of = |rows: &[_]| Self { rows: rows.to_vec(), directory: None };
        let mut pieces: Vec<Self> = self.rows.chunks(self.rows.len() / PIECES + 1).map(of).collect();
        if self.directory.is_some() {
            pieces.extend([Self::default(), self]);
        }
        pieces
    }

    fn add(&mut self, piece: Self) {
        self.rows.extend(piece.rows);
        self.directory = piece.directory.or(self.directory.take());
    }
}

/// A message about a snapshot. Its sender has chosen the id.
#[derive(Debug, Clone)]
pub struct SnapshotMessage {
    partition: PartitionId,
    id: u64,
    what: What,
}

#[derive(Debug, Clone)]
enum What {
    /// Starts or resumes a transfer. Has the Raft message for the snapshot and the number of
    /// pieces.
    Offer(Bytes, usize),
    /// The number of pieces that have arrived.
    Have(usize),
    Piece(usize, State),
    /// The transfer has ended: true if the state was accepted or not needed, false if it was
    /// rejected.
    Ended(bool),
}

/// A step of a transfer or an installation that is due.
#[derive(Debug, Clone, Copy)]
pub enum Due {
    /// Capture the state for this replica.
    Capture(GroupMember),
    /// Repeat the offer of this snapshot, unless more than this number of pieces have arrived.
    Answer(u64, usize),
    /// Make the staged state current.
    Install,
    /// The state is current, and the log may be reset.
    Installed,
    /// The log was reset, and may have new entries: a moment for a crash.
    Reset,
}

/// A snapshot that this node sends.
struct Outgoing {
    partition: PartitionId,
    to: GroupMember,
    message: Bytes,
    pieces: Vec<State>,
    next: usize,
    tries: u32,
}

/// A snapshot that this node receives.
struct Incoming {
    from: NodeId,
    id: u64,
    message: PeerMessage,
    pieces: usize,
    have: usize,
    state: State,
}

/// A complete state that waits for the decision of the core.
struct Staged {
    from: NodeId,
    partition: PartitionId,
    state: State,
}

#[derive(Default)]
pub(super) struct Snapshots {
    /// Snapshots that are not captured yet, and whether they leave out the history.
    wanted: BTreeMap<(PartitionId, GroupMember), bool>,
    /// By the id that this node has chosen.
    outgoing: BTreeMap<u64, Outgoing>,
    incoming: BTreeMap<PartitionId, Incoming>,
    /// By the id that the sender has chosen.
    staged: BTreeMap<u64, Staged>,
    /// Accepted states that are not installed yet.
    taken: BTreeMap<PartitionId, State>,
    /// For each round of the log in progress, the partition whose log it resets.
    resets: VecDeque<Option<PartitionId>>,
}

impl Snapshots {
    /// Returns whether this node has no work left with snapshots.
    pub(super) fn is_idle(&self) -> bool {
        self.wanted.is_empty() && self.outgoing.is_empty() && self.taken.is_empty()
    }

    /// Notes that a round was given to the log, and the partition whose log it resets.
    pub(super) fn write_log(&mut self, resets: Option<PartitionId>) {
        self.resets.push_back(resets);
    }

    /// Notes that the log has written its oldest rounds.
    pub(super) fn log_written(&mut self, rounds: usize, context: &mut Context<'_>) {
        for partition in self.resets.drain(..rounds).flatten() {
            due(context.rng.below(RESET_US), partition, Due::Reset, context);
        }
    }
}

fn say(to: NodeId, partition: PartitionId, id: u64, what: What, context: &mut Context<'_>) {
    context.actions.push(Action::Snapshot(to, SnapshotMessage { partition, id, what }));
}

fn due(delay: u64, partition: PartitionId, due: Due, context: &mut Context<'_>) {
    context.after(delay, NodeEvent::SnapshotDue(partition, due));
}

/// Returns all rows of a partition. Their keys begin with its number.
fn rows_of(store: &MemoryStore, partition: PartitionId) -> Served<Rows> {
    let mut rows = Rows::new();
    let from = partition.0.to_be_bytes();
    let to = (partition.0 + 1).to_be_bytes();
    let scanned = store.scan(&from, &to, false, &mut |key, value| {
        rows.push((Bytes::copy_from_slice(key), Bytes::copy_from_slice(value)));
        true
    });
    scanned.map(|()| rows).map_err(Into::into)
}

pub(super) fn replace(store: &MemoryStore, partition: PartitionId, rows: &Rows) -> Served {
    let mut batch = WriteBatch::default();
    rows_of(store, partition)?.into_iter().for_each(|(key, _)| batch.delete(key));
    for (key, value) in rows {
        batch.put(key.clone(), value.clone());
    }
    store.write(&batch).map_err(Into::into)
}

/// Returns the last entry that a staged state contains.
fn applied_in(state: &State, partition: PartitionId) -> Served<u64> {
    if let Some(directory) = &state.directory {
        return directory.meta().map(|meta| meta.applied).map_err(Into::into);
    }
    let store = MemoryStore::new();
    replace(&store, partition, &state.rows)?;
    PartitionMachine::load(&store, partition).map(|machine| machine.applied()).map_err(Into::into)
}

impl Running {
    pub(super) fn capture_later(
        &mut self,
        partition: PartitionId,
        to: GroupMember,
        is_thin: bool,
        context: &mut Context<'_>,
    ) {
        if self.core.groups().any(|(of, group)| of == partition && group.voters.contains(&to)) {
            context.fired.count(Fault::Absence);
        }
        // The receiver must protect its history, whatever a leader believes.
        let may_err = context.plan.faults.has(Fault::LateReports) && self.map.spread && partition != DIRECTORY;
        self.snapshots.wanted.insert((partition, to), is_thin || (may_err && context.rng.chance(300)));
        due(context.rng.between(1, 50) * 1_000, partition, Due::Capture(to), context);
    }

    fn capture(&mut self, partition: PartitionId, to: GroupMember) {
        if self.snapshots.wanted.contains_key(&(partition, to)) {
            let index = self.applied(partition);
            self.notify_core(Event::Captured { partition, to, index });
        }
    }

    /// Offers the current state to another node. `message` is the Raft message for it, or an error
    /// if the core no longer needs the snapshot.
    pub(super) fn offer(
        &mut self,
        partition: PartitionId,
        to: GroupMember,
        message: Result<Box<PeerMessage>, String>,
        context: &mut Context<'_>,
    ) -> Served {
        let is_thin = self.snapshots.wanted.remove(&(partition, to)) == Some(true);
        let Ok(message) = message else {
            self.notify_core(Event::SnapshotSent { partition, to, ok: false });
            return Ok(());
        };
        let message = message.encode()?;
        let directory = (partition == DIRECTORY).then(|| Box::new(self.directory.clone()));
        let mut rows = rows_of(&self.store, partition)?;
        if is_thin {
            let (key, value) = thin_mark(partition);
            rows.retain(|(key, _)| !history::is_history(key));
            rows.push((key.into(), value.into()));
        }
        let pieces = State { rows, directory }.cut();
        let id = self.next_ticket;
        self.next_ticket += 1;
        // A slow snapshot begins with the second offer.
        if !(context.plan.faults.has(Fault::SlowSnapshot) && context.rng.chance(500)) {
            say(node_of(to), partition, id, What::Offer(message.clone(), pieces.len()), context);
        }
        due(ANSWER_US, partition, Due::Answer(id, 0), context);
        self.snapshots.outgoing.insert(id, Outgoing { partition, to, message, pieces, next: 0, tries: TRIES });
        Ok(())
    }

    pub(super) fn stop_snapshot(&mut self, partition: PartitionId, to: GroupMember) {
        let of = |(_, outgoing): &(&u64, &Outgoing)| (outgoing.partition, outgoing.to) == (partition, to);
        let id = self.snapshots.outgoing.iter().find(of).map(|(id, _)| *id);
        if let Some(id) = id {
            self.end_outgoing(id, false);
        }
        if self.snapshots.wanted.remove(&(partition, to)).is_some() {
            self.notify_core(Event::SnapshotSent { partition, to, ok: false });
        }
    }

    fn end_outgoing(&mut self, id: u64, ok: bool) {
        if let Some(Outgoing { partition, to, .. }) = self.snapshots.outgoing.remove(&id) {
            self.notify_core(Event::SnapshotSent { partition, to, ok });
        }
    }

    /// Repeats the offer if no piece has arrived since the last check, and gives up after the last
    /// try.
    fn answer_due(&mut self, partition: PartitionId, id: u64, before: usize, context: &mut Context<'_>) {
        let Some(outgoing) = self.snapshots.outgoing.get_mut(&id) else { return };
        if outgoing.next == before {
            if outgoing.tries == 0 {
                return self.end_outgoing(id, false);
            }
            outgoing.tries -= 1;
            let offer = What::Offer(outgoing.message.clone(), outgoing.pieces.len());
            say(node_of(outgoing.to), partition, id, offer, context);
        }
        due(ANSWER_US, partition, Due::Answer(id, outgoing.next), context);
    }

    /// Handles a message about a snapshot that this node sends or receives. If `cut` is true, the
    /// next piece that this node sends is lost.
    pub(super) fn handle_snapshot_message(
        &mut self,
        from: NodeId,
        message: SnapshotMessage,
        cut: &mut bool,
        context: &mut Context<'_>,
    ) -> Served {
        let SnapshotMessage { partition, id, what } = message;
        match what {
            What::Offer(message, pieces) => self.offered(from, partition, id, (&message, pieces), context),
            What::Piece(number, state) => return self.piece(from, partition, id, (number, state), context),
            What::Have(have) => {
                let Some(outgoing) = self.snapshots.outgoing.get_mut(&id) else { return Ok(()) };
                outgoing.next = have;
                let Some(state) = outgoing.pieces.get(have) else { return Ok(()) };
                if have > 0 && std::mem::take(cut) {
                    context.fired.count(Fault::SnapshotCut);
                } else {
                    say(from, partition, id, What::Piece(have, state.clone()), context);
                }
            }
            What::Ended(ok) => self.end_outgoing(id, ok),
        }
        Ok(())
    }

    fn offered(
        &mut self,
        from: NodeId,
        partition: PartitionId,
        id: u64,
        (message, pieces): (&Bytes, usize),
        context: &mut Context<'_>,
    ) {
        let known = self.snapshots.incoming.get(&partition);
        let known = known.filter(|incoming| (incoming.from, incoming.id) == (from, id));
        let have = known.map_or(0, |incoming| incoming.have);
        if known.is_none() {
            let Ok(message) = PeerMessage::decode(message) else { return };
            let incoming = Incoming { from, id, message, pieces, have, state: State::default() };
            self.snapshots.incoming.insert(partition, incoming);
        }
        say(from, partition, id, What::Have(have), context);
    }

    fn piece(
        &mut self,
        from: NodeId,
        partition: PartitionId,
        id: u64,
        (number, piece): (usize, State),
        context: &mut Context<'_>,
    ) -> Served {
        let due = |incoming: &&mut Incoming| (incoming.from, incoming.id, incoming.have) == (from, id, number);
        let Some(incoming) = self.snapshots.incoming.get_mut(&partition).filter(due) else { return Ok(()) };
        incoming.state.add(piece);
        incoming.have += 1;
        if incoming.have < incoming.pieces {
            say(from, partition, id, What::Have(incoming.have), context);
            return Ok(());
        }
        let Some(Incoming { message, state, .. }) = self.snapshots.incoming.remove(&partition) else { return Ok(()) };
        if message.snapshot_index() != Some(applied_in(&state, partition)?) {
            return Err("the state of a snapshot does not match its message".into());
        }
        let is_thin = state.rows.iter().any(|(key, _)| *key == history::mark(partition));
        let is_thin = is_thin && context.bug != Some(Bug::WholeTakesThinSnapshot);
        self.snapshots.staged.insert(id, Staged { from, partition, state });
        self.notify_core(Event::Staged { id, partition, from, message: Box::new(message), is_thin });
        Ok(())
    }

    /// Handles the decision of the core about a staged state.
    pub(super) fn handle_verdict(&mut self, id: u64, verdict: &Verdict, context: &mut Context<'_>) {
        let Some(Staged { from, partition, state }) = self.snapshots.staged.remove(&id) else { return };
        let ok = !matches!(verdict, Verdict::Refused(_));
        if *verdict == Verdict::Taken {
            self.snapshots.taken.insert(partition, state);
        }
        say(from, partition, id, What::Ended(ok), context);
    }

    pub(super) fn install_later(partition: PartitionId, context: &mut Context<'_>) {
        due(context.rng.between(500, 20_000), partition, Due::Install, context);
    }
}

impl Node {
    pub(super) fn snapshot_due(&mut self, partition: PartitionId, step: Due, context: &mut Context<'_>) -> Served {
        let Some(running) = &mut self.running else { return Ok(()) };
        match step {
            Due::Capture(to) => running.capture(partition, to),
            Due::Answer(id, before) => running.answer_due(partition, id, before, context),
            Due::Install if !self.crashes_at(Fault::CrashBeforeInstall, context) => {
                return self.install(partition, context);
            }
            Due::Installed if !self.crashes_at(Fault::CrashBeforeReset, context) => {
                if let Some(running) = &mut self.running {
                    running.installed(partition, context);
                }
            }
            Due::Reset => _ = self.crashes_at(Fault::CrashAfterReset, context),
            Due::Install | Due::Installed => {}
        }
        Ok(())
    }

    /// Makes the staged state current and durable, with all changes that were written before it.
    fn install(&mut self, partition: PartitionId, context: &mut Context<'_>) -> Served {
        self.flush()?;
        let Some(running) = &mut self.running else { return Ok(()) };
        let writer = &running.writers[running.core.writer_of(partition)];
        let Some((_, install)) = writer.installing().cloned() else { return Err("no installation is due".into()) };
        let staged = running.snapshots.taken.remove(&partition).ok_or("there is no staged state to install")?;
        if let Some(directory) = &staged.directory {
            self.install_directory(directory, context)?;
        } else {
            replace(&self.data.flushed, partition, &staged.rows)?;
            replace(&running.store, partition, &staged.rows)?;
            running.machines.insert(partition, Machine::load(&running.store, partition)?);
            running.thin.recent.forget(partition);
            running.thin.sums = Sums::new(&running.store);
            running.record_rows(partition, context);
            running.reset_inboxes(partition, context)?;
        }
        self.data.installed.insert(partition, install.clone());
        let Some(running) = &mut self.running else { return Ok(()) };
        let index = install.index;
        let term = install.term;
        let state = running.state_hash(partition);
        context.record(Record::Installed { node: self.id, partition, index, term, state });
        due(context.rng.between(100, 5_000), partition, Due::Installed, context);
        running.reset_streams(partition, context)
    }

    /// Returns whether the node is to crash at this step, and requests the crash.
    pub(super) fn crashes_at(&mut self, step: Fault, context: &mut Context<'_>) -> bool {
        let crashes = self.crash_at == Some(step);
        if crashes {
            context.actions.push(Action::Crash(step));
        }
        crashes
    }
}
