//! What an account may see of a conversation.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, PartitionId, Seq};
use rove_protocol::message::{ConversationInfo, LineStanding, MemberInfo};
use rove_protocol::registry::{ConversationKind, Standing};

use super::{ConversationRow, MemberRow, ReadError, Standing as MemberStanding, read};
use crate::cluster::placement::ShardMap;
use crate::store::StateRead;

/// Members in one [`ConversationInfo`]: about 6 KB.
const MEMBERS_PAGE: usize = 500;

/// The rows of a conversation and of one of its present or former members.
#[derive(Debug, Clone)]
pub struct View {
    pub row: ConversationRow,
    pub member: MemberRow,
}

impl View {
    /// Returns `None` if the conversation does not exist or the account was never a member.
    pub fn read(
        store: &impl StateRead,
        partition: PartitionId,
        id: ConversationId,
        account: AccountId,
    ) -> Result<Option<Self>, ReadError> {
        let Some(row) = read::conversation(store, partition, id)? else { return Ok(None) };
        let member = read::member(store, partition, id, account)?;
        Ok(member.map(|member| Self { member: row.effective(member), row }))
    }

    /// Treats an invitation as withdrawn if the account blocks its author, or has done so at any time
    /// since it was made. The stored row stays, so that the author learns nothing of the block.
    pub(crate) fn without_blocked_invitation(
        mut self,
        store: &impl StateRead,
        shards: &ShardMap,
        account: AccountId,
    ) -> Result<Self, ReadError> {
        let (MemberStanding::Invited { by, .. } | MemberStanding::Declined { by, .. }) = self.member.standing else {
            return Ok(self);
        };
        let id = ConversationId::direct(account, by);
        if let Some(direct) = Self::read(store, shards.of_conversation(id), id, account)?
            && (direct.row.is_blocked_by(account) || direct.member.block_changed() > self.member.changed)
        {
            self.member.standing = MemberStanding::Joined;
        }
        Ok(self)
    }

    /// Returns the title for the account's list. A withdrawn invitation has none, because its
    /// author may be blocked.
    pub(crate) fn listed_title(&self) -> String {
        let is_withdrawn = self.member.standing == MemberStanding::Joined && self.member.left == Some(Seq(0));
        if is_withdrawn { String::new() } else { self.row.title_for(&self.member) }
    }

    /// Returns the last seq that this account may see.
    pub fn end(&self) -> Seq {
        self.member.end(self.row.head)
    }

    /// Returns the read position for clients. Nothing is unread for an account that has left.
    pub fn read_position(&self) -> Seq {
        if self.member.has_left() { self.member.read.max(self.end()) } else { self.member.read }
    }

    /// Returns the relation of the account to the conversation, unless it is simply a member.
    pub fn standing(&self, account: AccountId) -> Option<LineStanding> {
        let row = &self.row;
        let peer = self.row.peer_of(account);
        let (standing, by) = match self.member.standing {
            MemberStanding::Invited { by, .. } => (Standing::Invited, by),
            MemberStanding::Declined { by, .. } => (Standing::Declined, by),
            MemberStanding::Asked => (Standing::Asked, peer),
            MemberStanding::Joined if row.is_blocked_by(account) => (Standing::Blocked, peer),
            _ if row.is_declined_by(account) => (Standing::Declined, peer),
            _ if row.asker() == Some(peer) => (Standing::Invited, peer),
            // The invitation was withdrawn.
            _ if row.kind == ConversationKind::Group && self.member.left == Some(Seq(0)) => (Standing::Declined, peer),
            MemberStanding::Joined => return None,
        };
        Some(LineStanding { standing, by })
    }

    /// Returns the conversation with a page of its members. An account that has left gets the
    /// conversation as it was then, with only itself as a member.
    pub fn describe(
        self,
        store: &impl StateRead,
        (partition, id): (PartitionId, ConversationId),
        account: AccountId,
        after: AccountId,
    ) -> Result<ConversationInfo, ReadError> {
        let head = self.end();
        let title = self.row.title_for(&self.member);
        let (member_count, members) = if self.member.is_member() {
            (self.row.member_count, read::members(store, partition, id, after, MEMBERS_PAGE)?)
        } else {
            (0, vec![(account, self.member)])
        };
        let members = members.into_iter().map(|(account, row)| MemberInfo { account, role: row.role }).collect();
        Ok(ConversationInfo { conversation: id, kind: self.row.kind, title, head, member_count, members })
    }

    /// Returns the id of the last change without an event that concerns this account.
    pub fn changed(&self) -> MessageId {
        if self.member.is_member() { self.member.changed.max(self.row.changed) } else { self.member.changed }
    }

    /// Returns the id of the last event or change of state that concerns this account.
    pub fn newest(
        &self,
        store: &impl StateRead,
        partition: PartitionId,
        id: ConversationId,
    ) -> Result<MessageId, ReadError> {
        let head = self.end();
        let last = match (head != self.row.head).then(|| read::event(store, partition, id, head)).transpose()?.flatten()
        {
            // The account has left, and the log has newer events that it may not see.
            Some(event) => read::EventPrefix::of(&event.body)?.message_id,
            None if head == Seq(0) => MessageId(0),
            None => self.row.last_message_id,
        };
        Ok(last.max(self.changed()))
    }
}
