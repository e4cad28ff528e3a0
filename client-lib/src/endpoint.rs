//! A QUIC endpoint that outlives its sockets.
//!
//! If the socket breaks, the connections move to a new one. While the system refuses UDP sockets,
//! each attempt to connect asks for one and fails at once, so the client uses a WebSocket.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use quinn::{EndpointConfig, TokioRuntime};
use socket2::{Domain, Type};
use tokio::sync::Notify;
use tokio_util::task::AbortOnDropHandle;

use crate::Error;
use crate::socket::Socket;

/// The pause after a repair, in case each new socket breaks too. It is shorter than the second of
/// silence after which the client tries another connection.
const REPAIR_PAUSE: Duration = Duration::from_millis(250);

pub(crate) struct Endpoint {
    /// `None` until the system has granted a socket.
    bound: Mutex<Option<Bound>>,
    needs_repair: Arc<Notify>,
    _repairs: AbortOnDropHandle<()>,
}

struct Bound {
    quinn: quinn::Endpoint,
    socket: Arc<Socket>,
    /// True for a socket of the app.
    is_chosen: bool,
}

fn socket_error(error: &io::Error) -> Error {
    Error::Socket(crate::DeviceFailure::new(error, crate::system::obstacle(error)))
}

/// Fails if the process may use neither UDP nor TCP, like an Android app without the permission
/// `INTERNET`. A call that needs the server would otherwise wait in vain, and hide the cause.
pub(crate) fn check_permission() -> Result<(), Error> {
    let refusal = |kind| {
        let error = socket2::Socket::new(Domain::IPV4, kind, None).err()?;
        (error.kind() == io::ErrorKind::PermissionDenied).then_some(error)
    };
    refusal(Type::STREAM).and_then(|_| refusal(Type::DGRAM)).map_or(Ok(()), |error| Err(socket_error(&error)))
}

impl Endpoint {
    /// Opens an endpoint, with a socket if possible. Needs a Tokio runtime.
    pub(crate) fn open() -> Arc<Self> {
        let needs_repair = Arc::new(Notify::new());
        let endpoint = Arc::new_cyclic(|endpoint| Self {
            bound: Mutex::new(None),
            _repairs: AbortOnDropHandle::new(tokio::spawn(repair(endpoint.clone(), needs_repair.clone()))),
            needs_repair,
        });
        // The first attempt to connect asks again.
        _ = endpoint.renew(&mut endpoint.bound.lock());
        endpoint
    }

    /// Returns quinn's endpoint for a new connection, with another socket if this one cannot serve.
    pub(crate) fn towards(&self, address: SocketAddr) -> io::Result<quinn::Endpoint> {
        let mut bound = self.bound.lock();
        let Some(usable) = bound.as_ref().filter(|bound| !bound.socket.is_broken()) else {
            return self.renew(&mut bound);
        };
        // The system may have refused IPv6 only for a while.
        if !usable.is_chosen
            && !usable.socket.reaches(address.ip())
            && let Ok(socket) = usable.socket.open_next()
            && socket.reaches(address.ip())
        {
            return attach(&mut bound, socket, false);
        }
        Ok(usable.quinn.clone())
    }

    /// Moves the connections to a socket of the app.
    pub(crate) fn move_to(&self, socket: UdpSocket) -> Result<(), Error> {
        let socket = Socket::adopt(socket, &self.needs_repair).map_err(|error| socket_error(&error))?;
        attach(&mut self.bound.lock(), socket, true).map(drop).map_err(|error| socket_error(&error))
    }

    /// Moves the connections to a new socket. Returns false if the system refuses one.
    pub(crate) fn move_to_new(&self) -> bool {
        let mut bound = self.bound.lock();
        let Err(error) = self.renew(&mut bound) else { return true };
        // Our own socket follows the default route. The app's is tied to the previous network.
        if let Some(chosen) = bound.as_mut().filter(|bound| bound.is_chosen) {
            chosen.is_chosen = false;
            chosen.socket.give_up(&error);
        }
        false
    }

    pub(crate) fn has_chosen_socket(&self) -> bool {
        self.bound.lock().as_ref().is_some_and(|bound| bound.is_chosen)
    }

    /// Returns quinn's endpoint, if there ever was a socket.
    pub(crate) fn quinn(&self) -> Option<quinn::Endpoint> {
        self.bound.lock().as_ref().map(|bound| bound.quinn.clone())
    }

    fn renew(&self, bound: &mut Option<Bound>) -> io::Result<quinn::Endpoint> {
        let socket = bound.as_ref().map_or_else(|| Socket::open(&self.needs_repair), |old| old.socket.open_next());
        attach(bound, socket.inspect_err(|error| tracing::debug!(%error, "the system refuses a UDP socket"))?, false)
    }
}

fn attach(bound: &mut Option<Bound>, socket: Socket, is_chosen: bool) -> io::Result<quinn::Endpoint> {
    let socket = Arc::new(socket);
    let quinn = if let Some(Bound { quinn, .. }) = bound {
        quinn.rebind_abstract(socket.clone())?;
        quinn.clone()
    } else {
        let runtime = Arc::new(TokioRuntime);
        quinn::Endpoint::new_with_abstract_socket(EndpointConfig::default(), None, socket.clone(), runtime)?
    };
    *bound = Some(Bound { quinn: quinn.clone(), socket, is_chosen });
    Ok(quinn)
}

/// Replaces broken sockets. A socket cannot do that itself: quinn calls it while it holds a lock.
async fn repair(endpoint: Weak<Endpoint>, needs_repair: Arc<Notify>) {
    loop {
        needs_repair.notified().await;
        if let Some(endpoint) = endpoint.upgrade() {
            let mut bound = endpoint.bound.lock();
            if !bound.as_ref().is_some_and(|bound| bound.socket.is_broken()) {
                continue;
            }
            // After a refusal, the next packet asks again.
            _ = endpoint.renew(&mut bound);
        }
        tokio::time::sleep(REPAIR_PAUSE).await;
    }
}
