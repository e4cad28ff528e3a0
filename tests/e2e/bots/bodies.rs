//! The bodies that curl and senders for Slack post.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn rove_7_14_4_a_form_is_decoded_or_refused() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let bot = Bot::create(&server, "ci");
    let alice = sign_up(&server, "alice").await;
    let id = alice.create_group("Builds", &[bot.account]).await.unwrap();
    let url = format!("https://{}{}", server.https, path(id));
    let token = format!("Authorization: Bearer {}", bot.token);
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
        r#"{"text":"x","thread":"main"}"#,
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
    // Version 0.1.0 has posted these bodies. They are refused only with a token.
    for (text, why) in [
        ("job=nightly&status=failed", "form without `text`"),
        ("tokens=500&blocks=7", "form without `text`"),
        ("a=1&b=&flag", "form without `text`"),
        ("message=disk+full", "unknown field `message`"),
        ("job=nightly&text=failed", "unknown field `job`"),
        (r#"payload={"id":1}"#, "unknown field `id`"),
        ("text=this & that", "%26"),
        ("text=Zo%EB", "UTF-8"),
        ("text=a&text=b", "twice"),
        (&many, "at most 100"),
        ("payload=%7B%22text", "payload: EOF"),
    ] {
        assert_eq!(posted(&["-d", text]).await.body, text);
        let (status, answer) = post(&["-d", &format!("token=SECRET&{text}\n")]).await;
        assert!(status == 400 && answer.to_string().contains(why), "{text}: {answer}");
    }
    for (body, why) in [
        (&["-d", "token=SECRET&message=hi"][..], "form without `text`"),
        (&["-d", "message=hi there&token=SECRET"], "form without `text`"),
        (&["-d", "message=hi&accessToken=SECRET"], "form without `text`"),
        (&["-d", r#"{"text":"x","thread":"main","token":"SECRET"}"#], "invalid type"),
        (&["--data-urlencode", r#"payload={"token" : "SECRET""#], "payload: EOF"),
        (&["--data-urlencode", r#"payload={"blocks": [{"type": "divider"}]}"#], "blocks"),
        (&["-d", "text="], "empty"),
        (&["-d", r#"{"text":"see below","attachments":[{"text":"lost"}]}"#], "attachments"),
        (&["-F", "text=log", "-F", "file=line;filename=log.txt"], "no files"),
        (&["-d", "--x", "-H", "Content-Type: multipart/form-data; boundary=x"], "multipart"),
    ] {
        let (status, answer) = post(body).await;
        assert!(status == 400 && answer.to_string().contains(why), "{body:?}: {answer}");
    }
}
