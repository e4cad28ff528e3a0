//! Drives writers, copies of them, clocks, restores, pruning, kills and a faulty store in random
//! orders. `SEEDS=10000` runs more seeds, and a failure prints the writes of its seed.
//!
//! The code for ownership, turns, pruning and the format is the real one. The data is a few short
//! chunks, so that backups often share them. After any request, another machine may run a whole
//! command.

mod store;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use rove_core::backup::{Memory, Policy};
use rove_core::cluster::time_gap::LastTime;

use self::store::{Faults, FaultyStore};
use super::manifest::Manifest;
use super::prune::Time;
use super::repository::{Entry, Owner, name_of};
use super::rules::{BROKEN, Rule};
use super::turn::Turn;
use super::{BackupError, Claimant, Key, Remembered, Repository};

const HOUR_MS: u64 = 3_600_000;
const YEAR_MS: u64 = 365 * 24 * HOUR_MS;
const KEEP_S: u64 = 3 * 3_600;
const STEPS: usize = 25;

struct Machine {
    owner: Owner,
    site: u64,
    memory: Remembered,
    runs: Cell<bool>,
    is_busy: Cell<bool>,
    /// The commands that this machine has run, or the machine of which it is a copy.
    past: RefCell<BTreeSet<u64>>,
}

impl Machine {
    fn new(owner: Owner, site: u64, memory: Memory, past: BTreeSet<u64>) -> Rc<Self> {
        let memory = Remembered::without_file(memory);
        Rc::new(Self { owner, site, memory, runs: true.into(), is_busy: false.into(), past: past.into() })
    }

    fn claimant(&self) -> Claimant<'_> {
        Claimant { owner: self.owner.clone(), site: self.site, memory: &self.memory }
    }
}

#[derive(Clone)]
struct Command {
    number: u64,
    machine: Rc<Machine>,
    is_init: bool,
}

/// A backup that has reported success.
struct Reported {
    entry: Entry,
    true_ms: u64,
    chunks: Vec<Vec<u8>>,
}

struct World {
    rng: RefCell<StdRng>,
    key: Key,
    objects: RefCell<BTreeMap<String, Vec<u8>>>,
    elapsed: Cell<Duration>,
    true_ms: Cell<u64>,
    machines: RefCell<Vec<Rc<Machine>>>,
    commands: Cell<u64>,
    /// The last command that has written the header.
    holder: RefCell<Option<Command>>,
    reported: RefCell<Vec<Reported>>,
    violation: RefCell<Option<String>>,
    /// The writes and deletions so far.
    trace: RefCell<Vec<String>>,
}

impl World {
    fn below(&self, bound: u64) -> u64 {
        self.rng.borrow_mut().random_range(0..bound)
    }

    fn one_in(&self, count: u64) -> bool {
        self.below(count) == 0
    }

    fn require(&self, holds: bool, what: &str) {
        if !holds {
            self.violation.borrow_mut().get_or_insert_with(|| match BROKEN.get() {
                Some(_) => what.to_owned(),
                None => format!("{what}\n{}", self.trace.borrow().join("\n")),
            });
        }
    }

    fn open(self: &Rc<Self>, command: Option<Command>, faults: Faults) -> Repository {
        Repository { store: Box::new(FaultyStore { world: self.clone(), command, faults }), key: self.key.clone() }
    }

    fn calm(self: &Rc<Self>) -> Repository {
        self.open(None, Faults::default())
    }

