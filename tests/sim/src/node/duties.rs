//! Decides which node leads. The nodes exchange reports, and carry out the decisions of
//! [`rove_core::cluster::duties`].

use std::collections::{BTreeMap, BTreeSet};

use rove_core::cluster::duties::{Degradation, Duties, Indices, View};
use rove_core::cluster::health::{Activity, Health, LinkSample, Monitor, Part};
use rove_core::cluster::readiness::Facts;
use rove_core::cluster::steady_clock::Others;
use rove_core::node::Event;
use rove_core::raft::{Group, Membership, node_of};
use rove_protocol::ids::{NodeId, PartitionId};

use super::{Action, Clocks, Context, Node, NodeEvent, Pulse, Running, reason};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::journal::Record;

/// How often a node sends its report and checks its leaderships.
const LOOK_US: u64 = 250_000;

/// How often the server asks for a report. The health in the reports is renewed only that often.
const ASK_EVERY_US: u64 = 1_000_000;

/// The age at which a report is ignored.
const STALE_US: u64 = 3_000_000;

/// The longest time that a report may take if its clocks count, as in the server.
const PROMPT_US: u64 = 1_000_000;

/// The report of a node about itself.
#[derive(Debug, Clone)]
pub struct Report {
    /// The node is able to lead, is not draining, and its clock is right as far as it knows.
    may_lead: bool,
    health: Health,
    /// When the node read its clocks.
    at_us: u64,
    wall_ms: u64,
    /// The time with which the node timestamps entries.
    time_ms: Option<u64>,
    /// The applied index of each partition in which the node votes.
    applied: BTreeMap<PartitionId, u64>,
    /// The replicas that apply entries.
    replicas: BTreeMap<PartitionId, Indices>,
    /// The present run of the node.
    pub(super) run: Option<Pulse>,
}

/// The clocks of a node, and when it has read them, as far as this node knows.
struct Reading {
    at_us: u64,
    wall_ms: u64,
    time_ms: Option<u64>,
}

pub(super) struct Watch {
    duties: Duties,
    monitor: Monitor,
    /// The health that the node reports, and when it was measured.
    reported: (Health, u64),
    degradation: Option<Degradation>,
    may_lead: bool,
    /// The last report of each node, with its arrival time.
    reports: BTreeMap<NodeId, (u64, Report)>,
    /// The clocks of the other nodes.
    clocks: BTreeMap<NodeId, Reading>,
}

impl Watch {
    pub(super) fn new(me: NodeId, now_us: u64) -> Self {
        Self {
            duties: Duties::new(me, now_us / 1_000),
            monitor: Monitor::default(),
            reported: Default::default(),
            degradation: None,
            may_lead: true,
            reports: BTreeMap::new(),
            clocks: BTreeMap::new(),
        }
    }

    pub(super) fn receive(&mut self, from: NodeId, report: Report, now_us: u64) {
        // The server knows how long its request and the answer took together.
        let took_us = now_us - report.at_us;
        if took_us < PROMPT_US {
            let at_us = now_us - took_us / 2;
            let wall_ms = report.wall_ms;
            let time_ms = report.time_ms;
            self.clocks.insert(from, Reading { at_us, wall_ms, time_ms });
        }
        self.reports.insert(from, (now_us, report));
    }
}

impl Running {
    fn report(&self, clocks: Clocks, draining: bool, run: Option<Pulse>, now_us: u64) -> Report {
        let voters = self.core.statuses().filter(|(_, status)| status.replica.membership == Membership::Voter);
        let applying = self.core.statuses().filter(|(_, status)| !status.restoring && !status.halted);
        let replicas = applying.map(|(partition, status)| {
            (partition, Indices { committed: status.replica.committed, applied: status.replica.applied })
        });
        Report {
            may_lead: self.watch.may_lead
                && !draining
                && self.stalled().is_empty()
                && self.readiness().is_able_to_lead(),
            health: self.watch.reported.0.clone(),
            at_us: now_us,
            wall_ms: clocks.wall_ms(now_us),
            time_ms: self.now.time_ms,
            applied: voters.map(|(partition, status)| (partition, status.replica.applied)).collect(),
            replicas: replicas.collect(),
            run,
        }
    }

    pub(super) fn readiness(&self) -> Facts {
        Facts {
            is_restoring: self.is_restoring(),
            is_disk_low: false,
            has_started: self.has_caught_up,
            degradation: self.watch.degradation,
            reaches_leaders: self.core.statuses().all(|(_, status)| status.open),
            is_halted: !self.halted.is_empty(),
        }
    }

    /// Measures the health of this node.
    fn measure(&mut self, context: &Context<'_>) -> Health {
        let mut vitals = self.core.vitals();
        let is_busy = self.waiting.hanging_reads > 0;
        vitals.activities.push(Activity { part: Part::Reads, finished: self.waiting.finished_reads, is_busy });
        if context.bug == Some(Bug::LogNotWatched) {
            vitals.activities.retain(|activity| activity.part != Part::Log);
        }
        let sample = |node| match context.network {
            Some(network) => network.sample(self.id, node, context.now_us),
            None => Some(LinkSample::default()),
        };
        let others = self.map.all_present().map(|(node, _)| node).filter(|node| *node != self.id);
        let samples = others.map(|node| (node, sample(node))).collect();
        let health = self.watch.monitor.look(&vitals, &samples, context.now_us / 1_000);
        if context.now_us >= self.watch.reported.1 + ASK_EVERY_US {
            self.watch.reported = (health.clone(), context.now_us);
        }
        if context.bug == Some(Bug::LinksNotReported) {
            self.watch.reported.0.links.clear();
        }
        health
    }

