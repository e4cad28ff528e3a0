//! The kinds of faults, and how often each took effect.

use crate::kinds::{Counts, Set, kinds};

pub type Faults = Set<Fault>;
/// How often each fault took effect.
pub type Fired = Counts<Fault>;

kinds! {
    /// A kind of fault. Each can be switched off.
    Fault, "fault";
    /// Raft messages are lost.
    Loss = "loss",
    /// Messages take up to half a second longer.
    Delay = "delay",
    /// Raft messages overtake each other.
    Reorder = "reorder",
    /// Raft messages arrive twice, the second time late.
    Duplicate = "duplicate",
    /// Forwarded commands arrive again, much later.
    StaleForward = "stale-forward",
    /// A node is cut off from all others.
    Partition = "partition",
    /// A node does not receive the messages of another node.
    OneWay = "one-way",
    /// Two nodes cannot reach each other. The others can reach both.
    Bridge = "bridge",
    /// A connection between two nodes closes and loses its messages. The nodes connect again.
    LinkCut = "link-cut",
    /// A process is killed. All data that it wrote remains, synced or not.
    Kill = "kill",
    /// A machine loses power. Data that was not synced may be lost.
    PowerLoss = "power-loss",
    /// All machines lose power at the same moment.
    PowerLossAll = "power-loss-all",
    /// A power failure leaves a part of the last write on the disk.
    TornTail = "torn-tail",
    /// A sync fails, and the node stops at once.
    SyncFailure = "sync-failure",
    /// Data that was synced long ago is damaged. The node detects this at its next start.
    BitRot = "bit-rot",
    /// A process is suspended for a while.
    Pause = "pause",
    /// Writes to a disk take very long.
    SlowDisk = "slow-disk",
    /// A writer of a node's state takes very long for each round.
    SlowStore = "slow-store",
    /// The wall clock of a node jumps by up to a day, forward or back, for a moment or for good.
    /// All other clocks are right, but another one may make the same jump directly afterwards.
    Clock = "clock",
    /// An operator hands over leadership to another node.
    Transfer = "transfer",
    /// A client loses its connection, and the answers in flight.
    ClientCut = "client-cut",
    /// A node is away so long that it needs a snapshot: the logs of the others no longer have its
    /// next entry.
    Absence = "absence",
    /// The transfer of a snapshot is interrupted.
    SnapshotCut = "snapshot-cut",
    /// A snapshot takes so long that the entries after it are only on disk. Counted when they are
    /// read.
    SlowSnapshot = "slow-snapshot",
    /// A node crashes when the state of a snapshot is staged, but not current yet.
    CrashBeforeInstall = "crash-before-install",
    /// A node crashes when the state of a snapshot is current, but the log is not reset yet.
    CrashBeforeReset = "crash-before-reset",
    /// A node crashes just after the log was reset for a snapshot.
    CrashAfterReset = "crash-after-reset",
    /// A node loses its disk and returns empty, with new replica numbers. Counted when its replicas
    /// vote again.
    Replace = "replace",
    /// A node with an empty disk joins the cluster. Counted when all Raft groups have their new
    /// members.
    Add = "add",
    /// A node leaves a cluster of four or more, preferably one that does not trust its disk.
    /// Counted when no Raft group contains it.
    Remove = "remove",
    /// An account is suspended or restored, in all partitions. With this fault, membership changes
    /// go through the directory's log too.
    Gate = "gate",
    /// A node is drained for a while. Counted when it hands over a leadership.
    Drain = "drain",
    /// The state of a node is damaged, and its log is intact. Counted when the node needs a copy.
    LostState = "lost-state",
    /// A node cannot apply an entry, until it returns with a newer release.
    NewerEntry = "newer-entry",
    /// The store of a device goes back to an older copy, such as a backup of a phone. Posts of the
    /// old process may still be in flight.
    RestoredStore = "restored-store",
    /// The disk of a node goes back to an older copy, such as a snapshot of the machine. Counted
    /// when the node or its peers notice this.
    OldDisk = "old-disk",
    /// A crash leaves some of the changes of the state since its last flush: the stores also write
    /// by themselves.
    PartialFlush = "partial-flush",
    /// The Raft ticks of a node come up to twice as fast, or up to four times as slowly.
    Drift = "drift",
    /// The read pool of a node is full for a while. Counted when it refuses a read.
    FullReads = "full-reads",
    /// Other programs create and change further groups of the accounts, of which the devices learn
    /// only from their inboxes.
    SideGroups = "side-groups",
    /// A further user loads older pages, jumps, scrolls, reacts, edits and blocks. Side groups also
    /// get long messages, edits and reactions. Counted when the user sees a fetched page.
    Browsing = "browsing",
    /// The groups belong to a backend, whose check goes on and off. It fails, or answers at
    /// random, also for the repeats of one post. Counted when it refuses a post.
    Check = "check",
    /// The cluster has up to six nodes and four partitions, and spreads its history. Each of the
    /// following faults implies this one. Counted when a replica drops its history.
    Spread = "spread",
    /// An operator ends the spread, usually only for a while. Counted when a replica has filled.
    UndoSpread = "undo-spread",
    /// All votes of a node move away, and back before or after the groups have followed.
    MovedVotes = "moved-votes",
    /// Half of the results and chunks for a node are lost for a while.
    CutResults = "cut-results",
    /// Nodes keep only few results. Counted when one lacks a result that is asked for.
    ForgottenResults = "forgotten-results",
    /// The leader of a partition with thin replicas is killed, is suspended, or applies slowly.
    LostSource = "lost-source",
    /// The voters of a partition are cut off from all other nodes.
    NoVoters = "no-voters",
    /// Questions and answers about whole voters take seconds. Leaders also send snapshots without
    /// history to replicas that have it.
    LateReports = "late-reports",
    /// A node crashes just before or after it drops a history.
    CrashInThinning = "crash-in-thinning",
    /// A node crashes just before or after it begins to fill, or writes a chunk.
    CrashInFilling = "crash-in-filling",
    /// A program edits and deletes messages in all partitions, and lets them expire. Counted when a
    /// text is erased in a replica that fills.
    Deletions = "deletions",
    /// The nodes are in different regions, with round trips of up to 300 ms.
    Distance = "distance",
    /// Before the faults heal, a majority is made healthy, and the faults of all other nodes last.
    /// The healthy nodes must serve meanwhile.
    Lasting = "lasting",
    /// With `lasting`: one voter has a slow log, and every majority needs it, because another voter
    /// is dead or the other two cannot reach each other. All running nodes must serve, slowly.
    NeededDisk = "needed-disk",
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_parse_back_and_a_minus_removes_from_all() {
        assert_eq!(Faults::parse("all"), Ok(Faults::all()));
        assert_eq!(Faults::parse("none"), Ok(Faults::NONE));
        assert_eq!(Faults::parse("loss,kill").unwrap().to_string(), "loss,kill");
        assert_eq!(Faults::parse("-loss"), Ok(Faults::all().without(Fault::Loss)));
        assert!(Faults::parse("flood").unwrap_err().contains("flood"));
    }

    #[test]
    fn a_fault_that_never_took_effect_is_missing() {
        let mut fired = Fired::default();
        fired.count(Fault::Loss);
        assert_eq!(fired.missing(Faults::NONE.with(Fault::Loss).with(Fault::Kill)), [Fault::Kill]);
    }
}
