//! The bodies that curl and senders for Slack post.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_14_4_a_form_is_decoded_or_refused() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let (bot, alice) = (Bot::create(&server, "ci"), sign_up(&server, "alice").await);
    let id = alice.create_group("Builds", &[bot.account]).await.unwrap();
    let (url, token) =
        (format!("https://{}{}", server.https, path(id)), format!("Authorization: Bearer {}", bot.token));
    let post = async |body: &[&str]| curl(&[&[url.as_str(), "-H", &token], body].concat()).await;
    let posted = async |body: &[&str]| {
        let (status, answer) = post(body).await;
        assert_eq!(status, 201, "{body:?}: {answer}");
        event(&alice, id, Seq(answer["seq"].as_u64().unwrap())).await
    };

    for text in [
        "50% of a+b & c",
        "status=ok",
        "a=1&b=2 is the query",
        "https://x/?a=1&b=2&c=3",
        "payload=42 bytes",
        "url=https://x/a%20b",
        r#"{"text":"x","pid":1}"#,
    ] {
        assert_eq!(posted(&["-d", text]).await.body, text);
    }
    for (body, text) in [
        (&["--data-urlencode", r#"payload={"text":"Zoë & 1+1","username":"ci","blocks":[]}"#][..], "Zoë & 1+1"),
        (&["-d", r#"payload={"text": "C++ is 100% built"}"#], "C++ is 100% built"),
        (&["-d", "channel=%23ops&text=disk+full%21"], "disk full!"),
        (&["-d", r#"{"text":"undeclared"}"#], "undeclared"),
        (&["-F", "text=a+b%21"], "a+b%21"),
        (&["-F", r#"payload={"text":"in a part"}"#], "in a part"),
        (&["-d", "text=a+b", "-H", "Content-Type: text/plain"], "text=a+b"),
    ] {
        assert_eq!(posted(body).await.body, text);
    }
    let Event { mentions, extensions, .. } = posted(&["-d", "text=7&thread=2&format=1&mentions=alice"]).await;
    assert!(mentions.len() == 1 && extensions.is_formatted() && extensions.thread() == Some(Seq(2)));

    let many = "mentions=a&".repeat(100) + "text=a";
    for (body, why) in [
        (&["-d", "message=disk+full"][..], "unknown field `message`"),
        (&["-d", "token=SECRET&message=hi"], "form without `text`"),
        (&["-d", "message=hi there&token=SECRET"], "form without `text`"),
        (&["-d", "a=1&b=&flag\n"], "form without `text`"),
        (&["-d", "text=this & that"], "%26"),
        (&["-d", "text=Zo%EB"], "UTF-8"),
        (&["-d", "text=a&text=b"], "twice"),
        (&["-d", "text="], "empty"),
        (&["-d", &many], "at most 100"),
        (&["-d", "payload=%7B%22text"], "payload: EOF"),
        (&["-d", r#"{"text":"see below","attachments":[{"text":"lost"}]}"#], "attachments"),
        (&["-F", "text=log", "-F", "file=line;filename=log.txt"], "no files"),
        (&["-d", "--x", "-H", "Content-Type: multipart/form-data; boundary=x"], "multipart"),
    ] {
        let (status, answer) = post(body).await;
        assert!(status == 400 && answer.to_string().contains(why), "{body:?}: {answer}");
    }
}
