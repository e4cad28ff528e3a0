//! Reports panics, and reads the message of a caught one.

use std::any::Any;
use std::backtrace::{Backtrace, BacktraceStatus};

use crate::streams;

/// Replaces the hook of the standard library, whose write to standard error can block for ever. The
/// thread would then never unwind, and the node would not learn that it must stop.
pub fn report_to_queue() {
    std::panic::set_hook(Box::new(|panic| {
        let thread = std::thread::current();
        let trace = Backtrace::capture();
        let trace = if trace.status() == BacktraceStatus::Captured { format!("\n{trace}") } else { String::new() };
        crate::output::say(&format!("thread '{}' {panic}{trace}", thread.name().unwrap_or("<unnamed>")));
        // The process may end without another flush: after a panic in `main`, or in a `drop`.
        streams::flush();
    }));
}

pub(crate) fn panic_text(panic: &(dyn Any + Send)) -> String {
    if let Some(text) = panic.downcast_ref::<&str>() {
        (*text).to_owned()
    } else if let Some(text) = panic.downcast_ref::<String>() {
        text.clone()
    } else {
        "(no message)".to_owned()
    }
}
