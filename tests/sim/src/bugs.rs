//! Bugs that are planted to test the checker: it must find all of them.

use crate::kinds::kinds;

kinds! {
    /// A bug. It is planted where the simulation calls the core; the core itself is unchanged.
    Bug, "bug";
    /// The log reports a write as synced before it is synced.
    AckBeforeSync = "ack-before-sync",
    /// A repeated post is appended again, as the writer's next post.
    DedupSkipped = "dedup-skipped",
    /// The row with a conversation's head is not written with its events, so a restart finds an old
    /// head.
    SeqReused = "seq-reused",
    /// One node applies the commands of each entry in reverse order.
    OrderSwapped = "order-swapped",
    /// Linearizable reads return the local state without asking the leader.
    StaleRead = "stale-read",
    /// A leader accepts commands that were forwarded to the leader of another term.
    ForwardOfAnotherTerm = "forward-of-another-term",
    /// Posts are acknowledged when a node accepts them, before they are in any log.
    AckWhenTaken = "ack-when-taken",
    /// The log keeps its old entries after the installation of a snapshot.
    InstallKeepsLog = "install-keeps-log",
    /// A node that has lost its disk returns under its old replica number.
    RebuiltUnderOldNumber = "rebuilt-under-old-number",
    /// All partitions except the first one acknowledge gates, but do not apply them.
    GateInOnePartition = "gate-in-one-partition",
    /// A node that restarts in the same term numbers its forwarded commands from 1 again.
    ForwardsFromOne = "forwards-from-one",
    /// A node timestamps entries with its wall clock, without a comparison with the others.
    OwnClock = "own-clock",
    /// A node serves its damaged state, and continues with the entries of its log.
    LostStateServed = "lost-state-served",
    /// Nodes answer `Confirm` from their own state, without asking the leader.
    StaleConfirm = "stale-confirm",
    /// The copy of a device's store has a newer cursor than its outbox.
    TornCopy = "torn-copy",
    /// A new node does not wait for the other nodes to form the cluster.
    FormedAlone = "formed-alone",
    /// A node starts before another one has confirmed its disk.
    UnconfirmedDisk = "unconfirmed-disk",
    /// Nodes answer `Confirm` without raising the fence first.
    FenceNotRaised = "fence-not-raised",
    /// A node confirms every disk of which it knows nothing.
    BlindConfirmation = "blind-confirmation",
    /// The applied index of a partition is written before its rows, in a batch of its own.
    IndexBeforeRows = "index-before-rows",
    /// A leader answers linearizable reads alone, for some ticks after a message of a follower.
    LeaseRead = "lease-read",
    /// A node sends no Raft messages while one writer of its state is full.
    SlowStoreSilences = "slow-store-silences",
    /// A node follows the majority of the wall clocks at once, although their reports are old.
    TwoJumpsBelieved = "two-jumps-believed",
    /// A node answers a request when it accepts it, before it is in any log.
    ResponseWhenTaken = "response-when-taken",
    /// The store of a device leaves out the first event of a read.
    ReadSkipsEvent = "read-skips-event",
    /// An inbox does not repeat a read of entries for which the pool had no room.
    RefusedReadDropped = "refused-read-dropped",
    /// The inboxes of a node are not told that a snapshot has replaced its state.
    ResetUnnoticed = "reset-unnoticed",
    /// `InboxSynced` follows each read of entries, also if older changes are still to be sent.
    SyncedTooEarly = "synced-too-early",
    /// An app takes its list for up to date at `InboxSynced`, while a last message is on its way.
    SyncedBeforeLastMessage = "synced-before-last-message",
    /// A device stores its inbox cursors at `InboxSynced`, while a last message is on its way.
    CursorBeforeLastMessage = "cursor-before-last-message",
    /// A block and its end return with the entry of the direct conversation, before those of the
    /// groups.
    BlockBeforeCounts = "block-before-counts",
    /// A device loses the edits in the pages that it fetches.
    FetchedEditsLost = "fetched-edits-lost",
    /// The partitions accept unchecked posts from a node that does not know the check yet.
    CheckGateIgnored = "check-gate-ignored",
    /// A thin replica writes a result although the one before it was lost.
    ResultAfterGap = "result-after-gap",
    /// A chunk overwrites rows that a newer result has changed.
    ChunkOverNewerRows = "chunk-over-newer-rows",
    /// A thin replica publishes all effects of a result that overlaps the last one.
    OverlapPublished = "overlap-published",
    /// A result is durable before the replica's own log has its entries.
    ResultBeforeCommit = "result-before-commit",
    /// A voter answers a read of history before it has applied the reader's index.
    LaggingReplicaAnswers = "lagging-replica-answers",
    /// A read of history that no voter answers finds no rows.
    FailedReadIsEmpty = "failed-read-is-empty",
    /// The rows of an answer are written to the cache of the newest events.
    AnswerCached = "answer-cached",
    /// A voter that has said under an older member map that it is whole still counts.
    OldReportCounts = "old-report-counts",
    /// A whole replica installs a snapshot without history.
    WholeTakesThinSnapshot = "whole-takes-thin-snapshot",
    /// Timeouts do not follow the measured delays.
    FixedTimeouts = "fixed-timeouts",
    /// Nothing watches whether the writer of the log makes progress, or whether its node lags.
    LogNotWatched = "log-not-watched",
    /// The nodes do not report their links to each other.
    LinksNotReported = "links-not-reported",
    /// Timeouts follow only the node's own disk.
    OtherDisksIgnored = "other-disks-ignored",
}
