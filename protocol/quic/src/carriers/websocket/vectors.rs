//! Checks the vectors of `spec/carriers.json`.

use quinn::Side;
use rove_protocol::message::{Body as _, Hello, Welcome};
use rove_protocol::registry::ErrorCode;
use rove_protocol::transport::TransportError;
use serde_json::{Value, json};

use super::frame::Frame;
use super::mux::Mux;

fn messages() -> [Value; 5] {
    let mut file: Value = serde_json::from_str(include_str!("../../../../../spec/carriers.json")).unwrap();
    serde_json::from_value(file["qmux"].take()).unwrap()
}

fn bytes(value: &Value) -> Vec<u8> {
    hex::decode(value.as_str().unwrap()).unwrap()
}

/// Returns the name of a frame, and its values without lengths. A parameter is its id and value.
fn described(frame: Frame<'_>) -> Value {
    match frame {
        Frame::Parameters(all) => {
            let values = [
                (0x01, all.idle_timeout_ms),
                (0x04, all.max_data),
                (0x05, all.max_stream_data_local),
                (0x06, all.max_stream_data_remote),
                (0x08, all.max_streams),
                (0x20, all.max_datagram_frame),
            ];
            json!(["transport parameters", values.iter().filter(|(_, value)| *value != 0).collect::<Vec<_>>()])
        }
        Frame::Stream { id, offset, data, fin: false } => json!(["STREAM", [id, offset, hex::encode(data)]]),
        Frame::MaxData(limit) => json!(["MAX_DATA", [limit]]),
        Frame::Close { code, reason } => json!(["close", [code, String::from_utf8_lossy(reason)]]),
        other => panic!("no vector has {other:?}"),
    }
}

#[test]
fn each_record_of_the_qmux_vectors_decodes_to_its_fields() {
    for message in messages() {
        let record = bytes(&message["hex"]);
        let mut rest = &record[..];
        for frame in message["frames"].as_array().unwrap() {
            let fields = frame["fields"].as_array().unwrap();
            let mut encoded = bytes(&frame["type"]);
            encoded.extend(fields.iter().flat_map(|field| bytes(&field["hex"])));
            let after = rest.strip_prefix(&encoded[..]).unwrap();
            let values: Vec<Value> = (fields.iter().filter(|field| field["name"] != "length"))
                .map(|field| field.get("id").map_or_else(|| field["value"].clone(), |id| json!([id, field["value"]])))
                .collect();
            assert_eq!(described(Frame::take(&mut rest).unwrap()), json!([frame["frame"], values]));
            assert_eq!(rest, after);
        }
        assert!(rest.is_empty(), "{message}");
    }
}

/// Returns the data of a message whose last frame is a STREAM frame.
fn data(message: &Value) -> Vec<u8> {
    bytes(&message["frames"].as_array().unwrap().last().unwrap()["fields"][3]["value"])
}

fn read(mux: &mut Mux) -> Vec<u8> {
    mux.streams.get_mut(&0).unwrap().incoming.read(&mut mux.window).unwrap().unwrap().unwrap().to_vec()
}

fn write(mux: &mut Mux, data: Vec<u8>) {
    assert_eq!(mux.streams.get_mut(&0).unwrap().outgoing.write(&mut [data.into()]), Some(Ok(1)));
}

#[test]
fn a_server_answers_the_opening_of_the_qmux_vectors_byte_for_byte() {
    let [ours, theirs, hello, welcome, close] = messages();
    let mut server = Mux::new(Side::Server);
    assert_eq!(server.next_record(), bytes(&ours["hex"]));
    server.receive(&bytes(&theirs["hex"]));
    server.receive(&bytes(&hello["hex"]));
    assert_eq!((server.accept(), read(&mut server)), (Some(0), data(&hello)));

    let limit = welcome["frames"][0]["fields"][0]["value"].as_u64().unwrap();
    server.window.size = limit - data(&hello).len() as u64;
    write(&mut server, data(&welcome));
    assert_eq!(server.next_record(), bytes(&welcome["hex"]));
    server.close(ErrorCode::Replaced, "newer");
    assert_eq!(server.next_record(), bytes(&close["hex"]));
}

#[test]
fn a_client_follows_the_opening_of_the_qmux_vectors() {
    let [theirs, _, hello, welcome, close] = messages();
    let mut client = Mux::new(Side::Client);
    // Its parameters have other values than those of the vector.
    client.next_record();
    client.receive(&bytes(&theirs["hex"]));
    assert_eq!(client.open(), Some(0));
    write(&mut client, data(&hello));
    assert_eq!(client.next_record(), bytes(&hello["hex"]));
    client.receive(&bytes(&welcome["hex"]));
    assert_eq!(read(&mut client), data(&welcome));
    client.receive(&bytes(&close["hex"]));
    assert_eq!(client.end, Some(TransportError::Closed { code: ErrorCode::Replaced, reason: "newer".to_owned() }));
}

#[test]
fn the_streams_of_the_qmux_vectors_have_hello_and_welcome() {
    let [_, _, hello, welcome, _] = messages();
    let up = data(&hello);
    let down = data(&welcome);
    // The type of the stream comes first. Each length and each type has one byte.
    assert_eq!(up[..3], [1, u8::try_from(up.len() - 2).unwrap(), 1]);
    assert_eq!(down[..2], [u8::try_from(down.len() - 1).unwrap(), 2]);
    assert_eq!(Hello::decode_body(up[3..].to_vec().into()).unwrap().device.0, 7);
    assert_eq!(Welcome::decode_body(down[2..].to_vec().into()).unwrap().account.0, 42);
}