    /// Returns whether the node waits for a copy of some state. It then serves no clients.
    pub(super) fn is_restoring(&self) -> bool {
        self.core.statuses().any(|(_, status)| status.restoring)
    }

    /// Returns the partitions whose writer makes no progress.
    fn stalled(&self) -> BTreeSet<PartitionId> {
        self.core.statuses().filter(|(_, status)| status.stalled).map(|(partition, _)| partition).collect()
    }

    /// Compares the clocks of the other nodes with the wall clock of this one. `nodes` is the
    /// number of nodes in the cluster.
    fn clocks(&self, wall_ms: u64, nodes: usize, now_us: u64) -> Others {
        let ahead = |there_ms: u64, at_us: u64| {
            let there_ms = there_ms + (now_us - at_us) / 1_000;
            i64::try_from(there_ms).unwrap_or(0) - i64::try_from(wall_ms).unwrap_or(0)
        };
        let recent = || self.watch.clocks.values().filter(|reading| now_us < reading.at_us + STALE_US);
        Others {
            nodes,
            ahead_ms: recent().map(|reading| ahead(reading.wall_ms, reading.at_us)).collect(),
            time_ahead_ms: recent().filter_map(|reading| Some(ahead(reading.time_ms?, reading.at_us))).max(),
        }
    }

    /// Returns the cluster as this node sees it.
    fn view(&self, own: &Report, health: Health, others: &Others, draining: bool, now_us: u64) -> View {
        let last: BTreeMap<_, _> =
            self.core.statuses().map(|(partition, status)| (partition, status.replica)).collect();
        let lacks = |(node, report): (NodeId, &Report)| {
            let lacks = |(partition, applied): (&PartitionId, &u64)| {
                (*partition, last.get(partition).map_or(u64::MAX, |own| own.last.saturating_sub(*applied)))
            };
            (node, report.applied.iter().map(lacks).collect())
        };
        let recent = || self.watch.reports.iter().filter(|(_, (at_us, _))| now_us < at_us + STALE_US);
        let reports = recent().map(|(node, (_, report))| (*node, report));
        let healths = reports.clone().map(|(node, report)| (node, report.health.clone()));
        let all = reports.chain([(self.id, own)]);
        let voters = |group: Group| group.voters.into_iter().map(node_of).collect();
        View {
            voters: self.core.groups().map(|(partition, group)| (partition, voters(group))).collect(),
            health: healths.chain([(self.id, health)]).collect(),
            has_started: self.has_caught_up,
            leaders: last.iter().map(|(partition, own)| (*partition, own.leader.map(node_of))).collect(),
            replicas: all.clone().map(|(node, report)| (node, report.replicas.clone())).collect(),
            heirs: all.filter(|(_, report)| report.may_lead).map(lacks).collect(),
            stalled: self.stalled(),
            leaving: draining,
            others_ahead_ms: others.ahead_ms.clone(),
            ..View::default()
        }
    }
}

impl Node {
    /// Sends a report to the other nodes, and hands over the leaderships that this node should not
    /// have.
    pub(super) fn look(&mut self, context: &mut Context<'_>) {
        let run = self.write_runs();
        let Some(running) = &mut self.running else { return };
        self.state_lost &= running.is_restoring();
        let now_us = context.now_us;
        let nodes = running.map.all_present().count();
        let wall_ms = self.clocks.wall_ms(now_us);
        let mut clocks = running.clocks(wall_ms, nodes, now_us);
        let knew = running.steady.known_ms(running.now.clock).is_some();
        if knew && context.bug == Some(Bug::TwoJumpsBelieved) {
            // As if another node had the time of the majority already.
            let mut all = [clocks.ahead_ms.as_slice(), &[0]].concat();
            all.sort_unstable();
            clocks.time_ahead_ms = Some(all[all.len() / 2]);
        }
        running.steady.look(wall_ms, running.now.clock, &clocks);
        let knows = running.steady.known_ms(running.now.clock).is_some();
        let all = clocks.time_ahead_ms.is_some() || clocks.ahead_ms.len() + 1 >= nodes;
        let wrong = clocks.ahead_ms.iter().chain([&0]).filter(|other| self.clocks.shows_wrong(**other)).count();
        if knows && !knew && wrong > usize::from(all) {
            context.record(Record::ClocksUnclear { node: self.id });
        }
        let health = running.measure(context);
        let own = running.report(self.clocks, self.draining, run, now_us);
        let others = running.map.all_present().map(|(node, _)| node).filter(|node| *node != self.id);
        context.actions.extend(others.map(|node| Action::Report(node, own.clone())));
        let mut view = running.view(&own, health, &clocks, self.draining, now_us);
        if context.bug == Some(Bug::LogNotWatched) {
            view.replicas.clear();
        }
        // Other runs keep their timeouts, so that their short faults cause many elections.
        let has_delays = [Fault::Lasting, Fault::Distance].into_iter().any(|fault| context.plan.faults.has(fault));
        if has_delays && context.bug != Some(Bug::FixedTimeouts) {
            let mut delays = running.watch.monitor.delays(&view.health[&self.id], &view.health);
            if context.bug == Some(Bug::OtherDisksIgnored) {
                delays.other_syncs.clear();
            }
            running.notify_core(Event::Delays(delays));
        }
        let decision = running.watch.duties.decide(&view, now_us / 1_000);
        running.watch.may_lead = !decision.clock.far;
        running.watch.degradation = decision.degradation;
        decision.resign.into_iter().for_each(|partition| running.notify_core(Event::Resign(partition)));
        for one in decision.hand_over {
            let id = if self.draining { reason::DRAIN } else { reason::DUTY };
            running.notify_core(Event::HandOver { partition: one.partition, to: one.heirs[0], id });
        }
        context.after(LOOK_US, NodeEvent::Look);
    }
}
