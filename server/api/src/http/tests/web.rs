//! The web chat and CORS.

use http::{Method, StatusCode};

use super::{Call, Server, call};
use crate::http::Web;

/// Returns a small web chat, and one other page that may call the API.
pub(super) fn small() -> Web {
    let files = [("/index.html", "the page"), ("/index.html.br", "compressed"), ("/assets/a-1.wasm", "wasm")];
    let files = files.into_iter().map(|(path, text)| (path.to_owned(), text.into())).collect();
    Web { files: parking_lot::RwLock::new(files), origins: vec!["https://app.example".to_owned()], ..Web::default() }
}

fn get(path: &str) -> Call {
    call(&Method::GET, path)
}

#[tokio::test]
async fn the_page_may_connect_only_to_its_host_and_the_nodes() {
    let server = Server::start().await;
    for path in ["/", "/j"] {
        let page = server.answer(get(path).with("host", "balancer.example")).await;
        assert_eq!(page.text, "the page");
        let policy = page.fields["content-security-policy"].to_str().unwrap();
        let connect = "connect-src 'self' https://balancer.example wss://balancer.example \
                       https://chat.example:7683 wss://chat.example:7683;";
        assert!(policy.starts_with("default-src 'none';") && policy.contains(connect), "{policy}");
    }
}

#[tokio::test]
async fn no_cache_may_keep_an_answer_of_the_api() {
    let server = Server::start().await;
    let alice = server.sign_up("alice").await;
    for path in ["/v1/devices", "/v1/export", "/v1/discovery", "/v1/app/events", "/readyz", "/assets/missing"] {
        let answer = server.answer(get(path).bearer(alice.secret("access_token"))).await;
        assert_eq!(answer.fields["cache-control"], "no-store", "{path}");
    }
}

#[tokio::test]
async fn files_are_compressed_and_revalidated() {
    let server = Server::start().await;
    let page = server.answer(get("/").with("accept-encoding", "gzip, br")).await;
    assert_eq!((page.text.as_str(), page.fields["content-encoding"].as_bytes()), ("compressed", &b"br"[..]));
    let again = || get("/").with("if-none-match", page.fields["etag"].to_str().unwrap());
    assert_eq!(server.answer(again().with("accept-encoding", "br")).await.status, StatusCode::NOT_MODIFIED);
    assert_eq!(server.answer(again()).await.text, "the page", "each coding has its own tag");
    let wasm = server.answer(get("/assets/a-1.wasm")).await;
    assert_eq!(wasm.fields["content-type"], "application/wasm");
    assert!(wasm.fields["cache-control"].to_str().unwrap().contains("immutable"));
    for missing in [get("/assets/../index.html"), get("/assets"), call(&Method::POST, "/")] {
        assert_eq!(server.answer(missing).await.error(), (404, "NotFound"));
    }
}

#[tokio::test]
async fn another_page_may_upload_and_read_the_offset() {
    let server = Server::start().await;
    let from_page = |method| call(method, "/v1/uploads/1/2").with("origin", "https://app.example");
    let preflight = server.answer(from_page(&Method::OPTIONS).with("access-control-request-method", "PATCH")).await;
    let refusal = server.answer(from_page(&Method::PATCH)).await;
    for (answer, field, wanted) in [
        (&preflight, "access-control-allow-methods", "PATCH"),
        (&preflight, "access-control-allow-headers", "upload-offset"),
        (&refusal, "access-control-expose-headers", "upload-offset"),
    ] {
        assert!(answer.fields[field].to_str().unwrap().contains(wanted), "{field}");
    }
    assert_eq!(server.answer(from_page(&Method::POST)).await.error(), (405, "Unsupported"));
}

#[tokio::test]
async fn only_known_pages_may_call_the_api() {
    let server = Server::start().await;
    for (origin, allowed) in
        [("https://app.example", true), ("https://chat.example:7683", true), ("https://other.example", false)]
    {
        let preflight = call(&Method::OPTIONS, "/v1/log-in").with("access-control-request-method", "POST");
        // Errors need the header too, or the page could not read them.
        for call in [preflight, get("/v1/devices")] {
            let answer = server.answer(call.with("origin", origin)).await;
            let named = answer.fields.get("access-control-allow-origin").map(|origin| origin.to_str().unwrap());
            assert_eq!(named, allowed.then_some(origin));
        }
    }
}
