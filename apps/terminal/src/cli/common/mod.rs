//! The shared parts of the commands: the profile, errors, output, questions and waiting.

pub mod data;
pub mod error;
pub mod group_names;
pub mod key_warning;
pub mod loss;
pub mod meter;
pub mod names;
pub mod output;
pub mod password;
pub mod person;
pub mod profile;
pub mod proxy;
pub mod question;
pub mod target;
pub mod undone_blocks;
pub mod unsent;
pub mod waiting;
pub mod warnings;
