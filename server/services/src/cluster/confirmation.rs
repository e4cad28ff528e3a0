//! Confirms the data directory of this node with the other nodes, before its replicas start.
//!
//! [`rove_core::cluster::runs`] explains why, and decides. If the nodes that could confirm the
//! directory are lost, an operator accepts it with `rove-server cluster trust`:
//!
//! 1. While the node waits, it holds a lock on the file `unconfirmed` in its data directory. A
//!    file without the lock was left by a killed node.
//! 2. The command opens the file, and deletes it.
//! 3. The node appends its answer to the deleted file, releases the lock, and starts.

use std::collections::BTreeMap;
use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use rove_core::cluster::formation::FormationError;
use rove_core::cluster::runs::{Runs, Testimony, Verdict, verdict};
use rove_protocol::ids::NodeId;
use rove_server_node::interconnect::Interconnect;
use rove_server_node::storage::runs::RunRecord;
use tokio::time::Instant;

use super::keeper::MapKeeper;
use super::report::{self, Question};
use super::waiting::LOG_EVERY;

/// The file that exists while the node waits.
const UNCONFIRMED: &str = "unconfirmed";
const TEXT: &str = "This node waits for another node to confirm its data directory.\n";
const STARTS: &str = "The node starts.\n";
/// How long `cluster trust` waits for the answer. A node looks at its file about once a second.
const ACCEPT_WITHIN: Duration = Duration::from_secs(30);
/// How long the node waits before it logs that. The other nodes may start at the same time.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node may take to answer, in addition to two round trips. A node that hangs must not
/// delay the answers of the others.
const ANSWER_WITHIN: Duration = Duration::from_millis(500);
/// The interval between two queries of the nodes that have not answered. A healthy cluster answers
/// the first one.
const ASK_EVERY: Duration = Duration::from_millis(50);

/// Answers the question of a node whether its data directory is an old copy. `None` for other
/// questions.
pub fn answer(keeper: &MapKeeper, runs: &RunRecord, from: NodeId, question: &[u8]) -> Option<Bytes> {
    let Some(Question::Confirm(theirs)) = Question::decode(question) else { return None };
    let testimony = theirs.compare(runs.remembered(from));
    if testimony == Testimony::WentBack {
        tracing::error!(node = %from, "the node runs on an old copy of its data directory, and must not take part");
        keeper.note_old_copy(from);
    }
    Some(report::answer(&testimony))
}

