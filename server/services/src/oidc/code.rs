//! Redeems the authorization codes of the web chat (RFC 6749, section 4.1, with RFC 7636).
//!
//! The server calls the token endpoint in place of the page. So the provider needs no CORS, a
//! client secret stays on the server, and the page's security policy names no further host.
//!
//! The nonce is the PKCE challenge, so any node can check it without state.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::StatusCode;
use rove_core::directory::Digest;
use rove_push::Endpoint;
use serde::Deserialize;
use serde_json::Value;
use utoipa::ToSchema;

use super::{Discovery, Identity, Issuer, Published, TokenError, reason};

/// Why a login in a page fails. A `String` is the provider's reason, as plain text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CodeError {
    /// The documents of the provider are missing, or have no key.
    #[error(transparent)]
    Keys(TokenError),
    /// The message leaves out the reason, which may name hosts of the operator's network.
    #[error("the token endpoint of the OpenID provider does not answer; try again later")]
    NoAnswer(String),
    #[error("the token endpoint of the OpenID provider fails: {0}")]
    Failing(String),
    #[error("the provider has refused the code: {0}")]
    Refused(String),
    #[error("the provider has refused the client id or the secret of this server: {0}")]
    Client(String),
    #[error("the provider gives no ID token: {0}")]
    Other(String),
    #[error("the OpenID provider publishes no {0} with https")]
    Endpoint(&'static str),
}

/// The answer of the provider to a login in a browser.
#[derive(Deserialize, ToSchema)]
pub struct Grant {
    /// The authorization code.
    code: String,
    /// The PKCE verifier. Its S256 challenge must also have been the `nonce` of the login.
    code_verifier: String,
    /// The address to which the provider has sent the code.
    redirect_uri: String,
}

impl Grant {
    /// Returns whether the holder of the verifier has begun the login of this identity. This makes
    /// a stolen code useless even if the provider ignores PKCE.
    pub fn has_asked_for(&self, identity: &Identity) -> bool {
        identity.nonce == Some(URL_SAFE_NO_PAD.encode(Digest::of(self.code_verifier.as_bytes()).0))
    }
}

/// Where a page sends the user to log in.
pub struct Authorization {
    pub endpoint: String,
    pub scope: String,
}

impl Issuer {
    pub async fn authorization(&self) -> Result<Authorization, CodeError> {
        let discovery = &self.discovered().await?.discovery;
        let endpoint = authorization_endpoint(discovery).inspect_err(log)?.to_owned();
        Ok(Authorization { endpoint, scope: self.config.scope(discovery.scopes_supported.as_deref()) })
    }

    /// Exchanges a code for an ID token, which is not verified yet. Other tokens are dropped.
    pub async fn redeem(&self, client_id: &str, grant: &Grant) -> Result<String, CodeError> {
        self.exchange(&self.discovered().await?.discovery, client_id, grant).await.inspect_err(log)
    }

    /// Sends an invented code. Most providers check the client first, and so reveal a wrong secret.
    pub(super) async fn try_client(&self, discovery: &Discovery, client_id: &str) -> Result<(), CodeError> {
        authorization_endpoint(discovery)?;
        let grant = Grant {
            code: "rove-server-doctor".to_owned(),
            code_verifier: URL_SAFE_NO_PAD.encode([0; 32]),
            redirect_uri: "https://localhost/".to_owned(),
        };
        self.exchange(discovery, client_id, &grant).await.map(drop)
    }

    async fn exchange(&self, discovery: &Discovery, client_id: &str, grant: &Grant) -> Result<String, CodeError> {
        let url = https("token_endpoint", discovery.token_endpoint.as_deref())?;
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", grant.code.as_str()),
            ("code_verifier", grant.code_verifier.as_str()),
            ("redirect_uri", grant.redirect_uri.as_str()),
        ];
        let methods = discovery.token_endpoint_auth_methods_supported.as_ref();
        let has_basic = methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"));
        let secret = self.web_secret.as_deref();
        let basic = if has_basic { secret.map(|secret| (client_id, secret)) } else { None };
        if basic.is_none() {
            form.push(("client_id", client_id));
            form.extend(secret.map(|secret| ("client_secret", secret)));
        }
        let answer = self.documents.post_form(url, &form, basic).await;
        let (status, body) = answer.map_err(|error| CodeError::NoAnswer(reason::plain(&error.to_string(), &[])))?;
        // The server's secret comes first, because a code of the caller's choice could split it.
        id_token(status, &body, &[secret.unwrap_or_default(), &grant.code, &grant.code_verifier])
    }

    async fn discovered(&self) -> Result<Arc<Published>, CodeError> {
        if self.known().is_none_or(|known| known.keys.is_empty()) {
            self.renew_keys().await;
        }
        let known = self.known().ok_or(CodeError::Keys(TokenError::Unreachable))?;
        if known.keys.is_empty() { Err(CodeError::Keys(TokenError::NoPublicKey)) } else { Ok(known) }
    }
}

