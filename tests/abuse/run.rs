//! Runs an attack on a server with people, and prints the results as a table.

use std::fmt::Write as _;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use rove_protocol::message::{Body as _, ConversationInfo, CreateGroup, MemberChange};
use rove_protocol::registry::{ALPN, Method, Role};
use rove_tests::Server;
use rove_tests::cluster::edit;
use rove_tests::http3::metric;
use rove_tests::network::Network;
use rove_tests::people::{logged_in, signed_up};
use rove_tests::server::run;
use rove_tests::session::Session;
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::attacks::{Attack, Target};
use crate::people::{Calls, People};
use crate::tls;

/// Devices of the attacker's account.
const DEVICES: usize = 6;
/// Sign-ups at once. Each costs the server a password hash.
const SIGN_UPS: usize = 8;
/// How often the memory of the server is read.
const SAMPLE_EVERY: Duration = Duration::from_millis(50);
/// The limit of the server's memory during an attack, in MiB. A quiet server has about 30 MiB.
const MEMORY_MIB: u64 = 180;
/// The limit of the memory after an attack. Caches and buffers are kept, but not more.
const MEMORY_AFTER_MIB: u64 = 85;
/// The time to return to this limit.
const SETTLE_WITHIN: Duration = Duration::from_secs(20);

pub(crate) struct Arena {
    server: Arc<Server>,
    people: People,
    target: Arc<Target>,
    attacker: tokio::runtime::Handle,
    _dir: TempDir,
}

/// The results of one attack, or of a time without any.
pub(crate) struct Row {
    attack: Option<Attack>,
    /// What the attacker did: connections, requests and posts.
    actions: u64,
    /// How often the server refused a client at the limits of the attack.
    refused: u64,
    calls: Calls,
    /// The most memory of the server in this time, and the memory after it, in MiB.
    peak_mib: u64,
    after_mib: u64,
}

impl Arena {
    /// Starts a server, and signs up the people and an attacker, whose group has this many members.
    pub(crate) async fn start(network: &Network, members: usize) -> Self {
        let dir = tempfile::tempdir().expect("a directory");
        let server =
            Arc::new(tokio::task::block_in_place(|| Server::builder(dir.path()).at(network.here.into()).start()));
        let people = People::sign_up(&server).await;
        let target = Arc::new(target(&server, members).await);
        // Only the preparations need more than the limits allow.
        edit(server.dir(), |text| text.replace("rate_limits = false", "rate_limits = true"));
        // With its owner the group is above this size, so the server reads its members to open it.
        edit(server.dir(), |text| format!("pull_members = {members}\n{text}"));
        let config = server.dir().join("rove.toml");
        tokio::task::block_in_place(|| run(&["reload", "--config", config.to_str().expect("the path is UTF-8")]));
        Self { server, people, target, attacker: network.inside.clone(), _dir: dir }
    }

    pub(crate) async fn quiet(&self, time: Duration) -> Row {
        self.measured(None, time).await
    }

    pub(crate) async fn attacked(&self, attack: Attack, time: Duration) -> Row {
        let before = self.target.actions.load(Ordering::Relaxed);
        let refused_before = self.refused(attack).await;
        let attacking = self.attacker.spawn(attack.run(self.target.clone()));
        let mut row = self.measured(Some(attack), time).await;
        attacking.abort();
        row.actions = self.target.actions.load(Ordering::Relaxed) - before;
        row.refused = self.refused(attack).await - refused_before;
        let _ = timeout(SETTLE_WITHIN, async {
            while row.after_mib > MEMORY_AFTER_MIB {
                sleep(SAMPLE_EVERY).await;
                row.after_mib = memory_mib(&self.server);
            }
        })
        .await;
        row
    }

    async fn refused(&self, attack: Attack) -> u64 {
        let mut refused = 0;
        for limit in attack.limits() {
            refused += metric(&self.server, &format!("rove_refused_total{{limit=\"{limit}\"}}")).await;
        }
        refused
    }

    async fn measured(&self, attack: Option<Attack>, time: Duration) -> Row {
        let mut peak_mib = 0;
        let sampling = async {
            loop {
                peak_mib = peak_mib.max(memory_mib(&self.server));
                sleep(SAMPLE_EVERY).await;
            }
        };
        let calls = tokio::select! {
            calls = self.people.live(time) => calls,
            () = sampling => unreachable!("the loop does not end"),
        };
        Row { attack, actions: 0, refused: 0, calls, peak_mib, after_mib: memory_mib(&self.server) }
    }
}

