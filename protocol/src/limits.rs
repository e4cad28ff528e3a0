//! All limits of the protocol. A test compares them with `spec/registry.toml`.
//!
//! Sizes are in bytes, times in milliseconds.

/// Largest body of a post. Anything larger is media and is not sent in a post.
pub const BODY: usize = 16 * 1024;
/// Largest frame (type and body): twice [`BODY`], so that all other fields fit too.
pub const FRAME: usize = 32 * 1024;
/// Largest frame before the session is authenticated. A `Hello` needs less than 200 bytes.
pub const FRAME_BEFORE_WELCOME: usize = 4 * 1024;
/// Flow-control credit of a connection before it is authenticated (decision "One flight").
pub const CREDIT_BEFORE_WELCOME: u64 = 64 * 1024;
/// Time within which the whole `Hello` must arrive (decision "One flight").
pub const HELLO_DEADLINE_MS: u64 = 5_000;
/// Time for a frame to arrive completely. Otherwise a client that sends one byte a second could
/// occupy a stream.
pub const FRAME_DEADLINE_MS: u64 = 20_000;
/// Silence after which QUIC closes a connection: three heartbeats of 20 s, like a presence lease.
pub const IDLE_TIMEOUT_MS: u64 = 60_000;
/// Unanswered heartbeats in a row after which a client gives up the connection. One may be lost.
pub const UNANSWERED_HEARTBEATS: u32 = 3;
/// Extensions after one struct (decision "Extensions").
pub const EXTENSIONS: usize = 16;
pub const LIST_ITEMS: usize = 1_024;
pub const CONVERSATION_STREAMS: usize = 32;
pub const FETCH_STREAMS: usize = 4;
/// All streams of a session: conversations, fetches, control, inbox, and some for grease.
pub const BIDI_STREAMS: usize = CONVERSATION_STREAMS + FETCH_STREAMS + 4;
/// Unanswered posts of one writer in one conversation, and outcomes kept for repeated posts
/// (decision "Outcomes of posts").
pub const UNANSWERED_POSTS: usize = 64;
pub const REQUESTS_IN_FLIGHT: usize = 32;
/// Unanswered fetches on one stream: enough to hide a round trip, few enough to limit read-ahead.
pub const FETCHES_IN_FLIGHT: usize = 8;
/// Largest event that an inbox entry contains.
pub const INLINE_EVENT: usize = 1_024;
/// Replayed events that are queued on one stream, in bytes (decision "Flow control").
pub const REPLAY_QUEUE: usize = 16 * 1024;
pub const PAGE_EVENTS: u32 = 512;
pub const WATCHED_ACCOUNTS: usize = 256;
/// Largest datagram that fits every path: 1200 bytes of UDP (RFC 9000, section 14), minus QUIC's
/// overhead.
pub const DATAGRAM: usize = 1_162;
pub const HANDLE: usize = 64;
/// Length of a display name, of a status, or of a conversation's title.
pub const TITLE: usize = 256;
pub const PASSWORD: usize = 256;
pub const PASSWORD_MIN: usize = 8;
/// Length of the client's name in `Hello`.
pub const CLIENT_NAME: usize = 64;
pub const MEMBERS: u32 = 10_000;
/// Members that one request adds or removes.
pub const MEMBERS_PER_REQUEST: usize = 500;
/// Accounts that one post mentions.
pub const MENTIONS: usize = 64;
/// Accounts or handles that one request looks up.
pub const ACCOUNTS_PER_REQUEST: usize = 256;
/// Exact length of a device's secret.
pub const SECRET: usize = 32;
/// Largest group in which each member's receipts are sent. Larger groups have no receipts.
pub const RECEIPT_MEMBERS: u32 = 100;
/// Largest group in which typing is forwarded.
pub const TYPING_MEMBERS: u32 = 100;
/// Preferences of one account in one conversation.
pub const PREFERENCES: usize = 16;
/// Value of one preference. The longest value so far has two numbers.
pub const PREFERENCE: usize = 64;
/// Unread mentions that an inbox entry counts and lists.
pub const UNREAD_MENTIONS: usize = 32;
/// Largest conversation in which all messages notify by default. In larger ones only mentions do.
pub const NOTIFY_ALL_MEMBERS: u32 = 100;
/// Address of a device at a push service. URLs of Web Push have a few hundred bytes.
pub const PUSH_ADDRESS: usize = 2_048;
/// Events of a request for a direct conversation, until it is accepted: enough to say who one is.
/// The server also accepts this number of deletions.
pub const REQUEST_EVENTS: u64 = 10;
/// Events that one report contains.
pub const REPORTED_EVENTS: usize = 20;
/// Length of the comment of a report.
pub const REPORT_COMMENT: usize = 1_000;
/// The reporter's copies of encrypted events in one report. With the comment, they fit a frame.
pub const REPORTED_COPIES: usize = 30_000;
/// Profiles that one request looks up. With the longest texts, they still fit into a frame.
pub const PROFILES_PER_REQUEST: usize = 50;
/// Settings of a conversation that differ from the default, and changes in one request.
pub const SETTINGS: usize = 32;
/// Settings of a conversation for which the server has no rule.
pub const OTHER_SETTINGS: usize = 16;
/// The values of these settings together. Each inbox entry contains them.
pub const OTHER_SETTINGS_BYTES: usize = 512;
/// Length of a group's topic.
pub const TOPIC: usize = 512;
/// Pinned messages of a conversation.
pub const PINS: usize = 50;
/// Items in each list of the frame `Pins`.
pub const KEY_PINS: usize = 4;
/// Accounts that wait for approval in one group. Each inbox entry of an admin lists them.
pub const ASKING: usize = 100;
/// Messages with `@everyone` that count as unread mentions: the newest of a group.
pub const UNREAD_EVERYONE: usize = 8;
/// Followers of a thread. A reply may change the row of each, like a mention.
pub const THREAD_FOLLOWERS: usize = 64;
/// Threads in one response. With the largest numbers, they still fit into a frame.
pub const LISTED_THREADS: usize = 500;
/// Bytes of a group's picture in one preview of a join link. The rest of the frame is for a title.
pub const PICTURE_PART: usize = 30_000;
/// Seqs for which one fetch requests the related events. Each costs the server a seek.
pub const RELATED_TARGETS: u64 = 128;
/// Files of one message.
pub const FILES_PER_POST: usize = 16;
/// Length of a file's name, as in most file systems. Also the length of its media type.
pub const FILE_NAME: usize = 255;
/// Length of the JPEG that precedes a file. It fits into the first segment.
pub const PREVIEW: usize = 60_000;
/// Length of a ThumbHash, which has about 25 bytes, or of a waveform.
pub const SKETCH: usize = 128;
/// Length of the address in the preview of a web page.
pub const LINK_URL: usize = 2_048;
/// Length of the summary in the preview of a web page.
pub const LINK_DESCRIPTION: usize = 512;
/// Length of the JPEG of an account or a group.
pub const AVATAR: usize = 128 * 1024;
/// Length of the words of a search: a long sentence in any script.
pub const SEARCH_TEXT: usize = 1_024;
/// Hits in the response to a search. As many short messages fit into a frame.
pub const SEARCH_HITS: u32 = 100;
/// Accounts in one page of a search for people. With the longest names, they fit into a frame.
pub const FOUND_PEOPLE: u32 = 50;
/// Conversations in one report of deliveries: about 3 KB.
pub const DELIVERIES: usize = 128;
/// Conversations in one request for erasures: about 2 KB.
pub const JOURNALS: usize = 64;
/// Length of a reaction. The longest emoji has 35 bytes, and the name of a custom one up to 102.
pub const REACTION: usize = 128;
/// Mentions and extensions of a reaction together. The tag has 16 bytes; the rest is for later use.
pub const REACTION_EXTRAS: usize = 256;
/// Reactions of one account to one message that count. A bot can offer one for each day of a month.
pub const ACCOUNT_REACTIONS: usize = 32;
/// Largest body of an encrypted post: the whole post, its padding and the fields of MLS.
pub const SEALED_BODY: usize = BODY + 4 * 1024;
/// Accounts in an encrypted conversation.
pub const ENCRYPTED_MEMBERS: u32 = 100;
/// Devices of one account that have a leaf.
pub const LEAVES: usize = 8;
/// Length of a key package, which has about 400 bytes.
pub const KEY_PACKAGE: usize = 560;
/// One-time key packages of a device, and devices in one claim. As many fit into a frame.
pub const KEY_PACKAGES: usize = 50;
/// Leaves in one page of a roster: 22 kB.
pub const ROSTER_LEAVES: usize = 400;
/// Length of a commit with its Welcome. That of the largest group fits, and so does a log entry.
pub const COMMIT: usize = 500_000;
/// Bytes of a commit in one request or response.
pub const COMMIT_PART: usize = 30_000;
/// Age of a claim after which a commit with its key packages is refused: an hour.
pub const CLAIM_MS: u64 = 3_600_000;
/// Time without new key packages after which a device loses its leaf: 90 days.
pub const LEAF_MS: u64 = 90 * 86_400_000;
/// Length of a sealed vault.
pub const VAULT: usize = 30_000;
/// Time in which a new device must take a one-time vault: 10 minutes.
pub const LINK_MS: u64 = 600_000;
/// Time for which a taken one-time vault and an unfinished upload stay: a day.
pub const TRANSFER_MS: u64 = 86_400_000;
/// Bytes of an archive in one request or response.
pub const ARCHIVE_PART: usize = 30_000;
/// Parts of one archive: 60 MB.
pub const ARCHIVE_PARTS: u32 = 2_000;
/// Length of the JSON of a message. With the longest body, the event still fits into a frame.
pub const DATA: usize = 4 * 1024;
/// Length of the type of custom data or of a signal.
pub const DATA_TYPE: usize = 64;
/// Nested arrays and objects in custom data. Common parsers stop at 64, and documents embed it.
pub const DATA_DEPTH: usize = 32;
/// Length of the JSON of a signal. With the longest type, its frame fits into a [`DATAGRAM`].
pub const SIGNAL: usize = 1_000;
/// Length of the id that a backend has for an account.
pub const USER_ID: usize = 128;
/// Profiles that fit into a frame with the longest texts and user ids.
pub const PROFILES_WITH_IDS: usize = 40;
/// Length of the key that a backend has for a conversation.
pub const CONVERSATION_KEY: usize = 128;
/// Length of the reason for which a backend's moderation refuses a post: two sentences.
pub const REFUSAL_REASON: usize = 512;
/// Messages that are streamed in one conversation at the same time.
pub const STREAMED_MESSAGES: usize = 8;
/// Time without a piece after which a streamed message is abandoned. A tool call may take long.
pub const STREAMED_IDLE_MS: u64 = 60_000;
/// Length of the cursor of a list of people or groups.
pub const BROWSE_CURSOR: usize = 128;
/// Open groups in one page. With the longest titles and topics, they fit into a frame.
pub const LISTED_GROUPS: usize = 32;
/// Admins of a server.
pub const TEAM_ADMINS: usize = 50;
/// Signup links that work at the same time: about 5 kB in a response.
pub const SIGN_UP_LINKS: usize = 100;
/// Groups that new accounts join. Each session checks all of them.
pub const DEFAULT_GROUPS: usize = 20;
