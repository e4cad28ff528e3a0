//! The page that a browser shows for a join link.

use axum::response::{Html, IntoResponse};
use http::header;

/// The page has no script and loads nothing, so the secret after `#` stays in the browser.
const PAGE: &str = r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark">
<meta name="robots" content="noindex">
<title>Join a group on Rove</title>
<h1>Join a group on Rove</h1>
<p>Copy the whole address of this page, including the part after <code>#</code>.
Paste it into your Rove app, or into this command in place of LINK:
<pre>rove join 'LINK'</pre>
<p>You need an account on this server first: see <code>rove sign-up --help</code>.
</html>
"#;

/// Explains how to use a join link.
#[utoipa::path(get, path = "/j", tag = "conversations",
    responses((status = 200, content_type = "text/html", body = String)))]
pub(super) async fn join_page() -> impl IntoResponse {
    ([(header::CONTENT_SECURITY_POLICY, "default-src 'none'")], Html(PAGE))
}
