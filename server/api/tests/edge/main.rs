//! Tests the edge with raw `rove/1` frames: one file for each kind of stream.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test")]

mod consent;
mod control;
mod conversation;
mod datagrams;
mod deliveries;
mod early;
mod fetch;
mod files;
mod find_people;
mod first_flight;
mod groups;
mod inbox;
mod keys;
mod profiles;
mod quotas;
mod stall;
mod support;
