//! What the tests and the benchmarks share. It depends on no other crate of Rove, so the
//! benchmarks build without the server's libraries.

pub mod random;
pub mod relay;
pub mod server;
