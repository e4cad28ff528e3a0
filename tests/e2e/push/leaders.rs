//! A leader is killed while it sends push notifications.

use std::collections::BTreeMap;

use rove_core::cluster::placement::ShardMap;
use rove_protocol::ids::{ConversationId, PartitionId, Seq};
use rove_protocol::limits::CONVERSATION_STREAMS;
use rove_push_fakes::{Fault, Http, WebPush, Webhook};
use rove_tests::person::{Person, nonce, notification};
use rove_tests::{Cluster, Server, answered, until};
use serde_json::{Value, json};

use super::world::{config, status};

/// More pushes than a node sends to one host at once. The first ones occupy all slots, and later
/// ones wait in the queue.
const FIRST: u64 = 20;

/// The most pushes that a node queues for a host that has held a request for 10 s. Further ones
/// wait at the leader.
const SLOW_HOST_QUEUE: u64 = 512;

/// Waits until each node leads a partition.
async fn spread(cluster: &Cluster) {
    let leads = |status: &Value, node: u64| {
        let partitions = status["partitions"].as_array().unwrap();
        // Without the directory, which is the first one.
        partitions.iter().skip(1).any(|partition| partition["leader"] == node)
    };
    cluster.status_until(1, "leaders being balanced", |status| cluster.ids().all(|node| leads(status, node))).await;
}

fn shards(cluster: &Cluster) -> ShardMap {
    let with_directory = cluster.status(1)["partitions"].as_array().unwrap().len();
    ShardMap::even(u16::try_from(with_directory - 1).unwrap())
}

/// Returns the sum of the terms of all partitions. It increases with each election.
fn terms(cluster: &Cluster, node: u64) -> u64 {
    let status = cluster.status(node);
    status["partitions"].as_array().unwrap().iter().filter_map(|partition| partition["term"].as_u64()).sum()
}

/// Returns a counter of a push service on one node.
fn count(server: &Server, service: &str, counter: &str) -> u64 {
    let status = status(server);
    let service = status["services"].as_array().unwrap().iter().find(|one| one["service"] == service).unwrap().clone();
    service[counter].as_u64().unwrap()
}

fn queued(cluster: &Cluster) -> u64 {
    cluster.ids().map(|node| count(cluster.node(node), "webhook", "queued")).sum()
}

