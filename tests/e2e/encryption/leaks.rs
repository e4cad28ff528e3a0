//! Nothing that a cluster keeps or sends has the content of an encrypted conversation.
//!
//! The same accounts write the same kinds of messages in an encrypted and in a plain group, while
//! nodes and a client are killed. Each place is searched for the secrets of both. Those of the
//! plain group must be where they belong, which shows that the search can read that place.

pub(crate) mod stores;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use rove_client::ids::{ConversationId, Seq};
use rove_client::{Client, Conversation, PushRegistration, PushTarget, StoreLocation};
use rove_push_fakes::{Fcm, Http, WebPush, Webhook};
use rove_tests::cluster::edit;
use rove_tests::server::run;
use rove_tests::talk::{say, wait_for_events};
use rove_tests::{Cluster, Rove, http3, people, until, within_timeout};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::task::block_in_place;

use self::stores::Secrets;
use super::around::{posted, send_file};
use super::open;
use super::pushes::keyed;
use crate::push::world::config;

/// The accounts that are offline, each with another push service. APNs gets the same preview. Its
/// fake is left out, because it accepts the provider token of only one node.
const SLEEPERS: [&str; 3] = ["web", "google", "hook"];

/// A group at its writer, and what it has said there.
struct Group {
    at_alice: Conversation,
    /// Begins each marked text. It has no repetition, so that compression leaves most copies alone.
    mark: &'static str,
    secrets: Secrets,
    texts: Vec<String>,
    file: Seq,
    last: Seq,
}

impl Group {
    async fn new(alice: &Client, id: ConversationId, mark: &'static str) -> Self {
        let at_alice = open(alice, id).await;
        Self { at_alice, mark, secrets: Secrets::default(), texts: Vec::new(), file: Seq(0), last: Seq(0) }
    }

    fn marked(&mut self, what: &'static str) -> String {
        let text = format!("{}{what}", self.mark);
        self.secrets.add(what, text.as_bytes());
        text
    }

    async fn say(&mut self, count: usize) {
        for _ in 0..count {
            let text = format!("{}text {}", self.mark, self.texts.len());
            self.last = say(&self.at_alice, &text).await;
            self.texts.push(text);
        }
    }

    /// Posts each kind of content.
    async fn say_all_kinds(&mut self) {
        let [text, edit, reaction, caption, name, long] =
            ["text", "edit", "reaction", "caption", "name", "long"].map(|what| self.marked(what));
        let first = say(&self.at_alice, &text).await;
        posted(self.at_alice.edit(first, &edit).await).await;
        posted(self.at_alice.react(first, &reaction).await).await;
        self.file = send_file(&self.at_alice, &name, "the content of a file", &caption).await;
        // The Raft log compresses an entry of this size.
        let long = format!("{long:.<16384}");
        wait_for_events(&self.at_alice, say(&self.at_alice, &long).await).await;
        self.secrets.add("key", &self.at_alice.message(self.file).await.unwrap().unwrap().files[0].info.key.0);
        self.texts.extend([edit, caption, long]);
    }

    /// Checks that a member has everything once, and in order.
    async fn check(&self, member: &Client) {
        let conversation = open(member, self.at_alice.id()).await;
        wait_for_events(&conversation, self.last).await;
        let items = conversation.items(1_000).await.unwrap();
        let messages: Vec<_> = items.iter().filter(|item| item.text().is_some()).collect();
        assert!(messages.iter().filter_map(|item| item.text()).eq(&self.texts), "{}: {items:?}", member.handle());
        assert_eq!(messages[0].reactions, [(self.at_alice.client().account(), format!("{}reaction", self.mark))]);
        assert_eq!(conversation.read_file(self.file, 0, 0..100).await.unwrap(), "the content of a file");
    }
}

/// Asserts that a place has no secret of the encrypted group. Returns those of the plain one.
#[track_caller]
fn search([encrypted, plain]: &[Group; 2], place: &str, bytes: &[u8]) -> BTreeSet<&'static str> {
    assert_eq!(encrypted.secrets.found_in(bytes), BTreeSet::new(), "secrets of the encrypted group are in {place}");
    plain.secrets.found_in(bytes)
}