    /// Returns an idle machine, or a new one: a copy, one with an empty disk, or a restored one.
    fn choose(self: &Rc<Self>) -> Rc<Machine> {
        let mut machines = self.machines.borrow_mut();
        let any = machines[self.rng.borrow_mut().random_range(0..machines.len())].clone();
        let holder = self.holder.borrow().clone().map(|command| command.machine);
        let old = match holder {
            Some(holder) if !self.one_in(4) => holder,
            _ => any,
        };
        let owner = old.owner.clone();
        let id = machines.len() as u64 + 1;
        let empty = |data| Memory { data, ..Memory::default() };
        let new = match self.below(if old.is_busy.get() { 4 } else { 12 }) {
            0 => Machine::new(owner, old.site, old.memory.get(), old.past.borrow().clone()),
            1 => Machine::new(owner, id, old.memory.get(), old.past.borrow().clone()),
            2 => Machine::new(owner, old.site, empty(id), BTreeSet::new()),
            3 => Machine::new(Owner { node: 1, id: id.to_string() }, id, empty(old.memory.get().data), BTreeSet::new()),
            _ => return old,
        };
        machines.push(new.clone());
        new
    }

    /// Lets one machine write a backup, perhaps after `backup init`.
    fn act(self: &Rc<Self>) {
        let machine = self.choose();
        machine.is_busy.set(true);
        machine.runs.set(true);
        if self.one_in(3) {
            let force = self.one_in(2);
            self.command(&machine, (true, force), |repository| machine.claimant().take(repository, force, 0));
        }
        self.command(&machine, (false, false), |repository| self.back_up(repository, &machine));
        machine.is_busy.set(false);
        machine.runs.set(!self.one_in(3));
    }

    /// Runs a command with faults. If it succeeds, checks that it had the right to.
    fn command(
        self: &Rc<Self>,
        machine: &Rc<Machine>,
        (is_init, is_forced): (bool, bool),
        work: impl FnOnce(&Repository) -> Result<(), BackupError>,
    ) {
        let number = self.commands.get() + 1;
        self.commands.set(number);
        machine.past.borrow_mut().insert(number);
        let holder = self.holder.borrow().clone();
        let has_backups = !self.reported.borrow().is_empty();
        let result = work(&self.open(Some(Command { number, machine: machine.clone(), is_init }), Faults::draw(self)));
        let was_alone = self.commands.get() == number;
        if result.is_err() || !has_backups || !was_alone || is_forced {
            return;
        }
        let Some(holder) = holder else { return };
        self.require(holder.machine.memory.get().data == machine.memory.get().data, "other data took the backups");
        self.require(!holder.machine.runs.get() || holder.machine.site == machine.site, "a running owner lost them");
        self.require(is_init || holder.is_init || machine.past.borrow().contains(&holder.number), "an old copy wrote");
    }

    /// The steps of `write::back_up`, with chunks in place of a node's data.
    fn back_up(&self, repository: &Repository, machine: &Machine) -> Result<(), BackupError> {
        let true_ms = self.true_ms.get();
        let clock_ms = if self.one_in(4) { true_ms - YEAR_MS + self.below(2) * 2 * YEAR_MS } else { true_ms };
        let time = Time::alone(Some(LastTime { sure_ms: true_ms, used_ms: true_ms }), clock_ms);
        let mut turn = Turn::begin(repository, &machine.claimant())?;
        if turn.catalog.policy.is_some() && self.one_in(5) {
            turn.set_policy(Policy::default(), &["keep_s"]);
        } else {
            turn.set_policy(Policy { keep_s: KEEP_S, ..Policy::default() }, &[]);
        }
        let existing = repository.objects()?;
        let mut manifest = Manifest::default();
        let chunks: Vec<_> = (0..3).map(|_| self.below(9).to_be_bytes().to_vec()).collect();
        for chunk in &chunks {
            let id = self.key.name_of_chunk(chunk);
            manifest.directory.push(id);
            if !existing.contains(&id) {
                repository.store.put(&name_of(id), self.key.seal(&name_of(id), chunk, false))?;
            }
        }
        let (entry, _) = turn.complete(time.now_ms, &manifest)?;
        self.reported.borrow_mut().push(Reported { entry, true_ms, chunks });
        _ = turn.prune(time);
        Ok(())
    }