/// Kills the node with the most queued pushes. Before that, Alice has posted in `groups` groups
/// with `members` other members, who are all offline, and one of them has read everything. That
/// member must not get a push.
async fn a_leader_dies(members: u64, groups: u16) {
    assert!(members > FIRST);
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let mut cluster = Cluster::start_with(dir.path(), 3, &config(dir.path(), "", &[hook.section(dir.path())]));
    spread(&cluster).await;
    let mut people = Vec::new();
    for number in 0..members {
        let person = Person::sign_up(cluster.node(1), &format!("member{number}")).await;
        let target =
            json!({ "service": "webhook", "url": format!("{}/{number}", hook.server.url()), "secret": hook.secret() });
        let reader = person.register(cluster.node(1), &json!({ "target": target })).await;
        people.push((person, reader));
    }
    let accounts: Vec<_> = people.iter().map(|(person, _)| person.account()).collect();
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    let mut at_alice = alice.connect(cluster.node(1)).await;

    // The member who reads gets none of the first pushes, so none of hers has started when she
    // reads. One group in each partition gives them to every leader.
    let shards = shards(&cluster);
    let mut first = Vec::new();
    for partition in (1..=shards.partitions()).map(PartitionId) {
        let is_in_partition =
            |number: &u16| shards.of_conversation(ConversationId::group(alice.account(), nonce(*number))) == partition;
        let number = (groups..u16::MAX).find(is_in_partition).unwrap();
        first.push(at_alice.group(number, "", &accounts[1..]).await);
    }
    let mut read = Vec::new();
    for number in 0..groups {
        read.push(at_alice.group(number, "", &accounts).await);
    }

    hook.server.hold();
    let mut wanted: BTreeMap<(String, String), u64> = BTreeMap::new();
    let mut post_in = async |ids: &[ConversationId]| {
        for id in ids {
            at_alice.say(*id, "are you there?", &[]).await;
            at_alice.close(*id);
            wanted.extend((1..members).map(|member| ((member.to_string(), id.to_string()), 0)));
        }
        wanted.len() as u64
    };
    let early = post_in(&first).await;
    until("the first pushes", async || queued(&cluster) >= early).await;
    let all = post_in(&read).await + u64::from(groups);
    until("the later pushes", async || queued(&cluster) >= all.min(SLOW_HOST_QUEUE)).await;
    let (reader, token) = &people[0];
    let mut at_reader = Vec::new();
    for some in read.chunks(CONVERSATION_STREAMS) {
        let mut session = reader.connect(cluster.node(1)).await;
        for id in some {
            // A mark past the head counts as a mark at the head.
            session.read(*id, Seq(1_000)).await;
        }
        at_reader.push(session);
    }
    let content = json!({ "conversation": read[0].to_string() });
    for node in cluster.ids() {
        let badge = async || notification(cluster.node(node), token, &content).await.1["badge"].clone();
        until("everything being read", async || badge().await == 0).await;
    }

    let before = terms(&cluster, 1);
    let busiest = cluster.ids().max_by_key(|node| count(cluster.node(*node), "webhook", "queued")).unwrap();
    assert_eq!(hook.calls.len(), 0);
    cluster.node_mut(busiest).kill();
    hook.server.release();
    let mut missing = wanted.len();
    let mut take = |call: rove_push_fakes::WebhookCall| {
        let member = call.path.trim_start_matches('/').to_owned();
        assert_ne!(member, "0", "a push started although the leader had applied the read position: {:?}", call.json);
        let conversation = call.json["content"]["conversation"].as_str().unwrap().to_owned();
        let times = wanted.get_mut(&(member, conversation)).expect("an expected push");
        *times += 1;
        missing -= usize::from(*times == 1);
        missing
    };
    while take(hook.calls.next().await) > 0 {}
    let left: Vec<u64> = cluster.ids().filter(|node| *node != busiest).collect();
    until("the end of all pushes", async || {
        left.iter().all(|node| count(cluster.node(*node), "webhook", "queued") == 0)
    })
    .await;
    while !hook.calls.is_empty() {
        take(hook.calls.next().await);
    }
    let changes = terms(&cluster, left[0]) - before;
    let most = wanted.values().max().copied().unwrap();
    assert!(most <= 1 + changes, "one message caused {most} pushes to the same member, after {changes} elections");
}

