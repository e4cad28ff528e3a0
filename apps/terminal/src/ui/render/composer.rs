//! Draws the input, the menu and the hint above it, and the keys below it.

use ratatui::Frame;
use ratatui::layout::{Position, Rect};
use ratatui::style::{Color, Style};
use ratatui::text::{Line, Span};
use ratatui::widgets::{Clear, Paragraph};
use rove_client::{SpanKind, describe_seconds};

use super::{bold, colour, dim, reversed, timeline};
use crate::ui::state::{Focus, Glyphs, Pane, Selection, State, Step};
use crate::ui::{command, layout, rich};
use crate::wrap::{clean_line, cut, pad, width, wrap};

/// The visible entries of the menu. A third of the timeline stays visible in 24 rows.
const MENU_ROWS: usize = 12;
/// The width of the longest command with its arguments.
const USAGE: usize = 23;

pub(super) fn render_input(state: &State, frame: &mut Frame<'_>, area: Rect) {
    let (rows, cursor_row, cursor_column) = layout::input_rows(state);
    let line = |(index, text)| Line::raw(format!("{} {text}", if index == 0 { ">" } else { " " }));
    let mut lines: Vec<Line<'_>> = rows.into_iter().enumerate().map(line).collect();
    if state.input.is_empty()
        && state.selection.is_none()
        && let Some(pane) = state.pane.as_ref()
    {
        lines[0].push_span(Span::styled(placeholder(state, pane), dim(state)));
    }
    frame.render_widget(Paragraph::new(lines), area);
    if state.focus == Focus::Input && state.overlay.is_none() && state.step().is_none_or(Step::has_input) {
        let x = area.x + 2 + u16::try_from(cursor_column).unwrap_or(0);
        let y = area.y + u16::try_from(cursor_row).unwrap_or(0);
        frame.set_cursor_position(Position { x: x.min(area.right().saturating_sub(1)), y });
    }
}

/// Returns the text of the empty input.
fn placeholder(state: &State, pane: &Pane) -> String {
    match (&pane.read_only, pane.thread, pane.settings.keep_s()) {
        (Some(why), ..) => clean_line(why),
        _ if !state.attached().is_empty() => "write a caption, or send with Enter".to_owned(),
        (_, Some(_), _) => "reply in the thread".to_owned(),
        (.., Some(seconds)) => format!("new messages disappear after {}", describe_seconds(seconds)),
        _ => String::new(),
    }
}

/// Draws the menu over the last rows of `area`.
pub(super) fn render_menu(state: &State, frame: &mut Frame<'_>, area: Rect) {
    let Some((entries, at)) = state.menu() else { return };
    let rows = entries.len().min(MENU_ROWS).min(usize::from(area.height).saturating_sub(1));
    let rule = if state.glyphs == Glyphs::Unicode { "─" } else { "-" };
    let head = format!("{rule} {} of {} {}", at + 1, entries.len(), rule.repeat(area.width.into()));
    let mut lines = vec![Line::styled(head, dim(state))];
    for (index, entry) in entries.iter().enumerate().skip((at + 1).saturating_sub(rows)).take(rows) {
        let usage = pad(&format!("{} {}", clean_line(&entry.word), entry.arguments), USAGE);
        let style = if index == at { reversed() } else { Style::new() };
        lines.push(Line::styled(format!(" {usage}  {}", entry.about), style));
    }
    cover(frame, area, lines);
}

/// Replaces the last rows of `area`.
fn cover(frame: &mut Frame<'_>, area: Rect, lines: Vec<Line<'_>>) {
    for (line, row) in lines.into_iter().rev().zip(area.intersection(frame.area()).rows().rev()) {
        frame.render_widget(Clear, row);
        frame.render_widget(line, row);
    }
}

/// Draws a message for the user, or else the most important keys. The actions of a selected message
/// may also cover the input, which is not in use then.
pub(super) fn render_keys(state: &State, frame: &mut Frame<'_>) {
    let columns = usize::from(frame.area().width) - 1;
    let (texts, style) = if let Some(notice) = &state.notice {
        let notice = clean_line(notice);
        let rows = if state.input.is_empty() { wrap(&notice, columns) } else { vec![notice] };
        (rows.into_iter().take(2).collect(), colour(state, Color::Yellow).patch(bold()))
    } else if let Some(words) = &state.finding {
        (vec![format!("Find a chat: {}_  Up/Down move  Enter choose  Esc close", clean_line(words))], bold())
    } else if state.menu().is_some() {
        (vec!["Type to search  Up/Down move  Enter or Tab choose  Esc close".to_owned()], bold())
    } else if let Some(usage) = state.is_command().then(|| command::usage(&state.input.text()[1..])).flatten() {
        (vec![usage], bold())
    } else if let Some(keys) = state.selection_keys() {
        (if state.step().is_some_and(Step::has_input) { vec![keys] } else { pack(&keys, columns) }, bold())
    } else {
        (vec![usual_keys(state).to_owned()], dim(state))
    };
    let line = |text: &String| Line::styled(format!(" {}", cut(text, columns, layout::dots(state))), style);
    cover(frame, frame.area(), texts.iter().map(line).collect());
}

