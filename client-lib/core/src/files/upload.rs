//! Decides which HTTP request uploads send next.
//!
//! 1. Only the server knows how much of a file it has. After any doubt, such as a lost answer, a
//!    restart or another network, the client asks with `HEAD`. So it stores no progress, and never
//!    sends acknowledged bytes again.
//! 2. A file has one request at a time. Each `PUT` or `PATCH` carries one piece.
//! 3. An answer that brings the file no further is followed by a backoff, whatever it says. So no
//!    server can make the client spin.
//! 4. Files that are almost done go first, so that a photo does not wait for a video.
//! 5. A node that answers 503, for example because its disk is almost full, is skipped. The wait
//!    that it asks for counts only when all nodes have refused.
//! 6. An answer of a portal or a proxy counts as a lost answer. An error for `HEAD` has no body
//!    that proves its sender. So a piece follows, and the answer to the piece decides.
//! 7. On a good link, a node that hangs is left early, if there are others.

mod ceiling;
mod file;

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::ops::Range;

use bytes::Bytes;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::registry::ErrorCode;

use self::ceiling::Ceiling;
use self::file::{Flight, Upload, Verdict, failure, final_error};
use super::pace::{self, Pace};
use crate::error::{Error, Outage};
use crate::ids::CallId;
use crate::outbox::LocalId;
use crate::requests::http::early_moves;
use crate::requests::link_delay::LinkDelay;
use crate::requests::reconnect::RetryWaits;

/// Timeout of a request without progress. A busy server lets it wait 10 s for a place, and cuts a
/// silent body after 30 s.
const SILENCE_MS: u64 = 45_000;
/// The same in round trips: a new connection, and a piece that shares a slow link with the chat.
const SILENCE_ROUND_TRIPS: u64 = 10;
/// The time without progress after which another node is tried: three times that of a piece.
const HANG_MS: u64 = 6_000;
/// Bound of the backoff. A new session or network ends the wait, so it may be longer than that of
/// connections.
const BACKOFF_CAP_MS: u64 = 30_000;
/// Attempts at a `DELETE`. The server deletes uploads that nobody posts after a week anyway.
const DELETE_ATTEMPTS: u32 = 3;
/// With at most this many bytes left, a file or post is almost done.
pub(crate) const ALMOST_DONE: u64 = pace::LARGEST;

/// The id of a request. The client uses each number once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TransferId(pub u64);

/// A request of an upload. The shell sends it once, over TCP, without a timeout of its own.
#[derive(Clone, PartialEq, Eq)]
pub struct TransferRequest {
    /// The node, `host:port`. Any other node would do too.
    pub node: String,
    pub method: &'static str,
    pub path: String,
    /// The access token.
    pub bearer: String,
    pub headers: Vec<(&'static str, String)>,
    pub body: Option<Piece>,
}

/// Leaves out the token, which must not appear in logs.
impl fmt::Debug for TransferRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}{}", self.method, self.node, self.path)
    }
}

/// A part of a sealed file, of at most 4 MiB.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Piece {
    pub sha256: FileHash,
    pub range: Range<u64>,
    /// The time over which the shell spreads the bytes evenly. It is 0 for a shell that never
    /// reports progress.
    pub spread_ms: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TransferAnswer {
    pub status: u16,
    /// The header `Upload-Offset`.
    pub offset: Option<u64>,
    /// Whether the header `Upload-Complete` is `?1`.
    pub is_complete: bool,
    /// The error in JSON, if there is one. The shell reads at most 16 KiB.
    pub body: Bytes,
}

/// The reason why a request has no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransferFailure {
    /// The cause is unknown.
    Network,
    Outage(Outage),
    /// The sealed file is missing or too short, for example on a phone that was restored.
    FileLost,
}

/// How much of the ciphertext of a post's files was sent, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Progress {
    pub sent: u64,
    pub total: u64,
}

/// The reason for an upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Owner {
    Call(CallId),
    Post(LocalId),
    /// An upload that is being cancelled.
    Nobody,
}

/// The next request for a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Ask how much the server has.
    Ask,
    /// Send the next piece.
    Send,
    /// Let the server copy the file from this message.
    Copy(ConversationId, Seq),
    Delete,
    /// None: a majority of the voters has the file.
    Stored,
}

#[derive(Debug)]
pub enum Output {
    Send(TransferId, TransferRequest),
    Abort(TransferId),
    /// The server no longer accepts this token. [`Uploads::renewed`] must follow.
    Renew(String),
    /// A file waits for this time, because all nodes refuse it or because of an outage.
    Postponed(String, u32),
    /// All files of the owner are stored.
    Stored(Owner),
    /// A file can never be stored. The owner's uploads are removed.
    Failed(Owner, Error),
}