#[tokio::test(flavor = "multi_thread")]
async fn pushes_survive_a_leader_and_skip_members_who_have_read() {
    a_leader_dies(25, 12).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes both cores for 20 s or more: cargo nextest run --workspace --run-ignored only ten_thousand"]
async fn ten_thousand_pushes_survive_the_death_of_a_leader() {
    a_leader_dies(99, 100).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_message_of_a_cluster_is_pushed_after_its_leader_dies() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let mut cluster = Cluster::start_with(dir.path(), 3, &config(dir.path(), "", &[hook.section(dir.path())]));
    spread(&cluster).await;
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    let bob = Person::sign_up(cluster.node(1), "bob").await;
    let target = json!({ "service": "webhook", "url": hook.url(), "secret": hook.secret() });
    bob.register(cluster.node(1), &json!({ "target": target })).await;
    hook.server.hold();
    let mut at_alice = alice.connect(cluster.node(1)).await;
    let id = at_alice.group(1, "", &[bob.account()]).await;
    let seq = at_alice.say(id, "are you there?", &[]).await;
    until("the push being in flight", async || hook.server.requests() > 0).await;
    let leader = cluster.ids().find(|node| count(cluster.node(*node), "webhook", "queued") == 1).unwrap();
    cluster.node_mut(leader).kill();
    hook.server.release();
    assert_eq!(hook.calls.next().await.json["content"]["seq"], seq.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_leader_sends_the_pushes_of_a_drained_node() {
    let dir = tempfile::tempdir().unwrap();
    let hook = Webhook::start(Http::Any).await;
    let cluster = Cluster::start_with(dir.path(), 3, &config(dir.path(), "", &[hook.section(dir.path())]));
    spread(&cluster).await;
    let mut members = Vec::new();
    for number in 0..FIRST {
        let person = Person::sign_up(cluster.node(1), &format!("member{number}")).await;
        let url = format!("{}/{number}", hook.server.url());
        let target = json!({ "service": "webhook", "url": url, "secret": hook.secret() });
        person.register(cluster.node(1), &json!({ "target": target })).await;
        members.push(person.account());
    }
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    let mut at_alice = alice.connect(cluster.node(1)).await;
    hook.server.hold();
    let id = at_alice.group(1, "", &members).await;
    at_alice.say(id, "are you there?", &[]).await;
    until("all pushes being queued", async || queued(&cluster) == FIRST).await;
    let leader = cluster.ids().find(|node| count(cluster.node(*node), "webhook", "queued") > 0).unwrap();
    let (code, _, error) = tokio::task::block_in_place(|| cluster.command(leader, &["drain"]));
    assert_eq!(code, Some(0), "{error}");
    hook.server.release();
    let mut times: BTreeMap<String, u64> = BTreeMap::new();
    while (times.len() as u64) < FIRST {
        *times.entry(hook.calls.next().await.path).or_default() += 1;
    }
    until("the end of all pushes", async || queued(&cluster) == 0).await;
    while !hook.calls.is_empty() {
        *times.entry(hook.calls.next().await.path).or_default() += 1;
    }
    // Some pushes were in flight on the first leader, so they are sent twice.
    assert!(times.values().all(|times| *times <= 2), "{times:?}");
    assert!(times.values().sum::<u64>() < 2 * FIRST, "queued pushes were sent by both leaders: {times:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_push_service_that_is_down_does_not_delay_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let web = WebPush::start(Http::Any).await;
    let hook = Webhook::start(Http::Any).await;
    let sections = [web.section(dir.path()), hook.section(dir.path())];
    let keys = format!("log_level = \"info,rove_server_services::push=debug\"\n{}", config(dir.path(), "", &sections));
    let mut cluster = Cluster::start_with(dir.path(), 3, &keys);
    spread(&cluster).await;
    let browser = web.subscribe();
    let bob = Person::sign_up(cluster.node(1), "bob").await;
    let carol = Person::sign_up(cluster.node(1), "carol").await;
    let target =
        json!({ "service": "webpush", "endpoint": browser.endpoint, "p256dh": browser.p256dh, "auth": browser.auth });
    bob.register(cluster.node(1), &json!({ "target": target })).await;
    let target = json!({ "service": "webhook", "url": hook.url(), "secret": hook.secret() });
    carol.register(cluster.node(1), &json!({ "target": target })).await;
    let alice = Person::sign_up(cluster.node(1), "alice").await;
    let mut at_alice = alice.connect(cluster.node(1)).await;
    hook.server.always(Some(Fault::Status(503, None, String::new())));
    let id = at_alice.group(1, "", &[bob.account(), carol.account()]).await;
    let first = at_alice.say(id, "are you there?", &[]).await;
    assert_eq!(web.pushes.next().await.json()["content"]["seq"], first.0);
    until("the attempt at the service that is down", async || hook.server.requests() > 0).await;

    // The browser gets the push before the node gets the response of the push service.
    let delivered = |node: &u64| count(cluster.node(*node), "webpush", "delivered") == 1;
    let leader = answered("the leader counting the push", async || cluster.ids().find(delivered)).await;
    let message = at_alice.last_message.0;
    let settled = |line: &str| {
        let (_, fields) = line.split_once("the push notifications up to this message are settled")?;
        let (_, up_to) = fields.split_once("up_to=")?;
        Some(fields.contains("service=1 ") && up_to.split_whitespace().next()?.parse::<u64>().ok()? >= message)
    };
    until("the cursor of the service that works being replicated", async || {
        cluster.node(leader).log().lines().any(|line| settled(line) == Some(true))
    })
    .await;
    cluster.node_mut(leader).kill();
    hook.server.always(None);
    assert_eq!(hook.calls.next().await.json["content"]["seq"], first.0, "the next leader sends it");
    let other = cluster.ids().find(|node| *node != leader).unwrap();
    let mut at_alice = alice.connect(cluster.node(other)).await;
    let second = at_alice.say(id, "hello?", &[]).await;
    assert_eq!(web.pushes.next().await.json()["content"]["seq"], second.0, "the first one is not repeated");
}