/// Returns the resident memory of the server, without its code, whose size depends on the build.
fn memory_mib(server: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid())).expect("the server runs");
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).expect("a process has memory");
    let kib: u64 = line.trim().trim_end_matches(" kB").parse().expect("a number of KiB");
    kib / 1_024
}

async fn target(server: &Arc<Server>, members: usize) -> Target {
    let mut devices = Vec::new();
    let handles = (0..members).map(|number| format!("member-{number}"));
    for _ in 0..DEVICES {
        devices.push(if devices.is_empty() {
            signed_up(server, "attacker").await.0
        } else {
            logged_in(server, "attacker").await.0
        });
    }
    let mut accounts = Vec::new();
    let mut signing = JoinSet::new();
    let mut waiting = handles.clone();
    loop {
        while signing.len() < SIGN_UPS
            && let Some(handle) = waiting.next()
        {
            let server = server.clone();
            signing.spawn(async move { signed_up(&server, &handle).await.0.account });
        }
        let Some(account) = signing.join_next().await else { break };
        accounts.push(MemberChange { account: account.expect("the sign-up succeeds"), role: Role::Member });
    }
    let trust = server.address().trust;
    let quic = rove_quic::client_tls(&trust, ALPN).expect("the pins are valid");
    let mut session = Session::welcomed(server.quic, &quic, &devices[0]).await.expect("the server accepts the device");
    let group = CreateGroup { nonce: [1; 16], title: "everybody".to_owned(), members: accounts.into() };
    session.ask(1, Method::CreateGroup, group.encode_body().into()).await.expect("the session lives");
    let group = ConversationInfo::decode_body(session.answer().await.expect("a new group")).expect("it decodes");
    Target {
        quic: server.quic,
        https: server.https,
        trust,
        tls: tls::client(server, b"h2"),
        devices,
        handles: handles.collect(),
        group: group.conversation,
        actions: AtomicU64::new(0),
    }
}

impl Row {
    fn name(&self) -> &'static str {
        self.attack.map_or("no attack", |attack| attack.names().1)
    }

    /// Describes everything that must not happen.
    pub(crate) fn wrong(&self) -> Vec<String> {
        let mut wrong: Vec<String> =
            self.calls.failed.iter().chain(&self.calls.failed_health_checks).cloned().collect();
        if self.attack.is_some() && self.actions == 0 {
            wrong.push("the attacker did nothing".to_owned());
        }
        let limits = self.attack.map(Attack::limits).unwrap_or_default();
        if !limits.is_empty() && self.refused == 0 {
            wrong.push(format!("the server refused nothing at the limits {limits:?}"));
        }
        if self.peak_mib > MEMORY_MIB || self.after_mib > MEMORY_AFTER_MIB {
            let peak = self.peak_mib;
            let after = self.after_mib;
            wrong.push(format!("the server used {peak} MiB of memory, and {after} MiB afterwards"));
        }
        wrong.iter().map(|what| format!("{}: {what}", self.name())).collect()
    }
}

/// Returns the results as a table.
pub(crate) fn table(rows: &[Row]) -> String {
    let mut text = format!(
        "{:44} {:>7} {:>7} {:>8} {:>8} {:>8} {:>7} {:>8} {:>8}\n",
        "99 % of the calls are faster than",
        "actions",
        "refused",
        "log-in",
        "message",
        "health",
        "failed",
        "memory",
        "after"
    );
    for row in rows {
        let calls = &row.calls;
        let failed = calls.failed.len() + calls.failed_health_checks.len();
        let _ = writeln!(
            text,
            "{:44} {:>7} {:>7} {:>8} {:>8} {:>8} {failed:>7} {:>4} MiB {:>4} MiB",
            row.name(),
            row.actions,
            row.refused,
            p99(&calls.log_ins),
            p99(&calls.messages),
            p99(&calls.health_checks),
            row.peak_mib,
            row.after_mib
        );
    }
    text
}

fn p99(times: &[Duration]) -> String {
    let mut times = times.to_vec();
    times.sort();
    let index = (times.len() * 99).div_ceil(100).saturating_sub(1);
    times.get(index).map_or("-".to_owned(), |time| format!("{} ms", time.as_millis()))
}
