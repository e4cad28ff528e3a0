//! Describes why two nodes have no connection, and logs each reason once.

use std::collections::HashSet;
use std::net::IpAddr;

use parking_lot::Mutex;
use quinn::{ConnectionError, TransportErrorCode};
use rove_protocol::ids::NodeId;

use super::NotAllowed;
use super::io::LinkError;
use super::pki::node_name;
use super::registry::{CloseCode, REASON_BYTES};

/// Limit of remembered reasons. When it is reached, all are forgotten and may be logged again, so
/// that a port scan cannot fill the memory.
const REMEMBERED: usize = 256;

/// The reason why a connection is refused after `Hello`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Refusal {
    #[error(
        "the other node is in cluster {theirs:?}, not {ours:?}; check cluster.name and \
         cluster.peers on both"
    )]
    OtherCluster { theirs: String, ours: String },
    #[error(
        "the other node claims to be node {claimed}, but its certificate is not that of node \
         {claimed} (expected the name {}); check node_id and cluster.certificate there, or make a \
         certificate with `rove-server pki node --node {claimed}`",
        node_name(cluster, *claimed)
    )]
    OtherNode { claimed: NodeId, cluster: String },
    #[error(
        "node {0} is not among the cluster.peers of this node; add it there, or remove this node \
         from the cluster.peers of node {0}"
    )]
    UnknownNode(NodeId),
    #[error("two nodes have the id {0}; give each node its own node_id and certificate")]
    OwnId(NodeId),
    #[error(
        "the nodes have no protocol version in common: one speaks {} to {}, the other {} to {}; \
         upgrade the older node by one release at a time",
        theirs.0,
        theirs.1,
        ours.0,
        ours.1
    )]
    Versions { theirs: (u32, u32), ours: (u32, u32) },
    #[error(transparent)]
    NotAllowed(#[from] NotAllowed),
    #[error("refused for a few seconds after a protocol violation; see the logs of both nodes")]
    Resting,
    #[error("another connection between the two nodes is kept")]
    Duplicate,
}

impl Refusal {
    pub(super) fn code(&self) -> CloseCode {
        match self {
            Self::OtherCluster { .. } => CloseCode::OTHER_CLUSTER,
            Self::OtherNode { .. } => CloseCode::OTHER_NODE,
            Self::UnknownNode(_) => CloseCode::UNKNOWN_NODE,
            Self::OwnId(_) => CloseCode::OWN_ID,
            Self::Versions { .. } => CloseCode::VERSIONS,
            Self::NotAllowed(refused) if refused.removed => CloseCode::REMOVED,
            Self::NotAllowed(refused) if refused.invited => CloseCode::INVITED,
            Self::NotAllowed(_) => CloseCode::NOT_ALLOWED,
            Self::Resting => CloseCode::RESTING,
            Self::Duplicate => CloseCode::DUPLICATE,
        }
    }
}

/// Describes, for the log, why a connection failed.
#[derive(Debug)]
pub(super) struct Failure {
    /// Identifies the kind of failure. Each kind is logged once.
    pub(super) kind: u64,
    pub(super) text: String,
    /// Whether an operator must act.
    pub(super) alarming: bool,
}

impl From<&Refusal> for Failure {
    fn from(refusal: &Refusal) -> Self {
        Self {
            kind: u64::from(refusal.code().0),
            text: refusal.to_string(),
            alarming: !matches!(refusal.code(), CloseCode::DUPLICATE | CloseCode::RESTING | CloseCode::INVITED),
        }
    }
}

impl From<&LinkError> for Failure {
    fn from(error: &LinkError) -> Self {
        match error {
            LinkError::Lost(error) => Self::from(error),
            error => {
                let kind = 0x1_0000 + u64::from(error.close_code().0);
                Self { kind, text: error.to_string(), alarming: error.is_violation() }
            }
        }
    }
}

/// Returns whether the other end does not know the authority of this node's certificate: the TLS
/// alerts 48 and 51.
pub(super) fn has_other_authority(error: &ConnectionError) -> bool {
    let alerts = [48, 51].map(TransportErrorCode::crypto);
    matches!(error, ConnectionError::ConnectionClosed(close) if alerts.contains(&close.error_code))
}

