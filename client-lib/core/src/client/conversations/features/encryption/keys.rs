//! Compares the own keys with the directory, registers them, and answers the commands of the app.

use bytes::Bytes;
use rove_protocol::message::{AccountKeys, Body as _, GetKeys, Response};
use rove_protocol::registry::{ErrorCode, Method};

use super::asking::ask_for;
use super::streams::{encrypted, note_queue};
use super::{Encryption, REFUSED_MS};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Job, RequestTicket, TIMEOUT_MS, overload_ms};
use crate::client::conversations::table::handles;
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::conversation::consent::Standing;
use crate::encryption::{Check, EncryptionStatus, Keyring, KeysCommand, KeysRequest, Secret};
use crate::error::{Error, describe};

/// The wait before a look at the own keys after a Welcome or a removal. Many of them cause one.
const SOON_MS: u64 = 10_000;

#[derive(Debug, Default)]
enum Step {
    #[default]
    Idle,
    Asking(u64),
    /// A `PutKeys` waits for the change with this number.
    Storing(Bytes, u64),
    Putting(u64),
}

#[derive(Debug, Default)]
pub(super) struct Keys {
    step: Step,
    /// When the next look at the directory is due.
    due_ms: u64,
    /// The server's time of the last complete look.
    pub(super) checked_ms: u64,
    /// Whether the directory is known to have the present leaf and packages in this session. Until
    /// then the device does not commit: others could not welcome it back.
    pub(super) is_checked: bool,
    /// Whether the packages were replaced in this session because a log was.
    was_doubted: bool,
    /// The server's time of a look after which old packages may be deleted.
    forgets_after: Option<u64>,
    /// The commands that wait, each with its deadline and, until it is carried out, its request.
    calls: Vec<(CallId, u64, Option<KeysRequest>)>,
}

impl Keys {
    pub(super) fn session_over(&mut self) {
        *self = Self { calls: std::mem::take(&mut self.calls), checked_ms: self.checked_ms, ..Self::default() };
    }

    fn begin_again(&mut self) {
        (self.step, self.due_ms, self.is_checked) = (Step::Idle, 0, false);
    }

    /// Returns whether a command may soon give the device keys.
    pub(super) fn has_calls(&self) -> bool {
        !self.calls.is_empty()
    }
}

fn secret(io: &mut Io) -> Secret {
    let halves = [io.random_bytes(), io.random_bytes()];
    Secret(std::array::from_fn(|at| halves[at / 16][at % 16]))
}

fn refusal(code: ErrorCode) -> Error {
    let why = match code {
        ErrorCode::LimitExceeded => "too many devices of this account have keys; log one out first".to_owned(),
        ErrorCode::Forbidden => "a bot cannot have keys".to_owned(),
        code => describe(code),
    };
    Error::refused(code, format!("turning on encryption failed: {why}"))
}

impl Encryption {
    pub(crate) fn command(&mut self, io: &mut Io, base: &mut Base, call: CallId, command: KeysCommand) {
        let Some(keyring) = base.table.keyring_mut() else {
            return io.done(call, EncryptionStatus::Unsupported.check().map(|()| Answer::Done));
        };
        keyring.wall_ms = io.wall_ms();
        let keys_request = match command {
            KeysCommand::Enable => Some(KeysRequest::Enable),
            KeysCommand::Reset => Some(KeysRequest::Reset),
            KeysCommand::Adopt(shared) => Some(KeysRequest::Adopt(shared)),
            KeysCommand::AskAboutReaders(asks) => {
                keyring.asks_about_readers = Some(asks);
                self.keys_changed(base);
                return io.done(call, Ok(Answer::Done));
            }
            KeysCommand::AcceptReaders(id, accounts) => {
                keyring.accept_readers(id, Some(&accounts));
                self.keys_changed(base);
                return io.done_when_stored(call, Answer::Done);
            }
            KeysCommand::AddNewcomers(id, stored) => {
                keyring.add_newcomers(id, stored);
                self.keys_changed(base);
                return io.done(call, Ok(Answer::Done));
            }
            KeysCommand::Seen(account, identity) => {
                keyring.seen(account, identity);
                None
            }
            KeysCommand::Verify(account, identity) => {
                keyring.verify(account, identity);
                handles::confirm(&mut base.table, account);
                None
            }
        };
        if keys_request.is_none() {
            self.keys_changed(base);
            self.sharing.share(io, call);
        } else if let Some(code) = base.exchange.closed() {
            io.done(call, Err(Error::Closed(code)));
        } else {
            let keys = &mut self.keys;
            keys.calls.push((call, io.now_ms() + TIMEOUT_MS, keys_request));
            keys.due_ms = 0;
        }
    }

