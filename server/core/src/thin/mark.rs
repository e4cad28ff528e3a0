//! The row which records that a replica lacks history. It is written in the same batch as the
//! change that it describes, and travels in snapshots.

use bytes::Bytes;
use rove_protocol::ids::PartitionId;
use serde::{Deserialize, Serialize};

use crate::cluster::holding::Holding;
use crate::conversation::{ReadError, history};
use crate::store::StateRead;
use crate::versioned;

const VERSION: u8 = 1;

/// The row. A whole replica has none.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Mark {
    Thin,
    /// The replica has all history rows before this key.
    Filling(Bytes),
}

impl Mark {
    pub(super) fn read(store: &impl StateRead, partition: PartitionId) -> Result<Option<Self>, ReadError> {
        let decode = |row: Bytes| versioned::decode(VERSION, &row);
        let mark = store.get(&history::mark(partition))?.map(decode).transpose();
        mark.map_err(|error| ReadError::Corrupt { table: "mark", error })
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        versioned::encode(VERSION, self)
    }

    pub(super) fn holding(mark: Option<&Self>) -> Holding {
        match mark {
            None => Holding::Whole,
            Some(Self::Thin) => Holding::Thin,
            Some(Self::Filling(_)) => Holding::Filling,
        }
    }
}

pub fn holding(store: &impl StateRead, partition: PartitionId) -> Result<Holding, ReadError> {
    Ok(Mark::holding(Mark::read(store, partition)?.as_ref()))
}

/// Returns the key and the value of the row that a snapshot without history must have.
pub fn thin_mark(partition: PartitionId) -> (Vec<u8>, Vec<u8>) {
    (history::mark(partition), Mark::Thin.encode())
}
