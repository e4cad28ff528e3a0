//! Collects what the parts of a node tell the operators of all nodes.

use std::sync::Arc;
use std::time::Duration;

use rove_server_node::engine::Node;
use rove_server_node::interconnect::Interconnect;
use rove_server_services::acme::Acme;
use rove_server_services::backup::Backups;
use rove_server_services::cluster::notes::{FOREIGN_NODE, Notes};
use rove_server_services::cluster::time;
use rove_server_services::media::Media;

/// How long a node of another cluster counts as running: longer than the pause between two dials.
const FOREIGN_FOR: Duration = Duration::from_secs(15);

pub(super) fn notes(
    node: Node,
    media: Media,
    backups: Arc<Backups>,
    acme: Option<Arc<Acme>>,
    transport: Option<Interconnect>,
) -> impl Fn() -> Notes {
    move || {
        let foreign = transport.as_ref().and_then(|transport| transport.foreign_node(FOREIGN_FOR)).map(|address| {
            format!(
                "{FOREIGN_NODE}, at {address}. After a theft, that is the stolen node, or one that lacks the token. \
                 If it is from before a restore, stop it: its messages are lost"
            )
        });
        let mut problems = [media.problems(), backups.problems(), time::problems(&node)].concat();
        problems.extend([acme.as_ref().and_then(|acme| acme.problem()), foreign].into_iter().flatten());
        let peers = transport.iter().flat_map(Interconnect::peers).filter(|peer| peer.connected);
        let addresses = peers.map(|peer| (peer.node, peer.address)).collect();
        Notes { problems, backups: Some(backups.memory()), addresses, ..Notes::default() }
    }
}
