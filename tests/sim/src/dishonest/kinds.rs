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
    /// A mole seals a message or an edit, sometimes under the name of another account.
    SealedForgery = "sealed-forgery",
    /// A commit is in an `Unavailable` range.
    HiddenCommit = "hidden-commit",
    /// Another event has the seq of a commit, and `FetchCommit` names a later seq.
    MovedCommit = "moved-commit",
    /// A message is in an `Unavailable` range.
    HiddenMessage = "hidden-message",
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
}
