//! The records of the audit log. The order of variants and fields is the format on disk.

use serde::{Deserialize, Serialize};

/// Each kind has its own queue and its own limit, so that a flood of one cannot displace another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AuditKind {
    Operator,
    Key,
    FailedLogIn,
}

impl AuditKind {
    pub const ALL: [Self; 3] = [Self::Operator, Self::Key, Self::FailedLogIn];

    pub const fn name(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Key => "key",
            Self::FailedLogIn => "failed-log-in",
        }
    }
}

/// One request, or a number of requests that a node could not record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct AuditRecord {
    /// When the request ended, in milliseconds of the Unix epoch.
    pub time_ms: u64,
    pub node: u64,
    /// `local` or `remote` for an operator, and otherwise the handle of a bot or an account.
    pub actor: Option<String>,
    /// The id of the key.
    pub key: Option<String>,
    pub address: Option<String>,
    /// The method and the route, such as `POST /v1/accounts/{handle}/suspend`.
    pub action: String,
    /// The parameters of the route, and other facts that name the object.
    pub details: std::collections::BTreeMap<String, String>,
    /// `None` if the caller hung up. The request may still have had its effect.
    pub status: Option<u16>,
    /// The number of records that are missing here, because the node's queue was full.
    pub dropped: u64,
}

/// Identifies a record, so that apply stores a repeat only once.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditId {
    /// Random for each start of a node.
    pub run: u64,
    /// Rises within a run.
    pub serial: u64,
}

/// The oldest records of one kind that a node has not seen applied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditBatch {
    pub kind: AuditKind,
    /// How many records of the kind stay. Apply must not read a limit of its node
    /// (decision "Closed apply").
    pub keep: u64,
    pub records: Vec<(AuditId, AuditRecord)>,
}
