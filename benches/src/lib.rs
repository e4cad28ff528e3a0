//! Tools for measurements, and a load generator for a real Rove server.
//!
//! A measurement uses them in this order:
//!
//! 1. A [`Plan`] computes when each piece of work is due, and a [`Schedule`] waits for these times.
//!    A [`Span`] is the part of the run that is measured.
//! 2. A [`Histogram`] records how long each piece took.
//! 3. A [`Meter`] measures the elapsed time, and the CPU time and memory of the servers.
//! 4. A [`Report`] prints the results, with the [`Machine`] they were measured on. It also writes
//!    them as JSON.
//!
//! These modules do not depend on Rove, so that other systems can be measured in the same way:
//! depend on this crate with `default-features = false`. Two features add the rest:
//!
//! - The feature `load` adds the modules `load`, with the sessions and servers of `rove-bench`
//!   (`src/bin/`), and `sample`, with its messages.
//! - The feature `work` adds the module `work`, with single pieces of the cores' work.
//!   `rove-instructions` counts their costs.

// Counts are converted to rates and times. The digits that a float drops are below the measurement
// error.
#![allow(clippy::cast_precision_loss)]

mod histogram;
#[cfg(feature = "load")]
pub mod load;
mod machine;
mod meter;
pub mod process;
mod progress;
mod report;
#[cfg(feature = "sample")]
pub mod sample;
mod schedule;
mod threads;
mod timer;
#[cfg(feature = "work")]
pub mod work;

pub use histogram::{Histogram, digits, median, milliseconds};
pub use machine::{Machine, Others, Watch, rounded};
pub use meter::{Meter, Usage};
pub use progress::{Progress, say};
pub use report::Report;
pub use schedule::{Due, Plan, Schedule, Span};
pub use threads::{ThreadUsage, Threads};