/// All uploads of a client. See the [module](self).
#[derive(Debug, Default)]
pub struct Uploads {
    /// In the order in which they were added.
    all: Vec<Upload>,
    pace: Pace,
    ceiling: Ceiling,
    link_delay: LinkDelay,
    last_id: u64,
    /// How many requests in a row got no answer. Every second one changes the node.
    unanswered: usize,
    /// How many nodes to skip, because they gave no answers or refused.
    skipped: usize,
    /// How many nodes were left early, since the uploads began or were interrupted.
    left_early: usize,
    /// The number of known nodes.
    nodes: usize,
    is_renewing: bool,
    /// The owners whose progress has changed.
    progressed: BTreeSet<Owner>,
    outputs: VecDeque<Output>,
}

impl Uploads {
    /// Adds a file. `step` is [`Step::Send`] only if the server cannot have a part of it.
    pub fn add(&mut self, owner: Owner, conversation: ConversationId, file: FileRef, step: Step) {
        if self.all.is_empty() {
            self.left_early = 0;
        }
        self.all.push(Upload {
            owner,
            conversation,
            file,
            step,
            offset: 0,
            best: 0,
            failures: 0,
            refusals: 0,
            backoff: RetryWaits::new(BACKOFF_CAP_MS),
            not_before_ms: 0,
            was_damaged: false,
            is_optional: false,
            outage: None,
            flight: None,
        });
    }

    /// Lets the uploads of an owner fail soon, also for reasons that pass.
    pub fn make_optional(&mut self, owner: Owner) {
        self.all.iter_mut().filter(|upload| upload.owner == owner).for_each(|upload| upload.is_optional = true);
    }

    /// Stops the uploads of an owner. The server keeps what it has.
    pub fn remove(&mut self, owner: Owner) {
        let flights = self.all.extract_if(.., |upload| upload.owner == owner).filter_map(|upload| upload.flight);
        self.outputs.extend(flights.map(|flight| Output::Abort(flight.id)));
        self.progressed.remove(&owner);
    }

    /// Aborts all requests and ends all waits, because the network or the node has changed.
    pub fn interrupt(&mut self) {
        self.abort_all();
        for upload in &mut self.all {
            (upload.not_before_ms, upload.refusals, upload.outage) = (0, 0, None);
            upload.backoff.reset();
        }
        (self.unanswered, self.skipped, self.left_early) = (0, 0, 0);
        self.pace.moved();
    }

    fn abort_all(&mut self) {
        for upload in &mut self.all {
            if let Some(flight) = upload.flight.take() {
                self.outputs.push_back(Output::Abort(flight.id));
                upload.doubt();
            }
        }
    }

    /// Returns when to leave a node at which a request hangs, unless it gets its full timeout.
    fn hang_ms(&self) -> Option<u64> {
        if self.link_delay.round_trip_ms() > 0 || self.left_early >= early_moves(self.nodes) {
            return None;
        }
        self.flights().map(|flight| flight.deadline_ms - flight.silence_ms + flight.spread_ms + HANG_MS).min()
    }

    pub fn set_link_delay(&mut self, link_delay: LinkDelay) {
        self.link_delay = link_delay;
    }

    /// Returns why the requests of an upload do not reach the server.
    pub fn outage(&self) -> Option<&Outage> {
        self.all.iter().filter(|upload| upload.owner != Owner::Nobody).find_map(|upload| upload.outage.as_ref())
    }

    /// Returns the most bytes of an owner that the server has ever confirmed.
    pub fn confirmed(&self, owner: Owner) -> u64 {
        self.all.iter().filter(|upload| upload.owner == owner).map(|upload| upload.best).sum()
    }

