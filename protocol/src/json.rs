//! Checks that the parsers of all apps accept a JSON text (spec, section 15.1).
//!
//! `serde_json` checks the syntax. The limits apply to the text as it is written: a parsed value
//! has lost its repeated keys and the digits of its numbers.

use serde::de::IgnoredAny;
use serde_json::Deserializer;

/// Limit of the digits before the point, plus the exponent. An `f64` ends at 1.8e308.
const MAGNITUDE: usize = 308;

/// Returns whether the text is one value with at most this many levels of arrays and objects.
pub(crate) fn is_valid(json: &str, levels: usize) -> bool {
    serde_json::from_str::<IgnoredAny>(json).is_ok() && check_limits(json, levels).is_some()
}

/// Checks the depth, the strings and the numbers of a text with valid syntax.
fn check_limits(mut json: &str, mut levels: usize) -> Option<()> {
    while let Some(first) = json.bytes().next() {
        let mut length = 1;
        match first {
            b'[' | b'{' => levels = levels.checked_sub(1)?,
            b']' | b'}' => levels += 1,
            b'"' => {
                // Only the decoding of a string finds half of a surrogate pair.
                let mut strings = Deserializer::from_str(json).into_iter::<String>();
                strings.next()?.ok()?;
                length = strings.byte_offset();
            }
            b'0'..=b'9' => {
                let number = json.split([',', ']', '}']).next()?;
                if magnitude(number.trim_end())? > MAGNITUDE {
                    return None;
                }
                length = number.len();
            }
            _ => {}
        }
        json = &json[length..];
    }
    Some(())
}

/// Returns the digits before the point plus a positive exponent. `None` if the sum overflows.
fn magnitude(number: &str) -> Option<usize> {
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let digits = mantissa.find('.').unwrap_or(mantissa.len());
    if exponent.starts_with('-') { Some(digits) } else { digits.checked_add(exponent.parse().ok()?) }
}
