//! Decides which events a backend gets next, with a [`Cursor`] or by its [`Webhook`].
//!
//! Both read the [event tables](crate::conversation::event_table), and report a [`Gap`] before
//! they pass a lost event.

mod cursor;
mod gap;
mod pace;
#[cfg(test)]
mod tests;
mod webhook;

pub use cursor::{Cursor, Stale, Start};
pub use gap::{Gap, Reader};
pub use pace::{Answer, EventForm, Pace};
pub use webhook::{Due, Lag, Webhook};
