//! Downloads small documents from the OpenID provider that the operator has named.

use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::request::Builder;
use http::{Method, Request, StatusCode};
use http_body_util::BodyExt as _;
use serde::de::DeserializeOwned;
use url::form_urlencoded;

use super::failure::AnyError;
use super::{Connector, Failure, Http, Https, Reach, Roots, late};
use crate::Endpoint;

/// Limit of a document: ten times the keys of a large OpenID provider.
const BYTES: usize = 256 * 1024;
/// Time limit for a download. A user who logs in may wait for two of them.
const TIME: Duration = Duration::from_secs(5);
/// Time limit for a token endpoint, which may ask a directory or run hooks, and takes a code only
/// once. The rest of a request to the node must fit into its 30 seconds too.
const FORM_TIME: Duration = Duration::from_secs(20);

/// Why a document cannot be downloaded. The text is for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DocumentError(String);

/// An HTTPS client for rare downloads. Each has its own connection. Redirects are not followed.
pub struct Documents {
    connector: Connector,
    http: Https,
}

impl Documents {
    /// Creates a client that trusts the system's authorities, and those in the PEM file `ca`.
    pub fn new(ca: Option<&Path>) -> Result<Self, DocumentError> {
        let tls = Roots::system().client(ca, Http::Any).map_err(|error| DocumentError(error.to_string()))?;
        let connector = Connector::new(tls, "oidc.ca", Reach::Anything);
        Ok(Self { http: Https::new(&connector, |pool| pool.pool_max_idle_per_host(0)), connector })
    }

    /// Returns the JSON document at `url`.
    pub async fn json<T: DeserializeOwned>(&self, url: &str) -> Result<T, DocumentError> {
        let (status, body) = self.call(url, Request::builder(), String::new(), TIME).await?;
        if !status.is_success() {
            return Err(DocumentError(format!("{url}: status {status}")));
        }
        serde_json::from_slice(&body).map_err(|error| DocumentError(format!("{url}: {error}")))
    }

    /// Posts a form to an endpoint of OAuth 2.0, and returns the status and the body of any answer.
    /// `client` has the id and the secret for HTTP Basic (RFC 6749, section 2.3.1).
    pub async fn post_form(
        &self,
        url: &str,
        form: &[(&str, &str)],
        client: Option<(&str, &str)>,
    ) -> Result<(StatusCode, Vec<u8>), DocumentError> {
        let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
        let head = Request::builder().method(Method::POST).header("accept", "application/json");
        let mut head = head.header("content-type", "application/x-www-form-urlencoded");
        if let Some((id, secret)) = client {
            let pair = STANDARD.encode(format!("{}:{}", encoded(id), encoded(secret)));
            head = head.header("authorization", format!("Basic {pair}"));
        }
        self.call(url, head, body, FORM_TIME).await
    }

    async fn call(
        &self,
        url: &str,
        head: Builder,
        body: String,
        limit: Duration,
    ) -> Result<(StatusCode, Vec<u8>), DocumentError> {
        let failed = |error: AnyError| DocumentError(format!("{url}: {error}"));
        let request = self.request(url, head, body).map_err(failed)?;
        let answer = tokio::time::timeout(limit, self.read(&request)).await;
        answer.unwrap_or_else(|_| Err(late(request.uri(), "no answer in time").into())).map_err(failed)
    }

    fn request(&self, url: &str, head: Builder, body: String) -> Result<Request<Bytes>, AnyError> {
        let url = self.connector.url(&Endpoint::parse(url)?)?;
        let mut request = head.uri(url).header("user-agent", "rove").body(Bytes::from(body))?;
        if let Some(secret) = request.headers_mut().get_mut("authorization") {
            secret.set_sensitive(true);
        }
        Ok(request)
    }

    async fn read(&self, request: &Request<Bytes>) -> Result<(StatusCode, Vec<u8>), AnyError> {
        let mut response = self.http.send(request).await.map_err(|error| error.failure)?;
        let mut body = Vec::new();
        while let Some(frame) = response.frame().await {
            let chunk = frame.map_err(|error| Failure::of(&error))?.into_data().unwrap_or_default();
            if body.len() + chunk.len() > BYTES {
                return Err(format!("the document has more than {BYTES} bytes").into());
            }
            body.extend_from_slice(&chunk);
        }
        Ok((response.status(), body))
    }
}

#[cfg(test)]
mod tests {
    use rove_push_fakes::{Fault, Server};

    use super::*;

    #[tokio::test]
    async fn a_foreign_certificate_names_the_setting() {
        let start = || Server::start(rove_push_fakes::Http::Any, |_, _| http::Response::new("7".to_owned()));
        let trusted = start().await;
        let other = start().await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), trusted.certificate()).unwrap();
        let error = Documents::new(Some(file.path())).unwrap().json::<u8>(&other.url()).await.unwrap_err();
        assert!(error.to_string().contains("add it to oidc.ca"), "{error}");
    }

    #[tokio::test]
    async fn a_document_has_a_limit_and_no_redirect() {
        let server = Server::start(rove_push_fakes::Http::Any, |_, _| http::Response::new("7".to_owned())).await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), server.certificate()).unwrap();
        let documents = Documents::new(Some(file.path())).unwrap();
        let url = server.url();
        assert_eq!(documents.json::<u8>(&url).await.unwrap(), 7);
        for (fault, reason) in [(Fault::EndlessBody, "more than"), (Fault::Redirect(url.clone()), "status 307")] {
            server.next(fault);
            let error = documents.json::<u8>(&url).await.unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
