//! Describes how releases of the program differ where nodes of both can be in one cluster.

use rove_core::apply_version::ApplyVersions;

/// A release of the program. Tests build programs of other releases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Release {
    /// The version, for people; at most 64 bytes.
    pub version: &'static str,
    /// The short hash of the commit. `main.rs` sets it.
    pub commit: &'static str,
    /// The apply versions that this release supports.
    pub applies: ApplyVersions,
    /// The lowest and the highest version of the protocol between nodes that it supports.
    pub speaks: (u32, u32),
}

impl Release {
    pub const THIS: Self = Self {
        version: env!("CARGO_PKG_VERSION"),
        commit: "unknown",
        applies: ApplyVersions::THIS,
        speaks: rove_server_node::interconnect::VERSIONS,
    };
}
