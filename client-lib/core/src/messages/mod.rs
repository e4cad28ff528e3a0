//! Messages as a user sees and writes them.

pub mod composer;
pub mod drafts;
pub mod erasure;
pub mod format;
pub mod mention;
pub mod receipts;
pub mod search;
pub mod streamed;
pub mod threads;
pub mod timeline;
pub(crate) mod typist;
pub mod unread;
