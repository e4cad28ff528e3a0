//! Draws [`State`]. Decisions about the contents are in [`super::layout`], where tests can check
//! them.

mod composer;
mod timeline;

use std::fmt::Write as _;

use ratatui::Frame;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Clear, Paragraph};

use super::layout::{self, when};
use super::overlay;
use super::state::{Connection, Focus, Glyphs, MoreItems, Overlay, Pane, Presence, Row, State};
use crate::wrap::{clean_line, cut, pad, width};

pub fn render(state: &State, frame: &mut Frame<'_>) {
    let area = frame.area();
    if area.width < layout::SMALLEST.0 || area.height < layout::SMALLEST.1 {
        let text = cut("window too small", usize::from(area.width), "");
        frame.render_widget(Paragraph::new(text), area);
        return;
    }
    let top = Rect { height: 1, ..area };
    let middle = Rect { y: area.y + 1, height: area.height - 2, ..area };
    frame.render_widget(status_line(state, area.width), top);
    let beside = layout::list_width(area.width);
    let (list, conversation) = layout::shown(state);
    if list {
        let width = if beside > 0 { beside } else { area.width };
        frame.render_widget(Paragraph::new(list_lines(state, width, middle.height)), Rect { width, ..middle });
    }
    if beside > 0 {
        let rule = Rect { x: area.x + beside, width: 1, ..middle };
        let sign = if state.glyphs == Glyphs::Unicode { "│" } else { "|" };
        let lines: Vec<Line<'_>> = (0..middle.height).map(|_| Line::styled(sign, dim(state))).collect();
        frame.render_widget(Paragraph::new(lines), rule);
    }
    if conversation {
        let x = if beside > 0 { beside + 1 } else { 0 };
        let pane = Rect { x: area.x + x, width: area.width - x, ..middle };
        render_pane(state, frame, pane);
    }
    composer::render_keys(state, frame);
    if let Some(overlay) = &state.overlay {
        render_overlay(state, overlay, frame);
    }
}

fn colour(state: &State, colour: Color) -> Style {
    if state.colour { Style::new().fg(colour) } else { Style::new() }
}

fn dim(state: &State) -> Style {
    colour(state, Color::DarkGray)
}

fn bold() -> Style {
    Style::new().add_modifier(Modifier::BOLD)
}

fn reversed() -> Style {
    Style::new().add_modifier(Modifier::REVERSED)
}

/// The first line: the handle of the user and the state of the connection.
fn status_line(state: &State, columns: u16) -> Line<'static> {
    let unicode = state.glyphs == Glyphs::Unicode;
    let dots = if unicode { "…" } else { "..." };
    let right = match &state.connection {
        Connection::Connecting => format!("connecting{dots} "),
        Connection::Connected { rtt_ms, carrier: rove_client::Carrier::Quic } => format!("connected ({rtt_ms} ms) "),
        Connection::Connected { rtt_ms, carrier } => format!("connected ({carrier}, {rtt_ms} ms) "),
        Connection::Waiting { why, until_ms } => {
            let seconds = until_ms.saturating_sub(state.now_ms).div_ceil(1_000);
            format!("offline ({why}), reconnecting in {seconds} s ")
        }
        Connection::Blocked(outage) => format!("offline ({}) ", crate::explain::outage_briefly(outage)),
        Connection::Closed { why } => format!("closed: {why} "),
    };
    let stuck =
        if matches!(state.connection, Connection::Connected { .. }) { state.upload_outage.as_ref() } else { None };
    let right = stuck.map_or(right, |outage| format!("files wait ({}) ", crate::explain::outage_briefly(outage)));
    let columns = usize::from(columns);
    let right = cut(&clean_line(&right), columns, layout::dots(state));
    let news = match (state.files.download, state.waiting_mentions().count()) {
        (Some((_, 0)), _) => "   downloading (^X cancel)".to_owned(),
        (Some((done, total)), _) => format!("   {} (^X cancel)", crate::files::progress(done, total)),
        (None, 0) => String::new(),
        (None, count) => format!("   @{count} for you: ^G goes there"),
    };
    let left = cut(
        &format!(" rove  {}{news}", clean_line(&state.handle)),
        columns.saturating_sub(width(&right) + 1),
        layout::dots(state),
    );
    let fill = columns.saturating_sub(width(&left) + width(&right));
    Line::styled(format!("{left}{}{right}", " ".repeat(fill)), reversed())
}

