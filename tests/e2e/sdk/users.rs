//! Each package as the device of a backend's user: the login, a key and a streamed message.

#![allow(clippy::large_futures, reason = "a test has one client on its stack")]

use std::path::Path;
use std::process::Command;

use rove_tests::{Server, until};
use serde_json::{Value, json};

use super::Program;
use super::kotlin::Kotlin;
use super::python::Python;
use super::swift::Swift;
use crate::backend::App;

/// Runs a program with the arguments of `tests/sdk/users.py`, and streams until it asks to stop.
async fn serve(dir: &Path, mut command: Command) {
    let server = Server::start(dir);
    let app = App::create(&server, "shop");
    let tokens = [app.token(&server, "agent").await, app.token(&server, "ria").await];
    app.must(&server, "PUT conversations/order-1", json!({ "members": { "ria": "member" } })).await;
    let piece = async |body: Value| app.must(&server, "POST conversations/order-1/streams/a", body).await;

    let mut program = Program::start(command.arg(server.address().to_string()).arg(dir).args(tokens));
    until("the stop", async || {
        assert_eq!(program.0.try_wait().unwrap(), None, "the program has ended");
        piece(json!({ "offset": 0, "text": "Your parcel" })).await["stopped_by"] == "ria"
    })
    .await;
    piece(json!({ "offset": 11, "text": " is late", "done": true })).await;
    until("the end of the program", async || program.0.try_wait().unwrap().is_some()).await;
    assert!(program.0.wait().unwrap().success());
}

#[tokio::test(flavor = "multi_thread")]
async fn python_logs_in_as_a_user_and_stops_an_answer() {
    let dir = tempfile::tempdir().unwrap();
    let Some(python) = Python::install("python_logs_in_as_a_user_and_stops_an_answer", dir.path()) else { return };
    serve(dir.path(), python.command("users.py")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn kotlin_logs_in_as_a_user_and_stops_an_answer() {
    let dir = tempfile::tempdir().unwrap();
    let Some(kotlin) = Kotlin::install("kotlin_logs_in_as_a_user_and_stops_an_answer") else { return };
    serve(dir.path(), kotlin.command("users.UsersKt")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn swift_logs_in_as_a_user_and_stops_an_answer() {
    let dir = tempfile::tempdir().unwrap();
    let Some(swift) = Swift::install("swift_logs_in_as_a_user_and_stops_an_answer") else { return };
    serve(dir.path(), swift.command(dir.path(), "users")).await;
}
