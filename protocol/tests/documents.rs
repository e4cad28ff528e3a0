//! Compares the documents in `spec/` with the code, and the conformance list with the requirements.
//!
//! `ROVE_WRITE_EXAMPLES=1 cargo test -p rove-protocol --test protocol examples` writes the byte
//! examples of the documents.
#![allow(
    clippy::disallowed_methods,
    clippy::wildcard_imports,
    clippy::unwrap_used,
    reason = "the tests use every message, may panic, and read files"
)]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use crate::common::annotate::Fields;
use crate::common::entropy::{Entropy, Make};
use crate::examples::example;
use rove_protocol::file::*;
use rove_protocol::message::*;
use rove_protocol::registry::{EventKind, FrameType, Method, PostExtension};

fn root() -> PathBuf {
    // Read at run time: clones may share a build directory, so the path at compile time may be
    // another clone's.
    Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).parent().unwrap().to_owned()
}

pub(crate) fn document(name: &str) -> String {
    std::fs::read_to_string(root().join("spec").join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Compares a document with what the code derives for it, or writes it.
pub(crate) fn keep_document(name: &str, expected: &str) {
    if std::env::var_os("ROVE_WRITE_EXAMPLES").is_some() {
        std::fs::write(root().join("spec").join(name), expected).unwrap();
    }
    assert!(document(name) == expected, "{name} is outdated; run this test with ROVE_WRITE_EXAMPLES=1");
}

/// Name and type of each field.
pub(crate) type Table = Vec<(String, String)>;

pub(crate) fn tables_of_code() -> BTreeMap<String, Table> {
    fn table<T: Make + Fields>() -> Table {
        let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
        let fields = T::make(&mut Entropy::new(&[])).fields();
        fields.iter().map(|field| (text(&field["name"]), text(&field["type"]))).collect()
    }
    macro_rules! tables {
        ($($group:ident { $($type:ident)* })*) => {
            BTreeMap::from([$($( (stringify!($type).to_owned(), table::<$type>()), )*)*])
        };
    }
    rove_protocol::for_each_message!(tables)
}

/// Returns the headings of the third level, each with the rows of its table of fields.
fn tables_of_document() -> Vec<(String, Table)> {
    let mut tables: Vec<(String, Table)> = Vec::new();
    let mut is_of_fields = false;
    for line in document("messages.md").lines() {
        if let Some(heading) = line.strip_prefix("### ") {
            tables.push((heading.to_owned(), Table::new()));
        } else if !line.starts_with('|') {
            is_of_fields = false;
        } else if line == "| field | type | meaning |" {
            is_of_fields = true;
        } else if let (true, Some(row), Some((_, table))) = (is_of_fields, line.strip_prefix("| `"), tables.last_mut())
        {
            let (field, rest) = row.split_once("` | `").unwrap_or_default();
            let (kind, meaning) = rest.split_once("` | ").unwrap_or_default();
            table.push((field.to_owned(), kind.to_owned()));
            assert!(meaning.len() > 2, "{field} has no meaning");
        }
    }
    tables
}

#[test]
fn field_tables_match_the_code() {
    let of_document: BTreeMap<String, Table> = tables_of_document()
        .into_iter()
        .map(|(heading, table)| (heading.split(' ').next().unwrap().to_owned(), table))
        .collect();
    let mut of_code = tables_of_code();
    for row in crate::methods::ROWS.iter().filter(|row| row.body.starts_with('[')) {
        of_code.insert(row.name.to_owned(), Table::new());
    }
    assert_eq!(of_document, of_code);
}

#[test]
fn headings_contain_the_numbers_of_frames_and_methods() {
    let headings: BTreeSet<String> = tables_of_document().into_iter().map(|(heading, _)| heading).collect();
    for (frame_type, name, _) in FrameType::ALL {
        assert!(headings.contains(&format!("{name} ({:#04x})", frame_type.0)), "{name}");
    }
    for (method, name, _) in Method::ALL {
        assert!(headings.contains(&format!("{name} (method {:#04x})", method.0)), "{name}");
    }
}

/// Returns the valid vectors. Some names occur on several streams; the first one is the example.
fn vectors() -> Vec<serde_json::Value> {
    let files = ["fetch", "conversation", "control", "inbox", "datagram", "bodies"];
    let read = |file| serde_json::from_str::<Vec<_>>(&document(&format!("vectors/{file}.json"))).unwrap();
    files.into_iter().flat_map(read).collect()
}

/// The beginning of a byte example. The name of a vector follows, and a colon.
const EXAMPLE: &str = "```text\n# ";

/// Returns the vectors of the examples in a text.
fn examples<'a>(text: &str, vectors: &'a [serde_json::Value]) -> Vec<&'a serde_json::Value> {
    let names = text.split(EXAMPLE).skip(1).map(|rest| rest.split([':', '\n']).next().unwrap());
    let vector = |name| vectors.iter().find(|vector| vector["name"] == name);
    names.map(|name| vector(name).unwrap_or_else(|| panic!("there is no vector {name:?}"))).collect()
}