struct Services {
    web: WebPush,
    fcm: Fcm,
    hook: Webhook,
}

impl Services {
    async fn start() -> Self {
        let web = WebPush::start(Http::Any).await;
        let hook = Webhook::start(Http::Any).await;
        Self { web, fcm: Fcm::start().await, hook }
    }

    fn config(&self, dir: &Path) -> String {
        let sections = [self.web.section(dir), self.fcm.section(dir), self.hook.section(dir)];
        config(dir, "preview = true", &sections)
    }

    fn targets(&self) -> [PushTarget; 3] {
        let browser = self.web.subscribe();
        let bytes = |text: &str| URL_SAFE_NO_PAD.decode(text).unwrap();
        [
            PushTarget::WebPush { key: bytes(&browser.p256dh), auth: bytes(&browser.auth), endpoint: browser.endpoint },
            PushTarget::Fcm { token: self.fcm.register() },
            PushTarget::Webhook { url: self.hook.url(), secret: self.hook.secret().into() },
        ]
    }

    /// Returns the next push as its device gets it. The fake of Web Push decrypts it.
    async fn next(&self, sleeper: &str) -> Value {
        match sleeper {
            "web" => self.web.pushes.arrived().await.json(),
            "google" => self.fcm.pushes.arrived().await.data,
            _ => self.hook.calls.arrived().await.json,
        }
    }

    /// Searches all pushes up to those for the last message of each group.
    async fn check(&self, groups: &[Group; 2]) {
        for sleeper in SLEEPERS {
            let mut awaited: Vec<_> =
                groups.iter().map(|group| (group.at_alice.id().to_string(), group.last.0)).collect();
            let mut pushes = String::new();
            while !awaited.is_empty() {
                let push = within_timeout("the last pushes", self.next(sleeper)).await;
                // FCM has only strings.
                let content = push["content"].as_str().map_or(push["content"].clone(), |text| text.parse().unwrap());
                awaited.retain(|(id, seq)| content["conversation"] != *id || content["seq"] != *seq);
                pushes += &push.to_string();
            }
            assert!(search(groups, sleeper, pushes.as_bytes()).contains("text"), "{sleeper} gets previews: {pushes}");
        }
    }
}

/// Lets the terminal program read the encrypted group, and kills it among the messages.
async fn kill_reader(profile: &Path, group: &mut Group) {
    let tail = Rove::at(profile).with_arguments(&["tail", "--after", "0", &group.at_alice.id().to_string()]);
    let mut tail = tokio::process::Command::from(tail);
    let mut tail = tail.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(tail.stdout.take().unwrap()).lines();
    let awaited = format!("{}text {}", group.mark, group.texts.len() + 2);
    let kill = within_timeout("a new message in the terminal", async {
        while !lines.next_line().await.unwrap().expect("rove tail runs").contains(&awaited) {}
        tail.kill().await.unwrap();
    });
    tokio::join!(group.say(10), kill);
}

/// Writes a backup, and returns the folder of the node that is restored from it. The objects of a
/// backup are compressed and encrypted, so only a restore reads them.
fn restored(cluster: &Cluster, dir: &Path) -> PathBuf {
    let text = |path: PathBuf| path.display().to_string();
    let config = text(cluster.home(1).join("rove.toml"));
    let key = text(cluster.home(1).join("backup.key"));
    let backups = text(dir.join("backups"));
    let home = text(dir.join("restored"));
    run(&["backup", "init", &backups, "--config", &config]);
    run(&["backup", "run", "--config", &config]);
    run(&["restore", &backups, "--key", &key, "--dir", &home, "--host", "localhost"]);
    home.into()
}

