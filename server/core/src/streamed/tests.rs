//! Three tables exchange notes over a network that loses, repeats and reorders them.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rove_protocol::frame::FrameDecoder;
use rove_protocol::ids::{AccountId, ConversationId, NodeId, Seq, WriterId};
use rove_protocol::limits::{self, STREAMED_IDLE_MS};
use rove_protocol::message::ConversationDown;

use super::*;
use crate::apply_version::WITH_SAFE_DEFAULTS;

const KEY: StreamedKey = (ConversationId([1; 16]), WriterId([2; 16]));
const HEAD: StreamedHead = StreamedHead {
    backend: AccountId(7),
    author: AccountId(7),
    time_ms: 1,
    reply_to: Seq(0),
    thread: Seq(0),
    formatted: false,
};
const NODES: usize = 3;

fn piece(offset: usize, text: &str) -> Piece<'_> {
    Piece { head: HEAD, members_at: Seq(1), last_event: Seq(1), apply_version: WITH_SAFE_DEFAULTS, offset, text }
}

/// The streamed message on a client's screen.
#[derive(Default)]
struct Screen {
    reader: StreamedReader,
    joined: Seq,
    text: Option<String>,
    is_stopping: bool,
    bytes: usize,
}

impl Screen {
    fn update(&mut self, table: &StreamedTable, head: Seq) {
        let frames = self.reader.frames(table, KEY.0, head, self.joined);
        self.bytes += frames.len();
        let mut decoder = FrameDecoder::new(usize::MAX);
        decoder.feed(&frames);
        while let Some(frame) = decoder.next_frame().unwrap() {
            match ConversationDown::decode(frame).unwrap() {
                Some(ConversationDown::StreamedList(list)) => {
                    let before = self.text.take().unwrap_or_default();
                    self.text = (!list.messages.is_empty()).then_some(before);
                    self.is_stopping = list.messages.iter().any(|info| info.stopping);
                }
                Some(ConversationDown::StreamedText(next)) => {
                    let text = self.text.as_mut().unwrap();
                    assert_eq!(next.offset as usize, text.len());
                    text.push_str(&next.text);
                }
                other => panic!("{other:?}"),
            }
        }
    }
}

#[derive(Default)]
struct Play {
    tables: [StreamedTable; NODES],
    screens: [Screen; NODES],
    /// The sender, the receiver, and the note.
    network: Vec<(usize, usize, StreamedNote)>,
    /// All that the backend has written.
    text: String,
    /// The most bytes that a majority has had at once.
    acknowledged: usize,
    is_stopped: bool,
    now_ms: u64,
}

impl Play {
    fn tell_all(&mut self, from: usize, note: &StreamedNote) {
        self.network.extend((0..NODES).filter(|to| *to != from).map(|to| (from, to, note.clone())));
    }

    /// Sends the text from `offset` on, and repeats as the node asks.
    fn send(&mut self, node: usize, mut offset: usize) {
        let table = &mut self.tables[node];
        if let Err(error) = table.append(KEY, piece(offset, &self.text[offset..]), self.now_ms) {
            let PieceError::Gap(known) = error else { panic!("{error:?}") };
            assert!(known < offset);
            offset = known;
            table.append(KEY, piece(offset, &self.text[offset..]), self.now_ms).unwrap();
        }
        let note = table.forward_piece(KEY, offset, 1, self.now_ms);
        self.tell_all(node, &note);
    }

    fn deliver(&mut self, (from, to, note): (usize, usize, StreamedNote)) {
        let heard = self.tables[to].hear(&note, self.now_ms);
        self.network.extend(heard.response.map(|response| (to, from, response)));
        if heard.has_changed {
            self.screens[to].update(&self.tables[to], Seq(1));
        }
    }

    fn pass(&mut self, ms: u64) {
        self.now_ms += ms;
        for node in 0..NODES {
            self.tables[node].expire(self.now_ms);
            for note in self.tables[node].ask_about_quiet(self.now_ms) {
                self.tell_all(node, &note);
            }
        }
    }

    fn pass_without_loss(&mut self, ms: u64) {
        self.pass(ms);
        while let Some(sent) = self.network.pop() {
            self.deliver(sent);
        }
    }