/// Reads the answer of the token endpoint (RFC 6749, sections 5.1 and 5.2).
fn id_token(status: StatusCode, body: &[u8], secrets: &[&str]) -> Result<String, CodeError> {
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    let error = answer["error"].as_str();
    if status.is_success()
        && error.is_none()
        && let Some(token) = answer["id_token"].as_str()
    {
        return Ok(token.to_owned());
    }
    let said: Vec<_> = [error, answer["error_description"].as_str()].into_iter().flatten().collect();
    let reason = if said.is_empty() { format!("status {status}") } else { reason::plain(&said.join(": "), secrets) };
    Err(match error {
        _ if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => CodeError::Failing(reason),
        // The second one is from Glewlwyd.
        Some("invalid_grant" | "invalid_code") => CodeError::Refused(reason),
        // Not `unauthorized_client`, with which Glewlwyd also refuses a redirect URI.
        Some("invalid_client") => CodeError::Client(reason),
        _ if status == StatusCode::UNAUTHORIZED => CodeError::Client(reason),
        None if status == StatusCode::NOT_FOUND || status.is_redirection() => CodeError::Failing(reason),
        _ => CodeError::Other(reason),
    })
}

fn log(error: &CodeError) {
    match error {
        // Usually a code has only expired, but Entra also reports lasting faults in this way.
        CodeError::Refused(_) => tracing::info!("{error}"),
        CodeError::NoAnswer(error) => tracing::warn!(%error, "the token endpoint of the OpenID provider fails"),
        CodeError::Client(_) | CodeError::Other(_) => {
            tracing::warn!("{error}; check oidc.web_client_id and oidc.web_secret_file");
        }
        CodeError::Keys(_) | CodeError::Failing(_) | CodeError::Endpoint(_) => tracing::warn!("{error}"),
    }
}

fn authorization_endpoint(discovery: &Discovery) -> Result<&str, CodeError> {
    https("authorization_endpoint", discovery.authorization_endpoint.as_deref())
}

/// Checks an endpoint of the discovery document. Another scheme could run a script in the page.
fn https<'a>(name: &'static str, url: Option<&'a str>) -> Result<&'a str, CodeError> {
    url.filter(|url| Endpoint::parse(url).is_ok()).ok_or(CodeError::Endpoint(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_refusal_of_the_token_endpoint_keeps_its_reason() {
        for (status, body, expected) in [
            (200, r#"{"id_token":"t"}"#, r#"Ok("t")"#),
            (200, r#"{"access_token":"t"}"#, r#"Err(Other("status 200 OK"))"#),
            (400, r#"{"error":"invalid_grant","error_description":"a\nb"}"#, r#"Err(Refused("invalid_grant: a b"))"#),
            (400, r#"{"error":"invalid_client","error_description":7}"#, r#"Err(Client("invalid_client"))"#),
            (401, r#"{"error":"no","error_description":"not open sesame"}"#, r#"Err(Client("no: not …"))"#),
            (401, "<html>", r#"Err(Client("status 401 Unauthorized"))"#),
            (403, r#"{"error":"unauthorized_client"}"#, r#"Err(Other("unauthorized_client"))"#),
            (404, "", r#"Err(Failing("status 404 Not Found"))"#),
            (403, r#"{"error":"invalid_code"}"#, r#"Err(Refused("invalid_code"))"#),
            (503, r#"{"error_description":"upgrade"}"#, r#"Err(Failing("upgrade"))"#),
        ] {
            let result = id_token(StatusCode::from_u16(status).unwrap(), body.as_bytes(), &["open sesame"]);
            assert_eq!(format!("{result:?}"), expected);
        }
    }
}
