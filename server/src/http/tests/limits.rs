//! Tests that requests cannot cause unlimited work.

use super::*;
use crate::limits::table::LOG_INS;

#[tokio::test]
async fn metrics_need_a_place_and_health_checks_do_not() {
    let server = Server::start().await;
    let _places: Vec<_> = std::iter::from_fn(|| server.api.0.requests.enter([192, 0, 2, 1].into()).ok()).collect();
    assert_eq!(server.answer(call(&Method::GET, "/metrics")).await.error(), (503, "Busy"));
    assert_eq!(server.answer(call(&Method::GET, "/healthz")).await.status, StatusCode::OK);
}

#[tokio::test]
async fn successful_log_ins_are_limited_and_the_owner_gets_in_elsewhere() {
    let server = Server::limited(true).await;
    let alice = server.sign_up("alice").await;
    server.sign_up("bob").await;
    for _ in 0..LOG_INS.burst {
        assert_eq!(server.log_in("alice", PASSWORD).await.status, StatusCode::OK);
    }
    let log_in = |from| Call { from, ..post("/v1/log-in", &json!({ "handle": "alice", "password": PASSWORD })) };
    for from in [[192, 0, 2, 1], [192, 0, 2, 2]] {
        assert_eq!(server.answer(log_in(from)).await.error(), (429, "RateLimited"));
    }
    let devices = server.devices(alice.secret("access_token")).await;
    assert_eq!(devices.body["devices"].as_array().unwrap().len(), 1 + LOG_INS.burst as usize);
    assert_eq!(server.answer(log_in([198, 51, 100, 7])).await.status, StatusCode::OK);
    assert_eq!(server.log_in("bob", PASSWORD).await.status, StatusCode::OK);
}
