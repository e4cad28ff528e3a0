//! A team on a server from `init --team`.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::path::Path;
use std::process::Command;

use rove_client::ids::ConversationId;
use rove_client::registry::ErrorCode;
use rove_client::{BrowseOptions, Client, Error, Options, SignUpLinkOptions, StoreLocation};
use rove_tests::people::{PASSWORD, sign_up};
use rove_tests::server::binary;
use rove_tests::talk::say;
use rove_tests::{Cluster, Rove, Server, until, within_timeout};
use serde_json::Value;

/// Returns the running server, and the link for its first admin.
fn team_server(dir: &Path) -> (Server, String) {
    let peers = rove_tests::ports::reserve(1).to_string();
    let mut init = Command::new(binary("rove-server"));
    init.args(["init", "--team", "--listen", "127.0.0.1:0", "--cluster-listen", &peers, "--dir"]).arg(dir);
    let said = String::from_utf8(init.output().unwrap().stderr).unwrap();
    let link = said.split_whitespace().find(|word| word.contains("#invite=")).unwrap().to_owned();
    let secret = link.split_once('=').unwrap().1;
    assert!(!std::fs::read_to_string(dir.join("rove.toml")).unwrap().contains(secret));
    (Server::builder(dir).configured().start(), link)
}

async fn invited(server: &Server, handle: &str, link: &str) -> Result<Client, Error> {
    let options = Options { invitation: Some(link.to_owned()), ..Options::new(StoreLocation::Memory) };
    Client::sign_up(&server.address(), handle, PASSWORD, options).await
}

fn code<T>(result: Result<T, Error>) -> Option<ErrorCode> {
    if let Some(Error::Server { code, .. }) = result.err() { Some(code) } else { None }
}

async fn default_group(admin: &Client, title: &str) -> ConversationId {
    let group = admin.open_conversation(admin.create_group(title, &[]).await.unwrap()).await.unwrap();
    assert_eq!(code(admin.set_default_group(group.id(), true).await), Some(ErrorCode::InvalidArgument));
    group.set_open(true).await.unwrap();
    admin.set_default_group(group.id(), true).await.unwrap();
    group.id()
}

