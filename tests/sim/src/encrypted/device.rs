//! The devices of this world: their keys, the delays and faults of their disks, and their checks.

use std::collections::VecDeque;

use rove_client_core::client::{Action, Client, Command, Conversation, Event as ClientEvent, Note, Now, Options};
use rove_client_core::encryption::{EncryptionStatus, Rules};
use rove_client_core::error::Error;
use rove_client_core::outbox;
use rove_client_core::storage::store::Change;
use rove_core::command::Actor;
use rove_protocol::ids::{AccountId, ConversationId, WriterId};
use rove_protocol::registry::ErrorCode;

use super::mls::Wrapped;
use super::world::{Event, HOSTILE, World};
use super::{Broken, Bug, Case, Checked, Fault, POSTS_PER_EPOCH};
use crate::device::{DeviceRequest, Handset, Rows, options};

pub(super) struct Device {
    pub(super) actor: Actor,
    pub(super) handset: Handset,
    /// A backup of the store.
    pub(super) copy: Option<Rows>,
    /// True if the device never starts again.
    pub(super) is_lost: bool,
}

impl Device {
    /// Reads a conversation, if the program runs and has it.
    pub(super) fn conversation<T>(&self, id: ConversationId, look: impl FnOnce(&Conversation) -> T) -> Option<T> {
        self.handset.look(|core| core.conversation(id).map(look))?
    }

    pub(super) fn knows(&self, id: ConversationId) -> bool {
        self.conversation(id, |_| ()).is_some()
    }

    pub(super) fn is_running(&self) -> bool {
        self.handset.is_on() && !self.is_lost
    }

    pub(super) fn has_keys(&self) -> bool {
        self.is_running() && self.handset.look(Client::encryption_status) == Some(EncryptionStatus::On)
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
        let handset = Handset::new(actor, WriterId(self.rng.bytes()));
        self.devices.push(Device { actor, handset, copy: None, is_lost: false });
        self.note(format_args!("d{at} is device {} of account {}", actor.device.0, account.0));
        self.note_leaves()?;
        self.start(at)?;
        Ok(at)
    }

    /// Starts the program of a device, unless it runs. Its app opens some conversations.
    pub(super) fn start(&mut self, at: usize) -> Checked {
        let device = &mut self.devices[at];
        let bug = self.options.bug;
        if device.handset.is_on() {
            return Ok(());
        }
        let options =
            Options { outbox_posts: 100, max_backoff_ms: 500, ..options(self.cluster.plan.founders, at as u64, 8) };
        let mls = Box::new(Wrapped::new(device.actor.device, !device.is_honest(), bug, self.shared.clone()));
        let core =
            Client::with_encryption(options, device.handset.disk.written.load(), mls, rules(device.is_honest(), bug))?;
        // The seed is unused: `handle` draws the random bytes from the world.
        device.handset.start(core, 0);
        let mut shown = device.handset.disk.written.conversation_ids();
        shown.retain(|_| self.rng.chance(400));
        self.note(format_args!("d{at} starts"));
        // These users write to all members. The simulator `dishonest` asks about new readers.
        self.command(at, Command::Keys(rove_client_core::encryption::KeysCommand::AskAboutReaders(false)))?;
        self.command(at, Command::Start)?;
        shown.into_iter().try_for_each(|id| self.command(at, Command::Open(id)))
    }

    /// Kills the program of a device. The disk may still complete its transaction.
    pub(super) fn kill(&mut self, at: usize) -> Checked {
        if !self.devices[at].handset.is_on() {
            return Ok(());
        }
        self.note(format_args!("d{at} stops"));
        for session in self.devices[at].handset.kill() {
            self.end_session(session);
        }
        self.devices[at].handset.interrupt_write(&mut self.rng).map_or(Ok(()), |changes| self.write(at, &changes))
    }

    /// Ends the connections of a device, which notices it.
    pub(super) fn cut(&mut self, at: usize, code: ErrorCode) -> Checked {
        for (connection, session) in self.devices[at].handset.cut() {
            self.note(format_args!("d{at} loses its connection"));
            self.end_session(session);
            self.handle(at, ClientEvent::ConnectionLost { connection, code, by_peer: code != ErrorCode::Timeout })?;
        }
        Ok(())
    }

    pub(super) fn command(&mut self, at: usize, command: Command) -> Checked {
        let Some(process) = self.devices[at].handset.process() else { return Ok(()) };
        let (event, _) = process.command(command);
        self.handle(at, event)
    }

