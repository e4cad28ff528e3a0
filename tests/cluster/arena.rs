//! A run: a cluster, clients who post and read on it, and the final checks.
//!
//! At the end of a run all faults heal, every post is answered, and the replicas converge. Then
//! every conversation is read in full on every node, and the checker examines the journal.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::Method;
use quinn::ClientConfig;
use rove_core::cluster::placement::ShardMap;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, NodeId, PartitionId};
use rove_protocol::message::{Body as _, CreateDirect, CreateGroup, MemberChange};
use rove_protocol::registry::{Method as RpcMethod, Role};
use rove_sim::checker::Violation;
use rove_sim::journal::Record;
use rove_sim::rng::Rng;
use rove_tests::raw::Credentials;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::client::{Client, Phase, World, conversation_of, full_read};
use crate::mesh::Mesh;
use crate::nodes::{NODES, Nodes};
use crate::recorder::{Counts, PARTITIONS, Recorder, Recovery};
use crate::watch::Watch;
use rove_tests::api::Api;
use rove_tests::session::Session;

/// Each conversation has some of these accounts as members.
const ACCOUNTS: usize = 4;
/// The clients of a group are devices of three accounts.
const CLIENTS_OF_GROUP: usize = 3;
/// If there are more partitions than usual, the first one has this many clients.
const CLIENTS_OF_HOT_GROUP: usize = 8;
/// In this case each other partition has one client, which posts at this fraction of the pace.
const COLD: u64 = 20;
/// The time to recover after the last fault. An election takes 0.5 s. The rest is for the restart
/// of a debug build on a busy machine, for connections that back off, and for clients that wait 3 s
/// before they change the node.
const WELL_WITHIN: Duration = Duration::from_secs(45);
/// How often a condition in another process is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long an attempt to create an account or a conversation is repeated.
const SET_UP_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Options {
    pub(crate) seed: u64,
    pub(crate) pace: Duration,
}

impl Default for Options {
    fn default() -> Self {
        // 20 clients at this pace are 400 posts a second: enough that posts are always in flight,
        // and few enough for two cores.
        Self { seed: 1, pace: Duration::from_millis(50) }
    }
}

/// Changes the directories of the nodes before the nodes start.
pub(crate) type Before = fn(&mut Nodes) -> Result<(), String>;

pub(crate) struct Arena {
    pub(crate) nodes: Nodes,
    pub(crate) mesh: Mesh,
    pub(crate) watch: Watch,
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) rng: Rng,
    pub(crate) world: Arc<World>,
    phase: watch::Sender<Phase>,
    deadline: watch::Sender<Option<Instant>>,
    clients: JoinSet<Result<(), String>>,
    /// A device of each account that no client uses.
    pub(crate) readers: Vec<Credentials>,
    /// Each conversation, with the reading device of a member.
    conversations: BTreeMap<ConversationId, Credentials>,
    _watching: JoinSet<()>,
    _dir: TempDir,
}

#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) counts: Counts,
    pub(crate) recovered: Vec<Recovery>,
    pub(crate) violations: Vec<Violation>,
    /// Why the run could not be checked completely. Empty if it could.
    pub(crate) problems: Vec<String>,
}

impl Arena {
    /// Starts three nodes, creates accounts, and starts the clients. Returns when every partition
    /// accepts posts.
    ///
    /// # Errors
    /// If `before` fails.
    pub(crate) async fn start(options: Options, before: Option<Before>) -> Result<Self, String> {
        let dir = tempfile::tempdir().expect("a directory");
        let (mut nodes, mesh) = Nodes::prepare(dir.path(), options.seed);
        if let Some(before) = before {
            before(&mut nodes)?;
        }
        nodes.found();
        for node in NODES {
            nodes.start(node);
        }
        for node in NODES {
            nodes.serves(node).await.unwrap_or_else(|error| panic!("{error}"));
        }
        let recorder = Arc::new(Recorder::new(nodes.partitions));
        let (watch, watching) = Watch::start(&nodes, &recorder);
        let (phase, phases) = watch::channel(Phase::Load);
        let world = Arc::new(World {
            skipped_s: 0.into(),
            nodes: NODES.map(|node| nodes.home(node).clients).into(),
            tls: World::tls(&nodes.trust),
            recorder: Arc::clone(&recorder),
            watch: watch.clone(),
            phase: phases,
            pace: options.pace,
            unanswered: AtomicUsize::new(0),
        });
        let groups = clients_of_groups(nodes.partitions);
        let people = sign_up(&nodes, groups.iter().sum()).await;
        let talks = conversations(&world, &people, &groups).await;
        let mut arena = Self {
            nodes,
            mesh,
            watch,
            recorder,
            rng: Rng::new(options.seed),
            world,
            phase,
            deadline: watch::channel(None).0,
            clients: JoinSet::new(),
            readers: people.iter().filter_map(|devices| devices.last().cloned()).collect(),
            conversations: BTreeMap::new(),
            _watching: watching,
            _dir: dir,
        };
        arena.let_talk(talks, options.seed);
        arena.accepts_everywhere().await.unwrap_or_else(|error| panic!("before any fault: {error}"));
        Ok(arena)
    }

