//! Compares `spec/schema.json` with the code. A program writes that file from the documents.
#![allow(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::frame::RawFrame;
use rove_protocol::ids::{AccountId, SHARDS};
use rove_protocol::message::{Body as _, Signal};
use rove_protocol::registry::{ALPN, FrameType, MINOR, Method, StreamType};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::common::carriers::{CARRIERS, reencode};
use crate::common::messages::CONVERSATION;
use crate::documents::{Table, document, tables_of_code};
use crate::registry::{Entries, limits_of_code, registries_of_code};

fn schema<T: DeserializeOwned>(key: &str) -> BTreeMap<String, T> {
    let mut file: Value = serde_json::from_str(&document("schema.json")).unwrap();
    serde_json::from_value(file[key].take()).unwrap()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap().to_owned()
}

/// Compares two maps name by name, so that a failure shows only the difference.
#[track_caller]
fn assert_same<T: PartialEq + std::fmt::Debug>(of_schema: &BTreeMap<String, T>, of_code: &BTreeMap<String, T>) {
    for name in of_schema.keys().chain(of_code.keys()) {
        assert_eq!(of_schema.get(name), of_code.get(name), "{name}: the schema, and the code");
    }
}

#[test]
fn the_schema_has_the_structs_of_the_code() {
    let table = |one: &Value| -> Table {
        one["fields"].as_array().unwrap().iter().map(|field| (text(&field["name"]), text(&field["type"]))).collect()
    };
    let of_schema = schema::<Value>("structs").into_iter().map(|(name, one)| (name, table(&one)));
    assert_same(&of_schema.collect(), &tables_of_code());
}

#[test]
fn the_schema_has_the_numbers_of_frames_and_methods() {
    let frames = FrameType::ALL.iter().map(|(frame_type, name, _)| ((*name).to_owned(), frame_type.0));
    assert_same(&schema("frames"), &frames.collect());

    let methods = schema::<Value>("methods");
    let structs = tables_of_code();
    for (name, method) in &methods {
        let is_struct = |key: &str| structs.contains_key(&text(&method[key]));
        assert!(is_struct("body") && (method["result"].is_null() || is_struct("result")), "{name}");
    }
    let of_schema = methods.into_iter().map(|(name, method)| (name, method["number"].clone()));
    let of_code = Method::ALL.iter().map(|(method, name, _)| ((*name).to_owned(), json!(method.0)));
    assert_same(&of_schema.collect(), &of_code.collect());
}

/// Returns the frames whose bodies the decoder of a stream and a direction reads.
fn carried(carrier: usize) -> BTreeSet<String> {
    // An invalid signal would be skipped. Other frames fail on this body, or accept it.
    let body = Bytes::from(Signal::new(CONVERSATION, AccountId(0), "t".into(), "1".into()).encode_body());
    let is_carried = |frame_type| {
        let frame = RawFrame { frame_type, body: body.clone() };
        !matches!(reencode(carrier, frame), Ok(None) | Err(DecodeError::FrameUnexpected(_)))
    };
    let frames = FrameType::ALL.iter().filter(|(frame_type, ..)| is_carried(*frame_type));
    frames.map(|(_, name, _)| (*name).to_owned()).collect()
}

#[test]
fn the_schema_has_the_frames_of_each_stream_and_direction() {
    // In the order of `reencode`.
    let names = ["control", "inbox", "conversation", "fetch", "datagram"];
    let streams = schema::<Value>("streams");
    assert_eq!((streams.len(), 2 * names.len()), (names.len(), CARRIERS));
    for (at, name) in names.into_iter().enumerate() {
        let stream_type = StreamType::ALL.iter().find(|(_, known, _)| known.eq_ignore_ascii_case(name));
        assert_eq!(streams[name]["type"], json!(stream_type.map(|(number, ..)| number.0)), "{name}");
        for (direction, carrier) in [("up", 2 * at), ("down", 2 * at + 1)] {
            let listed: BTreeSet<String> = streams[name][direction].as_array().unwrap().iter().map(text).collect();
            assert_eq!(listed, carried(carrier), "{name}, {direction}");
        }
    }
}

#[test]
fn the_schema_has_the_registries_of_the_code() {
    let entries = |registry: &Value| -> Entries {
        let entry = |entry: &Value| (entry["value"].as_i64().unwrap(), text(&entry["name"]), text(&entry["meaning"]));
        registry["values"].as_array().unwrap().iter().map(entry).collect()
    };
    let of_schema = schema::<Value>("registries").into_iter().map(|(name, registry)| (name, entries(&registry)));
    assert_same(&of_schema.collect(), &registries_of_code());
}

#[test]
fn the_schema_has_the_limits_and_constants_of_the_code() {
    assert_same(&schema("limits"), &limits_of_code());
    let protocol = schema::<Value>("protocol");
    assert_eq!(text(&protocol["alpn"]).as_bytes(), ALPN);
    assert_eq!(protocol["minor"], MINOR);
    assert_eq!(protocol["shards"], SHARDS);
}
