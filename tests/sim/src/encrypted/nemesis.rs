//! Chooses the faults, and lets them happen.

use rove_client_core::client::{Command, Conversation};
use rove_client_core::encryption::KeysCommand;
use rove_client_core::storage::store::Change;
use rove_core::conversation::purge_step;
use rove_core::directory::{DirectoryCommand, DirectoryRead as _};
use rove_protocol::ids::WriterId;
use rove_protocol::limits;
use rove_protocol::registry::ErrorCode;

use super::device::Device;
use super::truth::{Backup, PARTITIONS, Truth};
use super::world::{HONEST, World};
use super::{Checked, DAY_MS, Fault, POSTS_PER_EPOCH};

/// Limit of the devices of a run, with the lost ones. An account stays below its limit of leaves.
const DEVICES: usize = 9;
/// The jumps of the time. They outlast a claim, a batch, and the keys of senders and of readers.
const JUMPS_MS: [u64; 5] = [2 * limits::CLAIM_MS, 2 * DAY_MS, 8 * DAY_MS, 8 * DAY_MS, 31 * DAY_MS];

/// Returns how often a fault is chosen as a step. The others happen at a node or on the disk.
fn weight(fault: Fault) -> usize {
    match fault {
        Fault::SlowGate | Fault::FailedWrite | Fault::Request => 0,
        Fault::Offline => 6,
        Fault::Members => 5,
        Fault::TimePasses | Fault::RestoredCluster => 3,
        Fault::NewDevice | Fault::NoticedCopy | Fault::UnnoticedCopy | Fault::Block | Fault::LateRequest => 2,
        _ => 1,
    }
}

impl World {
    pub(super) fn disturb(&mut self) -> Checked {
        if self.rng.chance(200)
            && let Some(at) = self.any_device(|device| !device.is_lost && !device.is_running())
        {
            self.start(at)?;
        }
        let faults: Vec<Fault> =
            self.faults.iter().flat_map(|fault| std::iter::repeat_n(fault, weight(fault))).collect();
        let (Some(fault), Some(at)) = (self.rng.pick(&faults), self.any_device(Device::is_running)) else {
            return Ok(());
        };
        match fault {
            Fault::LateRequest => self.propose_held(),
            Fault::Members => self.change_members(at),
            Fault::Block => self.block(at),
            Fault::Expiry => self.post_briefly(at),
            Fault::NewDevice => self.add_device(),
            Fault::LostDevice | Fault::RevokedDevice => self.lose_device(fault),
            Fault::NoticedCopy | Fault::UnnoticedCopy => self.restore_store(at, fault),
            Fault::RestoredCluster => self.restore_cluster(),
            fault if Fault::SABOTAGE.contains(&fault) => self.sabotage(fault),
            fault => {
                self.fire(fault);
                self.strike(at, fault)
            }
        }
    }

    /// Lets a fault happen that always takes effect.
    fn strike(&mut self, at: usize, fault: Fault) -> Checked {
        match fault {
            Fault::Cut => self.cut(at, ErrorCode::Timeout),
            Fault::NodeCrash => self.crash_node(),
            Fault::Offline => self.kill(at),
            Fault::TimePasses => self.pass_time(),
            Fault::Retention => self.purge(),
            Fault::Reset => {
                self.note(format_args!("d{at} resets the identity"));
                self.command(at, Command::Keys(KeysCommand::Reset))
            }
            Fault::Verify => {
                let account = self.rng.pick(&HONEST).unwrap_or_default();
                let identity = self.identity(account)?;
                self.command(at, Command::Keys(KeysCommand::Verify(account, identity)))
            }
            _ => self.crash(at, fault),
        }
    }

    /// Kills a program and starts it again: with its store, or after a power failure, which may
    /// make the store look like a copy.
    pub(super) fn crash(&mut self, at: usize, fault: Fault) -> Checked {
        self.kill(at)?;
        self.steal_keys(at)?;
        let writer = WriterId(self.rng.bytes());
        let disk = &mut self.devices[at].handset.disk;
        if fault != Fault::Kill {
            disk.power_failure();
        }
        if fault == Fault::FalseCopy {
            let mut rows = disk.written.clone();
            rows.apply(&Change::Writer(writer));
            disk.replace(rows);
        }
        self.start(at)
    }

    fn pass_time(&mut self) -> Checked {
        let jump_ms =
            if self.rng.chance(50) { limits::LEAF_MS + 5 * DAY_MS } else { self.rng.pick(&JUMPS_MS).unwrap_or(0) };
        if jump_ms > limits::LEAF_MS {
            // No request is on its way for so long.
            self.calm()?;
        }
        self.note(format_args!("{} hours pass", jump_ms / 3_600_000));
        self.skipped_ms += jump_ms;
        // A cluster is never idle for so long, and two entries of its directory remove old leaves.
        for _ in 0..2 {
            self.direct(&DirectoryCommand::GateDone { number: 0 })?;
        }
        self.note_absences()?;
        self.expire()?;
        for at in 0..self.devices.len() {
            self.cut(at, ErrorCode::Timeout)?;
            self.wake_now(at)?;
        }
        if self.rng.chance(500) { self.propose_held() } else { Ok(()) }
    }

