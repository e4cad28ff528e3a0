//! Decides whether a node is ready for clients. Health checks, reports and metrics all ask here.

use super::duties::Degradation;

/// The state of a node, as far as its readiness depends on it.
#[derive(Debug, Clone, Copy, Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent of each other")]
pub struct Facts {
    /// Whether some replica waits for a copy of its state.
    pub is_restoring: bool,
    pub is_disk_low: bool,
    /// Whether the node has caught up since its start, and its cluster is open.
    pub has_started: bool,
    /// See [`Decision::degradation`](super::duties::Decision::degradation).
    pub degradation: Option<Degradation>,
    /// Whether every partition accepts commands.
    pub reaches_leaders: bool,
    /// Whether this program cannot apply an entry.
    pub is_halted: bool,
}

/// The reason why a node is not ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotReady {
    Restoring,
    DiskLow,
    Starting,
    Degraded(Degradation),
    NoLeader,
}

impl Facts {
    /// Returns why the node is not ready. `None` if it is.
    pub fn not_ready(self) -> Option<NotReady> {
        if self.is_restoring {
            Some(NotReady::Restoring)
        } else if self.is_disk_low {
            Some(NotReady::DiskLow)
        } else if !self.has_started {
            Some(NotReady::Starting)
        } else if let Some(degradation) = self.degradation {
            Some(NotReady::Degraded(degradation))
        } else {
            (!self.reaches_leaders).then_some(NotReady::NoLeader)
        }
    }

    /// Returns whether the node is able to lead. It need not be ready: it may lack a leader only
    /// because the leaderships are on the wrong nodes.
    pub fn is_able_to_lead(self) -> bool {
        !self.is_halted && matches!(self.not_ready(), None | Some(NotReady::NoLeader))
    }
}
