//! The states of a replica with respect to its [history](crate::thin).

use std::fmt;

use serde::{Deserialize, Serialize};

/// How much of its partition's history a replica has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Holding {
    #[default]
    Whole,
    Thin,
    /// The replica copies the history. Until it has all, it acts like a thin one.
    Filling,
}

impl fmt::Display for Holding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Whole => "whole",
            Self::Thin => "thin",
            Self::Filling => "filling",
        })
    }
}
