//! Compares the numbers, meanings and limits in the code with `spec/registry.toml`.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeMap;

use rove_protocol::ids;
use rove_protocol::limits;
use rove_protocol::registry::*;
use toml::Value;

const FILE: &str = include_str!("../../spec/registry.toml");
const REGISTRY_SOURCE: &str = include_str!("../src/registry.rs");
const LIMITS_SOURCE: &str = include_str!("../src/limits.rs");

fn file() -> toml::Table {
    FILE.parse().unwrap()
}

/// Value, name and meaning of each entry.
pub(crate) type Entries = Vec<(i64, String, String)>;

fn of_code<T: Copy>(all: &[(T, &str, &str)], value: impl Fn(T) -> i64) -> Entries {
    let tidy = |doc: &str| doc.split_whitespace().collect::<Vec<_>>().join(" ");
    all.iter().map(|(entry, name, doc)| (value(*entry), (*name).to_owned(), tidy(doc))).collect()
}

pub(crate) fn registries_of_code() -> BTreeMap<String, Entries> {
    macro_rules! tables {
        ($($name:ident),*) => {
            BTreeMap::from([$( (stringify!($name).to_owned(), of_code($name::ALL, |entry| entry.0.into())), )*])
        };
    }
    tables!(
        StreamType,
        FrameType,
        Method,
        ErrorCode,
        EventKind,
        PostExtension,
        HelloExtension,
        WelcomeExtension,
        OpenExtension,
        RefusedExtension,
        HeartbeatExtension,
        ProfileExtension,
        LineExtension,
        Preference,
        Setting,
        NotifyLevel,
        PushService,
        ContentType,
        FileKind,
        ConversationKind,
        Role,
        StreamMode,
        UnavailableReason,
        PresenceStatus,
        ClientState,
        Anchor,
        Standing,
        RequestAnswer,
        Audience,
        ReportReason,
        ErasureKind,
        VaultStage
    )
}

fn registries_of_file() -> BTreeMap<String, Entries> {
    let file = file();
    let tables = file["registries"].as_table().unwrap();
    tables
        .iter()
        .map(|(name, table)| {
            let text = |entry: &Value, key| entry[key].as_str().unwrap().to_owned();
            let entries = table["values"].as_array().unwrap().iter();
            let entries = entries
                .map(|entry| (entry["value"].as_integer().unwrap(), text(entry, "name"), text(entry, "meaning")));
            (name.clone(), entries.collect())
        })
        .collect()
}

#[test]
fn registries_match_the_specification() {
    assert_eq!(registries_of_file(), registries_of_code());
}

#[test]
fn every_registry_of_the_code_is_compared() {
    let declared = REGISTRY_SOURCE.matches("\nregistry! {").count();
    // `Method` has a file of its own.
    assert_eq!(registries_of_code().len(), declared + 1);
}

#[test]
fn every_registry_has_a_rule_for_unknown_values() {
    for (name, table) in file()["registries"].as_table().unwrap() {
        assert!(table.get("unknown").and_then(Value::as_str).is_some_and(|rule| !rule.is_empty()), "{name}");
    }
}

macro_rules! limits_by_name {
    ($($name:ident),* $(,)?) => {
        BTreeMap::from([$( (stringify!($name).to_owned(), u64::try_from(limits::$name).unwrap()), )*])
    };
}