    fn let_talk(&mut self, talks: Vec<(ConversationId, Vec<Credentials>)>, seed: u64) {
        let mut number = 0;
        for (conversation, devices) in talks {
            let reader = self.readers.iter().find(|reader| reader.account == devices[0].account);
            self.conversations.insert(conversation, reader.expect("each account has a reader").clone());
            let posts_every = if devices.len() == 1 { COLD } else { 1 };
            for device in devices {
                number += 1;
                let client = Client::new(number, device, conversation, Arc::clone(&self.world), seed, posts_every);
                self.clients.spawn(client.run(self.deadline.subscribe()));
            }
        }
    }

    /// Waits until every partition has accepted a post that was sent after this call.
    pub(crate) async fn accepts_everywhere(&mut self) -> Result<(), String> {
        let before = self.recorder.recovered().len();
        let all: Vec<PartitionId> = (1..=self.nodes.partitions).map(PartitionId).collect();
        self.recorder.wait_for(&all);
        let waited =
            self.until("every partition accepts posts", WELL_WITHIN, |arena| arena.recorder.nothing_waits()).await;
        // No leader was killed, so these times do not count as recoveries.
        self.recorder.forget_recovered(before);
        waited
    }

    pub(crate) async fn until(
        &mut self,
        what: &str,
        within: Duration,
        mut holds: impl FnMut(&mut Self) -> bool,
    ) -> Result<(), String> {
        let deadline = Instant::now() + within;
        while !holds(self) {
            if Instant::now() > deadline {
                return Err(format!("this did not happen within {within:?}: {what}"));
            }
            // The condition depends on other processes, which send no notification.
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    pub(crate) async fn pass(&self, time: Duration) {
        tokio::time::sleep(time).await;
    }

    /// Ends all faults, starts the nodes that do not run, and waits until every partition accepts
    /// posts.
    pub(crate) async fn heal(&mut self) -> Result<(), String> {
        self.mesh.heal();
        for node in NODES {
            self.nodes.signal(node, nix::sys::signal::Signal::SIGCONT);
            if !self.nodes.runs(node) {
                self.nodes.start(node);
            }
        }
        for node in NODES {
            self.nodes.serves(node).await?;
        }
        self.accepts_everywhere().await
    }

    /// Ends the load, waits until every post is answered and read, compares the replicas, and
    /// checks the journal.
    pub(crate) async fn finish(mut self) -> Outcome {
        let mut problems = Vec::new();
        self.recorder.be_quiet();
        self.recorder.record(&Record::Healed { within_us: u64::try_from(WELL_WITHIN.as_micros()).unwrap_or(u64::MAX) });
        let healed_at = Instant::now();
        problems.extend(self.heal().await.err());
        let _ = self.deadline.send(Some(healed_at + WELL_WITHIN));
        let _ = self.phase.send(Phase::Finish);
        while let Some(ended) = self.clients.join_next().await {
            match ended {
                Ok(Ok(())) => {}
                Ok(Err(problem)) => problems.push(problem),
                Err(error) => problems.push(error.to_string()),
            }
        }
        match self.until("the replicas converge", WELL_WITHIN, |arena| arena.watch.at_rest().is_some()).await {
            Ok(()) => self.compare(),
            Err(error) => problems.push(format!("{error}: {}", self.state())),
        }
        self.recorder.record(&Record::Settled);
        for node in NODES {
            match self.read_everything(node).await {
                Ok(logs) => logs.iter().for_each(|log| self.recorder.record(log)),
                Err(error) => problems.push(error),
            }
        }
        for node in NODES {
            if let Some(panic) = self.nodes.log(node).lines().find(|line| is_a_bug(line)) {
                problems.push(format!("node {node}: {panic}"));
            }
        }
        let counts = self.recorder.counts();
        let recovered = self.recorder.recovered();
        Outcome { counts, recovered, violations: self.recorder.judge(), problems }
    }

    /// Records the state hashes of all replicas. Invariant I8 compares them.
    fn compare(&self) {
        for (node, views) in self.watch.at_rest().unwrap_or_default() {
            // Without hashes, I8 would compare nothing.
            if views.iter().all(|view| view.state_hash == 0) {
                self.recorder.record(&Record::Wrong { what: format!("node {node} reports no state hashes") });
            }
            for (number, view) in (0..).zip(views) {
                self.recorder.record(&Record::Applied {
                    node: NodeId(node),
                    partition: PartitionId(number),
                    index: view.applied,
                    // The metrics do not contain the entry itself.
                    term: 0,
                    digest: 0,
                    state: view.state_hash,
                });
            }
        }
    }

    /// Describes the position of every replica, for reports.
    pub(crate) fn state(&self) -> String {
        let of = |node| {
            let views = self.watch.of(node).unwrap_or_default();
            let each = views.iter().map(|view| {
                format!("{}{}/{}@{}", if view.leads { "*" } else { "" }, view.applied, view.committed, view.term)
            });
            format!("node {node}: [{}]", each.collect::<Vec<_>>().join(" "))
        };
        NODES.map(of).join("; ")
    }

    /// Reads every conversation on a node, up to the last seq that any client knows.
    ///
    /// # Errors
    /// If the node does not return a conversation completely.
    pub(crate) async fn read_everything(&self, node: u64) -> Result<Vec<Record>, String> {
        let address = self.nodes.home(node).clients;
        let mut logs = Vec::new();
        for (conversation, who) in &self.conversations {
            let head = self.recorder.known(*conversation);
            let read = full_read(address, &self.world.tls, who, *conversation, head).await;
            let messages = read.map_err(|error| format!("{conversation} cannot be read on node {node}: {error}"))?;
            logs.push(Record::FinalLog { node: NodeId(node), conversation: *conversation, messages });
        }
        Ok(logs)
    }
}

/// Returns whether a line of the log reports an unexpected panic. The library of the Raft log
/// panics on purpose when a sync fails, and some faults request a panic.
fn is_a_bug(line: &str) -> bool {
    let fails_to_sync =
        line.contains("raft-engine") && line.contains("log_file.rs") || line.contains("error: \"fdatasync\"");
    let was_requested = line.contains("crash_points.rs") || line.contains(crate::faults::CRASH_AT);
    line.contains("panicked") && !fails_to_sync && !was_requested
}

/// Returns the number of clients of the group in each partition.
fn clients_of_groups(partitions: u16) -> Vec<usize> {
    let mut clients = vec![CLIENTS_OF_GROUP; partitions.into()];
    if partitions > PARTITIONS {
        clients.fill(1);
        clients[0] = CLIENTS_OF_HOT_GROUP;
    }
    clients
}

/// Creates the accounts, with devices for this number of clients. The last device of each account
/// has no client, and reads from single nodes.
async fn sign_up(nodes: &Nodes, clients: usize) -> Vec<Vec<Credentials>> {
    let mut api = Api::connect(nodes.home(1).clients, &nodes.trust).await.expect("node 1 serves");
    let mut people = Vec::new();
    for number in 0..ACCOUNTS {
        let mut devices = Vec::new();
        for device in 0..clients / ACCOUNTS + 3 {
            let path = if device == 0 { "/v1/sign-up" } else { "/v1/log-in" };
            devices.push(self::device(&mut api, path, number).await.unwrap_or_else(|error| panic!("{error}")));
        }
        people.push(devices);
    }
    people
}

/// Signs up or logs in, and returns the new device.
pub(crate) async fn device(api: &mut Api, path: &str, person: usize) -> Result<Credentials, String> {
    let body = json!({ "handle": format!("person{person}"), "password": "correct horse battery" }).to_string();
    let deadline = Instant::now() + SET_UP_WITHIN;
    loop {
        match api.ask(Method::POST, path, body.clone().into()).await {
            Ok((200 | 201, answer)) => {
                let answer: Value = serde_json::from_slice(&answer).map_err(|error| error.to_string())?;
                return credentials(&answer).ok_or_else(|| format!("no credentials: {answer}"));
            }
            // The partitions may not have leaders yet.
            Ok((503, _)) if Instant::now() < deadline => tokio::time::sleep(POLL_INTERVAL).await,
            other => return Err(format!("{path} of person{person}: {other:?}")),
        }
    }
}

/// Returns what a device needs for `Hello`, from an answer of the API.
pub(crate) fn credentials(answer: &Value) -> Option<Credentials> {
    // Ids are numbers, or strings for JavaScript.
    let id = |name: &str| answer[name].as_u64().or_else(|| answer[name].as_str()?.parse().ok());
    Some(Credentials {
        account: AccountId(id("account")?),
        device: DeviceId(id("device")?),
        secret: URL_SAFE_NO_PAD.decode(answer["device_secret"].as_str()?).ok()?.into(),
    })
}

/// Creates a group in every partition and a direct conversation. Returns each with the devices of
/// its clients.
async fn conversations(
    world: &World,
    people: &[Vec<Credentials>],
    groups: &[usize],
) -> Vec<(ConversationId, Vec<Credentials>)> {
    let mut spare: Vec<std::slice::Iter<'_, Credentials>> = people.iter().map(|devices| devices.iter()).collect();
    let mut next = |person: usize| spare[person % people.len()].next().expect("a device for each client").clone();
    let node = world.nodes[0];
    let tls = &world.tls;
    let mut talks = Vec::new();
    for (number, clients) in groups.iter().enumerate() {
        let devices: Vec<Credentials> = (0..*clients).map(|other| next(number + other)).collect();
        let partition = PartitionId(u16::try_from(number + 1).expect("a small number"));
        let creator = devices[0].account;
        let others: BTreeSet<AccountId> = devices.iter().map(|device| device.account).collect();
        let members: Vec<AccountId> = others.into_iter().filter(|account| *account != creator).collect();
        let body = group(creator, (partition, world.recorder.partitions), 0, &members);
        let created = send_until_success(node, tls, &devices[0], RpcMethod::CreateGroup, body).await;
        talks.push((created.expect("a group"), devices));
    }
    let devices = vec![next(0), next(1)];
    let body = CreateDirect { peer: devices[1].account }.encode_body().into();
    let created = send_until_success(node, tls, &devices[0], RpcMethod::CreateDirect, body).await;
    talks.push((created.expect("a direct conversation"), devices));
    talks
}

/// Returns the body of a request that creates a group in this partition of all `partitions`.
/// Another `from` gives another group.
pub(crate) fn group(
    creator: AccountId,
    (partition, partitions): (PartitionId, u16),
    from: u64,
    members: &[AccountId],
) -> Bytes {
    let nonces = (from..).map(|number| {
        let mut nonce = [0; 16];
        nonce[8..].copy_from_slice(&number.to_be_bytes());
        nonce
    });
    let shards = ShardMap::even(partitions);
    let is_in_partition =
        |nonce: &[u8; 16]| shards.of_conversation(ConversationId::group(creator, *nonce)) == partition;
    let nonce = nonces.take(10_000).find(is_in_partition).expect("one nonce in `partitions` fits");
    let members = members.iter().map(|account| MemberChange { account: *account, role: Role::Member }).collect();
    CreateGroup { nonce, title: format!("a group in {partition}"), members }.encode_body().into()
}

/// Sends a request that creates or changes a conversation, until it succeeds.
pub(crate) async fn send_until_success(
    node: SocketAddr,
    tls: &ClientConfig,
    who: &Credentials,
    method: RpcMethod,
    body: Bytes,
) -> Result<ConversationId, String> {
    let deadline = Instant::now() + SET_UP_WITHIN;
    loop {
        let tried = async {
            let mut session = Session::welcomed(node, tls, who).await?;
            session.ask(1, method, body.clone()).await?;
            conversation_of(session.answer().await?)
        };
        match tried.await {
            Err(_) if Instant::now() < deadline => tokio::time::sleep(POLL_INTERVAL).await,
            ended => return ended,
        }
    }
}
