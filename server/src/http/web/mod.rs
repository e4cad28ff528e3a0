//! Serves browsers: the files of the web chat, its security headers, and CORS for other pages.

mod files;
mod origins;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{Html, IntoResponse, Response};
use http::{HeaderName, Method, StatusCode, header};
use rove_protocol::registry::ErrorCode;

use super::api::Api;
use super::error::ApiError;
use crate::tls::Served;
pub use files::Files;
pub(super) use origins::cors;
pub use origins::is_origin;

/// The page for a join link on a server without the web chat. It has no script and loads nothing,
/// so the secret after `#` stays in the browser.
const JOIN_IN_AN_APP: &str = include_str!("join.html");

/// What a node offers to browsers.
#[derive(Debug, Default)]
pub struct Web {
    pub files: Files,
    /// Other pages that may call the API.
    pub origins: Vec<String>,
    /// Whether the TCP port also answers without TLS, as that of a development server does.
    pub plain: bool,
    /// The certificate, whose hash browsers may need for WebTransport.
    pub certificate: Option<Arc<Served>>,
}

/// Opens a join link in the web chat, or explains how to use it in an app.
#[utoipa::path(get, path = "/j", tag = "conversations",
    responses((status = 200, content_type = "text/html", body = String)))]
pub(super) async fn join_page(State(api): State<Api>, request: Request) -> Response {
    let in_an_app =
        || ([(header::CONTENT_SECURITY_POLICY, "default-src 'none'")], Html(JOIN_IN_AN_APP)).into_response();
    respond(&api, files::INDEX, &request).unwrap_or_else(in_an_app)
}

/// Answers all paths that are not in the API.
pub(super) async fn file(State(api): State<Api>, request: Request) -> Result<Response, ApiError> {
    let (path, missing) = match request.uri().path() {
        "/" => (files::INDEX, "this server has no web chat: it is switched off, or was not built"),
        path => (path, "this path does not exist; see /openapi.json"),
    };
    let reads = matches!(*request.method(), Method::GET | Method::HEAD);
    let response = reads.then(|| respond(&api, path, &request)).flatten();
    response.ok_or_else(|| ApiError::new(ErrorCode::NotFound, missing))
}

fn respond(api: &Api, path: &str, request: &Request) -> Option<Response> {
    let field = |name: HeaderName| request.headers().get(name).and_then(|value| value.to_str().ok());
    let (file, coding) = api.0.web.files.get(path, field(header::ACCEPT_ENCODING).unwrap_or(""))?;
    let host = request.uri().authority().map(http::uri::Authority::as_str).or(field(header::HOST));
    let nodes = origins::nodes(api);
    // A worker gets its policy from the response with its script, so every file has the policy.
    let policy = origins::policy(nodes.iter().map(String::as_str).chain(host), api.0.web.plain);
    let fields = [
        (header::CONTENT_TYPE, files::content_type(path)),
        (header::CONTENT_SECURITY_POLICY, &policy),
        (header::ETAG, &file.tag),
        (header::CACHE_CONTROL, cache_control(path)),
        (header::VARY, "accept-encoding"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "no-referrer"),
        (HeaderName::from_static("cross-origin-opener-policy"), "same-origin"),
    ];
    if field(header::IF_NONE_MATCH).is_some_and(|tags| tags.contains(&file.tag)) {
        return Some((StatusCode::NOT_MODIFIED, fields).into_response());
    }
    let coding = coding.map(|coding| [(header::CONTENT_ENCODING, coding)]);
    Some((fields, coding, file.bytes.clone()).into_response())
}

/// The name of an asset changes with its content. Browsers must still revalidate scripts, because
/// their policy names the nodes.
fn cache_control(path: &str) -> &'static str {
    let is_script = files::content_type(path).starts_with("text/javascript");
    if path.starts_with("/assets/") && !is_script { "public, max-age=31536000, immutable" } else { "no-cache" }
}
