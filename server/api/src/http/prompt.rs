//! Keeps the delays of a WebSocket short on a TCP connection that loses packets. Only Linux has the
//! options for this.
//!
//! A new message overtakes a replay only until the kernel has the replay's bytes. The kernel checks
//! its limit of unsent bytes when it begins a buffer, and then fills that with up to 64 KiB: three
//! seconds at 20 % loss. So each large write ends its buffer.

use std::io::{self, IoSlice};
use std::task::{Context, Poll, ready};

use nix::libc::{MSG_EOR, MSG_NOSIGNAL};
use socket2::SockRef;
use tokio::io::Interest;
use tokio::net::TcpStream;

/// Unsent bytes in the kernel from which a write waits: one record of the WebSocket.
const UNSENT: u32 = 4 * 1024;
/// Smaller writes may share a packet, also when TCP repeats them.
const LARGE: usize = 1_400;

/// Sets the options. The connection also works without them.
pub(super) fn tune(stream: &TcpStream) {
    let socket = SockRef::from(stream);
    _ = socket.set_tcp_notsent_lowat(UNSENT);
    // With fewer than four packets in flight, the first six timeouts do not double.
    _ = socket.set_tcp_thin_linear_timeouts(true);
}

pub(super) fn poll_write(
    stream: &TcpStream,
    context: &mut Context<'_>,
    parts: &[IoSlice<'_>],
) -> Poll<io::Result<usize>> {
    let is_large = parts.iter().map(|part| part.len()).sum::<usize>() >= LARGE;
    let flags = if is_large { MSG_NOSIGNAL | MSG_EOR } else { MSG_NOSIGNAL };
    loop {
        ready!(stream.poll_write_ready(context))?;
        match stream.try_io(Interest::WRITABLE, || SockRef::from(stream).send_vectored_with_flags(parts, flags)) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
            result => return Poll::Ready(result),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn the_kernel_keeps_few_unsent_records() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tune(&stream);
        assert!(SockRef::from(&stream).tcp_thin_linear_timeouts().unwrap());
        // The cork holds the bytes back, as a full window does.
        SockRef::from(&stream).set_tcp_cork(true).unwrap();
        let record = [0; UNSENT as usize];
        let mut records = 0;
        let context = &mut Context::from_waker(Waker::noop());
        while poll_write(&stream, context, &[IoSlice::new(&record)]).map(Result::unwrap).is_ready() {
            records += 1;
        }
        assert!((1..=3).contains(&records), "{records}");
    }
}
