//! F7: lets the wall clocks of nodes jump. The clients check the time of each post.

use std::path::PathBuf;
use std::time::Duration;

use tokio::time::Instant;

use super::Fired;
use crate::arena::Arena;
use crate::nodes::NODES;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// Sets how far the clock of a node is ahead. Returns the file from which the node reads this.
fn set_ahead(arena: &Arena, node: u64, ms: u64) -> Result<PathBuf, String> {
    let file = arena.nodes.home(node).dir.join("ahead");
    std::fs::write(&file, ms.to_string()).map_err(|error| error.to_string())?;
    Ok(file)
}

/// F7: takes effect each time when the clock of a leader jumps.
pub(super) async fn short_jumps(arena: &mut Arena, until: Instant) -> Result<Fired, String> {
    for node in NODES {
        let file = set_ahead(arena, node, 0)?;
        arena.nodes.kill(node);
        arena.nodes.start_with(node, Some(("ROVE_CLOCK_AHEAD_MS", format!("@{}", file.display()))));
        arena.nodes.serves(node).await?;
    }
    let mut fired = 0;
    while fired == 0 || Instant::now() < until {
        arena.accepts_everywhere().await?;
        let node = arena.rng.pick(&NODES).unwrap_or(1);
        let days = arena.rng.between(1, 61);
        let lasts_ms = arena.rng.between(100, 1_500);
        fired += u64::from(!arena.watch.led_by(node).is_empty());
        set_ahead(arena, node, days * DAY_MS)?;
        arena.pass(Duration::from_millis(lasts_ms)).await;
        set_ahead(arena, node, 0)?;
    }
    Ok(Fired::Times(fired))
}
