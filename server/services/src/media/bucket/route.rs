//! Sends the requests for a bucket through the proxy, and keeps the proxy's own answers from the
//! library. It would take a 404 for a missing object, and a 403 for a lasting refusal.

use std::error::Error;
use std::sync::Arc;

use http::{HeaderMap, StatusCode, Uri, header};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService, ReqwestConnector,
};
use object_store::{ClientConfigKey, ClientOptions};
use parking_lot::Mutex;
use rove_push::{Hop, Proxy, is_proxy_page};

/// Headers that S3, its imitations, Azure and Google Cloud Storage add to their responses.
const OF_STORES: [&str; 4] = ["x-amz-request-id", "x-amzn-requestid", "x-ms-request-id", "x-guploader-uploadid"];

/// Creates the HTTP clients of a bucket.
#[derive(Debug)]
pub(super) struct Routes;

impl HttpConnector for Routes {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let proxy = Proxy::installed();
        let client = build(options, proxy.as_deref())?;
        Ok(HttpClient::new(Route { options: options.clone(), current: Mutex::new((proxy, client)) }))
    }
}

/// Builds a client. The option `proxy_url` overrides `proxy`, which overrides the environment.
fn build(options: &ClientOptions, proxy: Option<&Proxy>) -> object_store::Result<HttpClient> {
    let mut options = options.clone();
    if let (Some(proxy), None) = (proxy, options.get_config_value(&ClientConfigKey::ProxyUrl)) {
        options = options.with_proxy_url(proxy.secret_url()).with_proxy_excludes(proxy.exceptions());
    }
    // Without a tunnel, tinyproxy leaves a connection open after an empty response, and never
    // answers the next request on it.
    let is_plain = options.get_config_value(&ClientConfigKey::AllowHttp).is_some_and(|value| value == "true");
    if is_plain && options.get_config_value(&ClientConfigKey::ProxyUrl).is_some() {
        options = options.with_pool_max_idle_per_host(0);
    }
    ReqwestConnector::default().connect(&options)
}

struct Route {
    options: ClientOptions,
    /// The client, and the proxy for which it was built.
    current: Mutex<(Option<Arc<Proxy>>, HttpClient)>,
}

impl Route {
    /// Returns the client. After a reload, it is a new one.
    fn client(&self) -> object_store::Result<HttpClient> {
        let mut current = self.current.lock();
        let proxy = Proxy::installed();
        if current.0.as_ref().map(Arc::as_ptr) != proxy.as_ref().map(Arc::as_ptr) {
            let client = build(&self.options, proxy.as_deref())?;
            *current = (proxy, client);
        }
        Ok(current.1.clone())
    }

    fn hop_to(&self, url: &Uri) -> Option<Hop> {
        let Some(own) = self.options.get_config_value(&ClientConfigKey::ProxyUrl) else { return Proxy::hop_to(url) };
        let exceptions = self.options.get_config_value(&ClientConfigKey::ProxyExcludes).unwrap_or_default();
        Proxy::hop_of_bucket(&own, &exceptions, url)
    }
}

impl std::fmt::Debug for Route {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Route").finish_non_exhaustive()
    }
}

#[async_trait::async_trait]
impl HttpService for Route {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let client = self.client().map_err(|error| HttpError::new(HttpErrorKind::Unknown, error))?;
        let url = request.uri().clone();
        let Some(hop) = self.hop_to(&url) else { return client.execute(request).await };
        let response = match client.execute(request.clone()).await {
            Ok(response) => response,
            Err(error) => {
                let why = match error.kind() {
                    HttpErrorKind::Connect => hop.explain(&url, cause(&error)).await,
                    _ => format!("{}, through {hop}", cause(&error)),
                };
                return Err(HttpError::new_boxed(error.kind(), why.into()));
            }
        };
        let status = response.status();
        let is_own = match is_of_store(status, response.headers(), url.scheme_str() == Some("https")) {
            Some(is_own) => is_own,
            None => hop.status_of(request).await == Some(status),
        };
        if is_own {
            return Ok(response);
        }
        let why = hop.refusal(status, url.host().unwrap_or_default());
        Err(HttpError::new_boxed(HttpErrorKind::Interrupted, why.into()))
    }
}

fn cause(error: &dyn Error) -> String {
    error.source().map_or_else(|| error.to_string(), cause)
}

/// Returns whether the store has written a response. `None` if the proxy may have, which forwards
/// requests for `http://` without a tunnel.
fn is_of_store(status: StatusCode, headers: &HeaderMap, is_tunnel: bool) -> Option<bool> {
    let kind = headers.get(header::CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
    if is_proxy_page(status, headers) {
        Some(false)
    } else if OF_STORES.iter().any(|name| headers.contains_key(*name)) || kind.contains("/xml") {
        Some(true)
    } else {
        (is_tunnel || status.is_success()).then(|| !kind.contains("html"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_of_the_proxy_is_no_answer_of_the_store() {
        for (status, name, value, forwarded, tunnelled) in [
            (404, "x-amz-request-id", "7", Some(true), true),
            (404, "x-amzn-requestid", "7", Some(true), true),
            (404, "content-type", "application/xml", Some(true), true),
            (404, "content-type", "text/html", None, false),
            (404, "server", "small", None, true),
            (404, "proxy-status", "gate; error=dns_error", Some(false), false),
            (407, "content-type", "text/xml", Some(false), false),
            (200, "content-type", "text/html", Some(false), false),
            (204, "server", "small", Some(true), true),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(name, value.parse().unwrap());
            let found =
                [false, true].map(|tunnel| is_of_store(StatusCode::from_u16(status).unwrap(), &headers, tunnel));
            assert_eq!(found, [forwarded, Some(tunnelled)], "{status} {value}");
        }
    }
}
