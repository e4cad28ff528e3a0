//! MLS