/// Waits until the other nodes have confirmed the data directory.
///
/// # Errors
/// [`FormationError::OldCopy`] if the directory went back in time.
pub async fn confirmed(
    cluster: &Interconnect,
    keeper: &MapKeeper,
    runs: &Runs,
    data_dir: &Path,
) -> Result<(), FormationError> {
    let mut answers = BTreeMap::new();
    let mut waiting = Waiting::new(data_dir);
    loop {
        let silent = keeper.others().into_iter().filter(|node| !answers.contains_key(node));
        let asked = join_all(silent.map(async |node| Some((node, ask(cluster, runs, node).await?)))).await;
        answers.extend(asked.into_iter().flatten());
        let testimony = |node: &NodeId| {
            let forgot = keeper.is_without_disk(*node).then_some(Testimony::Unknown);
            answers.get(node).copied().or(forgot)
        };
        let others = keeper.others().into_iter().map(|node| (node, testimony(&node))).collect();
        keeper.could_confirm.lock().clear();
        match verdict(runs, &others) {
            Verdict::Start => break,
            Verdict::WentBack(by) => {
                tracing::error!(%by, "another node remembers a later state of this data directory");
                return Err(FormationError::OldCopy { node: keeper.me });
            }
            Verdict::WaitFor(_) if waiting.is_accepted() => {
                tracing::warn!("the operator trusts the data directory");
                break;
            }
            Verdict::WaitFor(nodes) => {
                waiting.log(keeper, &nodes);
                // `cluster trust` works only from then on.
                if waiting.locked.is_some() {
                    *keeper.could_confirm.lock() = nodes;
                }
            }
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    waiting.answer();
    Ok(())
}

/// Asks a node about this data directory. `None` without a readable answer in time.
async fn ask(cluster: &Interconnect, runs: &Runs, node: NodeId) -> Option<Testimony> {
    let asked = cluster.call(node, Question::Confirm(runs.clone()).encode());
    let round_trip = cluster.peers().into_iter().find(|peer| peer.node == node)?.rtt?;
    let answer = tokio::time::timeout(ANSWER_WITHIN + 2 * round_trip, asked).await.ok()?.ok()?;
    report::decode_answer(&answer)
}

/// The reason why `cluster trust` has not started the node.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    #[error("the node does not wait for a confirmation: nothing to do")]
    NotWaiting,
    #[error("the node does not run. Start it, and run this command again while it waits")]
    NotRunning,
    #[error("the node has ended instead of starting; its log has the reason")]
    Ended,
    #[error("the node has not answered, and may hang. It starts if it continues; after a restart, it waits again")]
    Silent,
    #[error(transparent)]
    File(#[from] io::Error),
}

/// Accepts the data directory of a waiting node, and returns when that node starts.
pub async fn trust(data_dir: &Path) -> Result<(), TrustError> {
    let path = data_dir.join(UNCONFIRMED);
    let file = match File::open(&path) {
        Err(missing) if missing.kind() == io::ErrorKind::NotFound => return Err(TrustError::NotWaiting),
        file => file?,
    };
    let node_waits = || match file.try_lock_shared() {
        Ok(()) => Ok(false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(error)) => Err(error),
    };
    if !node_waits()? {
        return Err(TrustError::NotRunning);
    }
    match fs::remove_file(&path) {
        // Another node has confirmed the directory meanwhile.
        Err(missing) if missing.kind() == io::ErrorKind::NotFound => {}
        removed => removed?,
    }
    let deadline = Instant::now() + ACCEPT_WITHIN;
    while node_waits()? {
        if Instant::now() >= deadline {
            return Err(TrustError::Silent);
        }
        tokio::time::sleep(ASK_EVERY).await;
    }
    if io::read_to_string(&file)?.ends_with(STARTS) { Ok(()) } else { Err(TrustError::Ended) }
}

/// The file that shows that this node waits.
struct Waiting {
    file: PathBuf,
    /// `None` until the file is written.
    locked: Option<File>,
    next_log: Instant,
}

impl Waiting {
    fn new(data_dir: &Path) -> Self {
        let file = data_dir.join(UNCONFIRMED);
        // A node that was killed while it waited has left the file.
        let _ = fs::remove_file(&file);
        Self { file, locked: None, next_log: Instant::now() + TIMEOUT }
    }

    fn is_accepted(&self) -> bool {
        self.locked.is_some() && !self.file.exists()
    }

    fn create(&self) -> io::Result<File> {
        let mut file = File::create(&self.file)?;
        file.lock()?;
        file.write_all(TEXT.as_bytes())?;
        Ok(file)
    }

    /// Tells a waiting `cluster trust` that the node starts.
    fn answer(mut self) {
        if let Some(Err(error)) = self.locked.as_mut().map(|file| file.write_all(STARTS.as_bytes())) {
            tracing::error!(path = %self.file.display(), %error, "the file cannot be written");
        }
    }

    fn log(&mut self, keeper: &MapKeeper, nodes: &[NodeId]) {
        if Instant::now() < self.next_log {
            return;
        }
        self.next_log = Instant::now() + LOG_EVERY;
        if self.locked.is_none() {
            match self.create() {
                Ok(file) => self.locked = Some(file),
                Err(error) => tracing::error!(path = %self.file.display(), %error, "the file cannot be written"),
            }
        }
        if let Some(why) = keeper.why_not_admitted(nodes) {
            tracing::warn!("waiting to be admitted to the cluster: {why}");
            return;
        }
        let nodes: Vec<u64> = nodes.iter().map(|node| node.0).collect();
        tracing::warn!(
            ?nodes,
            "waiting for one of these nodes, to confirm that the data directory is not an old copy. \
             If they have moved, put their addresses into cluster.peers, and restart. \
             If they are lost, run on this machine: rove-server cluster trust --config rove.toml"
        );
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if self.locked.is_some() {
            // If this fails, the next start deletes the file.
            let _ = fs::remove_file(&self.file);
        }
    }
}
