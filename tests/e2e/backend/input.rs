//! What common HTTP libraries send for unset values and switches.

use bytes::Bytes;
use rove_tests::{Server, http3};
use serde_json::{Value, json};

use super::App;

/// Returns a body in which each field of the operation's schema is null, except the given ones.
fn with_nulls(document: &Value, operation: &Value, given: &Value) -> Value {
    let schema = &operation["requestBody"]["content"]["application/json"]["schema"]["$ref"];
    let fields = document.pointer(&schema.as_str().unwrap()[1..]).unwrap()["properties"].as_object().unwrap();
    fields.keys().map(|name| (name.clone(), given[name].clone())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_optional_field_may_be_null_and_every_list_parameter_empty() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let id = app.conversation(&server, "ride", &["ria"]).await["id"].take();
    let seq = app.must(&server, "POST conversations/ride/messages", json!({ "text": "x" })).await["seq"].take();
    let document = http3::get(&server, "/openapi.json").await.1;
    let mut tried = 0;
    for (path, methods) in document["paths"].as_object().unwrap() {
        let Some(path) = path.strip_prefix("/v1/app/") else { continue };
        let id = if path.starts_with("conversations-by-id") { id.as_str().unwrap() } else { "ria" };
        let path = path.replace("{id}", id).replace("{key}", "ride").replace("{seq}", &seq.to_string());
        for (method, operation) in methods.as_object().unwrap() {
            let line = format!("{} {path}", method.to_uppercase());
            if operation["requestBody"]["content"]["application/json"].is_object() {
                app.must(&server, &line, with_nulls(&document, operation, &json!({ "text": "x", "offset": 0 }))).await;
                tried += 1;
            } else if method == "get" && !path.starts_with("files") {
                let query = operation["parameters"].as_array().into_iter().flatten().filter(|one| one["in"] == "query");
                let empty: Vec<_> = query.map(|one| format!("{}=", one["name"].as_str().unwrap())).collect();
                // An empty filter must not list the conversations of all users.
                let empty: Vec<_> =
                    empty.into_iter().filter(|one| !["user=", "tag="].contains(&one.as_str())).collect();
                app.must(&server, &format!("{line}?{}", empty.join("&")), Value::Null).await;
                tried += 1;
            }
        }
    }
    assert!(tried >= 18, "{tried} operations");
}

#[tokio::test(flavor = "multi_thread")]
async fn switches_have_many_spellings_and_errors_name_the_encoding() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    for (switch, is_now) in [("True", true), ("1", true), ("yes", true), ("False", false), ("0", false), ("", false)] {
        app.must(&server, &format!("PUT users/u{switch}"), json!([])).await;
        let user = app.must(&server, &format!("DELETE users/u{switch}?now={switch}"), Value::Null).await;
        let days =
            (user["erase_at_ms"].as_u64().unwrap().saturating_sub(user["created_ms"].as_u64().unwrap())) / 86_400_000;
        assert_eq!(days == 0, is_now, "{switch}");
    }
    app.must(&server, "PUT conversations/php", json!({ "members": [], "rights": [] })).await;
    for (line, body, words) in [
        ("PUT users/a", &b"{\"name\": \"Gr\xfc\xdf\"}"[..], "Latin-1"),
        ("PUT users/a", b"\x1f\x8b\x08\0", "gzip"),
        ("PUT users/a%0D", b"", "U+000D"),
        ("PUT users/%EF%BB%BFa", b"", "U+FEFF"),
        ("PUT conversations/a%0A", b"", "U+000A"),
        ("DELETE users/u0?now=perhaps", b"", "true or false"),
    ] {
        let (status, answer) = app.send(&server, line, None, Bytes::from_static(body)).await.unwrap();
        assert!(status == 400 && answer.to_string().contains(words), "{line}: {status} {answer}");
    }
}
