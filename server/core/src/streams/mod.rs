//! The conversation stream and the fetch stream of a session.
//!
//! These machines decide what is read, proposed and sent. Their shell waits: for frames, for room
//! on the stream, for reads and for the log. The server and the simulator each have one.
//!
//! | module | contents |
//! |---|---|
//! | `opening` | the answer to `Open` |
//! | `conversation` | an open conversation stream: its cursor, its receipts and its end |
//! | `posts` | the unanswered posts of such a stream |
//! | `host` | what such a stream needs of its shell |
//! | `live` | the newest events of a conversation, which all its streams share |
//! | `fetch` | the fetch stream |
//! | `reads` | the reads of both streams, and what an account may see |

mod conversation;
mod fetch;
mod host;
mod live;
mod opening;
mod posts;
mod quota_class;
mod reads;
#[cfg(test)]
mod tests;

pub use conversation::ConversationStream;
pub use fetch::{FetchStep, FetchStream, PagePlan, PageQuery};
pub use host::{Host, RETRY_AFTER_MS, Refusal};
pub use live::{Live, Publication, Tail};
pub use opening::{OpenQuery, OpenRows, Opening};
pub use posts::{OPEN_QUESTIONS, Outcome};
pub use quota_class::QuotaClass;
pub use reads::{BEHIND_WAIT_MS, CONFIRM_EVERY_MS, Confirmation, EventRange, Events, Lookup};