    /// Removes the commands that wait for keys, and returns them.
    fn take_keys_calls(&mut self) -> impl Iterator<Item = CallId> + use<> {
        std::mem::take(&mut self.keys.calls).into_iter().map(|(call, ..)| call)
    }

    /// Plans a look at the own keys, because packages were used or the leaf may be gone.
    pub(super) fn check_keys_soon(&mut self, io: &Io) {
        let keys = &mut self.keys;
        keys.due_ms = keys.due_ms.min(io.now_ms() + SOON_MS);
    }

    pub(super) fn check_keys_now(&mut self) {
        self.keys.begin_again();
    }

    /// Replaces the key packages, because the cluster was restored.
    pub(crate) fn doubt_packages(&mut self, base: &mut Base) {
        if !std::mem::replace(&mut self.keys.was_doubted, true)
            && let Some(keyring) = base.table.keyring_mut()
        {
            keyring.doubt_packages();
            self.check_keys_now();
        }
    }

    pub(super) fn keys_changed(&mut self, base: &mut Base) {
        // Their posts may have waited for the user.
        for id in encrypted(base).filter(|conv| conv.outbox.queued() > 0).map(|conv| conv.row.id).collect::<Vec<_>>() {
            note_queue(base, id);
            base.table.show_again(id);
        }
        self.want_encrypted_streams(base);
        base.table.show_list_again();
    }

    pub(super) fn advance_keys(&mut self, io: &mut Io, base: &mut Base) {
        let writer = base.table.writer();
        let now_ms = io.now_ms();
        if let Some(keyring) = base.table.keyring_mut().filter(|keyring| keyring.needs_leaf(writer)) {
            keyring.new_leaf(writer, secret(io));
            self.works.clear();
            self.check_keys_now();
            self.keys_changed(base);
        }
        self.keys.calls.retain(|(call, deadline_ms, _)| {
            let is_overdue = io.is_overdue(*deadline_ms);
            if is_overdue {
                io.done(*call, Err(Error::timeout("turning on encryption")));
            }
            !is_overdue
        });
        if base.exchange.session().is_none() {
            return;
        }
        let Some(keyring) = base.table.keyring() else { return };
        let keys = &self.keys;
        match &keys.step {
            Step::Idle if !keyring.has_keys() && !keys.has_calls() => {}
            Step::Idle if keys.due_ms > now_ms => io.wake_at(keys.due_ms),
            Step::Idle => {
                let number = io.next_id();
                (self.keys.step, self.keys.due_ms) = (Step::Asking(number), u64::MAX);
                ask_for(base, Job::Keys(number), &GetKeys::new(base.table.me().account));
            }
            Step::Storing(request, change) if keyring.is_stored(*change) => {
                let number = io.next_id();
                base.exchange.requests.ask_encoded(
                    RequestTicket::Encryption(Job::Keys(number)),
                    Method::PutKeys,
                    request.clone(),
                );
                self.keys.step = Step::Putting(number);
            }
            Step::Asking(_) | Step::Storing(..) | Step::Putting(_) => {}
        }
        self.forget_packages(io, base);
    }

    /// Deletes old packages, once the device has read all commits from before its last look.
    fn forget_packages(&mut self, io: &Io, base: &mut Base) {
        let is_reading = !base.exchange.has_all_lines() || base.exchange.subscriptions.follows_keys();
        let Some(read_ms) = self.keys.forgets_after.take_if(|_| !is_reading) else { return };
        let has_hidden = encrypted(base).any(|conv| matches!(conv.row.standing, Standing::Blocked(_)));
        if let Some(keyring) = base.table.keyring_mut() {
            keyring.forget_packages(read_ms.min(io.clock.confirmed_ms()), has_hidden);
        }
    }

