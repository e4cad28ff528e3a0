//! Exchanges the verifications with the account's other devices, through a record at the server.
//!
//! The device reads the record in each session, every few hours, when the user looks at a safety
//! number, and while it doubts a reader. After its start and after news about readers, its posts
//! wait for that.

use bytes::Bytes;
use rove_protocol::message::{Body as _, GetVerifications, PutVerifications, Response, Verifications};
use rove_protocol::registry::ErrorCode;

use super::asking::ask_for;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::{Job, overload_ms};
use crate::client::io::Io;
use crate::client::{Answer, CallId};
use crate::encryption::EncryptionStatus;

/// How long a command waits for the exchange, so that a program may end after it. It succeeds
/// anyway, because the store has the decision.
const WAIT_MS: u64 = 5_000;
/// The wait for the next exchange in a doubt. 30 s: about the time to compare a safety number.
const DOUBT_MS: u64 = 30_000;

#[derive(Debug, Default)]
enum Step {
    #[default]
    Idle,
    Asking(u64),
    /// A record waits to replace this version, until the device knows that its identity counts.
    Sealed(u64, Bytes),
    Putting(u64),
}

#[derive(Debug, Default)]
pub(super) struct Sharing {
    step: Step,
    due_ms: u64,
    holds_posts: bool,
    /// True while the record lacks an invitation or a block of this device.
    pub(super) has_action: bool,
    /// The commands that wait, each with its deadline.
    calls: Vec<(CallId, u64)>,
}

impl Sharing {
    pub(super) fn begin_again(&mut self) {
        (self.step, self.due_ms) = (Step::Idle, 0);
    }

    /// Answers a command after the next exchange.
    pub(super) fn share(&mut self, io: &Io, call: CallId) {
        self.calls.push((call, io.now_ms() + io.link_delay().allow_ms(WAIT_MS, 3)));
        self.begin_again();
    }

    /// Plans an exchange, because the user may settle a doubt on another device.
    pub(super) fn ask_soon(&mut self, io: &mut Io) {
        self.due_ms = self.due_ms.min(io.now_ms() + DOUBT_MS);
        io.wake_at(io.now_ms() + DOUBT_MS);
    }

    pub(super) fn holds_posts(&self, base: &Base) -> bool {
        let is_behind = self.holds_posts || base.table.keyring().is_some_and(|keyring| keyring.lacks_verifications);
        is_behind && base.exchange.session().is_some()
    }

    /// `is_checked`: the directory has confirmed the device's keys in this session.
    pub(super) fn advance(&mut self, io: &mut Io, base: &mut Base, is_checked: bool) {
        let works = base.exchange.session().is_some() && base.table.encryption_status() == EncryptionStatus::On;
        self.answer_calls(io, if works { io.now_ms() } else { u64::MAX });
        self.has_action &= works;
        let keyring = if works { base.table.keyring_mut() } else { None };
        let Some(keyring) = keyring else { return self.begin_again() };
        if std::mem::take(&mut keyring.actions.are_unshared) {
            self.has_action = true;
            self.begin_again();
        }
        if std::mem::take(&mut keyring.lacks_verifications) {
            self.holds_posts = true;
            self.begin_again();
        }
        match &self.step {
            Step::Idle if self.due_ms > io.now_ms() => io.wake_at(self.due_ms),
            Step::Idle => {
                let number = io.next_id();
                (self.step, self.due_ms) =
                    (Step::Asking(number), io.now_ms().saturating_add(keyring.rules.check_every_ms));
                ask_for(base, Job::Verifications(number), &GetVerifications::new());
            }
            Step::Sealed(version, record) if is_checked => {
                let number = io.next_id();
                let put = PutVerifications::new(*version, record.clone());
                self.step = Step::Putting(number);
                ask_for(base, Job::Verifications(number), &put);
            }
            Step::Asking(_) | Step::Sealed(..) | Step::Putting(_) => {}
        }
    }

    fn answer_calls(&mut self, io: &mut Io, until_ms: u64) {
        for (call, _) in self.calls.extract_if(.., |(_, deadline_ms)| *deadline_ms <= until_ms) {
            io.done_when_stored(call, Answer::Done);
        }
        if let Some((_, deadline_ms)) = self.calls.first() {
            io.wake_at(*deadline_ms);
        }
    }

    pub(super) fn answered(&mut self, io: &mut Io, base: &mut Base, number: u64, response: &Response) {
        if !matches!(self.step, Step::Asking(sent) | Step::Putting(sent) if sent == number) {
            return;
        }
        let was_asking = matches!(std::mem::take(&mut self.step), Step::Asking(_));
        if [ErrorCode::KeysChanged, ErrorCode::Internal].contains(&response.code) {
            self.due_ms = io.now_ms() + overload_ms(io, 0);
            return;
        }
        self.holds_posts = false;
        if was_asking && let Some((version, own)) = take_record(io, base, response) {
            self.step = Step::Sealed(version, own);
            return;
        }
        self.has_action = false;
        self.answer_calls(io, u64::MAX);
    }
}

/// Merges the server's record. Returns its version and its replacement, if the device knows more.
pub(super) fn take_record(io: &mut Io, base: &mut Base, response: &Response) -> Option<(u64, Bytes)> {
    if response.code != ErrorCode::None {
        return None;
    }
    let record = Verifications::decode_body(response.body.clone()).ok()?;
    let nonce = *io.random_bytes().first_chunk()?;
    Some((record.version, base.table.keyring_mut()?.merge_verifications(&record.sealed, nonce)?))
}
