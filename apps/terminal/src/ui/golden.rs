//! Compares the screen with the golden files in `tests/golden/`.
//!
//! `UPDATE_GOLDEN=1 cargo test -p rove-terminal` writes the files again. Check the difference
//! before you commit it.

mod actions;
mod composer;
mod drafts;
mod encryption;
mod files;
mod jumps;
mod layouts;
mod pages;
mod people;
mod reading;

use std::path::PathBuf;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use jiff::tz::TimeZone;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::style::{Color, Modifier};
use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{Role, Setting};
use rove_client::{LocalId, Replies, Standing};

use super::render::render;
use super::state::{
    Action, Body, Connection, Focus, Glyphs, Item, Mark, MessageAction, MoreItems, Pane, Presence, Row, State,
};
use super::view;
use crate::consent::{Decision, Reason};

/// Tuesday, 24 November 2026, 09:00 UTC.
const MORNING: u64 = 1_795_510_800_000;
const MINUTE: u64 = 60_000;

fn draw(state: &State) -> Terminal<TestBackend> {
    let (columns, rows) = state.size();
    let mut terminal = Terminal::new(TestBackend::new(columns, rows)).unwrap();
    terminal.draw(|frame| render(state, frame)).unwrap();
    terminal
}

/// Returns the screen as text, without spaces at the end of lines.
fn text(state: &State) -> String {
    let terminal = draw(state);
    let buffer = terminal.backend().buffer();
    let mut out = String::new();
    for y in 0..buffer.area.height {
        let mut line = String::new();
        let mut x = 0;
        while x < buffer.area.width {
            let symbol = buffer[(x, y)].symbol();
            // The first cell of a link has its text between two escape sequences.
            let symbol =
                if symbol.starts_with("\x1b]8;") { &symbol.split('\x1b').nth(2).unwrap()[1..] } else { symbol };
            line.push_str(symbol);
            // Skip the second cell of a wide character.
            x += u16::try_from(crate::wrap::width(symbol)).unwrap().max(1);
        }
        out.push_str(line.trim_end());
        out.push('\n');
    }
    out
}

fn golden(name: &str, state: &State) {
    // Read the variable at run time: the test may have been compiled in another clone.
    let path =
        PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("tests/golden").join(format!("{name}.txt"));
    let now = text(state);
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, &now).unwrap();
    }
    let expected = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(now == expected, "{} differs; the screen is now\n{now}", path.display());
}

fn id(number: u8) -> ConversationId {
    ConversationId([number; 16])
}

fn row(number: u8, title: &str, group: bool, unread: u64) -> Row {
    let presence = (!group).then_some(Presence::Online);
    Row {
        id: id(number),
        title: title.into(),
        name: None,
        last: String::new(),
        caution: None,
        group,
        presence,
        unread,
        mentions: 0,
        encrypted: false,
        favourite: false,
        marked_unread: false,
        has_draft: false,
        has_refused: false,
        asking: 0,
        muted: false,
        request: false,
        queued: 0,
    }
}

fn item(seq: u64, minutes: u64, author: &str, text: &str) -> Item {
    Item {
        time_ms: MORNING + minutes * MINUTE,
        author: author.into(),
        mine: author == "alice",
        body: Body::Text(text.into()),
        spans: rove_client::spans(text, true),
        mark: if author == "alice" { Mark::Read } else { Mark::None },
        ..Item::blank(Seq(seq).into(), Some(Seq(seq)))
    }
}

fn pending(local: u64, minutes: u64, text: &str, mark: Mark) -> Item {
    Item { id: LocalId(local).into(), seq: None, local: Some(LocalId(local)), mark, ..item(0, minutes, "alice", text) }
}

fn pane(items: Vec<Item>) -> Pane {
    Pane {
        title: "bob".into(),
        group: false,
        presence: Some(Presence::Online),
        role: Role::Member,
        items,
        ..Pane::new(id(1))
    }
}

fn state() -> State {
    let mut state = State::new("alice", AccountId(1), TimeZone::UTC);
    state.now_ms = MORNING + 60 * MINUTE;
    state.connection = Connection::Connected { rtt_ms: 12, carrier: rove_client::Carrier::Quic };
    state.set_rows(vec![
        row(1, "bob", false, 0),
        Row { mentions: 2, ..row(2, "Lunch at the station", true, 12) },
        Row { presence: Some(Presence::Offline { last_seen_ms: 0 }), queued: 2, ..row(3, "carla", false, 0) },
        Row { muted: true, ..row(4, "火车站的朋友们和其他人", true, 1_500) },
    ]);
    state
}

