//! Tools for measurements, and a load generator for a real Rove server.
//!
//! A measurement uses them in this order:
//!
//! 1. A [`Plan`] computes when each piece of work is due, and a [`Schedule`] waits for these times.
//!    A [`Span`] is the part of the run that is measured.
//! 2. A [`Histogram`] records how long each piece took.
//! 3. A [`Meter`] measures the elapsed time, and the CPU time and memory of the servers.
//! 4. A [`Report`] prints the results, with the [`Machine`] they were measured on. It also writes
//!    them as JSON and as a picture.
//!
//! These modules do not depend on Rove, so that other systems can be measured in the same way:
//! depend on this crate with `default-features = false`. Two features add the rest:
//!
//! - The feature `load` adds the modules `load`, with the sessions and servers of `rove-bench`
//!   (`src/bin/`), and `sample`, with its messages.
//! - The feature `work` adds the module `work`, with single pieces of the server's work. The micro
//!   benchmarks in `micro/` measure their time, and `rove-instructions` counts their instructions.
//!
//! ```no_run
//! # async fn run(server: u32) -> std::io::Result<()> {
//! use std::time::{Duration, Instant};
//! use rove_benches::{Histogram, Machine, Meter, Output, Report, Schedule, Span};
//!
//! let (rate, start) = (1_000.0, Instant::now());
//! let span = Span::new(start, Duration::from_secs(2), Duration::from_secs(10));
//! let mut schedule = Schedule::new(start, rate, span.count_from(start, rate))?;
//! let (mut times, mut meter) = (Histogram::new(), None);
//! while let Some(due) = schedule.next().await {
//!     if span.contains(due.at) && meter.is_none() {
//!         meter = Some(Meter::start(&[server])?);
//!     }
//!     // … the work …
//!     if span.contains(due.at) {
//!         times.record(due.at.elapsed());
//!     }
//! }
//! let usage = meter.ok_or_else(|| std::io::Error::other("nothing was measured"))?.stop()?;
//! Report::new("echo", "one connection")
//!     .times("echo", "echo", &times)
//!     .number("server CPU, s/100k", "cpu_s_per_100k", usage.cpu_per_100k(times.count()))
//!     .config("rate", rate)
//!     .version("server", "1.2.3")
//!     .machine(Machine::read(std::path::Path::new(".")))
//!     .others(usage.others)
//!     .emit(&Output { json: Some("echo.json".into()), svg: Some("echo.svg".into()) })
//! # }
//! ```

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
mod svg;
mod threads;
mod timer;
#[cfg(feature = "work")]
pub mod work;

pub use histogram::{Histogram, digits, milliseconds};
pub use machine::{Machine, Others, Watch, rounded};
pub use meter::{Meter, Usage};
pub use progress::{Progress, say};
pub use report::{Output, Report};
pub use schedule::{Arrivals, Due, Plan, Schedule, Span};
pub use svg::{Bar, Series};
pub use threads::{ThreadUsage, Threads};
