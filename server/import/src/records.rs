//! Splits a file into lines or into the items of a JSON list, so that only one is in memory.

use std::borrow::Cow;
use std::io::{self, BufRead, BufReader, Read};

use rove_input::HasNul;
use serde::de::DeserializeOwned;

use crate::limits::{NESTING, RECORD};

fn invalid(problem: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem.into())
}

fn too_long(what: &str, number: u64) -> io::Error {
    invalid(format!("{what} {number} is longer than the limit of {} MiB", RECORD >> 20))
}

fn too_deep(what: &str, number: u64) -> io::Error {
    invalid(format!("{what} {number} is nested deeper than the limit of {NESTING} levels"))
}

/// Drops a byte order mark, and turns marked UTF-16 into UTF-8.
///
/// # Errors
///
/// `InvalidInput` with [`HasNul`] if there is a NUL in the beginning of the text. A crash leaves
/// NULs further down in a log, and a rotation leaves them before it. Those are no error.
pub(crate) fn decoded<R: Read>(content: R) -> io::Result<impl BufRead + use<R>> {
    /// 64 bytes: in UTF-16, they have a digit or a bracket of any export, and with it a NUL.
    const BEGINNING: u64 = 64;
    let mut text = rove_input::decoder(content);
    let mut start = Vec::new();
    text.by_ref().take(BEGINNING).read_to_end(&mut start)?;
    if start.iter().skip_while(|byte| **byte == 0).any(|byte| *byte == 0) {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, HasNul));
    }
    Ok(io::Cursor::new(start).chain(text))
}

/// Ends the lines of a text with LF if most of them end with a bare CR.
pub(crate) fn with_line_feeds<'a>(mut text: impl BufRead + 'a) -> io::Result<Box<dyn BufRead + 'a>> {
    /// 256 KiB: the longest message of WhatsApp, so the sample has the end of a line.
    const SAMPLE: u64 = 256 * 1024;
    let mut start = Vec::new();
    text.by_ref().take(SAMPLE).read_to_end(&mut start)?;
    let lines = || start.trim_ascii_end().split(|byte| *byte == b'\n');
    let returns = |line: &[u8]| line.trim_ascii_end().split(|byte| *byte == b'\r').count() - 1;
    let is_classic = lines().next().map(returns) > Some(0) && lines().map(returns).sum::<usize>() >= lines().count();
    let text = io::Cursor::new(start).chain(text);
    Ok(if is_classic { Box::new(BufReader::new(ClassicMac(text))) } else { Box::new(text) })
}

/// Replaces CR, which ended lines on Mac OS 9, by LF.
struct ClassicMac<R>(R);

impl<R: Read> Read for ClassicMac<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(into)?;
        into[..length].iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(length)
    }
}

/// The lines of a file, each of at most [`RECORD`] bytes.
pub struct Lines<R> {
    reader: R,
    line: Vec<u8>,
    number: u64,
}

impl<R: BufRead> Lines<R> {
    pub fn new(reader: R) -> Self {
        Self { reader, line: Vec::new(), number: 0 }
    }

    /// Returns the number of the next line, from 1, and its bytes without LF or CRLF.
    pub fn next_line(&mut self) -> io::Result<Option<(u64, &[u8])>> {
        self.line.clear();
        self.number += 1;
        if self.reader.by_ref().take(RECORD as u64 + 2).read_until(b'\n', &mut self.line)? == 0 {
            return Ok(None);
        }
        let line = self.line.strip_suffix(b"\n").unwrap_or(&self.line);
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        if line.len() > RECORD { Err(too_long("line", self.number)) } else { Ok(Some((self.number, line))) }
    }

    /// Returns whether the line that was returned last ended with CRLF.
    pub fn last_had_crlf(&self) -> bool {
        self.line.ends_with(b"\r\n")
    }

    /// Like [`Self::next_line`], and refuses JSON that is nested too deeply.
    pub fn next_json(&mut self) -> io::Result<Option<(u64, &[u8])>> {
        let Some((number, line)) = self.next_line()? else { return Ok(None) };
        let mut scanner = Scanner::default();
        for byte in line {
            scanner.step(*byte);
            if scanner.depth > NESTING {
                return Err(too_deep("line", number));
            }
        }
        Ok(Some((number, line)))
    }
}

/// Follows the strings and brackets of JSON.
#[derive(Default)]
struct Scanner {
    depth: usize,
    in_string: bool,
    is_escaped: bool,
}

impl Scanner {
    /// Returns whether the byte ends an item of the list in which the scanner began.
    fn step(&mut self, byte: u8) -> bool {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'\\' if self.in_string => self.is_escaped = true,
            b'"' => self.in_string = !self.in_string,
            _ if self.in_string => {}
            b',' | b']' if self.depth == 0 => return true,
            b'[' | b'{' => self.depth += 1,
            b']' | b'}' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
        false
    }
}

/// The items of a JSON list, each of at most [`RECORD`] bytes. An empty file and `null` have none.
pub struct Items<R> {
    reader: R,
    item: Vec<u8>,
    number: u64,
    has_ended: bool,
}

impl<R: BufRead> Items<R> {
    pub fn new(reader: R) -> Self {
        Self { reader, item: Vec::new(), number: 0, has_ended: false }
    }