fn usual_keys(state: &State) -> &'static str {
    match state.focus {
        Focus::List if state.in_archive => "Enter open  Space take out of the archive  Esc leave the archive  F1 help",
        Focus::List => "Enter open  Space favourite, unread, archive  / commands  Tab write  F1 help",
        Focus::Input if state.pane.is_some() && !state.at_bottom() => {
            "Esc back to the newest  PgUp/PgDn scroll  Up select a message  F1 help"
        }
        Focus::Input if state.thread().is_some() => "Esc leave the thread  Up select a message  / commands  F1 help",
        Focus::Input => "Up reply, thread, pin  / commands  @ mention  Tab list  F1 help  ^C quit",
    }
}

/// Breaks a list of keys into rows, so that each key stays beside its name.
fn pack(keys: &str, columns: usize) -> Vec<String> {
    let mut rows: Vec<String> = Vec::new();
    for key in keys.split("  ") {
        match rows.last_mut().filter(|row| width(row) + 2 + width(key) <= columns) {
            Some(row) => row.extend(["  ", key]),
            None => rows.push(key.to_owned()),
        }
    }
    rows
}

/// Returns the row between the timeline and the input.
pub(super) fn hint_line(state: &State, pane: &Pane, columns: usize) -> Line<'static> {
    let hint = |text: &str| {
        Line::styled(cut(&format!(" {}", clean_line(text)), columns, layout::dots(state)), colour(state, Color::Yellow))
    };
    let text = state.input.text();
    if !text.is_empty() && !state.is_command() && matches!(state.step(), None | Some(Step::Reply | Step::Edit)) {
        let spans = rove_client::spans(text, true);
        if let Some(why) = &pane.read_only {
            return hint(why);
        } else if !pane.may_mention_all() && spans.iter().any(|span| span.kind == SpanKind::Everyone) {
            return hint("@everyone notifies nobody here");
        } else if rich::text(&spans) != text {
            return formatted_draft(state, &spans, columns);
        }
    }
    let asking = || match pane.asking.as_slice() {
        [] => None,
        [one] => Some(format!("{one} asks to join: /approve")),
        all => Some(format!("{} people ask to join: /approve", all.len())),
    };
    match state.selection.as_ref().and_then(Selection::prompt).or_else(|| pane.hint.clone()).or_else(asking) {
        Some(text) => hint(&text),
        None if pane.has_skipped && pane.typing.is_empty() => hint("Unread above: /first goes there, /read marks all"),
        None => typing_line(state, pane, columns),
    }
}

/// Shows how the end of an input with marks will look.
fn formatted_draft(state: &State, spans: &[rove_client::Span], columns: usize) -> Line<'static> {
    let lead = match (state.is_formatted(), state.step()) {
        (true, Some(Step::Edit)) => " Edit: ",
        (true, Some(Step::Reply)) => " Reply (^F plain): ",
        (false, Some(Step::Reply)) => " The reply is sent as it is. ^F formats it",
        (true, _) => " Preview (^F plain): ",
        (false, Some(Step::Edit)) => " Edit: this message has no formatting",
        (false, _) => " The text is sent as it is. ^F formats it",
    };
    let mut line = Line::from(Span::styled(lead, dim(state)));
    if state.is_formatted() {
        let rows = rich::wrap(spans, columns.saturating_sub(lead.len()), layout::quote_bar(state));
        line.extend(rows.last().into_iter().flatten().map(|piece| timeline::styled(state, piece)));
    }
    line
}

fn typing_line(state: &State, pane: &Pane, columns: usize) -> Line<'static> {
    let dots = if state.glyphs == Glyphs::Unicode { "…" } else { "..." };
    let text = match pane.typing.as_slice() {
        [] => String::new(),
        [one] => format!(" {} is typing{dots}", clean_line(one)),
        [one, other] => format!(" {} and {} are typing{dots}", clean_line(one), clean_line(other)),
        [one, others @ ..] => format!(" {} and {} others are typing{dots}", clean_line(one), others.len()),
    };
    Line::styled(cut(&text, columns, layout::dots(state)), dim(state))
}
