//! Lets a test kill the process at any step of a backup, of pruning or of a restore.
//!
//! With `ROVE_KILL_BACKUP_AT=7`, the process gets SIGKILL before its seventh step. Only debug
//! builds support this.

/// Marks the moment before a change of the repository or of a restored directory.
pub(super) fn step() {
    crate::kill::step("ROVE_KILL_BACKUP_AT");
}

/// Counts a write or a deletion, unless it is of the journal: that has no fixed order with a backup.
pub(super) fn step_at(name: &str) {
    if !name.starts_with(super::store::JOURNAL) {
        step();
    }
}