#[allow(clippy::too_many_lines, reason = "each limit has a line")]
pub(crate) fn limits_of_code() -> BTreeMap<String, u64> {
    limits_by_name!(
        BODY,
        FRAME,
        FRAME_BEFORE_WELCOME,
        CREDIT_BEFORE_WELCOME,
        HELLO_DEADLINE_MS,
        FRAME_DEADLINE_MS,
        IDLE_TIMEOUT_MS,
        UNANSWERED_HEARTBEATS,
        EXTENSIONS,
        LIST_ITEMS,
        CONVERSATION_STREAMS,
        FETCH_STREAMS,
        BIDI_STREAMS,
        UNANSWERED_POSTS,
        REQUESTS_IN_FLIGHT,
        FETCHES_IN_FLIGHT,
        INLINE_EVENT,
        REPLAY_QUEUE,
        PAGE_EVENTS,
        WATCHED_ACCOUNTS,
        DATAGRAM,
        HANDLE,
        TITLE,
        PASSWORD,
        PASSWORD_MIN,
        CLIENT_NAME,
        MEMBERS,
        MEMBERS_PER_REQUEST,
        MENTIONS,
        ACCOUNTS_PER_REQUEST,
        SECRET,
        RECEIPT_MEMBERS,
        TYPING_MEMBERS,
        PREFERENCES,
        PREFERENCE,
        UNREAD_MENTIONS,
        NOTIFY_ALL_MEMBERS,
        PUSH_ADDRESS,
        REQUEST_EVENTS,
        REPORTED_EVENTS,
        REPORT_COMMENT,
        PROFILES_PER_REQUEST,
        SETTINGS,
        OTHER_SETTINGS,
        OTHER_SETTINGS_BYTES,
        TOPIC,
        PINS,
        KEY_PINS,
        ASKING,
        UNREAD_EVERYONE,
        THREAD_FOLLOWERS,
        LISTED_THREADS,
        PICTURE_PART,
        RELATED_TARGETS,
        FILES_PER_POST,
        FILE_NAME,
        PREVIEW,
        SKETCH,
        LINK_URL,
        LINK_DESCRIPTION,
        AVATAR,
        FOUND_PEOPLE,
        DELIVERIES,
        JOURNALS,
        REACTION,
        REACTION_EXTRAS,
        ACCOUNT_REACTIONS,
        SEARCH_TEXT,
        SEARCH_HITS,
        REPORTED_COPIES,
        SEALED_BODY,
        ENCRYPTED_MEMBERS,
        LEAVES,
        KEY_PACKAGE,
        KEY_PACKAGES,
        ROSTER_LEAVES,
        COMMIT,
        COMMIT_PART,
        CLAIM_MS,
        LEAF_MS,
        VAULT,
        LINK_MS,
        TRANSFER_MS,
        ARCHIVE_PART,
        ARCHIVE_PARTS,
        DATA,
        DATA_TYPE,
        DATA_DEPTH,
        SIGNAL,
        USER_ID,
        PROFILES_WITH_IDS,
        CONVERSATION_KEY,
        REFUSAL_REASON,
        STREAMED_MESSAGES,
        STREAMED_IDLE_MS,
        BROWSE_CURSOR,
        LISTED_GROUPS,
        TEAM_ADMINS,
        SIGN_UP_LINKS,
        DEFAULT_GROUPS,
    )
}

#[test]
fn limits_match_the_specification() {
    let of_file: BTreeMap<String, u64> = file()["limits"]
        .as_table()
        .unwrap()
        .iter()
        .map(|(name, value)| (name.clone(), u64::try_from(value.as_integer().unwrap()).unwrap()))
        .collect();
    assert_eq!(of_file, limits_of_code());
}

#[test]
fn every_limit_of_the_code_is_compared() {
    let declared = LIMITS_SOURCE.lines().filter_map(|line| line.strip_prefix("pub const ")?.split(':').next());
    let known = limits_of_code();
    for name in declared {
        assert!(known.contains_key(name), "{name}");
    }
}

#[test]
fn protocol_constants_match_the_specification() {
    let file = file();
    let protocol = &file["protocol"];
    assert_eq!(protocol["alpn"].as_str().unwrap().as_bytes(), ALPN);
    assert_eq!(protocol["shards"].as_integer(), Some(i64::from(ids::SHARDS)));
    let grease = |key: &str| u64::try_from(protocol["grease"][key].as_integer().unwrap()).unwrap();
    let listed: Vec<u64> = (0..20).map(|n| grease("first") + n * grease("step")).collect();
    let found: Vec<u64> = (0..=*listed.last().unwrap()).filter(|value| is_grease(*value)).collect();
    assert_eq!(listed, found);
}

#[test]
fn extensions_of_messages_have_a_registry() {
    let file = file();
    let registries = file["registries"].as_table().unwrap();
    for (message, registry) in file["extensions"].as_table().unwrap() {
        // `Profile` is an item of a list.
        assert!(message == "Profile" || FrameType::ALL.iter().any(|(_, name, _)| name == message), "{message}");
        assert!(registries.contains_key(registry.as_str().unwrap()), "{message}");
    }
    // An event keeps the extensions of its post.
    assert_eq!(file["extensions"]["Post"], file["extensions"]["Event"]);
}