fn list_lines(state: &State, columns: u16, rows: u16) -> Vec<Line<'static>> {
    if state.rows.is_empty() && !state.in_archive && state.finding.is_none() {
        return ["", " No conversations", " yet. Start one:", " /open HANDLE, or", " /join LINK"]
            .iter()
            .map(|text| Line::styled(*text, dim(state)))
            .collect();
    }
    let shown = state.pane.as_ref().map(|pane| pane.id);
    let mut lines = Vec::new();
    let mut up_to_selected = 0_usize;
    let mut in_requests = false;
    if state.finding.is_some() {
        lines.push(Line::styled(format!(" Found: {}", state.rows.len()), dim(state)));
    } else if state.in_archive {
        lines.push(Line::styled(if state.rows.is_empty() { " Archive: empty" } else { " Archive" }, dim(state)));
    }
    for (index, row) in state.rows.iter().enumerate().take(state.selected + usize::from(rows)) {
        if std::mem::replace(&mut in_requests, row.request) != row.request {
            let heading = match (row.request, state.more_requests) {
                (false, _) => " Conversations".to_owned(),
                (true, 0) => " Requests".to_owned(),
                (true, more) => format!(" Requests (+{more}: ^T)"),
            };
            lines.push(Line::styled(heading, dim(state)));
        }
        let mut style = Style::new();
        if row.marked_unread || (row.unread + row.mentions > 0 && !row.muted) {
            style = style.patch(bold());
        }
        if shown == Some(row.id) {
            style = style.patch(colour(state, Color::Cyan));
        }
        if state.focus == Focus::List && index == state.selected {
            style = style.patch(reversed());
        }
        lines.push(Line::styled(list_line(state, row, usize::from(columns)), style));
        if !row.last.is_empty() {
            let last = cut(&clean_line(&row.last), usize::from(columns).saturating_sub(4), layout::dots(state));
            lines.push(Line::styled(format!("   {last}"), dim(state)));
            lines.extend(row.caution.map(|caution| Line::styled(format!(" ! {}", caution.words()), warning(state))));
        }
        if index == state.selected {
            up_to_selected = lines.len();
        }
    }
    // The selected row is always visible.
    lines.split_off(up_to_selected.saturating_sub(usize::from(rows)))
}

/// Formats a row of the list: the presence, the title, and at the right its signs and numbers.
fn list_line(state: &State, row: &Row, columns: usize) -> String {
    let sign = match (row.group, row.presence) {
        (true, _) => "#",
        (false, presence) => presence.map_or(" ", |presence| presence_sign(state, presence)),
    };
    let mut right = String::new();
    for (applies, unicode, plain) in [
        (row.encrypted, "🔒", "E"),
        (row.favourite, "★", "*"),
        (row.has_draft && state.pane.as_ref().is_none_or(|pane| pane.id != row.id), "✎", "~"),
        (row.queued > 0, "↑", "^"),
        (row.has_refused, "✗", "x"),
        (row.marked_unread && row.unread == 0, "•", "!"),
    ] {
        if applies {
            right.push_str(if state.glyphs == Glyphs::Unicode { unicode } else { plain });
        }
    }
    match row.unread {
        0 => {}
        1..=999 => right.push_str(&row.unread.to_string()),
        _ => right.push_str("999+"),
    }
    if row.mentions > 0 {
        let _ = write!(right, " @{}", row.mentions);
    }
    if row.asking > 0 {
        let _ = write!(right, " +{}", row.asking);
    }
    if row.muted {
        right.push_str(if state.glyphs == Glyphs::Unicode { "ø" } else { "x" });
    }
    if !right.is_empty() && !right.starts_with(' ') {
        right.insert(0, ' ');
    }
    let room = columns.saturating_sub(4 + width(&right));
    let name = row.name.as_deref().map(clean_line).filter(|name| width(name) <= room);
    let title = pad(&name.unwrap_or_else(|| cut(&clean_line(&row.title), room, layout::dots(state))), room);
    format!(" {sign} {title}{right} ")
}

/// The style of a warning about encryption. No text of a message has it.
fn warning(state: &State) -> Style {
    colour(state, Color::Red).patch(bold())
}

fn presence_sign(state: &State, presence: Presence) -> &'static str {
    match (presence, state.glyphs) {
        (Presence::Online, Glyphs::Unicode) => "●",
        (Presence::Online, Glyphs::Plain) => "*",
        (Presence::Offline { .. }, Glyphs::Unicode) => "○",
        (Presence::Offline { .. }, Glyphs::Plain) => "-",
    }
}

fn render_pane(state: &State, frame: &mut Frame<'_>, area: Rect) {
    let columns = usize::from(area.width);
    let height = layout::timeline_height(state);
    let row = |at: usize, height: usize| Rect {
        y: area.y.saturating_add(u16::try_from(at).unwrap_or(u16::MAX)),
        height: u16::try_from(height).unwrap_or(u16::MAX),
        ..area
    };
    if let Some(pane) = &state.pane {
        frame.render_widget(title_line(state, pane, columns), row(0, 1));
        timeline::render(state, pane, frame, row(1, height));
        frame.render_widget(composer::hint_line(state, pane, columns), row(1 + height, 1));
    } else {
        frame.render_widget(Line::styled(" Choose a conversation, or type /open HANDLE", dim(state)), row(0, 1));
    }
    let rule = if state.glyphs == Glyphs::Unicode { "─" } else { "-" };
    frame.render_widget(Line::styled(rule.repeat(columns), dim(state)), row(2 + height, 1));
    if let Some(enclosures) = state.enclosures() {
        let text = cut(&format!(" {} ", clean_line(&enclosures)), columns, layout::dots(state));
        frame.render_widget(Span::styled(text, colour(state, Color::Yellow)), row(2 + height, 1));
    }
    composer::render_input(state, frame, row(3 + height, usize::from(area.height)).intersection(area));
    composer::render_menu(state, frame, row(1, height + 1));
}

