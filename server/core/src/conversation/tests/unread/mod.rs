//! Tests of read positions, mentions and threads.

mod counts;
mod marks;
mod receipts;
mod recount;
mod threads;
