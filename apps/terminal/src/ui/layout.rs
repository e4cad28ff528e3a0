//! Computes the layout of the screen and the rows of the timeline. Rows are plain values here.
//! [`super::render`] adds the colours.

use std::ops::Range;

use jiff::tz::TimeZone;
use jiff::{Timestamp, ZonedDateTime};
use rove_client::ids::Seq;
use rove_client::{AttachedFile, FileKind};

use super::picture::{Cells, PictureId};
use super::rich::{self, Piece};
use super::state::{Body, Focus, Glyphs, Item, Mark, MoreItems, Pane, State, Streaming};
use crate::files;
use crate::wrap::{clean, clean_line, cut, pad, width, wrap};

/// The columns and rows that hold the fixed lines and a few words of a message.
pub(super) const SMALLEST: (u16, u16) = (20, 8);
/// On narrower terminals, only the list or the conversation is shown. With 20 columns for the list,
/// a sentence would not fit beside it.
const SIDE_BY_SIDE: u16 = 60;
/// The largest height of the message that the user writes. A paragraph fits, and the conversation
/// stays visible.
const INPUT_ROWS: usize = 5;
/// The largest width of a nick in the timeline. A group always uses it, so that the text does not
/// move when another member writes.
pub(super) const NICK: usize = 10;
/// `HH:MM` and a space.
const CLOCK: usize = 6;
/// A space and two characters.
const MARK: usize = 3;
/// The smallest width of a picture in an album. A narrower one shows nothing.
const TILE: usize = 12;

/// Returns the width of the list beside the conversation. 0 if only one of them is shown.
pub fn list_width(columns: u16) -> u16 {
    if columns < SIDE_BY_SIDE { 0 } else { (columns / 4).clamp(18, 30) }
}

/// Returns whether the list is shown, and whether the conversation is shown.
pub fn shown(state: &State) -> (bool, bool) {
    let (columns, _) = state.size();
    if list_width(columns) > 0 {
        (true, true)
    } else {
        let list = state.focus == Focus::List;
        (list, !list)
    }
}

/// Returns whether the terminal has no room for the chat.
pub fn is_too_small(state: &State) -> bool {
    let (columns, rows) = state.size();
    columns < SMALLEST.0 || rows < SMALLEST.1
}

pub fn pane_width(state: &State) -> usize {
    let (columns, _) = state.size();
    let list = list_width(columns);
    // The line between the list and the conversation is one column wide.
    usize::from(columns.saturating_sub(if list > 0 { list + 1 } else { 0 }))
}

/// Returns the visible rows of the message that the user writes, and the row and column of the
/// cursor.
pub fn input_rows(state: &State) -> (Vec<String>, usize, usize) {
    let columns = pane_width(state).saturating_sub(2).max(1);
    let shown = |text: &str| clean(text);
    let before = wrap_input(&shown(state.input.before_cursor()), columns);
    let all = wrap_input(&shown(state.input.text()), columns);
    let row = before.len() - 1;
    let column = before.last().map_or(0, |line| width(line));
    // If there are too many rows, show those that end at the cursor.
    let first = (row + 1).saturating_sub(INPUT_ROWS);
    let rows = all.into_iter().skip(first).take(INPUT_ROWS).collect();
    (rows, row - first, column)
}

/// Breaks a text between graphemes, and not at spaces. The text before the cursor then has the same
/// rows with and without the text after it.
fn wrap_input(text: &str, columns: usize) -> Vec<String> {
    use unicode_segmentation::UnicodeSegmentation as _;
    let mut rows = vec![String::new()];
    let mut used = 0;
    for grapheme in text.graphemes(true) {
        if grapheme == "\n" {
            rows.push(String::new());
            used = 0;
            continue;
        }
        let wide = width(grapheme);
        if used + wide > columns {
            rows.push(String::new());
            used = 0;
        }
        if let Some(row) = rows.last_mut() {
            row.push_str(grapheme);
        }
        used += wide;
    }
    // After a full row, the cursor is at the start of the next one.
    if used >= columns {
        rows.push(String::new());
    }
    rows
}

/// Returns the height of the timeline. The other rows are: status, title, typing notice, separator,
/// input and keys.
pub fn timeline_height(state: &State) -> usize {
    let (_, rows) = state.size();
    usize::from(rows).saturating_sub(5 + input_rows(state).0.len())
}

