//! Recognises notices by their words, where a client gives them no mark of their own.

/// The beginnings of notices without a nick.
const BEGINNINGS: [&str; 40] = [
    "Now talking ",
    "You are ",
    "You have ",
    "You were ",
    "You left ",
    "You're ",
    "Your nick ",
    "Topic is",
    "Topic for ",
    "Topic set ",
    "Topic changed ",
    "The topic ",
    "No topic ",
    "Set by ",
    "Joins: ",
    "Parts: ",
    "Quits: ",
    "Mode is ",
    "Mode change",
    "Nick change: ",
    "Channel #",
    "Channel mode",
    "Channel created",
    "Homepage for ",
    "Website is ",
    "Users on ",
    "Attempting to ",
    "Rejoined ",
    "Retrieving #",
    "Unable to ",
    "Cannot join ",
    "Connect retry ",
    "Connecting to ",
    "Connection ",
    "Looking up ",
    "Disconnected",
    "Loaded log ",
    "Last message repeated ",
    "Logging session ",
    "Netsplit ",
];

pub(super) fn begins_like_notice(text: &str) -> bool {
    BEGINNINGS.iter().any(|beginning| text.starts_with(beginning))
}

/// Returns whether a text begins with `(user@host)`, in brackets of any kind.
pub(super) fn has_host(text: &str) -> bool {
    let word = text.trim_start().split(' ').next().unwrap_or_default();
    word.starts_with(['(', '[', '<']) && word.contains('@')
}

/// Returns whether the words after a nick report a join, a new mode or the like. The tests are
/// narrow, because `* ines has left the building` is an action.
pub(super) fn is_event(deed: &str) -> bool {
    let words: Vec<&str> = deed.split(' ').filter(|word| !word.is_empty()).take(7).collect();
    let is_place = |word: &str| word.starts_with(['#', '&', '(']);
    match words[..] {
        ["has", "joined" | "left" | "quit"]
        | ["Quit" | "quit" | "join" | "part"]
        | ["has", "quit" | "left", "IRC" | "irc", ..]
        | ["has", "joined" | "left", "the" | "this", "channel" | "channel.", ..]
        | ["is", "now", "known", "as", _]
        | ["sets", "mode" | "mode:" | "modes" | "ban" | "quiet" | "exempt", ..]
        | ["sets" | "removes" | "gives", "channel", "operator" | "half-operator" | "keyword" | "limit", ..]
        | ["gives" | "removes", "voice", "to" | "from", ..]
        | ["removes", "ban" | "quiet" | "exempt", "on", ..]
        | ["removes", "user", "limit"]
        | ["changes", "topic", "to", ..]
        | ["has", "changed", "the", "topic", "to:", ..]
        | ["was", "kicked", "by", _] => true,
        ["has", "joined" | "left" | "quit", location, ..]
        | ["Quit" | "quit" | "part", location, ..]
        | ["was", "kicked", "by", _, location, ..]
        | ["was", "kicked", "from", location, ..]
        | ["has", "kicked", _, "from", location, ..] => is_place(location),
        _ => has_host(deed),
    }
}

/// Returns whether a line without any mark is a notice, as eggdrop, Textual and Pidgin write them.
pub(super) fn is_unmarked_notice(text: &str) -> bool {
    const LABELS: [&str; 9] =
        ["Topic:", "Mode:", "Modes:", "Users:", "Names:", "Notice:", "Error:", "Website:", "mode"];
    const DEEDS: [&str; 13] = [
        "joined ",
        "left ",
        "entered ",
        "kicked ",
        "changed ",
        "has ",
        "was kicked ",
        "is now ",
        "sets ",
        "set ",
        "got netsplit",
        "got lost",
        "returned to ",
    ];
    let (first, deed) = text.split_once(' ').unwrap_or((text, ""));
    let is_deed = !first.ends_with(':') && DEEDS.iter().any(|start| deed.starts_with(start));
    is_deed || first.starts_with('#') || LABELS.contains(&first) || begins_like_notice(text)
}

/// Returns whether the text after `*` may be a notice in another language, if its first word is
/// not known as a nick. An English action has a verb such as `waves` after the nick.
pub(super) fn is_doubtful(first: &str, rest: &str) -> bool {
    let verb = rest.split(' ').next().unwrap_or_default();
    let is_verb = verb.ends_with('s') && verb.bytes().all(|letter| letter.is_ascii_lowercase());
    let mut letters = first.chars();
    let is_word = letters.next().is_some_and(|letter| !letter.is_lowercase()) && letters.all(char::is_alphabetic);
    // HexChat begins each line of a WHOIS with `[nick]`.
    let is_whois = first.starts_with('[') && first.ends_with(']');
    is_whois || first.contains('.') || (!is_verb && (is_word || rest.contains(" #") || rest.starts_with('#')))
}