    fn act(&mut self, kind: u8, number: usize) {
        let node = number % NODES;
        let at = number.checked_rem(self.network.len());
        match (kind, at) {
            (0..=3, _) => {
                let offset = self.text.len();
                self.text.push_str(["a", "ü ", "🚕", ""][number % 4]);
                self.send(node, offset);
            }
            (4, _) => self.send(node, 0),
            (5..=9, Some(at)) => {
                let sent = self.network.swap_remove(at);
                self.deliver(sent);
            }
            (10, Some(at)) => self.deliver(self.network[at].clone()),
            (11 | 12, Some(at)) => _ = self.network.swap_remove(at),
            (13, _) => {
                // Notes end with their connection.
                self.network.retain(|(_, to, _)| *to != node);
                self.tables[node] = StreamedTable::default();
                self.screens[node] = Screen::default();
            }
            _ => self.pass(number as u64),
        }
        self.screens[node].update(&self.tables[node], Seq(1));
        for (table, screen) in self.tables.iter().zip(&self.screens) {
            let known = table.get(KEY).map(|message| &message.text);
            assert!(known.is_none_or(|known| self.text.starts_with(known)), "{known:?}");
            assert_eq!(screen.text.as_ref(), known);
        }
        self.check_bare_end();
    }

    /// A majority that may end the message without its length must have all acknowledged text.
    fn check_bare_end(&mut self) {
        let length = |table: &StreamedTable| table.get(KEY).map_or(0, |message| message.text.len());
        let mut lengths = self.tables.each_ref().map(length);
        lengths.sort_unstable();
        self.acknowledged = self.acknowledged.max(lengths[NODES / 2]);
        let mut trusted: Vec<usize> =
            self.tables.iter().filter(|table| table.has_followed_live(KEY)).map(length).collect();
        trusted.sort_unstable();
        assert!(trusted.get(NODES / 2).is_none_or(|most| *most >= self.acknowledged), "{trusted:?}");
    }

