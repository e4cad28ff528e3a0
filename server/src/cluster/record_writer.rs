//! Saves the formation record, without letting a hanging disk stop the thread of the transport.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use rove_core::cluster::formation::Record;

use crate::storage::formation::{FormationFile, FormationFileError};

/// How long a caller waits for a record that may be saved later: less than an election timeout.
const WAIT: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct RecordWriter {
    file: FormationFile,
    /// Held during a write, so that an older record never replaces a newer one.
    writing: Mutex<()>,
    /// The newest record that waits. At most one thread writes and one more waits for this.
    pending: Mutex<Option<Record>>,
}

impl RecordWriter {
    pub(super) fn new(file: FormationFile) -> Arc<Self> {
        Arc::new(Self { file, writing: Mutex::default(), pending: Mutex::default() })
    }

    /// Returns when the record is on the disk.
    pub(super) fn save(&self, record: &Record) -> Result<(), FormationFileError> {
        let _writing = self.writing.lock();
        self.file.save(record)?;
        *self.pending.lock() = None;
        Ok(())
    }

    /// Saves the record at once if the disk is quick, and otherwise when the disk continues.
    pub(super) fn save_soon(self: &Arc<Self>, record: &Record) -> Result<(), FormationFileError> {
        if self.pending.lock().replace(record.clone()).is_some() {
            return Ok(());
        }
        let (done, result) = mpsc::sync_channel(1);
        let this = Arc::clone(self);
        // The thread is not joined, because its write may never return.
        let thread = thread::Builder::new().name("rove-record".to_owned()).spawn(move || {
            let _writing = this.writing.lock();
            let record = this.pending.lock().take();
            if let Err(mpsc::SendError(Err(error))) = done.send(record.map_or(Ok(()), |record| this.file.save(&record)))
            {
                tracing::error!(%error, "the last start of another node could not be saved");
            }
        });
        if thread.is_err() { self.save(record) } else { result.recv_timeout(WAIT).unwrap_or(Ok(())) }
    }
}
