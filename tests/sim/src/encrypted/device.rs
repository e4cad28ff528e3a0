//! A device: the client core, and the shell that connects it with a disk and the nodes.

use std::collections::VecDeque;
use std::sync::Arc;

use rove_client_core::client::{Action, CallId, Client, Command, Event as ClientEvent, Note, Now, Options};
use rove_client_core::encryption::{EncryptionStatus, Rules};
use rove_client_core::error::Error;
use rove_client_core::outbox;
use rove_client_core::store::Change;
use rove_core::command::Actor;
use rove_protocol::ids::{AccountId, WriterId};
use rove_protocol::registry::ErrorCode;

use super::mls::Wrapped;
use super::world::{Event, HOSTILE, World};
use super::{Broken, Bug, Case, Checked, Fault, POSTS_PER_EPOCH};
use crate::device::{Disk, Links, Rows, options};

/// One run of a device's program.
pub(super) struct Program {
    pub(super) core: Client,
    /// The transaction that the disk has not completed yet.
    under_way: Option<Arc<Vec<Change>>>,
    links: Links,
    /// The time of the timer that is set.
    wake_ms: u64,
    last_call: u64,
}

pub(super) struct Device {
    pub(super) actor: Actor,
    pub(super) disk: Disk,
    /// A backup of the store.
    pub(super) copy: Option<Rows>,
    /// `None` while the device is switched off.
    pub(super) program: Option<Program>,
    /// Counts the runs of the program.
    run: u64,
    /// True if the device never starts again.
    pub(super) is_lost: bool,
}

impl Device {
    pub(super) fn core(&self) -> Option<&Client> {
        self.program.as_ref().map(|program| &program.core)
    }

    pub(super) fn is_running(&self) -> bool {
        self.program.is_some() && !self.is_lost
    }

    pub(super) fn has_keys(&self) -> bool {
        self.is_running() && self.core().is_some_and(|core| core.encryption_status() == EncryptionStatus::On)
    }

    pub(super) fn is_honest(&self) -> bool {
        self.actor.account != HOSTILE
    }
}

/// Returns rules whose numbers are so small that a run reaches them. The times are the real ones.
fn rules(is_honest: bool, bug: Option<Bug>) -> Rules {
    let mut rules = Rules::default();
    (rules.packages, rules.few_packages, rules.adds_per_commit, rules.short_log) = (2, 1, 2, 12);
    rules.posts_per_epoch = match bug {
        // Sabotage needs commits.
        _ if !is_honest => 1,
        Some(Bug::EndlessEpoch) => u32::MAX,
        _ => POSTS_PER_EPOCH,
    };
    rules
}

impl World {
    /// Returns the indexes of some devices.
    pub(super) fn devices_that(&self, is_wanted: impl Fn(&Device) -> bool) -> Vec<usize> {
        (0..self.devices.len()).filter(|at| is_wanted(&self.devices[*at])).collect()
    }

    pub(super) fn any_device(&mut self, is_wanted: impl Fn(&Device) -> bool) -> Option<usize> {
        let devices = self.devices_that(is_wanted);
        self.rng.pick(&devices)
    }

    /// Logs a new device in, and starts it. Returns its index.
    pub(super) fn log_in(&mut self, account: AccountId) -> Checked<usize> {
        let at = self.devices.len();
        let actor = self.sign_in(account, at)?;
        let disk = Disk::new(actor, WriterId(self.rng.bytes()));
        self.devices.push(Device { actor, disk, copy: None, program: None, run: 0, is_lost: false });
        self.note(format_args!("d{at} is device {} of account {}", actor.device.0, account.0));
        self.note_leaves()?;
        self.start(at)?;
        Ok(at)
    }

