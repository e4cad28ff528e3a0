//! Simulates a cluster in one thread, with faults, and checks that its invariants hold.
//!
//! The simulation runs the production core of nodes and clients. It is deterministic: the same
//! options give the same run, event by event. Virtual time jumps from one event to the next, so
//! hours of faults take seconds.
//!
//! - [`world`] connects the parts: [`node`]s with a [`disk`] and a state store each, the
//!   [`network`] between them, and [`client`]s.
//! - [`faults`] lists what can go wrong, and [`nemesis`] chooses the next fault. Safety is checked
//!   during the whole run. At the end all faults heal, and liveness is checked too.
//! - A [`journal`] records what happened. The [`checker`] examines it with the [`invariants`]. They
//!   do not depend on the simulation: the tests with real nodes use them too.
//! - [`bugs`] are planted to test the checker.
//! - [`actions`] lists what the client cores do, to compare two builds.
//! - [`batch`] runs many seeds and shrinks a run that fails.
//! - [`encrypted`] is a second world for end-to-end encryption, with the same nodes.
//! - [`dishonest`] is a third world, whose server lies. [`report`] has the results of these two.

pub mod actions;
pub mod batch;
pub mod bugs;
pub mod checker;
pub mod client;
mod device;
pub mod dishonest;
pub mod disk;
pub mod encrypted;
pub mod faults;
pub mod invariants;
pub mod journal;
pub mod kinds;
pub mod nemesis;
pub mod network;
pub mod node;
pub mod options;
pub mod queue;
pub mod report;
pub mod rng;
mod sums;
pub mod wire;
pub mod world;