fn has_group(client: &Client, id: ConversationId) -> bool {
    client.summary(id).is_some_and(|summary| summary.role.may_post())
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_16_5_1_one_link_gives_a_newcomer_colleagues_and_groups() {
    let dir = tempfile::tempdir().unwrap();
    let (server, first) = team_server(dir.path());
    let ada = invited(&server, "ada", &first).await.unwrap();
    ada.set_name("Ada Lovelace").await.unwrap();
    assert!(invited(&server, "eve", &first).await.unwrap_err().to_string().contains("used up"));
    let cut_off = &first[first.len() - 32..first.len() - 1];
    assert!(invited(&server, "eve", cut_off).await.unwrap_err().to_string().contains("copy all of it"));
    let general = default_group(&ada, "General").await;
    let secret = ada.create_group("Lunch money", &[]).await.unwrap();
    let link = ada.create_sign_up_link(SignUpLinkOptions::default()).await.unwrap();

    // More people from one address than the limit of other signups allows.
    let mut colleagues = Vec::new();
    for number in 0..11 {
        let colleague = invited(&server, &format!("user{number}"), &link).await.unwrap();
        within_timeout("the list", colleague.synced()).await.unwrap();
        assert!(has_group(&colleague, general));
        colleagues.push(colleague);
    }
    let bob = &colleagues[0];
    say(&bob.open_conversation(general).await.unwrap(), "hello").await;
    let found = bob.browse_people("love", BrowseOptions::default()).await.unwrap();
    assert_eq!((found.people.len(), found.people[0].account, found.cursor), (1, ada.account(), None));
    bob.block(colleagues[1].account()).await.unwrap();
    let first_page = bob.browse_people("", BrowseOptions::new(None, 6)).await.unwrap();
    let last_page = bob.browse_people("", BrowseOptions::new(first_page.cursor, 6)).await.unwrap();
    assert_eq!((first_page.people.len(), last_page.people.len(), last_page.cursor), (6, 4, None));
    assert!(bob.browse_groups("lunch", BrowseOptions::default()).await.unwrap().groups.is_empty());
    assert_eq!(code(bob.join_open_group(secret).await), Some(ErrorCode::NotFound));

    let team = bob.team().await.unwrap();
    assert_eq!((team.is_admin, team.admins[0].account, team.default_groups), (false, ada.account(), vec![general]));
    assert!(team.links.is_empty());
    assert_eq!(code(bob.create_sign_up_link(SignUpLinkOptions::default()).await), Some(ErrorCode::Forbidden));
    let listed = ada.team().await.unwrap().links.remove(0);
    assert_eq!(listed.used, 11);
    let hours = listed.until_ms.map(|until_ms| (until_ms - listed.created_ms + 1_800_000) / 3_600_000);
    assert_eq!(hours, Some(7 * 24));
    ada.revoke_sign_up_link(&listed.id).await.unwrap();
    assert!(invited(&server, "eve", &link).await.unwrap_err().to_string().contains("revoked"));

    // ROVE-16.5-2
    bob.change_members(general, &[(bob.account(), rove_client::registry::Role::None)]).await.unwrap();
    let laptop =
        Client::log_in(&server.address(), "user0", PASSWORD, Options::new(StoreLocation::Memory)).await.unwrap();
    within_timeout("the list", laptop.synced()).await.unwrap();
    assert!(!has_group(&laptop, general));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_browses_joins_and_invites() {
    let dir = tempfile::tempdir().unwrap();
    let (server, first) = team_server(dir.path());
    let enter = |handle: &str, link: &str| {
        let rove = Rove::at(dir.path().join(handle));
        rove.prints(&format!("sign-up {handle} --server {} --invitation {}", server.address(), link.trim()));
        rove
    };
    let ada = enter("ada", &first);
    for (flags, has_end) in [("", true), (" --for forever", false)] {
        ada.prints(&format!("team invite{flags}"));
        let team: Value = serde_json::from_str(&ada.prints("team --json")).unwrap();
        assert_eq!(team["links"][0]["until_ms"].is_u64(), has_end, "{team}");
        ada.prints(&format!("team revoke {}", team["links"][0]["id"].as_str().unwrap()));
    }
    for title in ["General", "Lunch"] {
        ada.prints(&format!("new-group {title}"));
        assert!(ada.prints(&format!("settings #{title} --open yes")).contains("open "));
    }
    ada.prints("team default #General");
    let bob = enter("bob", &ada.prints("team invite --for 1d --uses 5"));
    assert_eq!(bob.prints("browse"), "[joined] #General  2 members\n#Lunch  1 member\n@ada\n");
    assert_eq!(bob.prints("join #lunch"), "joined #Lunch\n");
    bob.run("join #Lun", 1);
    bob.fails("join Lunch", 2, "write '#TITLE'");
    let lunch: Value = serde_json::from_str(&bob.prints("browse lu --groups --json")).unwrap();
    assert_eq!((&lunch["is_member"], &lunch["is_default"]), (&true.into(), &false.into()));

    assert_eq!(server.admin(&["account", "make-admin", "bob"]).1, "bob is an admin\n");
    let team = bob.prints("team");
    assert!(
        team.starts_with("admin    @ada\nadmin    @bob\ndefault  #General\nlink ") && team.contains("uses: 1 of 5")
    );
    bob.prints("team admin ada --undo");
    assert_eq!(ada.prints("team"), "admin    @bob\ndefault  #General\n");

    // An admin of the server need not be a member.
    bob.prints("leave #Lunch");
    bob.prints("team default lunch");
    bob.prints("team default #General --undo");
    assert_eq!(bob.prints("team"), "admin    @bob\ndefault  #Lunch\n");

    let warns = |title| ada.run(&format!("settings #{title} --open no"), 0).stderr.ends_with(b"no longer join it\n");
    assert_eq!(["General", "Lunch"].map(warns), [false, true]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_16_1_1_a_server_without_the_policy_lists_and_opens_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start_with(dir.path(), "[policy]\nbrowse = true");
    let (ada, bob) = tokio::join!(sign_up(&server, "ada"), sign_up(&server, "bob"));
    server.admin(&["account", "make-admin", "ada"]);
    let general = default_group(&ada, "General").await;
    let rider = crate::backend::App::create(&server, "rides").client(&server, "ria").await;
    assert_eq!(bob.browse_people("", BrowseOptions::default()).await.unwrap().people.len(), 1);

    let sees_nothing = async |client: &Client| {
        assert_eq!(code(client.browse_people("", BrowseOptions::default()).await), Some(ErrorCode::Forbidden));
        assert_eq!(code(client.browse_groups("", BrowseOptions::default()).await), Some(ErrorCode::Forbidden));
        assert_eq!(code(client.team().await), Some(ErrorCode::Forbidden));
        assert_eq!(code(client.join_open_group(general).await), Some(ErrorCode::NotFound));
        assert!(!has_group(client, general));
    };
    sees_nothing(&rider).await;
    assert_eq!(server.admin(&["set", "policy.browse", "false"]).0, Some(0));
    sees_nothing(&sign_up(&server, "cleo").await).await;
    let own = bob.open_conversation(bob.create_group("Own", &[]).await.unwrap()).await.unwrap();
    assert_eq!(code(own.set_open(true).await), Some(ErrorCode::Forbidden));
    ada.open_conversation(general).await.unwrap().set_open(false).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newcomer_gets_its_groups_although_the_node_of_its_signup_has_died() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(dir.path(), 3, "[policy]\nbrowse = true");
    cluster.raised().await;
    let ada = sign_up(cluster.node(1), "ada").await;
    cluster.node(1).admin(&["account", "make-admin", "ada"]);
    let mut groups = Vec::new();
    for title in ["General", "Random", "News"] {
        groups.push(default_group(&ada, title).await);
    }
    rove_tests::people::credentials(cluster.node(1), "bob").await;
    cluster.node_mut(1).kill();
    let bob = rove_tests::answered("the login", async || {
        Client::log_in(&cluster.address(2), "bob", PASSWORD, Options::new(StoreLocation::Memory)).await.ok()
    })
    .await;
    until("the groups", async || groups.iter().all(|id| has_group(&bob, *id))).await;
    assert_eq!(bob.browse_people("a", BrowseOptions::default()).await.unwrap().people[0].handle, "ada");
}