    /// Returns the bytes of the next item. The error is `UnexpectedEof` if the list has no end,
    /// and `InvalidInput` if the file has anything but a list.
    pub fn next_item(&mut self) -> io::Result<Option<&[u8]>> {
        if self.number == 0 && !self.has_ended {
            self.begin()?;
        }
        while !self.has_ended {
            self.read_item()?;
            if !self.item.trim_ascii().is_empty() {
                return Ok(Some(&self.item));
            }
        }
        match self.visible()? {
            None => Ok(None),
            Some(_) => Err(io::Error::new(io::ErrorKind::InvalidInput, "there is text after the JSON list")),
        }
    }

    /// Consumes white space, and the byte after it.
    fn visible(&mut self) -> io::Result<Option<u8>> {
        let mut bytes = self.reader.by_ref().bytes();
        bytes.find(|byte| !byte.as_ref().is_ok_and(u8::is_ascii_whitespace)).transpose()
    }

    fn begin(&mut self) -> io::Result<()> {
        let mut rest = [0; 3];
        match self.visible()? {
            Some(b'[') => {}
            None => self.has_ended = true,
            Some(b'n') if self.reader.read_exact(&mut rest).is_ok() && rest == *b"ull" => self.has_ended = true,
            Some(_) => return Err(io::Error::new(io::ErrorKind::InvalidInput, "not a JSON list")),
        }
        Ok(())
    }

    fn read_item(&mut self) -> io::Result<()> {
        self.item.clear();
        self.number += 1;
        let mut scanner = Scanner::default();
        loop {
            let bytes = self.reader.fill_buf()?;
            if bytes.is_empty() {
                return Err(io::Error::new(
                    io::ErrorKind::UnexpectedEof,
                    "the JSON list has no end; the file is cut off",
                ));
            }
            let end = bytes.iter().position(|byte| scanner.step(*byte) || scanner.depth > NESTING);
            let length = end.unwrap_or(bytes.len());
            self.item.extend_from_slice(&bytes[..length]);
            self.has_ended = bytes.get(length) == Some(&b']');
            self.reader.consume(length + usize::from(end.is_some()));
            if scanner.depth > NESTING {
                return Err(too_deep("item", self.number));
            } else if self.item.len() > RECORD {
                return Err(too_long("item", self.number));
            } else if end.is_some() {
                return Ok(());
            }
        }
    }
}

/// Parses JSON as other programs write it. Half of a surrogate pair, which remains when a text is
/// cut within an emoji, becomes U+FFFD. So does invalid UTF-8, and the result's flag is set then.
pub fn json<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<(T, bool)> {
    let text = String::from_utf8_lossy(bytes);
    let value = serde_json::from_str(&text).or_else(|_| serde_json::from_str(&without_lone_surrogates(&text)))?;
    Ok((value, matches!(text, Cow::Owned(_))))
}

fn without_lone_surrogates(mut rest: &str) -> String {
    let unit = |text: &str| u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
    let mut text = String::new();
    while let Some(at) = rest.find('\\') {
        let (before, escape) = rest.split_at(at);
        let (length, is_lone) = match (unit(escape), escape.get(6..).and_then(unit)) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => (12, false),
            (Some(0xd800..=0xdfff), _) => (6, true),
            _ => (1 + usize::from(escape.starts_with("\\\\")), false),
        };
        text.extend([before, if is_lone { "\u{fffd}" } else { &escape[..length] }]);
        rest = &escape[length..];
    }
    text + rest
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::Value;

    use super::*;

    fn items(bytes: &[u8]) -> io::Result<Vec<Value>> {
        let mut items = Items::new(io::BufReader::with_capacity(7, bytes));
        let mut values = Vec::new();
        while let Some(item) = items.next_item()? {
            values.push(json(item)?.0);
        }
        Ok(values)
    }

    fn values() -> impl Strategy<Value = Value> {
        let text = || r#"[\[\]{},"\\é a]{0,6}"#;
        prop_oneof![text().prop_map(Value::from), any::<i32>().prop_map(Value::from)].prop_recursive(
            4,
            30,
            4,
            move |inner| {
                let objects = prop::collection::vec((text(), inner.clone()), 0..4).prop_map(Value::from_iter);
                prop_oneof![prop::collection::vec(inner, 0..4).prop_map(Value::from), objects]
            },
        )
    }

    proptest! {
        #[test]
        fn a_list_gives_its_items_and_a_cut_list_fails(list in prop::collection::vec(values(), 0..6), cut: usize) {
            let bytes = serde_json::to_vec_pretty(&list).unwrap();
            prop_assert_eq!(items(&bytes).unwrap(), list);
            prop_assert!(items(&bytes[..=cut % (bytes.len() - 1)]).is_err());
        }
    }

    #[test]
    fn endless_lines_items_and_nesting_are_refused() {
        let endless = |start: &'static [u8], byte| io::BufReader::new(start.chain(io::repeat(byte)));
        for (error, expected) in [
            (Lines::new(endless(b"", b'a')).next_line().unwrap_err(), "line 1 is longer than the limit of 32 MiB"),
            (Items::new(endless(b"[\"", b'a')).next_item().unwrap_err(), "item 1 is longer than the limit of 32 MiB"),
            (Items::new(endless(b"", b'[')).next_item().unwrap_err(), "deeper than the limit of 100 levels"),
            (Lines::new(&[b'['; 101][..]).next_json().unwrap_err(), "deeper than the limit of 100 levels"),
        ] {
            assert!(error.to_string().contains(expected), "{error}");
        }
    }

    #[test]
    fn half_of_an_emoji_does_not_lose_the_text() {
        let (text, _) = json::<String>(br#""a\ud83d \ud83d\ude00 \\ud83d \ude00""#).unwrap();
        assert_eq!(text, "a\u{fffd} 😀 \\ud83d \u{fffd}");
    }
}
