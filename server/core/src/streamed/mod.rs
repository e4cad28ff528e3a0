//! Streamed messages: texts that a backend sends in pieces, before it posts them as one message.
//!
//! Pieces are not in the log. Every node keeps a copy of each text in its [`StreamedTable`], and
//! the nodes exchange [`StreamedNote`]s, which may be lost:
//!
//! 1. The node that gets a piece asks all others. It acknowledges the piece when a majority has
//!    it, so the loss of a node loses no acknowledged piece.
//! 2. A reply has the text that the asking node lacks. If the reply itself is too short, the
//!    asking node sends a repair.
//! 3. Each node asks about its quiet messages now and then. This repairs all other losses.
//!
//! A message ends when its event is applied, when the backend discards it, or when it gets no piece
//! for a while. An abandoned message posts nothing: the backend can repeat it from the beginning,
//! but could never continue a posted half.
//!
//! A [`StreamedReader`] turns the table into the frames for one conversation stream.

mod note;
mod quorum;
mod reader;
mod table;
#[cfg(test)]
mod tests;

pub use note::{Extent, Hop, StreamedHead, StreamedKey, StreamedNote};
pub use quorum::Confirmations;
pub use reader::StreamedReader;
pub use table::{Heard, LIFETIME_MS, OF_BACKEND, OF_NODE, Piece, PieceError, Streamed, StreamedTable};
