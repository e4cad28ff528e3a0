//! The replica: drives `RawNode` of the `raft` crate with asynchronous writes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use raft::eraftpb::{ConfState, Entry, EntryType, Message, MessageType};
use raft::{RawNode, StateRole, Storage as _};
use slog::Logger;

use super::config::{GroupMember, ReplicaConfig};
use super::error::{MessageError, ProposeError, ReplicaError, StepError};
use super::memory_log::{MemoryLog, Recovered, Truncated, Truncation};
use super::message::PeerMessage;
use super::outputs::{Committed, Outputs, Persist, ReplicaRole, ReplicaStatus};

mod absent;
mod early_commit;
mod leadership;
pub(super) mod members;
mod paused;
pub(super) mod reads;
mod receivers;
mod snapshots;
mod thin;
mod timer;

use early_commit::EarlyCommit;
use members::Members;
use paused::Paused;
use timer::ElectionTimer;

/// The most writes that may wait for the disk, and the most bytes of their entries. Above either,
/// the replica takes no new entries. A follower gets them again later.
const MAX_UNWRITTEN: usize = 1_024;
const MAX_UNWRITTEN_BYTES: usize = 64 * 1024 * 1024;

/// The number of waiting writes at which the replica also stops answering. Each heartbeat adds one,
/// so a disk reaches this when it has hung for five minutes.
const DEAF_FROM: usize = 4 * MAX_UNWRITTEN;

/// A write that was handed out. It stays in the queue until it and all earlier writes are
/// persisted.
struct Outstanding {
    ticket: u64,
    waits: bool,
    /// The size of its entries.
    bytes: usize,
    /// The index of the membership that is stored with it.
    members: Option<u64>,
    /// The new start of the log, if the write resets the log.
    reset: Option<Truncated>,
    /// Whether the write contains a new term or vote.
    votes: bool,
    /// Messages that may be sent only after the write.
    messages: Vec<Message>,
}

/// One replica of one partition. See the [module](super).
pub struct Replica {
    config: ReplicaConfig,
    pub(super) raw: RawNode<MemoryLog>,
    outstanding: VecDeque<Outstanding>,
    unwritten_bytes: usize,
    sendable: Vec<PeerMessage>,
    /// The last index in [`Outputs::committed`] so far.
    handed_out: u64,
    /// The last index reported as applied. For Raft, all entries that are only on disk count as
    /// applied, so Raft's own index can be higher.
    applied: u64,
    /// The last index whose effects are known to be durable in the state.
    durable: u64,
    members: Members,
    /// The last index of a snapshot that is being installed. The entries between the applied index
    /// and this one do not exist, so Raft must not look for them.
    installing: Option<u64>,
    /// Set while this replica applies nothing.
    paused: Option<Paused>,
    /// Ticks without a leader while `paused` is set.
    leaderless_ticks: usize,
    /// Whether the state lacks the history, and whether a snapshot for it may. See [`thin`].
    is_thin: bool,
    is_spread: bool,
    may_drop: bool,
    /// The members whose last response has said that they lack the history, or may drop it.
    thin_members: BTreeMap<GroupMember, u64>,
    /// Committed entries to hand out next: after a copy of the state, or of the history.
    withheld: Vec<Committed>,
    /// The followers that ask this leader for a copy of its state.
    copies: BTreeSet<GroupMember>,
    /// The tick at which each follower has accepted its last copy.
    copied: BTreeMap<GroupMember, u64>,
    /// The replicas that were sent a snapshot and have not caught up yet, with its last entry. The
    /// log on disk keeps the entries after it.
    receivers: BTreeMap<GroupMember, u64>,
    /// The last entry that all members have, as far as a leader has said. See [`absent`].
    all_have: Option<u64>,
    /// Where the log in memory began at the start.
    loaded_after: u64,
    /// The first entry that is being read from the log on disk, for a follower.
    fetching: Option<u64>,
    /// Whether the log on disk must be reset before anything else is written.
    restarted: bool,
    /// Whether the commit index has risen since the hard state was written last.
    commit_unsaved: bool,
    /// The term and the vote in the last write that contains a hard state.
    vote: (u64, GroupMember),
    /// See [`ReplicaStatus::elections`].
    elections: u64,
    ticks: u64,
    timer: ElectionTimer,
    is_distant: bool,
    early_commit: EarlyCommit,
    /// The tick at which each member of the group was last heard.
    heard: BTreeMap<GroupMember, u64>,
}

