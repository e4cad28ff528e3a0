//! The record of a run. The checker reads nothing else.
//!
//! The simulation writes a journal while it runs. The tests with real nodes write one from what
//! their clients saw, and from what they read from each node at the end. Records are ordered by
//! time. Some kinds exist only in a simulation, such as every applied entry and every leader.
//! Without them, the rules that need them are not checked.

use rove_protocol::ids::{AccountId, ConversationId, NodeId, PartitionId, PostNo, Seq, WriterId};
use serde::{Deserialize, Serialize};

/// A device of an account, with one conversation open. The writer of the journal numbers them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClientId(pub u64);

/// An event of a log, reduced to what identifies it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    pub author: AccountId,
    /// Zeros if a request caused the event.
    pub writer: WriterId,
    /// 0 if a request caused the event.
    pub post_no: PostNo,
    /// A digest of the body.
    pub digest: u64,
    /// The time of the event.
    pub time_ms: u64,
}

/// What a list of conversations shows of one of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Listed {
    pub conversation: ConversationId,
    /// The number of the account's role.
    pub role: u32,
    pub head: Seq,
    /// The newest event of the timeline.
    pub last: Seq,
    /// A digest of its body, after its edits.
    pub text: u64,
    pub read: Seq,
    pub unread: u64,
}

/// An event as it enters a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Logged {
    pub kind: LoggedKind,
    pub author: AccountId,
    /// The first account that it mentions.
    pub mention: Option<AccountId>,
    /// Of the body.
    pub digest: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LoggedKind {
    Message,
    /// An edit of the message at this seq.
    Edit(Seq),
    Other,
}

/// The messages that an app shows of the seqs `first..=last`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Shown {
    pub account: AccountId,
    pub conversation: ConversationId,
    pub way: Way,
    /// Whether the range began before the stored events.
    pub is_fetched: bool,
    pub first: Seq,
    pub last: Seq,
    /// The edits up to here must show: the device's cursor before the call, or its head if the
    /// call has fetched a page.
    pub known: Seq,
    /// Each with the digest of its text, unless a block hides it or the account has edited it.
    pub messages: Vec<(Seq, Option<u64>)>,
}

/// The way in which an app has loaded messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Way {
    Older,
    Jump,
    Feed,
}

/// The unread mentions that a list shows of a group.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Mentions {
    pub conversation: ConversationId,
    pub read: Seq,
    /// The head that the device knew before the call.
    pub head: Seq,
    pub shown: Vec<Seq>,
}

/// The duties that a node should have during lasting faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Expected {
    Anything,
    Ready,
    /// The node is not ready, and leads nothing.
    NoDuties,
}

/// The outcome of a post.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum PostEnd {
    /// Acknowledged, by `Posted` or by the event itself.
    Posted(Seq),
    /// Rejected permanently.
    Refused,
    /// Rejected permanently, because the account is suspended or the device is revoked.
    Revoked,
}

