//! The scripted demo: two people chat, and one of them changes networks.

use std::collections::BTreeMap;
use std::net::UdpSocket;
use std::time::{Duration, Instant};

use rove_client::ids::{ConversationId, Seq};
use rove_client::{Client, Conversation, Outcome};
use tokio::task::JoinSet;

use super::DemoError;

/// Time limit for an acknowledgement and for a delivery. They take milliseconds on loopback, and
/// much longer on a loaded machine.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The conversation. `None` is the change of network.
const SCRIPT: &[Option<(Who, &str)>] = &[
    Some((Who::Alice, "Good morning! Are we still on for lunch?")),
    Some((Who::Bob, "Yes. The place by the station, half past twelve?")),
    Some((Who::Alice, "Perfect. I'm leaving the office now.")),
    Some((Who::Bob, "Take an umbrella, it looks like rain.")),
    Some((Who::Alice, "Walking out of the Wi-Fi…")),
    None,
    Some((Who::Alice, "…and on LTE. Did anything get lost?")),
    Some((Who::Bob, "Not a word.")),
    Some((Who::Alice, "Ça marche. 火车站见 🚉")),
    Some((Who::Bob, "See you there!")),
];

/// The number of messages that each person posts while Alice changes networks again.
const BURST: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Who {
    Alice,
    Bob,
}

pub(super) struct Person<'a> {
    pub(super) name: &'static str,
    pub(super) client: &'a Client,
    pub(super) conversation: Conversation,
}

/// A message, with the times until it was acknowledged and delivered.
pub(super) struct Line {
    pub(super) seq: Seq,
    pub(super) text: String,
    pub(super) acknowledged: Duration,
    pub(super) delivered: Duration,
}

impl Line {
    pub(super) fn print_heading() {
        tell!("{:>4}  {:5}  {:>9}  {:>9}  text", "seq", "who", "acked", "delivered");
    }

    pub(super) fn print(&self, who: &str) {
        let acknowledged = millis(self.acknowledged);
        let delivered = millis(self.delivered);
        tell!("{:>4}  {who:5}  {acknowledged:>6.2} ms  {delivered:>6.2} ms  {}", self.seq, self.text);
    }
}

/// Runs the script, and compares what both people have at the end. Returns true only if no message
/// was lost, duplicated or out of order, and no client had to reconnect.
pub(super) async fn play(alice: &Client, bob: &Client, id: ConversationId) -> Result<bool, DemoError> {
    let (at_alice, at_bob) = tokio::try_join!(alice.open_conversation(id), bob.open_conversation(id))?;
    let alice = Person { name: "alice", client: alice, conversation: at_alice };
    let bob = Person { name: "bob", client: bob, conversation: at_bob };
    tell!("Alice and Bob chat. The server acknowledges each message when it is on the disk.\n");
    Line::print_heading();

    let mut acknowledged_messages: BTreeMap<Seq, String> = BTreeMap::new();
    let mut in_order = true;
    let mut trips = Vec::new();
    for step in SCRIPT {
        let Some((who, text)) = step else {
            move_to_another_socket(&alice)?;
            continue;
        };
        let (from, to) = if *who == Who::Alice { (&alice, &bob) } else { (&bob, &alice) };
        let line = say(from, to, text).await?;
        line.print(from.name);
        trips.push(line.acknowledged);
        in_order &= acknowledged_messages.keys().next_back().is_none_or(|last| *last < line.seq);
        in_order &= acknowledged_messages.insert(line.seq, line.text).is_none();
    }

    in_order &= burst(&alice, &bob, &mut acknowledged_messages, &mut trips).await?;
    let stats = [alice.client.stats(), bob.client.stats()];
    let reconnects: u64 = stats.iter().map(|stats| stats.reconnects).sum();
    let rebinds: u64 = stats.iter().map(|stats| stats.rebinds).sum();
    let moved = (format!("{rebinds} changes of network, {reconnects} reconnects"), rebinds >= 2 && reconnects == 0);
    report([&alice, &bob], &acknowledged_messages, in_order, moved, &mut trips).await
}

fn move_to_another_socket(person: &Person<'_>) -> Result<(), DemoError> {
    let socket =
        UdpSocket::bind("127.0.0.1:0").map_err(|error| DemoError::Io { what: "could not open a UDP socket", error })?;
    let port = socket.local_addr().map_or(0, |address| address.port());
    person.client.network_changed(Some(socket))?;
    tell!("      ~~~~~  {} changes networks: her new UDP port is {port}  ~~~~~", person.name);
    Ok(())
}

/// Posts a message, and waits for its acknowledgement and its delivery to `to`.
pub(super) async fn say(from: &Person<'_>, to: &Person<'_>, text: &str) -> Result<Line, DemoError> {
    let start = Instant::now();
    let post = from.conversation.post(text).await?;
    let seq = acknowledged(post.outcome()).await?;
    let took = start.elapsed();
    wait_for_event(&to.conversation, seq).await?;
    Ok(Line { seq, text: text.to_owned(), acknowledged: took, delivered: start.elapsed() })
}

