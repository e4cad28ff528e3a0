//! The rows of files.

use serde::{Deserialize, Serialize};

/// A file that the voters must keep. The key contains its conversation and its hash.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileRow {
    /// The length of the ciphertext.
    pub size: u64,
    /// When the file got its newest holder, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    /// The number of messages and reported events that name the file, and 1 for the picture.
    pub(crate) holders: u64,
    /// Whether the file is the present picture of the group. The setting does not prove this,
    /// because earlier apply versions stored any value.
    pub(crate) is_picture: bool,
}

/// The size of the files in an account's messages in one partition. There is no row for 0.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UsedRow {
    pub(crate) bytes: u64,
}

/// The last log entry that has freed a file of a conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FreedRow {
    pub(crate) index: u64,
}
