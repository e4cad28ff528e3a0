//! The HTTP API with an independent client: curl.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::process::Command;

use rove_tests::people::PASSWORD;
use rove_tests::tools::has_curl;
use rove_tests::{Cluster, Server, until};
use serde_json::{Value, json};

/// Sends a POST request with curl. Returns the status, the HTTP version and the response.
fn curl_post(server: &Server, version: &str, path: &str, body: &Value) -> (u16, String, Value) {
    let output = Command::new("curl")
        .args(["--silent", "--show-error", "--insecure", "--max-time", "30", version])
        .args(["--header", "content-type: application/json", "--data", &body.to_string()])
        .args(["--write-out", "\n%{http_code} %{http_version}"])
        .arg(format!("https://{}{path}", server.https))
        .output()
        .expect("curl runs");
    let text = String::from_utf8(output.stdout).expect("curl prints text");
    let (answer, last) = text.rsplit_once('\n').unwrap_or_else(|| {
        panic!("curl failed: {}", String::from_utf8_lossy(&output.stderr));
    });
    let (status, http) = last.split_once(' ').expect("a status and a version");
    (status.parse().expect("a number"), http.to_owned(), serde_json::from_str(answer).unwrap_or(Value::Null))
}

/// Sends a GET request with curl. Returns the status and the response. The status is 0 if there is
/// no response.
fn curl_get(server: &Server, path: &str) -> (u16, String) {
    let output = Command::new("curl")
        .args(["--silent", "--insecure", "--max-time", "10", "--write-out", "\n%{http_code}"])
        .arg(format!("https://{}{path}", server.https))
        .output()
        .expect("curl runs");
    let text = String::from_utf8(output.stdout).expect("curl prints text");
    let (answer, status) = text.rsplit_once('\n').expect("a status");
    (status.parse().expect("a number"), answer.to_owned())
}

#[test]
fn curl_signs_up_and_logs_in_over_http_1_1_and_http_2() {
    if !has_curl("curl_signs_up_and_logs_in_over_http_1_1_and_http_2") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    for (version, expected, handle) in [("--http1.1", "1.1", "one"), ("--http2", "2", "two")] {
        let account = json!({ "handle": handle, "password": PASSWORD });
        let (status, http, signed_up) = curl_post(&server, version, "/v1/sign-up", &account);
        assert_eq!((status, http.as_str()), (201, expected), "{signed_up}");
        let (status, _, logged_in) = curl_post(&server, version, "/v1/log-in", &account);
        assert_eq!(status, 200, "{logged_in}");
        assert_eq!(logged_in["account"], signed_up["account"]);
        assert_ne!(logged_in["device"], signed_up["device"], "a log-in creates a new device");

        let (status, _, taken) = curl_post(&server, version, "/v1/sign-up", &account);
        assert_eq!((status, taken["error"]["code"].as_str()), (409, Some("NameTaken")));
        let wrong = json!({ "handle": handle, "password": "not the password" });
        let (status, _, refused) = curl_post(&server, version, "/v1/log-in", &wrong);
        assert_eq!((status, refused["error"]["code"].as_str()), (401, Some("Unauthenticated")));
        let nobody = json!({ "handle": "nobody", "password": PASSWORD });
        let (status, _, unknown) = curl_post(&server, version, "/v1/log-in", &nobody);
        assert_eq!((status, &unknown), (401, &refused), "an unknown handle gets the same answer");
        let (status, _, malformed) = curl_post(&server, version, "/v1/sign-up", &json!({ "handle": 7 }));
        assert!((400..=422).contains(&status), "{status} {malformed}");
        assert!(malformed["error"]["code"].is_string(), "{malformed}");
    }
    assert!(!server.log().contains("ERROR"), "{}", server.log());
    assert!(!server.log().contains(PASSWORD), "passwords are not logged");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_waits_for_its_cluster_answers_health_checks() {
    if !has_curl("a_node_that_waits_for_its_cluster_answers_health_checks") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(dir.path());
    cluster.kill_all();
    crate::nodes::opening::start_over(&mut cluster);
    let first = cluster.node(1).begin();
    let ask = |path: &str| tokio::task::block_in_place(|| curl_get(cluster.node(1), path));
    until("an answer of node 1", async || ask("/healthz").0 != 0).await;
    // SIGHUP does not end the node, and its status explains that it waits.
    first.hang_up();
    crate::nodes::waiting::waits(cluster.node(1).dir(), "to form the cluster").await;
    assert_eq!(ask("/healthz"), (200, "ok\n".to_owned()));
    assert_eq!(ask("/readyz"), (503, "starting\n".to_owned()));
    let (status, refused) = ask("/v1/discovery");
    let refused: Value = serde_json::from_str(&refused).unwrap();
    assert_eq!((status, refused["error"]["code"].as_str()), (503, Some("Unavailable")));

    let others = [2, 3].map(|node| (node, cluster.node(node).begin()));
    until("node 1 being ready", async || {
        let (status, why) = ask("/readyz");
        assert!(status == 200 || status == 503, "{status} {why}");
        status == 200
    })
    .await;
    assert_eq!(ask("/v1/discovery").0, 200);
    cluster.wait_for_node(1, first);
    for (node, starting) in others {
        cluster.wait_for_node(node, starting);
    }
    cluster.node(1).wait_for_log("the configuration was read again").await;
}

#[test]
fn other_machines_reach_the_admin_interface_with_the_token() {
    const TOKEN: &str = "0123456789abcdef0123456789abcdef";
    if !has_curl("other_machines_reach_the_admin_interface_with_the_token") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("admin-token"), format!("{TOKEN}\n")).unwrap();
    let table = "admin = { listen = \"127.0.0.1:0\", token_file = \"admin-token\" }\n";
    let server = Server::start_with(dir.path(), table);
    let log = server.log();
    let line = log.lines().find(|line| line.contains("the admin interface accepts")).expect("the log has the address");
    let address = line.rsplit_once("address=").expect("an address").1.trim();
    let ask = |token: &str, path: &str| {
        let output = Command::new("curl")
            .args(["--silent", "--insecure", "--max-time", "10", "--write-out", "\n%{http_code}"])
            .args(["--header", &format!("authorization: Bearer {token}"), &format!("https://{address}{path}")])
            .output()
            .expect("curl runs");
        let text = String::from_utf8(output.stdout).expect("curl prints text");
        let (answer, status) = text.rsplit_once('\n').expect("a status");
        (status.to_owned(), answer.to_owned())
    };
    let (status, metrics) = ask(TOKEN, "/metrics");
    assert!(status == "200" && metrics.contains("rove_node_ready"), "{status}: {metrics}");
    let (status, answer) = ask(TOKEN, "/v1/status");
    assert!(status == "200" && answer.contains("partitions"), "{status}: {answer}");
    for wrong in ["", "0123456789abcdef0123456789abcdee", &TOKEN[1..]] {
        for path in ["/metrics", "/v1/status", "/v1/accounts/alice", "/unknown"] {
            let (status, answer) = ask(wrong, path);
            assert!(status == "401" && answer.contains("admin.token_file"), "{path}: {status}, {answer}");
        }
    }
    assert_eq!(curl_get(&server, "/metrics").0, 401, "[admin] does not open the port for clients");

    // A new token counts at once.
    std::fs::write(dir.path().join("admin-token"), TOKEN.replace('0', "f")).unwrap();
    assert_eq!(ask(TOKEN, "/v1/status").0, "401");
    assert_eq!(ask(&TOKEN.replace('0', "f"), "/v1/status").0, "200");
}
