//! What differs between the two builds of the wasm.
//!
//! The small one has no MLS. It stores encrypted events unopened and moves on, which is right only
//! while the device has no keys. So it refuses a store with keys, and each call that needs some.
//! TypeScript then replaces it with the build that has the feature `encryption`.

use rove_client_core::client::{Client as Core, Options};
use rove_client_core::encryption::EncryptionStatus;
use rove_client_core::storage::store::Loaded;
use rove_protocol::registry::ErrorCode;

use crate::failure::{Failure, Result};

/// Unlike the core's `IS_BUILT`, this is false in the tests of the workspace.
pub(crate) const HAS_ENCRYPTION: bool = cfg!(feature = "encryption");

/// Begins each call that `client-lib/sdk` marks with `mls`. The compiler removes what follows from
/// the small build.
#[allow(clippy::inline_always, reason = "the caller must see that the result is constant")]
#[inline(always)]
pub(crate) fn check() -> Result<()> {
    if HAS_ENCRYPTION { Ok(()) } else { Err(missing()) }
}

/// `web/src/caller.ts` handles this kind, so no app sees it.
fn missing() -> Failure {
    Failure::new("needsEncryption", ErrorCode::Unsupported, "the wasm with encryption is not loaded".to_owned(), 0)
}

#[cfg(feature = "encryption")]
pub(crate) fn new_core(options: Options, loaded: Loaded) -> Result<Core> {
    let rules = rove_client_core::encryption::Rules::default();
    Ok(Core::with_encryption(options, loaded, Box::new(rove_mls::OpenMls::new()), rules)?)
}

#[cfg(not(feature = "encryption"))]
pub(crate) fn new_core(options: Options, loaded: Loaded) -> Result<Core> {
    if !loaded.keys.is_empty() {
        return Err(rove_client_core::encryption::unsupported_store().into());
    }
    Ok(Core::new(options, loaded))
}

/// Returns the status without asking the server. An app always has encryption, loaded or not.
pub(crate) fn status(core: &Core) -> EncryptionStatus {
    if HAS_ENCRYPTION { core.encryption_status() } else { EncryptionStatus::Off }
}
