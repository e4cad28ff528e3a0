//! Parses a whole log in memory, for a replay. Dates only give the distances between lines.

use std::fmt;
use std::io::{self, Read as _};

use encoding_rs::UTF_8;
use rove_protocol::limits;

use super::logs::text_of;
use super::parser::{Entry, Nicks, Parser, Survey};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// The number of the line in the file, from 1.
    pub number: usize,
    /// Minutes since the midnight before the file's first time. Never lower than in the line
    /// before.
    pub minute: u32,
    /// The second within the minute, or 0 if the line has none.
    pub second: u32,
    /// The nick as written, without padding and without the sign of a mode.
    pub nick: String,
    /// The text to post. `* nick does` becomes `* does`.
    pub text: String,
}

/// A line that cannot be parsed, or cannot be posted as it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The number of the line in the file, from 1.
    pub number: usize,
    pub kind: FaultKind,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FaultKind {
    /// The line has none of the supported formats.
    #[error(
        "neither `[HH:MM] <nick> text`, nor `[HH:MM] * nick does`, nor `=== notice`: \
         skipped (the line begins with {beginning:?})"
    )]
    Unknown { beginning: String },
    /// There is no valid time after `[`.
    #[error("{stamp:?} is not a time of day (HH:MM): skipped")]
    Time { stamp: String },
    /// A line that begins a session or a day has no readable date.
    #[error("the date of this session or day is unreadable")]
    Date,
    /// `<` without `>`, or no nick between them.
    #[error("there is no nick between `<` and `>`: skipped")]
    Nick,
    /// The text is longer than a post may be.
    #[error("the text has {bytes} bytes, and a message can have at most {}: skipped", limits::BODY)]
    TooLong { bytes: usize },
    #[error("not in UTF-8: posted with U+FFFD; `iconv -f ENCODING -t UTF-8` converts the file")]
    Encoding,
}

/// The number of lines of each kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize)]
pub struct Counts {
    /// `<nick> text`.
    pub messages: u64,
    /// `* nick does`. Posted like messages.
    pub actions: u64,
    /// Joins, new topics, the starts of sessions and the like. Not posted.
    pub notices: u64,
    /// A nick without a text. Not posted.
    pub empty: u64,
    pub blank: u64,
    pub malformed: u64,
    /// Lines with invalid UTF-8. They are posted with U+FFFD.
    pub repaired: u64,
    /// Lines with a time less than six hours before that of the line before.
    pub clock_back: u64,
}

impl Counts {
    /// Returns the number of lines in a supported format, posted or not.
    pub fn understood(&self) -> u64 {
        self.messages + self.actions + self.notices + self.empty
    }
}

impl std::ops::AddAssign for Counts {
    fn add_assign(&mut self, other: Self) {
        self.messages += other.messages;
        self.actions += other.actions;
        self.notices += other.notices;
        self.empty += other.empty;
        self.blank += other.blank;
        self.malformed += other.malformed;
        self.repaired += other.repaired;
        self.clock_back += other.clock_back;
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} messages, {} actions; skipped: {} notices, {} without text, {} blank, {} malformed; \
             repaired: {} with invalid UTF-8, {} with a clock that went back",
            self.messages,
            self.actions,
            self.notices,
            self.empty,
            self.blank,
            self.malformed,
            self.repaired,
            self.clock_back
        )
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Transcript {
    /// The messages, in file order.
    pub lines: Vec<Line>,
    pub faults: Vec<Fault>,
    pub counts: Counts,
}

impl Transcript {
    /// Returns the nicks, in the order of their first messages.
    pub fn nicks(&self) -> Vec<&str> {
        let mut seen = std::collections::BTreeSet::new();
        self.lines.iter().map(|line| line.nick.as_str()).filter(|nick| seen.insert(*nick)).collect()
    }
}