    /// Sends the requests that are due, and ends those that hang. `nodes` has the best one
    /// first, and empty while the client is offline. Returns when to call this again.
    pub fn advance(&mut self, nodes: &[String], bearer: &str, now_ms: u64, random: u64) -> Option<u64> {
        let late: Vec<_> = self.flights().filter(|flight| flight.deadline_ms <= now_ms).map(|late| late.id).collect();
        for id in late {
            self.outputs.push_back(Output::Abort(id));
            self.pace.timed_out();
            self.answered(id, Err(TransferFailure::Network), now_ms, random);
        }
        self.nodes = nodes.len();
        if self.hang_ms().is_some_and(|at_ms| at_ms <= now_ms) {
            self.abort_all();
            self.pace.timed_out();
            self.skipped += 1;
            self.left_early += 1;
        }
        let node = if self.is_renewing { None } else { nodes.get(self.skipped % nodes.len().max(1)) };
        while let Some(node) = node {
            let requests = self.flights().count();
            let bytes = self.flights().map(|flight| flight.length).sum();
            let due = self.all.iter_mut().filter(|upload| upload.is_ready() && upload.not_before_ms <= now_ms);
            let rank =
                |upload: &Upload| (upload.owner == Owner::Nobody, upload.file.size - upload.offset > ALMOST_DONE);
            let Some(upload) = due.min_by_key(|upload| rank(upload)) else { break };
            let left = if upload.step == Step::Send { upload.file.size - upload.offset } else { 0 };
            if !self.pace.allows(requests, bytes, left) {
                break;
            }
            self.last_id += 1;
            let mut stride = self.pace.next();
            stride.size = stride.size.min(self.ceiling.bytes());
            let id = TransferId(self.last_id);
            let request = upload.request(node, bearer, stride);
            let piece = request.body.as_ref().inspect(|_| self.pace.began(now_ms));
            let (length, spread_ms) =
                piece.map_or((0, 0), |piece| (piece.range.end - piece.range.start, piece.spread_ms));
            let silence_ms = self.link_delay.after(upload.failures).allow_ms(SILENCE_MS, SILENCE_ROUND_TRIPS);
            upload.flight = Some(Flight {
                id,
                node: node.clone(),
                skipped: self.skipped,
                bearer: bearer.to_owned(),
                length,
                sent: 0,
                spread_ms,
                began_ms: now_ms,
                silence_ms,
                deadline_ms: now_ms + silence_ms,
            });
            self.outputs.push_back(Output::Send(id, request));
        }
        let waits = self.all.iter().filter(|upload| upload.is_ready()).map(|upload| upload.not_before_ms);
        let deadlines = self.flights().map(|flight| flight.deadline_ms).chain(self.hang_ms());
        deadlines.chain(waits.filter(|at_ms| *at_ms > now_ms)).min()
    }

    /// Handles the shell's report that it has sent this much of a request's body. Returns whether
    /// that is the whole body.
    pub fn sent(&mut self, id: TransferId, sent: u64, now_ms: u64) -> bool {
        self.pace.shell_spreads();
        for upload in &mut self.all {
            if let Some(flight) = upload.flight.as_mut().filter(|flight| flight.id == id && flight.sent < sent) {
                (flight.sent, flight.deadline_ms) = (sent.min(flight.length), now_ms + flight.silence_ms);
                self.progressed.insert(upload.owner);
                return flight.sent == flight.length;
            }
        }
        false
    }

    /// Handles the end of a request. `random` is any uniformly distributed number.
    pub fn answered(
        &mut self,
        id: TransferId,
        result: Result<TransferAnswer, TransferFailure>,
        now_ms: u64,
        random: u64,
    ) {
        let take = |(index, one): (usize, &mut Upload)| Some((one.flight.take_if(|flight| flight.id == id)?, index));
        let Some((flight, index)) = self.all.iter_mut().enumerate().find_map(take) else { return };
        let known = self.all[index].outage.clone();
        let verdict = match result {
            Ok(answer) => match answer.outage() {
                None => self.reached(index, &flight, &answer, now_ms),
                Some(outage) => self.missed(index, &flight, Some(answer.status), outage),
            },
            Err(TransferFailure::FileLost) => Verdict::Fail(failure(ErrorCode::FileMissing)),
            Err(TransferFailure::Outage(outage)) => self.missed(index, &flight, None, outage),
            Err(TransferFailure::Network) => {
                self.missed(index, &flight, None, Outage::no_answer(&flight.node, "files need its TCP port"))
            }
        };
        let upload = &mut self.all[index];
        let verdict = match verdict {
            Verdict::Wait(wait_ms) if upload.gives_up(wait_ms) => Verdict::Fail(failure(ErrorCode::Unavailable)),
            verdict => verdict,
        };
        let owner = upload.owner;
        let least_ms = match verdict {
            Verdict::Continue => None,
            Verdict::Wait(least_ms) => Some(least_ms),
            Verdict::Renew => {
                if !std::mem::replace(&mut self.is_renewing, true) {
                    self.outputs.push_back(Output::Renew(flight.bearer));
                }
                Some(0)
            }
            Verdict::Fail(_) if owner == Owner::Nobody => {
                upload.step = Step::Stored;
                None
            }
            Verdict::Fail(error) => {
                self.remove(owner);
                return self.outputs.push_back(Output::Failed(owner, error));
            }
        };
        if let Some(least_ms) = least_ms {
            upload.failures += 1;
            upload.backoff.at_least(least_ms.into());
            let wait_ms = upload.backoff.next_ms(random);
            upload.not_before_ms = now_ms + wait_ms;
            if let Some(outage) = upload.outage.as_ref()
                && upload.outage != known
                && owner != Owner::Nobody
            {
                self.outputs.push_back(Output::Postponed(outage.to_string(), wait_ms.try_into().unwrap_or(u32::MAX)));
            }
        }
        if owner == Owner::Nobody {
            self.all.retain(|one| one.owner != owner || (one.step == Step::Delete && one.failures < DELETE_ATTEMPTS));
        } else if self.all.iter().all(|one| one.owner != owner || one.step == Step::Stored) {
            self.remove(owner);
            self.outputs.push_back(Output::Stored(owner));
        } else {
            self.progressed.insert(owner);
        }
    }

