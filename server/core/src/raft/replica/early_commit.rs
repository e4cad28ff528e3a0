//! Lets a distant follower commit without the leader's word (decision "Followers commit early").
//!
//! Among three voters, the disks of the leader and of one follower are a majority. So:
//!
//! 1. The leader *announces* how far it has synced its log, in a heartbeat's `log_term`. Raft does
//!    not use that field there, and older releases ignore it.
//! 2. A follower commits an entry of the leader's term that both have synced.
//! 3. The follower may now acknowledge a post that the leader does not count as committed yet. So
//!    the leader answers a read only when its commit index covers what it had announced.

use raft::eraftpb::{Message, MessageType};

use super::Replica;
use crate::raft::message::PeerMessage;
use crate::raft::outputs::Outputs;

/// The most voters of which two are a majority.
const MOST_VOTERS: usize = 3;

/// The announcements of one term.
#[derive(Debug, Default)]
pub(super) struct EarlyCommit {
    term: u64,
    /// The highest index that this replica has announced as the leader.
    announced: u64,
    /// The highest index that another replica has announced. A former leader's own announcement
    /// must not count: it is about the same disk.
    heard: u64,
    /// The leader's answers that wait for its commit index: for followers, and for itself.
    responses: Vec<PeerMessage>,
    reads: Vec<(u64, u64)>,
    /// True if this replica was the leader when it last produced outputs, even in an earlier term.
    has_led: bool,
}

impl EarlyCommit {
    pub(super) fn waiting_reads(&self) -> usize {
        self.responses.len() + self.reads.len()
    }

    pub(super) fn announced_in(&self, term: u64) -> u64 {
        if self.term == term { self.announced } else { 0 }
    }

    /// Forgets the state of an earlier term. Its reads count as lost, and are repeated.
    fn in_term(&mut self, term: u64) -> &mut Self {
        if self.term != term {
            *self = Self { term, has_led: self.has_led, ..Self::default() };
        }
        self
    }
}

impl Replica {
    /// Sets whether this replica announces its syncs while it leads. On a LAN, the further packets
    /// would cost more time than they save.
    pub fn set_distant(&mut self, is_distant: bool) {
        self.is_distant = is_distant;
    }

    /// Returns the heartbeats that announce a new sync of this leader.
    pub(super) fn announce_sync(&mut self) -> Vec<PeerMessage> {
        let raft = &self.raw.raft;
        let members = &self.members.state;
        let are_members_settled = members.voters_outgoing.is_empty() && !raft.has_pending_conf();
        if !self.is_distant || !self.leads() || !are_members_settled || members.voters.len() > MOST_VOTERS {
            return Vec::new();
        }
        let log = &raft.raft_log;
        let early = self.early_commit.in_term(raft.term);
        if log.persisted <= early.announced.max(log.committed) {
            return Vec::new();
        }
        early.announced = log.persisted;
        let followers = members.voters.iter().filter(|voter| **voter != raft.id);
        let heartbeat = |to: &u64| {
            let commit = raft.prs().get(*to).map_or(0, |progress| progress.matched.min(log.committed));
            let mut heartbeat = Message {
                from: raft.id,
                to: *to,
                term: raft.term,
                commit,
                log_term: log.persisted,
                ..Message::default()
            };
            heartbeat.set_msg_type(MessageType::MsgHeartbeat);
            PeerMessage(heartbeat)
        };
        followers.map(heartbeat).collect()
    }

    /// Notes the announcement in a heartbeat of the present or a later term.
    pub(super) fn hear_sync(&mut self, heartbeat: &mut Message) {
        let early = self.early_commit.in_term(heartbeat.term);
        early.heard = early.heard.max(std::mem::take(&mut heartbeat.log_term));
    }

    /// Commits what this follower and its leader have both synced.
    pub(super) fn commit_early(&mut self) {
        if self.early_commit.term == self.raw.raft.term && self.installing.is_none() {
            let log = &mut self.raw.raft.raft_log;
            // Does nothing unless the entry is of this term. Only then is it the leader's entry.
            log.maybe_commit(self.early_commit.heard.min(log.persisted), self.early_commit.term);
        }
    }

    /// Lets the read that Raft has just queued wait for all announced entries.
    pub(super) fn cover_announced(&mut self) {
        let announced = self.early_commit.announced_in(self.raw.raft.term);
        let reads = &mut self.raw.raft.read_only;
        if let Some(read) = reads.read_index_queue.back().and_then(|last| reads.pending_read_index.get_mut(last)) {
            read.index = read.index.max(announced);
        }
    }

    /// Keeps the answers to reads until their index is committed. Raft's followers take the index of
    /// an answer for committed.
    pub(super) fn hold_reads(&mut self, outputs: &mut Outputs) {
        let leads = self.leads();
        let committed = self.raw.raft.raft_log.committed;
        let early = self.early_commit.in_term(self.raw.raft.term);
        let is_early = |PeerMessage(message): &PeerMessage| {
            message.get_msg_type() == MessageType::MsgReadIndexResp && message.index > committed
        };
        early.responses.extend(outputs.messages.extract_if(.., |message| is_early(message)));
        if std::mem::replace(&mut early.has_led, leads) || leads {
            early.reads.extend(outputs.reads.extract_if(.., |(_, index)| *index > committed));
        }
        if !leads {
            // Another leader may replace the entries.
            early.responses.clear();
            early.reads.clear();
        }
        outputs.messages.extend(early.responses.extract_if(.., |message| !is_early(message)));
        outputs.reads.extend(early.reads.extract_if(.., |(_, index)| *index <= committed));
    }
}
