//! The interactive demo, while its web chat builds.

use std::io::{Read as _, Write as _};

use rove_tests::until;

use super::window::Window;

#[tokio::test]
async fn the_demo_chats_before_the_web_chat_is_built_and_then_serves_it() {
    let dir = tempfile::tempdir().unwrap();
    let build = r#"while [ -d "$FOLDER" ] && ! mv "$FOLDER/index.html" "$ROVE_WEB_DIR"; do sleep 0.05; done"#;
    let mut window = Window::demo(dir.path(), build).await;
    window.shows("still building").await;
    window.press("hello\r");
    window.shows("a real server").await;
    assert!(!window.screen().contains("http://"));

    std::fs::write(dir.path().join("draft"), "the finished page").unwrap();
    std::fs::rename(dir.path().join("draft"), dir.path().join("index.html")).unwrap();
    window.shows("Log in there as alice").await;
    let screen = window.screen();
    let (_, rest) = screen.split_once("http://localhost:").unwrap();
    let (port, _) = rest.split_once('/').unwrap();
    let mut browser = std::net::TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
    browser.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    browser.read_to_string(&mut response).unwrap();
    assert!(response.ends_with("the finished page"), "{response}");
    window.quit().await;
}

#[tokio::test]
async fn the_demo_names_the_cause_of_a_failed_build_and_goes_on() {
    let dir = tempfile::tempdir().unwrap();
    let mut window = Window::demo(dir.path(), "echo install Node.js >&2; exit 1").await;
    window.shows("install Node.js").await;
    window.press("hello\r");
    window.shows("a real server").await;
    window.quit().await;
}

#[tokio::test]
async fn quitting_or_closing_the_window_stops_the_compilers() {
    let build = r#"cd "$FOLDER"; ln -s "$ROVE_WEB_DIR" page
        (trap 'touch stopped; exit' TERM; touch started; while [ -e started ]; do sleep 0.05; done) & wait"#;
    for quits in [true, false] {
        let dir = tempfile::tempdir().unwrap();
        let window = Window::demo(dir.path(), build).await;
        until("the start of the compiler", async || dir.path().join("started").exists()).await;
        assert!(dir.path().join("page").exists());
        if quits {
            window.quit().await;
        } else {
            drop(window);
        }
        until("the end of the compiler", async || dir.path().join("stopped").exists()).await;
        until("the deletion of the data", async || !dir.path().join("page").exists()).await;
    }
}
