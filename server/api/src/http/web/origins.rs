//! Decides which pages may call the API, and to which addresses the web chat may connect.

use std::collections::BTreeSet;
use std::time::Duration;

use http::{HeaderName, HeaderValue, Method, Uri};
use tower_http::cors::{AllowOrigin, CorsLayer};

use crate::http::api::Api;

/// How long a browser remembers a preflight: the limit of Chromium.
const PREFLIGHT: Duration = Duration::from_secs(2 * 3_600);
/// The fields that a page may send, that it may read, and both.
const REQUEST_FIELDS: [&str; 8] = [
    "authorization",
    "content-type",
    "idempotency-key",
    "if-none-match",
    "if-range",
    "last-event-id",
    "range",
    "rove-copy-from",
];
const RESPONSE_FIELDS: [&str; 5] = ["accept-ranges", "content-range", "etag", "location", "retry-after"];
const UPLOAD_FIELDS: [&str; 4] = ["upload-complete", "upload-draft-interop-version", "upload-length", "upload-offset"];

/// Returns the layer that answers preflights and adds the CORS headers.
///
/// The API has no cookies, so another page could not act for a user. But it could let its visitors
/// guess passwords and sign up, each from another address. So only known pages are allowed.
pub(in crate::http) fn cors(api: Api) -> CorsLayer {
    let allowed = move |origin: &HeaderValue, _: &_| {
        origin.to_str().is_ok_and(|origin| is_allowed(origin, &api.0.web.origins, &nodes(&api)))
    };
    let names = |names: &[&'static str]| {
        names.iter().chain(&UPLOAD_FIELDS).map(|name| HeaderName::from_static(name)).collect::<Vec<_>>()
    };
    CorsLayer::new()
        .allow_origin(AllowOrigin::predicate(allowed))
        .allow_methods([Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allow_headers(names(&REQUEST_FIELDS))
        .expose_headers(names(&RESPONSE_FIELDS))
        .max_age(PREFLIGHT)
}

/// Returns `host:port` of each node.
pub(super) fn nodes(api: &Api) -> Vec<String> {
    api.0.nodes.ranked("").into_iter().map(|node| node.address).collect()
}

/// Allows the configured origins, the web chat of each node, and pages on the user's own machine.
fn is_allowed(origin: &str, configured: &[String], nodes: &[String]) -> bool {
    let is_node = |node: &String| {
        let node = node.strip_suffix(":443").unwrap_or(node);
        origin.strip_prefix("https://").is_some_and(|origin| origin.eq_ignore_ascii_case(node))
    };
    let is_local = |uri: Uri| matches!(uri.host(), Some("localhost" | "127.0.0.1" | "[::1]"));
    configured.iter().any(|allowed| allowed == "*" || allowed == origin)
        || nodes.iter().any(is_node)
        || origin.parse().is_ok_and(is_local)
}

/// Returns the content security policy of the web chat. It may connect only to `hosts`. It shows
/// decrypted files as `blob:`, and saves large ones through a frame that its service worker fills.
///
/// `plain` adds the schemes without TLS, for a development server.
pub(super) fn policy<'a>(hosts: impl Iterator<Item = &'a str>, plain: bool) -> String {
    // One host is from the request. Other characters could add sources or directives.
    let is_host = |host: &&str| host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-:".contains(&byte));
    let schemes = if plain { &["https", "wss", "http", "ws"][..] } else { &["https", "wss"] };
    let hosts: BTreeSet<_> = hosts.filter(is_host).collect();
    let sources = hosts.iter().flat_map(|host| schemes.iter().map(move |scheme| format!(" {scheme}://{host}")));
    format!(
        "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; img-src 'self' blob:; \
         media-src 'self' blob:; frame-src 'self'; worker-src 'self'; manifest-src 'self'; connect-src 'self'{}; \
         require-trusted-types-for 'script'; trusted-types rove; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        sources.collect::<String>()
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_configured_pages_and_local_pages_are_allowed() {
        let configured = ["https://app.example".to_owned()];
        let nodes = ["a.example:7683", "b.example:443"];
        let allowed = |origin| is_allowed(origin, &configured, &nodes.map(str::to_owned));
        for origin in ["https://app.example", "https://a.example:7683", "https://b.example", "http://localhost:5173"] {
            assert!(allowed(origin), "{origin}");
        }
        for origin in ["https://a.example", "http://a.example:7683", "https://localhost.example", "null", ""] {
            assert!(!allowed(origin), "{origin}");
        }
        assert!(is_allowed("https://any.example", &["*".to_owned()], &[]));
    }

    #[test]
    fn a_host_cannot_add_to_the_policy() {
        let policy = policy(["a.example:7683", "x; script-src *", "* data:"].into_iter(), false);
        assert!(policy.contains("connect-src 'self' https://a.example:7683 wss://a.example:7683; "), "{policy}");
        assert!(!policy.contains('*'), "{policy}");
    }
}
