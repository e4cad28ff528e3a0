//! Keeps the member map of this node, and puts it into effect.
//!
//! ```text
//! directory (applied here) ─┐                    ┌─▶ transport: its peers, and what it sends them
//!                           ├─▶ keeper ─▶ disk ──┤
//! introductions of peers ───┘                    └─▶ Raft groups: their members
//! ```
//!
//! 1. Before the cluster is formed, the nodes of the configuration introduce themselves to each
//!    other. When all have done so, the node of `cluster init` creates the first map.
//! 2. Later maps come from the directory, or from a peer with a newer one.
//! 3. The keeper saves a new map before anything else uses it. While the disk hangs, the old map
//!    stays in effect.
//! 4. The transport then connects to the nodes in the map, and disconnects all others. The Raft
//!    groups that this node leads change their members.
//!
//! `greeting` decides which peers are admitted, and `exclusion` keeps the reason why this node is
//! not. `task` follows the directory, and does the periodic checks.

mod exclusion;
mod greeting;
mod task;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use parking_lot::Mutex;
use rove_core::cluster::formation::{Formation, FormationError, Introduction};
use rove_core::cluster::membership::MemberMap;
use rove_core::directory::invitations::Invitations;
use rove_protocol::ids::NodeId;
use rove_server_node::engine::Node;
use rove_server_node::interconnect::{Interconnect, PeerAddress, PeerStatus};
use rove_server_node::storage::formation::FormationFile;
use tokio::sync::watch;

use self::exclusion::Exclusion;
use super::addresses::Addresses;
use super::record_writer::RecordWriter;

/// The result of saving a formation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kept {
    SameMap,
    NewMap,
    /// The new map is not on the disk yet. [`MapKeeper::watch`] adopts it when it is.
    Later,
}

/// Keeps the member map.
pub struct MapKeeper {
    pub(super) me: NodeId,
    pub(super) addresses: Mutex<Addresses>,
    pub(super) records: RecordWriter,
    pub(super) formation: Mutex<Formation>,
    /// The invitations in the directory, and the time at which they were read.
    pub(super) invitations: Mutex<(Invitations, u64)>,
    /// How many times this node was rebuilt. `None` until it belongs to a cluster.
    pub(super) rebuild: watch::Sender<Option<u32>>,
    exclusion: Exclusion,
    /// The nodes that could confirm the data directory, while this node waits for one of them.
    pub(super) could_confirm: Mutex<Vec<NodeId>>,
    /// Set when the transport has started. It gets earlier changes then.
    transport: OnceLock<Interconnect>,
    /// Set when the replicas of this node run.
    node: OnceLock<Node>,
}

impl fmt::Debug for MapKeeper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MapKeeper").field("me", &self.me).finish_non_exhaustive()
    }
}

impl MapKeeper {
    /// Creates the keeper of node `me`. `configured` are the nodes in the configuration, with their
    /// addresses.
    pub fn new(
        me: NodeId,
        configured: BTreeMap<NodeId, String>,
        file: FormationFile,
        formation: Formation,
    ) -> Arc<Self> {
        let rebuild = watch::Sender::new(formation.rebuild());
        let mut addresses = Addresses::read(file.data_dir(), configured);
        addresses.hear(me, file.store(), &formation.introduction().address);
        Arc::new(Self {
            me,
            addresses: Mutex::new(addresses),
            invitations: Mutex::default(),
            records: RecordWriter::new(file),
            formation: Mutex::new(formation),
            rebuild,
            exclusion: Exclusion::new(me),
            could_confirm: Mutex::default(),
            transport: OnceLock::new(),
            node: OnceLock::new(),
        })
    }

    pub fn introduction(&self) -> Bytes {
        encode(&self.formation.lock().introduction())
    }

    pub fn transport(&self) -> Option<&Interconnect> {
        self.transport.get()
    }

    pub fn map(&self) -> Option<MemberMap> {
        self.formation.lock().map().cloned()
    }

    /// Returns whether other nodes can connect. The port is closed until the first invitation.
    pub fn is_open(&self) -> bool {
        self.transport.get().is_some_and(Interconnect::is_open)
    }