    /// Starts the program of a device, unless it runs. Its app opens some conversations.
    pub(super) fn start(&mut self, at: usize) -> Checked {
        let (device, bug) = (&mut self.devices[at], self.options.bug);
        if device.program.is_some() {
            return Ok(());
        }
        let options =
            Options { outbox_posts: 100, max_backoff_ms: 500, ..options(self.cluster.plan.founders, at as u64, 8) };
        let mls = Box::new(Wrapped::new(device.actor.device, !device.is_honest(), bug, self.shared.clone()));
        let core = Client::with_encryption(options, device.disk.written.load(), mls, rules(device.is_honest(), bug))?;
        device.program =
            Some(Program { core, under_way: None, links: Links::default(), wake_ms: u64::MAX, last_call: 0 });
        device.run += 1;
        let mut shown: Vec<_> = device.disk.written.conversations.keys().copied().collect();
        shown.retain(|_| self.rng.chance(400));
        self.note(format_args!("d{at} starts"));
        self.command(at, Command::Start)?;
        shown.into_iter().try_for_each(|id| self.command(at, Command::Open(id)))
    }

    /// Kills the program of a device. The disk may still complete its transaction.
    pub(super) fn kill(&mut self, at: usize) -> Checked {
        let Some(program) = self.devices[at].program.take() else { return Ok(()) };
        self.note(format_args!("d{at} stops"));
        for (_, session) in program.links.all() {
            self.end_session(session);
        }
        program.under_way.filter(|_| self.rng.chance(500)).map_or(Ok(()), |changes| self.write(at, &changes))
    }

    /// Ends the connections of a device, which notices it.
    pub(super) fn cut(&mut self, at: usize, code: ErrorCode) -> Checked {
        let Some(program) = &mut self.devices[at].program else { return Ok(()) };
        for (connection, session) in std::mem::take(&mut program.links).all() {
            self.note(format_args!("d{at} loses its connection"));
            self.end_session(session);
            self.handle(at, ClientEvent::ConnectionLost { connection, code, by_peer: code != ErrorCode::Timeout })?;
        }
        Ok(())
    }

    pub(super) fn command(&mut self, at: usize, command: Command) -> Checked {
        let Some(program) = &mut self.devices[at].program else { return Ok(()) };
        program.last_call += 1;
        let call = CallId(program.last_call);
        self.handle(at, ClientEvent::Command { call, command })
    }

    /// Ends the timer that was set for `due_ms`, unless another one has replaced it.
    pub(super) fn wake(&mut self, at: usize, due_ms: u64) -> Checked {
        let is_set = self.devices[at].program.as_ref().is_some_and(|program| program.wake_ms == due_ms);
        if is_set { self.wake_now(at) } else { Ok(()) }
    }

    pub(super) fn wake_now(&mut self, at: usize) -> Checked {
        if let Some(program) = &mut self.devices[at].program {
            program.wake_ms = u64::MAX;
        }
        self.handle(at, ClientEvent::Woke)
    }

    pub(super) fn stored(&mut self, at: usize, run: u64) -> Checked {
        if self.devices[at].run != run || self.devices[at].program.is_none() {
            return Ok(());
        }
        for fault in [Fault::Kill, Fault::PowerFailure] {
            if self.strikes(fault, 4) {
                return self.crash(at, fault);
            }
        }
        let Some(changes) = self.devices[at].program.as_mut().and_then(|program| program.under_way.take()) else {
            return Ok(());
        };
        if self.strikes(Fault::FailedWrite, 15) {
            return self.handle(at, ClientEvent::Stored(Err(Error::Store("the disk is full".to_owned()))));
        }
        self.write(at, &changes)?;
        self.handle(at, ClientEvent::Stored(Ok(())))
    }

    fn write(&mut self, at: usize, changes: &[Change]) -> Checked {
        for change in changes {
            match change {
                Change::Outbox { change: outbox::Change::Put(item), .. } => self.post_stored(at, item)?,
                Change::Outbox { change: outbox::Change::Refused(local, code), .. } => {
                    let stored = self.devices[at].disk.written.outbox.get(local).and_then(|row| row.item.tag);
                    let put = changes.iter().find_map(|change| match change {
                        Change::Outbox { change: outbox::Change::Put(item), .. } if item.local == *local => item.tag,
                        _ => None,
                    });
                    self.post_refused(at, put.or(stored), *code)?;
                }
                Change::Outbox { change: outbox::Change::Cancel(local), .. } => {
                    self.post_cancelled(at, *local, changes);
                }
                Change::Remove { .. } => self.count(Case::KeptTexts),
                _ => {}
            }
        }
        let wrong: Option<Vec<_>> =
            self.options.bug.map(|bug| changes.iter().map(|one| planted(one.clone(), bug)).collect());
        self.devices[at].disk.write(wrong.as_deref().unwrap_or(changes));
        Ok(())
    }

