//! Turns the bytes of a line into text: its encoding, and the codes for colours and styles.
//!
//! IRC carries bytes, and each user's client chooses their encoding. So one log may have several.

use std::borrow::Cow;

use encoding_rs::{Encoding, ISO_2022_JP};

/// Returns whether a line needs an encoding other than UTF-8.
pub(super) fn needs_encoding(line: &[u8]) -> bool {
    str::from_utf8(line).is_err() && parts(line).into_iter().any(is_legacy)
}

/// Splits a line after its nick. The client encodes the first part, and the sender the second.
fn parts(line: &[u8]) -> [&[u8]; 2] {
    line.split_at(line.iter().position(|byte| *byte == b'>').map_or(0, |at| at + 1)).into()
}

/// Returns whether bytes are in an encoding other than UTF-8. Servers cut long lines, also within
/// a character of UTF-8.
fn is_legacy(bytes: &[u8]) -> bool {
    str::from_utf8(bytes).is_err_and(|error| error.error_len().is_some() || bytes[..error.valid_up_to()].is_ascii())
}

/// Returns the text of a line, and whether some of its bytes have become U+FFFD.
pub(super) fn decode<'a>(line: &'a [u8], legacy: &'static Encoding) -> (Cow<'a, str>, bool) {
    match str::from_utf8(line) {
        // This encoding has only bytes below 128, and announces itself.
        Ok(text) if text.contains("\x1b$B") => match ISO_2022_JP.decode_without_bom_handling(line) {
            (japanese, false) => (japanese, false),
            (_, true) => (text.into(), false),
        },
        Ok(text) => (text.into(), false),
        Err(_) => {
            let [(head, is_head_damaged), (tail, is_tail_damaged)] = parts(line).map(|part| {
                let encoding = if is_legacy(part) { legacy } else { encoding_rs::UTF_8 };
                encoding.decode_without_bom_handling(part)
            });
            (head + tail, is_head_damaged || is_tail_damaged)
        }
    }
}

/// Removes the codes for colours and styles of mIRC, irssi and terminals.
pub(super) fn without_codes(line: &str) -> Cow<'_, str> {
    let is_code =
        |letter| matches!(letter, '\x02'..='\x04' | '\x07' | '\x0f' | '\x11' | '\x16' | '\x1b' | '\x1d'..='\x1f');
    if !line.contains(is_code) {
        return line.into();
    }
    let mut text = String::new();
    let mut rest = line;
    while let Some(at) = rest.find(is_code) {
        text.push_str(&rest[..at]);
        let after = &rest.as_bytes()[at + 1..];
        let length = match rest.as_bytes()[at] {
            3 => colours(after, |bytes| bytes.iter().take(2).take_while(|byte| byte.is_ascii_digit()).count()),
            4 => match (colours(after, hexadecimal), after) {
                (0, [b'a'..=b'i', ..]) => 1,
                (0, [b'/'..=b'?', b'/'..=b'?', ..]) => 2,
                (length, _) => length,
            },
            0x1b if after.starts_with(b"[") => {
                let end = 1 + after[1..].iter().take_while(|byte| byte.is_ascii_digit() || **byte == b';').count();
                if after.get(end).is_some_and(u8::is_ascii_alphabetic) { end + 1 } else { 0 }
            }
            _ => 0,
        };
        rest = &rest[at + 1 + length..];
    }
    (text + rest).into()
}

/// Returns the length of a foreground colour, with its background after a comma.
fn colours(bytes: &[u8], length_of: impl Fn(&[u8]) -> usize) -> usize {
    let foreground = length_of(bytes);
    match bytes[foreground..].strip_prefix(b",").map(length_of) {
        Some(background @ 1..) if foreground > 0 => foreground + 1 + background,
        _ => foreground,
    }
}

fn hexadecimal(bytes: &[u8]) -> usize {
    if bytes.get(..6).is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit)) { 6 } else { 0 }
}