impl Replica {
    /// Creates a replica from the data found on disk, or a new one from [`Recovered::default`].
    ///
    /// # Errors
    /// Returns the reason if the replica must be quarantined.
    pub fn recover(config: ReplicaConfig, mut recovered: Recovered, logger: &Logger) -> Result<Self, ReplicaError> {
        let restarted = recovered.restart_if_installed();
        recovered.check()?;
        let founding = recovered.conf_state == ConfState::default();
        if founding {
            recovered.conf_state.voters.clone_from(&config.voters);
            if !config.voters.is_empty() && !config.voters.contains(&config.id) {
                return Err(ReplicaError::NotMember { id: config.id, members: config.voters });
            }
        }
        let members = Members {
            state: recovered.conf_state.clone(),
            index: recovered.conf_index,
            saved: recovered.conf_index,
            // A new group stores the configured members. Later configurations do not change it.
            unsaved: (founding && !config.voters.is_empty()) || restarted,
        };
        if !members.state.voters.is_empty() {
            members::check(&members.state)
                .map_err(|reason| ReplicaError::Members { index: members.index, reason: reason.to_owned() })?;
        }
        let paused = recovered.lost_state(config.id)?.then_some(Paused::Restoring);
        let changes = recovered.changes_not_stored();
        let applied = recovered.applied;
        let vote = (recovered.hard_state.term, recovered.hard_state.vote);
        let raft = config.raft(applied);
        raft.validate().map_err(|error| ReplicaError::Config(error.to_string()))?;
        let raw = RawNode::new(&raft, MemoryLog::new(recovered), logger)
            .map_err(|error| ReplicaError::Raft(error.to_string()))?;
        let mut replica = Self {
            all_have: Some(raw.store().truncated().index),
            loaded_after: raw.store().memory_begins().index,
            config,
            raw,
            outstanding: VecDeque::new(),
            unwritten_bytes: 0,
            sendable: Vec::new(),
            handed_out: applied,
            applied,
            durable: 0,
            members,
            installing: None,
            paused,
            leaderless_ticks: 0,
            is_thin: false,
            is_spread: false,
            may_drop: false,
            thin_members: BTreeMap::new(),
            withheld: Vec::new(),
            copies: BTreeSet::new(),
            copied: BTreeMap::new(),
            receivers: BTreeMap::new(),
            fetching: None,
            restarted,
            commit_unsaved: false,
            vote,
            elections: 0,
            ticks: 0,
            timer: ElectionTimer::default(),
            is_distant: false,
            early_commit: EarlyCommit::default(),
            heard: BTreeMap::new(),
        };
        changes.iter().try_for_each(|change| replica.apply_members(change))?;
        Ok(replica)
    }

    pub fn config(&self) -> &ReplicaConfig {
        &self.config
    }

    pub fn tick(&mut self) {
        self.ticks += 1;
        self.note_progress();
        // Not even an election may start: Raft would look for entries that do not exist yet.
        if self.installing.is_some() {
            return;
        }
        if self.outstanding.len() >= DEAF_FROM {
            if self.leader().is_some() {
                self.forget_leader();
            }
            return;
        }
        let counts = self.tick_counts();
        if self.paused.is_some() {
            self.tick_paused(counts);
        }
        if counts {
            self.raw.tick();
            self.forget_silent_leader();
        } else {
            self.tick_heartbeats();
        }
    }

    /// Returns whether so much waits for the disk that the replica takes no new entries.
    fn is_backlogged(&self) -> bool {
        self.outstanding.len() >= MAX_UNWRITTEN || self.unwritten_bytes >= MAX_UNWRITTEN_BYTES
    }

