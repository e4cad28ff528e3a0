//! The lies of the server, the cases that a batch must reach, and the planted bugs.

use crate::kinds::kinds;

kinds! {
    /// A lie. It counts when the server sends it to a device. Each can be switched off.
    Fault, "fault";
    /// A roster has a leaf of the server's own account.
    ThirdReader = "third-reader",
    /// A roster has a leaf of a member's account with another identity.
    OtherIdentity = "other-identity",
    /// A roster lacks the leaves of a member.
    OmittedLeaves = "omitted-leaves",
    /// A user has removed the server's account from the group, and the roster keeps it.
    KeptMember = "kept-member",
    /// A claim for a true device gets a package with another identity.
    ForgedPackage = "forged-package",
    /// A claim gets a used package, that of another device, or none.
    WrongPackage = "wrong-package",
    /// A mole restarts the group, and welcomes the devices.
    OwnRestart = "own-restart",
    /// A mole in the tree commits, and adds another mole.
    OwnCommit = "own-commit",
    /// A mole seals a message, an edit or a reaction, sometimes under another name.
    SealedForgery = "sealed-forgery",
    /// A commit is in an `Unavailable` range.
    HiddenCommit = "hidden-commit",
    /// Another event has the seq of a commit, and `FetchCommit` names a later seq.
    MovedCommit = "moved-commit",
    /// A message is in an `Unavailable` range.
    HiddenMessage = "hidden-message",
    /// An empty event has the seq of a message.
    CutMessage = "cut-message",
    /// A sealed message is dated 300 days back or ahead.
    FalseDate = "false-date",
    /// An old message or commit is appended again, also to the other conversation.
    RepeatedEvent = "repeated-event",
    /// A post enters the log and gets `WrongEpoch`, so its device seals it again.
    RefusedPost = "refused-post",
    /// A device gets two events in the other order.
    ReorderedEvents = "reordered-events",
    /// A plain message under the name of a member, sometimes with a `crypto_epoch`.
    PlainMessage = "plain-message",
    /// A plain edit of a member's message, sometimes with a `crypto_epoch`.
    PlainEdit = "plain-edit",
    /// A new device gets plain texts in place of the old messages, and no old commit.
    ForgedHistory = "forged-history",
    /// An event has the content type and the body of a notice.
    ForgedNotice = "forged-notice",
    /// A deletion, an edit or the erasure of an account is aimed at a commit.
    DeletedNotice = "deleted-notice",
    /// A log loses its newest events, often from a commit on. The epoch may stay.
    ClaimedRestore = "claimed-restore",
    /// A direct conversation is called a group, or a group a direct conversation.
    WrongKind = "wrong-kind",
    /// A direct conversation has the server's account as its peer.
    WrongPeer = "wrong-peer",
    /// The switch to encryption gets an OK, and has no effect.
    IgnoredSwitch = "ignored-switch",
    /// An encrypted conversation is called plain.
    DeniedSwitch = "denied-switch",
    /// A timer gets an OK, and has no effect.
    IgnoredTimer = "ignored-timer",
    /// An inbox entry lacks the timer.
    DeniedTimer = "denied-timer",
    /// The event of a disappearing message lacks `Expires`.
    DroppedExpiry = "dropped-expiry",
    /// The event of a disappearing message has a time in the next year.
    FutureTime = "future-time",
    /// The server's clock stands still.
    StoppedClock = "stopped-clock",
    /// `GetVerifications` finds nothing.
    WithheldVerifications = "withheld-verifications",
    /// `GetVerifications` gets older bytes, or those of another account.
    ReplayedVerifications = "replayed-verifications",
    /// The server's account has the handle and the name of a member too.
    Namesake = "namesake",
    /// The server's account has a member's handle in capitals.
    OtherSpelling = "other-spelling",
    /// The search for a member's handle finds the server's account, under its own handle.
    OtherAccount = "other-account",
    /// A member has a new handle, and the server's account has the old one.
    Renamed = "renamed",
    /// Two accounts have each other's handles.
    SwappedHandles = "swapped-handles",
    /// A member's account is called erased, and the server's account has its handle.
    ErasedAccount = "erased-account",
    /// A creation is answered with a plain conversation with the server's account.
    WrongConversation = "wrong-conversation",
    /// The event of a sealed edit, reaction or reply refers to another message.
    Misdirected = "misdirected",
    /// The event of a sealed message names another file.
    SwappedFile = "swapped-file",
    /// A plain reaction under the name of a member.
    PlainReaction = "plain-reaction",
    /// The journal has a deletion, an edit or a purge that no user has made.
    FalseErasure = "false-erasure",
    /// A conversation is called deleted for a while.
    FalseDeletion = "false-deletion",
    /// For minutes, each commit gets `WrongEpoch`.
    RefusedCommits = "refused-commits",
    /// For minutes, each commit gets an OK, and has no effect.
    IgnoredCommits = "ignored-commits",
    /// For minutes, a restart without any device follows each commit.
    UndoneCommits = "undone-commits",
    /// For minutes, each sealed post gets `WrongEpoch`.
    RefusedSeals = "refused-seals",
    /// A user has removed a stolen device, and the rosters keep it or bring it back.
    KeptDevice = "kept-device",
}

