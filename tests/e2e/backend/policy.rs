//! Tests the switches of the policy, and the profiles that a backend's users can see.

use std::collections::BTreeSet;

use bytes::Bytes;
use rove_protocol::ids::{AccountId, ConversationId, RequestId, WriterId};
use rove_protocol::message::{
    AccountRef, AnswerRequest, Block, Body, ChangeMembers, ChangeSettings, ControlDown, CreateDirect, CreateGroup,
    CreateGroupWith, FindAccounts, GetAccounts, GetKeys, HandleRef, Join, JoinLink, MemberChange, Message as _, Post,
    PreviewLink, Profiles, Report, ReportWith, Request, SetProfile, Status,
};
use rove_protocol::registry::{ErrorCode, Method, ReportReason, RequestAnswer, Role, Setting};
use rove_protocol::wire::List;
use rove_tests::api::Api;
use rove_tests::people::logged_in_with;
use rove_tests::raw::{Raw, RawStream, text_post};
use rove_tests::{Server, http3};
use serde_json::{Value, json};

use super::{App, escaped};

const SWITCHES: [&str; 7] =
    ["create_conversations", "find_accounts", "edit_profile", "leave", "delete_account", "block_bots", "encryption"];
const JPEG: Bytes = Bytes::from_static(&[0xff, 0xd8, 0xff, 0xd9]);

type Ask = (Method, Bytes);

fn ask(method: Method, body: &impl Body) -> Ask {
    (method, body.encode_body().into())
}

fn refs(accounts: &[AccountId]) -> List<AccountRef> {
    accounts.iter().map(|&account| AccountRef { account }).collect()
}

fn member(conversation: ConversationId, account: AccountId, role: Role) -> Ask {
    ask(Method::ChangeMembers, &ChangeMembers { conversation, changes: vec![MemberChange { account, role }].into() })
}

fn admin(server: &Server, arguments: &[&str]) -> String {
    let (code, out, error) = tokio::task::block_in_place(|| server.admin(arguments));
    assert_eq!(code, Some(0), "{arguments:?}: {error}");
    out
}

/// A user whose client sends any request.
struct User {
    id: AccountId,
    handle: String,
    raw: Raw,
    control: RawStream,
    requests: u64,
    api: Api,
}

impl User {
    async fn new(server: &Server, app: &App, id: &str) -> Self {
        let (credentials, token) = logged_in_with(server, &app.token(server, id).await).await;
        let user = app.must(server, &format!("GET users/{}", escaped(id)), Value::Null).await;
        let (raw, control) = Raw::welcomed(server, &credentials).await;
        let mut api = Api::connect(server.quic, &server.address().trust).await.unwrap();
        api.token = Some(token);
        Self {
            id: credentials.account,
            handle: user["handle"].as_str().unwrap().to_owned(),
            raw,
            control,
            requests: 0,
            api,
        }
    }

    async fn ask(&mut self, (method, body): Ask) -> Result<Bytes, ErrorCode> {
        self.requests += 1;
        self.control.write(Request { id: RequestId(self.requests), method, body }.to_frame()).await;
        loop {
            if let Ok(Some(ControlDown::Response(it))) = ControlDown::decode(self.control.next().await.unwrap()) {
                return if it.code == ErrorCode::None { Ok(it.body) } else { Err(it.code) };
            }
        }
    }

    async fn http(&mut self, line: &str, body: impl Into<Bytes>) -> (u16, String) {
        let (method, path) = line.split_once(' ').unwrap();
        let (status, bytes) = self.api.ask(method.parse().unwrap(), path, body.into()).await.unwrap();
        (status, String::from_utf8_lossy(&bytes).into_owned())
    }

    async fn group(&mut self, nonce: u8, members: &[(AccountId, Role)]) -> ConversationId {
        let members = members.iter().map(|&(account, role)| MemberChange { account, role }).collect();
        let create = CreateGroup { nonce: [nonce; 16], title: String::new(), members };
        self.ask(ask(Method::CreateGroup, &create)).await.unwrap();
        ConversationId::group(self.id, create.nonce)
    }
}

