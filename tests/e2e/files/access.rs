//! Who gets which file, with either kind of token. `crate::users::access` checks that refusals look
//! alike.

use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use http::Method;
use rove_protocol::file::{FileKey, GroupPicture};
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::{
    Block, Body, ChangeMembers, ChangeSettings, ConversationInfo, CreateDirect, Field, MemberChange,
};
use rove_protocol::registry::{ErrorCode, Method as Call, Role, Setting};
use rove_tests::person::{Person, Session};
use rove_tests::{Server, answered, http3, until};

use super::{Alone, File, Http, files_post};

/// An account with both kinds of tokens, and a group of its own.
struct Caller {
    person: Person,
    tokens: [Http; 2],
    own: ConversationId,
}

impl Caller {
    async fn sign_up(server: &Server, handle: &str) -> Self {
        let person = Person::sign_up(server, handle).await;
        let own = person.connect(server).await.group(1, "Own", &[]).await;
        let http = Http::new(server, &person.token);
        let transfer = Http::new(server, &transfer_token(&http).await);
        Self { person, tokens: [http, transfer], own }
    }

    /// Returns the status with which the caller can read a file. It must be the same for all ways.
    async fn reads(&self, conversation: ConversationId, seq: Seq, file: &File) -> u16 {
        let path = file.download_path(conversation, seq);
        let mut all = Vec::new();
        for http in &self.tokens {
            let answer = http.get(&path, &[]).await;
            assert_eq!(answer.body == file.bytes, answer.status == 200);
            all.push(answer.status);
            all.push(http.call(Method::HEAD, &path, &[], Bytes::new()).await.status);
            all.push(http.get(&path, &[("if-none-match", "*")]).await.status);
            all.push(http.forward((conversation, seq), self.own, file).await.status);
        }
        let expected = if all[0] == 200 { [200, 200, 304, 201] } else { [all[0]; 4] };
        assert_eq!(all, [expected, expected].concat());
        all[0]
    }

    /// Returns the statuses of `PUT`, `HEAD`, `PATCH` and `DELETE` for a new upload.
    async fn writes(&self, conversation: ConversationId) -> [u16; 4] {
        let mut all = Vec::new();
        for http in &self.tokens {
            let file = File::random(100);
            all.push([
                http.piece(conversation, &file, 0..50).await.status,
                http.progress(conversation, &file).await.status,
                http.piece(conversation, &file, 50..100).await.status,
                http.call(Method::DELETE, &file.upload_path(conversation), &[], Bytes::new()).await.status,
            ]);
        }
        assert_eq!(all[0], all[1]);
        all[0]
    }

    /// Returns the statuses of setting, reading and removing the avatar.
    async fn has_avatar(&self) -> [u16; 3] {
        let jpeg = File::of(vec![0xff, 0xd8, 0xff]);
        let mut all = Vec::new();
        let path = format!("/v1/avatars/{}/{}", self.person.account().0, &jpeg.sha256.to_string()[..16]);
        for http in &self.tokens {
            all.push([
                http.call(Method::PUT, "/v1/account/avatar", &[], jpeg.bytes.clone()).await.status,
                http.get(&path, &[]).await.status,
                http.call(Method::DELETE, "/v1/account/avatar", &[], Bytes::new()).await.status,
            ]);
        }
        assert_eq!(all[0], all[1]);
        all[0]
    }
}

async fn transfer_token(http: &Http) -> String {
    let answer = http.call(Method::POST, "/v1/transfer-token", &[], Bytes::new()).await.json();
    assert_eq!(answer["expires_in"], 7 * 24 * 3_600);
    answer["token"].as_str().unwrap().to_owned()
}

async fn ask(session: &mut Session, method: Call, body: impl Body) -> Bytes {
    let response = answered("an answer", async || {
        Some(session.request(method, body.encode_body()).await).filter(|answer| answer.code != ErrorCode::Unavailable)
    });
    let response = response.await;
    assert_eq!(response.code, ErrorCode::None, "{method}");
    response.body
}

