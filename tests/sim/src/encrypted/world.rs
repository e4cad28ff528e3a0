//! The event loop, and the course of a run.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_client_core::client::{Event as ClientEvent, StreamId};
use rove_core::command::{ConversationCommand, ConversationOutcome, Effect};
use rove_core::conversation::read;
use rove_core::directory::{DirectoryCommand, DirectoryOutcome};
use rove_protocol::ids::{AccountId, PartitionId};

use super::cluster::{Backup, Cluster, PARTITIONS};
use super::device::Device;
use super::edge::{Call, Edge, RosterRead};
use super::ledger::Ledger;
use super::mls::{Backstage, Shared};
use super::{Broken, Case, Checked, Fault, Faults, Options, Report};
use crate::actions::ActionLog;
use crate::checker::Violation;
use crate::queue::Queue;
use crate::rng::Rng;
use crate::wire::SessionId;

/// The time at which a run begins: 1 January 2027.
const START_MS: u64 = 1_798_761_600_000;
/// The world is calm when no log has grown for this time. A client waits at most a minute.
const IDLE_MS: u64 = 65_000;
/// Limit of the events of a run, which has some thousands. More mean that a device never rests.
const EVENTS: u64 = 300_000;

pub(super) const HONEST: [AccountId; 3] = [AccountId(1), AccountId(2), AccountId(3)];
/// Its only device commits the sabotage.
pub(super) const HOSTILE: AccountId = AccountId(4);

pub(super) enum Event {
    /// The end of [`World::run_for`].
    Stop,
    /// A timer of a device, with the time for which it was set.
    Wake(usize, u64),
    /// The transaction of a device ends, if this run of its program still exists.
    Stored(usize, u64),
    /// Bytes of a stream reach the node. `None` ends the stream.
    Up(SessionId, StreamId, Option<Bytes>),
    Down(SessionId, ClientEvent),
    /// The node notices that a connection has ended.
    HangUp(SessionId),
    /// The node looks for new entries of an inbox.
    Inbox(SessionId),
    /// The second read of a request for the roster.
    Leaves(Call, Box<RosterRead>),
    Gate(PartitionId),
}

pub(super) struct World {
    pub(super) options: Options,
    /// A random part of the allowed faults, so that each also happens without the others.
    pub(super) faults: Faults,
    pub(super) rng: Rng,
    pub(super) queue: Queue<Event>,
    /// The time that has passed in jumps.
    pub(super) skipped_ms: u64,
    /// Whether faults happen.
    pub(super) is_stormy: bool,
    pub(super) cluster: Cluster,
    pub(super) backup: Option<Backup>,
    pub(super) edge: Edge,
    pub(super) devices: Vec<Device>,
    pub(super) ledger: Ledger,
    pub(super) shared: Shared,
    /// Whether an [`Event::Gate`] is on its way to each partition.
    gates: BTreeMap<PartitionId, bool>,
    events: u64,
    history: Vec<String>,
    pub(super) log: ActionLog,
}

impl World {
    /// Returns the report, and the text of the log.
    pub(super) fn run(options: Options, log: ActionLog) -> (Report, String) {
        let (shared, mut history, mut actions, mut at_us) = (Shared::default(), Vec::new(), String::new(), 0);
        let result = Self::new(options, shared.clone(), log).and_then(|mut world| {
            let result = world.course();
            (at_us, history, actions) = (world.queue.now_us(), world.history, world.log.into_text());
            result
        });
        let violation = result.err().map(|Broken(invariant, what)| Violation { invariant, at_us, what });
        let Backstage { fired, cases, .. } = std::mem::take(&mut *shared.get());
        (Report { options, violations: Vec::from_iter(violation), fired, cases, history }, actions)
    }

    fn new(options: Options, shared: Shared, log: ActionLog) -> Checked<Self> {
        let mut rng = Rng::new(options.seed);
        let chosen = Fault::ALL.iter().filter(|_| rng.chance(600)).fold(Faults::NONE, |set, fault| set.with(*fault));
        Ok(Self {
            options,
            faults: chosen.and(options.faults),
            rng,
            queue: Queue::default(),
            skipped_ms: 0,
            is_stormy: false,
            cluster: Cluster::new(&[&HONEST[..], &[HOSTILE]].concat(), START_MS)?,
            backup: None,
            edge: Edge::default(),
            devices: Vec::new(),
            ledger: Ledger::default(),
            shared,
            gates: BTreeMap::new(),
            events: 0,
            history: Vec::new(),
            log,
        })
    }

    fn course(&mut self) -> Checked {
        self.populate()?;
        for _ in 0..self.options.steps {
            self.is_stormy = true;
            match self.rng.below(100) {
                0..4 => self.calm()?,
                4..38 => self.disturb()?,
                _ => self.act()?,
            }
            // Most steps begin while the devices still work on earlier ones.
            let most_ms = self.rng.pick(&[10, 100, 400, 2_000]).unwrap_or_default();
            self.run_for_up_to(most_ms)?;
        }
        for at in self.devices_that(|device| !device.is_lost) {
            self.start(at)?;
        }
        self.calm()?;
        self.post_everywhere()?;
        self.calm()?;
        self.check_end()
    }

