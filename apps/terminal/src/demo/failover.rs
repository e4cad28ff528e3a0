//! The cluster demo: two people on different nodes chat while a command stops and starts nodes.

use std::collections::BTreeMap;
use std::process::Stdio;
use std::time::{Duration, Instant};

use rove_client::ids::Seq;
use rove_client::{Client, ConnectionState, Options, ServerAddress, StoreLocation};
use tokio::process::Command;

use super::script::{Line, Person, acknowledged, millis, report, say};
use super::{DemoError, PASSWORD};

/// The interval between two posts of a person. It is short enough to show an
/// interruption of a few tens of milliseconds, and long enough for a slow disk.
const PACE: Duration = Duration::from_millis(20);
/// How long the people chat before and after the command.
const AROUND: Duration = Duration::from_secs(1);
/// Time limit of the command, which kills a node, starts it and waits until it has caught up.
const COMMAND: Duration = Duration::from_secs(60);

const GREETINGS: [&str; 4] =
    ["Hello from the first node!", "And hello from the second.", "Shall we see what happens?", "Go ahead."];

/// Runs the demo. Returns true only if no message was lost, duplicated or out of order.
pub(super) async fn play(
    first: &ServerAddress,
    second: &ServerAddress,
    meanwhile: Option<&str>,
) -> Result<bool, DemoError> {
    let (alice, bob) = tokio::try_join!(sign_up(first, "alice"), sign_up(second, "bob"))?;
    let id = alice.create_direct("bob").await?;
    let (at_alice, at_bob) = tokio::try_join!(alice.open_conversation(id), bob.open_conversation(id))?;
    let people = [
        Person { name: "alice", client: &alice, conversation: at_alice },
        Person { name: "bob", client: &bob, conversation: at_bob },
    ];
    tell!(
        "Alice and Bob chat through a cluster. Alice is connected to {}, Bob to {}.\n",
        node_of(&alice),
        node_of(&bob)
    );
    let mut acknowledged_messages: BTreeMap<Seq, String> = BTreeMap::new();
    let mut trips = Vec::new();
    Line::print_heading();
    for (text, index) in GREETINGS.iter().zip([0, 1].into_iter().cycle()) {
        let line = say(&people[index], &people[1 - index], text).await?;
        line.print(people[index].name);
        trips.push(line.acknowledged);
        acknowledged_messages.insert(line.seq, line.text);
    }
    tell!(
        "\nBoth now post a message every {} ms. Meanwhile, this command runs: {}",
        PACE.as_millis(),
        meanwhile.unwrap_or("(none)")
    );
    let (stop_talk, stopped) = tokio::sync::watch::channel(false);
    let talk = async {
        let (of_alice, of_bob) =
            tokio::try_join!(talk(&people[0], stopped.clone()), talk(&people[1], stopped.clone()))?;
        Ok::<_, DemoError>([of_alice, of_bob])
    };
    let command = async {
        tokio::time::sleep(AROUND).await;
        let done = run_command(meanwhile).await;
        tokio::time::sleep(AROUND).await;
        stop_talk.send_replace(true);
        done
    };
    let (talked, finished) = tokio::join!(talk, command);
    finished?;
    let mut in_order = true;
    let mut longest_waits = Vec::new();
    for (person, mut talked) in people.iter().zip(talked?) {
        longest_waits.push(format!("{} {:.0} ms", person.name, millis(talked.longest_wait)));
        in_order &= talked.lines.windows(2).all(|pair| pair[0].0 < pair[1].0);
        trips.append(&mut talked.trips);
        for (seq, text) in talked.lines {
            in_order &= acknowledged_messages.insert(seq, text).is_none();
        }
    }
    tell!("\nlongest wait for an acknowledgement: {}", longest_waits.join(", "));
    let reconnects = [&alice, &bob].map(|client| client.stats().reconnects);
    let moved =
        format!("alice is connected to {}, bob to {}; reconnects: {reconnects:?}", node_of(&alice), node_of(&bob));
    let held = report([&people[0], &people[1]], &acknowledged_messages, in_order, (moved, true), &mut trips).await?;
    drop(people);
    alice.close().await;
    bob.close().await;
    Ok(held)
}

async fn sign_up(server: &ServerAddress, handle: &str) -> Result<Client, DemoError> {
    let options = Options { name: "rove demo".to_owned(), ..Options::new(StoreLocation::Memory) };
    let client = Client::sign_up(server, handle, PASSWORD, options).await?;
    client.connected().await?;
    Ok(client)
}

fn node_of(client: &Client) -> String {
    match &*client.state().borrow() {
        ConnectionState::Connected { node, .. } => format!("node {node}"),
        _ => "no node".to_owned(),
    }
}

/// The messages of one person, and the time to each acknowledgement.
#[derive(Default)]
struct PostResults {
    lines: Vec<(Seq, String)>,
    trips: Vec<Duration>,
    longest_wait: Duration,
}

/// Posts until `stop` is true. Each post waits for the acknowledgement of the one before.
async fn talk(person: &Person<'_>, mut stop: tokio::sync::watch::Receiver<bool>) -> Result<PostResults, DemoError> {
    let mut talked = PostResults::default();
    let mut pace = tokio::time::interval(PACE);
    while !*stop.borrow_and_update() {
        pace.tick().await;
        let text = format!("{} {}", person.name, talked.lines.len());
        let start = Instant::now();
        let seq = acknowledged(person.conversation.post(&text).await?.outcome()).await?;
        let took = start.elapsed();
        talked.longest_wait = talked.longest_wait.max(took);
        talked.trips.push(took);
        talked.lines.push((seq, text));
    }
    Ok(talked)
}

async fn run_command(command: Option<&str>) -> Result<(), DemoError> {
    let Some(command) = command else { return Ok(()) };
    let io = |error| DemoError::Io { what: "could not run the --meanwhile command", error };
    let mut child =
        Command::new("sh").args(["-c", command]).stdin(Stdio::null()).kill_on_drop(true).spawn().map_err(io)?;
    match tokio::time::timeout(COMMAND, child.wait()).await {
        Ok(status) => {
            let status = status.map_err(io)?;
            if status.success() {
                Ok(())
            } else {
                Err(DemoError::Server(format!("the --meanwhile command failed: {status}")))
            }
        }
        Err(_) => Err(DemoError::Server("the --meanwhile command took too long".to_owned())),
    }
}
