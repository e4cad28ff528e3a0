//! Imports of people whose names are phone numbers, addresses or punctuation.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use rove_tests::people::sign_up;
use rove_tests::{Server, until};
use serde_json::Value;

use super::doubts::{outcome, whatsapp};

fn handle_of(summary: &Value, id: &str) -> String {
    let person = summary["people"].as_array().unwrap().iter().find(|person| person["id"] == id);
    person.unwrap()["handle"].as_str().unwrap().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_account_shows_a_phone_number_and_an_erased_one_stays_erased() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let chat = "0 Ada: ask @447700900999|1 +44 7700 900123: a|2 ~ -Sam-: b|3 ..: c|4 _Ada: d";
    let trial = whatsapp(&server, "Taxi +44 7700 900555", chat, &["--dry-run"]).unwrap();
    let handle = handle_of(&trial, "447700900123");
    assert_eq!(trial["chats"][0]["title"], "Taxi +44•••55");
    for added in [5, 0] {
        let summary = whatsapp(&server, "Taxi +44 7700 900555", chat, &[]);
        assert_eq!(outcome(summary), format!("{added} [ada,ada-2,sam,user,{handle}]"));
    }
    let log = "[10:00] <bob@example.org> a\n[10:01] <cy!cy@example.org> b\n";
    let dated = dir.path().join("2024-05-31.log");
    std::fs::write(&dated, log).unwrap();
    assert_eq!(
        server.admin(&["import", "irc", "#dock", dated.to_str().unwrap(), "--time-zone", "UTC", "--source", "old"]).0,
        Some(0)
    );
    let (_, accounts, _) = server.admin(&["account", "list"]);
    assert!(accounts.contains("+44•••23") && accounts.contains("b•••@•••"), "{accounts}");
    assert!(!accounts.contains("900123") && !accounts.contains("example"), "{accounts}");

    // This chat would give the person another handle.
    let other = "5 Ada: e|6 +44 7700 900123: f";
    assert_eq!(outcome(whatsapp(&server, "Crew", other, &[])), format!("2 [ada,{handle}]"));
    assert_eq!(server.admin(&["account", "delete", &handle, "--now"]).0, Some(0));
    until("the erasure", async || server.admin(&["account", "show", &handle]).0 != Some(0)).await;
    let again = whatsapp(&server, "Crew", other, &["--dry-run"]).unwrap();
    assert_eq!(again["people"].as_array().unwrap().len(), 1, "{again}");
    assert_eq!(again["skipped"]["messages of skipped people"]["count"], 1);

    // Versions up to 0.1.1 linked a number to an account like this one.
    let _old = sign_up(&server, "447700900124").await;
    let old = "0 Ada: g|1 +44 7700 900124: h";
    for (flags, added) in [(&["--same", "+44 7700 900124=447700900124"][..], 2), (&[], 0)] {
        let summary = whatsapp(&server, "Oars", old, flags).unwrap();
        assert_eq!((&*handle_of(&summary, "447700900124"), &summary["messages"]), ("447700900124", &added.into()));
        assert!(summary["notes"].to_string().contains("delete HANDLE --now`: 447700900124"), "{summary}");
    }

    // Nothing in the export leads to the handle of this account.
    let _renamed = sign_up(&server, "b.lind").await;
    let chat = "0 Ada: i|1 Bea: j";
    assert_eq!(outcome(whatsapp(&server, "Sails", chat, &["--same", "Bea=b.lind"])), "2 [ada,b.lind]");
    assert_eq!(server.admin(&["account", "delete", "b.lind", "--now"]).0, Some(0));
    until("the erasure", async || server.admin(&["account", "show", "b.lind"]).0 != Some(0)).await;
    let again = whatsapp(&server, "Sails", chat, &["--dry-run"]).unwrap();
    assert_eq!(again["skipped"]["messages of skipped people"]["count"], 1, "{again}");
}
