//! Downloads small documents from hosts that the operator has named.

use std::path::Path;
use std::time::Duration;

use reqwest::{RequestBuilder, StatusCode};
use serde::de::DeserializeOwned;
use url::{Url, form_urlencoded};

use super::connect::Connector;
use super::{Failure, Http, Reach, Roots};
use crate::Endpoint;

/// Limit of a document: ten times the keys of a large OpenID provider.
const BYTES: usize = 256 * 1024;
/// Time limit for a download. A user who logs in may wait for two of them.
const TIME: Duration = Duration::from_secs(5);

type AnyError = Box<dyn std::error::Error + Send + Sync>;

/// Why a document cannot be downloaded. The text is for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DocumentError(String);

/// An HTTPS client for rare downloads. Each has its own connection. Redirects are not followed.
pub struct Documents {
    connector: Connector,
    http: reqwest::Client,
}

impl Documents {
    /// Creates a client that trusts the system's authorities, and those in the PEM file `ca`.
    pub fn new(ca: Option<&Path>) -> Result<Self, DocumentError> {
        let tls = Roots::system().client(ca, Http::Any).map_err(|error| DocumentError(error.to_string()))?;
        let connector = Connector::new(tls, Reach::Anything);
        let http = connector.builder().user_agent("rove").pool_max_idle_per_host(0).build();
        Ok(Self { connector, http: http.map_err(|error| DocumentError(error.to_string()))? })
    }

    /// Returns the JSON document at `url`.
    pub async fn json<T: DeserializeOwned>(&self, url: &str) -> Result<T, DocumentError> {
        self.call(url, |url| self.http.get(url), |status| status.is_success()).await
    }

    /// Posts a form to an endpoint of OAuth 2.0, and returns its JSON answer, also that of a
    /// refusal. `client` has the id and the secret for HTTP Basic (RFC 6749, section 2.3.1).
    pub async fn post_form<T: DeserializeOwned>(
        &self,
        url: &str,
        form: &[(&str, &str)],
        client: Option<(&str, &str)>,
    ) -> Result<T, DocumentError> {
        let request = |url: Url| {
            let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
            let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(form).finish();
            let request = self.http.post(url).header("content-type", "application/x-www-form-urlencoded");
            let request = request.header("accept", "application/json").body(body);
            match client {
                Some((id, secret)) => request.basic_auth(encoded(id), Some(encoded(secret))),
                None => request,
            }
        };
        self.call(url, request, |status| matches!(status.as_u16(), 200 | 400 | 401 | 403)).await
    }

    async fn call<T: DeserializeOwned>(
        &self,
        url: &str,
        request: impl FnOnce(Url) -> RequestBuilder,
        has_document: fn(StatusCode) -> bool,
    ) -> Result<T, DocumentError> {
        let bytes = tokio::time::timeout(TIME, self.read(url, request, has_document)).await;
        let bytes = bytes.unwrap_or_else(|_| Err("no answer in time".into()));
        let parsed = bytes.and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        parsed.map_err(|error| DocumentError(format!("{url}: {error}")))
    }

    async fn read(
        &self,
        url: &str,
        request: impl FnOnce(Url) -> RequestBuilder,
        has_document: fn(StatusCode) -> bool,
    ) -> Result<Vec<u8>, AnyError> {
        let url = self.connector.url(&Endpoint::parse(url)?)?;
        let mut response = request(url).send().await.map_err(Failure::from)?;
        if !has_document(response.status()) {
            return Err(format!("status {}", response.status()).into());
        }
        let mut body = Vec::new();
        while let Some(chunk) = response.chunk().await.map_err(Failure::from)? {
            if body.len() + chunk.len() > BYTES {
                return Err(format!("the document has more than {BYTES} bytes").into());
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }
}

#[cfg(test)]
mod tests {
    use rove_push_fakes::{Fault, Server};

    use super::*;

    #[tokio::test]
    async fn a_document_has_a_limit_and_no_redirect() {
        let server = Server::start(rove_push_fakes::Http::Any, |_, _| http::Response::new("7".to_owned())).await;
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), server.certificate()).unwrap();
        let (documents, url) = (Documents::new(Some(file.path())).unwrap(), server.url());
        assert_eq!(documents.json::<u8>(&url).await.unwrap(), 7);
        for (fault, reason) in [(Fault::EndlessBody, "more than"), (Fault::Redirect(url.clone()), "status 307")] {
            server.next(fault);
            let error = documents.json::<u8>(&url).await.unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
    }
}
