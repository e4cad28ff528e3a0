//! The reason why a node could not run with its stored data. `doctor` reads it, because it cannot
//! open the stores without changing them. No start depends on it.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;

use rove_protocol::ids::NodeId;
use serde::{Deserialize, Serialize};

use super::notes::{NoteFile, has_data};

pub(super) const NAME: &str = "refused.json";

#[derive(Serialize, Deserialize)]
struct Refusal {
    /// The data may be right for another node.
    node: NodeId,
    reason: String,
}

/// Records the reason, unless the directory has no data or another process uses it.
pub fn record(data_dir: &Path, node: NodeId, reason: String) {
    if has_data(data_dir)
        && !is_used_by_another(data_dir)
        && let Err(error) = NoteFile::new(data_dir, NAME).write(&Refusal { node, reason })
    {
        tracing::warn!(%error, "the reason of this end cannot be recorded for `rove-server doctor`");
    }
}

/// Returns the recorded reason, if it is about `node`.
pub fn reason(data_dir: &Path, node: NodeId) -> Option<String> {
    let refusal: Refusal = NoteFile::new(data_dir, NAME).read()?;
    (refusal.node == node).then_some(refusal.reason)
}

pub fn forget(data_dir: &Path) {
    let path = data_dir.join(NAME);
    if let Err(error) = fs::remove_file(&path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(path = %path.display(), %error, "the reason of an earlier end cannot be deleted");
    }
}

fn is_used_by_another(data_dir: &Path) -> bool {
    let Ok(lock) = File::open(data_dir.join("lock")) else { return false };
    let is_own = io::read_to_string(&lock).is_ok_and(|id| id.trim().parse() == Ok(std::process::id()));
    !is_own && matches!(lock.try_lock_shared(), Err(TryLockError::WouldBlock))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_user_of_a_directory_with_data_records_a_reason() {
        let dir = tempfile::tempdir().unwrap();
        let recorded = || {
            record(dir.path(), NodeId(1), "why".to_owned());
            reason(dir.path(), NodeId(1))
        };
        assert_eq!(recorded(), None, "a restore needs an empty directory");
        fs::create_dir(dir.path().join("raft")).unwrap();
        let lock = File::create(dir.path().join("lock")).unwrap();
        lock.lock().unwrap();
        assert_eq!(recorded(), None, "another process runs");
        fs::write(dir.path().join("lock"), format!("{}\n", std::process::id())).unwrap();
        assert_eq!(recorded().as_deref(), Some("why"));
        assert_eq!(reason(dir.path(), NodeId(2)), None);
        forget(dir.path());
        assert_eq!(reason(dir.path(), NodeId(1)), None);
    }
}