    /// Lets all devices that are switched on finish their work, and checks the invariants.
    pub(super) fn calm(&mut self) -> Checked {
        self.note("calm");
        self.is_stormy = false;
        self.shared.get().plot = None;
        self.propose_held()?;
        loop {
            let appended = self.ledger.appended;
            self.run_for(IDLE_MS)?;
            if self.ledger.appended == appended && !self.tend()? {
                break;
            }
        }
        for device in &mut self.devices {
            device.disk.sync();
        }
        self.check_readable(true)?;
        self.check_closed()?;
        self.end_excuses()
    }

    pub(super) fn run_for_up_to(&mut self, most_ms: u64) -> Checked {
        let ms = self.rng.below(most_ms);
        self.run_for(ms)
    }

    pub(super) fn run_for(&mut self, ms: u64) -> Checked {
        self.after(ms, Event::Stop);
        while let Some(event) = self.queue.advance() {
            self.events += 1;
            if self.events > EVENTS {
                return Err(Broken("readable", "the devices never come to rest".to_owned()));
            }
            match event {
                Event::Stop => break,
                Event::Wake(at, due_ms) => self.wake(at, due_ms)?,
                Event::Stored(at, run) => self.stored(at, run)?,
                Event::Up(session, stream, bytes) => self.arrived(session, stream, bytes)?,
                Event::Down(session, event) => self.deliver(session, event)?,
                Event::HangUp(session) => self.edge.hang_up(session),
                Event::Inbox(session) => self.send_inbox(session)?,
                Event::Leaves(call, read) => self.read_leaves(call, *read)?,
                Event::Gate(partition) => self.deliver_gate(partition)?,
            }
        }
        self.expire()
    }

    pub(super) fn now_ms(&self) -> u64 {
        START_MS + self.skipped_ms + self.queue.now_us() / 1_000
    }

    pub(super) fn after(&mut self, ms: u64, event: Event) {
        self.queue.after(ms * 1_000, event);
    }

    /// Adds a line to the history. It must have no bytes of MLS.
    pub(super) fn note(&mut self, what: impl std::fmt::Display) {
        self.history.push(format!("{:>9} {what}", self.queue.now_us() / 1_000));
    }

    pub(super) fn count(&self, case: Case) {
        self.shared.get().cases.count(case);
    }

    pub(super) fn fire(&mut self, fault: Fault) {
        self.note(format_args!("fault {}", fault.name()));
        self.shared.get().fired.count(fault);
    }

    /// Decides whether a fault happens now, in `permille` of 1,000 cases. Counts it.
    pub(super) fn strikes(&mut self, fault: Fault, permille: u64) -> bool {
        let strikes = self.rng.chance(permille) && self.is_stormy && self.faults.has(fault);
        if strikes {
            self.fire(fault);
        }
        strikes
    }

    /// Applies a command in a partition, and tells the ledger. The caller answers, and then calls
    /// [`Self::publish`].
    pub(super) fn apply(
        &mut self,
        partition: PartitionId,
        command: &ConversationCommand,
    ) -> Checked<ConversationOutcome> {
        let (outcome, effects) = self.cluster.apply(partition, command, self.now_ms())?;
        for effect in effects {
            if let Effect::Event { conversation, body, .. } = effect {
                self.appended(conversation, body, command)?;
            }
        }
        if let Some(id) = command.conversation() {
            self.note_barred(id)?;
        }
        Ok(outcome)
    }

    pub(super) fn direct(&mut self, command: &DirectoryCommand) -> Checked<DirectoryOutcome> {
        let outcome = self.cluster.direct(command, self.now_ms())?;
        self.directory_changed()?;
        Ok(outcome)
    }

    pub(super) fn directory_changed(&mut self) -> Checked {
        self.note_leaves()?;
        self.answer_gated()?;
        if self.cluster.pending_gate()?.is_some() {
            for partition in PARTITIONS {
                if self.gates.insert(partition, true) != Some(true) {
                    let most_ms = if self.strikes(Fault::SlowGate, 300) { 4_000 } else { 30 };
                    let delay_ms = self.rng.between(1, most_ms);
                    self.after(delay_ms, Event::Gate(partition));
                }
            }
        }
        Ok(())
    }

    fn deliver_gate(&mut self, partition: PartitionId) -> Checked {
        self.gates.insert(partition, false);
        if self.cluster.deliver_gate(partition, self.now_ms())? {
            self.note(format_args!("partition {} applies a gate", partition.0));
            self.directory_changed()?;
        }
        Ok(())
    }

    /// Erases the messages and the records of commits whose time has come.
    pub(super) fn expire(&mut self) -> Checked {
        for partition in PARTITIONS {
            let due = read::expired(&self.cluster.store, partition, self.now_ms(), usize::MAX)?;
            if !due.is_empty() {
                self.apply(partition, &ConversationCommand::Expire { due })?;
                self.publish()?;
            }
        }
        Ok(())
    }
}
