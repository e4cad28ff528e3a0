//! The invitations with which new nodes join a cluster.
//!
//! 1. An operator creates invitations, and gets a token with a secret for each.
//! 2. A new node *claims* one with the secret and the id of its empty data directory. It gets its
//!    number.
//! 3. When a node connects with this number and this directory, the cluster adds it.
//!
//! The directory stores the list, with digests in place of the secrets. Each change makes a new
//! version of the list, and the directory accepts one of two changes of the same version. So an
//! invitation is claimed once, and no number is given twice.

#[cfg(test)]
mod tests;

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use crate::cluster::formation::StoreId;
use crate::cluster::membership::{ChangeError, MEMBERS, MemberMap, NODES, SPREAD_MEMBERS, Standing};
use crate::directory::{DAY_MS, Digest};
use crate::versioned::{self, VersionedError};

/// Limit of invitations in the list, used and expired ones included: about 4 kB in the log.
pub const INVITATIONS: usize = 64;
/// How long a claim holds after its token has expired. A week: a machine that is prepared on Friday
/// may start on Monday.
pub const CLAIM_MS: u64 = 7 * DAY_MS;

const VERSION: u8 = 1;
/// The expiry of a revoked invitation. So a node of 0.1.2 refuses it too.
const REVOKED: u64 = 0;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitations {
    /// 0 for the empty list of a new cluster. Each change adds 1.
    version: u64,
    /// The oldest first.
    list: Vec<Invitation>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Invitation {
    secret: Digest,
    expires_ms: u64,
    /// The member to replace, and its number of rebuilds. The invitation ends when that changes, so
    /// it cannot replace the replacement.
    replaces: Option<(NodeId, u32)>,
    claim: Option<(NodeId, StoreId)>,
}

/// An invitation that can still bring a node into the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OpenInvitation {
    pub secret: Digest,
    pub expires_ms: u64,
    pub replaces: Option<NodeId>,
    /// The node that has the keys, but has not started yet.
    pub used_by: Option<NodeId>,
}

/// The reason why invitations cannot be created.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InviteError {
    #[error("invite at least one node")]
    None,
    #[error(
        "a cluster has at most {MEMBERS} nodes, or {SPREAD_MEMBERS} after `rove-server cluster spread`, \
         and this one has {members}: invite fewer"
    )]
    Full { members: usize },
    #[error("one token replaces a node; leave out the number of tokens")]
    Several,
    #[error("the cluster has {INVITATIONS} open invitations, the maximum; use them, or wait until they expire")]
    TooMany,
    #[error("node {0} is not a member of the cluster; to add a new node, leave out --replace")]
    NotMember(NodeId),
    #[error(transparent)]
    Map(#[from] ChangeError),
}

/// The reason why a token is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    #[error("the cluster does not know this token")]
    Unknown,
    #[error("the token has expired")]
    Expired,
    #[error("the token was revoked")]
    Revoked,
    #[error("the token was already used, by node {0}")]
    Used(NodeId),
    #[error("the token was made to replace node {0}, which has been replaced or removed since")]
    Obsolete(NodeId),
    #[error(transparent)]
    Map(#[from] ChangeError),
}

impl Invitation {
    /// Returns whether the cluster still has the place that the invitation is for.
    fn has_place(&self, map: &MemberMap) -> bool {
        match (self.replaces, self.claim) {
            (Some((node, rebuild)), _) => {
                map.present(node).is_some_and(|old| old.rebuild == rebuild && old.standing == Standing::Member)
            }
            (None, Some((node, _))) => !map.nodes.contains_key(&node),
            (None, None) => true,
        }
    }

    /// Returns whether the invitation can still bring a node into the cluster.
    fn is_open(&self, map: &MemberMap, now_ms: u64) -> bool {
        let longer = if self.claim.is_some() { CLAIM_MS } else { 0 };
        self.has_place(map) && self.expires_ms != REVOKED && now_ms < self.expires_ms.saturating_add(longer)
    }
}

impl Invitations {
    pub fn encode(&self) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, VersionedError> {
        versioned::decode(VERSION, bytes)
    }

    /// Returns whether this list may replace `before`, the current list of the directory.
    pub fn may_follow(&self, before: &Self) -> bool {
        self.version == before.version + 1 && self.list.len() <= INVITATIONS
    }

    pub fn contains(&self, secret: &Digest) -> bool {
        self.list.iter().any(|invitation| invitation.secret == *secret)
    }

