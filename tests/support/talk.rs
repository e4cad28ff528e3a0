//! Posts messages in conversations, and checks what the clients have received.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rove_client::ids::Seq;
use rove_client::{Conversation, Outcome};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::within_timeout;

/// More events than any test creates.
const EVENTS: usize = 100_000;

/// Posts a message, and waits for the acknowledgement.
///
/// # Panics
/// If the post is rejected.
pub async fn say(conversation: &Conversation, text: &str) -> Seq {
    let handle = conversation.post(text).await.expect("the outbox is not full");
    match within_timeout("the acknowledgement", handle.outcome()).await.expect("the client is running") {
        Outcome::Posted { seq, .. } => seq,
        Outcome::Refused(code) => panic!("{text:?} was rejected: {code}"),
    }
}

/// The time between two posts of one client. Every machine is fast enough for this load.
const BEAT: Duration = Duration::from_millis(20);

/// Clients that post continuously, and the acknowledgements that they got.
#[derive(Debug)]
pub struct Posting {
    people: JoinSet<BTreeMap<Seq, String>>,
    conversations: Vec<Conversation>,
    acknowledged: watch::Sender<u64>,
    stop: watch::Sender<bool>,
}

impl Posting {
    /// Starts a client for each of `conversations`, which are views of the same conversation by
    /// several accounts. Each client has at most `in_flight` unanswered posts.
    pub fn start(conversations: &[&Conversation], in_flight: usize) -> Self {
        let acknowledged = watch::Sender::new(0);
        let stop = watch::Sender::new(false);
        let mut people = JoinSet::new();
        for (person, conversation) in conversations.iter().enumerate() {
            let conversation = (*conversation).clone();
            let acknowledged = acknowledged.clone();
            people.spawn(post_on(conversation, format!("person {person}"), in_flight, acknowledged, stop.subscribe()));
        }
        let conversations = conversations.iter().map(|one| (*one).clone()).collect();
        Self { people, conversations, acknowledged, stop }
    }

    /// Waits until `posts` more posts are acknowledged.
    pub async fn progress(&self, posts: u64) {
        let mut acknowledged = self.acknowledged.subscribe();
        let enough = *acknowledged.borrow_and_update() + posts;
        let reached = acknowledged.wait_for(|count| *count >= enough);
        within_timeout("progress of the clients that post", reached).await.expect("the clients are posting");
    }

    /// Stops the clients. Checks that all of them have exactly the acknowledged posts, and those of
    /// each client in order. Returns the number of posts.
    ///
    /// # Panics
    /// If a post was rejected, lost or duplicated.
    pub async fn check_everything(mut self) -> usize {
        self.stop.send_replace(true);
        let mut posts = BTreeMap::new();
        while let Some(person) = within_timeout("the last posts", self.people.join_next()).await {
            let person = person.expect("no post was rejected");
            let numbers: Vec<usize> =
                person.values().filter_map(|text| text.split(' ').next_back()?.parse().ok()).collect();
            assert_eq!(numbers, (0..person.len()).collect::<Vec<_>>(), "the posts of a client are in order");
            for (seq, text) in person {
                assert_eq!(posts.insert(seq, text), None, "two posts have seq {seq}");
            }
        }
        let last = *posts.keys().next_back().expect("there are posts");
        let posts: Vec<_> = posts.into_values().collect();
        for conversation in &self.conversations {
            wait_for_events(conversation, last).await;
            assert_eq!(texts(conversation).await, posts, "the log has exactly the acknowledged posts");
        }
        posts.len()
    }
}

/// Posts `name 0`, `name 1` and so on. Returns the acknowledged posts by seq.
async fn post_on(
    conversation: Conversation,
    name: String,
    in_flight: usize,
    acknowledged: watch::Sender<u64>,
    mut stop: watch::Receiver<bool>,
) -> BTreeMap<Seq, String> {
    let mut posts = BTreeMap::new();
    let mut number = 0;
    let mut waiting = VecDeque::new();
    let mut beat = tokio::time::interval(BEAT);
    beat.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        let stopping = *stop.borrow_and_update();
        if !stopping && waiting.len() < in_flight {
            beat.tick().await;
            let text = format!("{name} {number}");
            let handle = conversation.post(&text).await.expect("the outbox is not full");
            number += 1;
            waiting.push_back((text, handle));
            continue;
        }
        let Some((text, handle)) = waiting.pop_front() else { return posts };
        let outcome = within_timeout("the acknowledgement", handle.outcome()).await.expect("the client is running");
        let Outcome::Posted { seq, .. } = outcome else { panic!("{text:?}: {outcome:?}") };
        assert_eq!(posts.insert(seq, text), None, "two posts have the same seq");
        acknowledged.send_modify(|count| *count += 1);
    }
}

/// Waits until `conversation` has received everything up to `seq`.
pub async fn wait_for_events(conversation: &Conversation, seq: Seq) {
    let mut updates = conversation.updates();
    within_timeout(&format!("receiving everything up to {seq}"), async {
        while conversation.cursor() < seq {
            updates.changed().await.expect("the client is running");
        }
    })
    .await;
}

/// Returns the texts of all messages in the store, in the order of the log.
///
/// # Panics
/// If a seq is missing.
pub async fn texts(conversation: &Conversation) -> Vec<String> {
    let events = conversation.events_after(Seq(0), EVENTS).await.expect("the store reads");
    for (event, seq) in events.iter().zip(1..) {
        assert_eq!(event.seq, Seq(seq), "the seqs have no gaps");
    }
    let posts = events.iter().filter(|event| event.event.post_no.0 > 0);
    posts.map(|event| event.text().expect("UTF-8").to_owned()).collect()
}
