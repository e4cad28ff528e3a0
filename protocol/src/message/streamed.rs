//! Streamed messages: texts that a backend sends in pieces, before it posts them as one message.

use super::{body, message};
use crate::ids::{AccountId, Seq, WriterId};
use crate::limits;
use crate::wire::{List, sealed_wire_struct};

sealed_wire_struct! {
    /// Starts or stops the streamed messages on this stream. After a start, the server sends a
    /// [`StreamedList`], and each text from its beginning.
    pub struct WatchStreamed {
        pub watch: bool,
    }
}
message!(WatchStreamed);

sealed_wire_struct! {
    /// Asks the backend to stop a streamed message. The backend decides how the message ends.
    pub struct StopStreamed {
        pub writer: WriterId,
    }
}
message!(StopStreamed);

sealed_wire_struct! {
    /// A message that is being streamed, without its text.
    #[derive(Copy)]
    pub struct StreamedInfo {
        /// Identifies the message. Its event has the same writer.
        pub writer: WriterId,
        pub author: AccountId,
        /// When the first piece arrived, in milliseconds of the Unix epoch.
        pub time_ms: u64,
        /// The message that this one answers, or 0.
        pub refers_to: Seq,
        /// The root of its thread, or 0.
        pub thread: Seq,
        /// True if the text has marks such as `**bold**`.
        pub formatted: bool,
        /// True if a member has sent [`StopStreamed`].
        pub stopping: bool,
    }
}
body!(StreamedInfo);

sealed_wire_struct! {
    /// All messages that are being streamed. Replaces the previous list.
    pub struct StreamedList {
        /// The messages that have left the list have their events up to this seq, or have none.
        pub head: Seq,
        /// Oldest first, at most [`limits::STREAMED_MESSAGES`].
        pub messages: List<StreamedInfo>,
    }
}
message!(StreamedList, |list| list.messages.len() <= limits::STREAMED_MESSAGES);

sealed_wire_struct! {
    /// A piece of the text of a streamed message.
    pub struct StreamedText {
        /// The position of the message in the last [`StreamedList`], from 0.
        pub index: u32,
        /// The bytes of the text before this piece.
        pub offset: u32,
        /// Ends at most at [`limits::BODY`].
        pub text: String,
    }
}
message!(StreamedText, |piece| {
    (piece.index as usize) < limits::STREAMED_MESSAGES
        && piece.text.len().saturating_add(piece.offset as usize) <= limits::BODY
});
