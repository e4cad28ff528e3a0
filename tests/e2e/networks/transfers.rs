//! Uploads and downloads through an nginx that limits bodies, drops `Range` and shows pages.

use std::fs;

use rove_client::{Attachment, Client, Options, Outcome, PostOptions, ServerAddress, StoreLocation};
use rove_tests::nginx::Nginx;
use rove_tests::people::PASSWORD;
use rove_tests::ports::reserve;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Server, until, within_timeout};

use crate::files::library::content;

#[tokio::test(flavor = "multi_thread")]
async fn files_outlast_the_pages_and_limits_of_a_proxy() {
    let home = tempfile::tempdir().unwrap();
    let front = reserve(1);
    let dir = home.path();
    let server = tokio::task::block_in_place(|| Server::start_with(dir, &format!("advertise = '{front}'")));
    // A file with the name of a status switches its page on.
    let pages = [200, 403].map(|it| format!("if (-f {}/{it}) {{ return {it} '<html>'; }}", dir.display())).concat();
    let back = server.https;
    let http = format!(
        "server {{ listen {front} ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem;
            ssl_protocols TLSv1.3; proxy_ssl_protocols TLSv1.3; proxy_http_version 1.1; client_max_body_size 6k;
            proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $http_connection;
            proxy_set_header Range '';
            location ~ ^/v1/(uploads|files)/ {{ {pages} proxy_pass https://{back}; }}
            location / {{ proxy_pass https://{back}; }} }}"
    );
    let Some(nginx) = Nginx::start(dir, &http, &[front]).await else { return };
    let address = ServerAddress { port: front.port(), ..server.address() };
    let sign_up =
        async |name| Client::sign_up(&address, name, PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    let (alice, bob) = tokio::join!(sign_up("alice"), sign_up("bob"));
    let id = alice.create_group("Plans", &[bob.account()]).await.unwrap();
    let mine = alice.open_conversation(id).await.unwrap();
    let theirs = bob.open_conversation(id).await.unwrap();

    fs::write(dir.join("403"), "").unwrap();
    let data = content(140_000);
    let files = vec![Attachment::from_bytes("survey.bin", data.clone())];
    let post = mine.send_files(files, "", PostOptions::default()).await.unwrap();
    until("the outage", async || alice.upload_outage().is_some_and(|it| it.status() == Some(403))).await;
    say(&mine, "texts go on").await;
    fs::remove_file(dir.join("403")).unwrap();
    let Ok(Outcome::Posted { seq, .. }) = within_timeout("the post", post.outcome()).await else { panic!("no post") };
    assert_eq!(alice.upload_outage(), None);
    assert!((1..=3).contains(&nginx.access_log().matches("\" 413 ").count()), "{}", nginx.access_log());

    wait_for_events(&theirs, seq).await;
    fs::write(dir.join("200"), "").unwrap();
    let (end, ()) = tokio::join!(theirs.read_file(seq, 0, 70_000..140_000), async {
        until("the page", async || nginx.access_log().contains("GET /v1/files/")).await;
        fs::remove_file(dir.join("200")).unwrap();
    });
    assert!(end.unwrap() == data[70_000..]);
    assert!(theirs.read_file(seq, 0, 0..140_000).await.unwrap() == data);
}
