//! Changes the inputs and the stored keys of end-to-end encryption.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    rove_fuzz::encryption::check(data);
});
