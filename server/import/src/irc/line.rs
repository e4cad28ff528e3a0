//! Classifies one line of a log, whichever client has written it.

use super::FaultKind;
use super::notices::{has_host, is_unmarked_notice};
use crate::dates::{Day, Stamp, scan};

pub(super) enum Body<'a> {
    Blank,
    /// A line that states the date, such as the start of a session. `None` if it is unreadable.
    Date(Option<Stamp>),
    Notice,
    /// A notice with a mark of its own, such as `***`.
    MarkedNotice,
    Message {
        nick: &'a str,
        text: &'a str,
    },
    /// `nick: text`, which is a message only in a log without `<nick>`.
    Labelled {
        nick: &'a str,
        text: &'a str,
    },
    /// `nick does`, after a mark that only actions have.
    Action(&'a str),
    /// The text after `*`. mIRC and HexChat mark both actions and notices with it.
    Starred(&'a str),
    Faulty(FaultKind),
}

/// The layout of a line after its time stamp.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    Unstamped,
    Usual,
    /// A stamp in round brackets.
    Pidgin,
    /// A date and a time, each in brackets.
    Konversation,
}

pub(super) fn classify(line: &str) -> (Option<Stamp>, Body<'_>) {
    if line.trim().is_empty() {
        return (None, Body::Blank);
    }
    match split_stamp(line) {
        Ok(Some((stamp, layout, rest))) => (Some(stamp), day_change(rest).unwrap_or_else(|| body(rest, layout, line))),
        Ok(None) => (None, header(line.trim_start()).unwrap_or_else(|| body(line, Layout::Unstamped, line))),
        Err(fault) => (None, Body::Faulty(fault)),
    }
}

fn split_stamp(line: &str) -> Result<Option<(Stamp, Layout, &str)>, FaultKind> {
    let has_time = |stamp: &Stamp| stamp.second.is_some();
    let line = line.trim_start_matches([' ', '\u{feff}']);
    if let Some(inside) = line.strip_prefix('[') {
        let fault = || FaultKind::Time { stamp: beginning(inside.split(']').next().unwrap_or_default()) };
        let (stamp, rest) = enclosed(inside, ']').ok_or_else(fault)?;
        if has_time(&stamp) {
            return Ok(Some((stamp, Layout::Usual, rest)));
        }
        let time = rest.trim_start().strip_prefix('[').and_then(|inside| enclosed(inside, ']'));
        let (time, rest) = time.filter(|(time, _)| has_time(time)).ok_or_else(fault)?;
        return Ok(Some((Stamp { day: stamp.day, ..time }, Layout::Konversation, rest)));
    }
    let found = match line.strip_prefix('(') {
        Some(inside) => enclosed(inside, ')').map(|(stamp, rest)| (stamp, Layout::Pidgin, rest)),
        None => scan(line)
            .map(|(stamp, rest)| (stamp, Layout::Usual, rest.strip_prefix([':', '|']).unwrap_or(rest)))
            .filter(|(_, _, rest)| rest.is_empty() || rest.starts_with([' ', '\t', '<'])),
    };
    Ok(found.filter(|(stamp, ..)| has_time(stamp)))
}

/// Reads a stamp up to its closing bracket. It may end with the name of a zone or of the year.
fn enclosed(text: &str, closing: char) -> Option<(Stamp, &str)> {
    let (stamp, rest) = scan(text)?;
    let (extra, rest) = rest.split_once(closing)?;
    let is_name = extra.trim().chars().all(|letter| letter.is_ascii_uppercase() || letter == '.');
    (is_name || (stamp.second.is_none() && !extra.contains(char::is_numeric))).then_some((stamp, rest))
}

/// Reads a line without a stamp that opens or closes a session, or begins a day.
fn header(line: &str) -> Option<Body<'_>> {
    const STATE_A_DATE: [&str; 7] = [
        "--- Log opened",
        "--- Day changed",
        "Day changed to",
        "Session Start",
        "Session Time",
        "**** BEGIN LOGGING",
        "*** on ",
    ];
    // These also begin the translations of the lines above.
    const MAY_STATE_A_DATE: [&str; 6] = ["--- ", "**** ", "*** ", "### ", "Session ", "Start of "];
    let begins = |starts: &[&str]| starts.iter().any(|start| line.starts_with(start));
    if begins(&STATE_A_DATE) {
        Some(Body::Date(date_in(line)))
    } else if let Some(title) = line.strip_prefix("Conversation with ") {
        Some(
            title
                .split_once(" at ")
                .and_then(|(_, rest)| date_in(rest))
                .map_or(Body::Notice, |at| Body::Date(Some(at))),
        )
    } else if begins(&MAY_STATE_A_DATE) || line.starts_with("End of ") {
        // The date of a topic or of a channel's creation is not the date of the log.
        let is_about_other = ["opic", "et by", "reated", "uit", "("].iter().any(|word| line.contains(word))
            || (line.starts_with("***") && line.contains('#'));
        Some(match date_in(line) {
            Some(stamp) if !is_about_other => Body::Date(Some(stamp)),
            _ => Body::Notice,
        })
    } else {
        None
    }
}

