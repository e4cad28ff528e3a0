//! Tries every route of the OpenAPI document with the keys that must not work.

use bytes::Bytes;
use rove_tests::{Cluster, Server, http3};
use serde_json::{Value, json};

use super::App;
use crate::bots::admin;

const SCOPES: [&str; 7] = ["users", "tokens", "read", "conversations", "post", "act", "events"];
/// Every text of the first backend contains this.
const SECRET: &str = "private";

struct Route {
    line: String,
    scope: String,
    body: Bytes,
}

impl Route {
    async fn call(&self, app: &App, server: &Server) -> (u16, Value) {
        let send =
            async || app.send(server, &self.line, None, self.body.clone()).await.filter(|answer| answer.0 != 503);
        rove_tests::answered(&self.line, send).await
    }
}

/// Returns a valid request about the first backend's objects for each route.
async fn routes(server: &Server, conversation: &str, seq: &Value, file: &str) -> Vec<Route> {
    let document = http3::get(server, "/openapi.json").await.1;
    let mut routes = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let Some(path) = path.strip_prefix("/v1/app/") else { continue };
        let id = if path.starts_with("conversations-by-id") { conversation } else { "ria" };
        let path = path.replace("{id}", id).replace("{key}", "ride").replace("{seq}", &seq.to_string());
        let path = path.replace("{file}", file).replace("ride/files", "ride/files?name=other");
        for (method, operation) in methods.as_object().unwrap() {
            let body: &[u8] = match operation["operationId"].as_str().unwrap() {
                "put_user" => br#"{"name": "Other"}"#,
                "put_user_avatar" => b"\xff\xd8\xff",
                "put_conversation" => br#"{"title": "Other"}"#,
                "send_message" | "edit_message" => br#"{"text": "Other"}"#,
                "stream_message" => br#"{"offset": 0, "text": "Other"}"#,
                "import_messages" => br#"{"messages": []}"#,
                "upload_app_file" => b"Other",
                "count_unread" => br#"{"users": ["ria"]}"#,
                _ => b"",
            };
            let scope = operation["security"][0]["key"][0].as_str().unwrap().to_owned();
            routes.push(Route { line: format!("{} {path}", method.to_uppercase()), scope, body: body.into() });
        }
    }
    routes
}

async fn state(app: &App, server: &Server) -> Vec<Value> {
    let lists = ["users", "conversations", "conversations/ride/members", "conversations/ride/messages"];
    futures::future::join_all(lists.map(async |list| app.must(server, &format!("GET {list}"), Value::Null).await)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_route_needs_its_scope_a_valid_key_and_its_own_objects() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let rides = App::create(&server, "rides");
    rides.must(&server, "PUT users/ria", json!({ "name": SECRET })).await;
    let ride = json!({ "title": SECRET, "members": { "ria": "member" } });
    let ride = rides.must(&server, "PUT conversations/ride", ride).await;
    let sent = rides.must(&server, "POST conversations/ride/messages", json!({ "text": SECRET })).await;
    let file = rides.must(&server, "POST conversations/ride/files?name=a", json!(SECRET)).await["id"].take();
    rides.must(&server, "POST conversations/ride/messages", json!({ "files": [file] })).await;
    let mut routes = routes(&server, ride["id"].as_str().unwrap(), &sent["seq"], file.as_str().unwrap()).await;
    assert!(routes.len() >= 30, "{} routes", routes.len());
    let before = state(&rides, &server).await;

    let body = r#"{"text": "Other", "as": "ria"}"#.into();
    routes.push(Route { line: "POST conversations/ride/messages".to_owned(), scope: "act".to_owned(), body });
    for missing in SCOPES {
        let others: Vec<_> = SCOPES.into_iter().filter(|scope| *scope != missing).collect();
        let app = App::with_scopes(&server, "rides", &others.join(","));
        assert!(routes.iter().any(|route| route.scope == missing), "{missing}");
        for route in routes.iter().filter(|route| route.scope == missing) {
            let (status, answer) = route.call(&app, &server).await;
            assert!(status == 403 && answer.to_string().contains(&format!("`{missing}`")), "{}: {answer}", route.line);
        }
    }
    routes.pop();

    let revoked = App::create(&server, "rides").key;
    admin(&server, &["key", "revoke", "rides", &revoked]);
    let token = admin(&server, &["token", "rides"]);
    let login = rides.token(&server, "ria").await;
    for key in [revoked, format!("rove_key_{token}"), token, login, String::new()] {
        for route in &routes {
            assert_eq!(route.call(&App { key: key.clone() }, &server).await.0, 401, "{} with {key}", route.line);
        }
    }

    // These two create objects of the other backend, under the same names.
    let creates = |route: &Route| ["PUT users/ria", "PUT conversations/ride"].contains(&route.line.as_str());
    routes.sort_by_key(creates);
    let food = App::create(&server, "food");
    for route in &routes {
        let (status, answer) = route.call(&food, &server).await;
        let expected = match route.line.as_str() {
            "GET users" | "GET conversations" | "GET events" => 200,
            "POST unread" if answer == json!({ "users": [], "unknown": ["ria"] }) => 200,
            line if line.starts_with("DELETE conversations") && line.matches('/').count() == 1 => 204,
            _ if creates(route) => 201,
            _ => 404,
        };
        assert!(status == expected && !answer.to_string().contains(SECRET), "{}: {status} {answer}", route.line);
    }
    assert_eq!(state(&rides, &server).await, before);

    // The documented scope alone is enough. Deletions come last, the innermost first.
    let export = routes.extract_if(.., |route| route.line.ends_with("export")).next().unwrap();
    for (scopes, status) in [("read", 403), ("read,users", 200)] {
        assert_eq!(export.call(&App::with_scopes(&server, "rides", scopes), &server).await.0, status);
    }
    let apps = SCOPES.map(|scope| (scope, App::with_scopes(&server, "rides", scope)));
    let ends = |route: &Route| route.line.starts_with("DELETE") || route.line.ends_with("suspend");
    routes.sort_by_key(|route| (ends(route), std::cmp::Reverse(route.line.matches('/').count())));
    for route in &routes {
        let (status, answer) = route.call(&apps.iter().find(|app| app.0 == route.scope).unwrap().1, &server).await;
        assert!((200..300).contains(&status), "{}: {status} {answer}", route.line);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_ends_on_all_nodes_also_on_one_that_has_missed_it() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    cluster.raised().await;
    let status = async |app: &App| app.call(cluster.node(3), "GET users", Value::Null).await.0;
    let [kept, revoked] = [(); 2].map(|()| App::create(cluster.node(1), "rides"));
    let brief = App { key: admin(cluster.node(1), &["key", "create", "rides", "--scopes", "all", "--expires", "1s"]) };
    assert_eq!(status(&revoked).await, 200);
    cluster.node(3).pause();
    // The paused node may have led the directory. This waits for the next leader.
    kept.must(cluster.node(1), "PUT users/ria", json!({})).await;
    admin(cluster.node(1), &["key", "revoke", "rides", &revoked.key]);
    cluster.node(3).resume();
    assert_eq!([status(&revoked).await, status(&kept).await], [401, 200]);
    rove_tests::until("the end of the key", async || status(&brief).await == 401).await;
    admin(cluster.node(1), &["remove", "rides"]);
    assert_eq!(status(&kept).await, 401);
}