    /// Checks that every reported backup that the policy keeps restores whole.
    fn check(self: &Rc<Self>) {
        let repository = self.calm();
        let reported = self.reported.borrow();
        let restore = |entry| {
            let manifest = repository.manifest(entry).ok()?;
            repository.read_all(manifest.chunks()).collect::<Result<Vec<_>, _>>().ok()
        };
        for kept in reported.iter().filter(|backup| backup.true_ms + KEEP_S * 1_000 >= self.true_ms.get()) {
            self.require(restore(kept.entry).as_ref() == Some(&kept.chunks), "a backup that is kept is not whole");
        }
        if let Some(last) = reported.last() {
            let mut newer = repository.listed().unwrap().into_iter().filter(|entry| entry.time_ms >= last.true_ms);
            self.require(newer.any(|entry| restore(entry).is_some()), "the newest backup is gone");
        }
    }

    /// Checks that backups go on when the faults end, and that everything expired leaves.
    fn settle(self: &Rc<Self>) {
        let repository = self.calm();
        let machine = self.machines.borrow()[0].clone();
        machine.claimant().take(&repository, true, 0).unwrap();
        for _ in 0..2 {
            self.true_ms.set(self.true_ms.get() + 24 * HOUR_MS);
            let mut turn = Turn::begin(&repository, &machine.claimant()).unwrap();
            let now_ms = self.true_ms.get();
            turn.set_policy(Policy::default(), &[]);
            turn.forget_missing().unwrap();
            turn.complete(now_ms, &Manifest::default()).unwrap();
            _ = turn.prune(Time { now_ms, is_sure: true });
        }
        let is_clean = repository.backups().unwrap().len() == 1 && repository.objects().unwrap().is_empty();
        self.require(is_clean, "expired data stays");
    }
}

/// Returns the number of reported backups, or the violated invariant.
fn run(seed: u64) -> Result<usize, String> {
    let first = Machine::new(Owner { node: 1, id: "first".to_owned() }, 1, Memory::default(), BTreeSet::new());
    let world = Rc::new(World {
        rng: StdRng::seed_from_u64(seed).into(),
        key: Key::of([7; 32]),
        objects: RefCell::default(),
        elapsed: Cell::default(),
        true_ms: (55 * YEAR_MS).into(),
        machines: vec![first.clone()].into(),
        commands: Cell::default(),
        holder: RefCell::default(),
        reported: RefCell::default(),
        violation: RefCell::default(),
        trace: RefCell::default(),
    });
    first.claimant().take(&world.calm(), false, 0).unwrap();
    for _ in 0..STEPS {
        world.true_ms.set(world.true_ms.get() + world.below(3 * HOUR_MS));
        if world.one_in(20) {
            world.objects.borrow_mut().remove("catalog");
            world.trace.borrow_mut().push("the catalog is lost".to_owned());
        }
        world.act();
        world.check();
    }
    if BROKEN.get().is_none() {
        world.settle();
    }
    world.violation.take().map_or(Ok(world.reported.take().len()), Err)
}

#[test]
fn every_reported_backup_that_the_policy_keeps_restores_whole() {
    let seeds = std::env::var("SEEDS").map_or(60, |seeds| seeds.parse().unwrap());
    let reported: usize = (0..seeds).map(|seed| run(seed).unwrap_or_else(|what| panic!("seed {seed}: {what}"))).sum();
    assert!(reported as u64 > 8 * seeds, "only {reported} backups");
}

#[test]
fn each_broken_rule_violates_an_invariant() {
    const WHOLE: &str = "a backup that is kept is not whole";
    for (rule, violation) in [
        (Rule::SameData, "other data took the backups"),
        (Rule::KnownTurn, "an old copy wrote"),
        (Rule::AskOwner, "a running owner lost them"),
        (Rule::Lease, WHOLE),
        (Rule::WaitForLease, WHOLE),
        (Rule::CheckObjects, WHOLE),
        (Rule::Catalog, WHOLE),
        (Rule::NoGuess, WHOLE),
        (Rule::SureTime, WHOLE),
        (Rule::KeepPolicy, WHOLE),
    ] {
        BROKEN.set(Some(rule));
        assert!((0..60).any(|seed| run(seed) == Err(violation.to_owned())), "{rule:?}");
    }
}