/// Reads the line with which eggdrop, Quassel and others begin a day, after its stamp.
fn day_change(rest: &str) -> Option<Body<'_>> {
    let text = rest.trim_start_matches([' ', '\t', '-', '{', '!']);
    let date = match text.strip_prefix("Day changed to ") {
        Some(date) => date_in(date),
        None if rest.starts_with(" --- ") => {
            scan(text).filter(|(stamp, after)| has_year(stamp) && after.trim().is_empty()).map(|(stamp, _)| stamp)
        }
        None => None,
    };
    date.map(|date| Body::Date(Some(date)))
}

fn has_year(stamp: &Stamp) -> bool {
    matches!(stamp.day, Some(Day::Full(_) | Day::Numbers { .. }))
}

/// Finds the date among the first words of a line.
fn date_in(line: &str) -> Option<Stamp> {
    let starts = std::iter::once(0).chain(line.match_indices(' ').map(|(at, _)| at + 1)).take(10);
    starts.filter_map(|at| scan(&line[at..])).map(|(stamp, _)| stamp).find(has_year)
}

fn body<'a>(rest: &'a str, layout: Layout, line: &str) -> Body<'a> {
    let text = rest.trim_start();
    let (first, after) = text.split_once([' ', '\t']).unwrap_or((text, ""));
    if text.starts_with('<') && !["<--", "<->", "<- ", "<<", "<="].iter().any(|arrow| text.starts_with(arrow)) {
        return message(&text[1..]);
    }
    if layout == Layout::Unstamped {
        return match first {
            "*" => Body::Starred(after.trim_start()),
            "***" | "-!-" | "-->" | "<--" => Body::MarkedNotice,
            _ if first.starts_with("===") => Body::MarkedNotice,
            // mIRC separates notices with it.
            "-" if after.is_empty() => Body::Notice,
            _ => Body::Faulty(FaultKind::Unknown { beginning: beginning(line) }),
        };
    }
    // WeeChat has columns.
    let columns = rest.strip_prefix('\t').and_then(|columns| columns.split_once('\t'));
    if let Some((prefix, text)) =
        columns.or_else(|| Some((first, after.strip_prefix("| ").or(after.strip_prefix("│ "))?)))
    {
        return match (prefix.trim(), bare_nick(prefix)) {
            ("*", _) => Body::Action(text),
            (_, nick) if is_nick(nick) => Body::Message { nick, text },
            _ => Body::MarkedNotice,
        };
    }
    let label = first.strip_suffix(':').map(bare_nick).filter(|nick| is_nick(nick));
    match first {
        // irssi and Konversation indent an action.
        "*" if rest.starts_with("  * ") || layout == Layout::Konversation => Body::Action(after.trim_start()),
        "*" => Body::Starred(after.trim_start()),
        "-*-" | "•" | "Action:" => Body::Action(after.trim_start()),
        _ if layout == Layout::Pidgin && first.len() > 3 && first.starts_with("***") => Body::Action(&text[3..]),
        _ if first.starts_with("===") || (label.is_none() && !first.contains(char::is_alphanumeric)) => {
            Body::MarkedNotice
        }
        // A NOTICE, a private message to a service, or a list of nicks.
        _ if first.starts_with(['-', '>', '!']) || after.starts_with("(notice)") || first == "(notice)" => Body::Notice,
        _ if layout == Layout::Konversation || (label.is_none() && has_host(after)) || is_unmarked_notice(text) => {
            Body::Notice
        }
        _ => match label {
            Some(nick) => Body::Labelled { nick, text: after },
            None if first.starts_with('[') => Body::Notice,
            None => Body::Faulty(FaultKind::Unknown { beginning: beginning(line) }),
        },
    }
}

/// Reads the text after `<`.
fn message(quoted: &str) -> Body<'_> {
    let Some((nick, text)) = quoted.split_once('>') else { return Body::Faulty(FaultKind::Nick) };
    let nick = bare_nick(nick);
    let text = text.strip_prefix([' ', '\t']).unwrap_or(text);
    if nick.is_empty() {
        Body::Faulty(FaultKind::Nick)
    } else if nick.starts_with('*') {
        // ZNC speaks as `*status` and `***`.
        Body::Notice
    } else {
        Body::Message { nick, text }
    }
}

/// Removes padding, the signs of modes such as `@`, and `!user@host` or `:#channel`.
pub(super) fn bare_nick(nick: &str) -> &str {
    let nick = nick.trim_start_matches(|letter: char| letter.is_whitespace() || "@+%~&!".contains(letter));
    let end = nick.find(['!', ':']).filter(|at| nick[*at..].contains(['@', '#']));
    nick[..end.unwrap_or(nick.len())].trim_end()
}

pub(super) fn is_nick(nick: &str) -> bool {
    let is_allowed = |letter: char| letter.is_alphanumeric() || "[]\\`_^{|}-/.".contains(letter) || !letter.is_ascii();
    // Scripts of WeeChat mark notices with U+2139, which Unicode counts as a letter.
    let is_start = |letter: char| (letter.is_alphanumeric() && letter != '\u{2139}') || "[]\\`_^{|}".contains(letter);
    nick.starts_with(is_start) && nick.chars().all(is_allowed)
}

/// Returns the first characters of a text, for error messages.
fn beginning(text: &str) -> String {
    text.chars().take(32).collect()
}
