//! Gives each session thread its own QUIC endpoint (decision "One endpoint for each core").
//!
//! The last two bytes of a connection id select the socket ([`sockets::share_udp`]). An endpoint
//! issues only ids that lead to itself, so a client that changes its address stays on its thread.

use std::io;
use std::net::UdpSocket;
use std::sync::Arc;
use std::time::Duration;

use quinn_proto::{ConnectionId, ConnectionIdGenerator, InvalidCid};
use rove_server_node::engine::DedicatedRuntime;
use rove_server_node::sockets;
use tokio::runtime::Handle;

use super::identity::EndpointSecret;

/// An endpoint, and the runtime of its connections.
pub(super) struct Served {
    pub(super) endpoint: quinn::Endpoint,
    pub(super) runtime: Handle,
    _thread: Option<DedicatedRuntime>,
}

/// Starts as many endpoints as the present runtime has threads. A single one runs on that runtime.
pub(super) fn start(
    socket: UdpSocket,
    secret: &EndpointSecret,
    server: &quinn::ServerConfig,
) -> io::Result<Vec<Served>> {
    let sockets =
        sockets::share_udp(socket, Handle::current().metrics().num_workers(), secret.connection_ids().cid_len());
    let count = sockets.len();
    let serve = |(number, socket)| {
        let thread =
            (count > 1).then(|| DedicatedRuntime::start("sessions", 1)).transpose().map_err(io::Error::other)?;
        let runtime = thread.as_ref().map_or_else(Handle::current, |thread| thread.handle().clone());
        let mut config = secret.endpoint_config();
        let secret = secret.clone();
        config.cid_generator(move || Box::new(IdsOfSocket { ids: secret.connection_ids(), number, count }));
        let entered = runtime.enter();
        let endpoint = quinn::Endpoint::new(config, Some(server.clone()), socket, Arc::new(quinn::TokioRuntime))?;
        drop(entered);
        Ok(Served { endpoint, runtime, _thread: thread })
    };
    sockets.into_iter().enumerate().map(serve).collect()
}

/// Draws connection ids until one leads to this socket.
struct IdsOfSocket {
    ids: Box<dyn ConnectionIdGenerator>,
    number: usize,
    count: usize,
}

impl ConnectionIdGenerator for IdsOfSocket {
    fn generate_cid(&mut self) -> ConnectionId {
        loop {
            let id = self.ids.generate_cid();
            if sockets::socket_of(&id, self.count) == self.number {
                return id;
            }
        }
    }

    fn validate(&self, id: &ConnectionId) -> Result<(), InvalidCid> {
        self.ids.validate(id)
    }

    fn cid_len(&self) -> usize {
        self.ids.cid_len()
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        self.ids.cid_lifetime()
    }
}
