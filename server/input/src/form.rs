//! Bodies that claim to be a form. `curl -d` claims this for every text.

use percent_encoding::percent_decode_str;

use crate::Invalid;

/// Limit of the fields of a form: enough for 64 mentions and all options of a message.
pub const FORM_FIELDS: usize = 100;

/// Returns the decoded fields of a message in a form, or `None` if the body is a plain text.
///
/// A form begins with `name=`. It has a field `text`, JSON in a field `payload`, or encoded spaces
/// and no real ones. So `status=ok` and `load=3 on db1` are plain texts.
pub fn form(body: &str) -> Result<Option<Vec<(String, String)>>, Invalid> {
    let body = body.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']);
    let parts = || body.split('&').filter(|part| !part.is_empty()).map(field);
    let has_spaces = body.contains(char::is_whitespace);
    let shows_form = |(name, value): (&str, &str)| {
        name == "text"
            || (name == "payload" && decode(value).trim_ascii_start().starts_with(b"{"))
            || (!has_spaces && is_encoded(value))
    };
    if field(body).is_none() || !parts().flatten().any(shows_form) {
        return Ok(None);
    }
    if parts().count() > FORM_FIELDS {
        return Err(Invalid::new(format!("a form has at most {FORM_FIELDS} fields")));
    }
    let decoded = parts().map(|part| {
        let (name, value) = part.ok_or_else(|| Invalid::new("a value has an & that is not encoded as %26"))?;
        let value = String::from_utf8(decode(value)).map_err(|_| Invalid::new(format!("{name} must be UTF-8")))?;
        Ok((name.to_owned(), value))
    });
    decoded.collect::<Result<_, _>>().map(Some)
}

/// Returns whether a body has a field of a form, or a member of JSON, for which `is_wanted` holds.
/// That function gets the name, and the rest of the body from the value on.
///
/// The body may be malformed, and its JSON may be encoded in a field.
pub fn has_member(body: &str, is_wanted: impl Fn(&str, &str) -> bool) -> bool {
    let decoded = percent_decode_str(body).decode_utf8_lossy().replace('+', " ");
    decoded.match_indices(['=', ':']).any(|(at, sign)| {
        let before = &decoded[..at];
        let before = if sign == ":" { before.trim_end().strip_suffix(['"', '\'']) } else { Some(before) };
        let name = before.and_then(|it| it.rsplit(|letter: char| !letter.is_alphanumeric() && letter != '_').next());
        name.is_some_and(|name| is_wanted(name, decoded[at + 1..].trim_start()))
    })
}

fn field(part: &str) -> Option<(&str, &str)> {
    let is_letter = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.%[]".contains(&byte);
    part.split_once('=').filter(|(name, _)| !name.is_empty() && name.bytes().all(is_letter))
}

/// Returns whether an encoder has written the value. An encoder leaves no `/`, as a URL has.
fn is_encoded(value: &str) -> bool {
    let joins_words = |it: &[u8]| it[1] == b'+' && it[0].is_ascii_alphabetic() && it[2].is_ascii_alphanumeric();
    let has_escapes = percent_decode_str(value).count() < value.len();
    !value.contains('/') && (has_escapes || value.as_bytes().windows(3).any(joins_words))
}

fn decode(value: &str) -> Vec<u8> {
    // A value with real spaces was written by hand, and `+` means itself.
    let spaced = if value.contains(' ') { value.to_owned() } else { value.replace('+', " ") };
    percent_decode_str(&spaced).collect()
}
