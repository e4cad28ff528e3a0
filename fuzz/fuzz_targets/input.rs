//! Reads any bytes as a text file, a certificate, a key, a form, a date, a size and a duration.
#![no_main]

// The checks are shared with the tests of `rove_input`. They also need `jiff`.
#[path = "../../server/input/tests/input/invariants.rs"]
mod invariants;

libfuzzer_sys::fuzz_target!(|data: &[u8]| invariants::check(data));