    /// Returns the nodes to connect to: the members, or the configured nodes before the cluster is
    /// formed.
    pub fn peers(&self) -> Vec<PeerAddress> {
        let formation = self.formation.lock();
        self.addresses.lock().peers(formation.map())
    }

    /// Sets the transport, which has just started.
    pub fn started(&self, transport: Interconnect) {
        // Called once.
        let _ = self.transport.set(transport);
        self.act();
    }

    /// Sets the node, whose replicas have just started.
    pub fn running(&self, node: Node) {
        // Called once.
        let _ = self.node.set(node);
        self.act();
    }

    /// See [`Formation::set_founding`].
    pub(super) fn set_founding(&self, may_found: bool) {
        let mut formation = self.formation.lock();
        if formation.may_found() == may_found {
            return;
        }
        let mut next = formation.clone();
        next.set_founding(may_found);
        let kept = self.keep(&mut formation, next);
        drop(formation);
        match kept {
            Ok(Kept::NewMap) => self.act(),
            Ok(Kept::SameMap | Kept::Later) => {}
            Err(error) => tracing::error!(%error, "the first member map could not be saved"),
        }
    }

    pub(super) fn links(&self) -> Vec<PeerStatus> {
        self.transport.get().map(Interconnect::peers).unwrap_or_default()
    }

    fn dial_too(&self, node: NodeId, address: &str) {
        let map = self.map();
        let is_new = self.addresses.lock().hint(map.as_ref(), node, address);
        if is_new {
            self.act();
        }
    }

    /// Notes that a member runs on an old copy of its data directory.
    pub(super) fn note_old_copy(&self, node: NodeId) {
        self.formation.lock().note_old_copy(node);
    }

    /// See [`Formation::is_without_disk`].
    pub(super) fn is_without_disk(&self, node: NodeId) -> bool {
        self.formation.lock().is_without_disk(node)
    }

    /// Returns the other members of the cluster.
    pub(super) fn others(&self) -> Vec<NodeId> {
        let formation = self.formation.lock();
        let nodes = formation.map().into_iter().flat_map(MemberMap::all_present).map(|(node, _)| node);
        nodes.filter(|node| *node != self.me).collect()
    }

    /// Like [`MapKeeper::adopt`], but waits up to `timeout` for a slow disk.
    pub(super) async fn adopt_within(&self, map: &MemberMap, timeout: Duration) {
        self.adopt(map);
        let mut saved = self.records.saved_map();
        let is_saved = saved.wait_for(|saved| saved.as_ref().is_some_and(|saved| saved.version >= map.version));
        if tokio::time::timeout(timeout, is_saved).await.is_ok() {
            self.adopt(map);
        }
    }

    /// Adopts a map of the directory, if it is newer. On a slow disk, it takes effect later.
    fn adopt(&self, map: &MemberMap) {
        let mut formation = self.formation.lock();
        let mut next = formation.clone();
        if !next.adopt(map) {
            return;
        }
        match self.keep(&mut formation, next) {
            Ok(Kept::NewMap) => {
                drop(formation);
                self.act();
            }
            Ok(Kept::SameMap | Kept::Later) => {}
            // The directory has the map. The next change or the next start adopts it.
            Err(error) => tracing::error!(%error, "the new member map could not be saved, and is not used"),
        }
    }

    /// Sends the apply version in force to the peers, if it has changed.
    pub(super) fn announce_apply_version(&self, version: u16) {
        if self.formation.lock().set_apply_version(version) {
            self.act();
        }
    }

    /// Saves `next`, and makes it the formation unless its map has to wait for the disk. Only a
    /// node that serves nobody yet waits for the disk here.
    fn keep(&self, formation: &mut Formation, next: Formation) -> io::Result<Kept> {
        if self.node.get().is_some() {
            self.records.save_soon(next.record())
        } else {
            self.records.save(next.record())
        }?;
        let has_new_map = next.map() != formation.map();
        if has_new_map && !self.records.has_saved(next.map()) {
            return Ok(Kept::Later);
        }
        *formation = next;
        Ok(if has_new_map { Kept::NewMap } else { Kept::SameMap })
    }

