//! Measures Rove with one node and with three. `rove-bench` measures most of it, and this module
//! the rest.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use rove_benches::load::{Accounts, Conversation, Dialer, Service};
use rove_benches::{Report, sample};
use rove_protocol::ids::{PostNo, WriterId};
use rove_protocol::message::{ConversationDown, Message as _};
use rove_protocol::transport::SendStream as _;
use serde_json::Value;

use crate::link::{Event, Link};
use crate::process::Server;
use crate::results::{Results, Row};
use crate::syncs;
use crate::work::{self, Done, Plan};

const ONE: Row = Row { id: "rove-1", name: "Rove, one node" };
const THREE: Row = Row { id: "rove-3", name: "Rove, three nodes" };
const PAIRS: Row = Row { id: "rove-pairs", name: "Rove, one node, pairs, read marks and typing" };
const PAIRS_AT_RATE: Row = Row { id: "rove-pairs-rate", name: "Rove, the same at 500/s" };

/// The number of sessions: the smaller number of clients in the runs with etcd.
const SESSIONS: &str = "64";
/// Unanswered posts of each session: the limit of a server.
const WINDOW: &str = "64";

pub(crate) async fn round(plan: &Plan, results: &mut Results) -> Result<()> {
    results.version("rove", &format!("Rove {}", rove_benches::Machine::read(&plan.dir).rove));
    if plan.only_aims {
        results.add(plan, THREE, &posts(plan, THREE, 3).await?);
    }
    results.add(plan, PAIRS, &pairs(plan, PAIRS, &[]).await?);
    results.add(plan, PAIRS_AT_RATE, &pairs(plan, PAIRS_AT_RATE, &["--rate", &work::PAIRS_RATE.to_string()]).await?);
    if plan.only_aims {
        return Ok(());
    }
    log_ins(plan, results).await?;
    for (row, nodes) in [(ONE, 1), (THREE, 3)] {
        results.add(plan, row, &posts(plan, row, nodes).await?);
        let json = bench(plan, nodes, "latency", &["--rate", "1000"]).await?;
        let report = with_times(Report::new("deliveries", row.name), "deliver", &json["distributions"]["delivered"])?;
        results.add(plan, row, &report.detail("rove_bench", json));
        if plan.round == 1 {
            results.fsync(row, count_syncs(plan, nodes).await?);
        }
    }
    let json = bench(plan, 1, "idle", &["--sessions", "500"]).await?;
    let each = figure(&json, "bytes_per_session")? / 1e3;
    let report = Report::new("idle", ONE.name).number("memory of an idle session, kB", "idle_kb", each);
    results.add(plan, ONE, &report.detail("rove_bench", json));
    Ok(())
}

async fn posts(plan: &Plan, row: Row, nodes: u16) -> Result<Report> {
    let json = bench(plan, nodes, "posts", &["--sessions", SESSIONS, "--window", WINDOW]).await?;
    Ok(Report::new("throughput", row.name)
        .number("acknowledged/s", "per_second", figure(&json, "posts_per_second")?)
        .number("server CPU, s/100k", "cpu_s_per_100k", figure(&json, "cpu_s_per_100k")?)
        .number("memory of a server, MB", "resident_mb", figure(&json, "resident_mb")? / f64::from(nodes))
        .detail("rove_bench", json))
}

async fn pairs(plan: &Plan, row: Row, more: &[&str]) -> Result<Report> {
    let json = bench(plan, 1, "pairs", &[&["--pairs", &work::PAIRS.to_string()], more].concat()).await?;
    let report = Report::new("pairs", row.name)
        .number("messages/s", "per_second", figure(&json, "messages_per_second")?)
        .number("server CPU, s/100k", "cpu_s_per_100k", figure(&json, "cpu_s_per_100k")?)
        .number("memory of a server, MB", "resident_mb", figure(&json, "resident_mb")?);
    Ok(with_times(report, "shown", &json["distributions"]["delivered"])?.detail("rove_bench", json))
}

/// Returns the path of a program that was built with this one.
fn beside(program: &str) -> Result<PathBuf> {
    let path = std::env::current_exe()?.with_file_name(program);
    if !path.is_file() {
        bail!("{} does not exist: use benches/peers/run.sh, which builds it", path.display());
    }
    Ok(path)
}

