//! A store in memory, with the faults of one command.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use super::{Command, World};
use crate::backup::BackupError;
use crate::backup::repository::{BACKUPS, OBJECTS};
use crate::backup::store::{Found, Store};

/// Machines that may be in the middle of a command.
const AT_ONCE: usize = 3;

#[derive(Default)]
pub(super) struct Faults {
    /// The requests until the process is killed.
    left: Cell<Option<u64>>,
    /// Requests fail before or after their effect, and writes of objects get lost.
    is_flaky: bool,
    /// The listing has no manifests.
    is_blind: bool,
    /// Other machines act between the requests.
    has_rivals: bool,
}

impl Faults {
    pub(super) fn draw(world: &World) -> Self {
        let left = world.one_in(6).then(|| world.below(30)).into();
        Self { left, is_flaky: world.one_in(6), is_blind: world.one_in(6), has_rivals: world.one_in(2) }
    }
}

pub(super) struct FaultyStore {
    pub(super) world: Rc<World>,
    pub(super) command: Option<Command>,
    pub(super) faults: Faults,
}

impl FaultyStore {
    fn request<T>(&self, effect: impl FnOnce() -> T) -> Result<T, BackupError> {
        let Self { world, faults, .. } = self;
        let fails = || faults.is_flaky && world.one_in(30);
        if faults.left.replace(faults.left.get().map(|left| left.saturating_sub(1))) == Some(0) || fails() {
            return Err(BackupError::silent(self.url()));
        }
        let result = effect();
        world.true_ms.set(world.true_ms.get() + u64::from(self.command.is_some()));
        let busy = || world.machines.borrow().iter().filter(|machine| machine.is_busy.get()).count();
        if faults.has_rivals && world.one_in(15) && busy() < AT_ONCE {
            world.act();
        }
        if fails() { Err(BackupError::silent(self.url())) } else { Ok(result) }
    }

    fn trace(&self, verb: &str, name: &str) {
        let number = self.command.as_ref().map_or(0, |command| command.number);
        let at_ms = self.world.true_ms.get();
        let blind = if self.faults.is_blind { " (blind)" } else { "" };
        self.world.trace.borrow_mut().push(format!("{at_ms} command {number}{blind} {verb} {name}"));
    }

    fn names(&self) -> Result<Vec<String>, BackupError> {
        let is_shown = |name: &&String| !(self.faults.is_blind && name.starts_with(BACKUPS));
        self.request(|| self.world.objects.borrow().keys().filter(is_shown).cloned().collect())
    }
}

impl Store for FaultyStore {
    fn url(&self) -> String {
        "memory".to_owned()
    }

    fn get(&self, name: &str) -> Found {
        self.request(|| self.world.objects.borrow().get(name).cloned())
    }

    fn begin_put(&self, name: &str, bytes: Vec<u8>) -> Result<(), BackupError> {
        self.request(|| {
            self.trace("writes", name);
            if name == "rove-backup.json" {
                self.world.holder.replace(self.command.clone());
            }
            if !(self.faults.is_flaky && name.starts_with(OBJECTS) && self.world.one_in(3)) {
                self.world.objects.borrow_mut().insert(name.to_owned(), bytes);
            }
        })
    }

    fn list(&self, folder: &str, visit: &mut dyn FnMut(&str)) -> Result<(), BackupError> {
        self.names()?.iter().filter_map(|name| name.strip_prefix(folder)?.rsplit('/').next()).for_each(visit);
        Ok(())
    }

    fn top(&self) -> Result<Vec<String>, BackupError> {
        Ok(self.names()?.iter().filter_map(|name| Some(name.split('/').next()?.to_owned())).collect())
    }

    fn delete(&self, names: &[String], until: Duration) -> Result<usize, BackupError> {
        let delete = |name: &String| {
            self.trace("deletes", name);
            self.request(|| self.world.objects.borrow_mut().remove(name)).map(|_| 1)
        };
        names.iter().take_while(|_| self.now() < until).map(delete).sum()
    }

    fn beat(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn now(&self) -> Duration {
        self.world.elapsed.get()
    }

    fn wait_a_beat(&self) -> Result<(), BackupError> {
        self.world.elapsed.set(self.now() + self.beat());
        let repository = self.world.calm();
        for machine in self.world.machines.borrow().iter().filter(|machine| machine.runs.get()) {
            _ = machine.claimant().answer(&repository);
        }
        Ok(())
    }
}
