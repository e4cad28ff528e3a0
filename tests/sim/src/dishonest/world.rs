//! The event loop, and the course of a run.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_client_core::client::Event as ClientEvent;
use rove_protocol::ids::{AccountId, ConversationId, PostTag};

use super::device::Device;
use super::server::{Identity, Server};
use super::writing::Text;
use super::{Broken, Case, Checked, Fault, Faults, Options, Report};
use crate::actions::ActionLog;
use crate::checker::Violation;
use crate::kinds::Counts;
use crate::node::EPOCH_MS;
use crate::queue::Queue;
use crate::rng::Rng;
use crate::wire::{Direction, SessionId, ToClient, ToNode};

/// The devices are idle when nothing has happened for this time. A client rests for up to 15 s.
const IDLE_MS: u64 = 20_000;
/// Limit of the actions of a run, which has about 5,000. More mean that a device never rests.
const ACTIONS: u64 = 100_000;

pub(super) enum Event {
    /// The end of [`World::run_for`].
    Stop,
    /// A timer of a device, with the time for which it was set.
    Wake(usize, u64),
    Up(SessionId, ToNode),
    Down(SessionId, ToClient),
}

#[derive(Default)]
pub(super) struct Connection {
    pub(super) device: usize,
    pub(super) up: Direction,
    pub(super) down: Direction,
}

pub(super) struct World {
    pub(super) options: Options,
    pub(super) rng: Rng,
    pub(super) queue: Queue<Event>,
    /// The time that has passed in jumps, and its part during which the server's clock stood still.
    pub(super) skipped_ms: u64,
    pub(super) denied_ms: u64,
    pub(super) server: Server,
    pub(super) connections: BTreeMap<SessionId, Connection>,
    pub(super) devices: Vec<Device>,
    pub(super) conversations: Vec<ConversationId>,
    /// The texts that users have written.
    pub(super) texts: BTreeMap<String, Text>,
    /// The messages that users have deleted.
    pub(super) deleted: BTreeSet<PostTag>,
    /// The device that has removed the stolen one, and the posts that it has sealed since.
    pub(super) removal: Option<(usize, BTreeSet<Bytes>)>,
    /// The accounts that have ever ended a verification, each with the other account.
    pub(super) unverified: BTreeSet<(AccountId, AccountId)>,
    /// What it violates if an identity opens a sealed post.
    pub(super) verdicts: BTreeMap<(Bytes, Identity), Checked>,
    pub(super) cases: Counts<Case>,
    pub(super) log: ActionLog,
    actions: u64,
    journal: Vec<String>,
}

impl World {
    /// Returns the report, and the text of the log.
    pub(super) fn run(options: Options, log: ActionLog) -> (Report, String) {
        let mut rng = Rng::new(options.seed);
        let mut world = Self {
            options,
            server: Server::new(rng.any()),
            rng,
            queue: Queue::default(),
            skipped_ms: 0,
            denied_ms: 0,
            connections: BTreeMap::new(),
            devices: Vec::new(),
            conversations: Vec::new(),
            texts: BTreeMap::new(),
            deleted: BTreeSet::new(),
            removal: None,
            unverified: BTreeSet::new(),
            verdicts: BTreeMap::new(),
            cases: Counts::default(),
            log,
            actions: 0,
            journal: Vec::new(),
        };
        let result = world.course();
        let at_us = world.queue.now_us();
        let violations =
            Vec::from_iter(result.err().map(|Broken(invariant, what)| Violation { invariant, at_us, what }));
        let Self { server, cases, journal, log, .. } = world;
        (Report { options, violations, fired: server.fired, cases, journal }, log.into_text())
    }

    fn course(&mut self) -> Checked {
        // With few lies, they meet each other, and one conversation often stays undisturbed.
        let permille = self.rng.pick(&[200, 500, 800]).unwrap_or_default();
        let chosen =
            Fault::ALL.iter().filter(|_| self.rng.chance(permille)).fold(Faults::NONE, |set, lie| set.with(*lie));
        // Only conversations without lies show false alarms, and texts that outlast a deletion.
        let chosen = if self.options.seed.is_multiple_of(10) { Faults::NONE } else { chosen };
        self.server.faults = self.options.faults_of_run(chosen);
        self.populate()?;
        for _ in 0..self.options.steps {
            if self.rng.chance(350) { self.deceive() } else { self.act() }?;
            self.pause()?;
        }
        self.end()
    }

