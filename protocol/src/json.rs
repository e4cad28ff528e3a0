//! Checks that the parsers of all apps accept a JSON text (spec, section 15.1).
//!
//! This crate cannot depend on `serde_json`: its comparisons of numbers with values would break
//! type inference in released programs. Each function returns the input after what it has read.

/// Limit of the digits before the point, plus the exponent. An `f64` ends at 1.8e308.
const MAGNITUDE: usize = 308;

/// Returns whether the text is one value with at most this many levels of arrays and objects.
pub(crate) fn is_valid(json: &str, levels: usize) -> bool {
    value(json.as_bytes(), levels).is_some_and(<[u8]>::is_empty)
}

fn space(mut input: &[u8]) -> &[u8] {
    while let [b' ' | b'\t' | b'\n' | b'\r', rest @ ..] = input {
        input = rest;
    }
    input
}

fn value(input: &[u8], levels: usize) -> Option<&[u8]> {
    let rest = match space(input) {
        [b'[', rest @ ..] => members(rest, b']', levels.checked_sub(1)?),
        [b'{', rest @ ..] => members(rest, b'}', levels.checked_sub(1)?),
        [b'"', rest @ ..] => string(rest),
        [b't', rest @ ..] => rest.strip_prefix(b"rue"),
        [b'f', rest @ ..] => rest.strip_prefix(b"alse"),
        [b'n', rest @ ..] => rest.strip_prefix(b"ull"),
        [b'-', rest @ ..] | rest => number(rest),
    };
    rest.map(space)
}

fn members(mut input: &[u8], end: u8, levels: usize) -> Option<&[u8]> {
    if let Some(rest) = space(input).strip_prefix(&[end]) {
        return Some(rest);
    }
    loop {
        if end == b'}' {
            input = space(string(space(input).strip_prefix(b"\"")?)?).strip_prefix(b":")?;
        }
        match value(input, levels)? {
            [b',', rest @ ..] => input = rest,
            rest => return rest.strip_prefix(&[end]),
        }
    }
}

/// Reads a string after its first quote.
fn string(mut input: &[u8]) -> Option<&[u8]> {
    loop {
        input = match input {
            [b'"', rest @ ..] => return Some(rest),
            [b'\\', b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't', ..] => &input[2..],
            [b'\\', ..] => match code_unit(input)? {
                (0xd800..0xdc00, rest) => code_unit(rest).filter(|(low, _)| (0xdc00..0xe000).contains(low))?.1,
                (0xdc00..0xe000, _) => return None,
                (_, rest) => rest,
            },
            [b' '..=u8::MAX, rest @ ..] => rest,
            _ => return None,
        };
    }
}

fn code_unit(input: &[u8]) -> Option<(u32, &[u8])> {
    let (hex, rest) = input.strip_prefix(b"\\u")?.split_at_checked(4)?;
    Some((hex.iter().try_fold(0, |unit, digit| Some(unit * 16 + char::from(*digit).to_digit(16)?))?, rest))
}

fn digits(input: &[u8]) -> Option<(&[u8], &[u8])> {
    let count = input.iter().take_while(|byte| byte.is_ascii_digit()).count();
    (count > 0).then(|| input.split_at(count))
}

/// Reads a number after its sign.
fn number(input: &[u8]) -> Option<&[u8]> {
    let (whole, mut rest) = digits(input).filter(|(whole, _)| !matches!(whole, [b'0', _, ..]))?;
    let mut exponent: &[u8] = &[];
    if let [b'.', fraction @ ..] = rest {
        rest = digits(fraction)?.1;
    }
    match rest {
        [b'e' | b'E', b'-', after @ ..] => rest = digits(after)?.1,
        [b'e' | b'E', b'+', after @ ..] | [b'e' | b'E', after @ ..] => (exponent, rest) = digits(after)?,
        _ => {}
    }
    let exponent = exponent.iter().fold(0, |sum, digit| MAGNITUDE.min(sum * 10 + usize::from(digit - b'0')));
    (whole.len() + exponent <= MAGNITUDE).then_some(rest)
}
