//! A pool of connections from a [`Connector`]. It follows no redirects.

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, Method, Request, Response, Uri, header};
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::client::legacy::{Builder, Client, Error};
use hyper_util::rt::{TokioExecutor, TokioTimer};

use super::failure::cause;
use super::tunnel::authority;
use super::{Connector, Failure, Proxy, is_proxy_page};

/// Repeats of a request that an HTTP/2 host has not looked at: after a GOAWAY, the next connection
/// may refuse the stream too.
const REPEATS: usize = 2;

/// A request without a response of the host.
pub(crate) struct Unanswered {
    pub(crate) failure: Failure,
    /// True if an open connection has failed.
    pub(crate) is_broken: bool,
}

pub(crate) struct Https(Client<Connector, Full<Bytes>>);

impl Https {
    pub(crate) fn new(connector: &Connector, tune: impl FnOnce(&mut Builder) -> &mut Builder) -> Self {
        let mut builder = Client::builder(TokioExecutor::new());
        Self(tune(builder.timer(TokioTimer::new()).pool_timer(TokioTimer::new())).build(connector.clone()))
    }

    /// Sends a request whose URL comes from [`Connector::url`].
    pub(crate) async fn send(&self, request: &Request<Bytes>) -> Result<Response<Incoming>, Unanswered> {
        let mut repeats = 0;
        let response = loop {
            let mut request = request.clone().map(Full::new);
            request.headers_mut().entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));
            match self.0.request(request).await {
                Ok(response) => break response,
                Err(error) if repeats < REPEATS && is_unseen(&error) => repeats += 1,
                Err(error) => return Err(Unanswered { failure: Failure::of(&error), is_broken: !error.is_connect() }),
            }
        };
        if !is_proxy_page(response.status(), response.headers()) {
            return Ok(response);
        }
        let status = response.status();
        let target = authority(request.uri());
        let why = Proxy::hop_to(request.uri())
            .map_or_else(|| format!("a proxy answers {status} for {target}"), |hop| hop.refusal(status, &target));
        Err(Unanswered { failure: Failure::Later(why), is_broken: false })
    }
}

pub(crate) fn post(url: Uri, headers: HeaderMap, body: Bytes) -> Request<Bytes> {
    let mut request = Request::new(body);
    *request.method_mut() = Method::POST;
    *request.uri_mut() = url;
    *request.headers_mut() = headers;
    request
}

fn is_unseen(error: &Error) -> bool {
    cause(error).downcast_ref::<h2::Error>().is_some_and(|error| {
        let harmless = if error.is_go_away() { h2::Reason::NO_ERROR } else { h2::Reason::REFUSED_STREAM };
        error.is_remote() && error.reason() == Some(harmless)
    })
}