    /// Waits a moment. Some steps begin while the devices still work on earlier ones.
    pub(super) fn pause(&mut self) -> Checked {
        let most_ms = self.rng.pick(&[30, 300, 2_000]).unwrap_or_default();
        let ms = self.rng.below(most_ms);
        self.run_for(ms)
    }

    /// Lets all running devices finish their work.
    pub(super) fn calm(&mut self) -> Checked {
        loop {
            let lines = self.journal.len();
            self.run_for(IDLE_MS)?;
            if self.journal.len() == lines {
                return Ok(());
            }
        }
    }

    pub(super) fn run_for(&mut self, ms: u64) -> Checked {
        self.queue.after(ms * 1_000, Event::Stop);
        loop {
            match self.queue.advance() {
                None | Some(Event::Stop) => return Ok(()),
                Some(Event::Wake(at, due_ms)) => {
                    if self.devices[at].handset.end_timer(due_ms) {
                        self.handle(at, ClientEvent::Woke)?;
                    }
                }
                Some(Event::Up(session, message)) => self.serve(|server| server.receive(session, message))?,
                Some(Event::Down(session, message)) => self.deliver(session, message)?,
            }
        }
    }

    pub(super) fn count_action(&mut self) -> Checked {
        self.actions += 1;
        if self.actions > ACTIONS { Err(Broken("flows", "the devices never come to rest".to_owned())) } else { Ok(()) }
    }

    /// Calls `work` with the server, sends its frames, and judges what its moles have opened.
    pub(super) fn serve(&mut self, work: impl FnOnce(&mut Server) -> Checked) -> Checked {
        self.server.now_ms = self.now_ms();
        work(&mut self.server)?;
        self.server.publish();
        for line in std::mem::take(&mut self.server.notes) {
            self.write(line);
        }
        for (session, message) in std::mem::take(&mut self.server.out) {
            let at_us = self.arrival_us();
            let at_us = self.connections.entry(session).or_default().down.arrival_us(message.stream(), at_us);
            self.queue.at(at_us, Event::Down(session, message));
        }
        for (device, id) in std::mem::take(&mut self.server.committers) {
            self.judge_commit(usize::try_from(device.0 - 1)?, id)?;
        }
        std::mem::take(&mut self.server.loot).into_iter().try_for_each(|loot| self.judge_loot(loot))
    }

    fn arrival_us(&mut self) -> u64 {
        self.queue.now_us() + self.rng.between(1_000, 15_000)
    }

    pub(super) fn send_up(&mut self, session: SessionId, message: ToNode) {
        let at_us = self.arrival_us();
        let at_us = self.connections.entry(session).or_default().up.arrival_us(message.stream(), at_us);
        self.queue.at(at_us, Event::Up(session, message));
    }

    fn deliver(&mut self, session: SessionId, message: ToClient) -> Checked {
        let at = self.connections[&session].device;
        match (self.devices[at].handset.links().connection_of(session), message) {
            (Some(_), ToClient::Frames(stream, bytes)) => self.handle(at, ClientEvent::Received { stream, bytes }),
            (Some(connection), ToClient::Datagram(bytes)) => {
                self.handle(at, ClientEvent::Datagram { connection, bytes })
            }
            _ => Ok(()),
        }
    }

    /// Returns the true time.
    pub(super) fn now_ms(&self) -> u64 {
        EPOCH_MS + self.skipped_ms + self.queue.now_us() / 1_000
    }

    /// Adds a line to the journal. It must have no bytes of MLS.
    pub(super) fn write(&mut self, what: impl std::fmt::Display) {
        self.journal.push(format!("{:>9} {what}", self.queue.now_us() / 1_000));
    }

    /// Adds a line about a device.
    pub(super) fn note(&mut self, at: usize, what: impl std::fmt::Display) {
        self.write(format_args!("d{} {what}", at + 1));
    }
}
