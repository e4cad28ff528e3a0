//! Tests of the state machine. They read like a story: alice, bob and carol post, join and leave.

#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_possible_wrap,
    clippy::cast_sign_loss,
    clippy::type_complexity,
    reason = "the numbers in tests are small"
)]

mod app;
mod audit;
mod closed;
mod commits;
mod consent;
mod content;
mod counts;
mod deletion;
mod encryption;
mod erasing;
mod fences;
mod files;
mod freeing;
mod gates;
mod groups;
mod growth;
mod import;
mod journal;
mod marks;
mod model;
mod newcomers;
mod posting;
mod reading;
mod receipts;
mod retention;
mod retracting;
mod search;
mod settings;
pub(crate) mod support;
mod threads;
mod unread;
mod vaults;
