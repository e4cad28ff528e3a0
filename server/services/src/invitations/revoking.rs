//! Lists and revokes the tokens that can still bring a node into the cluster.

use rove_core::directory::invitations::OpenInvitation;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use super::Token;
use super::inviter::{DECIDED_WITHIN, InviteRefused, Inviter, PAUSE};

/// A token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenToken {
    pub id: String,
    pub expires_ms: u64,
    pub replaces: Option<u64>,
    /// The node that has got the keys with it, but has not started yet.
    pub used_by: Option<u64>,
}

/// The answer to `GET` and `DELETE /v1/cluster/invitations`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenTokens {
    pub tokens: Vec<OpenToken>,
}

fn describe(open: &[OpenInvitation]) -> OpenTokens {
    let token = |open: &OpenInvitation| OpenToken {
        id: Token::id_of(&open.secret),
        expires_ms: open.expires_ms,
        replaces: open.replaces.map(|node| node.0),
        used_by: open.used_by.map(|node| node.0),
    };
    OpenTokens { tokens: open.iter().map(token).collect() }
}

impl Inviter {
    pub async fn list(&self) -> Result<OpenTokens, InviteRefused> {
        let (invitations, map) = self.read().await.ok_or(InviteRefused::Directory)?;
        Ok(describe(&invitations.open(&map, self.nodes.node().now_ms())))
    }

    /// Revokes the token with this id, or all. Returns those that were open.
    pub async fn revoke(&self, id: Option<&str>) -> Result<OpenTokens, InviteRefused> {
        let attempts = async {
            let mut revoked = OpenTokens::default();
            loop {
                if let Some((invitations, map)) = self.read().await {
                    let mut open = invitations.open(&map, self.nodes.node().now_ms());
                    open.retain(|open| id.is_none_or(|id| Token::id_of(&open.secret) == id));
                    // An earlier attempt with an unknown outcome may have revoked them.
                    if open.is_empty() {
                        return revoked;
                    }
                    revoked = describe(&open);
                    let secrets: Vec<_> = open.iter().map(|open| open.secret).collect();
                    if self.propose(invitations.revoke(&secrets)).await == Ok(true) {
                        return revoked;
                    }
                }
                sleep(PAUSE).await;
            }
        };
        timeout(DECIDED_WITHIN, attempts).await.map_err(|_| InviteRefused::Directory)
    }
}