    fn shown(&mut self) -> Vec<(Option<String>, bool)> {
        let all = self.screens.iter_mut().zip(&self.tables);
        all.map(|(screen, table)| {
            screen.update(table, Seq(1));
            (screen.text.clone(), screen.is_stopping)
        })
        .collect()
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn all_nodes_show_the_whole_text_and_then_its_end(
        acts in proptest::collection::vec((0..16_u8, 0..300_usize), 0..120),
        (last, stops, ends) in (0..NODES, any::<bool>(), any::<bool>()),
    ) {
        let mut play = Play::default();
        for (kind, number) in acts {
            play.act(kind, number);
        }
        play.send(last, play.text.len());
        play.is_stopped = stops && play.tables[last].stop(KEY, AccountId(3));
        let late = std::mem::take(&mut play.network);
        play.pass_without_loss(2_000);
        assert_eq!(play.shown(), vec![(Some(play.text.clone()), play.is_stopped); NODES]);
        if ends {
            play.tables[last].end(KEY, Seq(2), play.now_ms);
            play.pass_without_loss(2_000);
            play.network = late;
            play.pass_without_loss(0);
        } else {
            (0..STREAMED_IDLE_MS / 500).for_each(|_| play.pass_without_loss(500));
        }
        assert_eq!(play.shown(), vec![(None, false); NODES]);
    }
}

#[test]
fn a_restarted_node_confirms_a_text_but_not_that_it_is_whole() {
    let mut old = StreamedTable::default();
    old.append(KEY, piece(0, "one"), 0).unwrap();
    let mut restarted = StreamedTable::default();
    let mut round = |note: StreamedNote, old: &mut StreamedTable| {
        let mut confirmations = Confirmations::new(old, KEY, 2);
        let reply = restarted.hear(&note, 0).response.unwrap();
        if let Some(repair) = old.hear(&reply, 0).response {
            confirmations.count(NodeId(2), &reply);
            assert!(!confirmations.has_majority(), "the node lacks the text");
            confirmations.count(NodeId(2), &restarted.hear(&repair, 0).response.unwrap());
        } else {
            confirmations.count(NodeId(2), &reply);
        }
        (confirmations.has_majority(), confirmations.has_all_pieces(old), confirmations.has_all_nodes())
    };
    assert_eq!(round(old.ask(KEY, 1, 0), &mut old), (true, false, false));
    old.append(KEY, piece(3, ""), 0).unwrap();
    assert_eq!(round(old.forward_piece(KEY, 3, 2, 0), &mut old), (true, true, false));
}

#[test]
fn a_piece_that_arrives_late_does_not_hide_a_restart() {
    let mut play = Play { text: "one".to_owned(), ..Play::default() };
    play.send(0, 0);
    let late = play.network.pop().unwrap();
    play.text.push_str(" two");
    play.send(0, 3);
    play.network.retain(|(_, to, _)| *to == 1);
    play.pass_without_loss(0);
    play.check_bare_end();
    assert_eq!(play.acknowledged, 7);
    play.act(13, 0);
    play.act(13, 1);
    play.deliver(late);
    play.pass_without_loss(2_000);
    play.check_bare_end();
}

#[test]
fn a_piece_must_continue_or_repeat_the_text() {
    let mut table = StreamedTable::default();
    assert_eq!(table.append(KEY, piece(1, "x"), 0), Err(PieceError::Gap(0)));
    assert!(table.is_empty());
    let long = "x".repeat(limits::BODY);
    for (offset, text, result) in [
        (0, "Grü", Ok(())),
        (2, "üß", Ok(())),
        (0, "Gr", Ok(())),
        (3, "", Err(PieceError::Differs)),
        (2, "u", Err(PieceError::Differs)),
        (7, "x", Err(PieceError::Gap(6))),
        (6, &long, Err(PieceError::TooLong)),
    ] {
        assert_eq!(table.append(KEY, piece(offset, text), 0), result, "{offset} {text}");
    }
    assert_eq!(table.append(KEY, piece(6, "!"), LIFETIME_MS), Err(PieceError::TooOld));
    assert_eq!(table.completed(KEY, 6, "!"), Ok("Grüß!".to_owned()));
    table.end(KEY, Seq(0), 0);
    assert_eq!(table.append(KEY, piece(0, "Grü"), 1), Err(PieceError::Ended(Seq(0))));
}

#[test]
fn conversations_backends_and_nodes_have_limits() {
    let mut table = StreamedTable::default();
    let mut fill = |conversation: Option<u8>, backend: u64| {
        let key = |number: u128| {
            let own = (u128::from(backend) << 64 | number).to_be_bytes();
            (ConversationId(conversation.map_or(own, |byte| [byte; 16])), WriterId(own))
        };
        let first = Piece { head: StreamedHead { backend: AccountId(backend), ..HEAD }, ..piece(0, "") };
        (0..).find_map(|count| table.append(key(count as u128), first, 0).err().map(|error| (count, error))).unwrap()
    };
    assert_eq!(fill(Some(9), 1), (limits::STREAMED_MESSAGES, PieceError::ConversationFull));
    for backend in 2..=4 {
        assert_eq!(fill(None, backend), (OF_BACKEND, PieceError::BackendFull));
    }
    assert_eq!(fill(None, 5), (OF_BACKEND - limits::STREAMED_MESSAGES, PieceError::NodeFull));
    assert_eq!(table.expire(STREAMED_IDLE_MS).len(), OF_NODE);
    assert_eq!(
        table.append(KEY, Piece { head: StreamedHead { backend: AccountId(2), ..HEAD }, ..piece(0, "") }, 0),
        Ok(())
    );
}

#[test]
fn a_reader_gets_each_byte_once_and_none_before_it_knows_the_members() {
    let mut table = StreamedTable::default();
    let mut screen = Screen::default();
    for number in 0..200 {
        table.append(KEY, piece(number * 10, "0123456789"), 0).unwrap();
        screen.update(&table, Seq(1));
    }
    assert!(screen.bytes < 4_000, "{}", screen.bytes);
    table.append(KEY, Piece { members_at: Seq(5), ..piece(2_000, "secret") }, 0).unwrap();
    for (head, bytes) in [(4, 2_000), (5, 2_006)] {
        screen.update(&table, Seq(head));
        assert_eq!(screen.text.as_ref().map(String::len), Some(bytes));
    }
}

#[test]
fn rove_15_11_1_no_node_shows_a_message_to_an_account_that_joined_after_its_first_piece() {
    let mut first = StreamedTable::default();
    first.append(KEY, Piece { last_event: Seq(3), ..piece(0, "before") }, 0).unwrap();
    first.append(KEY, Piece { members_at: Seq(4), last_event: Seq(4), ..piece(6, " after") }, 0).unwrap();
    // This node has missed the first piece.
    let mut late = StreamedTable::default();
    late.hear(&first.forward_piece(KEY, 0, 1, 0), 0);
    for table in [&first, &late] {
        for (joined, text) in [(3, Some("before after")), (4, None)] {
            let mut screen = Screen { joined: Seq(joined), ..Screen::default() };
            screen.update(table, Seq(4));
            assert_eq!(screen.text.as_deref(), text);
        }
    }
}

#[test]
fn notes_keep_their_released_form_until_all_nodes_know_the_next() {
    let mut table = StreamedTable::default();
    table.append(KEY, Piece { apply_version: WITH_SAFE_DEFAULTS - 1, ..piece(0, "text") }, 0).unwrap();
    let note = table.forward_piece(KEY, 0, 1, 0);
    assert!(matches!(note.content, note::NoteContent::Open(_)));
    let mut other = StreamedTable::default();
    other.hear(&note, 0);
    let mut founder = Screen { joined: Seq(1), ..Screen::default() };
    founder.update(&other, Seq(1));
    assert_eq!(founder.text.as_deref(), Some("text"));
}
