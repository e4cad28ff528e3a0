//! Checks what is derived from the rows of the methods.
//!
//! `ROVE_WRITE_EXAMPLES=1 cargo test -p rove-protocol --test protocol methods` writes their tables
//! in `spec/`.
#![allow(clippy::expect_used, reason = "a test may panic")]

use bytes::Bytes;
use rove_protocol::message::{Body as _, Browse, BrowsePeople, MethodCall};
use rove_protocol::registry::{ErrorCode, MINOR, Method};

use crate::documents::{document, keep_document};

/// The names in a row, and its minor version.
pub(crate) struct MethodRow {
    pub(crate) name: &'static str,
    /// In parentheses, or in brackets if other methods have it too.
    pub(crate) body: &'static str,
    result: &'static str,
    minor: u16,
}

macro_rules! rows {
    ($(
        $(#[doc = $doc:literal])+
        $name:ident = $number:literal $body:tt -> $result:tt { minor $minor:literal $($texts:tt)* }
    )*) => {
        &[$(MethodRow { name: stringify!($name), body: stringify!($body), result: stringify!($result), minor: $minor }),*]
    };
}

pub(crate) const ROWS: &[MethodRow] = rove_protocol::for_each_method!(rows);

/// Compares the lines between `start` and `end` in a file of the specification.
fn keep_lines(name: &str, start: &str, end: &str, lines: &[String]) {
    let text = document(name);
    let (before, rest) = text.split_once(start).expect(start);
    let (_, after) = rest.split_once(end).expect(end);
    keep_document(name, &[before, start, &lines.join("\n"), end, after].concat());
}

#[test]
fn the_tables_of_the_specification_match_the_rows() {
    let line = |row: &MethodRow| {
        let body = row.body.trim_matches(['(', ')', '[', ']']);
        let result = if row.result == "()" { "none".to_owned() } else { format!("`{}`", row.result) };
        format!("| `{}` | `{body}` | {result} | {} |", row.name, row.minor)
    };
    let lines: Vec<_> = ROWS.iter().map(line).collect();
    keep_lines("messages.md", "| method | body | result | minor version |\n|---|---|---|---|\n", "\n\n", &lines);

    let entry = |(method, name, meaning): &(Method, &str, &str)| {
        format!("    {{ value = {:#04x}, name = {name:?}, meaning = \"{}\" }},", method.0, meaning.trim())
    };
    let entries: Vec<_> = Method::ALL.iter().map(entry).collect();
    keep_lines("registry.toml", "unknown = \"answered with Unsupported\"\nvalues = [\n", "\n]\n", &entries);
    assert!(ROWS.iter().all(|row| row.minor <= MINOR));
}

#[test]
fn a_request_is_decoded_by_its_method_and_within_its_limits() {
    let browse = |limit| Browse::new(String::new(), Bytes::new(), limit);
    let decode = |method, limit| MethodCall::decode(method, browse(limit).encode_body().into());
    assert_eq!(decode(Method::BrowsePeople, 1), Ok(Some(MethodCall::BrowsePeople(BrowsePeople(browse(1))))));
    assert_eq!(decode(Method::BrowsePeople, 0).map_err(|error| error.code()), Err(ErrorCode::Malformed));
    assert_eq!(decode(Method::Join, 1).map_err(|error| error.code()), Err(ErrorCode::Malformed));
    assert_eq!(decode(Method(126), 1), Ok(None));
}

#[test]
fn a_method_has_the_reasons_of_the_one_that_it_is_like() {
    let reason = Method::Join.reason(ErrorCode::Forbidden);
    assert!(reason.is_some());
    assert_eq!(Method::PreviewLink.reason(ErrorCode::Forbidden), reason);
    assert_eq!(Method::PreviewLink.reason(ErrorCode::Internal), None);
}