pub(super) async fn acknowledged(
    outcome: impl Future<Output = Result<Outcome, rove_client::Error>>,
) -> Result<Seq, DemoError> {
    match tokio::time::timeout(TIMEOUT, outcome).await {
        Ok(Ok(Outcome::Posted { seq, .. })) => Ok(seq),
        Ok(Ok(Outcome::Refused(code))) => Err(DemoError::Server(format!("the server rejected a message: {code}"))),
        Ok(Err(error)) => Err(error.into()),
        Err(_) => Err(DemoError::Server("a message was not acknowledged in time".to_owned())),
    }
}

/// Waits until all events up to `seq` have arrived.
async fn wait_for_event(conversation: &Conversation, seq: Seq) -> Result<(), DemoError> {
    let mut updates = conversation.updates();
    let arrived = async {
        while conversation.cursor() < seq {
            if updates.changed().await.is_err() {
                break;
            }
        }
    };
    tokio::time::timeout(TIMEOUT, arrived)
        .await
        .map_err(|_| DemoError::Server(format!("message {seq} did not arrive in time")))
}

/// Both people post as fast as possible, and Alice changes networks half-way. Returns whether each
/// message has its own seq, and the messages of each person are in order.
async fn burst(
    alice: &Person<'_>,
    bob: &Person<'_>,
    acknowledged_messages: &mut BTreeMap<Seq, String>,
    trips: &mut Vec<Duration>,
) -> Result<bool, DemoError> {
    tell!("\nNow both post {BURST} messages at once, and alice changes networks half-way.");
    let mut posts = JoinSet::new();
    for number in 0..BURST {
        if number == BURST / 2 {
            move_to_another_socket(alice)?;
        }
        for person in [alice, bob] {
            let text = format!("{} {number}", person.name);
            let start = Instant::now();
            let post = person.conversation.post(&text).await?;
            let name = person.name;
            posts.spawn(async move { (name, number, text, acknowledged(post.outcome()).await, start.elapsed()) });
        }
    }
    let mut seqs: BTreeMap<(&str, usize), Seq> = BTreeMap::new();
    let mut once = true;
    while let Some(done) = posts.join_next().await {
        let Ok((name, number, text, seq, took)) = done else { return Ok(false) };
        let seq = seq?;
        trips.push(took);
        once &= acknowledged_messages.insert(seq, text).is_none();
        seqs.insert((name, number), seq);
    }
    // The seqs of one person must increase with the numbers.
    let fifo = ["alice", "bob"].iter().all(|person| {
        let of_person: Vec<_> = seqs.iter().filter(|((name, _), _)| name == person).map(|(_, seq)| *seq).collect();
        of_person.windows(2).all(|pair| pair[0] < pair[1])
    });
    Ok(once && fifo)
}

/// Compares the messages of both people with the acknowledged ones, and prints the result.
pub(super) async fn report(
    [alice, bob]: [&Person<'_>; 2],
    acknowledged_messages: &BTreeMap<Seq, String>,
    in_order: bool,
    moved: (String, bool),
    trips: &mut [Duration],
) -> Result<bool, DemoError> {
    let last = acknowledged_messages.keys().next_back().copied().unwrap_or_default();
    wait_for_event(&alice.conversation, last).await?;
    wait_for_event(&bob.conversation, last).await?;
    let of_alice = read(&alice.conversation).await?;
    let of_bob = read(&bob.conversation).await?;
    trips.sort_unstable();
    let at = |share: usize| trips.get(trips.len() * share / 100).copied().map_or(0.0, millis);

    tell!("");
    let checks = [
        (format!("all {} messages were acknowledged, once and in order", acknowledged_messages.len()), in_order),
        ("alice has exactly these messages, without gaps".to_owned(), of_alice.as_ref() == Some(acknowledged_messages)),
        ("bob has exactly these messages, without gaps".to_owned(), of_bob.as_ref() == Some(acknowledged_messages)),
        moved,
    ];
    for (what, held) in &checks {
        tell!("{}  {what}", if *held { "ok    " } else { "FAILED" });
    }
    tell!(
        "time to acknowledgement: median {:.2} ms, 99th percentile {:.2} ms, {} messages",
        at(50),
        at(99),
        trips.len()
    );
    Ok(checks.iter().all(|(_, held)| *held))
}

/// Returns the messages of a person by seq. `None` if a seq is missing.
async fn read(conversation: &Conversation) -> Result<Option<BTreeMap<Seq, String>>, DemoError> {
    let events = conversation.events_after(Seq(0), usize::MAX).await?;
    let dense = events.iter().zip(1..).all(|(event, expected)| event.seq == Seq(expected));
    let posts = events.iter().filter(|event| event.event.post_no.0 > 0);
    let texts = posts.map(|event| (event.seq, event.text().unwrap_or_default().to_owned())).collect();
    Ok(dense.then_some(texts))
}

pub(super) fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}
