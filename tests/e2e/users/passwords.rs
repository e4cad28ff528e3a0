//! A change of the password ends the access of a thief.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use http::Method;
use rove_tests::people::{PASSWORD, logged_in, signed_up};
use rove_tests::{Server, http3};
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_10_4_a_new_password_revokes_the_other_devices_by_default() {
    const NEW: &str = "another horse battery";
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (_, owner) = signed_up(&server, "alice").await;
    let (_, thief) = logged_in(&server, "alice").await;
    for (change, status) in [
        (json!({ "password": PASSWORD, "new_password": NEW, "log_out_others": false }), 200),
        (json!({ "password": NEW, "new_password": PASSWORD }), 401),
    ] {
        assert_eq!(http3::call(&server, Method::PUT, "/v1/password", &owner, Some(&change)).await.0, 204);
        assert_eq!(http3::call(&server, Method::GET, "/v1/devices", &thief, None).await.0, status, "{change}");
        assert_eq!(http3::call(&server, Method::GET, "/v1/devices", &owner, None).await.0, 200, "{change}");
    }
}
