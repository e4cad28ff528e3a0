//! Tests of `rove-bench` with real servers. They are one program, because each test program is
//! linked separately.

mod backend;
mod backup;
mod encryption;
mod path;
mod real_use;
mod recovery;
mod report;
mod signals;
mod spread;
