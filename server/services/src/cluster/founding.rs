//! The operator's order to found a cluster: a file in the data directory of one node.
//!
//! A lost or unmounted disk never has this file, so empty disks found nothing by themselves.

use std::fs;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rove_server_node::storage::private::write_atomically;

use super::MapKeeper;

const LOOK_EVERY: Duration = Duration::from_millis(100);

pub struct FoundingOrder(PathBuf);

impl FoundingOrder {
    pub fn of(data_dir: &Path) -> Self {
        Self(data_dir.join("founding"))
    }

    pub fn give(&self) -> io::Result<()> {
        self.0.parent().map_or(Ok(()), |dir| fs::DirBuilder::new().recursive(true).mode(0o700).create(dir))?;
        write_atomically(&self.0, b"`rove-server cluster init` has asked this node to found its cluster.\n")
    }

    pub fn is_given(&self) -> bool {
        self.0.exists()
    }

    pub fn withdraw(&self) {
        // A node with a member map ignores a file that stays.
        _ = fs::remove_file(&self.0);
    }

    /// Passes the order to `keeper`, for as long as the caller waits.
    pub async fn follow(&self, keeper: &MapKeeper) -> std::convert::Infallible {
        loop {
            if keeper.excluded().is_some() {
                // A peer has a cluster. The order must not wait until that peer loses its disk too.
                self.withdraw();
            }
            keeper.set_founding(self.is_given());
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}