    /// Handles an answer of the server for the upload at `index`.
    fn reached(&mut self, index: usize, flight: &Flight, answer: &TransferAnswer, now_ms: u64) -> Verdict {
        let upload = &mut self.all[index];
        // A path may pass `HEAD`, and block all pieces.
        if upload.step != Step::Ask || answer.offset > Some(upload.best) {
            self.unanswered = 0;
        }
        if answer.status == 503 {
            // Of several requests to one node, only the first moves on.
            self.skipped += usize::from(flight.skipped == self.skipped);
            let verdict = upload.take_refusal(answer, self.nodes);
            if let (Verdict::Wait(wait_ms @ 1..), Error::Server { message, .. }) = (&verdict, final_error(answer)) {
                self.outputs.push_back(Output::Postponed(message, *wait_ms));
            }
            return verdict;
        }
        let verdict = upload.take(answer);
        if matches!(verdict, Verdict::Continue) && flight.length > 0 && answer.status < 300 {
            self.ceiling.passed(flight.length);
            self.pace.carried(flight.length, flight.spread_ms, now_ms.saturating_sub(flight.began_ms));
        }
        verdict
    }

    /// Handles a request without an answer, or with a `status` that anybody may have sent.
    fn missed(&mut self, index: usize, flight: &Flight, status: Option<u16>, outage: Outage) -> Verdict {
        let upload = &mut self.all[index];
        let is_too_large = status == Some(413);
        match (upload.step, status) {
            (Step::Delete, Some(204)) => upload.step = Step::Stored,
            (Step::Ask, Some(_)) if !is_too_large => upload.step = Step::Send,
            _ => {
                upload.doubt();
                let has_shrunk = self.ceiling.failed(flight.length, is_too_large);
                if has_shrunk && is_too_large {
                    return Verdict::Continue;
                }
                if has_shrunk {
                    upload.backoff.reset();
                }
                self.pace.lost();
                self.unanswered += 1;
                self.skipped += usize::from(self.unanswered.is_multiple_of(2));
                if upload.outage.as_ref().is_none_or(|known| known.weight() <= outage.weight()) {
                    upload.outage = Some(outage);
                }
                return Verdict::Wait(0);
            }
        }
        Verdict::Continue
    }

    /// Handles the end of [`Output::Renew`], with or without a new token.
    pub fn renewed(&mut self) {
        self.is_renewing = false;
    }

    /// Handles the answer to a heartbeat that was sent at `sent_ms`.
    pub fn round_trip(&mut self, sent_ms: u64, now_ms: u64) {
        self.pace.round_trip(sent_ms, now_ms);
    }

    /// Handles a heartbeat that was sent at `sent_ms`, and has no answer yet.
    pub fn waited(&mut self, sent_ms: u64, now_ms: u64) {
        self.pace.waited(sent_ms, now_ms);
    }

    pub fn poll(&mut self) -> Option<Output> {
        self.outputs.pop_front()
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Returns whether a piece is on its way.
    pub fn is_sending(&self) -> bool {
        self.flights().any(|flight| flight.length > 0)
    }

    pub fn has_progressed(&self) -> bool {
        !self.progressed.is_empty()
    }

    /// Returns the owners whose progress has changed since the last call.
    pub fn take_progress(&mut self) -> Vec<(Owner, Progress)> {
        let progress = |owner| {
            self.all.iter().filter(|upload| upload.owner == owner).fold(Progress::default(), |sum, upload| Progress {
                sent: sum.sent + upload.offset + upload.flight.as_ref().map_or(0, |flight| flight.sent),
                total: sum.total + upload.file.size,
            })
        };
        std::mem::take(&mut self.progressed).into_iter().map(|owner| (owner, progress(owner))).collect()
    }

    fn flights(&self) -> impl Iterator<Item = &Flight> {
        self.all.iter().filter_map(|upload| upload.flight.as_ref())
    }
}

#[cfg(test)]
mod model;
#[cfg(test)]
mod tests;
