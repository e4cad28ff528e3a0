//! Runs of the simulators, in one program, so that the cores are linked once.

mod batch;
mod dishonest;
mod encrypted;
mod journals;
mod planted_bugs;
