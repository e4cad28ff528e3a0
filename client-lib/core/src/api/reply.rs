//! Turns the answer to a command into a typed result.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use rove_protocol::message::Body;
use rove_protocol::registry::ErrorCode;

use crate::client::Answer;
use crate::error::Error;

pub(super) type Read<T> = fn(Answer) -> Result<T, Error>;

/// The result of a call of one command. `P` is [`Shell::Pending`](super::Shell::Pending).
///
/// All calls with the same result share this type. An `async fn` for each would add a state machine
/// for each to the wasm.
#[derive(Debug)]
#[must_use = "the call may fail"]
pub struct Reply<P, T> {
    /// An error if the arguments were refused, so that the client got no command.
    pending: Result<P, Error>,
    read: Read<T>,
}

impl<P, T> Reply<P, T> {
    pub(super) fn new(pending: Result<P, Error>, read: Read<T>) -> Self {
        Self { pending, read }
    }
}

impl<P: Future<Output = Result<Answer, Error>> + Unpin, T> Future for Reply<P, T> {
    type Output = Result<T, Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        poll_answer(&mut self.pending, context).map(|answer| answer.and_then(self.read))
    }
}

/// Does not depend on the type of the result, so a program has it once.
fn poll_answer<P: Future<Output = Result<Answer, Error>> + Unpin>(
    pending: &mut Result<P, Error>,
    context: &mut Context<'_>,
) -> Poll<P::Output> {
    match pending {
        Ok(pending) => Pin::new(pending).poll(context),
        Err(error) => Poll::Ready(Err(error.clone())),
    }
}

/// Returns a [`Read`] that accepts one kind of answer.
macro_rules! only {
    ($answer:pat => $result:expr) => {
        |answer| match answer {
            $answer => Ok($result),
            other => Err($crate::api::reply::wrong(other)),
        }
    };
}
pub(super) use only;

/// Returns the error for an answer of the wrong kind. It has nothing of the answer, which may be a
/// secret.
#[cold]
pub(super) fn wrong(answer: Answer) -> Error {
    drop(answer);
    let message = "the library gave a call the wrong kind of answer; please report it".to_owned();
    Error::refused(ErrorCode::Internal, message)
}

pub(super) fn done(answer: Answer) -> Result<(), Error> {
    if matches!(answer, Answer::Done) { Ok(()) } else { Err(wrong(answer)) }
}

pub(super) fn body(answer: Answer) -> Result<Bytes, Error> {
    if let Answer::Body(body) = answer { Ok(body) } else { Err(wrong(answer)) }
}

/// Decodes the response to a request.
pub(super) fn response<A: Body>(answer: Answer) -> Result<A, Error> {
    A::decode_body(body(answer)?).map_err(|error| Error::Violation(error.into()))
}
