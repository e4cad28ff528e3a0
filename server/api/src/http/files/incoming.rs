//! Reads the body of an upload in parts, for as long as the client may send it.

use std::net::IpAddr;
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::Stream;
use http::request::Parts;
use http::{StatusCode, Version};
use http_body_util::BodyExt as _;
use rove_protocol::registry::ErrorCode;
use rove_server_node::limits::Limit;
use rove_server_node::limits::table::{Pace, SLOWEST};
use tokio::time::Instant;

use super::places::{Transfer, UploadName};
use super::token::Access;
use crate::http::error::ApiError;
use crate::http::request::answer_early;
use crate::http::slot::{ConnectionSlot, Streaming};

/// A body that fails if its client is too slow. Only the time counts in which the server waits.
pub(super) struct PacedBody {
    body: Body,
    has_ended: bool,
    pace: Pace,
    /// The bytes that the client must still send, and the time that it has left for them.
    due: Pace,
}

impl PacedBody {
    pub(super) fn new(body: Body) -> Self {
        Self::with_pace(body, SLOWEST)
    }

    fn with_pace(body: Body, pace: Pace) -> Self {
        Self { body, has_ended: false, pace, due: pace }
    }

    /// Returns the next part, or `None` at the end.
    async fn next(&mut self) -> Result<Option<Bytes>, ApiError> {
        let began = Instant::now();
        let frame = tokio::time::timeout(self.due.within, self.body.frame()).await.map_err(|_| too_slow(self.pace))?;
        let broken = |_| ApiError::new(ErrorCode::Malformed, "the body ended too early; continue the upload");
        // A frame without data has the trailers, which end the body.
        let part = frame.transpose().map_err(broken)?.and_then(|frame| frame.into_data().ok());
        self.has_ended = part.is_none();
        self.count(part.as_ref().map_or(0, Bytes::len), began.elapsed());
        Ok(part)
    }

    fn count(&mut self, bytes: usize, waited: Duration) {
        self.due = match self.due.bytes.saturating_sub(bytes) {
            0 => self.pace,
            bytes => Pace { bytes, within: self.due.within.saturating_sub(waited) },
        };
    }

    /// Returns the response in a form that reaches a client which is still sending.
    pub(super) fn answer(self, version: Version, response: impl IntoResponse) -> Response {
        let response = response.into_response();
        if self.has_ended || self.body.is_end_stream() { response } else { answer_early(version, response, self.body) }
    }
}

/// An upload that has its place.
pub(super) struct Incoming {
    pub(super) access: Access,
    transfer: Transfer,
    _connection: Option<Streaming>,
    /// Why [`Incoming::parts`] has ended with an error.
    pub(super) failure: Option<ApiError>,
}

impl Incoming {
    /// Waits for a place.
    pub(super) async fn enter(
        access: Access,
        head: &Parts,
        from: IpAddr,
        upload: Option<UploadName>,
    ) -> Result<Self, ApiError> {
        let transfer = access.api.0.files.uploads.enter(access.actor.account, from, upload).await?;
        let connection = head.extensions.get::<ConnectionSlot>().map(ConnectionSlot::release);
        Ok(Self { access, transfer, _connection: connection, failure: None })
    }

    /// Returns the next part of the body, or `None` at its end.
    pub(super) async fn next(&mut self, body: &mut PacedBody) -> Result<Option<Bytes>, ApiError> {
        let part = tokio::select! {
            biased;
            () = self.transfer.replaced() => return Err(replaced()),
            part = body.next() => part,
        };
        if part.as_ref().is_err_and(|error| error.code() == ErrorCode::Timeout) {
            self.access.api.0.files.refusals.count(Limit::SlowUploads);
        }
        self.access.check().await?;
        part
    }

    /// Returns the parts of the body. The reason for an error is in [`Incoming::failure`].
    pub(super) fn parts<'a>(
        &'a mut self,
        body: &'a mut PacedBody,
    ) -> impl Stream<Item = Result<Bytes, ()>> + Send + 'a {
        futures::stream::try_unfold((self, body), |(incoming, body)| async move {
            match incoming.next(body).await {
                Ok(part) => Ok(part.map(|part| (part, (incoming, body)))),
                Err(error) => {
                    incoming.failure = Some(error);
                    Err(())
                }
            }
        })
    }
}

pub(super) fn replaced() -> ApiError {
    ApiError::new(ErrorCode::Unavailable, "a newer request has continued or cancelled this upload; ask for its offset")
}

fn too_slow(Pace { bytes, within }: Pace) -> ApiError {
    let message = format!("less than {bytes} bytes arrived in {within:?}; ask for the offset, and continue there");
    ApiError::new(ErrorCode::Timeout, message).with_status(StatusCode::REQUEST_TIMEOUT)
}

#[cfg(test)]
mod tests {
    use futures::StreamExt as _;

    use super::*;

    #[test]
    fn a_trickle_gains_no_time_and_a_full_amount_gains_all() {
        let mut body = PacedBody::new(Body::empty());
        let third = SLOWEST.within / 3;
        body.count(1, third);
        body.count(1, third);
        assert_eq!((body.due.bytes, body.due.within), (SLOWEST.bytes - 2, third));
        body.count(1_000 * SLOWEST.bytes, third);
        assert_eq!((body.due.bytes, body.due.within), (SLOWEST.bytes, SLOWEST.within), "nothing is saved up");
    }

    #[tokio::test]
    async fn rove_10_3_6_a_body_that_stalls_is_cut_off() {
        let parts = futures::stream::iter([Ok::<_, std::io::Error>("part")]).chain(futures::stream::pending());
        let pace = Pace { bytes: 100, within: Duration::from_millis(20) };
        let mut body = PacedBody::with_pace(Body::from_stream(parts), pace);
        assert_eq!(body.next().await, Ok(Some("part".into())));
        assert_eq!(body.next().await.unwrap_err().status(), StatusCode::REQUEST_TIMEOUT);
        assert_eq!(body.answer(Version::HTTP_11, ()).headers()["connection"], "close");
    }
}
