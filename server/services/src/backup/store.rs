//! The directory or the bucket of a repository, as backups see it.

use std::time::Duration;

use super::BackupError;

/// The folder of the journal of revocations.
pub(super) const JOURNAL: &str = "journal";

pub(super) type Items<'a, T> = Box<dyn Iterator<Item = T> + 'a>;
/// The bytes of an object, or `None` if it does not exist.
pub(super) type Found = Result<Option<Vec<u8>>, BackupError>;

/// All functions block. Writes are atomic and durable.
pub(super) trait Store {
    fn url(&self) -> String;

    fn has(&self, name: &str) -> Result<bool, BackupError> {
        Ok(self.get(name)?.is_some())
    }

    fn get(&self, name: &str) -> Found;

    /// Returns each name with its object, in order. May read some objects ahead.
    fn get_all<'a>(&'a self, names: Items<'a, String>) -> Items<'a, (String, Found)> {
        Box::new(names.map(|name| (name.clone(), self.get(&name))))
    }

    fn put(&self, name: &str, bytes: Vec<u8>) -> Result<(), BackupError> {
        self.begin_put(name, bytes).and(self.finish_puts())
    }

    /// Begins a write. Waits while too many are in flight, and returns the error of an earlier one.
    fn begin_put(&self, name: &str, bytes: Vec<u8>) -> Result<(), BackupError>;

    /// Waits for all writes, also after an error.
    fn finish_puts(&self) -> Result<(), BackupError> {
        Ok(())
    }

    /// Visits the last part of the name of each object below `folder`, perhaps more than once.
    fn list(&self, folder: &str, visit: &mut dyn FnMut(&str)) -> Result<(), BackupError>;

    /// Returns the names of the objects and folders at the top.
    fn top(&self) -> Result<Vec<String>, BackupError>;

    /// Deletes objects, but sends no request after `until`. Returns how many of the first names
    /// are done.
    fn delete(&self, names: &[String], until: Duration) -> Result<usize, BackupError>;

    /// Deletes the temporary files below `folder` that a killed process has left.
    fn delete_unfinished(&self, _folder: &str) -> Result<(), BackupError> {
        Ok(())
    }

    /// Returns the interval at which a node that waits for another looks into this store.
    fn beat(&self) -> Duration;

    /// Returns the beats between two looks of an idle owner for a question.
    fn look_beats(&self) -> u32 {
        1
    }

    /// Returns the time of a clock that nobody can set.
    fn now(&self) -> Duration;

    fn wait_a_beat(&self) -> Result<(), BackupError>;
}
