//! The upload of one file: its next request, and the meaning of an answer.

use rove_protocol::file::FileRef;
use rove_protocol::ids::ConversationId;
use rove_protocol::registry::ErrorCode;

use super::{Owner, Piece, Step, TransferAnswer, TransferId, TransferRequest};
use crate::error::{Error, Outage, describe};
use crate::files::pace::Stride;
use crate::requests::http::refused;
use crate::requests::reconnect::RetryWaits;

/// Attempts at an optional file, and the longest wait between two. A text waits for the file.
const OPTIONAL_ATTEMPTS: u32 = 3;
const OPTIONAL_WAIT_MS: u32 = 5_000;

#[derive(Debug)]
pub(super) struct Upload {
    pub(super) owner: Owner,
    pub(super) conversation: ConversationId,
    pub(super) file: FileRef,
    pub(super) step: Step,
    /// The server's progress, by its last answer.
    pub(super) offset: u64,
    /// The highest offset so far. Only a higher one is progress.
    pub(super) best: u64,
    /// Answers without progress, and lost ones, since the last progress.
    pub(super) failures: u32,
    /// Nodes that have refused the file since the last progress or the last long wait.
    pub(super) refusals: usize,
    pub(super) backoff: RetryWaits,
    pub(super) not_before_ms: u64,
    /// Whether the server has found a wrong hash before.
    pub(super) was_damaged: bool,
    /// Whether the post is sent without this file if the upload fails or has to wait.
    pub(super) is_optional: bool,
    /// The clearest reason why requests have not reached the server since the last progress.
    pub(super) outage: Option<Outage>,
    pub(super) flight: Option<Flight>,
}

/// A request that has no answer yet.
#[derive(Debug)]
pub(super) struct Flight {
    pub(super) id: TransferId,
    pub(super) node: String,
    /// [`Uploads::skipped`] when the request was sent.
    pub(super) skipped: usize,
    pub(super) bearer: String,
    /// The length of the body, and how much of it the shell has sent.
    pub(super) length: u64,
    pub(super) sent: u64,
    pub(super) spread_ms: u64,
    pub(super) began_ms: u64,
    pub(super) silence_ms: u64,
    pub(super) deadline_ms: u64,
}

/// The meaning of an answer.
pub(super) enum Verdict {
    Continue,
    /// Try again after a backoff, and at least after this many milliseconds.
    Wait(u32),
    Renew,
    Fail(Error),
}

pub(super) fn failure(code: ErrorCode) -> Error {
    Error::refused(code, describe(code))
}

/// Returns the error of a final answer of the server.
pub(super) fn final_error(answer: &TransferAnswer) -> Error {
    let error = refused(answer.status, &answer.body);
    match answer.status {
        // `Cancelled` would remove the post without a trace.
        _ if ![ErrorCode::None, ErrorCode::Internal, ErrorCode::Cancelled].contains(&error.code()) => error,
        403 => failure(ErrorCode::Forbidden),
        404 => failure(ErrorCode::NotFound),
        413 => failure(ErrorCode::BodyTooLarge),
        _ => failure(ErrorCode::InvalidArgument),
    }
}

impl TransferAnswer {
    /// Returns an outage unless the answer has the server's offset or the server's error.
    pub(super) fn outage(&self) -> Option<Outage> {
        let has_offset = self.offset.is_some() && matches!(self.status, 200..300 | 409);
        if has_offset { None } else { refused(self.status, &self.body).outage() }
    }
}

impl Upload {
    pub(super) fn request(&self, node: &str, bearer: &str, stride: Stride) -> TransferRequest {
        let FileRef { sha256, size } = self.file;
        let mut headers = Vec::new();
        let mut body = None;
        let method = match self.step {
            Step::Ask | Step::Stored => "HEAD",
            Step::Delete => "DELETE",
            Step::Copy(conversation, seq) => {
                headers.push(("Rove-Copy-From", format!("{conversation}/{}", seq.0)));
                "PUT"
            }
            Step::Send => {
                let range = self.offset..size.min(self.offset + stride.size);
                headers.push(("Upload-Length", size.to_string()));
                headers.push(("Upload-Complete", if range.end == size { "?1" } else { "?0" }.to_owned()));
                body = Some(Piece { sha256, spread_ms: stride.spread_ms(range.end - range.start), range });
                if self.offset == 0 {
                    "PUT"
                } else {
                    headers.push(("Upload-Offset", self.offset.to_string()));
                    headers.push(("Content-Type", "application/partial-upload".to_owned()));
                    "PATCH"
                }
            }
        };
        let path = format!("/v1/uploads/{}/{sha256}", self.conversation);
        TransferRequest { node: node.to_owned(), method, path, bearer: bearer.to_owned(), headers, body }
    }

    /// Handles an answer of the server.
    pub(super) fn take(&mut self, answer: &TransferAnswer) -> Verdict {
        self.outage.take_if(|_| self.step != Step::Ask || answer.is_complete);
        let offset = answer.offset.filter(|offset| *offset <= self.file.size);
        match (answer.status, self.step, offset) {
            (200..300, ..) if answer.status == 201 || answer.is_complete => {
                (self.step, self.offset) = (Step::Stored, self.file.size);
                Verdict::Continue
            }
            (200..300 | 409, Step::Ask | Step::Send, Some(offset)) => self.continue_at(offset),
            (404, Step::Send, _) if self.offset > 0 => self.continue_at(0),
            // The bytes may have been damaged on their way. The second time, the sealed file is.
            (422, ..) if std::mem::replace(&mut self.was_damaged, true) => {
                Verdict::Fail(failure(ErrorCode::FileMissing))
            }
            (422, Step::Send, _) => {
                self.best = 0;
                self.continue_at(0)
            }
            (400 | 402..=407 | 410..=424, ..) => Verdict::Fail(final_error(answer)),
            (status, ..) => {
                self.doubt();
                if status == 401 {
                    Verdict::Renew
                } else {
                    Verdict::Wait(refused(status, &answer.body).retry_after_ms())
                }
            }
        }
    }

    /// Handles the answer of a node that cannot take the file now. The others of `nodes` may.
    pub(super) fn take_refusal(&mut self, answer: &TransferAnswer, nodes: usize) -> Verdict {
        self.doubt();
        self.outage = None;
        self.refusals = (self.refusals + 1) % nodes.max(1);
        Verdict::Wait(if self.refusals == 0 { refused(answer.status, &answer.body).retry_after_ms() } else { 0 })
    }

    fn continue_at(&mut self, offset: u64) -> Verdict {
        let has_asked = std::mem::replace(&mut self.step, Step::Send) == Step::Ask;
        self.offset = offset;
        if offset > self.best {
            (self.best, self.failures, self.refusals, self.outage) = (offset, 0, 0, None);
            self.backoff.reset();
        } else if !has_asked {
            return Verdict::Wait(0);
        }
        Verdict::Continue
    }

    /// Notes that the server may have any part of the last piece.
    pub(super) fn doubt(&mut self) {
        if self.step == Step::Send {
            self.step = Step::Ask;
        }
    }

    pub(super) fn gives_up(&self, wait_ms: u32) -> bool {
        self.is_optional && (self.failures + 1 >= OPTIONAL_ATTEMPTS || wait_ms > OPTIONAL_WAIT_MS)
    }

    pub(super) fn is_ready(&self) -> bool {
        self.flight.is_none() && self.step != Step::Stored
    }
}
