//! The commands for the event table of a backend.

use rove_protocol::ids::MessageId;
use serde::{Deserialize, Serialize};

/// A row of an event table. The default lies before the first row.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// 1, 2, 3, … for each backend and partition, without gaps.
    pub number: u64,
    /// The id of the event. It shows whether older data has given the number to another event.
    pub id: MessageId,
}

/// The progress of a webhook in one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Up to here, the receiver has accepted each event, or the notice of its loss.
    pub settled: Position,
    /// The last restore that the receiver knows of, or 0.
    pub restored_ms: u64,
    /// Why the last call has failed. `None` after a success.
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventTableChange {
    /// Removes the rows up to a number. Fails with `Unavailable` if the time of the entry says that
    /// they must stay.
    Trim { up_to: u64 },
    /// Stores the progress of the webhook, unless the stored one is further.
    Settle(Progress),
}
