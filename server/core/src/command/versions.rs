//! The apply version that each command of a conversation needs.

use super::{ConversationCommand, Gate, VaultChange};
use crate::apply_version::{
    FIRST, SECOND_RELEASE, WITH_BACKENDS, WITH_BACKLOG_SWEEP, WITH_ENCRYPTION, WITH_RETENTION, WITH_SAFE_DEFAULTS,
    WITH_SHARED_HISTORY, WITH_TEAMS, WITH_VERIFICATIONS,
};

impl ConversationCommand {
    /// Returns the apply version that must be in force before the command enters the log. A node
    /// without this version cannot decode the command, and would halt the partition.
    pub fn needs_version(&self) -> u16 {
        match self {
            Self::Post { .. }
            | Self::CreateDirect { .. }
            | Self::CreateGroup { .. }
            | Self::ChangeMembers { .. }
            | Self::MarkRead { .. } => FIRST,
            Self::Gate { gate, .. } => match gate {
                Gate::DeviceRevoked(_)
                | Gate::AccountSuspended(_)
                | Gate::AccountRestored(_)
                | Gate::ApplyVersion(_) => FIRST,
                Gate::Leaves { .. } => WITH_ENCRYPTION,
                Gate::Check { .. } => WITH_BACKENDS,
            },
            Self::SetPreferences { .. }
            | Self::PushSettled { .. }
            | Self::Answer { .. }
            | Self::Block { .. }
            | Self::Report { .. }
            | Self::CloseReport { .. }
            | Self::SetPrivacy { .. }
            | Self::FencedPost { .. }
            | Self::RaiseFence { .. }
            | Self::EraseEvents { .. }
            | Self::EraseMember { .. }
            | Self::ChangeSettings { .. }
            | Self::Join { .. }
            | Self::MarkThread { .. }
            | Self::Expire { .. } => SECOND_RELEASE,
            Self::Import { import, .. } => import.first_version(),
            Self::Purge { .. } => WITH_RETENTION,
            Self::Commit { .. } | Self::ReportWith { .. } => WITH_ENCRYPTION,
            Self::Vault { change, .. } => match change {
                VaultChange::Put { .. }
                | VaultChange::Mark { .. }
                | VaultChange::Part { .. }
                | VaultChange::Expire
                | VaultChange::Erase => WITH_ENCRYPTION,
                VaultChange::Verifications { .. } => WITH_VERIFICATIONS,
            },
            Self::EventTable { .. } | Self::Group { .. } | Self::Audit { .. } => WITH_BACKENDS,
            Self::App { change, .. } => change.needs_version(),
            Self::LateCalls { .. } | Self::EraseOld { .. } | Self::Hold { .. } | Self::RemoveMessage { .. } => {
                WITH_SAFE_DEFAULTS
            }
            Self::SweepBacklog { .. } => WITH_BACKLOG_SWEEP,
            Self::SkipOld { command, .. } => command.needs_version().max(WITH_SAFE_DEFAULTS),
            Self::Since { version, command } => command.needs_version().max(*version).max(WITH_TEAMS),
            Self::Ask { command, .. } | Self::WithFiles { command, .. } => command.needs_version().max(SECOND_RELEASE),
            Self::Limited { command, .. } => command.needs_version().max(WITH_RETENTION),
            Self::WithHistory { command } => command.needs_version().max(WITH_SHARED_HISTORY),
            Self::Encrypted { command } => command.needs_version().max(WITH_ENCRYPTION),
            Self::Checked { command, .. } | Self::OfBackend { command, .. } => {
                command.needs_version().max(WITH_BACKENDS)
            }
        }
    }

    /// Returns the lowest apply version that applies the command. Lower ones answer `Unavailable`.
    pub(crate) fn first_version(&self) -> u16 {
        match self {
            // Released versions do not check these commands, or not what they wrap. That is part
            // of their state hashes.
            Self::Gate { .. } | Self::SetPreferences { .. } | Self::PushSettled { .. } | Self::FencedPost { .. } => {
                FIRST
            }
            Self::Ask { .. } => SECOND_RELEASE,
            Self::WithFiles { command, .. } => command.first_version().max(SECOND_RELEASE),
            Self::Limited { .. } => WITH_RETENTION,
            Self::WithHistory { .. } => WITH_SHARED_HISTORY,
            Self::Encrypted { .. } => WITH_ENCRYPTION,
            Self::Checked { .. } | Self::OfBackend { .. } => WITH_BACKENDS,
            _ => self.needs_version(),
        }
    }
}