/// A conversation with an example of each kind of item.
fn busy() -> State {
    let mut state = state();
    let yesterday = Item { time_ms: MORNING - 600 * MINUTE, ..item(4, 0, "bob", "See you tomorrow then.") };
    let mut replied = item(
        7,
        2,
        "bob",
        "Half past twelve, by the station? I could also do one o'clock if your meeting takes \
         longer than you think, as it always does.",
    );
    replied.reply_to = Some((Seq(6), "alice: Are we still on for lunch?".into()));
    replied.reactions = vec![("👍".into(), 1), ("🚉".into(), 2)];
    replied.own_reactions = vec!["👍".into(), "🚉".into()];
    let mut edited = item(
        8,
        3,
        "alice",
        "Perfect. 火车站见 🚉 https://maps.example/a/very/long/link/that/fits/in/no/line/of/this/size",
    );
    edited.edited = true;
    edited.mark = Mark::Delivered;
    let mut show = pane(vec![
        yesterday,
        Item { body: Body::Notice("alice renamed the group to \"Lunch\"".into()), ..item(5, 0, "alice", "") },
        item(6, 1, "alice", "Are we still on for lunch?"),
        replied,
        edited,
        Item { mark: Mark::Posted, ..item(9, 4, "alice", "On my way") },
        pending(1, 5, "Walking out of the Wi-Fi", Mark::Sending),
        pending(2, 5, "no network here", Mark::Queued),
        pending(3, 6, "and this one never arrives", Mark::Failed("not a member, or no permission".into())),
    ]);
    show.typing = vec!["bob".into()];
    state.show(show);
    state.input.insert("Take an umbrella, it looks like ra");
    state
}

/// Like [`busy`], without the unsent messages.
fn all_sent() -> State {
    let mut state = busy();
    state.pane.as_mut().unwrap().items.retain(|item| item.seq.is_some());
    state
}

fn press(state: &mut State, code: KeyCode, modifiers: KeyModifiers) -> Option<Action> {
    state.key(KeyEvent::new(code, modifiers))
}

/// Presses each key, and returns the action of the last one.
fn keys(state: &mut State, keys: &str) -> Option<Action> {
    let code = |key| match key {
        '↑' => KeyCode::Up,
        '↓' => KeyCode::Down,
        '⎋' => KeyCode::Esc,
        '\n' => KeyCode::Enter,
        '\t' => KeyCode::Tab,
        key => KeyCode::Char(key),
    };
    keys.chars().fold(None, |_, key| press(state, code(key), KeyModifiers::NONE))
}

/// Returns the highlighted text below the first line.
fn highlighted(state: &State) -> String {
    let terminal = draw(state);
    let cells = terminal.backend().buffer().content().iter().skip(state.size().0.into());
    let text: String =
        cells.filter(|cell| cell.modifier.contains(Modifier::REVERSED)).map(ratatui::buffer::Cell::symbol).collect();
    text.trim_end().to_owned()
}

fn on(seq: u64, action: MessageAction) -> Action {
    Action::Message(Seq(seq), action)
}

fn send(text: &str) -> Action {
    Action::Send { text: text.into(), reply_to: None, formatted: true }
}

/// A group with a topic, a pin, a thread, a mention and formatting.
fn group(role: Role) -> State {
    let replies = Some(Replies { count: 3, last_ms: MORNING, unread: true });
    let items = vec![
        item(2, 0, "bob", "The **menu** is at https://lunch.example/menu"),
        Item { replies, ..item(3, 1, "alice", "Who books the table?") },
        Item { mentions_me: true, ..item(7, 2, "carla", "> no fish\n@everyone is that `still` true?") },
        Item { automatic: true, ..item(8, 3, "weather", "Rain at noon") },
        Item {
            expires_ms: Some(MORNING + 180 * MINUTE),
            reply_to: Some((Seq(1), "an earlier message".into())),
            ..item(9, 4, "bob", "The door code is 4711")
        },
    ];
    let mut pane = Pane { title: "Lunch".into(), role, member_count: 4, items, ..Pane::new(id(2)) };
    pane.settings.set(Setting::Topic.to_text("Tuesdays at noon"));
    pane.settings.set_pins(&[Seq(2)]);
    let mut state = state();
    state.show(pane);
    state.members = ["bob".into(), "carla".into()].into();
    state
}

