//! The response of a push service.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::{Bytes, BytesMut};
use http::{HeaderMap, Response, StatusCode, header};
use http_body_util::BodyExt as _;
use hyper::body::Incoming;

/// The part of a push service's body that is read. Error messages and access tokens are shorter.
const MAX_BODY: usize = 8 * 1_024;
/// Timeout for the whole body: 5 s.
const BODY_TIME: Duration = Duration::from_secs(5);

/// Status, headers, and the start of the body.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl Answer {
    pub(crate) async fn read(response: Response<Incoming>) -> Self {
        Self::read_up_to(response, MAX_BODY).await
    }

    /// Reads up to `limit` bytes of the body. An incomplete body is no error, because the status is
    /// the result of the request.
    pub(crate) async fn read_up_to(mut response: Response<Incoming>, limit: usize) -> Self {
        let mut read = BytesMut::new();
        let reading = async {
            while let Some(Ok(frame)) = response.frame().await {
                let data = frame.into_data().unwrap_or_default();
                read.extend_from_slice(&data[..data.len().min(limit - read.len())]);
                if read.len() == limit {
                    break;
                }
            }
        };
        let _in_time = tokio::time::timeout(BODY_TIME, reading).await;
        Self { status: response.status(), headers: std::mem::take(response.headers_mut()), body: read.freeze() }
    }

    /// Returns the delay that the service asks for in `Retry-After`.
    pub(crate) fn retry_after(&self) -> Option<Duration> {
        retry_after(self.headers.get(header::RETRY_AFTER)?.to_str().ok()?, SystemTime::now())
    }

    /// Returns the body as JSON, or `Null` if it cannot be parsed.
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap_or_default()
    }
}

/// Parses `Retry-After`: seconds, or a date (RFC 9110, section 10.2.3).
fn retry_after(text: &str, now: SystemTime) -> Option<Duration> {
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let at = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text).ok()?;
    let now = now.duration_since(UNIX_EPOCH).ok()?;
    Some(Duration::from_secs(u64::try_from(at.as_second()).ok()?).saturating_sub(now))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = UNIX_EPOCH + Duration::from_secs(784_111_777 - 60);
        assert_eq!(retry_after("120", now), Some(Duration::from_secs(120)));
        assert_eq!(retry_after("Sun, 06 Nov 1994 08:49:37 GMT", now), Some(Duration::from_secs(60)));
        assert_eq!(retry_after("Sun, 06 Nov 1994 07:49:37 GMT", now), Some(Duration::ZERO));
        assert_eq!(retry_after("soon", now), None);
        assert_eq!(retry_after("-1", now), None);
    }
}
