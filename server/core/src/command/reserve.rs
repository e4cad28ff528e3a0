//! The commands that a node accepts while its free disk space is below the reserve (see
//! [`duties`](crate::cluster::duties)).

use bytes::Bytes;
use rove_protocol::ids::AccountId;
use rove_protocol::kinds::EventRelation;
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::{Role, Setting};

use super::app::AppChange;
use super::audit::AuditKind;
use super::{ConversationCommand, GroupChange};

/// Limit of a post that uses the reserve. A deletion may have a body, which would fill the log. 256
/// bytes: several times the fields and the tag of a post.
const POST_BYTES: usize = 256;

impl ConversationCommand {
    /// Returns true for the commands that erase or end an access, and for the cluster's own ones,
    /// which are small and must not stop.
    pub fn may_use_reserve(&self) -> bool {
        match self {
            Self::Gate { .. }
            | Self::PushSettled { .. }
            | Self::LateCalls { .. }
            | Self::Hold { .. }
            | Self::RemoveMessage { .. }
            | Self::EventTable { .. }
            | Self::Block { .. }
            | Self::CloseReport { .. }
            | Self::Expire { .. }
            | Self::Purge { .. }
            | Self::EraseOld { .. }
            | Self::EraseEvents { .. }
            | Self::EraseMember { .. }
            | Self::SweepBacklog { .. }
            // Cancels a refused post, behind which a deletion would wait.
            | Self::RaiseFence { .. } => true,
            Self::Post { post, .. } | Self::FencedPost { post, .. } => erases(post),
            Self::ChangeMembers { changes, .. } => only_removes(changes),
            Self::ChangeSettings { changes, .. } => {
                changes[..] == [(&Setting::Picture.to_default()).into()]
            }
            Self::Group { change, .. } => matches!(change, GroupChange::Delete { .. } | GroupChange::Erase),
            Self::Audit { batch } => batch.kind == AuditKind::Operator,
            Self::Vault { change, .. } => !change.adds(),
            Self::App { change, .. } => match change {
                AppChange::DeleteMessage { .. } | AppChange::Withdraw { .. } => true,
                AppChange::Put(group) => !group.may_create && group.settings.is_empty() && only_removes(&group.members),
                AppChange::PutWith(..) | AppChange::Oversee { .. } | AppChange::HandOver { .. } => false,
            },
            Self::Ask { command, .. }
            | Self::WithFiles { command, .. }
            | Self::Limited { command, .. }
            | Self::Checked { command, .. }
            | Self::OfBackend { command, .. }
            | Self::Since { command, .. }
            | Self::Encrypted { command }
            | Self::WithHistory { command } => command.may_use_reserve(),
            _ => false,
        }
    }
}

/// Returns whether an encoded post deletes an event or takes reactions back.
fn erases(post: &Bytes) -> bool {
    post.len() <= POST_BYTES
        && Post::decode_body(post.clone()).is_ok_and(|post| match post.kind.relation() {
            EventRelation::Erases => true,
            EventRelation::Annotates => post.body.is_empty(),
            EventRelation::Item | EventRelation::Replaces => false,
        })
}

fn only_removes(changes: &[(AccountId, Role)]) -> bool {
    changes.iter().all(|(_, role)| *role == Role::None)
}
