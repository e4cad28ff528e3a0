//! Carries out the actions of the core.

use rove_core::node::{Action as Do, Event, LogRound};
use rove_core::raft::PeerMessage;
use rove_protocol::ids::PartitionId;
use rove_protocol::registry::ErrorCode;

use super::engine::{Outcome, Served};
use super::{Action, Context, DegradedDisk, FLUSH_US, Node, NodeEvent, Running, Writer, reason};
use crate::bugs::Bug;
use crate::faults::Fault;
use crate::journal::Record;

impl Node {
    /// Carries out actions until the core has none left.
    pub(super) fn carry_out(&mut self, context: &mut Context<'_>) -> Served {
        context.actions.extend(self.data.log.records.drain(..).map(Action::Record));
        while let Some(running) = &mut self.running {
            let Some(action) = running.core.poll_action() else { break };
            match action {
                Do::WriteLog(round) => self.write_log(round, context),
                Do::ReadLog { partition, entries } => {
                    let delay_us = context.rng.between(50, 20_000);
                    context.after(delay_us, NodeEvent::ReadLog(partition, entries));
                }
                Do::Fail { partition, reason } => return Err(format!("partition {partition}: {reason}").into()),
                action => running.carry_out(action, context)?,
            }
        }
        if self.data.log.begin() {
            let mut takes = context.plan.sync_us / 2 + context.rng.below(context.plan.sync_us + 1);
            if self.slow_disk {
                takes += context.rng.between(50, 400) * 1_000;
                context.fired.count(Fault::SlowDisk);
            }
            if let Some(DegradedDisk::SlowLog(delay_us)) = self.degraded_disk {
                takes += delay_us;
            }
            context.after(takes, NodeEvent::Written);
        }
        Ok(())
    }

    fn write_log(&mut self, mut round: LogRound, context: &Context<'_>) {
        let resets =
            round.persists.iter().find(|(_, persist)| persist.reset.is_some()).map(|(partition, _)| *partition);
        if context.bug == Some(Bug::InstallKeepsLog) {
            round.persists.iter_mut().for_each(|(_, persist)| persist.reset = None);
        }
        if let Some(running) = &mut self.running {
            running.snapshots.write_log(resets);
        }
        self.data.log.ask(round);
    }
}

impl Running {
    pub(super) fn notify_core(&mut self, event: Event) {
        self.core.handle(event, self.now);
    }

    /// Carries out an action that does not need the log.
    fn carry_out(&mut self, action: Do, context: &mut Context<'_>) -> Served {
        match action {
            Do::Apply { writer, round } => self.apply_later(writer, round, context),
            Do::Checkpoint => self.checkpoint_later(context),
            Do::Flush => {
                let delay_us = context.rng.below(FLUSH_US);
                context.after(delay_us, NodeEvent::Flushed);
            }
            Do::SendRaft { .. }
                if context.bug == Some(Bug::SlowStoreSilences) && self.writers.iter().any(Writer::is_full) => {}
            Do::SendRaft { to, messages } => {
                for (partition, _) in &messages { self.leaderships.sent(*partition); }
                let encode = |(partition, message): (PartitionId, PeerMessage)| {
                    message.encode().map(|message| (partition, message)).map_err(|error| error.to_string())
                };
                let mail = messages.into_iter().map(encode).collect::<Result<_, _>>()?;
                context.actions.push(Action::Raft(to, mail));
            }
            Do::SendForward { to, forward } => context.actions.push(Action::Forward(to, forward)),
            Do::SendForwardAck { to, ack } => context.actions.push(Action::Ack(to, ack)),
            Do::GiveUp { partition, envelopes } => {
                for envelope in envelopes {
                    let ticket = envelope.origin.ticket;
                    context.record(Record::GivenUp { node: self.id, partition, ticket });
                    self.answered(ticket, Outcome::Unknown, context)?;
                }
            }
            Do::ReadDone { id, current } => {
                return self.caught_up(id, current.then_some(()).ok_or(ErrorCode::Unavailable), context);
            }
            Do::HandOverDone { id, result } => {
                let fault = match id {
                    reason::TRANSFER => Some(Fault::Transfer),
                    reason::DRAIN => Some(Fault::Drain),
                    _ => None,
                };
                if let Some(fault) = fault
                    && result.is_ok()
                {
                    context.fired.count(fault);
                }
            }
            Do::LeaderChanged { partition, leader } => {
                if let Some(leader) = leader.filter(|leader| leader.node == self.id) {
                    context.record(Record::Leads { node: self.id, partition, term: leader.term });
                }
            }
            Do::Ready => self.has_caught_up = true,
            Do::SendThin { to, message } => return self.send_thin(to, message, context),
            Do::FetchChunk { partition } => Self::fetch_later(partition, context),
            Do::SendSnapshot { partition, to, is_thin } => self.capture_later(partition, to, is_thin, context),
            Do::StopSnapshot { partition, to } => self.stop_snapshot(partition, to),
            Do::SnapshotMessage { partition, to, message } => return self.offer(partition, to, message, context),
            Do::Staged { id, verdict } => self.handle_verdict(id, &verdict, context),
            // `Node::carry_out` handles these, because the node owns the disk of the log.
            Do::WriteLog(_) | Do::ReadLog { .. } | Do::Fail { .. }
            // Faults cause refused messages. The simulated edge reads the load from the core's
            // status.
            | Do::Refused { .. } | Do::MembershipStep { .. } | Do::Release { .. } | Do::Open { .. }
            // No simulated node is asked to stop.
            | Do::Stopped { .. } => {}
        }
        Ok(())
    }
}