/// Returns the largest value for [`Pane::scroll`].
pub fn most_scroll(state: &State) -> usize {
    let Some(pane) = &state.pane else { return 0 };
    let all = timeline_rows(state, pane, usize::MAX).len();
    all.saturating_sub(timeline_height(state))
}

/// Returns the number of rows after `seq`, including own messages that are not stored yet.
pub fn timeline_rows_after(state: &State, seq: Option<Seq>) -> usize {
    let Some(pane) = &state.pane else { return 0 };
    let first =
        pane.items.iter().position(|item| item.seq.is_none_or(|own| Some(own) > seq)).unwrap_or(pane.items.len());
    let rows = |items: &[Item]| {
        let part = Pane { items: items.to_vec(), ..pane.clone() };
        timeline_rows(state, &part, usize::MAX).len()
    };
    rows(&pane.items) - rows(&pane.items[..first])
}

/// A row of the timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimelineRow {
    /// A new day, or the start of the new messages.
    Separator(String),
    /// A row of a message.
    Text {
        /// `HH:MM` in the first row, and spaces in the others.
        clock: String,
        /// Padded to the width of the column. Only spaces after the first row.
        nick: String,
        mine: bool,
        mentions_me: bool,
        /// True in every row of a message with a caution: a long text must not hide it.
        has_caution: bool,
        pieces: Vec<Piece>,
        /// Only on the last row of the text.
        mark: Option<Mark>,
    },
    /// One row of previews that are side by side. Each begins `step` columns after the one before.
    Picture { indent: usize, step: usize, previews: Vec<(PictureId, Cells)>, row: usize },
    /// The number of replies, below the root of a thread.
    Replies { text: String, unread: bool },
    /// An event, or a note about the timeline.
    Notice(String),
    /// A warning about keys, or the caution below a message. Its `!` is left of all texts.
    Warning(String),
    /// Belongs to a message: its reactions, the message it replies to, or the reason why it was
    /// rejected.
    Aside {
        /// With spaces in front, up to the column of the text.
        text: String,
        /// Whether it reports an error.
        bad: bool,
    },
}

/// Returns each item with its rows and the separators above it, newest first.
fn item_blocks<'a>(state: &'a State, pane: &'a Pane) -> impl Iterator<Item = (&'a Item, Vec<TimelineRow>)> {
    let columns = pane_width(state);
    let nick = if pane.group {
        NICK
    } else {
        // The title has the name of the other account.
        let own = pane.items.iter().rfind(|item| item.mine).map_or(&state.handle, |item| &item.author);
        width(&clean_line(&pane.title)).max(width(&clean_line(own))).min(NICK)
    };
    let pins = pane.settings.pins();
    pane.items.iter().enumerate().rev().map(move |(index, item)| {
        let before = index.checked_sub(1).and_then(|index| pane.items.get(index));
        let mut block = Vec::new();
        // Unavailable messages have no time.
        if item.time_ms > 0
            && before.is_none_or(|before| day(before.time_ms, &state.zone) != day(item.time_ms, &state.zone))
        {
            block.push(TimelineRow::Separator(day(item.time_ms, &state.zone)));
        }
        if starts_the_new(pane, before, item) {
            block.push(TimelineRow::Separator("new".to_owned()));
        }
        let is_pinned = item.seq.is_some_and(|seq| pins.contains(&seq));
        item_rows(state, item, is_pinned, nick, columns, &mut block);
        block.extend(replies_row(state, pane, item, CLOCK + nick + 1));
        (item, block)
    })
}

/// Returns each item with the numbers of its rows, newest first. The last row has the number 0.
pub fn spans<'a>(state: &'a State, pane: &'a Pane) -> impl Iterator<Item = (&'a Item, Range<usize>)> {
    item_blocks(state, pane).scan(0, |below, (item, block)| {
        let start = *below;
        *below += block.len();
        Some((item, start..*below))
    })
}

/// Returns the rows of the selected message, numbered as in [`spans`].
pub fn selected_rows(state: &State) -> Option<Range<usize>> {
    let selection = state.selection.as_ref()?;
    spans(state, state.pane.as_ref()?).find(|(item, _)| selection.is(item)).map(|(_, rows)| rows)
}

