//! Reads text in UTF-8, or in UTF-16 with a byte order mark. No encoding is guessed.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

/// 4 MiB: the limit of a file with settings or a token. Real ones are a hundred times smaller.
pub const SETTINGS_LIMIT: usize = 4 << 20;

const NOT_UTF_8: &str = "is damaged, or in an encoding other than UTF-8, such as Latin-1; save the text as UTF-8";

/// A text has a NUL character. UTF-32 and unmarked UTF-16 can be valid UTF-8 apart from that.
#[derive(Debug, thiserror::Error)]
#[error("the text has NUL bytes, so it is binary, UTF-32, or UTF-16 without a byte order mark; save it as UTF-8")]
pub struct HasNul;

/// Returns a reader that drops a byte order mark, and turns marked UTF-16 into UTF-8.
///
/// All other bytes pass unchanged, also invalid UTF-8. Damaged UTF-16 becomes U+FFFD.
pub fn decoder<R: Read>(source: R) -> BufReader<impl Read + use<R>> {
    BufReader::new(DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(source))
}

/// Reads the next line of a [`decoder`], without its end. It is empty at the end of the input.
///
/// # Errors
///
/// [`io::ErrorKind::InvalidData`] if the text has another encoding.
pub fn read_line(input: &mut BufReader<impl Read>) -> io::Result<String> {
    let mut bytes = Vec::new();
    input.read_until(b'\n', &mut bytes)?;
    // The only NUL of a Cyrillic line in UTF-16 follows its line feed.
    if bytes.contains(&0) || input.buffer().starts_with(&[0]) {
        return Err(invalid(HasNul));
    }
    let line = String::from_utf8_lossy(&bytes);
    if line.contains(char::REPLACEMENT_CHARACTER) {
        return Err(invalid(format!("the line {NOT_UTF_8}")));
    }
    Ok(line.trim_end_matches(['\n', '\r']).to_owned())
}

/// Reads a text file of at most `limit` bytes. See [`read_all`]. The error does not name the path.
pub fn read_text(path: impl AsRef<Path>, limit: usize) -> io::Result<String> {
    read_all(File::open(path)?, limit)
}

/// Reads a text to its end. The result has no byte order mark, and its lines end with `\n`.
///
/// # Errors
///
/// [`io::ErrorKind::FileTooLarge`] if the result would have more than `limit` bytes, and
/// [`io::ErrorKind::InvalidData`] if the text has another encoding.
pub fn read_all(source: impl Read, limit: usize) -> io::Result<String> {
    let too_long = || {
        let message = format!("the text is too long: it has more than {limit} bytes");
        io::Error::new(io::ErrorKind::FileTooLarge, message)
    };
    // CRLF in UTF-16 has four bytes, and two marks may precede the text.
    let most = limit.saturating_mul(4).saturating_add(7);
    let mut bytes = Vec::new();
    // The length is checked first, because `take` can cut a character.
    if source.take(most as u64).read_to_end(&mut bytes)? == most {
        return Err(too_long());
    }
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(&bytes);
    if text.contains('\0') {
        return Err(invalid(HasNul));
    }
    if is_malformed {
        let before = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        return Err(invalid(format!("line {} {NOT_UTF_8}", before.split('\n').count())));
    }
    let text = text.trim_start_matches('\u{feff}');
    // A text without any `\n` can have the line ends of old Macs.
    let end = if text.contains('\n') { "\r\n" } else { "\r" };
    let text = text.replace(end, "\n");
    if text.len() > limit {
        return Err(too_long());
    }
    Ok(text)
}

fn invalid(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, cause)
}
