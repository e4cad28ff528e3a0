//! The start of a node. Before its replicas run, it forms the cluster with the other nodes, or
//! waits until they have confirmed its data directory.
//!
//! This replaces the server's `server/join.rs`, `cluster/roster.rs` and `cluster/confirmation.rs`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rove_core::apply_version::ApplyVersions;
use rove_core::cluster::formation::{Boot, Formation, FormationError, Identity, Introduction, founders};
use rove_core::cluster::membership::MemberMap;
use rove_core::cluster::runs::{Runs, Testimony, Verdict, verdict};
use rove_core::raft::GroupMember;
use rove_protocol::ids::NodeId;

use super::{Context, Node, Pulse};
use crate::bugs::Bug;
use crate::journal::Record;

/// The messages of a node to a peer that it connects to.
#[derive(Debug, Clone)]
pub struct Greeting {
    introduction: Introduction,
    runs: Runs,
}

/// The boot of a node and the version of its member map. A new pair is news for its peers.
type News = (Boot, Option<u64>);

/// The process of a node. Its replicas may not run yet.
pub(super) struct Process {
    pub(super) formation: Formation,
    /// The peers that have admitted this process, and their answers about its data directory.
    admitted: BTreeMap<NodeId, (News, Testimony)>,
    /// The last known run of each peer. The data directory may have older ones.
    runs: BTreeMap<NodeId, Pulse>,
    /// Whether a peer has answered since the last write.
    contact: bool,
}

/// The reason why the replicas of a node do not run yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Waits {
    /// The cluster is formed when these nodes are there.
    ForNodes(Vec<NodeId>),
    /// An operator has to admit the data directory.
    ForAdmission,
    /// One of these nodes has to confirm the data directory, or all of them have to answer.
    ForConfirmation(Vec<NodeId>),
}

impl Greeting {
    fn news(&self) -> News {
        (self.introduction.boot, self.introduction.map.as_ref().map(|map| map.version))
    }
}

impl Node {
    /// Starts the process, and the replicas if the node need not wait.
    pub fn start(&mut self, context: &mut Context<'_>) {
        self.boot += 1;
        match self.begin(context) {
            Ok(process) => {
                self.process = Some(process);
                self.join(context);
            }
            Err(reason) => self.quarantine(reason, context),
        }
    }

    fn begin(&mut self, context: &mut Context<'_>) -> Result<Process, String> {
        let logs = self.data.log.recover(context.now_us)?;
        let boot = self.data.begin(context.rng.any());
        let members = logs.values().map(|log| &log.conf_state);
        let members =
            members.flat_map(|group| group.voters.iter().chain(&group.voters_outgoing).chain(&group.learners));
        let members: BTreeSet<GroupMember> = members.copied().collect();
        let configured =
            if context.plan.founders.contains(&self.id) { context.plan.founders } else { context.plan.nodes }.to_vec();
        let configured = if context.bug == Some(Bug::FormedAlone) { vec![self.id] } else { configured };
        let nodes = founders(self.id, configured, &self.data.record, &members);
        let nodes = nodes.ok_or("the data directory belonged to a cluster, but does not name it")?;
        let me = Identity {
            node: self.id,
            boot,
            address: format!("node{}:1", self.id),
            partitions: context.plan.partitions,
            applies: ApplyVersions::THIS,
        };
        let formation = Formation::new(me, nodes, self.data.record.clone());
        self.data.record = formation.record().clone();
        Ok(Process { formation, admitted: BTreeMap::new(), runs: self.data.peers.clone(), contact: false })
    }

    /// Starts the replicas, unless the node has to wait.
    pub fn join(&mut self, context: &mut Context<'_>) {
        if self.is_running() {
            return;
        }
        match self.verdict(context.bug) {
            Some(Ok(())) => self.run(context),
            Some(Err(by)) => self.quarantine(format!("node {by} remembers a later state of the disk"), context),
            None => match self.waits() {
                Some(Waits::ForNodes(nodes) | Waits::ForConfirmation(nodes)) if nodes.is_empty() => {
                    context.record(Record::Wrong { what: format!("node {} waits, but for no other node", self.id) });
                }
                _ => {}
            },
        }
    }

    /// Returns whether the replicas may start, or the node that has proved that the data directory
    /// is old. `None` if the node has to wait.
    fn verdict(&self, bug: Option<Bug>) -> Option<Result<(), NodeId>> {
        let process = self.process.as_ref()?;
        process.formation.rebuild()?;
        let mut answers = self.answers();
        if bug == Some(Bug::BlindConfirmation) {
            let unknown = answers.values_mut().flatten().filter(|answer| **answer == Testimony::Unknown);
            unknown.for_each(|answer| *answer = Testimony::Confirmed);
        }
        match verdict(&self.data.runs, &answers) {
            _ if bug == Some(Bug::UnconfirmedDisk) => Some(Ok(())),
            Verdict::Start => Some(Ok(())),
            Verdict::WentBack(by) => Some(Err(by)),
            Verdict::WaitFor(_) => None,
        }
    }

