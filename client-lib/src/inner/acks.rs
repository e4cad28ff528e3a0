//! Tells the core when QUIC has acknowledged a quiet heartbeat.

use rove_client_core::client::{ConnectionId, QuietHeartbeat};

use super::{State, connection_of};

/// The quiet heartbeat under way, and the count of acknowledgements before it.
#[derive(Default)]
pub(super) struct Acks(Option<(QuietHeartbeat, u64)>);

fn count(state: &State, id: ConnectionId) -> Option<u64> {
    Some(connection_of(state, id)?.quinn()?.stats().frame_rx.acks)
}

/// Notes the count if the next datagram is a quiet heartbeat.
pub(super) fn before_datagram(state: &mut State) {
    let heartbeat = state.core.quiet_heartbeat();
    if state.acks.0.map(|(known, _)| known) != heartbeat {
        state.acks.0 = heartbeat.and_then(|heartbeat| Some((heartbeat, count(state, heartbeat.connection)?)));
    }
}

/// Reports an acknowledgement that has arrived since then.
pub(super) fn before_event(state: &mut State, clock_ms: u64) {
    if let Some((heartbeat, before)) = state.acks.0
        && count(state, heartbeat.connection).is_some_and(|count| count > before)
    {
        state.acks.0 = None;
        state.core.acknowledged(heartbeat, clock_ms);
    }
}
