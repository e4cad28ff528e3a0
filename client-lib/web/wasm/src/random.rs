//! The random numbers of OpenMLS. getrandom gets them from `crypto.getRandomValues`, which
//! `web/src/engine.ts` supplies.

#![allow(unsafe_code, reason = "the host writes into a buffer, and getrandom finds its backend by a fixed name")]

#[cfg(not(getrandom_backend = "custom"))]
compile_error!("pass `--config client-lib/web/wasm/encryption.toml` to cargo, and do not set RUSTFLAGS");

// This dependency only sets a feature.
use openmls as _;

#[link(wasm_import_module = "rove")]
unsafe extern "C" {
    /// Fills all bytes. If it cannot, it throws, and the engine stops.
    #[link_name = "random"]
    fn host_random(start: *mut u8, length: usize);
}

/// The backend of getrandom.
#[unsafe(no_mangle)]
#[allow(clippy::unnecessary_wraps, reason = "getrandom declares the signature")]
unsafe extern "Rust" fn __getrandom_v03_custom(start: *mut u8, length: usize) -> Result<(), getrandom::Error> {
    // SAFETY: getrandom passes a buffer that is valid for writes.
    unsafe { host_random(start, length) };
    Ok(())
}
