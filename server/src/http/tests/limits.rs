//! Tests that requests cannot cause unlimited work.

use super::*;

#[tokio::test]
async fn metrics_need_a_place_and_health_checks_do_not() {
    let server = Server::start().await;
    let _places: Vec<_> = std::iter::from_fn(|| server.api.0.requests.enter([192, 0, 2, 1].into()).ok()).collect();
    assert_eq!(server.answer(call(&Method::GET, "/metrics")).await.error(), (503, "Busy"));
    assert_eq!(server.answer(call(&Method::GET, "/healthz")).await.status, StatusCode::OK);
}
