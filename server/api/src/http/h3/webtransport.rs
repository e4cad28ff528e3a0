//! Turns an HTTP/3 connection into the WebTransport session of `rove/1` (`spec/transports.md`).
//!
//! The request decides, not the client's settings. So a browser may announce WebTransport and still
//! send ordinary requests. After the response, all new streams belong to the session.

use ::h3::error::Code;
use ::h3::ext::Protocol;
use http::{Method, Request, Response};
use rove_protocol::limits;
use rove_quic::config::CLOSE_LINGER;
use rove_quic::webtransport::{self, Capsules};

use super::{Stream, next_part};
use crate::edge::Carried;

pub(super) fn is_requested(request: &Request<()>) -> bool {
    request.method() == Method::CONNECT && request.extensions().get() == Some(&Protocol::WEB_TRANSPORT)
}

/// Accepts the session that the client has requested on `stream`. `http` is the rest of the HTTP/3
/// connection. The session keeps it, because its drop would close the QUIC connection.
pub(super) fn begin(quic: quinn::Connection, mut stream: Box<Stream>, http: impl Send + 'static) -> Carried {
    // The CONNECT stream does not count among the streams of the session.
    quic.set_max_concurrent_bi_streams(u32::try_from(limits::BIDI_STREAMS + 1).unwrap_or(u32::MAX).into());
    let (connection, mut capsules) = webtransport::carry(quic.clone(), stream.send_id().into_inner());
    let http = Box::new(http);
    let driver = async move {
        let _http = http;
        // A client can withhold the credit for the response. The session's deadlines still apply.
        tokio::select! {
            biased;
            sent = Box::pin(stream.send_response(Response::new(()))) => if let Err(error) = sent {
                capsules.failed(&error);
            },
            _ = capsules.last() => {}
        }
        let last = until_ended(&mut stream, &mut capsules).await;
        // Closing the connection at once would discard the capsule. The client closes it instead.
        let farewell = async {
            if let Some(capsule) = last {
                let _ = stream.send_data(capsule).await;
            }
            let _ = stream.finish().await;
            quic.closed().await;
        };
        let _ = Box::pin(tokio::time::timeout(CLOSE_LINGER, farewell)).await;
        quic.close(quinn::VarInt::from_u64(Code::H3_NO_ERROR.value()).unwrap_or_default(), b"");
    };
    Carried { connection, driver: Box::pin(driver) }
}

/// Reads the client's capsules until the session ends. Returns the server's last capsule.
async fn until_ended(stream: &mut Stream, capsules: &mut Capsules) -> Option<bytes::Bytes> {
    loop {
        let part = tokio::select! {
            biased;
            last = capsules.last() => return last,
            part = next_part(stream) => part,
        };
        match part {
            Ok(Some(part)) => capsules.received(&part),
            Ok(None) => capsules.finished(),
            Err(error) => capsules.failed(&error),
        }
    }
}