    /// Passes the saved map to the transport and to the Raft groups. This is idempotent.
    ///
    /// Several threads may do it at the same time, and the slower one must not leave an older map
    /// in effect. So each repeats it until there is no newer map.
    fn act(&self) {
        loop {
            let done = self.act_once();
            if self.formation.lock().map().map(|map| map.version) == done {
                return;
            }
        }
    }

    /// Returns the version of the map that was passed on.
    fn act_once(&self) -> Option<u64> {
        let (map, introduction, rebuild) = {
            let formation = self.formation.lock();
            (formation.map().cloned(), formation.introduction(), formation.rebuild())
        };
        let version = map.as_ref().map(|map| map.version);
        if let Some(map) = &map {
            let members: Vec<u64> = map.members().map(|node| node.0).collect();
            tracing::info!(version = map.version, ?members, "using the member map");
        }
        if let Some(transport) = self.transport.get() {
            if let Err(error) = transport.set_formation(encode(&introduction)) {
                tracing::error!(%error, "the member map could not be sent to the peers");
            }
            transport.set_peers(self.peers());
        }
        if let (Some(node), Some(map)) = (self.node.get(), map) {
            node.follow(Arc::new(map));
        }
        self.rebuild.send_if_modified(|before| {
            // Set only once: after the node has joined a cluster, its replicas run until the
            // process ends.
            let joins = before.is_none() && rebuild.is_some();
            if joins {
                *before = rebuild;
                self.exclusion.admitted();
            }
            joins
        });
        version
    }

    /// Waits until it is certain that this node cannot take part in the cluster, and returns why.
    /// The process must then end.
    pub async fn permanently_excluded(&self) -> FormationError {
        self.exclusion.permanent().await
    }

    pub fn excluded(&self) -> Option<FormationError> {
        self.exclusion.reason()
    }
}

fn encode(introduction: &Introduction) -> Bytes {
    // This fails only for values that serde cannot describe. An introduction has ids, numbers and
    // addresses.
    postcard::to_allocvec(introduction).unwrap_or_default().into()
}

#[cfg(test)]
mod tests {
    use rove_core::apply_version::ApplyVersions;
    use rove_core::cluster::formation::{Boot, Identity, Record, StoreId};
    use rove_core::cluster::membership::{ADDRESS_BYTES, Member, NODES, SPREAD_MEMBERS, Standing};

    use super::*;
    use rove_server_node::engine::MAX_PARTITIONS;
    use rove_server_node::interconnect::registry::FORMATION_BYTES;

    #[test]
    fn the_largest_member_map_fits_into_an_introduction() {
        let address = "a".repeat(ADDRESS_BYTES);
        let store = |number: u64| StoreId([u8::try_from(number).unwrap(); 16]);
        // All numbers have their largest encoded size.
        let node = |number: u64| NodeId(u64::from(u32::MAX) - number);
        let members: Vec<_> = (0..SPREAD_MEMBERS as u64).collect();
        let founders = members.iter().map(|number| (node(*number), store(*number))).collect();
        let mut map = MemberMap::founded(&founders, MAX_PARTITIONS);
        for number in SPREAD_MEMBERS as u64..NODES as u64 {
            let standing = Standing::Removed;
            map.nodes
                .insert(node(number), Member { store: store(number), rebuild: 0, address: String::new(), standing });
        }
        for member in map.nodes.values_mut() {
            member.rebuild = u32::MAX;
            if member.standing == Standing::Member {
                member.address.clone_from(&address);
            }
        }
        map.version = u64::MAX;
        let boot = Boot { store: store(0), number: u64::MAX, nonce: u64::MAX };
        let applies = ApplyVersions { lowest: u16::MAX, highest: u16::MAX };
        let me = Identity { node: node(0), boot, address, partitions: MAX_PARTITIONS, applies };
        let mut formation = Formation::new(me, Vec::new(), Record { map: Some(map), ..Record::default() });
        formation.set_apply_version(u16::MAX);
        let introduction = encode(&formation.introduction());
        assert!(introduction.len() > 3_000 && introduction.len() <= FORMATION_BYTES, "{} bytes", introduction.len());
    }
}
