//! Holds back frames until the handshake is complete (decision "Early data").
//!
//! A returning client may send its first flight as early data, before the handshake is complete. An
//! attacker can copy that flight and send it again. So until then, only reads and posts take
//! effect. To repeat them does no harm: a post has a number, and is appended only once.
//! [`EarlyFilter`] decides about each frame; each stream stops at the first frame that must wait.
//!
//! The registration of the session waits too (`session`), and with it presence, the inbox, and the
//! end of the device's older session. So do datagrams, which may be lost anyway.

use std::time::Duration;

use futures::FutureExt as _;
use quinn::ZeroRttAccepted;
use rove_protocol::frame::RawFrame;
use rove_protocol::session::EarlyFilter;
use rove_protocol::transport::Connection as _;
use rove_quic::{Connection, RecvStream, SendStream};
use rove_server_node::limits::{Place, overtime};
use rove_server_node::metrics::Counted;
use tokio::sync::watch;

pub(super) struct Handshake {
    complete: ZeroRttAccepted,
    connection: Connection,
    /// Counts the handshake as unfinished until it is complete.
    _counted: Counted,
}

impl Handshake {
    /// Waits until the handshake is complete. Returns false if the connection has ended instead.
    pub(super) async fn complete(&mut self) -> bool {
        // On the server side, the result of this future has no meaning.
        let _ = (&mut self.complete).await;
        !self.connection.is_closed()
    }

    /// Like [`Handshake::complete`], but never returns if the connection has ended instead.
    pub(super) async fn completed(mut self) {
        if !self.complete().await {
            std::future::pending::<()>().await;
        }
    }
}

/// A connection with a complete handshake or an early stream.
pub(super) struct Begun {
    pub(super) connection: Connection,
    pub(super) first: Option<(SendStream, RecvStream)>,
    pub(super) handshake: Option<Handshake>,
    /// Held until the device is authenticated, if the connection began as HTTP.
    pub(super) _anonymous: Option<Place>,
}

/// Waits until the handshake is complete or an early stream arrives.
pub(super) async fn begin(connecting: quinn::Connecting, counted: Counted, within: Duration) -> Option<Begun> {
    // Cannot fail on the server side.
    let (connection, complete) = connecting.into_0rtt().ok()?;
    let connection = Connection::from(connection);
    let mut handshake = Handshake { complete, connection: connection.clone(), _counted: counted };
    let begun = async {
        tokio::select! {
            biased;
            complete = handshake.complete() => complete.then_some(None),
            // Data with the final keys arrives after the handshake, so this stream is early.
            first = connection.accept() => first.ok().map(Some),
        }
    };
    let first = overtime::within(within, connection.remote_address().ip(), begun).await??;
    // The handshake may have been completed since `select!` looked at it.
    let early = first.is_some() && handshake.complete().now_or_never().is_none();
    let handshake = early.then_some(handshake);
    Some(Begun { connection, first, handshake, _anonymous: None })
}

/// Releases the frames that were held back. `None` if the session did not start early.
pub(super) struct Confirm(Option<watch::Sender<bool>>);

impl Confirm {
    pub(super) fn confirm(&self) {
        self.0.as_ref().map(|sender| sender.send_replace(true));
    }
}

/// The streams learn from it whether every frame may pass. `None` if the session did not start
/// early.
#[derive(Clone)]
pub(super) struct Confirmed(Option<watch::Receiver<bool>>);

/// Creates both ends of the signal. Frames are held back at first if `early` is true.
pub(super) fn confirmation(early: bool) -> (Confirm, Confirmed) {
    let (sender, receiver) = early.then(|| watch::channel(false)).unzip();
    (Confirm(sender), Confirmed(receiver))
}

impl Confirmed {
    pub(super) fn passage(&self) -> Passage {
        match &self.0 {
            Some(confirmed) if !*confirmed.borrow() => {
                Passage { filter: EarlyFilter::early(), confirmed: Some(confirmed.clone()) }
            }
            _ => Passage::open(),
        }
    }
}

/// The filter of one stream: passes frames, or holds one back.
pub(super) struct Passage {
    filter: EarlyFilter,
    /// `None` once every frame passes.
    confirmed: Option<watch::Receiver<bool>>,
}

impl Passage {
    pub(super) fn open() -> Self {
        Self { filter: EarlyFilter::open(), confirmed: None }
    }

    /// Returns the frame if the stream may act on it now. Otherwise the filter keeps it, and the
    /// caller must call [`Passage::held`] before it reads on.
    pub(super) fn pass(&mut self, frame: RawFrame) -> Option<RawFrame> {
        self.open_if_confirmed();
        self.filter.pass(frame)
    }

    /// Waits until the held frame may be acted on, and returns it. Returns `None` at once if no
    /// frame is held. Cancel safe.
    pub(super) async fn held(&mut self) -> Option<RawFrame> {
        if !self.filter.is_holding() {
            return None;
        }
        if let Some(confirmed) = &mut self.confirmed
            // Boxed to keep every stream small: it seldom waits.
            && Box::pin(confirmed.wait_for(|confirmed| *confirmed)).await.is_err()
        {
            // The session has ended, and its streams end with it.
            std::future::pending::<()>().await;
        }
        self.confirmed = None;
        self.filter.complete()
    }

    fn open_if_confirmed(&mut self) {
        if self.confirmed.as_ref().is_some_and(|confirmed| *confirmed.borrow()) {
            self.confirmed = None;
            // No frame is held here: the stream would not have been read.
            let _ = self.filter.complete();
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use rove_protocol::registry::FrameType;

    use super::*;

    fn frame(frame_type: FrameType) -> RawFrame {
        RawFrame { frame_type, body: Bytes::new() }
    }

    #[test]
    fn a_mark_and_the_frames_after_it_wait_for_the_handshake() {
        let (confirm, confirmed) = confirmation(true);
        let mut passage = confirmed.passage();
        assert_eq!(passage.pass(frame(FrameType::Post)), Some(frame(FrameType::Post)));
        assert_eq!(passage.held().now_or_never(), Some(None), "no frame is held");
        assert_eq!(passage.pass(frame(FrameType::Mark)), None);
        assert_eq!(passage.held().now_or_never(), None, "the frame is held");
        confirm.confirm();
        assert_eq!(passage.held().now_or_never(), Some(Some(frame(FrameType::Mark))));
        assert_eq!(passage.pass(frame(FrameType::Mark)), Some(frame(FrameType::Mark)));
        assert!(passage.confirmed.is_none(), "the receiver is dropped after the handshake");
    }

    #[test]
    fn a_stream_that_was_idle_when_the_handshake_ended_passes_frames() {
        let (confirm, confirmed) = confirmation(true);
        let mut passage = confirmed.passage();
        confirm.confirm();
        assert_eq!(passage.pass(frame(FrameType::Request)), Some(frame(FrameType::Request)));
        assert!(confirmed.passage().confirmed.is_none());
    }

    #[test]
    fn a_session_that_ends_before_its_handshake_releases_no_frame() {
        let (confirm, confirmed) = confirmation(true);
        let mut passage = confirmed.passage();
        assert_eq!(passage.pass(frame(FrameType::Request)), None);
        drop(confirm);
        assert_eq!(passage.held().now_or_never(), None);
    }
}