const ALLOWED: [u16; 4] = [204, 204, 201, 204];
const NOT_ANY_MORE: [u16; 4] = [403, 403, 403, 204];

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_5_1_only_those_who_see_a_message_get_its_file() {
    let Alone { server, mut session, http, group, _dir, .. } = Alone::start("").await;
    let names = ["member", "reader", "former", "later", "stranger", "revoked", "suspended"];
    let callers = join_all(names.map(|name| Caller::sign_up(&server, name))).await;
    let [member, reader, former, later, _, revoked, suspended] = &callers[..] else { panic!() };
    let change = |changes: &[(&Caller, Role)]| ChangeMembers {
        conversation: group,
        changes: changes
            .iter()
            .map(|(who, role)| MemberChange { account: who.person.account(), role: *role })
            .collect(),
    };
    let [before, after, picture] = [(); 3].map(|()| File::random(100));
    let first = [member, reader, former, revoked, suspended].map(|who| (who, Role::Member));
    ask(&mut session, Call::ChangeMembers, change(&first)).await;
    let early = http.share(&mut session, group, &before).await;
    let then = [(former, Role::None), (later, Role::Member), (reader, Role::ReadOnly)];
    ask(&mut session, Call::ChangeMembers, change(&then)).await;
    let late = http.share(&mut session, group, &after).await;
    http.upload(group, &picture).await;
    let value = GroupPicture { file: picture.reference(), key: FileKey([7; 32]) }.encode_body().into();
    let changes = vec![Field { id: Setting::Picture.0, value }].into();
    ask(&mut session, Call::ChangeSettings, ChangeSettings { conversation: group, changes }).await;
    assert_eq!(http3::call(&server, Method::POST, "/v1/log-out", &revoked.person.token, None).await.0, 204);
    assert_eq!(tokio::task::block_in_place(|| server.admin(&["account", "suspend", "suspended"])).0, Some(0));

    // The file from before the change of members, the one after it, the picture; uploads; avatars.
    let expected = [
        ([200, 200, 200], ALLOWED, [200, 200, 204]),
        ([200, 200, 200], NOT_ANY_MORE, [200, 200, 204]),
        ([200, 404, 404], NOT_ANY_MORE, [200, 200, 204]),
        ([404, 200, 200], ALLOWED, [200, 200, 204]),
        ([404; 3], [404; 4], [200, 200, 204]),
        ([401; 3], [401; 4], [401; 3]),
        ([403; 3], [403; 4], [403; 3]),
    ];
    let checks = names.iter().zip(&callers).zip(expected).map(async |((name, who), expected)| {
        let reads = [
            who.reads(group, early, &before).await,
            who.reads(group, late, &after).await,
            who.reads(group, Seq(0), &picture).await,
        ];
        assert_eq!((reads, who.writes(group).await, who.has_avatar().await), expected, "{name}");
    });
    join_all(checks).await;

    // A hash opens nothing: not under another seq, as an upload, or in an own message.
    for seq in [Seq(0), late, Seq(u64::MAX)] {
        assert_eq!(later.reads(group, seq, &before).await, 404);
    }
    assert_eq!(later.tokens[0].progress(group, &before).await.status, 404);
    let stolen = later.person.connect(&server).await.try_post(group, files_post(&[before.reference()])).await;
    assert_eq!(stolen, Err(ErrorCode::FileMissing));
    session.delete(group, late).await;
    assert_eq!(member.reads(group, late, &after).await, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_account_sends_no_file_and_does_not_learn_of_the_block() {
    let mut alone = Alone::start("").await;
    let server = &alone.server;
    let session = &mut alone.session;
    let bob = Caller::sign_up(server, "bob").await;
    let [old, new] = [(); 2].map(|()| File::random(100));
    let direct = ask(session, Call::CreateDirect, CreateDirect { peer: bob.person.account() }).await;
    let direct = ConversationInfo::decode_body(direct).unwrap().conversation;
    let before = alone.http.share(session, direct, &old).await;
    ask(session, Call::Block, Block { account: bob.person.account(), blocked: true }).await;

    assert_eq!((bob.reads(direct, before, &old).await, bob.writes(direct).await), (200, ALLOWED));
    let during = bob.tokens[0].share(&mut bob.person.connect(server).await, direct, &new).await;
    assert_eq!(alone.http.download(direct, during, &new).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_5_3_a_transfer_token_opens_only_files_for_a_week() {
    const DAY: Duration = Duration::from_secs(24 * 3_600);
    let Alone { mut server, mut session, http, group, _dir, .. } = Alone::start("").await;
    let token = transfer_token(&http).await;
    let file = File::random(100);
    let transfer = Http::new(&server, &token);
    let seq = transfer.share(&mut session, group, &file).await;

    let document = http.get("/openapi.json", &[]).await.json();
    // A server without push services answers 404 there, whatever the token is.
    for (path, methods) in document["paths"].as_object().unwrap().iter().filter(|(path, _)| *path != "/v1/notification")
    {
        for (method, route) in methods.as_object().unwrap().iter().filter(|(_, route)| route["security"].is_array()) {
            let method = method.to_uppercase().parse().unwrap();
            let path = path.replace(['{', '}'], "");
            let status = transfer.call(method, &format!("{path}?conversation={group}"), &[], Bytes::new()).await.status;
            assert_eq!(status != 401, route["tags"][0] == "files" && path != "/v1/transfer-token", "{path}: {status}");
        }
    }
    let other = Person::sign_up(&server, "bob").await.credentials.device.0;
    let secret = token.split_once('.').unwrap().1;
    for forged in [format!("{other}.{secret}"), secret.to_owned(), format!(".{secret}"), format!("{token}A")] {
        assert_eq!(Http::new(&server, &forged).download(group, seq, &file).await.status, 401, "{forged}");
    }

    let status = async |http: &Http| http.download(group, seq, &file).await.status;
    server.kill();
    tokio::task::block_in_place(|| server.restart_with_clock_ahead(6 * DAY));
    until("the access token expiring", async || status(&http).await == 401).await;
    assert_eq!(status(&transfer).await, 200);
    server.kill();
    tokio::task::block_in_place(|| server.restart_with_clock_ahead(8 * DAY));
    until("the transfer token expiring", async || status(&transfer).await == 401).await;
}
