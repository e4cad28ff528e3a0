//! The event loop, and the course of a run.

use std::collections::VecDeque;

use rove_client_core::client::Event as ClientEvent;
use rove_protocol::ids::{AccountId, NodeId};

use super::cluster::Cluster;
use super::device::Device;
use super::ledger::Ledger;
use super::mls::{Backstage, Shared};
use super::network::Network;
use super::truth::{Backup, Truth};
use super::{Broken, Case, Checked, Fault, Faults, Options, Report};
use crate::actions::ActionLog;
use crate::checker::Violation;
use crate::node::{EPOCH_MS, NodeEvent};
use crate::queue::Queue;
use crate::rng::Rng;
use crate::wire::{SessionId, ToNode};

/// The time at which a run begins: 1 January 2027.
const START_MS: u64 = 1_798_761_600_000;
/// The world is calm when no log has grown for this time. A client waits at most a minute.
const IDLE_MS: u64 = 65_000;
/// Limit of the events of a run, which has about 20,000. More mean that a device never rests.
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
    Up(SessionId, ToNode),
    Down(SessionId, ClientEvent),
    /// The node notices that a connection has ended.
    HangUp(SessionId),
    /// An event for a node, unless it has restarted since this boot.
    Node(NodeId, u64, NodeEvent),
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
    pub(super) truth: Truth,
    pub(super) network: Network,
    pub(super) devices: Vec<Device>,
    pub(super) ledger: Ledger,
    pub(super) shared: Shared,
    /// The events that became due while only the nodes ran.
    postponed: VecDeque<Event>,
    events: u64,
    journal: Vec<String>,
    pub(super) log: ActionLog,
}

impl World {
    /// Returns the report, and the text of the log.
    pub(super) fn run(options: Options, log: ActionLog) -> (Report, String) {
        let shared = Shared::default();
        let mut journal = Vec::new();
        let mut actions = String::new();
        let mut at_us = 0;
        let result = Self::new(options, shared.clone(), log).and_then(|mut world| {
            let result = world.course();
            (at_us, journal, actions) = (world.queue.now_us(), world.journal, world.log.into_text());
            result
        });
        let violation = result.err().map(|Broken(invariant, what)| Violation { invariant, at_us, what });
        let Backstage { fired, cases, .. } = std::mem::take(&mut *shared.get());
        (Report { options, violations: Vec::from_iter(violation), fired, cases, journal }, actions)
    }

    fn new(options: Options, shared: Shared, log: ActionLog) -> Checked<Self> {
        let mut rng = Rng::new(options.seed);
        let chosen = Fault::ALL.iter().filter(|_| rng.chance(600)).fold(Faults::NONE, |set, fault| set.with(*fault));
        let truth = Truth::new(&[&HONEST[..], &[HOSTILE]].concat())?;
        // A run with one node is quicker.
        let cluster = Cluster::new(if rng.chance(400) { 3 } else { 1 }, &truth, &mut rng);
        Ok(Self {
            options,
            faults: options.faults_of_run(chosen),
            rng,
            queue: Queue::default(),
            skipped_ms: 0,
            is_stormy: false,
            cluster,
            truth,
            backup: None,
            network: Network::default(),
            devices: Vec::new(),
            ledger: Ledger::default(),
            shared,
            postponed: VecDeque::new(),
            events: 0,
            journal: Vec::new(),
            log,
        })
    }

    fn course(&mut self) -> Checked {
        self.found_cluster()?;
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
            device.handset.disk.sync();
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
        loop {
            match self.postponed.pop_front().map_or_else(|| self.next_event(), Ok)? {
                Event::Stop => return self.expire(),
                Event::Wake(at, due_ms) => self.wake(at, due_ms)?,
                Event::Stored(at, run) => self.stored(at, run)?,
                Event::Up(session, message) => self.arrived(session, message)?,
                Event::Down(session, event) => self.deliver(session, event)?,
                Event::HangUp(session) => self.hang_up(session)?,
                Event::Node(id, boot, event) => self.node_event(id, boot, event)?,
            }
        }
    }

    /// Handles the next event if it is one of a node. Any other waits for [`World::run_for`].
    pub(super) fn step_nodes(&mut self) -> Checked {
        match self.next_event()? {
            Event::Node(id, boot, event) => self.node_event(id, boot, event)?,
            event => self.postponed.push_back(event),
        }
        Ok(())
    }

    fn next_event(&mut self) -> Checked<Event> {
        self.events += 1;
        match self.queue.advance() {
            Some(event) if self.events <= EVENTS => Ok(event),
            _ => Err(Broken("readable", "the devices or the nodes never come to rest".to_owned())),
        }
    }

    /// Returns the time as the nodes count it: from [`EPOCH_MS`].
    pub(super) fn now_us(&self) -> u64 {
        (START_MS - EPOCH_MS + self.skipped_ms) * 1_000 + self.queue.now_us()
    }

    pub(super) fn now_ms(&self) -> u64 {
        EPOCH_MS + self.now_us() / 1_000
    }

    pub(super) fn after(&mut self, ms: u64, event: Event) {
        self.queue.after(ms * 1_000, event);
    }

    /// Adds a line to the journal. It must have no bytes of MLS.
    pub(super) fn note(&mut self, what: impl std::fmt::Display) {
        self.journal.push(format!("{:>9} {what}", self.queue.now_us() / 1_000));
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
}