    pub(super) fn keys_answered(
        &mut self,
        io: &mut Io,
        base: &mut Base,
        number: u64,
        method: Method,
        response: &Response,
    ) {
        let keys = &mut self.keys;
        if !matches!(keys.step, Step::Asking(sent) | Step::Putting(sent) if sent == number) {
            return;
        }
        keys.step = Step::Idle;
        let now_ms = base.exchange.time_ms(io);
        match (response.code, method) {
            (ErrorCode::None, Method::PutKeys) => {
                if let Some(keyring) = base.table.keyring_mut() {
                    keyring.registered(now_ms);
                }
                self.keys_checked(io, base);
            }
            (ErrorCode::None, _) => match AccountKeys::decode_body(response.body.clone()) {
                Ok(keys) => self.compare_keys(io, base, &keys),
                Err(error) => self.keys_failed(io, base, Error::Violation(error.into())),
            },
            // Another device, or a copy of this one, came first.
            (ErrorCode::KeysChanged | ErrorCode::Internal, _) => {
                self.keys.due_ms = io.now_ms() + overload_ms(io, 0);
            }
            (ErrorCode::NoKeys, Method::PutKeys) if base.table.keyring_mut().is_some_and(Keyring::give_up_reset) => {
                self.check_keys_now();
            }
            (code, _) => self.keys_failed(io, base, refusal(code)),
        }
    }

    fn compare_keys(&mut self, io: &mut Io, base: &mut Base, keys: &AccountKeys) {
        let writer = base.table.writer();
        let now_ms = base.exchange.time_ms(io);
        let mut calls = std::mem::take(&mut self.keys.calls);
        let Some(keyring) = base.table.keyring_mut() else { return };
        calls.retain_mut(|(call, _, keys_request)| {
            let is_granted = keys_request
                .take()
                .is_none_or(|keys_request| keyring.grant(&keys_request, keys, writer, [secret(io), secret(io)]));
            if !is_granted {
                io.done(*call, EncryptionStatus::NeedsLink.check().map(|()| Answer::Done));
            }
            is_granted
        });
        let has_lapsed = keyring.has_lapsed(keys, now_ms);
        if has_lapsed {
            keyring.new_leaf(writer, secret(io));
        }
        let check = keyring.check(keys, now_ms);
        let is_on = keyring.status() == EncryptionStatus::On;
        if has_lapsed {
            self.works.clear();
        }
        self.keys.calls = calls;
        self.keys.is_checked &= is_on;
        match check {
            Ok(Check::Done) => self.keys_checked(io, base),
            Ok(Check::Put(request, change)) => self.keys.step = Step::Storing(request, change),
            Ok(Check::IsCopy) => base.table.mint_writer(io),
            Err(error) => self.keys_failed(io, base, Error::store(format!("the keys could not be made: {error}"))),
        }
    }

    fn keys_checked(&mut self, io: &mut Io, base: &mut Base) {
        let status = base.table.encryption_status();
        let now_ms = base.exchange.time_ms(io);
        let every_ms = base.table.keyring().map_or(u64::MAX, |keyring| keyring.rules.check_every_ms);
        let keys = &mut self.keys;
        (keys.is_checked, keys.checked_ms, keys.forgets_after) = (true, now_ms, Some(now_ms));
        keys.due_ms = keys.due_ms.min(io.now_ms().saturating_add(every_ms));
        for (call, ..) in keys.calls.extract_if(.., |(.., keys_request)| keys_request.is_none()) {
            match status.check() {
                Ok(()) => io.done_when_stored(call, Answer::Done),
                Err(error) => io.done(call, Err(error)),
            }
        }
        if keys.has_calls() {
            keys.due_ms = 0;
        }
        self.keys_changed(base);
    }

    fn keys_failed(&mut self, io: &mut Io, base: &mut Base, error: Error) {
        self.keys.due_ms = io.now_ms() + REFUSED_MS;
        self.end_keys_calls(io, &Err(error));
        self.keys_changed(base);
    }

    pub(super) fn end_keys_calls(&mut self, io: &mut Io, result: &Result<Answer, Error>) {
        for call in self.take_keys_calls() {
            io.done(call, result.clone());
        }
    }
}
