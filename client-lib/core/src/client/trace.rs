//! The trace: a record of the connection. It shows app developers why the app was slow.
//!
//! Each entry is also a [`Note`](super::Note) for the log. Events that repeat while the network is
//! bad have a list of their own. So even after a night without network, the trace shows how it
//! began.

use std::collections::VecDeque;
use std::fmt;

use rove_protocol::registry::ErrorCode;

use crate::error::{Outage, describe};
use crate::small;
use crate::types::{Carrier, Version};

/// The maximum number of entries: some hours of a busy day, in about 40 kB. Half of them are for
/// events that repeat.
pub const TRACE_ENTRIES: usize = 256;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TraceEntry {
    /// Counts the entries of a client, from 1. Entries with missing numbers were dropped.
    pub number: Version,
    /// In milliseconds of the Unix epoch. This clock may jump. The durations in events are measured
    /// with another one.
    pub time_ms: u64,
    pub event: TraceEvent,
}

/// An event of the connection. Nodes are `host:port`.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum TraceEvent {
    Connecting {
        node: String,
        carrier: Carrier,
    },
    /// The session has begun.
    Connected {
        node: String,
        carrier: Carrier,
        took_ms: u64,
        /// Whether the session began with early data (0-RTT), which saves a round trip.
        early: bool,
        /// The node that had the session before, if there was no interruption.
        from: Option<String>,
    },
    Failed {
        node: String,
        carrier: Carrier,
        code: ErrorCode,
        /// Time since the attempt began.
        took_ms: u64,
    },
    Lost {
        node: String,
        carrier: Carrier,
        code: ErrorCode,
        /// How long the session lasted.
        lived_ms: u64,
    },
    Waiting {
        /// The wait ends earlier if the network changes or the app comes to the foreground.
        wait_ms: u64,
    },
    /// The device has another network, as the app or the system reports. The session moves there.
    NetworkChanged,
    /// The node has not answered for a second or more, or has answered only heartbeats for several
    /// seconds. The client tries other nodes too.
    Silent {
        /// Empty if the client knows no other node.
        others: Vec<String>,
    },
    /// The node has answered, for the first time after [`Self::NetworkChanged`],
    /// [`Self::Foreground`] or [`Self::Silent`].
    Answered {
        /// Time since the network changed or the app came to the foreground, or else since the
        /// silence was noticed.
        after_ms: u64,
    },
    /// The node is about to close the session, which moves to another node.
    Leaving {
        code: ErrorCode,
        /// The other nodes that it names.
        others: Vec<String>,
    },
    Foreground,
    Background,
    Paused,
    Resumed,
    /// The client was closed permanently.
    Closed {
        /// [`ErrorCode::None`] if the app closed it.
        code: ErrorCode,
    },
    /// The machine has slept, or its clock was set forward. The client checks its session.
    #[non_exhaustive]
    Slept {
        slept_ms: u64,
    },
    /// A node can be reached again after an outage. The client does not wait any longer.
    #[non_exhaustive]
    Reachable {
        node: String,
    },
    /// An upload waits, because of an outage or because no node takes the file now. Texts go on.
    #[non_exhaustive]
    UploadPostponed {
        /// In the words of the server, or the text of the outage.
        reason: String,
        wait_ms: u64,
    },
    /// The cause of a [`Self::Failed`] before or after it. It is left out while it stays the same.
    #[non_exhaustive]
    Outage {
        node: String,
        carrier: Carrier,
        outage: Outage,
    },
}

impl TraceEvent {
    /// Returns whether the event repeats while the network is bad.
    fn repeats(&self) -> bool {
        matches!(
            self,
            Self::Connecting { .. }
                | Self::Failed { .. }
                | Self::Outage { .. }
                | Self::Waiting { .. }
                | Self::Silent { .. }
                | Self::Answered { .. }
                | Self::Reachable { .. }
                | Self::UploadPostponed { .. }
        )
    }
}