/// Searches the data and the log of each node, which ends the cluster.
async fn check_nodes(mut cluster: Cluster, groups: &[Group; 2]) {
    let all = groups[1].secrets.names();
    for node in cluster.ids() {
        let metrics = http3::metrics(cluster.node(node)).await;
        assert!(search(groups, "the metrics", metrics.as_bytes()).is_empty());
    }
    cluster.kill_all();
    for home in cluster.ids().map(|node| cluster.home(node)) {
        assert_eq!(search(groups, "the Raft log", &stores::raft_log(&home)), all);
        search(groups, "the files of a node", &stores::files(&home.join("data")));
        edit(&home, |text| text.replace("flush_s = 600", "flush_s = 1"));
    }
    // The state reaches its files only with a flush.
    block_in_place(|| cluster.restart_all());
    let last = groups[1].texts.last().unwrap().as_bytes();
    for home in cluster.ids().map(|node| cluster.home(node)) {
        let has_last = |rows: Vec<u8>| rows.windows(last.len()).any(|bytes| bytes == last);
        until("a flush", async || stores::state(&home).is_some_and(has_last)).await;
    }
    cluster.kill_all();
    for node in cluster.ids() {
        let home = cluster.home(node);
        let log = cluster.node(node).log();
        assert_eq!(search(groups, "the state", &stores::state(&home).unwrap()), all);
        let directory = stores::directory(&home);
        assert!(
            search(groups, "the directory", &directory).is_empty() && directory.windows(5).any(|name| name == b"alice")
        );
        search(groups, "the files of a node", &stores::files(&home.join("data")));
        assert!(log.contains("TRACE") && search(groups, "the log", log.as_bytes()).is_empty());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_node_backup_log_or_push_has_an_encrypted_text_or_key() {
    let dir = tempfile::tempdir().unwrap();
    let services = Services::start().await;
    let dir = dir.path();
    let push = services.config(dir);
    // Without a flush, the Raft log keeps all entries.
    let keys = format!("log_level = \"trace\"\npartitions = 2\nflush_s = 600\n{push}");
    let mut cluster = block_in_place(|| Cluster::start_with(&dir.join("cluster"), 3, &keys));
    let store = |handle: &str| dir.join(handle).join("rove.db");
    let alice = keyed(cluster.node(1), "alice", &store("alice")).await;
    let bob = keyed(cluster.node(2), "bob", &store("bob")).await;
    let mut members = vec![bob.account()];
    for (handle, target) in SLEEPERS.into_iter().zip(services.targets()) {
        let sleeper = keyed(cluster.node(3), handle, &store(handle)).await;
        sleeper.set_foreground(false);
        sleeper.register_push(PushRegistration { target, preview: true, quiet: None }).await.unwrap();
        members.push(sleeper.account());
        sleeper.close().await;
    }
    let encrypted = alice.create_encrypted_group("encrypted", &members).await.unwrap();
    let plain = alice.create_group("plain", &members).await.unwrap();
    let mut groups =
        [Group::new(&alice, encrypted, "q7Zx2KpW9vLm4RtY").await, Group::new(&alice, plain, "h3Nc8BdF5sJg6EuA").await];

    for group in &mut groups {
        group.say_all_kinds().await;
    }
    bob.close().await;
    kill_reader(&dir.join("bob"), &mut groups[0]).await;
    for node in [1, 2] {
        let [encrypted, plain] = &mut groups;
        let kill = async { cluster.node_mut(node).kill() };
        tokio::join!(encrypted.say(3), plain.say(3), kill);
        block_in_place(|| cluster.node_mut(node).restart());
    }
    for group in &mut groups {
        group.say(1).await;
    }
    services.check(&groups).await;

    for handle in SLEEPERS.into_iter().chain(["bob"]) {
        let member = people::open(StoreLocation::File(store(handle))).await;
        tokio::join!(groups[0].check(&member), groups[1].check(&member));
        member.close().await;
    }
    tokio::join!(groups[0].check(&alice), groups[1].check(&alice));
    for node in cluster.ids() {
        // A node that answers an export has applied all entries.
        let (_, token) = people::logged_in(cluster.node(node), "alice").await;
        assert_eq!(http3::call(cluster.node(node), http::Method::GET, "/v1/export", &token, None).await.0, 200);
    }
    alice.close().await;

    let home = block_in_place(|| restored(&cluster, dir));
    assert_eq!(search(&groups, "the backup", &stores::state(&home).unwrap()), groups[1].secrets.names());
    search(
        &groups,
        "the backup",
        &[stores::directory(&home), stores::files(&home), stores::files(&dir.join("backups"))].concat(),
    );
    check_nodes(cluster, &groups).await;
}
