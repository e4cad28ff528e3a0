//! Saves the formation record, and tells which member map is on the disk.

use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use rove_core::cluster::formation::Record;
use rove_core::cluster::membership::MemberMap;
use rove_server_node::storage::background::{BRIEFLY, BackgroundWriter};
use rove_server_node::storage::formation::FormationFile;
use tokio::sync::watch;

#[derive(Debug)]
pub(super) struct RecordWriter {
    writer: Arc<BackgroundWriter<Record>>,
    /// The newest map of all records. A later record must not take an older map back to the disk.
    newest_map: Mutex<Option<MemberMap>>,
    saved_map: watch::Receiver<Option<MemberMap>>,
}

impl RecordWriter {
    pub(super) fn new(file: FormationFile) -> Self {
        let (saved, saved_map) = watch::channel(None);
        let writer = BackgroundWriter::new(move |record: &Record| {
            file.save(record).map_err(io::Error::other)?;
            saved.send_replace(record.map.clone());
            Ok(())
        });
        Self { writer, newest_map: Mutex::default(), saved_map }
    }

    /// Returns when the record is on the disk.
    pub(super) fn save(&self, record: &Record) -> io::Result<()> {
        self.writer.write(&self.with_newest_map(record))
    }

    /// Saves the record at once if the disk is quick, and otherwise when the disk continues.
    pub(super) fn save_soon(&self, record: &Record) -> io::Result<()> {
        self.writer.write_within(self.with_newest_map(record), BRIEFLY)
    }

    /// Returns the map of the last record that this process has saved.
    pub(super) fn saved_map(&self) -> watch::Receiver<Option<MemberMap>> {
        self.saved_map.clone()
    }

    /// Returns whether this map, or a newer one, has been saved.
    pub(super) fn has_saved(&self, map: Option<&MemberMap>) -> bool {
        version(self.saved_map.borrow().as_ref()) >= version(map)
    }

    /// Returns the newest map, also if it still waits for the disk.
    pub(super) fn newest_map(&self) -> Option<MemberMap> {
        self.newest_map.lock().clone()
    }

    fn with_newest_map(&self, record: &Record) -> Record {
        let mut newest = self.newest_map.lock();
        if version(record.map.as_ref()) >= version(newest.as_ref()) {
            newest.clone_from(&record.map);
        }
        Record { map: newest.clone(), seen: record.seen.clone() }
    }
}

fn version(map: Option<&MemberMap>) -> Option<u64> {
    map.map(|map| map.version)
}
