//! The messages of the valid vectors, each at least once. Numbers are small, to keep the bytes
//! readable, or large where that changes their encoding.

use bytes::Bytes;
use rove_protocol::extension::{Extension, Extensions};
use rove_protocol::file::*;
use rove_protocol::ids::*;
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::*;
use rove_protocol::wire::List;

use crate::common::messages::*;

/// Name, reason, and the bytes of a frame or body.
pub type Sample = (&'static str, &'static str, Vec<u8>);

fn account(id: u64) -> AccountRef {
    AccountRef { account: AccountId(id) }
}

fn alternatives() -> List<Alternative> {
    let alternative = |address: &str, region: &str| Alternative { address: address.into(), region: region.into() };
    vec![alternative("b.example:4433", "eu"), alternative("[2001:db8::3]:4433", "")].into()
}

/// Frames of streams. Each stream ends with `Closed`.
pub fn stream_frames() -> Vec<Sample> {
    [control(), inbox(), conversation(), fetches()].concat()
}

fn control() -> Vec<Sample> {
    let all_methods_answered = Response { code: ErrorCode::Unsupported, ..response(2) };
    vec![
        ("Hello", "The first frame of a session.", hello().to_frame()),
        ("Hello with times", "The extension Times follows the fields. A server that does not know it skips it.", {
            let mut frame = Vec::new();
            hello().put_frame_with(device_times(), &mut frame);
            frame
        }),
        (
            "Hello, largest numbers",
            "Device and version have the highest values of their fields.",
            Hello { device: DeviceId(u64::MAX), minor: u16::MAX, client: "ü".repeat(32), ..hello() }.to_frame(),
        ),
        ("Request", "A method and its body, which is length-prefixed.", request(1).to_frame()),
        (
            "Request of an unknown method",
            "Valid bytes: the server answers with Unsupported.",
            Request { id: RequestId(2), method: Method(0x7ffe), body: Bytes::new() }.to_frame(),
        ),
        ("Suspend", "The app went to the background.", suspend().to_frame()),
        (
            "Welcome",
            "The session's limits are a struct in the message, not length-prefixed.",
            Welcome { alternatives: alternatives(), ..welcome() }.to_frame(),
        ),
        (
            "Welcome after a restore",
            "The extension Restore follows the fields. A client that does not know it skips it.",
            welcome().to_frame_with(Some(restore())),
        ),
        (
            "Response with a body",
            "The answer to CreateDirect.",
            Response { body: conversation_info().encode_body().into(), ..response(1) }.to_frame(),
        ),
        ("Response that failed", "No body, and no time to retry.", all_methods_answered.to_frame()),
        (
            "Response with a time to retry",
            "Retry after 1.5 seconds.",
            Response { code: ErrorCode::Busy, retry_after_ms: 1_500, ..response(3) }.to_frame(),
        ),
        ("ProfilesChanged", "One account.", ProfilesChanged { accounts: vec![account(43)].into() }.to_frame()),
        ("Pins", "A spare key, and the next key.", pins().to_frame()),
        ("GoAway", "No alternatives: the client keeps the session.", go_away().to_frame()),
        ("GoAway with alternatives", "Best first.", GoAway { alternatives: alternatives(), ..go_away() }.to_frame()),
        (
            "Closed",
            "The session ends: a newer one of the same device replaced it.",
            closed(ErrorCode::Replaced).to_frame(),
        ),
    ]
}