impl From<&ConnectionError> for Failure {
    fn from(error: &ConnectionError) -> Self {
        let quiet = |kind, text: String| Self { kind, text, alarming: false };
        let (code, ours, text) = match error {
            ConnectionError::ConnectionClosed(close) if close.error_code == TransportErrorCode::CONNECTION_REFUSED => {
                return quiet(0x3_0002, "it accepts no connections now, probably because it stops".to_owned());
            }
            // During a handshake, QUIC replaces the code and reason of a close with this code.
            ConnectionError::ConnectionClosed(close) if close.error_code == TransportErrorCode::APPLICATION_ERROR => {
                return quiet(0x3_0003, "it gave up during the handshake".to_owned());
            }
            ConnectionError::ApplicationClosed(close) => {
                let code = CloseCode(u32::try_from(close.error_code.into_inner()).unwrap_or(u32::MAX));
                let reason = printable(&close.reason);
                let reported = if reason.is_empty() { code.to_string() } else { reason };
                let alarming = !matches!(
                    code,
                    CloseCode::LEAVING
                        | CloseCode::DUPLICATE
                        | CloseCode::RESTING
                        | CloseCode::BROKEN
                        | CloseCode::INVITED
                );
                return Self { kind: 0x2_0000 + u64::from(code.0), text: format!("it reports: {reported}"), alarming };
            }
            // This node found the error.
            ConnectionError::TransportError(error) => (u64::from(error.code), false, error.to_string()),
            // The other node found the error.
            ConnectionError::ConnectionClosed(close) => (u64::from(close.error_code), true, close.to_string()),
            ConnectionError::TimedOut => return quiet(0x3_0000, "it did not answer in time".to_owned()),
            error => return quiet(0x3_0001, error.to_string()),
        };
        let whose = if ours { "this node's certificate" } else { "its certificate" };
        // TLS alerts (RFC 8446, section 6.2), as QUIC carries them (RFC 9001, section 4.8).
        let explained = match code.wrapping_sub(0x100) {
            42 | 43 | 46 => format!(
                "{whose} does not belong to the node that was dialled, or is not for this use \
                 ({text}); check cluster.name, the node ids and addresses in cluster.peers, or make \
                 a new certificate with `rove-server pki node`"
            ),
            45 => format!(
                "{whose} has expired or is not valid yet ({text}); check the clocks, or replace it \
                 with a new one from `rove-server pki node`, which a running node loads by itself"
            ),
            48 | 51 => format!(
                "{whose} was not issued by the cluster's authority ({text}); all nodes need the \
                 same cluster.ca, and certificates made with it by `rove-server pki node`"
            ),
            116 => "it has no certificate; is it a client on the wrong port?".to_owned(),
            120 => "it does not speak rove-cluster/1; check the cluster port".to_owned(),
            _ => text,
        };
        Self { kind: 0x4_0000 + code + if ours { 0x1_0000 } else { 0 }, text: explained, alarming: true }
    }
}

/// Returns text from another node in a form that is safe in a log line.
fn printable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(&bytes[..bytes.len().min(REASON_BYTES)]);
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).collect()
}

/// The other end of a failed connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum FailureSource {
    /// A peer that this node dialled, or whose certificate proved its identity.
    Peer(NodeId),
    /// An unidentified node or client at this address.
    Address(IpAddr),
}

#[derive(Debug, Default)]
pub(super) struct FailureLog {
    logged: Mutex<HashSet<(FailureSource, u64)>>,
}

impl FailureLog {
    /// Returns whether this kind of failure is new since the last call of [`FailureLog::settled`].
    pub(super) fn is_news(&self, source: FailureSource, kind: u64) -> bool {
        let mut logged = self.logged.lock();
        if logged.len() >= REMEMBERED {
            logged.clear();
        }
        logged.insert((source, kind))
    }

    /// Forgets the failures of a peer whose connection was stable.
    pub(super) fn settled(&self, source: FailureSource) {
        self.logged.lock().retain(|(of, _)| *of != source);
    }

    /// Logs a failure once, as a warning if an operator must act.
    pub(super) fn log(&self, source: FailureSource, failure: &Failure) {
        if !self.is_news(source, failure.kind) {
            return;
        }
        let reason = &failure.text;
        match (source, failure.alarming) {
            (FailureSource::Peer(node), true) => tracing::warn!(%node, "no connection with node {node}: {reason}"),
            (FailureSource::Address(from), true) => {
                tracing::warn!(%from, "a connection from {from} was refused: {reason}");
            }
            (FailureSource::Peer(node), false) => tracing::info!(%node, "no connection with node {node}: {reason}"),
            (FailureSource::Address(from), false) => {
                tracing::debug!(%from, "a connection from {from} failed: {reason}");
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_reason_is_new_once_for_each_peer_until_it_connects() {
        let failures = FailureLog::default();
        let one = FailureSource::Peer(NodeId(1));
        let two = FailureSource::Peer(NodeId(2));
        assert!(failures.is_news(one, 5));
        assert!(!failures.is_news(one, 5));
        assert!(failures.is_news(one, 6) && failures.is_news(two, 5));
        failures.settled(one);
        assert!(failures.is_news(one, 5) && !failures.is_news(two, 5));
    }

    #[test]
    fn the_number_of_remembered_reasons_is_limited() {
        let failures = FailureLog::default();
        for kind in 0..10 * REMEMBERED as u64 {
            failures.is_news(FailureSource::Address(IpAddr::from([10, 0, 0, 1])), kind);
        }
        assert!(failures.logged.lock().len() <= REMEMBERED);
    }

    #[test]
    fn refusals_say_what_to_do() {
        let versions = Refusal::Versions { theirs: (1, 2), ours: (3, 4) }.to_string();
        assert!(versions.contains("1 to 2") && versions.contains("3 to 4") && versions.contains("upgrade"));
        let node = Refusal::OtherNode { claimed: NodeId(2), cluster: "chat".to_owned() }.to_string();
        assert!(node.contains("node-2.chat.rove") && node.contains("pki node --node 2"), "{node}");
    }

    #[test]
    fn control_characters_from_other_nodes_are_not_logged() {
        assert_eq!(printable(b"a\nb\x1b[31m"), "a b [31m");
    }
}