#[test]
fn byte_examples_match_the_vectors() {
    let vectors = vectors();
    for name in ["framing.md", "messages.md"] {
        let text = document(name);
        let mut parts = text.split(EXAMPLE);
        let mut expected = parts.next().unwrap().to_owned();
        for (part, vector) in parts.zip(examples(&text, &vectors)) {
            let (_, rest) = part.split_once("\n```").unwrap();
            expected.extend(["```text\n", &example(vector), "```", rest]);
        }
        keep_document(name, &expected);
    }
}

#[test]
fn every_message_has_a_byte_example() {
    macro_rules! names {
        (frames { $($frame:ident)* } extended { $($extended:ident)* } bodies { $($body:ident)* } $($rest:tt)*) => {
            BTreeSet::from([$(stringify!($frame),)* $(stringify!($extended),)* $(stringify!($body),)*])
        };
    }
    // Items of lists are in the examples of the messages that have the lists.
    let mut missing = rove_protocol::for_each_message!(names);
    let vectors = vectors();
    for section in document("messages.md").split("\n### ").skip(1) {
        let heading = section.split([' ', '\n']).next().unwrap();
        if examples(section, &vectors).iter().any(|vector| vector["messages"][0]["message"] == heading) {
            missing.remove(heading);
        }
    }
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn every_frame_and_method_lists_its_errors() {
    for section in document("messages.md").split("\n### ").skip(1) {
        let heading = section.lines().next().unwrap();
        let lists_errors = section.contains("\nErrors:") || section.contains("\n| error |");
        assert!(lists_errors || !heading.contains("0x"), "{heading}");
    }
}

/// The documents with requirements, in order.
const DOCUMENTS: [&str; 15] = [
    "framing.md",
    "streams.md",
    "messages.md",
    "errors.md",
    "conversations.md",
    "http.md",
    "groups.md",
    "transports.md",
    "files.md",
    "text.md",
    "search.md",
    "linking.md",
    "encryption.md",
    "data.md",
    "teams.md",
];

/// Returns the chapter, the section and the number of all requirements, sorted. In a section, they
/// may stand in any order.
fn requirements() -> Vec<[u32; 3]> {
    let mut found = Vec::new();
    for name in DOCUMENTS {
        for line in document(name).lines() {
            let Some(rest) = line.trim_start().strip_prefix("- **ROVE-") else { continue };
            let numbers = rest.split("**").next().unwrap().split(['.', '-']).map(|number| number.parse().unwrap());
            found.push(numbers.collect::<Vec<u32>>().try_into().unwrap());
        }
    }
    found.sort_unstable();
    found
}

#[test]
fn requirements_are_numbered_without_gaps_in_each_section() {
    let mut last = BTreeMap::new();
    for [chapter, section, number] in requirements() {
        let before = last.insert((chapter, section), number).unwrap_or(0);
        assert_eq!(before + 1, number, "ROVE-{chapter}.{section}-{number} repeats a number, or follows a gap");
    }
}

#[test]
fn every_requirement_is_a_must() {
    for name in DOCUMENTS {
        let text = document(name);
        for requirement in text.split("- **ROVE-").skip(1) {
            let sentence = requirement.split("\n\n").next().unwrap();
            assert!(sentence.contains("MUST"), "{name}: {sentence}");
        }
    }
}

#[test]
fn every_requirement_is_in_the_conformance_list_once_and_in_order() {
    let list = document("conformance.md");
    let ids = list.lines().filter_map(|line| line.strip_prefix("| ROVE-")?.split(' ').next());
    let expected = requirements().into_iter().map(|[chapter, section, number]| format!("{chapter}.{section}-{number}"));
    assert_eq!(ids.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
}

#[test]
fn files_that_documents_name_exist() {
    let folders = ["server/", "protocol/", "client-lib/", "tests/", "benches/", "spec/", "docs/", "scripts/", "fuzz/"];
    for name in ["ARCHITECTURE.md", "README.md", "docs/internals/decisions.md", "spec/server/cluster-protocol.md"] {
        let text = std::fs::read_to_string(root().join(name)).unwrap();
        let quoted = text.split('`').skip(1).step_by(2);
        for path in quoted.filter(|path| folders.iter().any(|folder| path.starts_with(folder)) && !path.contains(' ')) {
            assert!(root().join(path).exists(), "{name} names {path}, which does not exist");
        }
    }
}

#[test]
fn the_kinds_of_events_have_the_properties_in_the_specification() {
    let page = include_str!("../../spec/conversations.md");
    let table = page.lines().skip_while(|line| !line.starts_with("| kind | encrypted"));
    let specified: Vec<&str> = table.skip(2).take_while(|line| !line.is_empty()).collect();
    let mut implemented = Vec::new();
    for kind in (0..64).map(EventKind) {
        let properties = [
            kind.is_encrypted(),
            kind.counts_as_unread(),
            kind.expires(),
            kind.needs_right_to_post(),
            kind.belongs_to_message(),
        ];
        assert_eq!(kind.is_posted(), properties.contains(&true), "{kind:?}");
        if kind.is_posted() {
            let cells = properties.map(|has| if has { "yes" } else { "no" });
            implemented.push(format!("| `{kind:?}` | {} |", cells.join(" | ")));
        }
    }
    assert_eq!(implemented, specified);
}

#[test]
fn the_kinds_of_events_carry_what_the_specification_says() {
    fn names(all: &[impl std::fmt::Display]) -> String {
        let names: Vec<String> = all.iter().map(|one| format!("`{one}`")).collect();
        if names.is_empty() { "none".to_owned() } else { names.join(", ") }
    }
    let page = document("conversations.md");
    let table = page.lines().skip_while(|line| !line.starts_with("| kind | content types"));
    let specified: Vec<&str> = table.skip(2).take_while(|line| !line.is_empty()).collect();
    let mut implemented = Vec::new();
    for (kind, name, _) in EventKind::ALL.iter().filter(|(kind, ..)| *kind != EventKind::Void) {
        let row = kind.row();
        let cells = [names(row.content_types), names(row.extensions), names(row.server_extensions)];
        implemented.push(format!("| `{name}` | {} |", cells.join(" | ")));
    }
    assert_eq!(implemented, specified);
    for (id, name, _) in PostExtension::ALL {
        let is_allowed = |kind: EventKind| kind != EventKind::Void && kind.row().allows_in_event(*id);
        assert!(EventKind::ALL.iter().any(|(kind, ..)| is_allowed(*kind)), "{name} is in no row");
    }
}
