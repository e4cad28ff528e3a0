//! Requests as keyboards and editors write them.

use super::*;

async fn sign_up(server: &Server, handle: &str, password: &str) -> Answer {
    server.answer(post("/v1/sign-up", &json!({ "handle": handle, "password": password }))).await
}

#[tokio::test]
async fn rove_7_3_5_every_route_accepts_a_password_in_every_form() {
    const FORMS: [&str; 3] =
        ["Ko\u{308}lner\u{a0}Hafen", "K\u{f6}lner Hafen", "\u{feff}Ko\u{308}lner\u{3000}Hafen\r\n"];
    let server = Server::start().await;
    let ines = sign_up(&server, " @Ines ", FORMS[0]).await;
    assert_eq!(ines.status, StatusCode::CREATED, "{}", ines.text);
    for (handle, form) in ["ines", "@ines", "INES\r"].into_iter().zip(FORMS) {
        assert_eq!(server.log_in(handle, form).await.status, StatusCode::OK, "{form:?}");
    }

    for handle in ["ines", "nobody"] {
        let padded = server.log_in(handle, "K\u{f6}lner Hafen ").await;
        assert!(padded.status == StatusCode::UNAUTHORIZED && padded.text.contains("space"), "{}", padded.text);
    }

    let token = ines.secret("access_token");
    let body = json!({ "password": FORMS[1], "new_password": "cre\u{300}me\u{2009}fraiche" });
    let change = post("/v1/password", &body).bearer(token);
    let change = Call { request: change.request.method(Method::PUT), ..change };
    assert_eq!(server.answer(change).await.status, StatusCode::NO_CONTENT);
    let proof = json!({ "password": "cr\u{e8}me fraiche" });
    let codes = server.answer(post("/v1/recovery-codes", &proof).bearer(token)).await;
    let code = codes.body["codes"][0].as_str().unwrap().replace('-', "–");
    let reset = server.answer(post("/v1/reset-password", &json!({ "code": code, "new_password": FORMS[2] }))).await;
    assert_eq!(reset.status, StatusCode::OK, "{}", reset.text);
    assert_eq!(server.log_in("ines", FORMS[1]).await.status, StatusCode::OK);
}

#[tokio::test]
async fn the_length_of_a_password_does_not_depend_on_its_form() {
    let server = Server::start().await;
    let [short, longest, long] = [3, 128, 129].map(|letters| "e\u{301}".repeat(letters));
    for wrong in [short, long] {
        assert_eq!(sign_up(&server, "ines", &wrong).await.error(), (400, "InvalidArgument"));
    }
    assert_eq!(sign_up(&server, "ines", &longest).await.status, StatusCode::CREATED);
    for form in [longest, "\u{e9}".repeat(128)] {
        assert_eq!(server.log_in("ines", &form).await.status, StatusCode::OK);
    }
}

#[tokio::test]
async fn a_body_may_be_a_file_as_an_editor_saves_it() {
    let server = Server::start().await;
    server.sign_up("zoë").await;
    let text = format!("\u{feff}{}\r\n", json!({ "handle": "zoë", "password": PASSWORD }));
    for bytes in [text.encode_utf16().flat_map(u16::to_le_bytes).collect(), text.into_bytes()] {
        let answer = server.answer(Call { body: Body::from(bytes), ..post("/v1/log-in", &Value::Null) }).await;
        assert_eq!(answer.status, StatusCode::OK, "{}", answer.text);
    }
}
