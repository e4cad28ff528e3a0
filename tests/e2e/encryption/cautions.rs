//! What the commands of `rove` say about plain messages, other keys and readers.

use serde_json::Value;

use super::*;
use crate::actions::Rove;

fn keyed<const N: usize>(world: &World, handles: [&str; N]) -> [Rove; N] {
    handles.map(|handle| {
        let rove = Rove::sign_up(&world.server, world.dir.path(), handle);
        rove.prints("encryption on");
        rove
    })
}

fn last_json(rove: &Rove, line: &str) -> Value {
    serde_json::from_str(rove.prints(&format!("{line} --json")).lines().last().unwrap()).unwrap()
}

/// Returns the standard error of a command that succeeds.
fn warnings(rove: &Rove, line: &str) -> String {
    String::from_utf8(rove.run(line, 0).stderr).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_mark_plain_and_unverified_messages() {
    let world = World::start();
    let [alice, bob] = keyed(&world, ["alice", "bob"]);
    let root = bob.posts("send alice early");
    bob.posts(&format!("edit alice {root} earlier"));
    alice.posts(&format!("send bob --thread {root} indeed"));
    assert!(!alice.prints("history bob").contains("encrypted"));
    alice.prints("encrypt bob");
    alice.posts("send bob secret");
    for line in ["history bob", "search earlier", "threads"] {
        assert!(alice.prints(line).contains("[not encrypted] bob: earl"), "{}", alice.prints(line));
    }
    let history = alice.prints("history bob");
    assert!(history.contains("[not encrypted] bob edited") && !history.contains("] alice: secret"), "{history}");
    assert_eq!(last_json(&alice, "search earlier")["encrypted"], false);
    assert_eq!(last_json(&alice, "search secret")["encrypted"], true);

    let number = last_json(&bob, "safety-number alice");
    alice.prints(&format!("safety-number bob --verify {}", number["digits"].as_str().unwrap()));
    bob.prints("encryption reset --yes");
    bob.posts("send alice doubtful");
    let history = alice.prints("history bob");
    assert!(history.contains("! Warning: The safety number of bob changed"), "{history}");
    assert!(history.ends_with("[unverified keys] bob: doubtful\n"), "{history}");
    assert!(alice.prints("list").contains("last message: unverified keys] doubtful"));
    for message in [&last_json(&alice, "history bob"), &last_json(&alice, "list")["last"]] {
        assert!(message["encrypted"] == true && message["unverified"] == true, "{message}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_posts_warns_about_its_readers() {
    let world = World::start();
    let [alice, bob, eve] = keyed(&world, ["alice", "bob", "eve"]);
    alice.prints("new-group Plans bob --encrypted");
    assert_eq!(warnings(&alice, "send #Plans one"), "");
    let seq = bob.posts("send #Plans two");
    let number = last_json(&alice, "safety-number bob");
    bob.prints(&format!("safety-number alice --verify {}", number["digits"].as_str().unwrap()));
    alice.prints("members #Plans add eve");
    assert_eq!(warnings(&bob, "send #Plans three"), "rove: Warning: New reader: eve can read new messages\n");
    assert_eq!(warnings(&bob, "send #Plans four"), "");

    // A command that prints no notices does not use up the warning.
    eve.prints("encryption reset --yes");
    eve.posts("send #Plans five");
    bob.prints("list");
    assert_eq!(warnings(&bob, "send #Plans six"), "rove: Warning: The safety number of eve changed\n");

    eve.prints("log-out --yes");
    let file = world.dir.path().join("map.txt");
    std::fs::write(&file, "north").unwrap();
    for line in [
        "send #Plans seven".to_owned(),
        format!("send #Plans --file {}", file.display()),
        format!("edit #Plans {seq} eight"),
        format!("forward #Plans {seq} #Plans"),
    ] {
        let said = warnings(&bob, &line);
        assert!(said.contains("eve has no device") && !said.contains("alice"), "{line}: {said}");
    }
}
