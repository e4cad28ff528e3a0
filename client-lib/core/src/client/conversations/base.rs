//! The two lower layers.

use super::exchange::Exchange;
use super::table::Table;

/// What a feature works with, besides its own state.
#[derive(Debug, Default)]
pub(crate) struct Base {
    pub(crate) table: Table,
    pub(crate) exchange: Exchange,
}
