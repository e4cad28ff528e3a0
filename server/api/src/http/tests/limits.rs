//! Tests that requests cannot cause unlimited work.

use rove_core::directory::{CodePurpose, DAY_MS, NewCode};
use rove_protocol::ids::AccountId;
use rove_server_node::limits::table::{FAILED_LOG_INS_OF_PAIR, LOG_INS};
use rove_server_services::config::{HashLimits, SignUps};

use super::*;
use crate::http::codes;

impl Server {
    /// Creates a one-time code, as an operator does.
    async fn code(&self, purpose: CodePurpose, account: AccountId, lifetime_ms: u64) -> String {
        let text = codes::draw().unwrap();
        let codes = vec![NewCode { code: codes::digest_of(&text).unwrap(), purpose, account, lifetime_ms }];
        self.node.run(&DirectoryCommand::AddCodes { codes }).await.unwrap();
        text
    }

    /// Makes every request that needs a hash fail with `Busy`.
    fn stop_hashing(&self) {
        self.api.0.passwords.set_limits(HashLimits { concurrent: 0, queued: 0 });
    }
}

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

#[tokio::test]
async fn a_false_invitation_reveals_no_handle_and_costs_no_hash() {
    let server = Server::start().await;
    server.api.configure(ApiConfig { sign_ups: SignUps::Invitation, rate_limits: false, ..ApiConfig::default() });
    let sign_up = |handle: &str, invitation: &str| {
        post("/v1/sign-up", &json!({ "handle": handle, "password": PASSWORD, "invitation": invitation }))
    };
    let used = server.code(CodePurpose::Invitation, AccountId(0), DAY_MS).await;
    for _ in ["the sign-up", "its repeat"] {
        let answer = server.answer(sign_up("alice", &used).with("idempotency-key", "a")).await;
        assert_eq!(answer.status, StatusCode::CREATED, "{}", answer.text);
    }
    let expired = server.code(CodePurpose::Invitation, AccountId(0), 0).await;
    let for_a_reset = server.code(CodePurpose::Reset, AccountId(1), DAY_MS).await;
    server.stop_hashing();
    for code in [used.as_str(), &expired, &for_a_reset, "0000-0000-0000-0000"] {
        for call in [sign_up("alice", code), sign_up("bob", code), sign_up("alice", code).with("idempotency-key", "b")]
        {
            assert_eq!(server.answer(call).await.error(), (403, "Forbidden"));
        }
    }
}

#[tokio::test]
async fn a_reset_that_cannot_succeed_costs_no_hash_and_counts_as_failed() {
    let server = Server::limited(true).await;
    let id = |answer: Answer| AccountId(answer.body["account"].as_u64().unwrap());
    let alice = id(server.sign_up("alice").await);
    let bob = id(server.sign_up("bob").await);
    let expired = server.code(CodePurpose::Reset, alice, 0).await;
    let suspended = server.code(CodePurpose::Reset, bob, DAY_MS).await;
    server.node.run(&DirectoryCommand::SuspendAccount { account: bob }).await.unwrap();
    server.stop_hashing();
    for (host, code, refusal) in [(1, expired, (401, "Unauthenticated")), (2, suspended, (403, "Revoked"))] {
        let body = json!({ "code": code, "new_password": PASSWORD });
        let reset = || server.answer(Call { from: [198, 51, 100, host], ..post("/v1/reset-password", &body) });
        assert_eq!(reset().await.error(), refusal);
        let answers = futures::future::join_all((0..100).map(|_| reset())).await;
        assert!(answers.iter().any(|answer| answer.error() == (429, "RateLimited")));
    }
}

#[tokio::test]
async fn attempts_over_the_limit_cost_no_hash() {
    let server = Server::limited(true).await;
    server.stop_hashing();
    for _ in 0..FAILED_LOG_INS_OF_PAIR.burst {
        assert_eq!(server.log_in("alice", PASSWORD).await.error(), (503, "Busy"));
    }
    assert_eq!(server.log_in("alice", PASSWORD).await.error(), (429, "RateLimited"));
}
