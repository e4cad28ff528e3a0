//! With `ROVE_THIN=1`, the server of a test is a node that votes nowhere and has no history. It is
//! the fourth node of a spread cluster with one partition.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use crate::cluster::edit;
use crate::server::run;
use crate::{Cluster, Server};

/// The other nodes of each such server, by its directory. Its processes keep them running.
static VOTERS: Mutex<Vec<(PathBuf, Weak<Cluster>)>> = Mutex::new(Vec::new());

pub(crate) fn are_wanted() -> bool {
    std::env::var_os("ROVE_THIN").is_some()
}

pub(crate) fn of(dir: &Path) -> Option<Arc<Cluster>> {
    VOTERS.lock().expect("no test panics here").iter().find(|(of, _)| of == dir)?.1.upgrade()
}

/// Lets the voters advertise the address of the node in `home`. Its clients then wait for it while
/// it is stopped, and do not move to a node with history.
fn hide_voters(dir: &Path, home: &Path) {
    let config = std::fs::read_to_string(home.join("rove.toml")).expect("the node has a configuration");
    let address = config.lines().find_map(|line| line.strip_prefix("listen_quic = ")).expect("init sets the address");
    for node in 1..=3 {
        edit(&dir.join(format!("node-{node}")), |text| format!("advertise = {address}\n{text}"));
    }
}

/// Starts the cluster below `dir`, and returns its fourth node.
pub(crate) fn start(dir: &Path, keys: &str) -> Server {
    // With more partitions, the fourth node would vote in some.
    let keys: Vec<_> = keys.lines().filter(|line| !line.starts_with("partitions =")).collect();
    let keys = format!("partitions = 1\n{}\n", keys.join("\n"));
    let mut cluster = Cluster::start_after(dir, 4, &keys, |home| {
        if home.ends_with("node-4") {
            hide_voters(dir, home);
        }
    });
    let config = cluster.home(1).join("rove.toml");
    let config = config.to_str().expect("the path is UTF-8");
    run(&["cluster", "wait", "--config", config]);
    run(&["cluster", "spread", "--config", config]);
    assert_eq!(cluster.status(4)["partitions"][1]["replicas"][3]["history"], "thin");
    let mut server = cluster.take_last();
    let voters = Arc::new(cluster);
    VOTERS.lock().expect("no test panics here").push((server.dir().to_owned(), Arc::downgrade(&voters)));
    server.keep(voters);
    server
}
