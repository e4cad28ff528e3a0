//! The state of an account in a thread.

use super::body;
use crate::ids::{ConversationId, Seq};
use crate::wire::wire_struct;

wire_struct! {
    /// The body of [`Method::MarkThread`](crate::registry::Method::MarkThread). The response is
    /// [`ThreadState`].
    pub struct MarkThread {
        pub conversation: ConversationId,
        /// The root of the thread; 0 marks all threads.
        pub thread: Seq,
        /// The user has seen the replies up to this seq.
        pub read: Seq,
        /// Starts or stops following the thread.
        pub follow: Option<bool>,
    }
}
body!(MarkThread);

wire_struct! {
    /// The response to [`MarkThread`].
    pub struct ThreadState {
        pub following: bool,
    }
}
body!(ThreadState);