    /// Returns the list with an invitation for each of `secrets`. Invitations that are no longer
    /// open stay as long as there is room, so that their tokens are refused with the right reason.
    pub fn invite(
        &self,
        secrets: &[Digest],
        replaces: Option<NodeId>,
        expires_ms: u64,
        map: &MemberMap,
        now_ms: u64,
    ) -> Result<Self, InviteError> {
        let members = map.members().count();
        let replaces = match replaces {
            _ if secrets.is_empty() => return Err(InviteError::None),
            None if members + secrets.len() > map.most_members() => return Err(InviteError::Full { members }),
            None => None,
            Some(_) if secrets.len() > 1 => return Err(InviteError::Several),
            Some(node) => match map.present(node).ok_or(InviteError::NotMember(node))? {
                old if old.standing == Standing::Member => Some((node, old.rebuild)),
                _ => return Err(ChangeError::Leaving(node).into()),
            },
        };
        let mut list = self.list.clone();
        while list.len() + secrets.len() > INVITATIONS {
            let closed = list.iter().position(|invitation| !invitation.is_open(map, now_ms));
            list.remove(closed.ok_or(InviteError::TooMany)?);
        }
        list.extend(secrets.iter().map(|&secret| Invitation { secret, expires_ms, replaces, claim: None }));
        Ok(Self { version: self.version + 1, list })
    }

    /// Gives an invitation to the data directory `store`. Returns the number of the node, and the
    /// new list. A repeat gets the same number and no new list, until the node has joined.
    pub fn claim(
        &self,
        secret: &Digest,
        store: StoreId,
        map: &MemberMap,
        now_ms: u64,
    ) -> Result<(NodeId, Option<Self>), ClaimError> {
        let position =
            self.list.iter().position(|invitation| invitation.secret == *secret).ok_or(ClaimError::Unknown)?;
        let invitation = self.list[position];
        let node = match (invitation.claim, invitation.replaces) {
            (Some((node, owner)), _) if owner != store || !invitation.has_place(map) => {
                return Err(ClaimError::Used(node));
            }
            (None, Some((node, _))) if !invitation.has_place(map) => return Err(ClaimError::Obsolete(node)),
            _ if invitation.expires_ms == REVOKED => return Err(ClaimError::Revoked),
            _ if !invitation.is_open(map, now_ms) => return Err(ClaimError::Expired),
            (Some((node, _)), _) => return Ok((node, None)),
            (None, Some((node, _))) => node,
            (None, None) => self.next_number(map)?,
        };
        let mut next = Self { version: self.version + 1, list: self.list.clone() };
        next.list[position].claim = Some((node, store));
        Ok((node, Some(next)))
    }

    pub fn open(&self, map: &MemberMap, now_ms: u64) -> Vec<OpenInvitation> {
        let describe = |invitation: &Invitation| OpenInvitation {
            secret: invitation.secret,
            expires_ms: invitation.expires_ms,
            replaces: invitation.replaces.map(|(node, _)| node),
            used_by: invitation.claim.map(|(node, _)| node),
        };
        self.list.iter().filter(|invitation| invitation.is_open(map, now_ms)).map(describe).collect()
    }

    /// Returns the list in which the invitations with these secrets admit no node.
    #[must_use]
    pub fn revoke(&self, secrets: &[Digest]) -> Self {
        let mut list = self.list.clone();
        for invitation in list.iter_mut().filter(|invitation| secrets.contains(&invitation.secret)) {
            invitation.expires_ms = REVOKED;
        }
        Self { version: self.version + 1, list }
    }

    fn next_number(&self, map: &MemberMap) -> Result<NodeId, ChangeError> {
        map.check_place()?;
        if map.nodes.len() >= NODES {
            return Err(ChangeError::NoNumber(NODES));
        }
        let claimed = self.list.iter().filter_map(|invitation| Some(invitation.claim?.0));
        let highest = map.nodes.keys().copied().chain(claimed).max();
        Ok(NodeId(highest.map_or(0, |node| node.0) + 1))
    }

    /// Returns whether the cluster is to admit `node` with the empty data directory `store`.
    pub fn admits(&self, node: NodeId, store: StoreId, map: &MemberMap, now_ms: u64) -> bool {
        self.list.iter().any(|invitation| invitation.claim == Some((node, store)) && invitation.is_open(map, now_ms))
    }
}
