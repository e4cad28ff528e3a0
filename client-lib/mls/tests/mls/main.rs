//! Tests of `OpenMls` through the trait `Mls`.

#![allow(clippy::unwrap_used, clippy::expect_used)]

mod device;
mod forged;
mod groups;
mod invalid;
mod secrecy;
mod sizes;
mod stored;
mod vectors;