/// Returns requests, each with the switches that forbid it. `own` and `peer` own the group.
fn requests(conversation: ConversationId, [own, peer, other, bot]: [AccountId; 4]) -> Vec<(&'static str, Ask)> {
    const CREATE: &str = "create_conversations";
    let secret = [7; 16];
    let link = JoinLink { secret, until_ms: 0, max_uses: 0, used: 0, approval: false };
    let set = |conversation, field| {
        ask(Method::ChangeSettings, &ChangeSettings { conversation, changes: vec![field].into() })
    };
    let group = |encrypts| CreateGroupWith::new([99; 16], String::new(), List::default(), false, encrypts);
    let status = |text: &str| SetProfile { name: None, status: Some(Status { text: text.to_owned(), until_ms: 0 }) };
    let block = |account, blocked| ask(Method::Block, &Block { account, blocked });
    let decline = AnswerRequest { conversation: ConversationId::direct(own, peer), answer: RequestAnswer::Decline };
    vec![
        ("", block(other, true)),
        ("", block(other, false)),
        (CREATE, ask(Method::CreateDirect, &CreateDirect { peer: other })),
        ("", ask(Method::CreateDirect, &CreateDirect { peer })),
        (
            CREATE,
            ask(Method::CreateGroup, &CreateGroup { nonce: [98; 16], title: String::new(), members: List::default() }),
        ),
        (CREATE, ask(Method::CreateGroupWith, &group(false))),
        ("create_conversations encryption", ask(Method::CreateGroupWith, &group(true))),
        (CREATE, set(conversation, Setting::Link.to(&link))),
        (CREATE, ask(Method::PreviewLink, &PreviewLink::new(conversation, secret, 0))),
        (CREATE, ask(Method::Join, &Join { conversation, secret })),
        ("", set(conversation, Setting::Link.to_default())),
        (CREATE, member(conversation, other, Role::Member)),
        ("", member(conversation, other, Role::None)),
        ("", member(conversation, own, Role::Admin)),
        ("leave", member(conversation, own, Role::None)),
        ("encryption", set(ConversationId::direct(own, peer), Setting::Encrypted.to(&true))),
        ("leave", ask(Method::AnswerRequest, &decline)),
        ("block_bots", block(bot, true)),
        ("", block(bot, false)),
        ("edit_profile", ask(Method::SetProfile, &SetProfile { name: Some(String::new()), status: None })),
        ("edit_profile", ask(Method::SetProfile, &status("call me"))),
        ("", ask(Method::SetProfile, &status(""))),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn each_switch_refuses_its_own_requests_and_no_others() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let app = App::create(&server, "rides");
    let token = crate::bots::admin(&server, &["create", "helper"]);
    let bot: Value = serde_json::from_str(&admin(&server, &["account", "show", "helper", "--json"])).unwrap();
    let bot = AccountId(bot["account"].as_u64().unwrap());
    let mut peer = User::new(&server, &app, "peer").await;
    let other = User::new(&server, &app, "other").await;
    admin(&server, &["set", "accounts.consent", "ask"]);
    for (nonce, switch) in (0..).zip(SWITCHES) {
        let mut own = User::new(&server, &app, switch).await;
        peer.ask(ask(Method::CreateDirect, &CreateDirect { peer: own.id })).await.unwrap();
        let conversation = peer.group(nonce, &[(own.id, Role::Owner), (bot, Role::Member)]).await;
        own.ask(ask(Method::AnswerRequest, &AnswerRequest { conversation, answer: RequestAnswer::Accept }))
            .await
            .unwrap();

        admin(&server, &["set", &format!("policy.{switch}"), "false"]);
        let path = format!("/v1/conversations/{conversation}/messages");
        let mention = json!({ "text": "hi", "mentions": [other.handle] });
        let (status, _) = http3::call(&server, http::Method::POST, &path, &token, Some(&mention)).await;
        assert_eq!(status, 201, "{switch} does not restrict a bot");
        for (forbidding, request) in requests(conversation, [own.id, peer.id, other.id, bot]) {
            let answer = own.ask(request.clone()).await;
            assert_eq!(
                answer == Err(ErrorCode::Forbidden),
                forbidding.contains(switch),
                "{switch}: {request:?}: {answer:?}"
            );
        }
        let proof = json!({ "id_token": app.token(&server, switch).await }).to_string();
        for (forbidding, line, body, success) in [
            ("edit_profile", "PUT /v1/account/avatar", JPEG, 200),
            ("edit_profile", "DELETE /v1/account/avatar", Bytes::new(), 204),
            ("", "POST /v1/permit-key-reset", proof.clone().into(), 204),
            ("delete_account", "POST /v1/delete-account", proof.into(), 200),
        ] {
            let (status, answer) = own.http(line, body).await;
            assert_eq!(status, if forbidding == switch { 403 } else { success }, "{switch}: {line}: {answer}");
        }
        admin(&server, &["set", &format!("policy.{switch}"), "true"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_client_learns_the_policy_and_can_still_register_keys() {
    let dir = tempfile::tempdir().unwrap();
    let server =
        Server::start_with(dir.path(), "[policy]\nencryption = false\nfind_accounts = false\nsignals = true\n");
    let ria = App::create(&server, "rides").client(&server, "ria").await;
    ria.enable_encryption().await.unwrap();
    let policy = ria.policy().await.unwrap();
    assert!(!policy.encryption && !policy.find_accounts && policy.leave && policy.signals, "{policy:?}");
}

/// Returns the requests that name an account.
fn look_ups(conversation: ConversationId, account: AccountId, handle: &str) -> Vec<Ask> {
    let get = GetAccounts { accounts: refs(&[account]) };
    let reason = ReportReason::Spam;
    let members = vec![MemberChange { account, role: Role::Member }].into();
    vec![
        ask(Method::FindAccounts, &FindAccounts { handles: vec![HandleRef { handle: handle.to_owned() }].into() }),
        ask(Method::GetAccounts, &get),
        ask(Method::GetProfiles, &get),
        ask(Method::GetKeys, &GetKeys::new(account)),
        ask(Method::Report, &Report { conversation, account, events: List::default(), reason, comment: String::new() }),
        ask(
            Method::ReportWith,
            &ReportWith::new(conversation, account, List::default(), reason, String::new(), List::default()),
        ),
        ask(Method::CreateDirect, &CreateDirect { peer: account }),
        ask(Method::CreateGroup, &CreateGroup { nonce: [1; 16], title: String::new(), members }),
        member(conversation, account, Role::Member),
        ask(Method::Block, &Block { account, blocked: false }),
        ask(Method::Block, &Block { account, blocked: true }),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stranger_looks_like_an_account_that_does_not_exist() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_POLICY_FIND_ACCOUNTS", "false").start();
    let app = App::create(&server, "rides");
    let mut ria = User::new(&server, &app, "ria").await;
    let mut dov = User::new(&server, &app, "dov").await;
    let ride = app.must(&server, "PUT conversations/1", json!({ "members": { "ria": "member" } })).await;
    let ride: ConversationId = ride["id"].as_str().unwrap().parse().unwrap();
    let avatar: Value = serde_json::from_str(&dov.http("PUT /v1/account/avatar", JPEG).await.1).unwrap();
    let avatar = format!("GET /v1/avatars/{}/{}", dov.id.0, avatar["avatar"].as_str().unwrap());
    let mut stream = ria.raw.open(ride, WriterId([1; 16])).await;
    stream.write(Post { mentions: refs(&[dov.id]), ..text_post(1, "who is this?") }.to_frame()).await;
    stream.next_answer().await;

    for is_fellow in [false, true] {
        if is_fellow {
            app.must(&server, "PUT conversations/2", json!({ "members": { "ria": "member", "dov": "member" } })).await;
            app.must(&server, "PUT conversations/2", json!({ "members": { "ria": "none", "dov": "none" } })).await;
        }
        let (_, export) = ria.http("GET /v1/export", "").await;
        assert!(export.contains("who is this?") && export.contains(&dov.handle) == is_fellow, "{export}");
        assert_eq!(ria.http(&avatar, "").await.0, if is_fellow { 200 } else { 404 });
        let mention = json!({ "text": "hello", "mentions": [dov.handle] }).to_string();
        let (status, _) = ria.http(&format!("POST /v1/conversations/{ride}/messages"), mention).await;
        assert_eq!(status, if is_fellow { 201 } else { 400 });
        for (real, unreal) in
            look_ups(ride, dov.id, &dov.handle).into_iter().zip(look_ups(ride, AccountId(999), "nobody"))
        {
            let method = real.0;
            assert_eq!(ria.ask(real).await != ria.ask(unreal).await, is_fellow, "{method}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_users_of_the_same_back_end_get_the_ids_of_users() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_POLICY_CROSS_BACKENDS", "true").start();
    let rides = App::create(&server, "rides");
    let meals = App::create(&server, "meals");
    let id = "Driver-3\u{2028}\u{202e}";
    let ria = User::new(&server, &rides, "ria").await;
    let dov = User::new(&server, &rides, id).await;
    let cook = User::new(&server, &meals, "cook").await;
    let get = ask(Method::GetProfiles, &GetAccounts { accounts: refs(&[dov.id, cook.id]) });
    for (mut user, expected) in [(ria, [Some(id), None]), (cook, [None, Some("cook")])] {
        let profiles = Profiles::decode_body(user.ask(get.clone()).await.unwrap()).unwrap();
        assert_eq!(
            profiles.into_user_ids().map(|one| one.2).collect::<Vec<_>>(),
            expected.map(|id| id.map(str::to_owned))
        );
    }

    rides.must(&server, &format!("PUT users/{}", escaped(id)), json!({ "name": "Dov" })).await;
    let list: Value =
        serde_json::from_str(&admin(&server, &["account", "list", "--search", "driver-3", "--json"])).unwrap();
    let [found] = &list["accounts"].as_array().unwrap()[..] else { panic!("{list}") };
    assert_eq!((&found["handle"], &found["user"]), (&json!(dov.handle), &json!({ "backend": "rides", "id": id })));
    let shown = admin(&server, &["account", "show", &dov.handle]);
    assert!(shown.contains(r#"user       "Driver-3\u{2028}\u{202e}" of rides"#), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_conversations_of_users_belong_to_their_back_end() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_POLICY_CROSS_BACKENDS", "true").start();
    let rides = App::create(&server, "rides");
    let meals = App::create(&server, "meals");
    let mut ria = User::new(&server, &rides, "ria").await;
    let mut cook = User::new(&server, &meals, "cook").await;
    let guest = rove_tests::sign_up(&server, "guest").await;
    guest.create_group("of nobody", &[]).await.unwrap();
    let with_ria = guest.create_group("with Ria", &[ria.id]).await.unwrap();
    let of_rides =
        vec![with_ria, ria.group(1, &[(cook.id, Role::Member)]).await, guest.create_direct_with(ria.id).await.unwrap()];
    cook.ask(ask(Method::CreateDirect, &CreateDirect { peer: ria.id })).await.unwrap();
    for (app, expected) in [(rides, of_rides), (meals, vec![ConversationId::direct(ria.id, cook.id)])] {
        let page = app.must(&server, "GET events", Value::Null).await;
        let id = |event: &Value| event["conversation_id"].as_str().unwrap().parse().unwrap();
        let seen: BTreeSet<ConversationId> = page["events"].as_array().unwrap().iter().map(id).collect();
        assert_eq!(seen, BTreeSet::from_iter(expected));
    }
}
