//! Reads and writes values as JSON. Bytes are `{"base64": "…"}`.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rove_client::Error;
use serde_json::Value as Json;

use crate::failure::Result;
use crate::value::{MAX_NUMBER, Value};

const BYTES: &str = "base64";

/// Parses an object. Its depth is limited to 128.
pub(crate) fn parse(text: &[u8]) -> Result<Value> {
    let parsed = serde_json::from_slice(text).map_err(|error| format!("invalid JSON: {error}"));
    let value = parsed.and_then(|json| match json {
        Json::Object(_) => value_of(json),
        _ => Err("the JSON must be an object".to_owned()),
    });
    Ok(value.map_err(Error::InvalidArgument)?)
}

fn value_of(json: Json) -> std::result::Result<Value, String> {
    Ok(match json {
        Json::Null => Value::Nothing,
        Json::Bool(is_true) => is_true.into(),
        Json::Number(number) => whole(&number).ok_or(format!("{number} is not a whole number from 0"))?.into(),
        Json::String(text) => text.into(),
        Json::Array(items) => Value::List(items.into_iter().map(value_of).collect::<std::result::Result<_, _>>()?),
        Json::Object(fields) => {
            if let Some(Json::String(text)) = fields.get(BYTES) {
                let bytes = STANDARD.decode(text).map_err(|error| format!("invalid Base64: {error}"))?;
                return Ok(Value::Bytes(bytes.into()));
            }
            let mut record = Vec::new();
            for (name, field) in fields {
                let value = value_of(field).map_err(|reason| format!("`{name}`: {reason}"))?;
                record.extend([name.into(), value]);
            }
            Value::Record(record)
        }
    })
}

/// Also accepts `5.0`, because some libraries write all numbers like that.
fn whole(number: &serde_json::Number) -> Option<u64> {
    let whole = number.as_u64().or_else(|| number.as_f64()?.to_string().parse().ok());
    whole.filter(|whole| *whole <= MAX_NUMBER)
}

pub(crate) fn write(value: &Value) -> Vec<u8> {
    let mut out = Vec::new();
    put(value, &mut out);
    out
}

fn put(value: &Value, out: &mut Vec<u8>) {
    match value {
        Value::Nothing => out.extend(b"null"),
        Value::Boolean(is_true) => out.extend(is_true.to_string().bytes()),
        Value::Number(number) => out.extend(MAX_NUMBER.min(*number).to_string().bytes()),
        // A vector accepts every write.
        Value::Text(text) => _ = serde_json::to_writer(out, text),
        Value::Bytes(bytes) => out.extend(format!(r#"{{"{BYTES}":"{}"}}"#, STANDARD.encode(bytes)).bytes()),
        Value::Json(json) => out.extend(json.bytes()),
        Value::List(parts) => put_all(parts, *b"[,,]", out),
        Value::Record(parts) => put_all(parts, *b"{,:}", out),
    }
}

/// Writes parts between two brackets. The two separators take turns, as names and values do.
fn put_all(parts: &[Value], [open, even, odd, close]: [u8; 4], out: &mut Vec<u8>) {
    out.push(open);
    for (index, part) in parts.iter().enumerate() {
        if index > 0 {
            out.push(if index % 2 == 0 { even } else { odd });
        }
        put(part, out);
    }
    out.push(close);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_survive_a_round_trip() {
        let text = r#"{"a":[1,true,null,[],{}],"b":"\u0000\"\n👋","c":{"base64":"AP8="}}"#;
        let value = parse(text.as_bytes()).unwrap();
        assert_eq!(value.field("c"), &Value::Bytes(vec![0, 255].into()));
        assert_eq!(String::from_utf8(write(&value)).unwrap(), text);
        assert_eq!(parse(br#"{"a":5.0}"#).unwrap().field("a"), &Value::Number(5));
    }

    #[test]
    fn an_error_names_its_cause() {
        let deep = format!(r#"{{"a":{}}}"#, "[".repeat(100_000));
        for (text, cause) in [
            (&b"{"[..], "invalid JSON"),
            (b"[]", "must be an object"),
            (b"{\"a\":\"\xff\"}", "invalid JSON"),
            (br#"{"a":-1}"#, "`a`: -1 is not a whole number"),
            (br#"{"a":0.5}"#, "not a whole number"),
            (br#"{"a":1e30}"#, "not a whole number"),
            (br#"{"a":{"base64":"!"}}"#, "invalid Base64"),
            (deep.as_bytes(), "recursion limit"),
        ] {
            let failure = Value::from(parse(text).unwrap_err());
            let message: &str = failure.field("message").to().unwrap();
            assert!(message.contains(cause), "{message}");
        }
    }
}