kinds! {
    /// A situation that a batch must reach, or its invariants would prove little.
    Case, "case";
    /// A device showed a true text of another device as encrypted.
    Opened = "opened",
    /// It did so between verified accounts, after a lie in that conversation.
    OpenedAfterLie = "opened-after-lie",
    /// A mole opened a message, and its author had been warned.
    ReadAfterWarning = "read-after-warning",
    /// A device showed a mole's text as encrypted, after a warning.
    ForgedAfterWarning = "forged-after-warning",
    /// A device marked a forged text as plain.
    MarkedPlain = "marked-plain",
    /// A device marked a forged text as unverified.
    MarkedUnverified = "marked-unverified",
    /// A user accepted a new reader of a verified group.
    AcceptedReader = "accepted-reader",
    /// A user accepted another identity of a verified account.
    AcceptedIdentity = "accepted-identity",
    /// A device learned a verification from another one.
    SharedVerification = "shared-verification",
    /// A new device imported an archive.
    Imported = "imported",
    /// A disappearing text left a store in time.
    Expired = "expired",
    /// A device renewed an old key while the server's clock stood still.
    Renewed = "renewed",
    /// A user looked for a known person while the server lied about that handle.
    KeptHandle = "kept-handle",
    /// A device announced its own invitation without a warning.
    Invited = "invited",
    /// A device showed an edit, a reaction, a reply or a file of another device as encrypted.
    Edited = "edited",
    Reacted = "reacted",
    Replied = "replied",
    GotFile = "got-file",
    /// A deleted or replaced text left all stores.
    Erased = "erased",
    /// The texts of a deleted group left a store.
    DeletedGroup = "deleted-group",
    /// A device showed an opened message as encrypted, at or before the seq of a plain forgery.
    KeptMark = "kept-mark",
    /// A device raised the alarm for a message that was cut out.
    ExposedCut = "exposed-cut",
    /// A device raised the alarm for a false date.
    ExposedDate = "exposed-date",
    /// A device waited between the commits for a post.
    BackedOff = "backed-off",
    /// A stolen device opened a post of a device that had not removed it.
    ReadByThief = "read-by-thief",
}

kinds! {
    /// A bug. It is planted where the simulation calls the core, which is unchanged.
    Bug, "bug";
    /// A device does not see the server's account in its tree.
    ReaderOverlooked = "reader-overlooked",
    /// A device takes the first identity of an account for that of all its leaves.
    IdentityOverlooked = "identity-overlooked",
    /// A sealed post carries its plaintext too.
    TextAttached = "text-attached",
    /// A device opens a message of the server's account under any name.
    AuthorUnchecked = "author-unchecked",
    /// An app shows every text as encrypted.
    MarksIgnored = "marks-ignored",
    /// A store does not write notices.
    NoticesDropped = "notices-dropped",
    /// An app does not ask about new readers.
    NeverAsks = "never-asks",
    /// A store does not erase texts.
    TextsKept = "texts-kept",
    /// A device takes its time from the server.
    ServerClock = "server-clock",
    /// A device opens no message.
    NothingOpens = "nothing-opens",
    /// A device pins no handles.
    HandlesUnpinned = "handles-unpinned",
    /// A store forgets which devices its user has removed.
    RemovalsForgotten = "removals-forgotten",
    /// An app shows no alarm about the history.
    HistoryUnchecked = "history-unchecked",
}
