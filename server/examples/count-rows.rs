//! `count-rows DATA_DIR` prints what the flushed state of a node contains, as JSON. It is for
//! `rove-bench spread`. The node may run.

use std::error::Error;
use std::io::Write as _;
use std::path::PathBuf;

use rove_core::conversation::{history, partition_range};
use rove_core::store::StateRead as _;
use rove_protocol::ids::PartitionId;
use rove_server_node::engine::MAX_PARTITIONS;
use rove_server_node::storage::state::StateDb;

fn main() -> Result<(), Box<dyn Error>> {
    let dir = PathBuf::from(std::env::args_os().nth(1).ok_or("name the data directory of a node")?);
    // A read-only state shows its own rows, also those of a thin replica.
    let state = StateDb::open_read_only(&dir.join("state"))?;
    let mut events = 0_u64;
    let mut shared_bytes = 0_usize;
    for (from, to) in (1..=MAX_PARTITIONS).map(PartitionId).map(partition_range) {
        state.scan(&from, &to, false, &mut |key, value| {
            events += u64::from(history::is_event(key));
            shared_bytes += if history::is_history(key) { 0 } else { key.len() + value.len() };
            true
        })?;
    }
    Ok(writeln!(std::io::stdout(), "{}", serde_json::json!({ "events": events, "shared_bytes": shared_bytes }))?)
}
