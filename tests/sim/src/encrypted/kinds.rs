//! The faults of this world, the cases that a batch must reach, and the planted bugs.

use crate::kinds::kinds;

kinds! {
    /// A kind of fault, or of a change that needs new keys. Each can be switched off.
    Fault, "fault";
    /// A connection ends. Its requests and answers in flight may be lost.
    Cut = "cut",
    /// A node holds a commit or `PutKeys`, and proposes it after its connection has ended.
    LateRequest = "late-request",
    /// A gate takes seconds to reach the partitions.
    SlowGate = "slow-gate",
    /// A node loses power, and starts again at once.
    NodeCrash = "node-crash",
    /// A program is killed, and starts again at once.
    Kill = "kill",
    /// A device loses the writes that were not durable.
    PowerFailure = "power-failure",
    /// A transaction of a store fails.
    FailedWrite = "failed-write",
    /// A device is switched off for some steps.
    Offline = "offline",
    /// Hours or weeks pass.
    TimePasses = "time-passes",
    /// A device is added to an account, and gets the identity from another one.
    NewDevice = "new-device",
    /// A device never returns. Its leaf stays.
    LostDevice = "lost-device",
    RevokedDevice = "revoked-device",
    /// A device replaces the identity of its account.
    Reset = "reset",
    /// A user verifies the identity of another one, and accepts a change of it later.
    Verify = "verify",
    /// An account is added to a group, is removed, or leaves.
    Members = "members",
    /// A conversation begins with a request or an invitation.
    Request = "request",
    /// An account blocks the other one of a direct conversation for a while.
    Block = "block",
    /// A sender posts many messages that disappear after a second.
    Expiry = "expiry",
    /// An operator purges all messages.
    Retention = "retention",
    /// A store is up to date, but looks like a copy and gets a new writer.
    FalseCopy = "false-copy",
    /// A store goes back to an older copy, and gets a new writer.
    NoticedCopy = "noticed-copy",
    /// A store goes back to an older copy, and keeps its writer.
    UnnoticedCopy = "unnoticed-copy",
    /// The cluster goes back to a backup.
    RestoredCluster = "restored-cluster",
    /// A hostile commit leaves out a member.
    OmittingCommit = "omitting-commit",
    /// A hostile commit keeps a leaf that the roster no longer has.
    KeepingCommit = "keeping-commit",
    /// A hostile commit and its Welcome are invalid for all devices.
    InvalidCommit = "invalid-commit",
    /// A hostile commit is invalid for one device.
    SelectiveCommit = "selective-commit",
    /// A hostile Welcome is invalid for one device.
    BadWelcome = "bad-welcome",
    /// A hostile device registers key packages that are invalid.
    GarbagePackages = "garbage-packages",
    /// A hostile device posts a message that does not open.
    GarbageMessage = "garbage-message",
}

impl Fault {
    /// The faults that need a hostile member.
    pub(super) const SABOTAGE: [Self; 7] = [
        Self::OmittingCommit,
        Self::KeepingCommit,
        Self::InvalidCommit,
        Self::SelectiveCommit,
        Self::BadWelcome,
        Self::GarbagePackages,
        Self::GarbageMessage,
    ];
}

kinds! {
    /// A situation that a batch must reach, or its invariants would prove little.
    Case, "case";
    /// An encrypted post entered a log.
    Sealed = "sealed",
    /// At the end of a run, a device had such a post with its text.
    Opened = "opened",
    /// A device could not open a post, and an exception of the promise applied.
    Excused = "excused",
    Commit = "commit",
    /// A commit replaced a group that existed.
    Restart = "restart",
    /// A direct conversation was encrypted after plain messages.
    Switch = "switch",
    /// A post got `WrongEpoch`.
    StalePost = "stale-post",
    /// A commit got `WrongEpoch`.
    StaleCommit = "stale-commit",
    /// A commit was refused whose claim was older than an hour.
    StaleClaim = "stale-claim",
    /// A sender committed after it had sealed the most posts of an epoch.
    FullEpoch = "full-epoch",
    /// A device followed a commit with new leaves that was more than a week old.
    LateReader = "late-reader",
    /// A Welcome used a last-resort package.
    LastResort = "last-resort",
    /// A device deleted the secrets of a replaced batch.
    ForgottenBatch = "forgotten-batch",
    /// A device fetched a commit that a block had hidden.
    HiddenCommit = "hidden-commit",
    /// A commit entered a direct conversation before the request was accepted.
    CommitInRequest = "commit-in-request",
    /// An account returned to a group.
    Return = "return",
    /// A new device asked where its Welcome is.
    FoundWelcome = "found-welcome",
    /// A device kept its texts when its log was replaced.
    KeptTexts = "kept-texts",
    /// A device changed its message between the acknowledgement and the event.
    EarlyChange = "early-change",
    /// A post was refused for a right reason.
    Refused = "refused",
    /// A copy of a device's keys failed to open a post that the device had read.
    StolenKeys = "stolen-keys",
    /// The keys of a removed member or a revoked device failed to open a newer post.
    RemovedKeys = "removed-keys",
}

kinds! {
    /// A bug. It is planted where the simulation calls the cores, which are unchanged.
    Bug, "bug";
    /// A sender never commits because of the number of its posts.
    EndlessEpoch = "endless-epoch",
    /// A reader refuses a key package that is a week old by its own clock.
    PackageLifetime = "package-lifetime",
    /// A device deletes the secrets of a batch as soon as it replaces the batch.
    PackagesDeleted = "packages-deleted",
    /// `FetchCommit` leaves out the commits that a block hides.
    HiddenCommits = "hidden-commits",
    /// Commits count among the events of a request.
    CommitsUseRequest = "commits-use-request",
    /// A device that returns keeps its old group, and ignores its Welcome.
    WelcomeIgnored = "welcome-ignored",
    /// A sender does not correct the tree of another member's commit.
    TreeTrusted = "tree-trusted",
    /// No device restarts a group after a commit that is invalid for all.
    NoRestart = "no-restart",
    /// A device ignores a commit or a Welcome that is invalid only for itself.
    FailureIgnored = "failure-ignored",
    /// A store deletes all events of a conversation whose log was replaced.
    TextsForgotten = "texts-forgotten",
    /// A store does not delete rows of keys.
    KeysKept = "keys-kept",
    /// A sender never removes a leaf.
    LeavesKept = "leaves-kept",
    /// A sealed post carries its plaintext too.
    TextAttached = "text-attached",
}
