//! Counts the UDP datagrams of many connections.

use std::sync::{Arc, Mutex, PoisonError};

/// The connections of one measurement. Lost ones stay, so that their datagrams still count. A
/// connection that its owner only drops stays open until the tally is dropped too.
#[derive(Debug, Clone, Default)]
pub struct Tally(Arc<Mutex<Vec<quinn::Connection>>>);

impl Tally {
    pub(super) fn add(&self, connection: quinn::Connection) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(connection);
    }

    /// Returns the bytes of the sent and the received datagrams so far, without UDP and IP headers.
    pub fn bytes(&self) -> (u64, u64) {
        let connections = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stats = connections.iter().map(quinn::Connection::stats);
        stats.fold((0, 0), |(sent, received), stats| (sent + stats.udp_tx.bytes, received + stats.udp_rx.bytes))
    }

    /// Returns the sent and the received datagrams so far.
    pub fn datagrams(&self) -> (u64, u64) {
        let connections = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stats = connections.iter().map(quinn::Connection::stats);
        stats.fold((0, 0), |(sent, received), stats| (sent + stats.udp_tx.datagrams, received + stats.udp_rx.datagrams))
    }
}
