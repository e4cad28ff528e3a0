//! Takes over sessions that begin as HTTP requests: WebTransport and WebSocket.
//!
//! From then on they are sessions like those over QUIC, with the same places, deadlines and drain.

use std::net::IpAddr;
use std::sync::Arc;

use futures::future::BoxFuture;
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::Connection as _;
use rove_quic::Connection;
use rove_server_node::limits::{Limit, Place};
use rove_server_node::metrics::Counted;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::early::Begun;
use super::{Shared, session};

/// A connection whose HTTP handshake is complete.
pub struct Carried {
    pub(crate) connection: Connection,
    /// Does the I/O of the carrier. It completes soon after the connection has ended.
    pub(crate) driver: BoxFuture<'static, ()>,
}

impl Carried {
    /// Serves the session until it has ended and the carrier has delivered the close code.
    pub(super) fn serve(self, edge: Arc<Shared>, anonymous: Place) -> BoxFuture<'static, ()> {
        let Self { connection, driver } = self;
        // An HTTP/3 connection can be older than the damage.
        if edge.node.is_restoring() {
            connection.close(ErrorCode::Unavailable, "the node is restoring its state");
        }
        let begun = Begun { connection, first: None, handshake: None, _anonymous: Some(anonymous) };
        let both = futures::future::join(session::run(edge, begun), driver);
        Box::pin(futures::FutureExt::map(both, |_| ()))
    }
}

/// Admits WebSockets to the edge. WebTransport needs no admission: its QUIC connection has one.
#[derive(Clone)]
pub struct Entrance(pub(super) Arc<Shared>);

impl Entrance {
    /// Takes the places of a WebSocket from `address`, or returns the code to refuse it with.
    pub(crate) fn admit(&self, address: IpAddr) -> Result<Admitted, ErrorCode> {
        let edge = &self.0;
        // Taken before the check, so that a drain that begins after the check waits.
        let tracked = edge.connections.token();
        if edge.shutdown.is_cancelled() || edge.node.is_restoring() {
            return Err(ErrorCode::Unavailable);
        }
        let stats = edge.stats();
        let busy = |full, network, total| {
            stats.refusals.count_full(full, network, total);
            ErrorCode::Busy
        };
        let connection = edge.places.enter(address);
        let file = edge.websockets.enter(address);
        let places = [
            connection.map_err(|full| busy(full, Limit::QuicConnectionsOfNetwork, Limit::QuicConnections))?,
            file.map_err(|full| busy(full, Limit::WebSocketsOfNetwork, Limit::WebSockets))?,
        ];
        let anonymous = edge.enter_anonymous(address).ok_or(ErrorCode::Busy)?;
        stats.connections_accepted.inc();
        let held = (places, Counted::new(&stats.connections), tracked);
        Ok(Admitted { edge: edge.clone(), anonymous, held })
    }
}

/// The admission of one WebSocket. Drop frees its places.
pub(crate) struct Admitted {
    edge: Arc<Shared>,
    anonymous: Place,
    held: ([Place; 2], Counted, TaskTrackerToken),
}

impl Admitted {
    /// Serves the session in a task of the edge.
    pub(crate) fn start(self, carried: Carried) {
        let Self { edge, anonymous, held } = self;
        let serving = carried.serve(edge.clone(), anonymous);
        edge.connections.spawn(async move {
            let _held = held;
            serving.await;
        });
    }
}