impl fmt::Display for TraceEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connecting { node, carrier } => write!(f, "connecting to {node} over {carrier}"),
            Self::Connected { node, carrier, took_ms, early, from } => {
                let early = if *early { ", resumed with early data" } else { "" };
                write!(f, "connected to {node} over {carrier} in {}{early}", duration(*took_ms))?;
                from.iter().try_for_each(|from| write!(f, ", session moved from {from}"))
            }
            Self::Failed { node, carrier, code, took_ms } => {
                write!(
                    f,
                    "failed to connect to {node} over {carrier} after {}: {}",
                    duration(*took_ms),
                    describe(*code)
                )
            }
            Self::Lost { node, carrier, code, lived_ms } => {
                write!(
                    f,
                    "lost the connection to {node} over {carrier} after {}: {}",
                    duration(*lived_ms),
                    describe(*code)
                )
            }
            Self::Outage { node, carrier, outage } => write!(f, "failed to reach {node} over {carrier}: {outage}"),
            Self::Waiting { wait_ms } => write!(f, "retrying in {}", duration(*wait_ms)),
            Self::NetworkChanged => f.write_str("the network has changed"),
            Self::Silent { others } if others.is_empty() => f.write_str("the server does not answer"),
            Self::Silent { others } => write!(f, "the server does not answer: trying {}", others.join(", ")),
            Self::Answered { after_ms } => write!(f, "the server answered after {}", duration(*after_ms)),
            Self::Leaving { others, .. } if others.is_empty() => f.write_str("the server will disconnect"),
            Self::Leaving { others, .. } => write!(f, "the server will disconnect: moving to {}", others.join(" or ")),
            Self::Slept { slept_ms } => write!(f, "the device has slept for {}", duration(*slept_ms)),
            Self::Reachable { node } => write!(f, "{node} can be reached again"),
            Self::UploadPostponed { reason, wait_ms } => {
                write!(f, "an upload waits for {}: {reason}", duration(*wait_ms))
            }
            Self::Foreground => f.write_str("the app came to the foreground"),
            Self::Background => f.write_str("the app left the foreground"),
            Self::Paused => f.write_str("the app paused the client"),
            Self::Resumed => f.write_str("the app resumed the client"),
            Self::Closed { code: ErrorCode::None } => f.write_str("closed"),
            Self::Closed { code } => write!(f, "closed permanently: {}", describe(*code)),
        }
    }
}

/// Formats a duration, such as `1h 2m 5s` or `1s 400ms`. From 10 s on, there are no milliseconds.
fn duration(ms: u64) -> String {
    let rest_ms = if ms < 10_000 { ms % 1_000 } else { 0 };
    let seconds = ms / 1_000;
    let parts = [(seconds / 3_600, "h"), (seconds / 60 % 60, "m"), (seconds % 60, "s"), (rest_ms, "ms")];
    let shown: Vec<String> = parts.iter().filter(|(n, _)| *n > 0).map(|(n, unit)| format!("{n}{unit}")).collect();
    if shown.is_empty() { "0ms".to_owned() } else { shown.join(" ") }
}

#[derive(Debug, Default)]
pub(super) struct Trace {
    last: Version,
    repeating: VecDeque<TraceEntry>,
    others: VecDeque<TraceEntry>,
}

impl Trace {
    pub(super) fn push(&mut self, time_ms: u64, event: TraceEvent) {
        let list = if event.repeats() { &mut self.repeating } else { &mut self.others };
        if list.len() == TRACE_ENTRIES / 2 {
            list.pop_front();
        }
        self.last += 1;
        list.push_back(TraceEntry { number: self.last, time_ms, event });
    }

    pub(super) fn entries(&self) -> Vec<TraceEntry> {
        let mut entries: Vec<_> = self.repeating.iter().chain(&self.others).cloned().collect();
        small::sort_short(&mut entries, |entry| entry.number);
        entries
    }
}
