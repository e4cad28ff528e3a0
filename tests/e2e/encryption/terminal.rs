//! The commands of `rove`. Each is a process of its own, so all state passes through the store.

use rove_tests::Rove;
use serde_json::Value;

use super::*;

fn json(rove: &Rove, line: &str) -> Vec<Value> {
    rove.prints(&format!("{line} --json")).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

/// Signs up Alice and Bob, with an encrypted conversation.
fn alice_and_bob(world: &World) -> [Rove; 2] {
    let both = ["alice", "bob"].map(|handle| Rove::sign_up(&world.server, world.dir.path(), handle));
    for rove in &both {
        assert_eq!(json(rove, "encryption on")[0]["status"], "on");
    }
    assert_eq!(json(&both[0], "encrypt bob")[0]["encrypted"], true);
    both
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_command_renews_an_archive_of_yesterday() {
    let mut world = World::start();
    let [alice, _] = alice_and_bob(&world);
    let created = json(&alice, "encryption recovery new").remove(0);
    block_in_place(|| {
        world.server.terminate();
        world.server.restart_with_clock_ahead(std::time::Duration::from_secs(25 * 3_600));
    });
    alice.posts("send bob later");
    let new = world.log_in("alice", "new").await;
    assert_eq!(new.use_code(created["code"].as_str().unwrap()).await.unwrap().messages, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn scripts_send_read_and_search_encrypted_messages() {
    let world = World::start();
    let [alice, bob] = alice_and_bob(&world);
    let seq = alice.posts("send bob zebra crossing");
    alice.posts(&format!("edit bob {seq} zebra herd"));
    assert_eq!(json(&bob, "search herd --remote")[0]["seq"], seq.0);
    alice.posts("send bob second");
    let row = json(&bob, "list").remove(0);
    assert!(row["encrypted"] == true && row["last"]["text"] == "second" && row["unread"] == 2, "{row}");
    assert!(bob.prints("list").contains("[encrypted] second"));
    bob.prints("read alice");
    let last = bob.posts(&format!("react alice {seq} +"));

    for (rove, other) in [(&alice, "bob"), (&bob, "alice")] {
        let history = rove.prints(&format!("history {other}"));
        let expected = [&format!("* Messages are encrypted for you and {other}"), "zebra herd", "alice: second"];
        assert!(expected.iter().all(|line| history.contains(line)) && !history.contains("newer version"), "{history}");
        let events = json(rove, &format!("tail {other} --after 0 --count {last}"));
        let texts = events.iter().filter(|event| event["encrypted"] == true).filter_map(|event| event["text"].as_str());
        assert_eq!(texts.collect::<Vec<_>>(), ["zebra herd", "zebra herd", "second", "+"]);
        assert!(events.iter().any(|event| event["notice"]["kind"] == "keys"), "{events:?}");
    }

    alice.prints("new-group Family bob --encrypted");
    bob.posts("send #Family hello");
    assert!(alice.prints("history #Family").ends_with("bob: hello\n"));
    assert_eq!(json(&alice, "settings #Family")[0]["encrypted"], true);
}

#[tokio::test(flavor = "multi_thread")]
async fn errors_name_the_missing_keys_and_the_next_step() {
    let world = World::start();
    let [alice, eve] = ["alice", "eve"].map(|handle| Rove::sign_up(&world.server, world.dir.path(), handle));
    assert_eq!(json(&alice, "encryption status")[0]["status"], "off");
    alice.fails("encrypt eve", 5, "this device has no keys: `rove encryption on`");
    alice.prints("encryption on");
    alice.prints("new-group Secret --encrypted");
    alice.prints("new-group Open");
    for line in ["encrypt eve", "new-group Club eve --encrypted", "members #Secret add eve", "safety-number eve"] {
        alice.fails(line, 5, "eve has no keys");
    }
    alice.fails("encrypt #Open", 2, "new-group --encrypted");
    alice.fails("new-group Club --encrypted --history all", 2, "omit --history");
    eve.prints("log-out");

    alice.posts("send #Secret note");
    let second = Rove::log_in(&world.server, &world.dir.path().join("second"), "alice");
    assert_eq!(json(&second, "encryption status")[0]["status"], "needs_link");
    assert!(second.prints("devices").ends_with(", no encryption keys)\n"));
    second.fails("encryption use-code 7KQ2-X9MD-4RTP-0HWV", 2, "give this one to `rove reset-password`");
    let reset = format!("reset-password 000G-40R4-0M30-E209-185G-R38E-1X6W --server {}", world.server.address());
    second.fails(&reset, 3, "give this one to `rove encryption use-code`");
    second.fails("encryption on", 5, "rove encryption reset");
    second.fails("send #Secret hello", 5, "rove encryption link");
    assert!(second.prints("history #Secret").contains("was not linked yet, or was away too long"));
    second.fails("encryption reset", 2, "--yes");
    second.prints("encryption reset --yes");
    assert_eq!(json(&alice, "encryption status")[0]["status"], "needs_link");
    alice.fails("log-out", 2, "1 encrypted conversation");
    assert!(alice.prints("history #Secret").contains("alice: note"));
    alice.prints("log-out --yes");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_post_to_a_changed_identity_waits_for_the_user() {
    let world = World::start();
    let [alice, bob] = alice_and_bob(&world);
    alice.posts("send bob one");
    let digits = json(&bob, "safety-number alice")[0]["digits"].as_str().unwrap().to_owned();
    alice.fails("safety-number bob --verify 12345", 2, "not the 60 digits");
    assert!(alice.prints(&format!("safety-number bob --verify {digits}")).ends_with("bob: verified\n"));

    bob.prints("encryption reset --yes");
    alice.fails("send bob two", 1, "rove safety-number bob");
    assert_eq!(json(&alice, "encryption status")[0]["changed"][0]["handle"], "bob");
    assert!(!bob.prints("history alice").contains("alice: two"));
    let number = json(&alice, "safety-number bob --accept").remove(0);
    assert!(number["verified"] == false && number["changed"] == false && number["digits"] != *digits, "{number}");
    assert!(bob.prints("history alice").ends_with("alice: two\n"));
    assert!(alice.prints("history bob").contains("The safety number of bob changed"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_terminal_removes_a_lost_device() {
    let world = World::start();
    let [alice, bob] = alice_and_bob(&world);
    let options = Options { device_name: Some("lost phone".to_owned()), ..Options::new(world.store("phone")) };
    let phone = Client::log_in(&world.server.address(), "alice", PASSWORD, options).await.unwrap();
    phone.use_code(json(&alice, "encryption recovery new")[0]["code"].as_str().unwrap()).await.unwrap();
    let lost = phone.device();
    let devices = json(&alice, "devices");
    let created_ms = phone.device_details().await.unwrap()[1].created_ms;
    let expected = serde_json::json!({
        "device": lost.0, "name": "lost phone", "this": false, "created_ms": created_ms, "has_keys": true,
    });
    assert_eq!(devices[1], expected);
    let listed = alice.prints("devices");
    assert!(listed.contains(&format!("\n  {lost}  lost phone  (logged in 2")), "{listed}");
    assert!(listed.ends_with(", has encryption keys)\n"), "{listed}");

    alice.fails(&format!("devices --remove {}", devices[0]["device"]), 2, "rove log-out");
    bob.fails(&format!("devices --remove {lost}"), 5, "your account has no device");
    assert_eq!(json(&alice, &format!("devices --remove {lost}")), devices[..1]);
    until("the end of the phone", async || phone.was_logged_out()).await;
    bob.posts("send alice later");
    assert!(alice.prints("history bob").ends_with("bob: later\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_10_3_a_revoked_profile_shows_nothing_and_stays() {
    let world = World::start();
    let [alice, _] = alice_and_bob(&world);
    alice.posts("send bob one");
    let other = world.log_in("alice", "other").await;
    let first = other.devices().await.unwrap().into_iter().find(|info| info.device != other.device()).unwrap();
    other.revoke_device(first.device).await.unwrap();
    for line in ["history bob", "list", "search one --local", "tail bob --after 0", "export"] {
        assert_eq!(alice.run(line, 3).stdout, b"", "{line}");
    }
    let at_server = |line: &str| format!("{line} --server {}", world.server.address());
    for line in [&at_server("log-in bob"), &at_server("sign-up carol"), "log-out"] {
        alice.fails(line, 2, "1 encrypted conversation");
    }
    alice.prints(&at_server("log-in alice"));
    assert!(alice.prints("history bob").contains("alice: one"));

    // The profile does not know yet that the reset has logged it out.
    let codes = other.recovery_codes(PASSWORD).await.unwrap();
    alice.prints(&at_server(&format!("reset-password {}", codes[0])));
    alice.fails(&at_server("log-in bob --yes"), 0, "1 encrypted conversation");
    assert!(!alice.prints("history alice").contains("alice: one"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_needs_a_flag_to_disclose_or_destroy_encrypted_words() {
    let world = World::start();
    let [alice, bob] = alice_and_bob(&world);
    let seq = alice.posts("send bob zebra");
    let server_has_it = || !rove_tests::files::containing(&world.dir.path().join("node"), "zebra").is_empty();
    let risky = [
        ("search zebra".to_owned(), "--remote"),
        ("search zebra --json".to_owned(), "--remote"),
        (format!("forward alice {seq} bob"), "--yes"),
        (format!("forward alice {seq} bob --json"), "--yes"),
        ("report alice spam".to_owned(), "--yes"),
        ("delete-account".to_owned(), "--yes"),
    ];
    for (line, flag) in &risky {
        bob.fails(line, 2, flag);
    }
    for line in ["search zebra --local", "search zebra --in alice", &format!("forward alice {seq} alice")] {
        bob.prints(line);
    }
    assert!(!server_has_it());
    for (line, flag) in &risky {
        bob.prints(&format!("{line} {flag}"));
    }
    assert!(server_has_it());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocker_takes_back_encrypted_reactions_and_messages() {
    let world = World::start();
    let [alice, bob] = alice_and_bob(&world);
    let hers = alice.posts("send bob zebra");
    let his = bob.posts("send alice okapi");
    bob.posts(&format!("react alice {hers} tapir"));
    bob.posts(&format!("react alice {hers} lemur"));
    let shown = |rove: &Rove, other| {
        let history = rove.prints(&format!("history {other}"));
        ["zebra", "okapi", "tapir", "lemur"].map(|word| history.contains(word))
    };
    assert_eq!([shown(&alice, "bob"), shown(&bob, "alice")], [[true; 4]; 2]);
    bob.prints("block alice");
    bob.posts(&format!("react alice {hers} --undo"));
    bob.posts(&format!("delete alice {his}"));
    assert_eq!([shown(&alice, "bob"), shown(&bob, "alice")], [[true, false, false, false]; 2]);
}