/// Returns at least the last `most` rows of the timeline. Items are always complete.
pub fn timeline_rows(state: &State, pane: &Pane, most: usize) -> Vec<TimelineRow> {
    let mut blocks: Vec<Vec<TimelineRow>> = Vec::new();
    let mut rows = 0;
    for (_, block) in item_blocks(state, pane) {
        rows += block.len();
        blocks.push(block);
        if rows >= most {
            break;
        }
    }
    if rows < most {
        match pane.older {
            MoreItems::More => {}
            MoreItems::Nothing if pane.thread.is_some() => {}
            MoreItems::Loading => blocks.push(vec![TimelineRow::Notice(ellipsis(state, "fetching older messages"))]),
            MoreItems::Nothing => {
                blocks.push(vec![TimelineRow::Notice("the beginning of this conversation".to_owned())]);
            }
        }
    }
    blocks.into_iter().rev().flatten().collect()
}

/// Returns whether `item` is the first that was unread when the conversation was opened.
fn starts_the_new(pane: &Pane, before: Option<&Item>, item: &Item) -> bool {
    let Some(read) = pane.read_before else { return false };
    let is_new = |item: &Item| item.seq.is_some_and(|seq| seq > read) && !item.mine;
    is_new(item) && before.is_some_and(|before| before.seq.is_some_and(|seq| seq <= read))
}

/// Returns the row below the root of a thread.
fn replies_row(state: &State, pane: &Pane, item: &Item, indent: usize) -> Option<TimelineRow> {
    let count = || match item.replies.map_or(0, |replies| replies.count) {
        0 => "no replies yet".to_owned(),
        1 => "1 reply".to_owned(),
        count => format!("{count} replies"),
    };
    if let Some(thread) = pane.thread {
        return (item.seq == Some(thread.root)).then(|| TimelineRow::Separator(count()));
    }
    let sign = if state.glyphs == Glyphs::Unicode { "└" } else { "\\" };
    let unread = item.replies.is_some_and(|replies| replies.unread);
    let news = match (unread, state.has_draft_in(item.seq?)) {
        (true, true) => "unread, your draft".to_owned(),
        (true, false) => "unread".to_owned(),
        (false, true) => "your draft".to_owned(),
        (false, false) => format!("last {}", when(state, item.replies?.last_ms)),
    };
    let text = cut(&format!("{:indent$}{sign} {}, {news}", "", count()), pane_width(state), dots(state));
    Some(TimelineRow::Replies { text, unread })
}

fn item_rows(state: &State, item: &Item, is_pinned: bool, nick: usize, columns: usize, out: &mut Vec<TimelineRow>) {
    let clock = if item.time_ms > 0 { clock(item.time_ms, &state.zone) } else { " ".repeat(CLOCK - 1) };
    let indent = CLOCK + nick + 1;
    if item.history.is_warning() {
        let text = format!("Warning about the next message: {}", item.history.warning());
        let lines = wrap(&text, columns.saturating_sub(CLOCK + 2));
        out.extend(lines.iter().map(|line| TimelineRow::Warning(format!("{}!! {line}", pad("", CLOCK - 1)))));
    }
    if let Body::Notice(text) = &item.body {
        let lines = wrap(&clean_line(text), columns.saturating_sub(CLOCK + 2));
        out.extend(lines.into_iter().enumerate().map(|(index, line)| {
            if item.is_warning {
                let clock = pad(if index == 0 { &clock } else { "" }, CLOCK - 1);
                return TimelineRow::Warning(format!("{clock}!! {line}"));
            }
            let lead = if index == 0 { format!("{clock} * ") } else { " ".repeat(CLOCK + 2) };
            TimelineRow::Notice(format!("{lead}{line}"))
        }));
        return;
    }
    let room = columns.saturating_sub(indent + MARK);
    if let Some((_, reply)) = &item.reply_to {
        let text = cut(&format!("> {}", clean_line(reply)), room, dots(state));
        out.push(TimelineRow::Aside { text: format!("{}{text}", " ".repeat(indent)), bad: false });
    }
    let left = item.expires_ms.map(|end| format!(" ({} left)", short_time(end.saturating_sub(state.now_ms))));
    let notes = |notes: &[(bool, &str)]| {
        rich::plain(notes.iter().filter(|(applies, _)| *applies).map(|(_, note)| *note).collect::<String>())
    };
    let before = notes(&[(item.automatic, "(automatic) "), (item.forwarded, "(forwarded) ")]);
    let after = notes(&[
        (item.edited, " (edited)"),
        (is_pinned, " (pinned)"),
        (true, &left.unwrap_or_default()),
        (item.mark == Mark::Queued && item.upload.is_none(), " (queued)"),
        (item.mark == Mark::Sending, " (sending)"),
    ]);
    // Without a caption, the first file takes its place beside the author.
    let first = if item.spans.is_empty() {
        item.files.first().map(|file| rich::plain(files::describe(&file.info)))
    } else {
        None
    };
    let is_hidden = item.edited && item.body == Body::Text(String::new());
    let first = first.or_else(|| is_hidden.then(|| rich::plain(super::view::NO_TEXT)));
    let spans = [&before].into_iter().chain(&first).chain(&item.spans).chain([&after]);
    let lines = rich::wrap(spans, room, quote_bar(state));
    let last = lines.len() - 1;
    let author = cut(&clean_line(&item.author), nick, dots(state));
    for (index, pieces) in lines.into_iter().enumerate() {
        let (clock, author) = if index == 0 { (clock.as_str(), author.as_str()) } else { ("", "") };
        out.push(TimelineRow::Text {
            clock: pad(clock, CLOCK - 1),
            nick: pad(author, nick),
            mine: item.mine,
            mentions_me: item.mentions_me && index == 0,
            has_caution: item.caution.is_some(),
            pieces,
            mark: (index == last && item.mark != Mark::None).then(|| item.mark.clone()),
        });
    }
    for (index, file) in item.files.iter().enumerate() {
        file_rows(state, file, index > 0 || first.is_none(), indent, room, out);
    }
    let previews = item.files.iter().filter(|file| file.info.kind != FileKind::Link);
    preview_rows(state, &previews.collect::<Vec<_>>(), 3, (indent, room), out);
    out.extend(item.caution.map(|caution| TimelineRow::Warning(format!("{:>CLOCK$} {}", "!", caution.words()))));
    asides(state, item, indent, room, out);
}

