//! Serves browsers: the files of the web chat, its security headers, and CORS for other pages.

mod files;
mod languages;
mod origins;

use std::sync::Arc;

use axum::extract::{Request, State};
use axum::response::{Html, IntoResponse, Response};
use http::{HeaderMap, HeaderName, Method, StatusCode, header};
use parking_lot::RwLock;
use rove_protocol::registry::ErrorCode;
use rove_server_node::tls::Served;
use rove_server_services::address::NO_SUB_PATH;

use super::api::Api;
use super::error::ApiError;
pub use files::{EmbeddedPage, Files};
pub use languages::{LanguageError, Languages};
pub(super) use origins::cors;

/// The page for a join link on a server without the web chat. It has no script and loads nothing,
/// so the secret after `#` stays in the browser.
const JOIN_IN_AN_APP: &str = include_str!("join.html");
const NO_PAGE: &str = include_str!("no-page.html");
const SUB_PATH: &str = include_str!("sub-path.html");
/// The policy of these three pages.
const NO_SCRIPTS: [(HeaderName, &str); 1] = [(header::CONTENT_SECURITY_POLICY, "default-src 'none'")];

/// What a node offers to browsers.
#[derive(Debug, Default)]
pub struct Web {
    pub files: RwLock<Files>,
    /// The translations, whose answers are among the files.
    pub languages: Languages,
    /// Whether the node should serve the web chat of its program, which has none.
    pub is_not_built: bool,
    /// Other pages that may call the API.
    pub origins: Vec<String>,
    /// Whether the TCP port also answers without TLS, as that of a development server does.
    pub plain: bool,
    /// The certificate, whose hash browsers may need for WebTransport.
    pub certificate: Option<Arc<Served>>,
}

impl Web {
    /// For the log and for the page.
    pub const NOT_BUILT: &str = "this server was built without the web chat. To get it, install Node.js 20 or newer, \
        run `rustup target add wasm32-unknown-unknown`, and build the server again: with `make build`, or with \
        `cargo install --force`. `web_chat = false` switches the page off";

    /// Answers a request for `/` if there is no page: in HTML for a browser, otherwise as the API.
    fn without_page(&self, fields: &HeaderMap) -> Response {
        let reason = if self.is_not_built { Self::NOT_BUILT } else { "the web chat of this server is switched off" };
        if !wants_html(fields) {
            return ApiError::new(ErrorCode::NotFound, reason).into_response();
        }
        let parts = reason.split('`').enumerate();
        let html: String = parts
            .flat_map(|(at, part)| if at % 2 == 0 { ["", part, ""] } else { ["<code>", part, "</code>"] })
            .collect();
        (StatusCode::NOT_FOUND, NO_SCRIPTS, Html(NO_PAGE.replace("REASON", &html))).into_response()
    }
}

impl Api {
    /// Serves these files of the page from now on.
    pub fn replace_page(&self, mut files: Files) {
        self.0.web.languages.add_to(&mut files);
        *self.0.web.files.write() = files;
    }
}

/// Opens a join link in the web chat, or explains how to use it in an app.
#[utoipa::path(get, path = "/j", tag = "conversations",
    responses((status = 200, content_type = "text/html", body = String)))]
pub(super) async fn join_page(State(api): State<Api>, request: Request) -> Response {
    respond(&api, files::INDEX, &request).unwrap_or_else(|| (NO_SCRIPTS, Html(JOIN_IN_AN_APP)).into_response())
}

/// Answers all paths that are not in the API.
pub(super) async fn file(State(api): State<Api>, request: Request) -> Response {
    let path = request.uri().path();
    let reads = matches!(*request.method(), Method::GET | Method::HEAD);
    let response = match path {
        _ if !reads => None,
        "/" => respond(&api, files::INDEX, &request).or_else(|| Some(api.0.web.without_page(request.headers()))),
        languages::PATH => {
            let name = api.0.web.languages.file_for(request.uri().query().unwrap_or(""));
            respond(&api, &name, &request)
        }
        _ => respond(&api, path, &request),
    };
    response.unwrap_or_else(|| not_found(path, request.headers()))
}

/// Answers an unknown path. A proxy may have left the prefix of a sub-path in it.
fn not_found(path: &str, fields: &HeaderMap) -> Response {
    if path.starts_with("/v1/") {
        ApiError::new(ErrorCode::NotFound, "this path does not exist; see /openapi.json").into_response()
    } else if wants_html(fields) {
        (StatusCode::NOT_FOUND, NO_SCRIPTS, Html(SUB_PATH)).into_response()
    } else {
        let message = format!("this path does not exist; see /openapi.json. {NO_SUB_PATH}");
        ApiError::new(ErrorCode::NotFound, message).into_response()
    }
}

fn wants_html(fields: &HeaderMap) -> bool {
    fields.get(header::ACCEPT).and_then(|value| value.to_str().ok()).is_some_and(|types| types.contains("text/html"))
}

fn respond(api: &Api, path: &str, request: &Request) -> Option<Response> {
    let field = |name: HeaderName| request.headers().get(name).and_then(|value| value.to_str().ok());
    let files = api.0.web.files.read();
    let (file, coding) = files.get(path, field(header::ACCEPT_ENCODING).unwrap_or(""))?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_server_without_the_web_chat_names_the_reason() {
        for (is_not_built, accept, kind, words) in [
            (true, "text/html,*/*", "text/html", "<code>rustup target add wasm32-unknown-unknown</code>"),
            (true, "*/*", "application/json", "built without the web chat"),
            (false, "text/html", "text/html", "switched off"),
        ] {
            let fields = HeaderMap::from_iter([(header::ACCEPT, accept.parse().unwrap())]);
            let (head, body) = Web { is_not_built, ..Web::default() }.without_page(&fields).into_parts();
            assert_eq!(head.status, StatusCode::NOT_FOUND);
            assert!(head.headers[header::CONTENT_TYPE].to_str().unwrap().starts_with(kind));
            let body = axum::body::to_bytes(body, 4_096).await.unwrap();
            assert!(String::from_utf8_lossy(&body).contains(words), "{body:?}");
        }
    }
}