/// Parses a log. This fails only if the file is no text. See [`Transcript::faults`] for its lines.
pub fn parse(bytes: &[u8]) -> io::Result<Transcript> {
    let mut text = Vec::new();
    text_of(bytes, bytes.len() as u64)?.read_to_end(&mut text)?;
    let lines = || {
        let lines = text.split_inclusive(|byte| *byte == b'\n');
        lines.map(|line| line.strip_suffix(b"\n").unwrap_or(line)).map(|line| line.strip_suffix(b"\r").unwrap_or(line))
    };
    let mut survey = Survey::default();
    lines().zip(1..).for_each(|(line, number)| survey.see(number, line, UTF_8));
    let orders = survey.evidence.orders();
    let mut parser = Parser::new(survey, UTF_8, orders, None).with_any_year();

    let mut transcript = Transcript::default();
    let mut midnight = None;
    let mut minute = 0;
    for (line, number) in lines().zip(1..) {
        let counts = &mut transcript.counts;
        let entry = match parser.line(line, &Nicks::new()) {
            Entry::Said(said) if said.text.len() > limits::BODY => {
                Entry::Faulty(FaultKind::TooLong { bytes: said.text.len() })
            }
            entry => entry,
        };
        match entry {
            Entry::Blank => counts.blank += 1,
            Entry::Notice | Entry::Doubtful(_) => counts.notices += 1,
            Entry::Empty => counts.empty += 1,
            Entry::Faulty(kind) => {
                counts.malformed += 1;
                transcript.faults.push(Fault { number, kind });
            }
            Entry::Said(said) => {
                *if said.is_action { &mut counts.actions } else { &mut counts.messages } += 1;
                if said.is_damaged {
                    counts.repaired += 1;
                    transcript.faults.push(Fault { number, kind: FaultKind::Encoding });
                }
                counts.clock_back += u64::from(said.went_back);
                let since = said.local.duration_since(*midnight.get_or_insert(said.local.start_of_day()));
                minute = u32::try_from(since.as_mins()).unwrap_or(0).max(minute);
                let second = said.local.second().unsigned_abs().into();
                transcript.lines.push(Line { number, minute, second, nick: said.nick, text: said.text });
            }
        }
    }
    Ok(transcript)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(bytes: &[u8]) -> Transcript {
        super::parse(bytes).unwrap()
    }

    fn lines_of(text: &str) -> Vec<(usize, u32, String, String)> {
        parse(text.as_bytes()).lines.into_iter().map(|line| (line.number, line.minute, line.nick, line.text)).collect()
    }

    fn line(number: usize, minute: u32, nick: &str, text: &str) -> (usize, u32, String, String) {
        (number, minute, nick.to_owned(), text.to_owned())
    }

    #[test]
    fn messages_actions_and_notices_are_distinguished() {
        let transcript = parse(
            b"[09:05] <ada> hello  there\n=== bo is now known as bob\n[09:06]  * bob waves\n=== cy [c@x] has joined #rove\n",
        );
        assert_eq!(
            transcript.lines,
            [
                Line { number: 1, minute: 545, second: 0, nick: "ada".into(), text: "hello  there".into() },
                Line { number: 3, minute: 546, second: 0, nick: "bob".into(), text: "* waves".into() },
            ]
        );
        assert_eq!(transcript.counts, Counts { messages: 1, actions: 1, notices: 2, ..Counts::default() });
        assert_eq!(transcript.nicks(), ["ada", "bob"]);
    }

    #[test]
    fn times_are_optional_and_may_have_seconds() {
        assert_eq!(
            lines_of("<ada> before any time\n[10:00:59] <ada> x\n* ada nods\n"),
            [line(1, 0, "ada", "before any time"), line(2, 600, "ada", "x"), line(3, 600, "ada", "* nods")]
        );
    }

    #[test]
    fn nicks_keep_unusual_characters_but_not_the_padding() {
        assert_eq!(
            lines_of("[00:00] <\\9> a\n[00:00] <[[x]]> b\n[00:00] <brad[] > c\n[00:00] <|t-r`e|> d > e\n"),
            [
                line(1, 0, "\\9", "a"),
                line(2, 0, "[[x]]", "b"),
                line(3, 0, "brad[]", "c"),
                line(4, 0, "|t-r`e|", "d > e")
            ]
        );
    }

    #[test]
    fn spaces_and_control_characters_in_a_text_are_kept() {
        assert_eq!(lines_of("[00:00] <a>   x \u{8}y  \r\n"), [line(1, 0, "a", "  x \u{8}y  ")]);
        assert_eq!(lines_of("[00:00] <a>glued"), [line(1, 0, "a", "glued")]);
    }

    #[test]
    fn lines_without_text_are_not_posted() {
        let transcript = parse(b"[00:00] <a>\n[00:00] <a> \n[00:00]  * a\n\n   \n");
        assert_eq!(transcript.lines, []);
        assert_eq!(transcript.counts, Counts { empty: 3, blank: 2, ..Counts::default() });
    }

    #[test]
    fn time_continues_after_midnight_and_never_goes_back() {
        let transcript = parse(b"[23:59] <a> 1\n[00:01] <a> 2\n[00:00] <a> 3\n[00:02] <a> 4\n");
        let minutes: Vec<u32> = transcript.lines.iter().map(|line| line.minute).collect();
        assert_eq!(minutes, [1439, 1441, 1441, 1442]);
        assert_eq!(transcript.counts.clock_back, 1);
    }

    #[test]
    fn a_12_hour_clock_continues_after_noon() {
        let transcript =
            parse(b"[12:59] <a> 1\n[01:00] <a> 2\n[11:59] <a> 3\n[12:00] <a> 4\n[12:30] <a> 5\n[01:00] <a> 6\n");
        let minutes: Vec<u32> = transcript.lines.iter().map(|line| line.minute).collect();
        assert_eq!(minutes, [779, 780, 1439, 1440, 1470, 1500]);
        assert_eq!(transcript.counts.clock_back, 0);
    }

    #[test]
    fn invalid_utf_8_is_repaired_and_counted() {
        let transcript = parse(b"\xef\xbb\xbf[00:00] <a> caf\xe9\n[00:00] <a> caf\xc3\xa9\n");
        let texts: Vec<&str> = transcript.lines.iter().map(|line| line.text.as_str()).collect();
        assert_eq!(texts, ["caf\u{fffd}", "café"]);
        assert_eq!(transcript.faults, [Fault { number: 1, kind: FaultKind::Encoding }]);
        assert_eq!(transcript.counts.repaired, 1);
    }

    #[test]
    fn a_malformed_line_is_reported_and_the_others_are_kept() {
        let long = format!("[00:01] <a> {}\n", "x".repeat(limits::BODY + 1));
        let text = format!(
            "[00:00] <a> 1\ngarbage\n[25:00] <a> 2\n[0:0] <a> 3\n[00:00 <a> 4\n[00:00] <a 5\n[00:00] <> 6\n{long}<a> 7"
        );
        let transcript = parse(text.as_bytes());
        let kept: Vec<&str> = transcript.lines.iter().map(|line| line.text.as_str()).collect();
        assert_eq!(kept, ["1", "7"]);
        let faults: Vec<usize> = transcript.faults.iter().map(|fault| fault.number).collect();
        assert_eq!(faults, [2, 3, 4, 5, 6, 7, 8]);
        assert_eq!(transcript.counts.malformed, 7);
        assert!(transcript.faults[0].kind.to_string().contains("\"garbage\""));
        assert!(matches!(transcript.faults[6].kind, FaultKind::TooLong { bytes } if bytes == limits::BODY + 1));
    }

    #[test]
    fn a_text_of_the_longest_allowed_length_is_posted() {
        let text = format!("[00:00] <a> {}", "x".repeat(limits::BODY));
        assert_eq!(parse(text.as_bytes()).counts, Counts { messages: 1, ..Counts::default() });
    }

    #[test]
    fn the_sample_has_all_formats_and_some_errors() {
        let transcript = parse(include_bytes!("../../../../apps/terminal/samples/harbour.txt"));
        assert_eq!(transcript.nicks().len(), 8);
        assert_eq!(
            transcript.counts,
            Counts {
                messages: 49,
                actions: 4,
                notices: 6,
                empty: 2,
                blank: 1,
                malformed: 2,
                repaired: 1,
                clock_back: 1
            }
        );
    }

    proptest::proptest! {
        #[test]
        fn every_line_of_any_input_is_counted_once(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..2_000)) {
            // The first line excludes UTF-16, gzip and other ends of lines.
            let bytes = [&b"[10:00] <ada> this line is so long that it alone shows the encoding\n"[..], &bytes].concat();
            let counts = parse(&bytes).counts;
            let lines = bytes.split_inclusive(|byte| *byte == b'\n').count();
            let counted = counts.messages + counts.actions + counts.notices + counts.empty + counts.blank + counts.malformed;
            proptest::prop_assert_eq!(counted, lines as u64);
        }
    }
}