#[test]
fn a_busy_conversation_in_80_by_24() {
    golden("busy", &busy());
}

#[test]
fn a_busy_conversation_without_unicode_and_colours() {
    let mut state = busy();
    state.glyphs = Glyphs::Plain;
    state.colour = false;
    golden("busy-plain", &state);
    let terminal = draw(&state);
    let cells = terminal.backend().buffer().content();
    assert!(cells.iter().all(|cell| cell.fg == Color::Reset && cell.bg == Color::Reset));
}

#[test]
fn an_empty_list_explains_how_to_start_a_chat() {
    let mut state = State::new("alice", AccountId(1), TimeZone::UTC);
    state.connection = Connection::Connecting;
    golden("empty", &state);
}

#[test]
fn a_portal_is_named_until_it_is_gone() {
    let mut state = state();
    let outage = rove_client::Outage::certificate("a:1", "it has expired", None);
    state.set_connection(super::view::connection(&rove_client::ConnectionState::Connecting, Some(outage), 0));
    assert!(text(&state).contains("offline (untrusted certificate; the network may need a log-in)"));
    assert!(text(&state).contains("it has expired"));
    state.set_connection(Connection::Connecting);
    assert!(!text(&state).contains("certificate"));
}

#[test]
fn the_connection_line_counts_down() {
    let mut state = state();
    state.connection =
        Connection::Waiting { why: "the server cannot be reached".into(), until_ms: state.now_ms + 2_100 };
    let first = |state: &State| text(state).lines().next().unwrap().to_owned();
    assert!(first(&state).ends_with(" offline (the server cannot be reached), reconnecting in 3 s"));
    state.connection = Connection::Closed { why: "this device was logged out: log in again".into() };
    assert!(first(&state).ends_with(" closed: this device was logged out: log in again"));
}

#[test]
fn the_start_and_the_first_new_message_are_marked() {
    let mut state = state();
    let mut show = pane(vec![item(1, 0, "bob", "read"), item(2, 1, "bob", "not read"), item(3, 2, "bob", "neither")]);
    show.read_before = Some(Seq(1));
    show.older = MoreItems::Nothing;
    show.presence = Some(Presence::Offline { last_seen_ms: MORNING });
    state.show(show);
    golden("new", &state);
}

#[test]
fn an_own_name_that_is_longer_than_both_handles_is_not_cut() {
    let mut state = state();
    state.show(pane(vec![Item { author: "Alice Lind".into(), ..item(2, 0, "alice", "hello") }]));
    assert!(text(&state).contains("Alice Lind hello"), "{}", text(&state));
}

#[test]
fn a_narrow_terminal_shows_one_thing_at_a_time() {
    let mut state = busy();
    state.resize(40, 16);
    golden("narrow", &state);
    press(&mut state, KeyCode::Tab, KeyModifiers::NONE);
    golden("narrow-list", &state);
}

#[test]
fn terminals_of_any_size_can_be_drawn() {
    let mut state = busy();
    for (columns, rows) in [(1, 1), (10, 3), (20, 8), (21, 9), (60, 8), (61, 200), (300, 10)] {
        state.resize(columns, rows);
        for typed in ["/", "@", "↑", "/settings\n↓↓↓↓↓↓↓↓", &"**long** ".repeat(30)] {
            let mut state = group(Role::Owner);
            state.resize(columns, rows);
            keys(&mut state, typed);
            draw(&state);
        }
        draw(&state);
        press(&mut state, KeyCode::F(1), KeyModifiers::NONE);
        draw(&state);
        press(&mut state, KeyCode::F(1), KeyModifiers::NONE);
    }
}

#[test]
fn the_help_shows_the_keys() {
    let mut state = busy();
    press(&mut state, KeyCode::F(1), KeyModifiers::NONE);
    golden("help", &state);
    press(&mut state, KeyCode::Char('x'), KeyModifiers::NONE);
    assert!(state.overlay.is_none() && !state.input.text().ends_with('x'));
}

#[test]
fn a_long_input_uses_several_rows() {
    let mut state = busy();
    state.input.insert(&" and then some more".repeat(6));
    golden("writing", &state);
    let mut terminal = draw(&state);
    let cursor = terminal.get_cursor_position().unwrap();
    let (rows, row, _) = super::layout::input_rows(&state);
    assert_eq!((rows.len(), row), (3, 2));
    assert_eq!(cursor.y, 22);
}