    /// Appends `data` to the log, if this replica leads. When the entry is committed,
    /// [`Outputs::committed`] contains it.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn propose(&mut self, data: Vec<u8>) -> Result<(), ProposeError> {
        // On a follower, Raft would forward the proposal, and could lose it without an error.
        if !self.leads() {
            return Err(ProposeError::NotLeader { leader: self.leader() });
        }
        if self.is_backlogged() {
            return Err(ProposeError::Busy);
        }
        self.raw.propose(Vec::new(), data).map_err(|_| ProposeError::Busy)
    }

    /// Handles a message from a peer.
    ///
    /// # Errors
    /// [`StepError::Message`] if the message is invalid; it was dropped. [`StepError::Quarantine`]
    /// if this replica cannot be trusted any more.
    pub fn step(&mut self, message: PeerMessage) -> Result<(), StepError> {
        message.check(self.config.id)?;
        if self.outstanding.len() >= DEAF_FROM || (message.carries_entries() && self.is_backlogged()) {
            return Ok(());
        }
        let mut message = message.0;
        let last = self.raw.raft.raft_log.last_index();
        let current = message.term >= self.raw.raft.term;
        if current && self.raw.raft.prs().get(message.from).is_some() {
            self.heard.insert(message.from, self.ticks);
            self.hear_thin(&mut message);
        }
        match message.get_msg_type() {
            // A leader reports as committed only entries that the follower has acknowledged.
            MessageType::MsgHeartbeat if current && message.commit > last => {
                return Err(ReplicaError::LogLost { last, needed: message.commit }.into());
            }
            MessageType::MsgHeartbeat if current => {
                self.hear_need(&mut message);
                self.hear_sync(&mut message);
            }
            // Raft would look for a match below the commit index. No correct leader causes that.
            MessageType::MsgAppend if current && self.contradicts(&message) => {
                return Err(ReplicaError::Contradicted { index: message.index }.into());
            }
            MessageType::MsgAppend if self.asks_for_snapshot(&message) => return Ok(()),
            MessageType::MsgTimeoutNow if !self.may_lead() => return Ok(()),
            MessageType::MsgHeartbeatResponse if current => self.note_request(&mut message),
            MessageType::MsgReadIndex if !self.admits_read(&message)? => return Ok(()),
            MessageType::MsgReadIndex if self.answers_read(&mut message) => return Ok(()),
            MessageType::MsgAppendResponse if current && !message.reject && message.index > last => {
                return Err(MessageError::Acknowledges { index: message.index, last }.into());
            }
            MessageType::MsgAppendResponse if current => self.limit_in_flight(&message),
            _ => {}
        }
        // An election begins when the pre-vote is won. A handover has no pre-vote.
        let asked = self.raw.raft.state == StateRole::PreCandidate;
        let is_read = message.get_msg_type() == MessageType::MsgReadIndex;
        let stepped = self.raw.step(message);
        if is_read {
            self.cover_announced();
        }
        self.elections += u64::from(asked && self.raw.raft.state == StateRole::Candidate);
        match stepped {
            Ok(()) | Err(raft::Error::ProposalDropped) => Ok(()),
            Err(raft::Error::StepPeerNotFound) => Err(MessageError::UnknownPeer.into()),
            Err(raft::Error::StepLocalMsg) => Err(MessageError::Kind.into()),
            Err(error) => Err(ReplicaError::Raft(error.to_string()).into()),
        }
    }

    /// Returns whether the entry before an append is at or above the commit index, but of a lower
    /// term than the last committed entry.
    fn contradicts(&self, append: &Message) -> bool {
        let log = &self.raw.raft.raft_log;
        append.index >= log.committed && log.term(log.committed).is_ok_and(|term| append.log_term < term)
    }

    /// Returns the work to do now. Call it until it returns `None`.
    ///
    /// # Errors
    /// Returns the reason if the replica must be quarantined.
    pub fn outputs(&mut self) -> Result<Option<Outputs>, ReplicaError> {
        self.commit_early();
        let mut outputs = Outputs {
            messages: std::mem::take(&mut self.sendable),
            committed: self.replay(),
            copy: self.take_copy(),
            ..Outputs::default()
        };
        if std::mem::take(&mut self.restarted) {
            outputs.persist = Some(self.reset_log());
        } else if self.raw.has_ready() {
            self.take_ready(&mut outputs)?;
        }
        let wanted = self.raw.store().take_wanted();
        if self.leads() {
            outputs.snapshots_wanted = wanted;
        }
        outputs.fetch = self.next_fetch();
        outputs.messages.append(&mut self.announce_sync());
        self.hold_reads(&mut outputs);
        for PeerMessage(message) in &mut outputs.messages {
            self.ask_for_copy(message);
            self.announce_need(message);
            self.announce_thin(message);
            self.announce_term(message);
        }
        Ok((outputs != Outputs::default()).then_some(outputs))
    }

    /// Adds the contents of one `Ready` of the `raft` crate to `outputs`.
    fn take_ready(&mut self, outputs: &mut Outputs) -> Result<(), ReplicaError> {
        let mut ready = self.raw.ready();
        let mut persist = Persist {
            ticket: ready.number(),
            hard_state: ready.hs().cloned(),
            entries: ready.take_entries(),
            must_sync: ready.must_sync(),
            ..Persist::default()
        };
        let before = self.members.index;
        outputs.install = self.take_install(&ready);
        if let Some(install) = &outputs.install {
            persist.reset = Some(Truncated { index: install.index, term: install.term });
            persist.hard_state.get_or_insert_with(|| self.raw.raft.hard_state());
        }
        outputs.messages.extend(ready.take_messages().into_iter().map(PeerMessage));
        outputs.reads = self.answered_reads(ready.take_read_states());
        let committed = ready.take_committed_entries();
        let mut messages = ready.take_persisted_messages();
        // Raft reads the entries from this log as soon as the `Ready` is advanced.
        self.raw.mut_store().append(&persist.entries)?;
        self.raw.advance_append_async(ready);
        // Only now, because this may change the membership that Raft uses.
        let committed = self.hand_out(committed)?;
        if self.paused.is_none() {
            outputs.committed.extend(committed);
        }
        self.members.note(&mut persist, self.members.index != before);
        self.defer_commit(&mut persist);
        let votes = self.votes(&persist);
        // A heartbeat response promises only the term, and a read request nothing. So they do not
        // wait for entries: otherwise a slow sync would silence this follower.
        if !votes && !self.outstanding.iter().any(|waiting| waiting.votes) {
            let at_once = messages.extract_if(.., |message| {
                matches!(message.get_msg_type(), MessageType::MsgHeartbeatResponse | MessageType::MsgReadIndex)
            });
            outputs.messages.extend(at_once.map(PeerMessage));
        }
        self.await_persist(&persist, votes, messages);
        if persist.hard_state.is_some() || !persist.entries.is_empty() || persist.conf_state.is_some() {
            outputs.persist = Some(persist);
        }
        self.settle();
        outputs.messages.append(&mut self.sendable);
        Ok(())
    }

    /// Postpones a write that contains only a new commit index: the next other write includes it. A
    /// replica that restarts without it learns it again from the leader. Applied entries count as
    /// committed in any case.
    fn defer_commit(&mut self, persist: &mut Persist) {
        if persist.must_sync || persist.reset.is_some() {
            if std::mem::take(&mut self.commit_unsaved) {
                persist.hard_state.get_or_insert_with(|| self.raw.raft.hard_state());
            }
        } else if persist.hard_state.take().is_some() {
            self.commit_unsaved = true;
        }
    }

    /// Returns the write that resets the log on disk, after a crash in the middle of a snapshot
    /// install. The log in memory already begins after the snapshot.
    fn reset_log(&mut self) -> Persist {
        let mut persist = Persist {
            // Lower than Raft's own tickets, which begin with 1.
            ticket: 0,
            reset: Some(self.raw.store().truncated()),
            hard_state: Some(self.raw.raft.hard_state()),
            must_sync: true,
            ..Persist::default()
        };
        self.members.note(&mut persist, true);
        let votes = self.votes(&persist);
        self.await_persist(&persist, votes, Vec::new());
        persist
    }

    /// Returns whether a write contains a term or a vote that no earlier write contains.
    fn votes(&mut self, persist: &Persist) -> bool {
        let Some(hard_state) = &persist.hard_state else { return false };
        let vote = (hard_state.term, hard_state.vote);
        std::mem::replace(&mut self.vote, vote) != vote
    }

    fn await_persist(&mut self, persist: &Persist, votes: bool, messages: Vec<Message>) {
        let bytes = persist.entries.iter().map(|entry| entry.data.len()).sum();
        self.unwritten_bytes += bytes;
        self.outstanding.push_back(Outstanding {
            bytes,
            ticket: persist.ticket,
            waits: persist.must_sync,
            members: persist.conf_state.as_ref().map(|(_, index)| *index),
            reset: persist.reset,
            votes,
            messages,
        });
    }

    /// Reports that all writes up to `ticket` are done, and synced where [`Persist::must_sync`] is
    /// set.
    pub fn persisted(&mut self, ticket: u64) {
        self.outstanding
            .iter_mut()
            .take_while(|waiting| waiting.ticket <= ticket)
            .for_each(|waiting| waiting.waits = false);
        self.settle();
    }

    /// Reports that all entries up to `index` are applied.
    ///
    /// # Errors
    /// Returns an error if `index` was never handed out, or is lower than before.
    pub fn applied(&mut self, index: u64) -> Result<(), ReplicaError> {
        let before = self.applied;
        if index > self.handed_out {
            return Err(ReplicaError::AppliedTooFar { applied: index, handed_out: self.handed_out });
        }
        if index < before {
            return Err(ReplicaError::AppliedWentBack { applied: index, before });
        }
        let last = self.raw.raft.raft_log.last_index();
        self.advance_applied(index);
        if self.raw.raft.raft_log.last_index() > last {
            // Raft has appended the end of a joint configuration, but would send it only with the
            // next heartbeat.
            self.raw.raft.bcast_append();
        }
        Ok(())
    }

    fn advance_applied(&mut self, index: u64) {
        self.applied = index;
        if index > self.raw.raft.raft_log.applied {
            self.raw.advance_apply_to(index);
        }
    }

    /// Reports that the state is durable up to `index`: only peers may still need the log below.
    /// Returns the new start of the log if it can be truncated. Write and sync that before any
    /// entry is deleted.
    pub fn state_durable(&mut self, index: u64) -> Option<Truncation> {
        let mut up_to = index.min(self.applied);
        self.durable = self.durable.max(up_to);
        if self.raw.raft.prs().iter().len() > 1 {
            let config = &self.config;
            up_to = up_to.min(self.raw.store().truncation_index(config.keep_for_peers, config.keep_bytes_for_peers));
        }
        self.truncate(up_to)
    }

    /// Removes all entries up to `up_to` from memory, and from the disk if no replica needs them
    /// there.
    pub(super) fn truncate(&mut self, up_to: u64) -> Option<Truncation> {
        self.truncate_keeping(up_to, self.keep_after().into_iter().chain(self.kept_for_absent()).min())
    }

    fn truncate_keeping(&mut self, mut up_to: u64, keep_after: Option<u64>) -> Option<Truncation> {
        if self.members.index > self.members.saved {
            // After a restart, changes that are not in the stored membership are taken from the
            // log.
            up_to = up_to.min(self.members.saved);
        }
        let mut truncation = self.raw.mut_store().truncate(up_to, keep_after)?;
        // After a restart, the log must have all entries that the state on disk lacks. If the state
        // was lost, no other replica may have them.
        let begins = truncation.begins.index.min(self.durable.max(self.loaded_after).max(truncation.delete_to));
        truncation.begins = Truncated { index: begins, term: self.raw.store().term(begins).ok()? };
        Some(truncation)
    }

    /// Returns the number of entries in the log that are not committed.
    pub fn uncommitted(&self) -> u64 {
        let log = &self.raw.raft.raft_log;
        log.last_index().saturating_sub(log.committed)
    }

    /// Returns whether this replica leads and has committed an entry of its own term. Only then
    /// does it know every committed entry.
    pub fn leads_with_authority(&self) -> bool {
        self.role() == ReplicaRole::Leader && self.raw.raft.commit_to_current_term()
    }

    pub fn status(&self) -> ReplicaStatus {
        let log = &self.raw.raft.raft_log;
        let store = self.raw.store();
        ReplicaStatus {
            role: self.role(),
            membership: self.membership(),
            leader: self.leader(),
            term: self.raw.raft.term,
            elections: self.elections,
            last: log.last_index(),
            committed: log.committed,
            applied: if self.has_state() { self.applied } else { 0 },
            truncated: store.truncated(),
            log_entries: store.len(),
            log_bytes: store.bytes(),
            kept_bytes: self.kept_bytes(),
        }
    }

    fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    fn role(&self) -> ReplicaRole {
        match self.raw.raft.state {
            StateRole::Follower => ReplicaRole::Follower,
            StateRole::Candidate | StateRole::PreCandidate => ReplicaRole::Candidate,
            StateRole::Leader => ReplicaRole::Leader,
        }
    }

    fn leader(&self) -> Option<GroupMember> {
        Some(self.raw.raft.leader_id).filter(|id| *id != raft::INVALID_ID)
    }

    fn hand_out(&mut self, entries: Vec<Entry>) -> Result<Vec<Committed>, ReplicaError> {
        let mut committed = Vec::with_capacity(entries.len());
        for entry in entries {
            if entry.index != self.handed_out + 1 {
                return Err(ReplicaError::Gap { expected: self.handed_out + 1, found: entry.index });
            }
            match entry.get_entry_type() {
                EntryType::EntryNormal => {}
                EntryType::EntryConfChangeV2 => self.apply_members(&entry)?,
                EntryType::EntryConfChange => return Err(ReplicaError::UnknownEntry { index: entry.index }),
            }
            self.handed_out = entry.index;
            committed.push(Committed::of(&entry));
        }
        Ok(committed)
    }

    /// Reports finished writes to Raft, and releases the messages that waited for them, in order.
    fn settle(&mut self) {
        while self.outstanding.front().is_some_and(|waiting| !waiting.waits) {
            if let Some(done) = self.outstanding.pop_front() {
                self.raw.on_persist_ready(done.ticket);
                self.unwritten_bytes -= done.bytes;
                self.members.saved = done.members.unwrap_or(self.members.saved);
                done.reset.into_iter().for_each(|begins| self.installed(begins.index));
                self.sendable.extend(done.messages.into_iter().map(PeerMessage));
            }
        }
    }
}