    /// Ends the timer that was set for `due_ms`, unless another one has replaced it.
    pub(super) fn wake(&mut self, at: usize, due_ms: u64) -> Checked {
        if self.devices[at].handset.end_timer(due_ms) { self.handle(at, ClientEvent::Woke) } else { Ok(()) }
    }

    pub(super) fn wake_now(&mut self, at: usize) -> Checked {
        self.devices[at].handset.clear_timer();
        self.handle(at, ClientEvent::Woke)
    }

    pub(super) fn stored(&mut self, at: usize, run: u64) -> Checked {
        if self.devices[at].handset.runs() != run || !self.devices[at].handset.is_on() {
            return Ok(());
        }
        for fault in [Fault::Kill, Fault::PowerFailure] {
            if self.strikes(fault, 4) {
                return self.crash(at, fault);
            }
        }
        let Some(changes) = self.devices[at].handset.under_way.take() else {
            return Ok(());
        };
        if self.strikes(Fault::FailedWrite, 15) {
            return self.handle(at, ClientEvent::Stored(Err(Error::store("the disk is full"))));
        }
        self.write(at, &changes)?;
        self.handle(at, ClientEvent::Stored(Ok(())))
    }

    fn write(&mut self, at: usize, changes: &[Change]) -> Checked {
        for change in changes {
            match change {
                Change::Outbox { change: outbox::Change::Put(item), .. } => self.post_stored(at, item)?,
                Change::Outbox { change: outbox::Change::Refused(local, code), .. } => {
                    let stored = self.devices[at].handset.disk.written.post(*local).and_then(|row| row.item.tag);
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
        self.devices[at].handset.disk.write(wrong.as_deref().unwrap_or(changes));
        Ok(())
    }

    /// Gives the core an event, and carries out its actions.
    pub(super) fn handle(&mut self, at: usize, event: ClientEvent) -> Checked {
        let now_ms = self.now_ms();
        let mut events = VecDeque::from([event]);
        self.shared.get().now_ms = now_ms;
        while let Some(event) = events.pop_front() {
            let now = Now { clock_ms: now_ms, wall_ms: now_ms, random: self.rng.bytes() };
            let Some(process) = self.devices[at].handset.process().cloned() else { return Ok(()) };
            process.handle_at(event, now);
            while let Some(action) = process.next_action() {
                self.log.add(self.queue.now_us(), at as u64, &action);
                self.check_action(at, &action)?;
                if let Some(request) = self.devices[at].handset.carry_out(action, &mut events)? {
                    self.serve_device(at, request, &mut events);
                }
            }
        }
        if let Some((due_ms, delay_ms)) = self.devices[at].handset.set_timer(now_ms) {
            self.after(delay_ms, Event::Wake(at, due_ms));
        }
        Ok(())
    }

    fn check_action(&mut self, at: usize, action: &Action) -> Checked {
        let usual = [ErrorCode::None, ErrorCode::Timeout, ErrorCode::Revoked, ErrorCode::Unauthenticated];
        match action {
            Action::Disconnect { code, .. } if !usual.contains(code) => {
                return Err(Broken("sound", format!("d{at} has closed a connection with the code {code}")));
            }
            Action::Transmit { bytes, .. } => super::closed::check_bytes(bytes, || format!("d{at} sends"))?,
            Action::Note(Note::WriterMinted(_)) => self.note(format_args!("d{at} takes a new writer")),
            Action::Done { result: Err(error), .. } => self.note(format_args!("d{at} tells its app: {error}")),
            _ => {}
        }
        Ok(())
    }

    fn serve_device(&mut self, at: usize, request: DeviceRequest, events: &mut VecDeque<ClientEvent>) {
        match request {
            DeviceRequest::Dial { connection, node } => {
                let session = self.connect(at, connection, &node);
                self.devices[at].handset.dialled(connection, session, events);
            }
            DeviceRequest::HangUp(session) => self.end_session(session),
            DeviceRequest::Send(session, message) => self.send_up(session, message),
            DeviceRequest::Write(changes) => {
                self.devices[at].handset.under_way = Some(changes);
                let most_ms = if self.rng.chance(30) { 400 } else { 8 };
                let delay_ms = self.rng.below(most_ms);
                self.after(delay_ms, Event::Stored(at, self.devices[at].handset.runs()));
            }
            DeviceRequest::StrayAnswer(_) => {}
        }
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
