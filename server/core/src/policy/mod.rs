//! Decides what the operator's policy lets users do.
//!
//! The node of a user decides before it proposes a command. The log knows nothing of the policy, so
//! a change needs no apply version, and undoes nothing.

mod fellows;
#[cfg(test)]
mod tests;

use rove_protocol::ids::AccountId;
use rove_protocol::message::{Field, Policy, SetProfile};
use rove_protocol::registry::Setting;

pub use fellows::FellowSearch;

/// Something that a policy can forbid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    CreateConversation,
    /// Adding, inviting or approving an account that is not a member.
    AddMember,
    MakeLink,
    /// Joining with a link, or looking at its group.
    UseLink,
    /// Listing all people or the open groups, opening a group, or joining an open one.
    Browse,
    /// Learning anything about an account that [`FellowSearch`] does not find.
    FindStranger,
    EditProfile,
    Leave,
    /// Declining a request or an invitation, which hides its conversation.
    Decline,
    DeleteAccount,
    BlockBot,
    /// Beginning to encrypt a conversation. Keys are not restricted: encrypted conversations need
    /// them for ever, and clients repeat a refused upload without end.
    Encrypt,
}

impl Action {
    pub fn is_allowed_by(self, policy: Policy) -> bool {
        match self {
            Self::CreateConversation | Self::AddMember | Self::MakeLink | Self::UseLink => policy.create_conversations,
            Self::FindStranger => policy.find_accounts,
            Self::Browse => policy.browse,
            Self::EditProfile => policy.edit_profile,
            Self::Leave | Self::Decline => policy.leave,
            Self::DeleteAccount => policy.delete_account,
            Self::BlockBot => policy.block_bots,
            Self::Encrypt => policy.encryption,
        }
    }

    /// Returns the action in a change of a conversation's setting. A link can always be revoked,
    /// and a group closed.
    pub fn of_setting(change: &Field) -> Option<Self> {
        match Setting(change.id) {
            Setting::Link if !change.value.is_empty() => Some(Self::MakeLink),
            Setting::Open if !change.value.is_empty() => Some(Self::Browse),
            Setting::Encrypted => Some(Self::Encrypt),
            _ => None,
        }
    }

    /// Returns the action in a change of a profile. A status counts, because other users read it
    /// and no backend checks it. It can always be removed.
    pub fn of_profile(change: &SetProfile) -> Option<Self> {
        let has_status = change.status.as_ref().is_some_and(|status| !status.text.is_empty());
        (change.name.is_some() || has_status).then_some(Self::EditProfile)
    }
}

/// A conversation would have the users of a backend to which it does not belong.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MixedBackends;

/// Returns the backend of a conversation, given those of its accounts in the order of their claims.
/// A backend must see and moderate all that its users write, unless the policy allows more.
pub fn common_backend(
    policy: Policy,
    backends: impl IntoIterator<Item = Option<AccountId>>,
) -> Result<Option<AccountId>, MixedBackends> {
    let mut backends = backends.into_iter().flatten();
    let first = backends.next();
    if policy.cross_backends || backends.all(|other| Some(other) == first) { Ok(first) } else { Err(MixedBackends) }
}
