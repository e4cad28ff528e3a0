//! The terminal and three nodes, with a slow link between them. No command names a timeout.

#![allow(clippy::unwrap_used, clippy::print_stderr, reason = "a failed test shows the times of its steps")]

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use rove_protocol::limits::BODY;
use rove_tests::slow::{Shape, SlowLink};
use rove_tests::{Cluster, Rove};
use serde_json::Value;
use tempfile::TempDir;

struct World {
    alice: Rove,
    bob: Rove,
    link: SlowLink,
    fast: Shape,
    slow: Shape,
    cluster: Cluster,
    dir: TempDir,
}

/// A command that runs until it is dropped.
struct Running(Child);

impl Running {
    /// Starts a command, and returns its first line that contains `words`.
    fn until(rove: &Rove, line: &str, words: &str) -> (Self, String) {
        let mut running = Self(rove.command(line).stdout(Stdio::piped()).spawn().unwrap());
        let lines = BufReader::new(running.0.stdout.as_mut().unwrap()).lines();
        let found = lines.map(Result::unwrap).find(|line| line.contains(words)).unwrap();
        (running, found)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

impl World {
    /// Alice and Bob have written to each other, so they know all nodes. Then the link gets slow.
    fn start(slow: Shape) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let fast = Shape { udp: slow.udp, ..Shape::FAST };
        let (cluster, link) = SlowLink::cluster(dir.path(), 3, fast);
        let [alice, bob] = ["alice", "bob"].map(|handle| {
            let rove = Rove::at(dir.path().join(handle));
            rove.prints(&format!("sign-up {handle} --server {}", link.address(cluster.node(1))));
            rove
        });
        alice.posts("send bob hello");
        bob.posts("send alice hello");
        link.set(slow);
        Self { alice, bob, link, fast, slow, cluster, dir }
    }

    fn quickly(&self, rove: &Rove, line: &str) -> String {
        self.link.set(self.fast);
        let printed = rove.prints(line);
        self.link.set(self.slow);
        printed
    }

    /// Runs a command, which must not give up waiting for the server.
    fn slowly(&self, rove: &Rove, line: &str) -> String {
        let began = Instant::now();
        let before = self.link.carried();
        let output = rove.command(line).output().unwrap();
        let [up, down] = [0, 1].map(|way| self.link.carried()[way] - before[way]);
        let udp = self.slow.udp;
        let notes = String::from_utf8_lossy(&output.stderr);
        eprintln!("{line:.24} (UDP {udp}): {:.0?}, {up} bytes up, {down} down", began.elapsed());
        let gave_up =
            ["using the data", "not answer", "not opened", "not be reached"].iter().any(|it| notes.contains(it));
        assert!(output.status.success() && !gave_up, "{line:.24}: {notes}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Runs `sign-up` or `log-in` with a new profile.
    fn enter(&self, profile: &str, line: &str) -> Rove {
        let rove = Rove::at(self.dir.path().join(profile));
        self.slowly(&rove, &format!("{line} --server {}", self.link.address(self.cluster.node(1))));
        rove
    }
}

/// Plays a story on the worst link, with QUIC and with a WebSocket side by side.
fn on_each_carrier(story: fn(&mut World)) {
    std::thread::scope(|threads| {
        for shape in [Shape::WORST, Shape::WORST.without_udp()] {
            threads.spawn(move || story(&mut World::start(shape)));
        }
    });
}

#[test]
fn a_list_arrives_from_a_cluster_over_a_slow_websocket() {
    let world = World::start(Shape { round_trip: Duration::from_millis(1_100), ..Shape::FAST.without_udp() });
    world.quickly(&world.bob, "send alice medlar");
    assert!(world.slowly(&world.alice, "list").contains("medlar"));
}

#[test]
fn the_worst_link_carries_sign_up_log_in_and_log_out() {
    on_each_carrier(|world| {
        let carol = world.enter("carol", "sign-up carol");
        world.slowly(&carol, "send alice medlar");
        let second = world.enter("second", "log-in alice");
        assert!(world.slowly(&second, "list").contains("medlar"));
        world.slowly(&second, "log-out");
        assert_eq!(world.quickly(&world.alice, "devices --json").lines().count(), 1);
    });
}

#[test]
fn the_worst_link_carries_long_messages_and_their_history() {
    on_each_carrier(|world| {
        let long = "x".repeat(BODY);
        for _ in 0..3 {
            world.quickly(&world.alice, &format!("send bob {long}"));
        }
        world.slowly(&world.alice, &format!("send bob {long}"));
        assert_eq!(world.slowly(&world.bob, "history alice --json").lines().filter(|it| it.contains(&long)).count(), 4);
        world.slowly(&world.bob, "read alice");
    });
}

#[test]
fn the_worst_link_carries_long_posts_to_several_groups_at_once() {
    on_each_carrier(|world| {
        let groups = ["A", "B", "C", "D"].map(|title| world.quickly(&world.alice, &format!("new-group {title} bob")));
        let store = rove_client::StoreLocation::Memory;
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let address = world.link.address(world.cluster.node(1));
            let options = rove_client::Options::new(store);
            let bob = rove_client::Client::log_in(&address, "bob", rove_tests::people::PASSWORD, options);
            let bob = Box::pin(bob).await.unwrap();
            bob.synced().await.unwrap();
            let posts = groups.iter().map(async |id| {
                let group = bob.open_conversation(id.trim().parse().unwrap()).await.unwrap();
                group.post(&"x".repeat(BODY)).await.unwrap().outcome().await.unwrap()
            });
            let posts = tokio::time::timeout(Duration::from_secs(200), futures::future::join_all(posts)).await;
            let is_posted = |outcome: &_| matches!(outcome, rove_client::Outcome::Posted { .. });
            assert!(posts.is_ok_and(|posts| posts.iter().all(is_posted)), "{:?}", bob.trace());
        });
    });
}

#[test]
fn the_worst_link_carries_an_encrypted_chat() {
    on_each_carrier(|world| {
        world.quickly(&world.bob, "encryption on");
        for line in ["encryption on", "encrypt bob", "send bob medlar"] {
            world.slowly(&world.alice, line);
        }
        assert!(world.slowly(&world.bob, "history alice").contains("alice: medlar"));
    });
}

#[test]
fn the_worst_link_carries_the_keys_and_history_of_a_new_device() {
    on_each_carrier(|world| {
        for line in ["encryption on", "new-group Diary --encrypted", &format!("send #Diary {}", "medlar".repeat(2_000))]
        {
            world.quickly(&world.alice, line);
        }
        let second = world.enter("second", "log-in alice");
        let (mut giving, offer) = Running::until(&world.alice, "encryption link --json", "code");
        let offer: Value = serde_json::from_str(&offer).unwrap();
        world.slowly(&second, &format!("encryption use-code {}", offer["code"].as_str().unwrap()));
        assert!(giving.0.wait().unwrap().success());
        assert!(world.quickly(&second, "history #Diary").contains("medlar"));
    });
}

#[test]
fn the_worst_link_carries_a_file_both_ways() {
    on_each_carrier(|world| {
        let path = world.dir.path().join("notes.txt");
        let text = "medlar\n".repeat(10_000);
        std::fs::write(&path, &text).unwrap();
        let posted = world.slowly(&world.alice, &format!("send bob --json --file {} my notes", path.display()));
        let posted: Value = serde_json::from_str(&posted).unwrap();
        assert!(world.slowly(&world.bob, &format!("download alice {} --stdout", posted["seq"])).contains(&text));
    });
}

#[test]
fn the_worst_link_carries_posts_and_notifications_after_a_node_died() {
    on_each_carrier(|world| {
        world.cluster.node_mut(1).kill();
        world.slowly(&world.alice, "send bob medlar");
        let (_, notice) = Running::until(&world.bob, "notifications --json", "unread");
        assert_eq!(serde_json::from_str::<Value>(&notice).unwrap()["from"]["handle"], "alice");
        assert!(world.slowly(&world.bob, "search medlar").contains("medlar"));
    });
}

/// The file takes 100 s, which is more than any time limit of a connection.
#[tokio::test(flavor = "multi_thread")]
async fn the_worst_link_carries_a_large_file_of_the_web_chat() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let page = tempfile::tempdir().unwrap();
    let text = "x".repeat(200_000);
    std::fs::write(page.path().join("index.html"), &text).unwrap();
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [(tcp, _tcp_link), (quic, _quic_link)] = dirs.each_ref().map(|dir| {
        let (mut server, link) =
            SlowLink::server(dir.path(), &format!("web_dir = '{}'", page.path().display()), Shape::WORST);
        (server.https, server.quic) = (link.front(1), link.front(1));
        (server, link)
    });
    let over_tcp = async {
        let mut stream = rove_tests::carriers::tls(&tcp, b"").await;
        let mut answer = String::new();
        stream.write_all(b"GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n").await.unwrap();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    };
    let over_quic = rove_tests::http3::request(&quic, http::Method::GET, "/", "", bytes::Bytes::new());
    let (answer, (status, body)) = tokio::join!(over_tcp, over_quic);
    assert!(answer.ends_with(&text));
    assert_eq!((status, body.len()), (200, text.len()));
}