    /// Gives the core an event, and carries out its actions.
    pub(super) fn handle(&mut self, at: usize, event: ClientEvent) -> Checked {
        let (now_ms, mut events) = (self.now_ms(), VecDeque::from([event]));
        self.shared.get().now_ms = now_ms;
        while let Some(event) = events.pop_front() {
            let now = Now { clock_ms: now_ms, wall_ms: now_ms, random: self.rng.bytes() };
            let Some(program) = &mut self.devices[at].program else { return Ok(()) };
            program.core.handle(event, now);
            let actions: Vec<Action> = std::iter::from_fn(|| program.core.poll_action()).collect();
            for action in actions {
                self.log.add(self.queue.now_us(), at as u64, &action);
                self.carry_out(at, action, &mut events)?;
            }
        }
        let Some(program) = &mut self.devices[at].program else { return Ok(()) };
        if let Some(due_ms) = program.core.next_wake_ms().filter(|due_ms| *due_ms < program.wake_ms) {
            program.wake_ms = due_ms;
            self.after(due_ms.saturating_sub(now_ms).clamp(1, 1 << 40), Event::Wake(at, due_ms));
        }
        Ok(())
    }

    fn carry_out(&mut self, at: usize, action: Action, events: &mut VecDeque<ClientEvent>) -> Checked {
        let Device { actor, disk, program: Some(program), run, .. } = &mut self.devices[at] else { return Ok(()) };
        let message = program.links.carry_out(*actor, &action)?;
        match action {
            Action::Connect { connection, node: target, .. } => {
                if let (Some(session), Some(program)) =
                    (self.connect(at, connection, &target), &mut self.devices[at].program)
                {
                    program.links.connect(connection, session);
                } else {
                    events.push_back(ClientEvent::ConnectionLost {
                        connection,
                        code: ErrorCode::Unavailable,
                        by_peer: false,
                    });
                }
            }
            Action::Disconnect { connection, code } => {
                if ![ErrorCode::None, ErrorCode::Timeout, ErrorCode::Revoked, ErrorCode::Unauthenticated]
                    .contains(&code)
                {
                    return Err(Broken("sound", format!("d{at} has closed a connection with the code {code}")));
                }
                if let Some(session) = program.links.disconnect(connection) {
                    self.end_session(session);
                }
            }
            Action::Transmit { stream, bytes } => {
                super::closed::check_bytes(&bytes, || format!("d{at} sends"))?;
                events.push_back(ClientEvent::Sent { stream });
            }
            Action::Write(changes) => {
                program.under_way = Some(changes);
                let (run, most_ms) = (*run, if self.rng.chance(30) { 400 } else { 8 });
                let delay_ms = self.rng.below(most_ms);
                self.after(delay_ms, Event::Stored(at, run));
            }
            Action::Read { call, conversation, query } => {
                events.push_back(ClientEvent::Read { call, rows: Ok(disk.written.read(conversation, query)) });
            }
            Action::Note(Note::WriterMinted(_)) => self.note(format_args!("d{at} takes a new writer")),
            Action::Done { result: Err(error), .. } => self.note(format_args!("d{at} tells its app: {error}")),
            _ => {}
        }
        if let Some((session, message)) = message {
            self.send_up(session, message);
        }
        Ok(())
    }
}

/// Returns a change as a store with a planted bug makes it.
fn planted(mut change: Change, bug: Bug) -> Change {
    match (&mut change, bug) {
        (Change::Remove { conversation, .. }, Bug::TextsForgotten) => return Change::Forget(*conversation),
        (Change::Keys { rows, .. }, Bug::KeysKept) => rows.retain(|(_, value)| value.is_some()),
        _ => {}
    }
    change
}
