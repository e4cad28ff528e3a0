//! Draws the rows of the timeline, with formatting, mentions and links.

use std::num::NonZeroU16;

use ratatui::Frame;
use ratatui::buffer::CellDiffOption;
use ratatui::layout::Rect;
use ratatui::style::{Color, Modifier, Style};
use ratatui::text::{Line, Span};
use rove_client::SpanKind;

use super::{bold, colour, dim, reversed, warning};
use crate::ui::layout::{self, TimelineRow, mark_sign};
use crate::ui::picture::{Cells, Picture};
use crate::ui::rich::Piece;
use crate::ui::state::{Glyphs, Mark, Pane, State};
use crate::wrap::{cut, width};

pub(super) fn render(state: &State, pane: &Pane, frame: &mut Frame<'_>, area: Rect) {
    let rows = layout::timeline_rows(state, pane, usize::from(area.height) + pane.scroll);
    let selected = layout::selected_rows(state).unwrap_or_default();
    // A short conversation is at the bottom, next to the input.
    for ((number, row), area) in rows.iter().rev().enumerate().skip(pane.scroll).zip(area.rows().rev()) {
        render_row(state, row, frame, area);
        if selected.contains(&number) && !matches!(row, TimelineRow::Separator(_) | TimelineRow::Picture { .. }) {
            frame.buffer_mut().set_style(area, reversed().fg(Color::Reset));
        }
    }
}

fn render_row(state: &State, row: &TimelineRow, frame: &mut Frame<'_>, area: Rect) {
    let columns = usize::from(area.width);
    let line = match row {
        TimelineRow::Separator(text) => {
            let rule = if state.glyphs == Glyphs::Unicode { "─" } else { "-" };
            let text = format!(" {} ", cut(text, columns.saturating_sub(4), ""));
            let left = columns.saturating_sub(width(&text)) / 2;
            let right = columns.saturating_sub(width(&text) + left);
            Line::styled(format!("{}{text}{}", rule.repeat(left), rule.repeat(right)), dim(state))
        }
        TimelineRow::Notice(text) => Line::styled(text, dim(state)),
        TimelineRow::Warning(text) => Line::styled(text, warning(state)),
        TimelineRow::Aside { text, bad } => {
            Line::styled(text, if *bad { colour(state, Color::Red) } else { dim(state) })
        }
        TimelineRow::Picture { indent, step, previews, row } => {
            let mut line = Line::raw(" ".repeat(*indent));
            for (id, cells) in previews {
                match state.files.pictures.get(id) {
                    _ if *row >= cells.rows => line.push_span(" ".repeat(cells.columns)),
                    Some(picture) => line.extend(picture_row(state, picture, *cells, *row)),
                    None => line.push_span(Span::styled("░".repeat(cells.columns), dim(state))),
                }
                line.push_span(" ".repeat(step - cells.columns));
            }
            line
        }
        TimelineRow::Replies { text, unread } => {
            Line::styled(text, if *unread { for_me(state) } else { colour(state, Color::Cyan) })
        }
        TimelineRow::Text { clock, nick, mine, mentions_me, has_caution, pieces, mark } => {
            let lead = vec![
                Span::styled(clock, if *mentions_me { for_me(state) } else { dim(state) }),
                if *has_caution { Span::styled("!", warning(state)) } else { Span::raw(" ") },
                Span::styled(format!("{nick} "), colour(state, if *mine { Color::Cyan } else { nick_colour(nick) })),
            ];
            render_pieces(state, frame, area, lead, pieces);
            let sign = match mark {
                Some(mark) => Span::styled(mark_sign(mark, state.glyphs), mark_style(state, mark)),
                None if *mentions_me => Span::styled("@", for_me(state)),
                None => return,
            };
            return frame.render_widget(sign, Rect { x: area.right() - 2, width: 2, ..area });
        }
    };
    frame.render_widget(line, area);
}

/// Returns one row of a picture.
pub(super) fn picture_row(state: &State, picture: &Picture, cells: Cells, row: usize) -> Vec<Span<'static>> {
    let halves = state.palette.into_iter().flat_map(|palette| picture.row(cells, row, palette));
    halves.map(|(upper, lower)| Span::styled("▀", Style::new().fg(upper).bg(lower))).collect()
}

/// Draws a row that begins with `lead`, and makes its links clickable.
pub(super) fn render_pieces(state: &State, frame: &mut Frame<'_>, area: Rect, lead: Vec<Span<'_>>, pieces: &[Piece]) {
    let buffer = frame.buffer_mut();
    if !buffer.area.contains(area.as_position()) {
        return;
    }
    let (mut x, y) = buffer.set_line(area.x, area.y, &Line::from(lead), area.width);
    for piece in pieces {
        let (end, _) = buffer.set_span(x, y, &styled(state, piece), area.right() - x);
        // Terminals without Unicode may print the escape sequences.
        if state.glyphs == Glyphs::Unicode
            && let (Some(link), Some(columns)) = (piece.clickable(), NonZeroU16::new(end - x))
            && usize::from(columns.get()) == width(&piece.text)
        {
            buffer[(x, y)].set_symbol(&link).set_diff_option(CellDiffOption::ForcedWidth(columns));
        }
        x = end;
    }
}

pub(super) fn styled(state: &State, piece: &Piece) -> Span<'static> {
    let mut style = match piece.kind {
        SpanKind::Text => Style::new(),
        SpanKind::Code | SpanKind::CodeBlock if state.colour => colour(state, Color::Green),
        SpanKind::Code | SpanKind::CodeBlock => Style::new().add_modifier(Modifier::DIM),
        SpanKind::Link => colour(state, Color::Blue).add_modifier(Modifier::UNDERLINED),
        SpanKind::Mention(account) if account != state.me => colour(state, Color::Cyan),
        SpanKind::Mention(_) | SpanKind::Everyone => for_me(state),
    };
    for (applies, modifier) in [
        (piece.style.bold, Modifier::BOLD),
        (piece.style.italic, Modifier::ITALIC),
        (piece.style.struck, Modifier::CROSSED_OUT),
    ] {
        if applies {
            style = style.add_modifier(modifier);
        }
    }
    Span::styled(piece.text.clone(), style)
}

/// The style of a mention of the user, and of an unread thread.
fn for_me(state: &State) -> Style {
    colour(state, Color::Yellow).patch(bold())
}

fn mark_style(state: &State, mark: &Mark) -> Style {
    match mark {
        Mark::Read => colour(state, Color::Cyan).patch(bold()),
        Mark::Failed(_) => colour(state, Color::Red),
        _ => dim(state),
    }
}

/// Returns the colour of a nick, which is the same everywhere.
fn nick_colour(nick: &str) -> Color {
    const COLOURS: [Color; 5] = [Color::Green, Color::Yellow, Color::Magenta, Color::Blue, Color::LightRed];
    let sum = nick.trim_end().bytes().fold(0_usize, |sum, byte| sum.wrapping_mul(31).wrapping_add(usize::from(byte)));
    COLOURS[sum % COLOURS.len()]
}