/// Runs a mode of `rove-bench`. Returns its JSON report.
async fn bench(plan: &Plan, nodes: u16, mode: &str, more: &[&str]) -> Result<Value> {
    let dir = work::fresh_dir(&plan.dir, "rove")?;
    let program = beside("rove-bench")?;
    let json = dir.path().join("report.json");
    let seconds = |time: Duration| time.as_secs().to_string();
    let mut args = vec!["--dir".to_owned(), dir.path().display().to_string(), "--nodes".to_owned(), nodes.to_string()];
    args.extend(["--json".to_owned(), json.display().to_string(), mode.to_owned()]);
    args.extend(["--seconds".to_owned(), seconds(plan.seconds)]);
    if mode != "idle" {
        args.extend(["--warm-up".to_owned(), seconds(plan.warm_up)]);
    }
    args.extend(more.iter().map(|arg| (*arg).to_owned()));
    // In its own process group, so that the servers that it starts end with it.
    Server::start("rove-bench", &program.display().to_string(), &args, &[], dir.path())?.finished().await?;
    Ok(serde_json::from_str(&std::fs::read_to_string(json)?)?)
}

fn figure(json: &Value, key: &str) -> Result<f64> {
    json["figures"][key].as_f64().with_context(|| format!("the report of rove-bench has no {key}"))
}

fn with_times(report: Report, key: &str, times: &Value) -> Result<Report> {
    let at = |percentile: &str| {
        times[percentile].as_f64().with_context(|| format!("the report of rove-bench has no {percentile}"))
    };
    let report = report.number(format!("sent → {key} p50, ms"), &format!("{key}_p50_ms"), at("p50_ms")?);
    Ok(report.number(format!("sent → {key} p99, ms"), &format!("{key}_p99_ms"), at("p99_ms")?))
}

/// Accounts that log in in turns. There are more than concurrent logins, so that no account is
/// logged in twice.
const ACCOUNTS: usize = 64;

/// Measures logins: a full handshake, and `Hello` with the device's secret until `Welcome`.
async fn log_ins(plan: &Plan, results: &mut Results) -> Result<()> {
    let service = Service::start(&beside("rove-server")?, &plan.dir, 1, "").await?;
    let accounts = Accounts::connect(service.first()).await?.sign_up(ACCOUNTS).await?;
    // Every login has a new TLS state, so that nothing is resumed, but all share one socket. An
    // endpoint with its tasks for each client took more of the shared cores than the server. The
    // clients of the other protocols use sockets of the kernel.
    let dialer = Dialer::new(service.first())?;
    let open = async |number: usize| {
        let account = &accounts[number % ACCOUNTS];
        Ok(dialer.first_session(account).await?)
    };
    results.add(plan, ONE, &work::connections(plan, ONE.name, open, service.first().pid()).await?);
    Ok(service.stop().await?)
}

async fn count_syncs(plan: &Plan, nodes: u16) -> Result<Option<String>> {
    let service = Service::start(&beside("rove-server")?, &plan.dir, nodes, "").await?;
    let accounts = Accounts::connect(service.first()).await?.sign_up(1).await?;
    let dialer = Dialer::new(service.first())?;
    let mut session = dialer.session(&accounts[0]).await?;
    let group = session.create_group([1; 16], []).await?;
    let link = Posts { conversation: session.open(group, WriterId([1; 16])).await?, queued: VecDeque::new() };
    let syncs = syncs::count(link, Done::Acknowledged, &service.pids(), service.dir()).await?;
    service.stop().await?;
    Ok(syncs)
}

/// Posts of one account to one conversation.
struct Posts {
    conversation: Conversation,
    queued: VecDeque<u64>,
}

impl Link for Posts {
    fn send(&mut self, number: u64) -> Result<()> {
        self.queued.push_back(number);
        Ok(())
    }

    async fn next(&mut self) -> Result<Event> {
        while let Some(number) = self.queued.pop_front() {
            self.conversation.stream.send.write(sample::post(number + 1).to_frame().into()).await?;
        }
        loop {
            match self.conversation.stream.next(ConversationDown::decode, "the conversation").await? {
                ConversationDown::Posted(posted) => return Ok(Event::Acknowledged(before(posted.post_no))),
                ConversationDown::Refused(refused) => return Ok(Event::Refused(before(refused.post_no))),
                _ => {}
            }
        }
    }
}

/// Returns the message number of a post. Posts are numbered from 1, and messages from 0.
fn before(post_no: PostNo) -> u64 {
    post_no.0.saturating_sub(1)
}