fn inbox() -> Vec<Sample> {
    let cursor = |partition, id| PartitionCursor { partition: PartitionId(partition), message_id: MessageId(id) };
    let line = InboxLine {
        conversation: CONVERSATION,
        partition: PartitionId(2),
        kind: ConversationKind::Direct,
        role: Role::Member,
        title: String::new(),
        peer: AccountId(43),
        head: Seq(9),
        last_message_id: MessageId(1 << 40),
        read: Seq(7),
        event: None,
        extensions: Extensions::default(),
    };
    vec![
        ("InboxOpen of a new device", "No cursors: every conversation.", inbox_open().to_frame()),
        (
            "InboxOpen",
            "One cursor for each partition seen so far.",
            InboxOpen { cursors: vec![cursor(1, 1 << 40), cursor(6, i64::MAX as u64)].into() }.to_frame(),
        ),
        ("InboxLine", "The newest event is too large to be included.", line.to_frame()),
        (
            "InboxLine with its event",
            "The body of an Event frame, length-prefixed.",
            InboxLine {
                kind: ConversationKind::Group,
                title: "Lunch".to_owned(),
                peer: AccountId(0),
                event: Some(event(9).encode_body().into()),
                ..line.clone()
            }
            .to_frame(),
        ),
        (
            "InboxLine with its extensions",
            "Unread messages, the last message, preferences, and the id of the last change.",
            InboxLine { extensions: line_details().extensions(), ..line.clone() }.to_frame(),
        ),
        (
            "InboxLine with the last edit",
            "The last message is 6. Its last edit is 8, and too large for the entry.",
            InboxLine { extensions: extensions(&[(4, b"\x06\x00"), (16, b"\x08\x00")]), ..line.clone() }.to_frame(),
        ),
        (
            "InboxLine of a request",
            "Account 43 asks for a direct conversation.",
            InboxLine { extensions: invited().extensions(), ..line.clone() }.to_frame(),
        ),
        (
            "InboxLine with an extension that cannot be read",
            "The end of Unread is missing: the receiver treats the extension as absent.",
            InboxLine { extensions: extensions(&[(2, b"\x02\x01")]), ..line.clone() }.to_frame(),
        ),
        (
            "InboxLine of a former member",
            "Role None: the account left or was removed. The head is that event.",
            InboxLine { role: Role::None, kind: ConversationKind::Group, peer: AccountId(0), ..line }.to_frame(),
        ),
        ("InboxSynced", "All earlier changes have been sent.", InboxSynced { version: 12 }.to_frame()),
        ("Closed", "The server ends the stream.", closed(ErrorCode::GoingAway).to_frame()),
    ]
}

fn pins() -> Pins {
    let others = vec![KeyPin { sha256: [0x33; 32] }].into();
    Pins { current: [0x11; 32], spare: Some([0x22; 32]), others, retired: List::default() }
}

fn device_times() -> DeviceTimes {
    DeviceTimes::new(1_795_000_000_000, 1_794_000_000_000)
}

fn restore() -> Restore {
    Restore::new(1_794_000_000_000, 1_793_996_400_000)
}

fn known_event() -> KnownEvent {
    KnownEvent { seq: Seq(300), message_id: MessageId(1 << 40 | 300 << 12) }
}

fn unread() -> Unread {
    let mention = UnreadMention { seq: Seq(8), thread: Seq(0), author: AccountId(43) };
    Unread { messages: 2, mentions: vec![mention].into() }
}

fn muted() -> Notify {
    Notify { level: NotifyLevel::Muted, until_ms: 1_795_000_000_000 }
}

fn preferences() -> List<Field> {
    vec![Field { id: Preference::Notify.0, value: muted().encode_body().into() }].into()
}

fn line_details() -> LineDetails {
    LineDetails {
        unread: Some(unread()),
        last_message: Some(LastMessage { seq: Seq(8), event: None }),
        preferences: Some(Preferences { preferences: preferences() }),
        changed: Some(MessageId(1 << 40 | 1 << 12)),
        ..LineDetails::default()
    }
}

fn invited() -> LineDetails {
    let standing = LineStanding { standing: Standing::Invited, by: AccountId(43) };
    LineDetails { standing: Some(standing), ..LineDetails::default() }
}

pub fn register_push() -> RegisterPush {
    RegisterPush {
        service: PushService::WebPush,
        address: "https://push.example/9".into(),
        key: Bytes::from(vec![4; 65]),
        auth: Bytes::from(vec![7; 16]),
        app: String::new(),
        sandbox: false,
        preview: true,
        quiet: Some(QuietHours { from: 1_320, to: 420 }),
    }
}

