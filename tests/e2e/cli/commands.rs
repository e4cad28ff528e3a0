//! Commands say what they did, check their limits first, and fail if their output is lost.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use std::process::{Command, Stdio};

use rove_tests::server::binary;
use rove_tests::{Rove, Server, sign_up};
use serde_json::Value;

#[test]
fn an_invitation_is_withdrawn_or_the_command_fails() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    let [nila, otto, tova] = ["nila", "otto", "tova"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    nila.prints("new-group Board otto tova");
    otto.prints("accept #Board");
    nila.prints("settings #Board --may-add member");
    tova.fails("leave #Board", 5, "rove decline");
    otto.fails("members #Board remove tova", 5, "no invitation from you");
    assert_eq!([&nila, &otto].map(|it| it.prints("members #Board --invited")), ["invited    tova\n", ""]);

    for (who, is_blocked) in [(&otto, false), (&otto, true), (&nila, true)] {
        assert_eq!(otto.prints("members #Board add tova"), "invited tova\n");
        assert_eq!(tova.prints("requests").is_empty(), is_blocked);
        assert_eq!(otto.prints("members #Board add tova"), "tova is already invited\n");
        assert_eq!(who.prints("members #Board remove tova"), "withdrew the invitation of tova\n");
        assert_eq!(tova.prints("requests"), "");
        assert_eq!(tova.prints("block otto").contains("already"), is_blocked);
    }
    assert_eq!(nila.prints("members #Board remove tova"), "tova is not a member, and has no invitation\n");
}

#[test]
fn a_command_says_if_it_did_nothing_and_checks_limits_first() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [nila, otto] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let long = "x".repeat(rove_protocol::limits::BODY + 1);
    nila.fails(&format!("send otto {long}"), 5, "16384");
    nila.fails("read otto", 2, "no conversation");
    assert_eq!(otto.prints("list"), "");
    nila.fails("mute otto", 0, "started a conversation");
    nila.fails(&format!("profile --name Changed --status {long}"), 5, "256");
    assert!(!nila.prints("profile").contains("Changed"));
    nila.prints("new-group Crew otto");
    nila.fails(&format!("settings #Crew --history all --topic {long}"), 5, "512");
    assert!(nila.prints("settings #Crew").contains("joined"));

    let seq = nila.posts("send #Crew hello");
    nila.fails(&format!("unpin #Crew {seq}"), 0, "was not pinned");
    nila.fails("link #Crew --revoke", 0, "had no join link");
    let link = nila.prints("link #Crew --new");
    assert_eq!(otto.prints(&format!("join {link}")), "you are already a member of #Crew\n");
    assert_eq!(nila.prints("members #Crew role otto member"), "otto is already member\n");
    assert_eq!(nila.prints("unblock otto"), "otto was not blocked\n");
    for (command, result) in [
        ("restore", "already active"),
        ("suspend", "suspended"),
        ("suspend", "already suspended"),
        ("restore", "restored"),
    ] {
        assert_eq!(server.admin(&["account", command, "otto"]).1, format!("otto is {result}\n"));
    }
}

#[test]
fn the_history_continues_before_a_gap() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [nila, otto] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let seen = ["one", "two", "three"].map(|text| otto.posts(&format!("send nila {text}")).0);
    nila.prints("block otto");
    _ = ["a", "b", "c"].map(|text| otto.posts(&format!("send nila {text}")));
    nila.prints("unblock otto");
    let last = otto.posts("send nila four").0;
    let seqs = |options: &str| -> Vec<u64> {
        let events = nila.prints(&format!("history otto --json {options}"));
        events.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["seq"].as_u64().unwrap()).collect()
    };
    assert_eq!(seqs(&format!("--limit 2 --before {last}")), seen[1..]);
    assert_eq!(seqs("--limit 2"), [seen[2], last]);
}

#[test]
fn a_report_has_the_messages_with_files() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [nila, otto] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    let file = dir.path().join("offer.txt");
    std::fs::write(&file, "cheap watches").unwrap();
    otto.posts(&format!("send nila --file {}", file.display()));
    nila.prints("report otto spam");
    let list: Value = serde_json::from_str(&server.admin(&["report", "list", "--json"]).1).unwrap();
    assert_eq!(list["reports"][0]["messages"][0]["files"][0]["name"], "offer.txt", "{list}");
}

fn closed_pipe() -> Stdio {
    std::io::pipe().unwrap().1.into()
}

#[test]
fn output_has_no_control_characters_and_its_loss_is_a_failure() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [nila, otto] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    otto.posts("send nila a\u{9b}\u{7f}\u{202e}b");
    nila.prints("report otto spam");
    for json in [nila.prints("export"), server.admin(&["report", "list", "--json"]).1] {
        assert!(json.contains(r#""a\u009b\u007f\u202eb""#), "{json}");
    }
    nila.fails("block a\u{1b}b", 5, r"a\u001bb");

    let mut admin = Command::new(binary("rove-server"));
    admin.args(["admin", "invite", "--config"]).arg(server.dir().join("rove.toml"));
    for mut command in ["export", "recovery-codes", "log-out"].map(|line| nila.command(line)).into_iter().chain([admin])
    {
        assert_eq!(
            command.stdout(closed_pipe()).stderr(closed_pipe()).status().unwrap().code(),
            Some(1),
            "{command:?}"
        );
    }
    assert!(otto.command("requests").env("ROVE_LOG", "trace").stderr(closed_pipe()).status().unwrap().success());
    if cfg!(target_os = "linux") {
        let changes = [
            "new-group Z",
            "link #Z --new",
            "settings #Z --topic t --json",
            "profile --name O",
            "privacy --presence nobody",
            "block nila",
            "encryption on",
        ];
        let changes = changes.map(|line| (line, "the change is made"));
        let reads = ["link #Z", "settings #Z", "profile", "privacy"].map(|line| (line, "rove: could not write"));
        let others = [("--version", "standard output"), ("send nila hi", "is posted")];
        for (line, why) in others.into_iter().chain(changes).chain(reads) {
            let output = otto.command(line).stdout(std::fs::File::create("/dev/full").unwrap()).output().unwrap();
            assert!(
                output.status.code() == Some(1) && String::from_utf8(output.stderr).unwrap().contains(why),
                "{line}"
            );
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_withdrawal_of_an_app_removes_no_member() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::builder(dir.path()).variable("ROVE_ACCOUNTS_CONSENT", "ask").start();
    let nila = Box::pin(sign_up(&server, "nila")).await;
    let otto = Box::pin(sign_up(&server, "otto")).await;
    let tova = Box::pin(sign_up(&server, "tova")).await;
    let id = nila.create_group("Board", &[otto.account(), tova.account()]).await.unwrap();
    let group = nila.open_conversation(id).await.unwrap();
    otto.accept(id).await.unwrap();
    assert!(matches!(group.withdraw_invitation(otto.account()).await, Err(rove_client::Error::NotFound(_))));
    group.withdraw_invitation(tova.account()).await.unwrap();
    assert_eq!((group.invitations().await.unwrap().len(), nila.members(id).await.unwrap().len()), (0, 2));
}
