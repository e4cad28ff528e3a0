//! The dashboard and the alerts have data in a real Prometheus, and the metrics count what they
//! name.

#![allow(clippy::unwrap_used, clippy::large_futures, reason = "a test fails if something that it needs is missing")]

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::{Instant, SystemTime};

use rove_tests::http3::{metric, metrics};
use rove_tests::talk::{Posting, say, wait_for_events};
use rove_tests::tools::has_program;
use rove_tests::{Cluster, Server, TIMEOUT, alice_and_bob, answered, sign_up, until};
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::backend::App;

/// A healthy cluster has only zeros in this panel.
const QUIET_PANEL: &str = "Refusals";

fn docs(file: &str) -> PathBuf {
    rove_tests::folder().join("../docs").join(file)
}

/// A Prometheus that scrapes a cluster. Dropping it kills the process by its id.
struct Prometheus {
    process: Child,
    address: String,
}

impl Prometheus {
    async fn start(dir: &Path, cluster: &Cluster) -> Self {
        let targets: Vec<_> = cluster.ids().map(|node| cluster.node(node).https.to_string()).collect();
        let job = json!({ "job_name": "rove", "scheme": "https", "tls_config": { "insecure_skip_verify": true },
            "authorization": { "credentials": rove_kit::server::METRICS_TOKEN },
            "static_configs": [{ "targets": targets }] });
        let config = json!({ "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
            "rule_files": [docs("alerts.yml")], "scrape_configs": [job] });
        // JSON is YAML.
        fs::write(dir.join("prometheus.yml"), config.to_string()).unwrap();
        let mut command = Command::new("prometheus");
        let log = dir.join("prometheus.log");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=tsdb", "--web.listen-address=127.0.0.1:0"]);
        let process = command.current_dir(dir).stderr(File::create(&log).unwrap()).spawn().unwrap();
        let mut prometheus = Self { process, address: String::new() };
        prometheus.address = answered("the start of Prometheus", async || {
            let log = fs::read_to_string(&log).unwrap();
            assert!(prometheus.process.try_wait().unwrap().is_none(), "{log}");
            let (_, address) = log.split_once("\"Listening on\"")?.1.split_once("address=")?;
            log.contains("Server is ready").then_some(address.split_once('\n')?.0.split(' ').next()?.to_owned())
        })
        .await;
        prometheus
    }

    fn get(&self, path: &str) -> Value {
        let mut stream = TcpStream::connect(&self.address).unwrap();
        let mut answer = String::new();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(format!("GET /api/v1/{path} HTTP/1.0\r\n\r\n").as_bytes()).unwrap();
        stream.read_to_string(&mut answer).unwrap();
        assert!(answer.starts_with("HTTP/1.0 200"), "{answer}");
        serde_json::from_str::<Value>(answer.split_once("\r\n\r\n").unwrap().1).unwrap()["data"].take()
    }

    fn values(&self, query: &str) -> Vec<f64> {
        let mut path = "query?query=".to_owned();
        query.bytes().for_each(|byte| write!(path, "%{byte:02x}").unwrap());
        let value = |series: &Value| series["value"][1].as_str().unwrap().parse().unwrap();
        self.get(&path)["result"].as_array().unwrap().iter().map(value).collect()
    }

    /// Waits until the query has series, and each has a number. Returns the largest one.
    async fn largest(&self, query: &str) -> f64 {
        answered(&format!("data for {query}"), async || {
            let values = block_in_place(|| self.values(query));
            values.iter().all(|value| value.is_finite()).then(|| values.into_iter().reduce(f64::max))?
        })
        .await
    }
}

