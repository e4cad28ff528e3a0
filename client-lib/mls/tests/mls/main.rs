//! Tests of `OpenMls` through the trait `Mls`.

#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../../src/crypto.rs"]
mod crypto;
mod device;
mod forged;
mod groups;
mod invalid;
mod provider;
mod secrecy;
mod sizes;
mod stored;
mod vectors;