/// The result of a call of an app. An event is its seq and the digest of its body.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum CallEnd {
    Done,
    /// A post is in the outbox. Its text has the handle of `named`.
    Queued {
        digest: u64,
        named: Option<AccountId>,
        reply_to: Option<Seq>,
        mentions: Vec<AccountId>,
    },
    /// A post was cancelled before it was sent.
    Cancelled {
        digest: u64,
    },
    /// The first stored events after a seq.
    Events {
        after: Seq,
        events: Vec<(Seq, u64)>,
    },
    /// Some texts of the timeline, and the members who have read the first one.
    Texts {
        texts: Vec<(Seq, u64)>,
        readers: Vec<AccountId>,
    },
    Shown(Shown),
    /// The app has followed its list as a feed, which lacks changes of these conversations.
    Watched {
        stale: Vec<ConversationId>,
    },
    /// An account has ended its block of another one.
    Unblocked {
        account: AccountId,
        other: AccountId,
        groups: Vec<Mentions>,
    },
    Created(ConversationId),
    MemberChanged {
        account: AccountId,
        inside: bool,
    },
    Failed {
        code: u32,
        why: String,
    },
    /// The app has dropped the future.
    Dropped,
    /// The program has crashed during the call.
    Killed,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Record {
    /// The Unix time at which the journal begins. Only a simulation knows it exactly.
    Begins {
        time_ms: u64,
    },
    /// A node has started and cannot know the time. Either a clock is wrong, no other node knows
    /// the time, and some nodes are down; or two clocks were wrong when the node read them. From
    /// now on, events may have a wrong time.
    ClocksUnclear {
        node: NodeId,
    },
    /// Introduces a client. Comes before its other records.
    Client {
        client: ClientId,
        account: AccountId,
        conversation: ConversationId,
    },
    /// The app of a client begins a call, whose number is unique in the journal.
    CallBegun {
        client: ClientId,
        call: u64,
    },
    CallEnded {
        client: ClientId,
        call: u64,
        end: CallEnd,
    },
    /// A client's disk has synced the post with this digest.
    PostSynced {
        client: ClientId,
        digest: u64,
    },
    /// A post is sent for the first time.
    PostSent {
        client: ClientId,
        conversation: ConversationId,
        writer: WriterId,
        post_no: PostNo,
        /// Of the body, as in [`Message`].
        digest: u64,
    },
    /// A post has ended. Without this record, its outcome is unknown.
    PostEnded {
        client: ClientId,
        conversation: ConversationId,
        writer: WriterId,
        post_no: PostNo,
        end: PostEnd,
    },
    /// A client requests a linearizable read of a conversation's head.
    ReadSent {
        /// Unique in the journal.
        call: u64,
        conversation: ConversationId,
    },
    /// A linearizable read has ended. Without this record, its outcome is unknown.
    ReadEnded {
        call: u64,
        /// `None` if the read failed.
        head: Option<Seq>,
    },
    /// A `Confirm` has ended. Like `ReadEnded`, but an account that has left gets the seq of its
    /// departure.
    Confirmed {
        call: u64,
        account: AccountId,
        head: Seq,
    },
    /// The first replica has appended an event.
    Logged {
        conversation: ConversationId,
        seq: Seq,
        event: Logged,
    },
    /// A list counts as up to date for the first time in a session, and shows `last`. An entry from
    /// before the first `InboxSynced` had this head.
    UpToDate {
        account: AccountId,
        conversation: ConversationId,
        head: Seq,
        last: Seq,
    },
    /// A client opens its conversation again, from its cursor.
    Opened {
        client: ClientId,
        after: Seq,
    },
    /// The program of a client restarts with the data on its disk.
    Restarted {
        client: ClientId,
        /// The cursor on the disk.
        after: Seq,
        /// Whether the disk went back to an older copy since the program stopped.
        restored: bool,
    },
    /// A client receives an event, or learns that a range of seqs is unavailable.
    Arrived {
        client: ClientId,
        from: Seq,
        to: Seq,
        /// `None` if the range is unavailable.
        message: Option<Message>,
    },
    /// A client receives the event after its cursor in an inbox entry or a page.
    Inlined {
        client: ClientId,
        seq: Seq,
        message: Message,
    },
    /// The seqs after the cursor of a client are unavailable. A page says so, or the run ends while
    /// the account is no member.
    Withheld {
        client: ClientId,
        from: Seq,
        to: Seq,
    },
    /// A client receives a receipt, or a replica creates one.
    Receipt {
        /// `None` if a replica created it.
        client: Option<ClientId>,
        /// `None` if a client received it. A replica repeats its receipts after a restart.
        node: Option<NodeId>,
        conversation: ConversationId,
        /// The account that has read.
        account: AccountId,
        /// The last seq that the account has read.
        read: Seq,
        /// The head of the conversation on the replica that created the receipt, or else the newest
        /// one on any replica.
        head: Seq,
    },
    /// The event at `seq` added or removed a member. Comes before any record of a later seq.
    Member {
        conversation: ConversationId,
        seq: Seq,
        account: AccountId,
        /// Whether the account is a member from now on.
        inside: bool,
    },
    /// The directory suspends or restores an account. Comes before any partition applies this.
    Gate {
        /// Increases with each gate.
        number: u64,
        account: AccountId,
        /// Whether the account is suspended.
        suspended: bool,
    },
    /// The directory switches the check of the clients' groups. Comes before any partition does.
    CheckGate {
        number: u64,
        is_on: bool,
    },
    /// The backend has allowed a post, perhaps only one of its repeats.
    Allowed {
        conversation: ConversationId,
        digest: u64,
    },
    /// All partitions have applied the gates up to this number.
    GatesDone {
        number: u64,
    },
    /// A node considers itself the leader of a partition.
    Leads {
        node: NodeId,
        partition: PartitionId,
        term: u64,
    },
    /// A leader has sent no message of its partition for this number of its own ticks.
    Silent {
        node: NodeId,
        partition: PartitionId,
        ticks: u64,
    },
    Applied {
        node: NodeId,
        partition: PartitionId,
        index: u64,
        term: u64,
        /// Of the bytes of the entry.
        digest: u64,
        /// The hash of the state after this entry.
        state: u64,
    },
    /// The first node has applied an entry. Its group has these voters.
    FirstApplied {
        partition: PartitionId,
        index: u64,
        term: u64,
        voters: Vec<u64>,
    },
    /// The disk of a replica has synced a write.
    LogSynced {
        replica: u64,
        partition: PartitionId,
        /// The index and the term of each entry.
        entries: Vec<(u64, u64)>,
        /// The voters on the disk before the write, and the index of their change.
        voters: Vec<u64>,
        voters_since: u64,
    },
    /// A replica has replaced its state with that of a snapshot.
    Installed {
        node: NodeId,
        partition: PartitionId,
        /// The last entry that the state contains.
        index: u64,
        term: u64,
        state: u64,
    },
    /// The true outcome of an entry. Only a run that spreads its history has this record, and the
    /// next six.
    Entry {
        partition: PartitionId,
        index: u64,
        /// The checksums of all rows after the entry.
        shared: u64,
        history: u64,
        /// The history rows that it has changed, each with its digest unless it was deleted.
        changed: Vec<(Vec<u8>, Option<u64>)>,
        /// The digest of each effect.
        effects: Vec<u64>,
    },
    /// The checksums of a replica's rows, after a start, a write or a snapshot.
    Rows {
        node: NodeId,
        partition: PartitionId,
        index: u64,
        shared: u64,
        /// `None` if the replica is not whole.
        history: Option<u64>,
    },
    /// A replica has published these effects for the entries `after + 1..=last`.
    Published {
        node: NodeId,
        partition: PartitionId,
        after: u64,
        last: u64,
        effects: Vec<u64>,
    },
    /// A replica that is not whole has found these rows in `from..to`, ascending.
    HistoryRead {
        node: NodeId,
        partition: PartitionId,
        /// The last entry in its own state.
        index: u64,
        from: Vec<u8>,
        to: Vec<u8>,
        rows: Vec<(Vec<u8>, u64)>,
    },
    /// A replica asks the voters whether they are whole.
    AsksWhole {
        node: NodeId,
        partition: PartitionId,
    },
    /// The state of a replica was lost, or its node was removed.
    CopyLost {
        node: NodeId,
        partition: PartitionId,
    },
    /// What the running replicas of a partition hold at rest.
    Holdings {
        partition: PartitionId,
        is_spread: bool,
        /// According to the member map.
        voters: Vec<NodeId>,
        whole: Vec<NodeId>,
        filling: Vec<NodeId>,
        thin: Vec<NodeId>,
    },
    /// An entry with this command was applied for the first time on any node.
    Command {
        partition: PartitionId,
        /// The node that accepted the command.
        node: NodeId,
        /// The id of the command on that node.
        ticket: u64,
    },
    /// A node accepts a command. The command reaches the log, unless the node stops or gives up the
    /// command.
    Taken {
        node: NodeId,
        partition: PartitionId,
        ticket: u64,
    },
    /// A node gives up a command that it accepted. The outcome is unknown.
    GivenUp {
        node: NodeId,
        partition: PartitionId,
        ticket: u64,
    },
    /// A node stops. The outcome of its pending commands is unknown.
    Down {
        node: NodeId,
    },
    /// A node cannot trust its disk, and stops permanently.
    Quarantined {
        node: NodeId,
        /// Whether the disk is damaged. If it is not, the node is wrong.
        damaged: bool,
        reason: String,
    },
    /// A probe asks a node for a write and a read in a partition, during lasting faults.
    Demanded {
        /// Unique in the journal.
        call: u64,
        node: NodeId,
        partition: PartitionId,
        /// Whether the node is a healthy voter of the partition. Other nodes owe the answer only
        /// while they say that they are ready.
        is_owed: bool,
        within_us: u64,
    },
    /// The write and the read of a probe have succeeded.
    Served {
        call: u64,
    },
    /// The state of a running node during lasting faults.
    Standing {
        node: NodeId,
        is_ready: bool,
        leads: bool,
        expected: Expected,
    },
    /// The number of new leaders while the faults stayed the same, and the most that is reasonable.
    NewLeaders {
        count: u64,
        most: u64,
    },
    /// All faults are over. The cluster must recover within this time.
    Healed {
        within_us: u64,
    },
    /// Every post is answered, and every replica has applied all entries.
    Settled,
    /// A client has received everything that it may read.
    ReadAll {
        client: ClientId,
    },
    /// The list of a client at rest, and the list that follows from the logs. Both ascend by id.
    List {
        client: ClientId,
        shown: Vec<Listed>,
        in_logs: Vec<Listed>,
    },
    /// The log of a conversation on a replica at the end of the run, from seq 1.
    FinalLog {
        node: NodeId,
        conversation: ConversationId,
        messages: Vec<(Seq, Message)>,
    },
    /// An error that the writer of the journal detected itself.
    Wrong {
        what: String,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stamped {
    /// Since the start of the journal.
    pub at_us: u64,
    pub record: Record,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Journal {
    /// Ordered by time.
    pub records: Vec<Stamped>,
}