#[test]
fn the_read_mark_has_its_own_colour() {
    let state = busy();
    let terminal = draw(&state);
    let buffer = terminal.backend().buffer();
    let ticks: Vec<_> = buffer.content().iter().filter(|cell| cell.symbol() == "✓").collect();
    // Two marks for read, two for delivered, one for posted.
    assert_eq!(ticks.len(), 5);
    assert_eq!(ticks.iter().filter(|cell| cell.fg == Color::Cyan && cell.modifier.contains(Modifier::BOLD)).count(), 2);
}

#[test]
fn messages_cannot_control_the_terminal() {
    let mut state = state();
    state.show(pane(vec![item(1, 0, "b\u{1b}[2Jb", "\u{1b}]0;title\u{7}\u{9b}31m\u{202e}olleh")]));
    let screen = text(&state);
    assert!(!screen.chars().any(|character| character != '\n' && (character.is_control() || character == '\u{202e}')));
}

fn long() -> State {
    let mut state = state();
    state.show(pane((1..=100).map(|seq| item(seq, seq, "bob", &format!("message {seq}"))).collect()));
    state
}

#[test]
fn page_up_scrolls_and_loads_older_messages() {
    let mut state = long();
    assert!(text(&state).contains("message 100\n"));
    assert_eq!(press(&mut state, KeyCode::PageUp, KeyModifiers::NONE), None);
    let screen = text(&state);
    assert!(screen.contains("message 83\n") && !screen.contains("message 84\n"), "{screen}");
    let mut loads = None;
    for _ in 0..20 {
        loads = loads.or(press(&mut state, KeyCode::PageUp, KeyModifiers::NONE));
    }
    assert_eq!(loads, Some(Action::Older));
    assert!(text(&state).contains("message 1\n"));
    assert!(text(&state).contains("fetching older messages"));
    for _ in 0..20 {
        press(&mut state, KeyCode::PageDown, KeyModifiers::NONE);
    }
    assert!(state.at_bottom());
}

#[test]
fn new_messages_do_not_move_a_scrolled_timeline() {
    let mut state = long();
    press(&mut state, KeyCode::PageUp, KeyModifiers::NONE);
    let timeline = |state: &State| text(state).lines().skip(2).take(17).map(str::to_owned).collect::<Vec<_>>();
    let before = timeline(&state);
    let mut items = state.pane.as_ref().unwrap().items.clone();
    items.push(item(101, 101, "bob", &"a long new message ".repeat(9)));
    items.push(pending(1, 102, "mine", Mark::Queued));
    state.set_items(items);
    assert_eq!(timeline(&state), before);
    let mut items: Vec<Item> = vec![Item { seq: Some(Seq(0)), ..item(0, 0, "bob", "older") }];
    items.extend(state.pane.as_ref().unwrap().items.clone());
    state.set_items(items);
    assert_eq!(timeline(&state), before);
    // The newest items are unloaded when many older ones are loaded. They are loaded again when the
    // user scrolls down.
    let mut items = state.pane.as_ref().unwrap().items.clone();
    items.retain(|item| item.seq.is_some_and(|seq| seq < Seq(95)));
    state.pane.as_mut().unwrap().newer = MoreItems::More;
    state.set_items(items);
    assert_eq!(timeline(&state), before);
    assert_eq!(press(&mut state, KeyCode::PageDown, KeyModifiers::NONE), Some(Action::Newer));
    press(&mut state, KeyCode::PageDown, KeyModifiers::NONE);
    assert!(!state.at_bottom(), "the newest messages are not on the screen");
}

#[test]
fn enter_sends_and_drafts_belong_to_conversations() {
    let mut state = busy();
    press(&mut state, KeyCode::Char('i'), KeyModifiers::NONE);
    press(&mut state, KeyCode::Char('n'), KeyModifiers::NONE);
    assert_eq!(press(&mut state, KeyCode::Char('n'), KeyModifiers::CONTROL), Some(Action::Open(id(2))));
    state.show(Pane { id: id(2), ..pane(Vec::new()) });
    assert!(state.input.is_empty());
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), None, "nothing to send");
    state.show(pane(Vec::new()));
    state.input.insert("Take an umbrella, it looks like rain");
    let sent = press(&mut state, KeyCode::Enter, KeyModifiers::NONE);
    assert_eq!(sent, Some(send("Take an umbrella, it looks like rain")));
    assert!(state.input.is_empty());
}

