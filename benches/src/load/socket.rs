//! Sockets that many clients share.

use std::io::{IoSliceMut, Result as IoResult};
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use quinn::udp::{RecvMeta, Transmit};
use quinn::{AsyncUdpSocket, Endpoint, EndpointConfig, ServerConfig, TokioRuntime, UdpPoller};
use socket2::SockRef;

use super::error::{LoadError, io};

/// Size of a socket's buffers, in bytes. Every real client has its own socket with some 200 kB. If
/// a hundred clients share a socket of that size, every twelfth packet of a fan-out is lost and
/// sent again.
const BUFFER: usize = 4 * 1024 * 1024;

/// Opens a UDP socket with large buffers, on a free port of this machine.
pub(super) fn bind() -> Result<UdpSocket, LoadError> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).map_err(io("binding a socket"))?;
    let buffers = SockRef::from(&socket);
    // The system may grant less.
    let set = buffers.set_recv_buffer_size(BUFFER).and_then(|()| buffers.set_send_buffer_size(BUFFER));
    set.map_err(io("setting the size of a socket's buffers"))?;
    Ok(socket)
}

/// Creates a QUIC endpoint on a socket of [`bind`]: a server with this configuration, or a client
/// endpoint for `None`.
pub(super) fn endpoint(server: Option<ServerConfig>) -> Result<Endpoint, LoadError> {
    let endpoint = Endpoint::new(EndpointConfig::default(), server, bind()?, Arc::new(TokioRuntime));
    endpoint.map_err(io("binding a socket"))
}

/// A socket that receives nothing, and loses all that it sends.
#[derive(Debug, Clone, Copy)]
pub(super) struct Unplugged(pub(super) SocketAddr);

impl AsyncUdpSocket for Unplugged {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(*self)
    }

    fn try_send(&self, _: &Transmit<'_>) -> IoResult<()> {
        Ok(())
    }

    fn poll_recv(&self, _: &mut Context<'_>, _: &mut [IoSliceMut<'_>], _: &mut [RecvMeta]) -> Poll<IoResult<usize>> {
        Poll::Pending
    }

    fn local_addr(&self) -> IoResult<SocketAddr> {
        Ok(self.0)
    }
}

impl UdpPoller for Unplugged {
    fn poll_writable(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<IoResult<()>> {
        Poll::Ready(Ok(()))
    }
}
