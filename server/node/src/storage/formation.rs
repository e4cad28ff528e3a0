//! The file `cluster.json`, which holds what a node knows of its cluster.
//!
//! It also holds the random id of the data directory. An emptied directory gets a new id, so the
//! other nodes notice that the data is gone.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use ring::rand::{SecureRandom as _, SystemRandom};
use rove_core::cluster::formation::{Record, StoreId};
use serde::{Deserialize, Serialize};

pub const NAME: &str = "cluster.json";

/// Limit of the file's size. A hundred nodes need a tenth of it.
const MAX_BYTES: u64 = 256 * 1024;

#[derive(Debug, thiserror::Error)]
#[error("{path}: {source}; check the disk; if the file is damaged, {}", super::REBUILD)]
pub struct FormationFileError {
    path: PathBuf,
    source: io::Error,
}

#[derive(Serialize, Deserialize)]
struct Content {
    store: StoreId,
    record: Record,
}

/// The file in the data directory. The caller must hold the lock of the directory.
#[derive(Debug)]
pub struct FormationFile {
    path: PathBuf,
    store: StoreId,
}

impl FormationFile {
    pub fn exists(data_dir: &Path) -> bool {
        data_dir.join(NAME).exists()
    }

    /// Reads the file in `data_dir`, or creates it with a new id.
    ///
    /// # Errors
    /// The file cannot be read, is damaged, or cannot be created.
    pub fn open(data_dir: &Path) -> Result<(Self, Record), FormationFileError> {
        let path = data_dir.join(NAME);
        let error = |source| FormationFileError { path: path.clone(), source };
        match fs::metadata(&path) {
            Ok(metadata) if metadata.len() > MAX_BYTES => {
                Err(error(io::Error::new(io::ErrorKind::InvalidData, "the file is too large")))
            }
            Ok(_) => {
                let bytes = fs::read(&path).map_err(error)?;
                let content: Content = serde_json::from_slice(&bytes).map_err(|cause| error(cause.into()))?;
                Ok((Self { path, store: content.store }, content.record))
            }
            Err(missing) if missing.kind() == io::ErrorKind::NotFound => {
                let mut id = [0; 16];
                SystemRandom::new()
                    .fill(&mut id)
                    .map_err(|_| error(io::Error::other("the system provides no random numbers")))?;
                let file = Self { path, store: StoreId(id) };
                let record = Record::default();
                file.save(&record)?;
                Ok((file, record))
            }
            Err(cause) => Err(error(cause)),
        }
    }

    /// Creates the file of a restored node, whose id the other nodes know already.
    pub fn create(data_dir: &Path, store: StoreId, record: &Record) -> Result<(), FormationFileError> {
        Self { path: data_dir.join(NAME), store }.save(record)
    }

    pub fn data_dir(&self) -> &Path {
        self.path.parent().unwrap_or(Path::new(""))
    }

    pub fn store(&self) -> StoreId {
        self.store
    }

    /// Replaces the record, atomically and durably.
    ///
    /// # Errors
    /// The file cannot be written. The previous record stays.
    pub fn save(&self, record: &Record) -> Result<(), FormationFileError> {
        let write = || {
            let content = Content { store: self.store, record: record.clone() };
            let new = self.path.with_extension("json.new");
            let mut file = File::create(&new)?;
            file.write_all(&serde_json::to_vec_pretty(&content)?)?;
            file.sync_all()?;
            fs::rename(&new, &self.path)?;
            // The file's name is durable only after a sync of its directory.
            self.path.parent().map_or(Ok(()), |dir| File::open(dir)?.sync_all())
        };
        write().map_err(|source| FormationFileError { path: self.path.clone(), source })
    }
}

#[cfg(test)]
mod tests {
    use rove_core::cluster::membership::MemberMap;
    use rove_protocol::ids::NodeId;

    use super::*;

    #[test]
    fn each_directory_keeps_its_own_id() {
        let one = tempfile::tempdir().unwrap();
        let other = tempfile::tempdir().unwrap();
        let (file, record) = FormationFile::open(one.path()).unwrap();
        assert_eq!(record, Record::default());
        let map = MemberMap::founded(&[(NodeId(1), file.store())].into(), 6);
        file.save(&Record { map: Some(map.clone()), ..Record::default() }).unwrap();
        let (again, record) = FormationFile::open(one.path()).unwrap();
        assert_eq!((again.store(), record.map), (file.store(), Some(map)));
        assert_ne!(FormationFile::open(other.path()).unwrap().0.store(), file.store());
    }

    #[test]
    fn a_damaged_file_is_refused_and_not_replaced() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join(NAME), b"{\"store\": 1").unwrap();
        let error = FormationFile::open(dir.path()).unwrap_err();
        assert!(error.to_string().contains("cluster.json"), "{error}");
        assert_eq!(fs::read(dir.path().join(NAME)).unwrap(), b"{\"store\": 1");
    }
}