#[test]
fn commands_are_posted_only_after_a_double_slash() {
    let mut state = busy();
    let mut enter = |text: &str| {
        state.input.take();
        state.input.insert(text);
        (press(&mut state, KeyCode::Enter, KeyModifiers::NONE), state.notice.take())
    };
    assert_eq!(enter("/open @dora").0, Some(Action::OpenHandle("dora".into())));
    assert_eq!(enter("/group tea bo @cy").0, Some(Action::NewGroup("tea".into(), vec!["bo".into(), "cy".into()])));
    assert_eq!(enter("//shrug").0, Some(send("/shrug")));
    assert_eq!(enter("/quit").0, Some(Action::Quit));
    let (action, notice) = enter("/etc/passwd is a file");
    assert_eq!(action, None);
    assert!(notice.unwrap().contains("begin with //"));
    assert_eq!(state.input.text(), "/etc/passwd is a file");
}

#[test]
fn a_rejected_post_can_be_retried_or_removed() {
    let mut state = busy();
    let again = press(&mut state, KeyCode::Char('r'), KeyModifiers::CONTROL);
    assert_eq!(again, Some(Action::Retry(LocalId(3))));
    assert_eq!(press(&mut state, KeyCode::Char('x'), KeyModifiers::CONTROL), Some(Action::Cancel(LocalId(3))));
    state.set_items(vec![item(1, 0, "bob", "hi")]);
    assert_eq!(press(&mut state, KeyCode::Char('r'), KeyModifiers::CONTROL), None);
    assert!(text(&state).contains("there is no rejected message"));
}

#[test]
fn the_selection_follows_its_conversation() {
    let mut state = state();
    assert_eq!(state.focus, Focus::List);
    press(&mut state, KeyCode::Down, KeyModifiers::NONE);
    let mut rows = state.rows.clone();
    rows.rotate_left(1);
    state.set_rows(rows);
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), Some(Action::Open(id(2))));
    state.set_rows(Vec::new());
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), None);
}

#[test]
fn the_first_conversation_can_start_from_an_empty_screen() {
    let mut state = State::new("alice", AccountId(1), TimeZone::UTC);
    press(&mut state, KeyCode::Tab, KeyModifiers::NONE);
    for character in "/open bob".chars() {
        assert_eq!(press(&mut state, KeyCode::Char(character), KeyModifiers::NONE), None);
    }
    assert!(text(&state).contains("> /open bob"));
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), Some(Action::OpenHandle("bob".into())));
    state.input.insert("hello?");
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), None, "no conversation is open");
    assert_eq!(state.input.text(), "hello?");
}

#[test]
fn requests_are_listed_apart_and_say_what_to_do() {
    let mut state = state();
    let requests = [row(5, "dora", false, 1), row(6, "Chess", true, 0)];
    let requests = requests.map(|row| Row { request: true, presence: None, ..row });
    state.set_rows([&requests[..], &state.rows].concat());
    let mut names = view::Names::default();
    names.learn(AccountId(5), "dora-with-a-very-long-handle");
    let mut hint = |group| view::hint(Standing::Request(AccountId(5)), group, &mut names);
    let items = vec![item(2, 0, "dora", "Hello, we met on the train")];
    state.show(Pane { id: id(5), title: "dora".into(), presence: None, hint: hint(false), ..pane(items) });
    golden("request", &state);
    state.show(Pane { id: id(6), title: "Chess".into(), group: true, hint: hint(true), ..pane(Vec::new()) });
    golden("invitation", &state);
}

#[test]
fn a_report_needs_a_reason() {
    let mut state = state();
    state.show(pane(Vec::new()));
    state.input.insert("/report @bob");
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), None);
    assert!(text(&state).contains("spam|harassment|illegal|impersonation|other [COMMENT]"));
    state.input.insert(" spam every day");
    let report = Decision::Report {
        handle: Some("@bob".into()),
        reason: Reason::Spam,
        comment: "every day".into(),
        seqs: Vec::new(),
    };
    assert_eq!(press(&mut state, KeyCode::Enter, KeyModifiers::NONE), Some(Action::Decide(report)));
}
