//! Walks through the objects and lists of a JSON file of any size. Only one value is in memory.

use std::io::{self, BufRead};

use serde_json::Value;

use crate::limits::NESTING;
use crate::records;

/// Bytes of one message. Telegram allows 4,096 characters, or about 32,000 in a rich message, and
/// the export has each text twice. A parsed value needs up to 30 times as much memory.
pub(super) const VALUE: usize = 4 * 1024 * 1024;

pub(super) struct Walker<R> {
    reader: R,
    value: Vec<u8>,
    /// The current line, from 1.
    pub(super) line: u64,
}

impl<R: BufRead> Walker<R> {
    pub(super) fn new(reader: R) -> Self {
        Self { reader, value: Vec::new(), line: 1 }
    }

    fn invalid(&self, problem: impl std::fmt::Display) -> io::Error {
        io::Error::new(io::ErrorKind::InvalidData, format!("line {}: {problem}", self.line))
    }

    fn cut_off(&self) -> io::Error {
        self.invalid("the file is cut off; let Telegram finish the export")
    }

    /// Skips white space, and returns the next byte without consuming it.
    pub(super) fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            let bytes = self.reader.fill_buf()?;
            let mut spaces = 0;
            for byte in bytes.iter().take_while(|byte| byte.is_ascii_whitespace()) {
                (spaces, self.line) = (spaces + 1, self.line + u64::from(*byte == b'\n'));
            }
            let next = bytes.get(spaces).copied();
            self.reader.consume(spaces);
            if next.is_some() || spaces == 0 {
                return Ok(next);
            }
        }
    }

    /// Consumes the next byte if it is `sign`, such as the bracket that opens an object.
    pub(super) fn take(&mut self, sign: u8) -> io::Result<bool> {
        let is_there = self.peek()?.ok_or_else(|| self.cut_off())? == sign;
        self.reader.consume(is_there.into());
        Ok(is_there)
    }

    /// Returns whether the list has another item. Consumes its end otherwise.
    pub(super) fn has_item(&mut self) -> io::Result<bool> {
        self.take(b',')?;
        Ok(!self.take(b']')?)
    }

    /// Returns the next key of the object, and stops before its value.
    pub(super) fn key(&mut self) -> io::Result<Option<String>> {
        self.take(b',')?;
        if self.take(b'}')? {
            return Ok(None);
        }
        match self.value()? {
            Some((Value::String(key), _)) if self.take(b':')? => Ok(Some(key)),
            _ => Err(self.invalid("not JSON: a name and a colon are expected")),
        }
    }

    /// Returns the next value, or `None` if it is malformed. The flag is set if it had invalid
    /// UTF-8.
    pub(super) fn value(&mut self) -> io::Result<Option<(Value, bool)>> {
        self.pass(true)?;
        Ok(records::json(&self.value).ok())
    }

    pub(super) fn skip(&mut self) -> io::Result<()> {
        self.pass(false)
    }

    fn pass(&mut self, keep: bool) -> io::Result<()> {
        if matches!(self.peek()?, Some(b',' | b':' | b']' | b'}')) {
            return Err(self.invalid("not JSON: a value is expected"));
        }
        self.value.clear();
        let mut depth = 0;
        let mut in_string = false;
        let mut is_escaped = false;
        loop {
            let bytes = self.reader.fill_buf()?;
            if bytes.is_empty() {
                return Err(self.cut_off());
            }
            let mut length = 0;
            for byte in bytes {
                // Old versions wrote a control character as `\x1B`, which is not JSON.
                let is_hexadecimal = is_escaped && *byte == b'x';
                match byte {
                    _ if is_escaped => is_escaped = false,
                    b'\\' if in_string => is_escaped = true,
                    b'"' => in_string = !in_string,
                    _ if in_string => {}
                    b',' | b':' | b']' | b'}' if depth == 0 => break,
                    b'[' | b'{' if depth == NESTING => break,
                    b'[' | b'{' => depth += 1,
                    b']' | b'}' => depth -= 1,
                    _ => {}
                }
                (length, self.line) = (length + 1, self.line + u64::from(*byte == b'\n'));
                match (keep, is_hexadecimal) {
                    (true, true) => self.value.extend(b"u00"),
                    (true, false) => self.value.push(*byte),
                    (false, _) => {}
                }
            }
            let has_ended = length < bytes.len();
            self.reader.consume(length);
            if has_ended && depth > 0 {
                return Err(self.invalid(format!("a value is nested deeper than the limit of {NESTING} levels")));
            } else if self.value.len() > VALUE {
                return Err(self.invalid(format!("a message is longer than the limit of {} MiB", VALUE >> 20)));
            } else if has_ended {
                return Ok(());
            }
        }
    }
}