/// Adds the description of a file, and the picture of a web page.
fn file_rows(state: &State, file: &AttachedFile, named: bool, indent: usize, room: usize, out: &mut Vec<TimelineRow>) {
    let info = &file.info;
    let mut lines = if named { wrap(&files::describe(info), room) } else { Vec::new() };
    if info.kind == FileKind::Link && !info.description.is_empty() {
        lines.push(cut(&clean_line(&info.description), room, dots(state)));
    }
    out.extend(lines.iter().map(|line| TimelineRow::Aside { text: format!("{:indent$}{line}", ""), bad: false }));
    if info.kind == FileKind::Link {
        preview_rows(state, &[file], 6, (indent, room), out);
    }
}

/// Adds previews side by side, in one part in `share` of the screen's height. The rows do not wait
/// for the previews, so that the timeline does not move when they arrive.
fn preview_rows(
    state: &State,
    files: &[&AttachedFile],
    share: usize,
    (indent, room): (usize, usize),
    out: &mut Vec<TimelineRow>,
) {
    let files: Vec<_> = files.iter().filter(|file| state.palette.is_some() && file.info.preview_size > 0).collect();
    if files.is_empty() {
        return;
    }
    // One column separates two pictures.
    let bands = files.len().div_ceil(((room + 1) / (TILE + 1)).max(1));
    let across = files.len().div_ceil(bands);
    let rows = (usize::from(state.size().1) / share / bands).clamp(usize::from(bands > 1) * 2, 24);
    let most = Cells { columns: ((room + 1) / across - 1).min(96), rows };
    for band in files.chunks(across) {
        let previews: Vec<_> =
            band.iter().map(|file| (PictureId::of(file), most.fit(file.info.width, file.info.height))).collect();
        let step = previews.iter().map(|(_, cells)| cells.columns + 1).max().unwrap_or(0);
        let rows = previews.iter().map(|(_, cells)| cells.rows).max().unwrap_or(0);
        out.extend((0..rows).map(|row| TimelineRow::Picture { indent, step, previews: previews.clone(), row }));
    }
}

pub fn quote_bar(state: &State) -> &'static str {
    if state.glyphs == Glyphs::Unicode { "▎ " } else { "| " }
}

/// Formats a duration in its largest unit, rounded: `7d`, `5m`.
pub fn short_time(ms: u64) -> String {
    let units = [(86_400_000, 'd'), (3_600_000, 'h'), (60_000, 'm')];
    let (unit, name) = units.into_iter().find(|(unit, _)| ms >= *unit).unwrap_or((1_000, 's'));
    format!("{}{name}", ms.saturating_add(unit / 2) / unit)
}

