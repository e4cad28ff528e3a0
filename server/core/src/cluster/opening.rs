//! Decides when a node opens for clients.
//!
//! A new cluster has the [first](crate::apply_version::FIRST) apply version, and the data of an
//! earlier release has the version of that release. The log raises it when all members have
//! reported a higher one. A node serves nobody until [`FIRST_SERVED`] is in force, so the code
//! outside apply need not know any earlier version. A later raise never interrupts the service.

use crate::apply_version::ApplyVersions;

/// The lowest apply version with which a node serves clients: that of release 0.1.2.
pub const FIRST_SERVED: u16 = 11;

/// Returns the apply version for which a binary waits. Tests build binaries that end below
/// [`FIRST_SERVED`], and these wait for their highest version.
pub fn awaited_version(applies: ApplyVersions) -> u16 {
    FIRST_SERVED.min(applies.highest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_release_waits_for_no_later_version() {
        let awaited = |highest| awaited_version(ApplyVersions { lowest: 1, highest });
        assert_eq!([9, 11, 12].map(awaited), [9, 11, 11]);
    }
}
