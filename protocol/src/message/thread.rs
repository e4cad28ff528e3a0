//! The state of an account in a thread, and the list of the threads that it follows.

use bytes::Bytes;

use super::body;
use crate::ids::{ConversationId, Seq};
use crate::limits;
use crate::wire::{List, sealed_wire_struct, wire_struct};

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

sealed_wire_struct! {
    /// The body of [`Method::GetThreads`](crate::registry::Method::GetThreads). The response is
    /// [`Threads`].
    pub struct GetThreads {
        /// 1 to [`limits::LISTED_THREADS`].
        pub limit: u32,
        /// Empty at first, then the cursor of the last response.
        pub cursor: Bytes,
    }
}
body!(GetThreads, |get| (1..=limits::LISTED_THREADS).contains(&(get.limit as usize)));

sealed_wire_struct! {
    /// A thread that the account follows.
    #[derive(Copy)]
    pub struct ThreadInfo {
        pub conversation: ConversationId,
        pub root: Seq,
        /// The newest reply that the account sees, or the root if there is none.
        pub last: Seq,
        /// The time of `last`, in milliseconds of the Unix epoch.
        pub last_ms: u64,
        /// The unread ones among the newest 32 replies.
        pub unread: u32,
    }
}
body!(ThreadInfo);

sealed_wire_struct! {
    /// The response to [`GetThreads`]: the newest threads of the part that the server has searched.
    pub struct Threads {
        /// Descending by `last_ms`.
        pub threads: List<ThreadInfo>,
        /// Where the search continues. Empty after the last part.
        pub cursor: Bytes,
    }
}
body!(Threads, |page| page.threads.len() <= limits::LISTED_THREADS);
