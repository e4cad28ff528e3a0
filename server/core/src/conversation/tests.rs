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
mod content;
mod encryption;
mod erasure;
mod fences;
mod files;
mod freeing;
mod gates;
mod growth;
mod import;
mod membership;
mod model;
mod oversight;
mod posting;
mod reading;
mod restored;
mod search;
pub(crate) mod support;
mod unread;
mod vaults;
