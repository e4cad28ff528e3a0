//! Asks the cluster of a token for a [`Welcome`].

use std::net::SocketAddr;
use std::time::{Duration, SystemTime};

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use rove_core::cluster::formation::StoreId;
use rove_core::directory::invitations::ClaimError;
use rove_core::versioned;
use rove_server_node::interconnect::{DialError, JoinConnection};

use super::{Answer, Request, Token, VERSION, Welcome};

/// Limit of the IP addresses of one name that are tried.
const ADDRESSES_OF_A_NAME: usize = 8;
/// How often a silent address is dialled, for 3 s each: enough for a node that restarts.
const DIALS: usize = 3;

#[derive(Debug, thiserror::Error)]
pub enum AskError {
    #[error("{0}")]
    Refused(String),
    #[error("no node has accepted the token:\n  {}", .reasons.join("\n  "))]
    Failed {
        /// One for each address.
        reasons: Vec<String>,
        /// Whether a node may have given the token to this data directory all the same.
        may_be_claimed: bool,
    },
}

/// Claims the token for the data directory `store`, whose node will listen at `address`. Dials all
/// nodes at once, and asks them one after the other until one decides.
pub async fn ask(token: &Token, store: StoreId, address: &str) -> Result<Welcome, AskError> {
    let request = versioned::encode(VERSION, &Request { secret: token.secret, store, address: address.to_owned() });
    let mut reasons = Vec::new();
    let mut may_be_claimed = false;
    let mut left = resolve(&token.addresses, &mut reasons).await;
    while let Some((name, connection)) = dial_any(token, &mut left, &mut reasons).await {
        let reason = match connection.ask(request.clone().into()).await.map(|bytes| versioned::decode(VERSION, &bytes))
        {
            Ok(Ok(Answer::Welcome(welcome))) => return Ok(welcome),
            Ok(Ok(Answer::Refused(reason))) => return Err(AskError::Refused(reason)),
            Ok(Ok(Answer::Unknown)) => {
                let age = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
                let is_old = age > Duration::from_millis(token.expires_ms);
                let error = if is_old { ClaimError::Expired } else { ClaimError::Unknown };
                return Err(AskError::Refused(super::inviter::with_advice(&error)));
            }
            Ok(Ok(Answer::Unavailable(reason))) => reason,
            Ok(Err(_)) => "the node is starting, or runs another version".to_owned(),
            Err(error) => format!("the answer is missing: {error}"),
        };
        reasons.push(format!("{name}: {reason}"));
        may_be_claimed = true;
    }
    Err(AskError::Failed { reasons, may_be_claimed })
}

async fn resolve<'a>(names: &'a [String], reasons: &mut Vec<String>) -> Vec<(&'a str, SocketAddr)> {
    let found = futures::future::join_all(names.iter().map(tokio::net::lookup_host)).await;
    let mut addresses = Vec::new();
    for (name, found) in names.iter().zip(found) {
        match found {
            Ok(found) => {
                let tried = rove_push::alternate_families(found).take(ADDRESSES_OF_A_NAME);
                addresses.extend(tried.map(|address| (name.as_str(), address)));
            }
            Err(error) => reasons.push(format!("{name}: {error}; --address names another one")),
        }
    }
    addresses
}

/// Returns the first connection that succeeds. Removes its address from `left`, and those that have
/// failed until then.
async fn dial_any<'a>(
    token: &Token,
    left: &mut Vec<(&'a str, SocketAddr)>,
    reasons: &mut Vec<String>,
) -> Option<(&'a str, JoinConnection)> {
    let dial = async |target: (&'a str, SocketAddr)| {
        let mut dialled = Err(DialError::NoAnswer);
        for _ in 0..DIALS {
            if matches!(dialled, Err(DialError::NoAnswer)) {
                dialled = JoinConnection::dial(target.1, token.authority).await;
            }
        }
        (target, dialled)
    };
    let mut dials: FuturesUnordered<_> = left.iter().copied().map(dial).collect();
    while let Some(((name, address), dialled)) = dials.next().await {
        left.retain(|other| other.1 != address);
        match dialled {
            Ok(connection) => return Some((name, connection)),
            Err(error) if name == address.to_string() => reasons.push(format!("{name}: {error}")),
            Err(error) => reasons.push(format!("{name} ({}): {error}", address.ip())),
        }
    }
    None
}
