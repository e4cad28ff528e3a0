//! State machines that check which frame is allowed when.
//!
//! There is one machine for each type of stream: [`server`] checks the frames of clients,
//! [`client`] those of servers.
//!
//! 1. The caller passes in every received frame. It also reports sent frames that allow an answer.
//! 2. The machine returns the frame, or the [`Violation`](crate::error::Violation) with which the
//!    caller closes the connection.
//!
//! The machines do no I/O and have no clock. Their state is bounded: a cursor, and the numbers of
//! unanswered requests and posts.

pub mod client;
mod deadline;
mod early;
mod outstanding;
pub mod server;

pub use deadline::FrameDeadline;
pub use early::{EarlyFilter, acts_early};

/// The local side must not send this now. The machine is unchanged, and the connection stays open.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Misuse {
    /// The server's limit of unanswered requests, posts or fetches is reached.
    #[error("{limit} {what} are unanswered; wait for an answer")]
    TooMany {
        /// The counted items, in the plural, such as "posts".
        what: &'static str,
        limit: usize,
    },
    /// The id belongs to an unanswered request.
    #[error("the id {0} belongs to an unanswered request")]
    Duplicate(u64),
    #[error("the stream is {0}")]
    OutOfState(&'static str),
}
