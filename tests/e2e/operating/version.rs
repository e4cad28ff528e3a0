//! Programs, status and metrics name the version and the commit.

use std::process::Command;

use rove_tests::Cluster;
use rove_tests::http3::metrics;
use rove_tests::server::binary;
use serde_json::Value;

const VERSION: &str = env!("CARGO_PKG_VERSION");

fn printed(command: &mut Command) -> Option<String> {
    let output = command.output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn programs_status_and_metrics_show_the_commit_of_the_checkout() {
    let head = || printed(Command::new("git").args(["rev-parse", "HEAD"]));
    let hash = std::env::var("ROVE_BUILD_COMMIT").ok().or_else(head).unwrap_or_else(|| "unknown".to_owned());
    let commit = &hash[..hash.len().min(8)];
    for program in ["rove", "rove-server"] {
        let line = printed(Command::new(binary(program)).arg("--version"));
        assert_eq!(line, Some(format!("{program} {VERSION} ({commit})")));
    }

    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let is_this = |node: &Value| node["version"] == VERSION && node["commit"] == commit;
    cluster.status_until(1, "the commits", |status| (0..3).all(|at| is_this(&status["nodes"][at]))).await;
    let (_, table, _) = cluster.command(1, &["status"]);
    assert_eq!(table.matches(commit).count(), 3, "{table}");
    let metrics = metrics(cluster.node(2)).await;
    assert!(metrics.contains(&format!("rove_commit_info{{commit=\"{commit}\"}} 1")), "{metrics}");
}