fn title_line(state: &State, pane: &Pane, columns: usize) -> Line<'static> {
    let place = if pane.thread.is_some() { "Thread in " } else { "" };
    let sign = if pane.group { "#" } else { "" };
    let about = match pane.presence {
        _ if pane.group => String::new(),
        None => String::new(),
        Some(presence @ Presence::Online) => format!("  {} online", presence_sign(state, presence)),
        Some(presence @ Presence::Offline { last_seen_ms: 0 }) => {
            format!("  {} offline", presence_sign(state, presence))
        }
        Some(presence @ Presence::Offline { last_seen_ms }) => {
            format!("  {} offline, last seen {}", presence_sign(state, presence), when(state, last_seen_ms))
        }
    };
    let about = if pane.settings.is_encrypted() { format!("  encrypted{about}") } else { about };
    let title = cut(
        &format!(" {place}{sign}{}", clean_line(&pane.title)),
        columns.saturating_sub(width(&about)),
        layout::dots(state),
    );
    let room = columns.saturating_sub(width(&title));
    let style = if pane.presence == Some(Presence::Online) { colour(state, Color::Green) } else { dim(state) };
    Line::from(vec![
        Span::styled(title, bold()),
        Span::styled(
            cut(clean_line(&format!("{about}  {}", details(pane).join("  "))).trim_end(), room, layout::dots(state)),
            style,
        ),
    ])
}

/// Returns the facts after the title. The last ones may not fit.
fn details(pane: &Pane) -> Vec<String> {
    let mut details = Vec::new();
    if pane.newer != MoreItems::Nothing {
        details.push("[older messages]".to_owned());
    } else if pane.scroll > 0 {
        details.push(format!("[{} rows up]", pane.scroll));
    }
    if let Some(thread) = pane.thread {
        let words = |following| if following { "following (/unfollow)" } else { "not following (/follow)" };
        details.extend(thread.following.map(words).map(str::to_owned));
        return details;
    }
    if let pins @ 1.. = pane.settings.pins().len() {
        details.push(format!("[/pins: {pins}]"));
    }
    details.extend(pane.status.as_ref().map(|text| format!("\"{text}\"")));
    details.push(pane.settings.topic().to_owned());
    details
}

/// The height of a group's picture below the choices. With them, it fits into 24 rows.
const LINK_PICTURE_ROWS: usize = 12;

fn render_overlay(state: &State, overlay: &Overlay, frame: &mut Frame<'_>) {
    let area = frame.area();
    let columns = usize::from(area.width);
    let rows = usize::from(area.height) - 2;
    let sheet = overlay::sheet(overlay, columns - 1, rows);
    frame.render_widget(Clear, area);
    frame.render_widget(Line::styled(format!(" {}", sheet.title), reversed()), Rect { height: 1, ..area });
    for (index, (pieces, row)) in sheet.lines.iter().zip(area.rows().skip(1)).take(rows).enumerate() {
        timeline::render_pieces(state, frame, row, vec![Span::raw(" ")], pieces);
        if sheet.chosen == Some(index) {
            frame.buffer_mut().set_style(row, reversed());
        }
    }
    if let Overlay::Picture(_, picture) = overlay {
        let cells = picture.cells(columns, rows);
        for (row, area) in area.rows().skip(1).take(cells.rows).enumerate() {
            frame.render_widget(Line::from(timeline::picture_row(state, picture, cells, row)).centered(), area);
        }
    }
    if let Overlay::Picker(super::state::Picker { picture: Some(picture), .. }) = overlay {
        let above = sheet.lines.len() + 1;
        let cells = picture.cells(columns - 1, rows.saturating_sub(above).min(LINK_PICTURE_ROWS));
        for (row, area) in area.rows().skip(1 + above).take(cells.rows).enumerate() {
            let spans = [vec![Span::raw(" ")], timeline::picture_row(state, picture, cells, row)].concat();
            frame.render_widget(Line::from(spans), area);
        }
    }
    let keys =
        if sheet.chosen.is_some() { " Up/Down move  Enter choose  Esc close" } else { " any key closes this page" };
    frame.render_widget(Line::styled(keys, dim(state)), Rect { y: area.bottom() - 1, height: 1, ..area });
}