    /// Returns what the other members say about the data directory.
    fn answers(&self) -> BTreeMap<NodeId, Option<Testimony>> {
        let Some(process) = &self.process else { return BTreeMap::new() };
        let members = process.formation.map().into_iter().flat_map(MemberMap::all_present).map(|(node, _)| node);
        let answer = |node: NodeId| {
            let forgot = process.formation.is_without_disk(node).then_some(Testimony::Unknown);
            process.admitted.get(&node).map(|(_, testimony)| *testimony).or(forgot)
        };
        members.filter(|node| *node != self.id).map(|node| (node, answer(node))).collect()
    }

    /// Returns why the replicas do not run yet. `None` if they run, or if the node is down.
    pub fn waits(&self) -> Option<Waits> {
        if self.is_running() {
            return None;
        }
        let process = self.process.as_ref()?;
        Some(match verdict(&self.data.runs, &self.answers()) {
            _ if process.formation.map().is_none() => Waits::ForNodes(process.formation.missing()),
            _ if process.formation.rebuild().is_none() => Waits::ForAdmission,
            Verdict::WaitFor(nodes) => Waits::ForConfirmation(nodes),
            Verdict::Start | Verdict::WentBack(_) => return None,
        })
    }

    /// Returns the greeting for a peer, or `None` if this node cannot answer.
    pub fn greeting(&self) -> Option<Greeting> {
        if self.paused {
            return None;
        }
        let process = self.process.as_ref()?;
        Some(Greeting { introduction: process.formation.introduction(), runs: self.data.runs.clone() })
    }

    /// Returns whether a peer has not told this process its news.
    pub fn has_news_from(&self, peer: NodeId, greeting: &Greeting) -> bool {
        let process = self.process.as_ref();
        process.is_some_and(|process| process.admitted.get(&peer).is_none_or(|(news, _)| *news != greeting.news()))
    }

    /// Lets two processes exchange their greetings, and admit each other.
    ///
    /// # Errors
    /// If one of them refuses the other.
    pub fn meet(&mut self, other: &mut Self) -> Result<(), FormationError> {
        let Some(first) = self.greeting() else { return Ok(()) };
        let Some(second) = other.greeting() else { return Ok(()) };
        let about_first = other.greet(self.id, &first);
        let about_second = self.greet(other.id, &second);
        let about_first = about_first?;
        let about_second = about_second?;
        self.admitted_by(other.id, &second, about_first);
        other.admitted_by(self.id, &first, about_second);
        Ok(())
    }

    /// Handles the greeting of a peer. Returns what this node knows about the peer's data
    /// directory.
    ///
    /// # Errors
    /// If the peer is not admitted.
    fn greet(&mut self, peer: NodeId, greeting: &Greeting) -> Result<Testimony, FormationError> {
        let Some(process) = &mut self.process else { return Ok(Testimony::Unknown) };
        process.formation.hear(peer, &greeting.introduction)?;
        process.formation.connected(peer);
        let testimony = greeting.runs.compare(process.runs.get(&peer).map(|pulse| pulse.run));
        if testimony == Testimony::WentBack {
            process.formation.note_old_copy(peer);
        }
        self.keep_record();
        Ok(testimony)
    }

    /// Notes that a peer has admitted this process.
    fn admitted_by(&mut self, peer: NodeId, greeting: &Greeting, testimony: Testimony) {
        if let Some(process) = &mut self.process {
            process.admitted.insert(peer, (greeting.news(), testimony));
        }
    }

    /// Adopts a member map if the node runs and the map is newer. Returns whether it does. Other
    /// nodes learn the map from their peers.
    pub fn adopt(&mut self, map: &MemberMap) -> bool {
        if self.running.is_none() {
            return false;
        }
        let Some(process) = self.process.as_mut() else { return false };
        let is_new = process.formation.adopt(map);
        self.keep_record();
        is_new
    }

    fn keep_record(&mut self) {
        let Some(process) = &self.process else { return };
        self.data.record.clone_from(process.formation.record());
        if let (Some(running), Some(map)) = (&mut self.running, process.formation.map())
            && running.map.version < map.version
        {
            running.map = Arc::new(map.clone());
        }
    }

    /// Returns the last run of a peer that this node has on its disk, and the one in its memory.
    pub fn remembered(&self, peer: NodeId) -> (Option<Pulse>, Option<Pulse>) {
        (
            self.data.peers.get(&peer).copied(),
            self.process.as_ref().and_then(|process| process.runs.get(&peer).copied()),
        )
    }

    /// Notes the present run of a peer.
    pub(super) fn heard(&mut self, peer: NodeId, run: Option<Pulse>) {
        if let Some(process) = &mut self.process {
            process.contact = true;
            // Real reports need a connection, so none arrives from a process that has ended before.
            if process.admitted.contains_key(&peer) {
                process.runs.extend(run.map(|run| (peer, run)));
            }
        }
    }

    /// Writes the runs, as the server does once a second. Returns the present run of this node.
    pub(super) fn write_runs(&mut self) -> Option<Pulse> {
        let process = self.process.as_mut()?;
        if std::mem::take(&mut process.contact) {
            self.data.runs.count_second();
            self.data.contacts += 1;
        }
        self.data.peers.clone_from(&process.runs);
        self.data.runs.present().map(|run| Pulse { run, contacts: self.data.contacts })
    }
}