/// Returns the reactions that fit into one row, and the number of the others.
fn reactions(item: &Item, room: usize, dots: &str) -> String {
    let mut row = String::new();
    let count = item.reactions.len();
    for (index, (reaction, times)) in item.reactions.iter().enumerate() {
        let text = cut(&clean_line(reaction), room / 2, dots);
        let text = if *times > 1 { format!("{text} {times}") } else { text };
        let text = if item.own_reactions.contains(reaction) { format!("[{text}]") } else { text };
        let more = format!("+{} more", count - index);
        let reserve = if index + 1 < count { 2 + more.len() } else { 0 };
        if index > 0 && width(&row) + width(&text) + reserve > room {
            return row + &more;
        }
        row.extend([&text, "  "]);
    }
    row.trim_end().to_owned()
}

fn asides(state: &State, item: &Item, indent: usize, room: usize, out: &mut Vec<TimelineRow>) {
    let mut aside = |text: &str, bad: bool| {
        for line in wrap(text, room) {
            out.push(TimelineRow::Aside { text: format!("{}{line}", " ".repeat(indent)), bad });
        }
    };
    if let Some(written_ms) = item.history.written_ms {
        aside(&format!("written {} by the sender's clock", when(state, written_ms)), false);
    }
    if let Some((sent, total)) = item.upload {
        aside(&format!("{} (^X cancel)", files::progress(sent, total)), false);
    }
    if !item.reactions.is_empty() {
        aside(&reactions(item, room, dots(state)), false);
    }
    match item.streaming {
        Some(Streaming::Writing) => aside(&format!("{} (/stop)", ellipsis(state, "writing")), false),
        Some(Streaming::Stopping) => aside(&ellipsis(state, "stopping"), false),
        None => {}
    }
    if let Mark::Failed(why) = &item.mark {
        let sign = if state.glyphs == Glyphs::Unicode { "✗" } else { "!" };
        aside(&format!("{sign} not sent: {} (^R retry, ^X delete)", clean_line(why)), true);
    }
}

/// The sign for the progress of a message. It has at most two columns.
pub fn mark_sign(mark: &Mark, glyphs: Glyphs) -> &'static str {
    match (mark, glyphs) {
        (Mark::None, _) => "",
        (Mark::Queued, Glyphs::Unicode) => "·",
        (Mark::Queued, Glyphs::Plain) => ".",
        (Mark::Sending, Glyphs::Unicode) => "›",
        (Mark::Sending, Glyphs::Plain) => ">",
        (Mark::Posted, Glyphs::Unicode) => "✓",
        (Mark::Posted, Glyphs::Plain) => "+",
        (Mark::Delivered | Mark::Read, Glyphs::Unicode) => "✓✓",
        (Mark::Delivered, Glyphs::Plain) => "++",
        // Without colours, the signs must differ.
        (Mark::Read, Glyphs::Plain) => "+r",
        (Mark::Failed(_), Glyphs::Unicode) => "✗",
        (Mark::Failed(_), Glyphs::Plain) => "!",
    }
}

pub fn dots(state: &State) -> &'static str {
    if state.glyphs == Glyphs::Unicode { "…" } else { "." }
}

fn ellipsis(state: &State, text: &str) -> String {
    format!("{text}{}", if state.glyphs == Glyphs::Unicode { "…" } else { "..." })
}

fn zoned(ms: u64, zone: &TimeZone) -> Option<ZonedDateTime> {
    Some(Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()?.to_zoned_datetime(zone.clone()))
}

/// Formats a time as `HH:MM` in the user's time zone.
pub fn clock(ms: u64, zone: &TimeZone) -> String {
    zoned(ms, zone).map_or_else(|| "--:--".to_owned(), |time| time.strftime("%H:%M").to_string())
}

/// Formats a date as `Monday, 24 November 2026` in the user's time zone.
pub fn day(ms: u64, zone: &TimeZone) -> String {
    zoned(ms, zone).map_or_else(|| "unknown date".to_owned(), |time| time.strftime("%A, %-d %B %Y").to_string())
}

/// Formats a time of today as `HH:MM`, and another one as `24 Nov 2026`.
pub fn when(state: &State, ms: u64) -> String {
    match (zoned(ms, &state.zone), zoned(state.now_ms, &state.zone)) {
        (Some(time), Some(now)) if time.date() != now.date() => time.strftime("%-d %b %Y").to_string(),
        _ => clock(ms, &state.zone),
    }
}
