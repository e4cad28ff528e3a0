//! The changes of a conversation to which the upper layers react.

use rove_protocol::ids::Seq;
use rove_protocol::message::{Event, LineDetails};

use crate::messages::erasure::Erasure;
use crate::messages::timeline::{ItemId, LocalId, UnavailableRange};
use crate::outbox::Outcome;

#[derive(Debug)]
pub(crate) enum Changed {
    /// The row goes to the store.
    Row,
    /// The log has this new event. It is decrypted, if the device can do that.
    Event(Event),
    /// The log has seqs whose events the account may not see.
    Unavailable(UnavailableRange),
    /// A stored message was hidden or erased at its time.
    Expired,
    /// This message is back, because the clock that has hidden it was wrong.
    Revealed(Seq),
    /// Texts were erased without an event.
    Erased(Erasure),
    /// The store has lost a text for an edit that is on its way. [`Changed::Erased`] follows.
    Replacing { message: Seq, edit: Seq },
    /// The device may have texts that the server's journal names.
    Journal,
    /// An inbox entry and its events were taken.
    Listed(Box<Listing>),
    /// The last message was fetched, because its inbox entry did not contain it.
    LastMessage,
    /// The cluster was restored, or has created the lost conversation again.
    Healing,
    /// The comparison is over: both logs are the same up to `common`.
    Healed {
        common: Seq,
        /// Whether the server had refused the stored log.
        was_refused: bool,
    },
    /// All events are deleted, because the server has another log.
    Forgotten,
    /// The events after this seq are deleted, because the server has lost them.
    Truncated(Seq),
    /// The thread of this message may have become read or unread.
    Thread(Seq),
    /// The outbox has taken a step. These posts have their outcome now.
    Outbox(Vec<(LocalId, Outcome)>),
    /// The user has queued a post.
    Queued,
    /// There may be something new to send.
    Sendable,
    /// The conversation has given up its stream, which may not have sent its last `Mark`.
    Unsubscribed,
    /// The upload of this item's files has made progress, or has ended.
    Uploaded(ItemId),
    /// A preference or a flag has to be sent.
    Preference,
    /// The other account of this direct conversation was blocked or unblocked.
    Block,
}

/// What an inbox entry says beyond the row.
#[derive(Debug)]
pub(crate) struct Listing {
    pub(crate) head: Seq,
    /// The seqs that the list may show, ascending, each with whether the entry contains its event.
    pub(crate) named: Vec<(Seq, bool)>,
    pub(crate) details: LineDetails,
}
