//! Removes the location from videos and pictures.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| rove_fuzz::location::check(data));