impl Drop for Prometheus {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Returns the selectors of an expression, with their labels.
fn selectors(expression: &str) -> Vec<&str> {
    let is_name = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
    let mut rest = expression;
    let mut found = Vec::new();
    while let Some(start) = rest.find(is_name) {
        rest = &rest[start..];
        let mut end = rest.find(|letter| !is_name(letter)).unwrap_or(rest.len());
        let is_metric = &rest[..end] == "up" || rest.starts_with("rove_") || rest.starts_with("process_");
        if rest[end..].starts_with('{') {
            end = rest.find('}').unwrap() + 1;
        }
        found.extend(is_metric.then_some(&rest[..end]));
        rest = &rest[end..];
    }
    found
}

#[tokio::test(flavor = "multi_thread")]
async fn every_panel_and_every_alert_has_data_in_prometheus() {
    if !has_program("every_panel_and_every_alert_has_data_in_prometheus", "prometheus") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let prometheus = Prometheus::start(dir.path(), &cluster).await;
    let (alice, bob) = tokio::join!(sign_up(cluster.node(1), "alice"), sign_up(cluster.node(2), "bob"));
    let id = alice.create_direct("bob").await.unwrap();
    let at_alice = alice.open_conversation(id).await.unwrap();
    let at_bob = bob.open_conversation(id).await.unwrap();
    let posting = Posting::start(&[&at_alice, &at_bob], 1);

    let app = App::create(cluster.node(1), "shop");
    app.conversation(cluster.node(1), "order", &[]).await;

    let dashboard: Value = serde_json::from_str(&fs::read_to_string(docs("dashboard.json")).unwrap()).unwrap();
    let panels = dashboard["panels"].as_array().unwrap();
    assert!(panels.len() >= 12);
    for panel in panels {
        let queries: Vec<_> = panel["targets"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["expr"].as_str().unwrap().replace("$job", "rove"))
            .collect();
        for query in &queries {
            prometheus.largest(query).await;
        }
        if panel["title"] != QUIET_PANEL {
            until(&format!("load in {}", panel["title"]), async || {
                app.must(cluster.node(1), "POST conversations/order/messages", serde_json::json!({ "text": "paid" }))
                    .await;
                prometheus.largest(&queries[0]).await > 0.0
            })
            .await;
        }
    }

    let rules = answered("the evaluation of all alerts", async || {
        let groups = block_in_place(|| prometheus.get("rules"));
        let groups = groups["groups"].as_array().unwrap().iter();
        let rules: Vec<_> = groups.flat_map(|group| group["rules"].as_array().unwrap().clone()).collect();
        rules.iter().all(|rule| rule["health"] == "ok").then_some(rules)
    })
    .await;
    assert_eq!(rules.len(), fs::read_to_string(docs("alerts.yml")).unwrap().matches("- alert: ").count());
    let mut used = BTreeSet::new();
    for rule in &rules {
        let found = selectors(rule["query"].as_str().unwrap());
        assert!(!found.is_empty(), "{rule}");
        used.extend(found);
    }
    assert!(used.contains("up{job=~\"rove.*\"}") && used.len() > 20, "{used:?}");
    for selector in used {
        prometheus.largest(selector).await;
    }
    posting.check_everything().await;
}

/// Returns the value of a series that need not be a whole number.
async fn sample(server: &Server, series: &str) -> f64 {
    let text = metrics(server).await;
    let value = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    value.unwrap_or_else(|| panic!("no {series} in\n{text}")).parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn histograms_count_posts_and_live_events_and_the_process_is_described() {
    let dir = tempfile::tempdir().unwrap();
    let began = Instant::now();
    let server = Server::start(dir.path());
    let (alice, bob, id) = alice_and_bob(&server).await;
    let at_alice = alice.open_conversation(id).await.unwrap();
    for text in ["one", "two", "three"] {
        let seq = say(&at_alice, text).await;
        wait_for_events(&at_alice, seq).await;
    }
    let deliveries = async || metric(&server, "rove_delivery_duration_seconds_count").await;
    // A client repeats its posts after a reconnect.
    let timed = metric(&server, r#"rove_post_duration_seconds_count{via="session"}"#).await;
    assert!((3..=metric(&server, r#"rove_posts_total{via="session"}"#).await).contains(&timed), "{timed}");
    // Bob's stream begins after these events, so the time since then is not the node's delay.
    let at_bob = bob.open_conversation(id).await.unwrap();
    wait_for_events(&at_bob, rove_client::ids::Seq(3)).await;
    let seq = say(&at_alice, "four").await;
    tokio::join!(wait_for_events(&at_alice, seq), wait_for_events(&at_bob, seq));
    assert!((2..=seq.0 + 1).contains(&deliveries().await), "all events for Alice at most, and one for Bob");
    assert!(sample(&server, r#"rove_post_duration_seconds_sum{via="session"}"#).await > 0.0);
    let app = App::create(&server, "shop");
    app.conversation(&server, "order", &[]).await;
    app.must(&server, "POST conversations/order/messages", serde_json::json!({ "text": "paid" })).await;
    for name in ["rove_posts_total", "rove_post_duration_seconds_count"] {
        assert!(metric(&server, &format!("{name}{{via=\"http\"}}")).await > 0, "{name}");
    }
    for name in ["delivery", "log_sync", "apply"] {
        assert!(sample(&server, &format!("rove_{name}_duration_seconds_sum")).await > 0.0, "{name}");
    }

    for store in ["log", "conversations", "directory"] {
        let series = format!("rove_store_bytes{{store=\"{store}\"}}");
        until(&series, async || sample(&server, &series).await > 0.0).await;
    }
    assert!(sample(&server, &format!("rove_build_info{{version=\"{}\"}}", env!("CARGO_PKG_VERSION"))).await > 0.0);
    for name in ["cpu_seconds_total", "resident_memory_bytes", "virtual_memory_bytes", "threads", "open_fds", "max_fds"]
    {
        assert!(sample(&server, &format!("process_{name}")).await > 0.0, "{name}");
    }
    let started = SystemTime::UNIX_EPOCH.elapsed().unwrap().saturating_sub(began.elapsed()).as_secs();
    assert!(metric(&server, "process_start_time_seconds").await.abs_diff(started) <= TIMEOUT.as_secs());
}