fn extensions(all: &[(u32, &'static [u8])]) -> Extensions {
    let all = all.iter().map(|(id, value)| Extension { id: *id, value: Bytes::from_static(value) });
    Extensions::new(all.collect()).unwrap()
}

const TAG: &[u8] = b"\xe1\x07\x5b\xd4\x9a\x30\xc8\x6f\x12\xb7\x44\xee\x03\x95\x7a\xd8";

fn conversation() -> Vec<Sample> {
    [conversation_up(), conversation_down()].concat()
}

fn conversation_up() -> Vec<Sample> {
    vec![
        ("Open of a new client", "The client has no events and knows of none.", open().to_frame()),
        (
            "Open that resumes",
            "Events after 300. The client has the event 300 and knows of 305.",
            Open { after: Seq(300), seen: Seq(305), ..open() }.with_known(Some(known_event())).to_frame(),
        ),
        ("Open that is quiet", "Inbox entries that only confirm this stream may wait.", open().quiet().to_frame()),
        ("Confirm", "A frame without fields.", Confirm {}.to_frame()),
        ("Fence to raise", "The client has posts of an earlier run.", Fence { number: 0, raise: true }.to_frame()),
        ("Post", "A message of text.", post(1).to_frame()),
        (
            "Post that replies and mentions",
            "Mentions are a list: each item is length-prefixed.",
            Post {
                post_no: PostNo(2),
                refers_to: Seq(300),
                mentions: vec![account(43), account(300)].into(),
                ..post(2)
            }
            .to_frame(),
        ),
        (
            "Post with extensions",
            "Both are kept. The critical one only makes the server reject the post.",
            Post { extensions: extensions(&[(4, b"hi"), (9, b"")]), ..post(3) }.to_frame(),
        ),
        (
            "Post with a tag",
            "16 random bytes that stay the same under any writer and number.",
            Post { extensions: extensions(&[(2, TAG)]), ..post(5) }.to_frame(),
        ),
        (
            "Post that is forwarded",
            "The extension is empty: it does not name the original author.",
            Post { extensions: extensions(&[(2, TAG), (10, b"")]), ..post(6) }.to_frame(),
        ),
        (
            "Post that edits the mentions",
            "With the empty extension Mentions, the message at 300 mentions only account 43 from now on.",
            Post {
                kind: EventKind::Edit,
                refers_to: Seq(300),
                mentions: vec![account(43)].into(),
                extensions: extensions(&[(20, b"")]),
                ..post(7)
            }
            .to_frame(),
        ),
        (
            "Post that is void",
            "A cancelled post uses up its number.",
            Post { kind: EventKind::Void, content_type: ContentType::None, body: Bytes::new(), ..post(4) }.to_frame(),
        ),
        ("Mark", "The client has stored 9, and its user has read 7.", mark(9, 7).to_frame()),
    ]
}

fn conversation_down() -> Vec<Sample> {
    vec![
        ("Opened", "The log has 300 events.", opened(300).to_frame()),
        ("Confirmed", "The log has 302 events: two more than the replica had at first.", confirmed(302).to_frame()),
        ("Fence", "The fence was raised once.", Fence { number: 1, raise: false }.to_frame()),
        ("Event", "A message.", event(9).to_frame()),
        (
            "Event made by a request",
            "No device, no writer, no post number; the body is the struct Created.",
            Event {
                kind: EventKind::Created,
                device: DeviceId(0),
                writer: WriterId([0; 16]),
                post_no: PostNo(0),
                content_type: ContentType::System,
                body: created().encode_body().into(),
                ..event(1)
            }
            .to_frame(),
        ),
        (
            "Event with extensions",
            "The same as in its post. A reader that does not know them still counts the event.",
            Event { extensions: extensions(&[(4, b"hi"), (64, b"\x01\x02")]), ..event(10) }.to_frame(),
        ),
        (
            "Event with a tag",
            "The tag of its post: a client that has it queued knows that the post is in the log.",
            Event { extensions: extensions(&[(2, TAG)]), ..event(12) }.to_frame(),
        ),
        (
            "Event with a tag of another length",
            "15 bytes are not a tag: the event counts as one without a tag.",
            Event { extensions: extensions(&[(2, &TAG[..15])]), ..event(13) }.to_frame(),
        ),
        (
            "Event of an unknown kind",
            "The client counts its seq, and shows that it does not understand the event.",
            Event { kind: EventKind(0x77), ..event(11) }.to_frame(),
        ),
        ("Unavailable", "Retention removed the seqs 1 to 40.", unavailable(1, 40).to_frame()),
        ("Posted", "Durable.", posted(2).to_frame()),
        ("Refused, temporary", "The number is not used up; retry after 200 ms.", refused(3).to_frame()),
        (
            "Refused, permanent",
            "The number is used up.",
            Refused {
                code: ErrorCode::Forbidden,
                consumed: true,
                expected: PostNo(4),
                retry_after_ms: 0,
                ..refused(3)
            }
            .to_frame(),
        ),
        (
            "Refused because of a gap",
            "The client continues with post 2.",
            Refused { code: ErrorCode::Gap, expected: PostNo(2), retry_after_ms: 0, ..refused(5) }.to_frame(),
        ),
        ("Receipt", "Account 43 has received 3 and read 2.", receipt().to_frame()),
        (
            "Closed",
            "The replica lags: it does not have the seqs that the client knows of.",
            Closed { code: ErrorCode::Behind, last_seq: Seq(300) }.to_frame(),
        ),
    ]
}

fn fetches() -> Vec<Sample> {
    vec![
        ("Fetch of the newest", "The last 50 seqs of the log.", fetch(50).to_frame()),
        (
            "Fetch from a date",
            "Up to 512 seqs, beginning with the first event at that time or later.",
            Fetch { anchor: Anchor::Time, at: 1_795_000_000_000, backward: false, ..fetch(limits::PAGE_EVENTS) }
                .to_frame(),
        ),
        ("FetchRelated", "The later events about the messages 2 to 9.", fetch_related(9).to_frame()),
        ("Event", "The same bytes as on a conversation stream.", event(9).to_frame()),
        (
            "Unavailable",
            "Before the account joined.",
            Unavailable { reason: UnavailableReason::NotMember, ..unavailable(1, 8) }.to_frame(),
        ),
        ("Page", "Seqs 1 to 9 of 100.", page(1, 9).to_frame()),
        ("Page that is empty", "There are no events at the anchor.", page(0, 0).to_frame()),
        (
            "Closed",
            "The conversation does not exist, or the account may not see it.",
            closed(ErrorCode::NotFound).to_frame(),
        ),
    ]
}

pub fn datagrams() -> Vec<Sample> {
    let heartbeat = Heartbeat { number: 300, inbox_version: 12, presence_version: 4 };
    let ack = HeartbeatAck { number: 300, inbox_version: 13, presence_version: 4 };
    let item = |account, status, last_seen_ms| PresenceItem {
        account: AccountId(account),
        status,
        incarnation: 5,
        version: 130,
        last_seen_ms,
    };
    let items = vec![item(43, PresenceStatus::Online, 0), item(44, PresenceStatus::Offline, 1_795_000_000_000)];
    let presence = |items: Vec<PresenceItem>, version| Presence { items: items.into(), version }.to_frame();
    let typing = |account| Typing { conversation: CONVERSATION, account: AccountId(account), typing: true };
    vec![
        ("Heartbeat", "Keeps the device online.", heartbeat.to_frame()),
        ("Heartbeat that is quiet", "The extension Quiet follows the fields.", heartbeat.to_quiet_frame()),
        ("Heartbeat and Typing", "Two frames in one datagram.", [heartbeat.to_frame(), typing(0).to_frame()].concat()),
        ("HeartbeatAck", "The inbox is at version 13: an inbox entry is in flight.", ack.to_frame()),
        (
            "Presence",
            "One account is online; the other has a time when it was last online.",
            presence(items.clone(), 4),
        ),
        (
            "Presence that continues version 3",
            "Every datagram of presence begins with the version that it continues.",
            [presence(Vec::new(), 3), presence(items, 4)].concat(),
        ),
        ("Typing, forwarded", "The server has set the account.", typing(43).to_frame()),
    ]
}

fn member(account: u64, role: Role) -> MemberChange {
    MemberChange { account: AccountId(account), role }
}

fn created() -> Created {
    Created {
        kind: ConversationKind::Group,
        title: "Lunch".to_owned(),
        members: vec![member(42, Role::Owner), member(43, Role::Member)].into(),
    }
}

fn conversation_info() -> ConversationInfo {
    ConversationInfo {
        conversation: CONVERSATION,
        kind: ConversationKind::Direct,
        title: String::new(),
        head: Seq(1),
        member_count: 2,
        members: List::default(),
    }
}

/// Bodies without a frame of their own. The name is that of the struct.
pub fn bodies() -> Vec<Sample> {
    let handle = |handle: &str| HandleRef { handle: handle.into() };
    let info = |account, handle: &str, name: &str| AccountInfo {
        account: AccountId(account),
        handle: handle.into(),
        name: name.into(),
    };
    let listed = vec![
        MemberInfo { account: AccountId(42), role: Role::Member },
        MemberInfo { account: AccountId(43), role: Role::Member },
    ];
    vec![
        ("CreateDirect", "With account 300.", CreateDirect { peer: AccountId(300) }.encode_body()),
        (
            "CreateGroup",
            "The creator is not among the members.",
            CreateGroup { nonce: [0x11; 16], title: "Lunch".into(), members: vec![member(43, Role::Member)].into() }
                .encode_body(),
        ),
        (
            "ChangeMembers",
            "Adds one member and removes another.",
            ChangeMembers {
                conversation: CONVERSATION,
                changes: vec![member(44, Role::Admin), member(43, Role::None)].into(),
            }
            .encode_body(),
        ),
        (
            "GetConversation",
            "Requests the page of members after account 42.",
            GetConversation { conversation: CONVERSATION, after: AccountId(42) }.encode_body(),
        ),
        (
            "FindAccounts",
            "Two handles.",
            FindAccounts { handles: vec![handle("bob"), handle("zoë")].into() }.encode_body(),
        ),
        (
            "GetAccounts",
            "Two accounts.",
            GetAccounts { accounts: vec![account(43), account(300)].into() }.encode_body(),
        ),
        ("Watch", "An empty set: the session receives no presence.", Watch { accounts: List::default() }.encode_body()),
        (
            "ConversationInfo",
            "With a page of members.",
            ConversationInfo { members: listed.into(), ..conversation_info() }.encode_body(),
        ),
        (
            "Accounts",
            "Only accounts that exist.",
            Accounts { accounts: vec![info(43, "bob", "Bob"), info(44, "zoë", "")].into() }.encode_body(),
        ),
        ("Created", "The body of seq 1.", created().encode_body()),
        (
            "MembersChanged",
            "One was removed.",
            MembersChanged { changes: vec![member(43, Role::None)].into() }.encode_body(),
        ),
        ("SettingsChanged", "A new title.", SettingsChanged { title: "Dinner".into() }.encode_body()),
    ]
    .into_iter()
    .chain(bodies_of_notifications())
    .chain(bodies_of_consent())
    .chain(bodies_of_profiles())
    .chain(bodies_of_people())
    .chain(bodies_of_settings())
    .chain(bodies_of_files())
    .collect()
}

fn bodies_of_files() -> Vec<Sample> {
    let file = FileRef { sha256: FileHash([0xab; 32]), size: 90_032 };
    let key = FileKey([0x5e; 32]);
    let picture = FileInfo {
        kind: FileKind::Picture,
        key,
        name: "lake.jpg".into(),
        media_type: "image/jpeg".into(),
        size: 80_000,
        preview_size: 10_000,
        width: 800,
        height: 600,
        ..FileInfo::default()
    };
    let attachments = Attachments { caption: "Here!".into(), files: vec![picture].into() };
    vec![
        ("PostFiles", "One file of two segments.", PostFiles { files: vec![file].into() }.encode_body()),
        ("Attachments", "A picture with a preview and a caption.", attachments.encode_body()),
        ("GroupPicture", "FileRef is not length-prefixed here.", GroupPicture { file, key }.encode_body()),
    ]
}

fn bodies_of_settings() -> Vec<Sample> {
    let conversation = CONVERSATION;
    let secret = [0x5e; 16];
    let changes = vec![Setting::Topic.to_text("food"), Setting::Pin.to(&Seq(9))].into();
    let mut settings = Settings { fields: vec![Setting::MayPost.to(&Role::Admin)].into() };
    settings.set_pins(&[Seq(9), Seq(300)]);
    let link = JoinLink { secret, until_ms: 0, max_uses: 10, used: 3, approval: true };
    let mark = MarkThread { conversation, thread: Seq(2), read: Seq(9), follow: Some(true) };
    let members = vec![member(43, Role::Member)].into();
    let create = CreateGroupWith::new([0x11; 16], "Lunch".into(), members, true, false);
    let mut preview = LinkPreview::default();
    (preview.title, preview.member_count, preview.approval) = ("Lunch".into(), 12, true);
    let thread = ThreadInfo::new(conversation, Seq(2), Seq(9), 1_800_000_000_000, 3);
    let threads = Threads::new(vec![thread].into(), Bytes::new());
    vec![
        ("ChangeSettings", "A topic and a pin.", ChangeSettings { conversation, changes }.encode_body()),
        ("Settings", "Only admins post. The messages 9 and 300 are pinned.", settings.encode_body()),
        ("JoinLink", "Seven uses are left.", link.encode_body()),
        ("Join", "The two parts of a link.", Join { conversation, secret }.encode_body()),
        ("Joined", "An admin must approve.", Joined { title: "Lunch".into(), asked: true }.encode_body()),
        ("Asking", "One account.", Asking { accounts: vec![account(43)].into() }.encode_body()),
        ("MarkThread", "Reads and follows a thread.", mark.encode_body()),
        ("ThreadState", "The account follows the thread.", ThreadState { following: true }.encode_body()),
        ("CreateGroupWith", "New members will see the history.", create.encode_body()),
        ("PreviewLink", "The first request for a link.", PreviewLink::new(conversation, secret, 0).encode_body()),
        ("LinkPreview", "Twelve members, and no picture.", preview.encode_body()),
        ("GetThreads", "The newest twenty.", GetThreads::new(20, Bytes::new()).encode_body()),
        ("Threads", "One thread with three unread replies.", threads.encode_body()),
    ]
}

fn bodies_of_people() -> Vec<Sample> {
    let find = FindPeople::new("bo".into(), Some(CONVERSATION), 0, 20);
    let handle = "bob".into();
    let name = "Bob".into();
    let bob = FoundPerson::new(AccountId(43), handle, name, Some([7; 8]), Role::Member);
    let found = FoundPeople::new(vec![bob].into(), 1, true);
    let conversations = vec![Delivered::new(CONVERSATION, Seq(9))].into();
    vec![
        ("FindPeople", "The first page, in one group.", find.encode_body()),
        ("FoundPeople", "One member, who has an avatar.", found.encode_body()),
        ("MarkDelivered", "The device has stored 9 events.", MarkDelivered::new(conversations).encode_body()),
    ]
}

fn bodies_of_profiles() -> Vec<Sample> {
    let status = Some(Status { text: "away".into(), until_ms: 1_800_000_000_000 });
    let bob = Profile { account: AccountId(43), handle: "bob".into(), name: "Bob".into(), status: status.clone() };
    vec![
        ("SetProfile", "A status with an end. The name stays.", SetProfile { name: None, status }.encode_body()),
        ("GetProfiles", "One account.", GetProfiles { accounts: vec![account(43)].into() }.encode_body()),
        ("Profiles", "Status is not length-prefixed.", Profiles { profiles: vec![bob].into() }.encode_body()),
    ]
}

fn bodies_of_consent() -> Vec<Sample> {
    let event = |seq| EventRef { seq: Seq(seq) };
    let report = Report {
        conversation: CONVERSATION,
        account: AccountId(43),
        events: vec![event(2), event(300)].into(),
        reason: ReportReason::Spam,
        comment: "again".to_owned(),
    };
    vec![
        (
            "AnswerRequest",
            "Accepts.",
            AnswerRequest { conversation: CONVERSATION, answer: RequestAnswer::Accept }.encode_body(),
        ),
        ("Block", "Blocks account 43.", Block { account: AccountId(43), blocked: true }.encode_body()),
        ("Report", "Two events as evidence.", report.encode_body()),
        ("SetPrivacy", "The settings of a new account.", SetPrivacy::default().encode_body()),
        ("GetPrivacy", "It has no fields.", GetPrivacy {}.encode_body()),
        (
            "LineStanding",
            "The value of an extension of InboxLine.",
            invited().standing.map(|standing| standing.encode_body()).unwrap_or_default(),
        ),
    ]
}

fn bodies_of_notifications() -> Vec<Sample> {
    let removed = Field { id: 9, value: Bytes::new() };
    let set = preferences().into_vec().into_iter().chain([removed]).collect();
    vec![
        (
            "SetPreferences",
            "Muted until a time; preference 9 is removed. Values and items are length-prefixed.",
            SetPreferences { conversation: CONVERSATION, preferences: set }.encode_body(),
        ),
        (
            "RegisterPush",
            "Web Push, quiet from 22:00 to 7:00 UTC. QuietHours is not length-prefixed.",
            register_push().encode_body(),
        ),
        ("PushRegistered", "The token can read notifications.", PushRegistered { reader: "5e5e".into() }.encode_body()),
        ("KnownEvent", "The value of an extension of Open.", known_event().encode_body()),
        ("Unread", "The value of an extension of InboxLine.", unread().encode_body()),
        (
            "LastMessage",
            "The value of an extension of InboxLine, with the event.",
            LastMessage { seq: Seq(9), event: Some(event(9).encode_body().into()) }.encode_body(),
        ),
        (
            "Preferences",
            "The value of an extension of InboxLine.",
            Preferences { preferences: preferences() }.encode_body(),
        ),
        ("Notify", "The value of a preference.", muted().encode_body()),
        ("DeviceTimes", "The value of an extension of Hello.", device_times().encode_body()),
        ("Restore", "The value of an extension of Welcome.", restore().encode_body()),
        ("Search", "The first request for the messages of one author.", search().encode_body()),
        ("SearchPage", "One edited message. Older ones are not searched yet.", search_page().encode_body()),
        ("NewTokens", "It has no fields.", NewTokens::default().encode_body()),
        ("Tokens", "Real tokens are longer.", Tokens::new("Bq7c".into(), 900, "x0Tn".into()).encode_body()),
    ]
}

fn search() -> Search {
    let mut search = Search::new("hotel".into());
    (search.author, search.limit) = (Some(AccountId(7)), 50);
    search
}

fn search_page() -> SearchPage {
    let mut page = SearchPage::default();
    let found = event(9);
    page.hits = vec![SearchHit::new(CONVERSATION, found.encode_body().into(), true)].into();
    (page.before_ms, page.before_id) = (found.time_ms, found.message_id);
    (page.searched, page.total) = (1, 9);
    page
}