    /// Posts more disappearing messages than a reader skips, and then one that stays.
    fn post_briefly(&mut self, at: usize) -> Checked {
        let Some(id) = self.any_conversation(at, Conversation::is_encrypted) else { return Ok(()) };
        self.fire(Fault::Expiry);
        let posts = if self.devices[at].is_honest() { POSTS_PER_EPOCH + 4 } else { 1 };
        (0..posts).try_for_each(|_| self.say(at, id, Some(1)))?;
        self.say(at, id, None)?;
        self.run_for(2_500)
    }

    fn purge(&mut self) -> Checked {
        self.check_readable(false)?;
        for partition in PARTITIONS {
            if let Some(command) = purge_step(&self.truth.store, partition, self.now_ms(), None)?.command {
                self.operate(partition, command.encode())?;
            }
        }
        Ok(())
    }

    fn add_device(&mut self) -> Checked {
        let Some(account) = self.rng.pick(&HONEST) else { return Ok(()) };
        if self.devices.len() >= DEVICES {
            return Ok(());
        }
        self.fire(Fault::NewDevice);
        let at = self.log_in(account)?;
        // Otherwise the device reads without keys until the next calm.
        if self.rng.chance(800) { self.link(at) } else { Ok(()) }
    }

    /// Takes a device from an account that has another one. A revoked device may still run.
    fn lose_device(&mut self, fault: Fault) -> Checked {
        let owners: Vec<_> = self.devices.iter().filter(|one| !one.is_lost).map(|one| one.actor).collect();
        let other =
            |of: &Device| owners.iter().copied().find(|one| one.account == of.actor.account && *one != of.actor);
        let Some(at) = self.any_device(|device| other(device).is_some()) else { return Ok(()) };
        let Some(actor) = other(&self.devices[at]) else { return Ok(()) };
        self.check_readable(false)?;
        self.fire(fault);
        self.note(format_args!("d{at} is gone"));
        self.devices[at].is_lost = true;
        if fault == Fault::RevokedDevice {
            self.direct(&DirectoryCommand::RevokeDevice { actor, device: self.devices[at].actor.device })?;
            self.run_for_up_to(100)?;
            self.cut(at, ErrorCode::Revoked)?;
        }
        self.kill(at)
    }

    /// Puts back the copy of a store, or makes a copy if there is none.
    fn restore_store(&mut self, at: usize, fault: Fault) -> Checked {
        let Some(at) = self.any_device(|device| !device.is_lost && device.copy.is_some()) else {
            self.note(format_args!("the store of d{at} is copied"));
            self.devices[at].copy = Some(self.devices[at].handset.disk.written.clone());
            return Ok(());
        };
        self.check_readable(false)?;
        self.fire(fault);
        self.kill(at)?;
        let Some(mut rows) = self.devices[at].copy.take() else { return Ok(()) };
        if fault == Fault::NoticedCopy {
            rows.apply(&Change::Writer(WriterId(self.rng.bytes())));
        }
        self.ledger.store_restored(at, &rows);
        self.devices[at].handset.disk.replace(rows);
        self.start(at)
    }

    /// Restores the backup of the cluster, or makes a backup if there is none.
    fn restore_cluster(&mut self) -> Checked {
        let Some(backup) = self.backup.take() else {
            self.note("the cluster is backed up");
            let state = self.truth.store.clone();
            let time_ms = self.now_ms();
            self.run_for_up_to(300)?;
            self.backup = Some(Backup { state, directory: self.truth.directory.clone(), time_ms });
            return Ok(());
        };
        self.check_readable(false)?;
        self.check_nodes()?;
        self.note_erased()?;
        self.fire(Fault::RestoredCluster);
        // A restore takes a while, so no id is used again.
        self.skipped_ms += 60_000;
        let actors: Vec<_> = self.devices.iter().map(|device| device.actor).collect();
        self.truth = Truth::restored(backup, &actors, self.now_ms())?;
        self.cluster_restored()?;
        self.replace_cluster()?;
        self.direct(&DirectoryCommand::GateDone { number: 0 })?;
        for (at, actor) in actors.into_iter().enumerate() {
            if self.truth.directory.admits(actor.device)? {
                self.cut(at, ErrorCode::Timeout)?;
                self.wake_now(at)?;
            } else {
                self.devices[at].is_lost = true;
                self.kill(at)?;
            }
        }
        self.expire()
    }

    /// Lets the hostile device commit a sabotage at its next chance, and gives it that chance.
    fn sabotage(&mut self, fault: Fault) -> Checked {
        let Some(at) = self.any_device(|device| !device.is_honest() && !device.is_lost) else { return Ok(()) };
        self.start(at)?;
        self.note(format_args!("d{at} plots {}", fault.name()));
        self.shared.get().plot = Some((fault, usize::try_from(self.rng.below(1_000))?));
        match fault {
            Fault::GarbagePackages => self.crash(at, Fault::FalseCopy)?,
            Fault::KeepingCommit => self.change_members(at)?,
            Fault::BadWelcome => self.add_device()?,
            _ => {}
        }
        self.run_for(300)?;
        let Some(id) = self.any_conversation(at, Conversation::is_encrypted) else { return Ok(()) };
        (0..2).try_for_each(|_| self.say(at, id, None))
    }
}
